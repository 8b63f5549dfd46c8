package receiptcheck

import (
	"bytes"
	"fmt"

	"github.com/lacre-metrology/lacre/core/receipt"
)

// tableMagic is the first line of a table file. A register proof follows it.
const tableMagic = "lacre/table-proof/v1\n"

// MaxTableFileBytes is the size limit of a table file.
const MaxTableFileBytes = len(tableMagic) + receipt.MaxRegisterProofBytes

// TableFile returns the content of the file that holds the register proof of a corrected national table.
func TableFile(proof []byte) []byte { return append([]byte(tableMagic), proof...) }

// IsTableFile reports whether content begins like a table file.
func IsTableFile(content []byte) bool { return bytes.HasPrefix(content, []byte(tableMagic)) }

// readTable reads the table file if a correction names another national table.
func (v *Verified) readTable(file File) {
	if v.source.NeededTable() == "" {
		return
	}
	name, content, err := read(file.Table)
	switch {
	case err != nil || content == nil:
	case IsTableFile(content):
		err = v.source.ProveTable(content[len(tableMagic):])
	default:
		err = fmt.Errorf("want the line %q and a proof", tableMagic)
	}
	if err != nil {
		v.ignore("%s is not used: %v; fetch the files again", name, err)
	}
}
