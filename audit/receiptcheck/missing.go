package receiptcheck

import "github.com/lacre-metrology/lacre/core/receipt"

// missingTexts describes each name in receipt.Assessment.Missing.
var missingTexts = map[string]string{
	"standing": "a complete .standing file, which has the meter's table and the later statements. " + fetchAgain,
	"register": "the .register file, which proves that no statement or table was left out. " + fetchAgain,
	"table":    "the .table file, which proves the corrected national table. " + fetchAgain,
	"bundle":   `a bundle with its raw vector, which a recalculation needs. Fetch it with "lacre bundle get".`,
}

const fetchAgain = "Fetch the files again, or use --today."

// missing returns the files that would give a verified record a fuller assessment.
func (v *Verified) missing(a *receipt.Assessment) (files []string) {
	if v.Verdict != receipt.Verified {
		return nil
	}
	whole := v.Summary.Standing != nil && v.Summary.Standing.Whole
	corrected := a.Outcome == receipt.OutcomeCorrected
	lacksTable := corrected && v.source.NeededTable() != ""
	switch {
	case whole && (lacksTable || !a.TableUnproven()):
	case v.source != nil && v.source.LastBlock != nil && v.source.Register == nil:
		files = append(files, "register")
	default:
		files = append(files, "standing")
	}
	if lacksTable {
		files = append(files, "table")
	}
	if corrected && (v.Contents == nil || v.Contents.RawVector == nil) {
		files = append(files, "bundle")
	}
	return files
}
