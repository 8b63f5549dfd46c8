package operator

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// NewLedger returns the command "lacre ledger".
func NewLedger(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "ledger",
		Short: "Add, back up, restore and check a replica",
		Long: `These commands work on one replica's data directory, on that replica's machine.
To read a ledger's content, use "audit", "receipt" and "account".`,
	}, newLedgerJoin(a), newLedgerBackup(a), newLedgerRestore(a), newLedgerVerify(a), newLedgerInfo(a))
}

// ledgerJoined is what `ledger join` prints.
type ledgerJoined struct {
	NodeID    string `json:"node_id"`
	NetworkID string `json:"network_id"`
	DataDir   string `json:"data_dir"`
	Peers     int    `json:"peers"`
}

func newLedgerJoin(a *base.App) *cobra.Command {
	var networkID string
	var snapshot bool
	c := a.Reading(&cobra.Command{
		Use:   "join CONFIG",
		Short: "Create a new replica of a running ledger",
		Long: `Creates the data directory of a new replica, or of one that lost its disk, from
the genesis file named in its configuration. If that configuration is not in
your organisation's directory, give --network-id from an independent source: it
is then the only proof that you are joining the right network.

Then start lacre-ledger with the same configuration. It fetches and verifies all
blocks from the replicas in "peers", and starts voting once a network
configuration includes it. You can stop and restart it at any point. Its log and
"lacre doctor" show its progress.

With --snapshot, the replica begins with the state that F+1 organisations vouch
for, and fetches the earlier blocks while it signs. It is not a full copy until
"lacre status" says so. This needs record version 5; otherwise the replica
fetches all blocks first.

Register the node as a replica first, because replicas do not answer
unregistered nodes. The command never overwrites a file.`,
		Example: `  lacre ledger join /var/lib/lacre/nodes/replica-county/config.yaml
  lacre ledger join /etc/lacre/ledger.yaml --network-id HEX
  lacre doctor --config /etc/lacre/ledger.yaml`,
		Args: base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			c, err := foldersync.LoadReplica(args[0])
			if err != nil {
				return err
			}
			want, err := expectedNetwork(networkID, args[0], c.NodeID)
			if err != nil {
				return err
			}
			join := datadir.Join
			if snapshot {
				join = datadir.JoinFromSnapshot
			}
			err = join(c, want, slog.New(slog.DiscardHandler))
			var other *datadir.OtherNetworkError
			switch {
			case errors.Is(err, datadir.ErrNoPeers):
				return base.Usage("%s %w", args[0], err)
			case errors.As(err, &other) && networkID == "":
				return fmt.Errorf("%s is the genesis of network %s, and your organisation's directory is for %s: "+
					"use the genesis file of the right network", other.Genesis, other.Network, want)
			case errors.As(err, &other):
				return fmt.Errorf("%s is the genesis of network %s, and --network-id is %s: "+
					"use the genesis file of the right network", other.Genesis, other.Network, want)
			case err != nil:
				return err
			}
			a.Say("start it: lacre-ledger -config %s", shell.Path(args[0]))
			return a.Print(ledgerJoined{NodeID: c.NodeID, NetworkID: want.String(), DataDir: c.DataDir, Peers: len(c.Peers)},
				escape.Sprintf("replica %s of network %s was created in %s\n", c.NodeID, want, c.DataDir))
		},
	})
	base.DigestVar(c.Flags(), &networkID, "network-id", expectedNetworkUsage)
	c.Flags().BoolVar(&snapshot, "snapshot", false, "begin with a snapshot, and fetch the history while signing")
	return c
}
