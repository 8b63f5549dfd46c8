package operator

import (
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

func newLedgerRestore(a *base.App) *cobra.Command {
	var to, networkID string
	c := a.Reading(&cobra.Command{
		Use:   "restore BACKUP",
		Short: "Restore a replica from its backup",
		Long: `Restores the data directory named in a configuration from a backup of the same
replica. It never overwrites a ledger, but it restarts an interrupted restore.

Start the replica only when all others are running, because it has lost the
record of its votes. It fetches the blocks newer than the backup, and does not
sign at heights that it may have signed before. Its log shows the height at
which it resumes signing.`,
		Example: `  lacre ledger restore /backup/replica-institute --config nodes/replica-institute/config.yaml`,
		Args:    base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			c, err := foldersync.LoadReplica(to)
			if err != nil {
				return err
			}
			want, err := expectedNetwork(networkID, to, c.NodeID)
			if err != nil {
				return err
			}
			b, err := datadir.Restore(c, args[0], want)
			if err != nil {
				return err
			}
			a.Say("when all other replicas are running, start it: lacre-ledger -config %s", shell.Path(to))
			return a.Print(b, escape.Sprintf("replica %s was restored in %s, up to block %d\n",
				c.NodeID, c.DataDir, b.Height))
		},
	})
	c.Flags().StringVar(&to, "config", "", "the replica's configuration `file`")
	base.DigestVar(c.Flags(), &networkID, "network-id", expectedNetworkUsage)
	return c
}
