package citizen

import (
	_ "embed"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/cli/internal/base"
)

const reportFile = "report.html"

//go:embed case.txt
var caseInstructions []byte

// packCase returns the case file of a checked bundle, with its companion files, its module and its report.
func packCase(file receiptcheck.File, checked *receiptcheck.Verified, report []byte) ([]byte, error) {
	entries := map[string][]byte{receiptcheck.CaseBundle: file.Content, receiptcheck.CaseModule: moduleOf(checked),
		reportFile: report, "README.txt": caseInstructions}
	for name, read := range map[string]func() (string, []byte, error){receiptcheck.CaseStanding: file.Beside,
		receiptcheck.CaseRegister: file.Register, receiptcheck.CaseRenewal: file.Renewal} {
		var err error
		if _, entries[name], err = read(); err != nil {
			return nil, err
		}
	}
	return receiptcheck.PackCase(entries, time.Now(), checked.Case)
}

// moduleOf returns the module with which a bundle was checked, or else the built-in one. It may return nil.
func moduleOf(checked *receiptcheck.Verified) []byte {
	if checked.Contents == nil {
		return nil
	}
	if _, builtIn := instrument.ByModule(checked.Receipt.Claim.Algorithm); builtIn != nil {
		return builtIn.Bytes()
	}
	return checked.Contents.Module
}

// trustAuthorities sets o.Authorities from the file given by --authorities, if there is one.
func trustAuthorities(o *receiptcheck.Options, file string) error {
	if file == "" {
		return nil
	}
	authorities, err := base.ReadAuthorities(file)
	if err == nil {
		o.Authorities = authorities.Verify
	}
	return err
}
