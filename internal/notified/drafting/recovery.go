package drafting

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/internal/review/fingerprint"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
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

// CheckNoFork returns an error if e is a recovery that would abandon one which a signer knows. Only "network sync"
// signs such a recovery, because it first checks that the abandoned replicas are silent (docs/adr/0077).
func CheckNoFork(known *signers.Basis, e *envelope.Envelope) error {
	abandoned := known.Abandoned(e)
	if len(abandoned) == 0 {
		return nil
	}
	var flags []string
	for _, c := range abandoned {
		flags = append(flags, "--abandon "+strings.ReplaceAll(fingerprint.Of(c.Digest), " ", "-"))
	}
	err := mismatch("not signed: this recovery continues an older ledger, and would abandon the recovery of %s",
		notation.Second(abandoned[0].Message.GetHeader().GetIssuedAtUnixNano()))
	return remedy.With(err, `continue from a disk or a backup from after that recovery. If there is none, all sign `+
		`with "lacre network sync --lost" and `+strings.Join(flags, " ")+
		" (docs/operate/incidents.md#every-backup-predates-a-recovery)")
}

// checkNoFork calls CheckNoFork with each source of configurations that the signer has given.
func (a Authority) checkNoFork(e *envelope.Envelope) error {
	if config, err := configdiff.ConfigurationOf(e); err != nil || config.GetRecovery() == nil {
		return err
	}
	kept, _, err := a.founding()
	if err != nil {
		return err
	}
	given, err := a.newest(nil, batch.Batch{e})
	if err != nil {
		return err
	}
	return cmp.Or(CheckNoFork(kept, e), CheckNoFork(given, e))
}
