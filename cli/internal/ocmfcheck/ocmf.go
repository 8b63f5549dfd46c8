package ocmfcheck

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// NewOCMFVerify returns the command "lacre ocmf verify".
func NewOCMFVerify(a *base.App) *cobra.Command {
	var key string
	c := a.Reading(&cobra.Command{
		Use:     "verify FILE",
		Aliases: []string{"show"},
		Short:   "Verify a charging station's signature on a record, offline",
		Long: `Verifies the charging records in FILE, which is either text that begins with
"OCMF|" or XML for the transparency software. All seven OCMF curves are
supported, and no network is needed. For each session whose pages are all
present, the command also prints the energy delivered.

Give the key on the station's label with --public-key. A forger can include a key
in a record too, so a record that is checked only against its own key is
undecidable.

Exit code: 0 if genuine; 1 if not genuine, or a session has no energy value; 2
if undecidable, or a session lacks a page. With --strict=false, only the
signatures count, even under the record's own key.`,
		Example: `  lacre ocmf verify record.xml --public-key 3059301306072A8648CE3D02...
  lacre ocmf verify record.txt --public-key station.pem --json`,
		Args: base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			public, err := chargingKey(key)
			if err != nil {
				return err
			}
			records, err := readRecords(args[0])
			if err != nil {
				return err
			}
			report := charging.Verify(records, public)
			if err := printReport(a, report); err != nil {
				return err
			}
			verdict := report.Verdict
			if !a.Strict && public == nil {
				verdict = charging.VerifySignatures(records, nil).Verdict
			}
			return a.Judge(resultOf(report), base.ExitOf(verdict))
		},
	})
	chargingKeyFlag(c, &key)
	a.StrictFlag(c)
	return a.Summarising(c)
}

// resultOf returns what decides whether the energy in a report may be used.
func resultOf(report *charging.Report) *base.Result {
	result := new(base.Result)
	for _, session := range report.Sessions {
		if session.Refused != "" {
			result.Unusable = "a session has no energy value: " + session.Refused
		}
	}
	if len(report.Alone) > 0 {
		result.Incomplete = "a session lacks a page"
	}
	return result
}

// printReport prints the whole report. At a terminal, it wraps the lines and paints the verdict.
func printReport(a *base.App, report *charging.Report) error {
	if !a.Brief() {
		return a.Print(report, escape.Fields(report).String())
	}
	text := base.Plain(escape.Fields(report).String())
	_, err := io.WriteString(a.Out, screen.Of(a.Out).FoldVerdict(toneOf(report), text))
	return err
}

// toneOf returns the colour of a report. It is good only if the records are genuine and nothing needs attention.
func toneOf(report *charging.Report) screen.Tone {
	if report.Verdict == receipt.Refuted {
		return screen.Bad
	}
	if report.Verdict != receipt.Verified || len(report.Alone) > 0 {
		return screen.Caution
	}
	for _, record := range report.Records {
		if record.Warning != "" || record.Remedy != "" {
			return screen.Caution
		}
	}
	for _, session := range report.Sessions {
		if session.Refused != "" || len(session.Remarks) > 0 {
			return screen.Caution
		}
	}
	return screen.Good
}

func chargingKeyFlag(c *cobra.Command, key *string) {
	c.Flags().StringVar(key, "public-key", "",
		"the station's public `key`, or a file containing it; without it, a record is at best undecidable")
}

// chargingKey parses text as a public key or the name of a key file. It returns nil if text is empty.
func chargingKey(text string) (*charging.Key, error) {
	if text == "" {
		return nil, nil
	}
	content, err := readChargingKey(text)
	if isNoFile(err) {
		content = []byte(text)
	} else if err != nil {
		return nil, base.Usage("--public-key: %w", err)
	}
	key, err := charging.ParseKey(content)
	if err != nil {
		return nil, base.Usage("--public-key: %w", err)
	}
	return key, nil
}

// readChargingKey returns the text of a key file, or PEM if the file is in DER.
func readChargingKey(path string) ([]byte, error) {
	file, err := keyfile.Read(path, keyfile.MaxKeyBytes)
	if err != nil {
		return nil, err
	}
	return file.PEM()
}

// isNoFile reports whether err means that no such file exists. A hexadecimal key can be too long for a file name.
func isNoFile(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || portable.IsInvalidName(err)
}

func readRecords(file string) ([]*charging.Record, error) {
	content, err := userfile.Read(file, charging.MaxBytes)
	if err != nil {
		return nil, err
	}
	records, err := charging.Read(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return records, nil
}

// NewOCMFKey returns the command "lacre ocmf key".
func NewOCMFKey(a *base.App) *cobra.Command {
	return a.Reading(&cobra.Command{
		Use:   "key FILE|KEY",
		Short: "Print a station's public key as parameters for \"lacre meter register\"",
		Long: `Reads a station's public key from a record file or from the argument, and prints
it as parameters of the "ocmf" module for "lacre meter register".

The output for a P-256 key works with both versions of the module. The other six
OCMF curves need version 2.0.0. A 192-bit curve causes a warning, because it is
too weak for new approvals.`,
		Example: `  lacre ocmf key record.xml
  lacre meter register my-station --module ocmf --key notified-body.pem $(lacre ocmf key record.xml)`,
		Args: base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			key, err := stationKey(args[0])
			if err != nil {
				return err
			}
			point := key.Point()
			if point == nil {
				return &curve.UnknownError{OID: key.Curve}
			}
			if point.Curve.Weak() {
				a.Say("warning: %s", point.Curve.Warning())
			}
			parameters := key.Parameters() // the parameters of version 1.0.0; the newer ones default to 0
			if parameters == nil {
				parameters = point.Parameters()
			}
			list := make([]string, len(parameters))
			named := map[string]string{}
			for i, v := range approval.Values(approval.SchemaOf(ocmf2.Schema()).Parameters, parameters) {
				list[i] = "--parameter=" + v.Name + "=" + v.Text
				named[v.Name] = v.Text
			}
			return a.Print(named, escape.Sprintf("%s\n", escape.Join(list, "\n")))
		},
	})
}

// stationKey returns the single key in the record file named by text, or else parses text as a key.
func stationKey(text string) (*charging.Key, error) {
	records, err := readRecords(text)
	if err != nil {
		if errors.Is(err, charging.ErrNoRecord) || isNoFile(err) {
			return chargingKey(text)
		}
		return nil, err
	}
	return charging.OneKey(records)
}
