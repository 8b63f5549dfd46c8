package receiptcmd

import (
	"crypto/sha256"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/audit/receiptpage"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/core/digest"
)

func newReceiptReport(a *base.App) *cobra.Command {
	var r receiptRun
	var out, language string
	var pack bool
	c := &cobra.Command{
		Use:   "report FILE",
		Short: "Write a printable report on a measurement, suitable for a court",
		Long: `Verifies a receipt or bundle like "lacre receipt verify", and writes a
self-contained HTML page that prints on A4.

Page 1 has the outcome, the reason, the value to use and its arithmetic. The
other pages describe what was examined, what the record contains, any
objections, what the record cannot prove, and how to repeat the check. A bundle
gives a fuller report than a receipt, and its result is recomputed if the module
is built in, is in the bundle, or can be fetched with --today. A report is
written even if the file is refuted.

With --zip, the command writes a case file instead: one ZIP archive with the
bundle, the files beside it, the module, the report and instructions.

` + exitHelp,
		Example: `  lacre receipt report bundle --trust trust --lang pt-BR --zone America/Sao_Paulo --out report.html
  lacre receipt report bundle --trust trust --zip --out case.zip
  lacre receipt report receipt.tlog --trust trust --today --out report.html`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case pack && out == "":
				return base.Usage("give --out FILE: a case file is binary")
			case pack && r.today.ask:
				return base.Usage("a case file cannot hold the answer to --today; fetch the bundle again instead")
			case !pack && strings.EqualFold(filepath.Ext(out), ".zip"):
				a.Say("warning: %s will be an HTML page; give --zip for a case file", out)
			}
			r.decideToday(a, c)
			file, o, err := r.open(args[0])
			if err != nil {
				return err
			}
			x, err := examineReceipt(c.Context(), a, file, o, &r)
			if err != nil {
				return err
			}
			render := casefile.RenderReport
			reported := x.checked
			if pack {
				render = reportCase
			}
			if pack && r.today.ask { // the case file shows only what its files prove, but the exit code is today's
				if reported, err = verifyInSandbox(c.Context(), file, withModuleOf(x.checked, o)); err != nil {
					return err
				}
			}
			page, err := render(reported, receiptpage.Examination{File: args[0], Module: r.module, Trust: x.trust,
				Authorities: r.authorities, Retirements: r.retirements, Zone: r.zone.Display(), Language: language})
			if err != nil {
				return err
			}
			if err := a.WriteFile(out, page); err != nil {
				return err
			}
			if pack && casefile.ModuleOf(x.checked) == nil {
				a.Say("the case file has no module, so its value cannot be recomputed; give --module FILE")
			} else if pack {
				warnIfWithheld(a, x.checked.Contents)
			}
			a.SayTrust(&r.trust)
			x.sayHints(a)
			return x.exit(c.Context(), a)
		},
	}
	r.flags(a, c)
	casefile.LanguageFlag(c, &language)
	c.Flags().StringVarP(&out, "out", "o", "", "`file` to write (default: stdout)")
	c.Flags().BoolVar(&pack, "zip", false, "write a case file, which has the report and all the evidence")
	return c
}

// withModuleOf returns o with the module that recomputed a bundle, if there is one.
func withModuleOf(checked *receiptfile.Verified, o receiptfile.Options) receiptfile.Options {
	if module := casefile.ModuleOf(checked); module != nil && checked.Bundle {
		o.Module = func(digest.Digest) ([]byte, error) { return module, nil }
	}
	return o
}

// reportCase is like casefile.RenderReport but returns a case file. The report in it describes the entry "bundle".
func reportCase(checked *receiptfile.Verified, e receiptpage.Examination) ([]byte, error) {
	if !checked.Bundle {
		return nil, base.Usage("--zip needs a bundle, and %s is a receipt: get one with \"lacre bundle get\"", e.File)
	}
	file, err := receiptfile.Open(e.File)
	if err != nil {
		return nil, err
	}
	if sha256.Sum256(file.Content) != checked.SHA256 {
		return nil, base.Usage("%s is a pipe, or changed while it was checked; --zip needs a regular file", e.File)
	}
	if checked.Case != nil {
		file = checked.Case.File()
	}
	entry := *checked
	entry.Case = nil
	entry.SHA256 = sha256.Sum256(file.Content)
	entry.Bytes = len(file.Content)
	e.File = receiptcheck.CaseBundle
	if casefile.ModuleOf(checked) != nil {
		e.Module = receiptcheck.CaseModule
	}
	page, err := casefile.RenderReport(&entry, e)
	if err != nil {
		return nil, err
	}
	return casefile.Pack(file, casefile.ModuleOf(checked), page, checked.Case)
}
