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

// packCase returns the case file of a bundle and its companion files. It keeps the other entries of an earlier one.
func packCase(file receiptcheck.File, module, report []byte, earlier *receiptcheck.Case) ([]byte, error) {
	entries := map[string][]byte{receiptcheck.CaseBundle: file.Content, receiptcheck.CaseModule: module,
		reportFile: report, "README.txt": caseInstructions}
	for name, read := range map[string]func() (string, []byte, error){receiptcheck.CaseStanding: file.Beside,
		receiptcheck.CaseRegister: file.Register, receiptcheck.CaseRenewal: file.Renewal,
		receiptcheck.CaseTable: file.Table} {
		if read == nil {
			continue
		}
		var err error
		if _, entries[name], err = read(); err != nil {
			return nil, err
		}
	}
	return receiptcheck.PackCase(entries, time.Now(), earlier)
}

// moduleOf returns a bundle's module if it is built in, or else the one with which it was checked. It may return nil.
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
