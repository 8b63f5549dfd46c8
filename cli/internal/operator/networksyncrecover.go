package operator

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// recoveryFlags are the flags of `network sync` for a recovery.
type recoveryFlags struct{ lost []string }

func (r *recoveryFlags) declare(c *cobra.Command) {
	c.Flags().StringSliceVar(&r.lost, "lost", nil, "recover without these replicas: `ID,ID`, or none")
}

func (r *recoveryFlags) isRequested() bool { return r.lost != nil }

// A sharedRecoveryFile is a lock. Its signature has not been verified.
type sharedRecoveryFile struct {
	sharedFile
	statement *envelope.Envelope
}

func isRecoveryFile(e *envelope.Envelope) bool { return e.PayloadType == record.TypeRecoveryLock }

// runRecovery publishes the locks of the organisation's surviving replicas.
func (s *syncCommand) runRecovery(context.Context) error {
	for _, key := range s.dir.glob("nodes/*/cosigner.pem") {
		c, err := loadReplica(filepath.Join(filepath.Dir(key), "config.yaml"))
		if err != nil {
			return err
		}
		if slices.Contains(s.recovery.lost, c.NodeID) {
			continue
		}
		lock, err := datadir.LockOf(c)
		if err != nil {
			return err
		}
		text, err := lock.Encode()
		if err != nil {
			return err
		}
		if err := s.folder.publish(c.NodeID+".lock", text); err != nil {
			return err
		}
	}
	s.await(`"lacre recovery draft" with all locks`)
	return s.reportAwaited()
}
