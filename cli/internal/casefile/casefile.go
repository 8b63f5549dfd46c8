package casefile

import (
	_ "embed"
	"time"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
)

// ReportName is the file name of the printable report, in a case file and in a notice's folder.
const ReportName = "report.html"

//go:embed instructions.txt
var caseInstructions []byte

// Pack returns the case file of a bundle and its companion files. It keeps the other entries of earlier. module and
// earlier may be nil.
func Pack(file receiptcheck.File, module, report []byte, earlier *receiptcheck.Case) ([]byte, error) {
	entries := map[string][]byte{
		receiptcheck.CaseBundle: file.Content,
		receiptcheck.CaseModule: module,
		ReportName:              report,
		"README.txt":            caseInstructions,
	}
	companions := map[string]func() (string, []byte, error){
		receiptcheck.CaseStanding: file.Beside,
		receiptcheck.CaseRegister: file.Register,
		receiptcheck.CaseRenewal:  file.Renewal,
		receiptcheck.CaseTable:    file.Table,
	}
	for name, read := range companions {
		if read == nil {
			continue
		}
		_, content, err := read()
		if err != nil {
			return nil, err
		}
		entries[name] = content
	}
	return receiptcheck.PackCase(entries, time.Now(), earlier)
}
