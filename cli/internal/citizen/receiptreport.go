package citizen

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/audit/receiptpage"
	"github.com/lacre-metrology/lacre/cli/internal/base"
)

func newReceiptReport(a *base.App) *cobra.Command {
	r := receiptRun{builtIn: true}
	var out, language string
	c := &cobra.Command{
		Use:   "report FILE",
		Short: "Write a printable report on a measurement, suitable for a court",
		Long: `Verifies a receipt or bundle like "lacre receipt verify", and writes a
self-contained HTML page that prints on A4.

Page 1 has the outcome, the reason, the value to use and its arithmetic. The
other pages describe what was examined, what the record contains, any
objections, what the record cannot prove, and how to repeat the check. A bundle
gives a fuller report than a receipt, and its result is recomputed if the module
is built in. A report is written even if the file is refuted.

Exit code: 0 if verified; 1 if refuted; 2 if undecidable.`,
		Example: `  lacre receipt report bundle --trust trust --lang pt-BR --zone America/Sao_Paulo --out report.html
  lacre receipt report receipt.tlog --trust trust --today --out report.html`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			x, err := examineReceipt(c.Context(), a, args[0], &r)
			if err != nil {
				return err
			}
			page, err := reportPage(x.checked, receiptpage.Examination{File: args[0], Module: r.module,
				Trust: x.trust, Zone: r.zone.Display(), Language: language})
			if err != nil {
				return err
			}
			if err := a.WriteFile(out, page); err != nil {
				return err
			}
			return concludeReceipt(c.Context(), a, x)
		},
	}
	r.flags(c)
	languageFlag(c, &language)
	c.Flags().StringVar(&out, "out", "", "file to write (default: stdout)")
	return c
}

// languageFlag adds --lang, which sets the language of a report.
func languageFlag(c *cobra.Command, language *string) {
	c.Flags().Func("lang", "`language` of the report: en (the default) or pt-BR", func(name string) error {
		known := map[string]string{"en": "en", "pt": "pt-BR", "pt-br": "pt-BR"}
		if *language = known[strings.ToLower(name)]; *language == "" {
			return errors.New("the report does not exist in this language; use en or pt-BR")
		}
		return nil
	})
}

// reportPage returns the printable report on a verified file, dated now.
func reportPage(checked *receiptfile.Verified, e receiptpage.Examination) ([]byte, error) {
	e.Made = time.Now()
	page, err := receiptpage.HTML(checked, e)
	// Names and reasons are untrusted, so remove characters that could reorder the displayed text.
	return []byte(base.Plain(string(page))), err
}
