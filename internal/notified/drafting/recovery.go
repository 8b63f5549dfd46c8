package drafting

import (
	"bytes"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/operate/batch"
)

// recoveryLoss returns the remark that says from which time a recovery loses records. The time comes from a block
// header in the notes, and counts only if the recovery names that header. Other statements have no such remark.
func recoveryLoss(e *envelope.Envelope, notes []*batch.Note) []Phrase {
	config, err := configdiff.ConfigurationOf(e)
	if err != nil || config.GetRecovery() == nil {
		return nil
	}
	block := fmt.Sprint(config.GetRecovery().GetHeight())
	for _, note := range notes {
		if note == nil || !bytes.Equal(record.HeaderDigest(note.Header).Bytes(), config.GetRecovery().GetHeader()) {
			continue
		}
		if leaf, err := record.Parse(note.Header); err == nil && leaf.GetBlockHeader() != nil {
			at := time.Unix(0, leaf.GetBlockHeader().GetBlockTimeUnixNano()).Truncate(time.Second)
			return []Phrase{{"lost since", with{"block": block, "time": notation.Time(at)}}}
		}
	}
	return []Phrase{{"lost since unknown", with{"block": block}}}
}
