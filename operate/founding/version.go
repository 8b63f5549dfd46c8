package founding

import (
	"fmt"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/testing/oldfounding"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// minRecordVersion is the lowest record version of a new network. It does not follow state.RecordVersion, because a
// meter refuses a genesis whose version it does not know.
const minRecordVersion = 6

// CheckRecordVersion returns an error if a new network cannot be founded at the record version. Drafting, signing and
// assembling apply it. Parsing, verifying and joining do not, because networks of every version exist.
func CheckRecordVersion(version uint32) error {
	if version < minRecordVersion && !oldfounding.Allowed() {
		err := fmt.Errorf("a new network cannot be founded at record version %d, want %d or later", version,
			minRecordVersion)
		return remedy.With(err, "draft the network without --record-version, and upgrade the meters that do not know "+
			"its version")
	}
	return state.CheckRecordVersion(uint64(version))
}
