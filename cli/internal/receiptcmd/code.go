package receiptcmd

import (
	"errors"
	"io/fs"
	"net/url"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// oneMeasurement accepts the arguments METER COUNTER or a single notice code.
func oneMeasurement(c *cobra.Command, args []string) error {
	if len(args) == 1 {
		if _, _, err := measurementKey(args); err == nil || strings.Contains(args[0], "/") {
			return err
		}
	}
	return base.Exactly(2)(c, args)
}

// codeIn returns the notice code in a link, in which a scanner may have escaped any character, even repeatedly. The
// check page does the same.
func codeIn(link string) string {
	if plain, err := url.PathUnescape(regexp.MustCompile(`%(25)+`).ReplaceAllString(link, "%")); err == nil {
		link = plain
	}
	return regexp.MustCompile(`(?s)^.*#(code=)?|[&?].*`).ReplaceAllString(link, "")
}

// codeOf parses a notice code, or its link, into the measurement key and the check value for a request.
func codeOf(text string) (*ledgerv1.MeasurementKey, []byte, error) {
	code, err := notice.Parse(codeIn(text))
	if err != nil {
		return nil, nil, base.Usage("%s; you can also give METER COUNTER",
			err.Error()) // not wrapped: the reason's remedy is meant for programmers
	}
	return &ledgerv1.MeasurementKey{MeterId: code.MeterID, Counter: code.Counter}, code.Check[:], nil
}

// explainCode adds a remedy to the error of opening a file, if the file is missing and its name is a notice code.
func explainCode(openErr error, name string, t *base.Target) error {
	code, err := notice.Parse(codeIn(name))
	if err != nil || !errors.Is(openErr, fs.ErrNotExist) {
		return openErr
	}
	return remedy.With(openErr, "this looks like a notice code, and the command needs a file. Fetch one with "+
		`"lacre receipt get `+shell.Quoted(code.String())+" -o receipt.tlog"+t.NetworkFlag()+`"`)
}

// warnOfWrongCode warns if the check value of a notice code is not that of a fetched receipt. A replica ignores the
// value if the caller may read the measurement anyway. check is nil if the user gave no code.
func warnOfWrongCode(a *base.App, check, receiptText []byte) {
	r, err := receipt.Parse(receiptText)
	if err != nil || check == nil || notice.CheckOf(r.Message.GetSignature()).Matches(check) {
		return
	}
	a.Say("warning: the code does not match measurement %d of meter %s, which was fetched anyway. "+
		"Check it for typing errors: your notice may concern another measurement", r.Sample.Counter, r.Sample.MeterID)
}

func newReceiptCode(a *base.App) *cobra.Command {
	return a.Reading(&cobra.Command{
		Use:   "code FILE",
		Short: "Print the notice code of a measurement",
		Long: `Prints the notice code of a receipt, bundle or case file, without verifying it.
Anyone who has the code can read that one measurement, even in a network that
does not publish measurements.`,
		Example: `  lacre receipt code receipt.tlog`,
		Args:    base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			file, err := receiptfile.Open(args[0])
			if err != nil {
				return err
			}
			content := file.Content
			if receiptcheck.IsCase(content) {
				unpacked, err := receiptcheck.OpenCase(content)
				if err != nil {
					return err
				}
				content = unpacked.File().Content
			}
			if receiptfile.IsBundle(content) {
				b, err := receipt.ParseBundle(content)
				if err != nil {
					return err
				}
				content = b.GetReceipt()
			}
			r, err := receipt.Parse(content)
			if err != nil {
				return err
			}
			code := casefile.NoticeCode(r)
			return a.Print(struct {
				Code string `json:"notice_code"`
			}{code}, code+"\n")
		},
	})
}
