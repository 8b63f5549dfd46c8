package try

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/try/internal/cluster"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// serveProcesses runs each node as "lacre dev node", until the callback returns.
func serveProcesses(ctx context.Context, a *base.App, n *devnet.Network, use func(context.Context) error) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program, to start it for each node: %w", err)
	}
	s := cluster.Supervisor{
		Network: n,
		Command: func(id string) *exec.Cmd {
			//nolint:gosec,noctx // the supervisor ends it.
			return exec.Command(self, "dev", "node", id, "--network", n.Dir)
		},
		Exited: func(node cluster.Node, state *os.ProcessState) {
			a.Say("%s is down (%v); to start it: lacre dev start %[1]s --network %[3]s", node.ID, state,
				shell.Path(n.Dir))
		},
	}
	return s.ServeFor(ctx, use)
}

// processCommands returns the commands that kill and start nodes, under a heading. They follow the commands that
// change to this directory.
func processCommands(n *devnet.Network) string {
	here, err := os.Getwd()
	if err != nil {
		here = n.Dir
	}
	at := " --network " + shell.Path(below(here, n.Dir))
	return "Each node is a process, and logs to " + filepath.Join(below(here, cluster.Dir(n)), "NODE.log") + ".\n" +
		"See which replica leads, kill it or any NODE, and start what is down:\n" +
		"  lacre status" + at + "\n" +
		"  lacre dev kill " + cluster.Leader + at + "\n" +
		"  lacre dev start" + at + "\n"
}

func newDevKill(a *base.App) *cobra.Command {
	return onNetwork(a, &cobra.Command{
		Use:   "kill NODE|leader",
		Short: `Kill a node of "lacre dev --processes"`,
		Long: `Sends SIGKILL to the process of a node, as "kill -9" does. The node stays down
until "lacre dev start". "lacre node list" lists the nodes.

"leader" is the replica that most replicas name as their leader. During an
election, the command waits for the result.`,
		Example: `  lacre dev kill leader
  lacre dev kill gateway --network /tmp/network`,
		Args: base.Exactly(1),
	}, func(ctx context.Context, n *devnet.Network, args []string) error {
		killed, err := cluster.Kill(ctx, n, args[0])
		if err != nil {
			return err
		}
		return printNodes(a, killed, func(node cluster.Node) string {
			return fmt.Sprintf("killed %s (process %d)", node.ID, node.PID)
		})
	})
}

func newDevStart(a *base.App) *cobra.Command {
	return onNetwork(a, &cobra.Command{
		Use:   "start [NODE...]",
		Short: `Start the nodes of "lacre dev --processes" that are down`,
		Long: `Starts the named nodes, or all that are down. They belong to the running
"lacre dev --processes", and stop with it.

The command waits up to ten seconds for the nodes to be ready. If one of them
exits meanwhile, it fails and shows the end of that node's log. To wait until
every replica signs again, use "lacre network wait".`,
		Example: `  lacre dev start
  lacre dev start replica-institute --network /tmp/network`,
		Args: cobra.ArbitraryArgs,
	}, func(ctx context.Context, n *devnet.Network, args []string) error {
		started, err := cluster.Start(ctx, n, args)
		if err != nil {
			return err
		}
		return printNodes(a, started, func(node cluster.Node) string {
			return fmt.Sprintf("started %s (process %d)", node.ID, node.PID)
		})
	})
}

func newDevNode(a *base.App) *cobra.Command {
	return onNetwork(a, &cobra.Command{
		Use:     "node NODE",
		Short:   `Run one node for "lacre dev --processes", until stdin ends`,
		Example: "  lacre dev node gateway",
		Hidden:  true,
		Args:    base.Exactly(1),
	}, func(ctx context.Context, n *devnet.Network, args []string) error {
		return cluster.RunNode(ctx, n, args[0], a.In, a.Out, a.Logger())
	})
}

// onNetwork completes a command that acts on an existing development network.
func onNetwork(a *base.App, c *cobra.Command,
	run func(ctx context.Context, n *devnet.Network, args []string) error) *cobra.Command {
	var dir string
	c.Flags().StringVar(&dir, "network", base.DefaultNetworkDir, "`directory` of the network, as given to \"lacre dev\"")
	c.RunE = func(c *cobra.Command, args []string) error {
		n, err := devnet.Load(dir)
		if errors.Is(err, fs.ErrNotExist) {
			return base.NoNetwork("")
		}
		if err != nil {
			return err
		}
		return run(c.Context(), n, args)
	}
	return a.Reading(c)
}

// printNodes prints a line for each node.
func printNodes(a *base.App, nodes []cluster.Node, line func(cluster.Node) string) error {
	var text strings.Builder
	for _, node := range nodes {
		text.WriteString(line(node) + "\n")
	}
	return a.Print(struct {
		Nodes []cluster.Node `json:"nodes"`
	}{nodes}, text.String())
}
