package operator

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/signedfile"
)

func newRecoveryApply(a *base.App) *cobra.Command {
	var rejoin bool
	c := a.Reading(&cobra.Command{
		Use:   "apply CONFIG FILE",
		Short: "Continue a stopped replica with a signed recovery",
		Long: `Adds the recovery block to the replica's ledger, cosigned with its new key,
resets its ordering log to the new members, and replaces the old keys with the
new ones. Replaced files are kept with the suffix .before-recovery. If the
command is interrupted, run it again.

The command refuses, without changing anything, a replica whose newest block
differs because it cosigned other blocks or is behind. For such a replica use
--rejoin, which renames all its data with the same suffix and creates a new
replica with the new keys. Once started, it fetches the ledger from the others.`,
		Example: `  lacre recovery apply institute/nodes/replica-institute/config.yaml recovery.dsse
  lacre recovery apply operator/nodes/replica-operator/config.yaml recovery.dsse --rejoin`,
		Args: base.Exactly(2),
		RunE: func(_ *cobra.Command, args []string) error {
			c, err := foldersync.LoadReplica(args[0])
			if err != nil {
				return err
			}
			e, err := signedfile.ReadAny(args[1])
			if err != nil {
				return err
			}
			r, err := foldersync.ApplyRecovery(c, e, rejoin)
			if err != nil {
				return fmt.Errorf("%s, by %s: %w", c.DataDir, args[1], err)
			}
			a.Say("%s", lastbackup.AdviceAfterRecovery)
			if rejoin {
				return a.Print(struct {
					NodeID string `json:"node_id"`
					Anew   bool   `json:"anew"`
				}{c.NodeID, true}, escape.Sprintf(
					"replica %s was created again in %s; its old data is kept with the suffix .before-recovery\n",
					c.NodeID, c.DataDir))
			}
			did := "continued"
			if r.Done {
				did = "had already applied the recovery, and has added blocks since"
			}
			return a.Print(struct {
				NodeID string `json:"node_id"`
				Height uint64 `json:"height"`
				Done   bool   `json:"done_before"`
			}{c.NodeID, r.Height, r.Done}, escape.Sprintf("replica %s %s: block %d is the recovery\n",
				c.NodeID, did, r.Height))
		},
	})
	c.Flags().BoolVar(&rejoin, "rejoin", false,
		"for a replica whose newest block differs: move its data aside and recreate it")
	return c
}
