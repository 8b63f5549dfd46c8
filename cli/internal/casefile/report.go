package casefile

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/audit/receiptpage"
	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// LanguageFlag adds --lang, which sets the language of a report.
func LanguageFlag(c *cobra.Command, language *string) {
	c.Flags().Func("lang", "`language` of the report: en (the default) or pt-BR", func(name string) error {
		known := map[string]string{"en": "en", "pt": "pt-BR", "pt-br": "pt-BR"}
		*language = known[strings.ToLower(name)]
		if *language == "" {
			return errors.New("the report does not exist in this language; use en or pt-BR")
		}
		return nil
	})
}

// RenderReport returns the printable report on a verified file, dated now.
func RenderReport(checked *receiptfile.Verified, e receiptpage.Examination) ([]byte, error) {
	e.Made = time.Now()
	page, err := receiptpage.HTML(checked, e)
	// Names and reasons are untrusted, so remove characters that could reorder the displayed text.
	return []byte(base.Plain(string(page))), err
}
