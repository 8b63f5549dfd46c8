package metering

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/meter/conformance"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// NewMeterConformance returns the command "lacre meter conformance".
func NewMeterConformance(a *base.App) *cobra.Command {
	var vectors, timesAsStrings bool
	var challenge string
	c := a.Reading(&cobra.Command{
		Use:   "conformance FILE|DIR...",
		Short: "Check samples that your own firmware signed",
		Long: `Checks signed samples the way the ledger and the endorsers do. Use it to test
firmware that does not use the SDK.

Each file contains the samples of one meter, starting at its first counter, in
the JSON format of core/testdata/meter.json: network_id, meter_id,
first_counter, channels, sample_rate_millihertz, public_key (tagged) and, for
each sample, header, signature and raw_vector. Bytes are in hexadecimal. If the
file includes the firmware's inputs (values, captured_at_unix_nano, ...), they
are compared too. In a directory, each *.json file is checked as a separate
meter.

To test with known inputs, write them to a file with --challenge. Have the
firmware sign them, add its output to the file, and check the file with
--vectors. If the firmware uses the seed in the challenge, its Ed25519
signatures must match the expected ones exactly. If it uses its own key, add the
public key to the file.

A P-256 signature has 64 bytes, not DER, and a low S: replace an S above n/2 by
n - S. Each S is low by chance half of the time, so the check "low S" needs 32
samples. Repeat the last capture, and check that file without --vectors.

JavaScript rounds numbers as large as the challenge's times, so write them with
--times-as-strings. In an answer, each 64-bit integer may be a string.

If the challenge file name ends in .h, the inputs are written as a C header, for
firmware without a file system. See examples/meter-c.

A check whose data is missing is shown as "not checked".

Exit code: 0 all checks passed; 1 a check failed; 2 an important check could not
be run.`,
		Example: `  lacre meter conformance --challenge challenge.json
  lacre meter conformance --challenge challenge.json --times-as-strings
  lacre meter conformance --challenge challenge.h
  lacre meter conformance answer.json --vectors
  lacre meter conformance samples/ --json`,
		Args: func(c *cobra.Command, args []string) error {
			if challenge != "" {
				return base.Exactly(0)(c, args)
			}
			if len(args) == 0 {
				return base.Usage("%q needs a file or a directory; usage: %s", c.CommandPath(), c.UseLine())
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			if challenge != "" && vectors {
				return base.Usage("--challenge writes the inputs and checks nothing: leave out --vectors")
			}
			if challenge != "" {
				text, err := challengeText(challenge, timesAsStrings)
				if err != nil {
					return err
				}
				return a.WriteFile(challenge, text)
			}
			return runConformance(a, args, vectors)
		},
	})
	c.Flags().BoolVar(&vectors, "vectors", false,
		"compare the samples with the expected answers to the challenge")
	c.Flags().StringVar(&challenge, "challenge", "", "write the inputs to sign to this `file`, and check nothing")
	c.Flags().BoolVar(&timesAsStrings, "times-as-strings", false,
		"write the challenge's times as strings, which JavaScript reads exactly")
	a.Summarising(c)
	base.OnlyWith(c, "challenge", "times-as-strings")
	base.IgnoredWith(c, "challenge", "json", "details")
	return c
}

// challengeText returns the challenge in the format that the file's name selects.
func challengeText(file string, timesAsStrings bool) ([]byte, error) {
	isHeader := strings.EqualFold(filepath.Ext(file), ".h")
	switch {
	case isHeader && timesAsStrings:
		return nil, base.Usage("a C header has exact times: leave out --times-as-strings, or name a .json file")
	case isHeader:
		return conformance.CHeader(conformance.Vectors())
	case timesAsStrings:
		return conformance.ChallengeWithTimesAsStrings()
	}
	return conformance.Challenge()
}

// conformity is the outcome for one file.
type conformity struct {
	File string `json:"file"`
	*conformance.Report
}

func runConformance(a *base.App, args []string, vectors bool) error {
	files, err := submissions(args)
	if err != nil {
		return err
	}
	judge := conformance.Judge
	if vectors {
		judge = conformance.JudgeVectors
	}
	outcomes := make([]conformity, len(files))
	var text strings.Builder
	code := base.ExitOK
	for i, file := range files {
		submission, err := readSubmission(file)
		if errors.As(err, new(*fs.PathError)) {
			return err
		}
		if err != nil {
			return fmt.Errorf("%s: %w; \"lacre meter conformance --challenge FILE\" writes an example", file, err)
		}
		outcomes[i] = conformity{file, judge(submission)}
		escape.Fprintf(&text, "%s\n%s", file, escape.Report(outcomes[i].Report))
		switch outcomes[i].Verdict {
		case conformance.Failed:
			code = base.ExitRefuted
		case conformance.NotChecked:
			if code == base.ExitOK {
				code = base.ExitUndecidable
			}
		case conformance.OK:
		}
	}
	if err := a.Answer(outcomes, text.String(), summariseConformance(outcomes, code)); err != nil {
		return err
	}
	return base.Exit(code)
}

func readSubmission(file string) (*conformance.Submission, error) {
	b, err := userfile.Read(file, conformance.MaxSubmissionBytes)
	if err != nil {
		return nil, err
	}
	return conformance.Parse(b)
}

// submissions returns the files to check: each file argument, and the *.json files in each directory argument.
func submissions(args []string) (files []string, err error) {
	for _, arg := range args {
		info, err := os.Stat(arg)
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			files = append(files, arg)
			continue
		}
		for _, name := range userdir.Glob(arg, "*.json") {
			files = append(files, filepath.Join(arg, name))
		}
	}
	if len(files) == 0 {
		return nil, errors.New("there is no *.json file in " + strings.Join(args, ", "))
	}
	return files, nil
}
