package try

import (
	"context"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/try/internal/cluster"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// dev holds the flags of "dev".
type dev struct {
	dir       string
	ready     bool
	every     time.Duration
	verbose   bool
	processes bool
	ordering  notation.Engine
}

// NewDev returns the command "lacre dev".
func NewDev(a *base.App) *cobra.Command {
	var d dev
	c := a.Reading(&cobra.Command{
		Use:   "dev",
		Short: "Run a development network on this machine",
		Long: `Starts a network like that of "lacre demo", with its web site, and runs until
you press Ctrl-C. It prints the site's address and some commands to try. The
next start resumes the same network. A local authority, which has no legal
effect, time-stamps the ledger each minute.

With --ready, the network can be used at once. The built-in speed module is
approved and installed, simulated vehicles pass the meter "` + devnet.RoadMeter + `" at intervals,
and the meter "` + devnet.OwnMeter + `" is registered for your own samples. One vehicle in ten
produces bad signals, so you also see refusals.

An example national table gives each vehicle a considered value, the value that
a fine would be based on. The first start waits ten seconds, because a table
cannot take effect sooner. With --every 0, it records no table and does not
wait. A later start never changes the table of a meter that is registered.

With --processes, each node runs as a separate process, which "lacre dev kill"
kills and "lacre dev start" starts again. A node that exits stays down. Its log
is processes/NODE.log in the network's directory. All nodes stop with this
command, which itself runs the web site, the time stamps and the traffic.

--details also prints the nodes' addresses and keys, and the commands for a gRPC
call, the notified body's office and a mirror.

Use this network only for development: its directory contains all private keys,
including those of the notified body and the organisations.`,
		Example: `  lacre dev
  lacre dev --ready
  lacre dev --ready --processes
  lacre dev --ready --every 1s --network /tmp/network --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if c.Flags().Changed("every") && !d.ready {
				return base.Usage("--every needs --ready, which starts the simulated traffic")
			}
			if d.every < 0 {
				return base.Usage("--every is %s; want a duration such as 10s, or 0 for no vehicles", d.every)
			}
			if d.processes && d.verbose {
				return base.Usage("--verbose cannot be used with --processes, where each node logs to " +
					"processes/NODE.log in the network's directory")
			}
			return runDev(c.Context(), a, &d, base.Chosen(c, &d.ordering))
		},
	})
	f := c.Flags()
	f.StringVar(&d.dir, "network", base.DefaultNetworkDir, "`directory` of the network; created if it does not exist")
	f.BoolVar(&d.ready, "ready", false, "approve the speed module, register meters and simulate traffic")
	base.DurationVar(f, &d.every, "every", 10*time.Second,
		"with --ready: interval between vehicles; 0 for no vehicles")
	f.BoolVar(&d.processes, "processes", false, "run each node as a process that you can kill and start")
	base.OrderingVar(c, &d.ordering)
	f.BoolVarP(&d.verbose, "verbose", "v", false, "show the logs of the nodes")
	a.Summarising(c)
	c.AddCommand(newDevKill(a), newDevStart(a), newDevNode(a))
	return c
}

func runDev(ctx context.Context, a *base.App, d *dev, engine *notation.Engine) error {
	a.QueueErr()
	a.QueueOut()
	network, created, err := devnet.LoadOrCreateOrdered(d.dir, engine, time.Now())
	if err != nil {
		return err
	}
	a.Say("starting %d nodes and the web site; this takes a few seconds", len(network.Nodes))
	use := func(ctx context.Context, site string) error {
		ready := func() error {
			vehicle := firstVehicle(ctx, network, d)
			if a.Brief() {
				return printDevSummary(a, network, d, created, site, vehicle)
			}
			return printNetwork(a, network, d, created, site, vehicle)
		}
		if d.traffic() {
			err := network.PrepareWithTable(ctx, func(wait time.Duration) {
				a.Say("waiting %s until an example national table takes effect; only this start waits",
					wait.Round(time.Second))
			})
			if err != nil {
				return err
			}
			return network.Drive(ctx, devnet.RoadMeter, d.every, ready,
				func(err error) { a.Say("meter %s: %v", devnet.RoadMeter, err) })
		}
		if d.ready {
			if err := network.Prepare(ctx); err != nil {
				return err
			}
		}
		if err := ready(); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	}
	log := newLogger(a, d.verbose)
	withSite := func(ctx context.Context) error { return network.WithSite(ctx, log, use) }
	if d.processes {
		err = serveProcesses(ctx, a, network, withSite)
	} else {
		err = network.ServeFor(ctx, log, withSite)
	}
	if err != nil || ctx.Err() == nil {
		return err
	}
	a.Say("stopped; \"%s\" continues the network", d.commandLine())
	return nil
}

// traffic reports whether vehicles pass the meter devnet.RoadMeter.
func (d *dev) traffic() bool { return d.ready && d.every > 0 }

// commandLine returns the command that runs the same network in the same way.
func (d *dev) commandLine() string {
	line := "lacre dev --network " + shell.Path(d.dir)
	if d.ready {
		line += " --ready --every " + d.every.String()
	}
	if d.processes {
		line += " --processes"
	}
	return line
}

// devMeter lists the paths of a meter's files, for the JSON output.
type devMeter struct {
	ID           string `json:"id"`
	Dir          string `json:"dir"`
	Key          string `json:"key"`     // signs samples
	TLS          string `json:"tls_key"` // for connections
	Registration string `json:"registration"`
}

// devMeters returns the meters that "dev --ready" registered, in this run or an earlier one.
func devMeters(n *devnet.Network) []devMeter {
	meters := []devMeter{}
	for _, id := range []string{devnet.RoadMeter, devnet.OwnMeter} {
		dir := n.MeterDir(id)
		if _, err := meter.ReadRegistration(dir); err == nil {
			meters = append(meters, devMeter{id, dir, filepath.Join(dir, meter.KeyFile), filepath.Join(dir, meter.TLSKeyFile),
				filepath.Join(dir, meter.RegistrationFile)})
		}
	}
	return meters
}

// printNetwork prints the nodes' addresses and the commands to try.
func printNetwork(a *base.App, n *devnet.Network, d *dev, created bool, site, vehicle string) error {
	bundle, err := change.ReadTrust(n.TrustPath())
	if err != nil {
		return err
	}
	pins, err := founding.P256Pins(n.Dir)
	if err != nil {
		return err
	}
	mirror, err := n.MirrorConfig()
	if err != nil {
		return err
	}
	meters := devMeters(n)
	var logs, killing string
	if d.processes {
		logs = cluster.Dir(n)
		killing = processCommands(n) + "\n"
	}
	if a.JSON {
		return escape.NewEncoder(a.Out).Encode(struct {
			*devnet.Network
			P256Pins map[string]string `json:"p256_spki"`
			Dir      string            `json:"dir"`
			Created  bool              `json:"created"`
			Trust    string            `json:"trust"`
			Digest   string            `json:"trust_digest"`
			Meters   []devMeter        `json:"meters"`
			Site     string            `json:"site"`
			Mirror   string            `json:"mirror_config"`
			TSA      string            `json:"authorities"`
			Logs     string            `json:"logs,omitempty"`
		}{n, pins, n.Dir, created, n.TrustPath(), bundle.Digest().String(), meters, site, mirror, n.AuthoritiesPath(),
			logs})
	}
	var b strings.Builder
	word := "continues"
	if created {
		word = "founded"
	}
	escape.Fprintf(&b, "network  %s %s in %s, ordered by %s\n         id %s\n\n",
		n.Name, word, n.Dir, n.Ordering.Title(),
		n.NetworkID)
	for _, node := range n.Nodes {
		escape.Fprintf(&b, "  %-20s %-12s %-22s SPKI  %s\n", node.ID, node.Organisation, node.Address, node.SPKI)
		if pin := pins[node.ID]; pin != "" { // older networks have no P-256 keys
			escape.Fprintf(&b, "  %-56s P-256 %s\n", "", pin)
		}
	}
	escape.Fprintf(&b, "\ntrust    %s\n         digest %s\n", n.TrustPath(), bundle.Digest())
	escape.Fprintf(&b, "stamps   each minute, by a local authority with no legal effect; to trust it, give\n"+
		"         --authorities %s\n", shell.Path(n.AuthoritiesPath()))
	for _, m := range meters {
		escape.Fprintf(&b, "meter    %s, keys in %s\n", m.ID, m.Dir)
	}
	if vehicle != "" {
		escape.Fprintf(&b, "vehicle  %s\n", vehicle)
	}
	escape.Fprintf(&b, "web site %s is the public site: open it in a browser\n"+
		"         and enter a notice code, as printed by \"lacre receipt code\"\n", site)
	escape.Fprintf(&b, "office   to work as the notified body in a browser, run this in another terminal:\n"+
		"         lacre office --network %s --key %s --key %s\n", shell.Path(n.Dir),
		shell.Path(n.KeyPath(devnet.NotifiedBody)), shell.Path(n.KeyPath(devnet.Manufacturer)))
	escape.Fprintf(&b, "\n%s\n%s\n%sready; Ctrl-C stops the network\n",
		escape.Block(toTry(n, meters)), escape.Block(toMirror(mirror)), escape.Block(killing))
	_, err = a.Out.Write([]byte(base.Plain(b.String())))
	return err
}
