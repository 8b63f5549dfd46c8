package operator

import (
	"cmp"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/operate/health"
)

// examine is the command line of `doctor`.
type examine struct {
	t       base.Target
	configs []string
	timeout time.Duration
}

// NewDoctor returns the command "lacre doctor".
func NewDoctor(a *base.App) *cobra.Command {
	var e examine
	c := a.Reading(&cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems with nodes and the network, and suggest remedies",
		Long: `Reports whether the network can measure now, like "lacre status", and then
checks the nodes' files, keys, disks, ports, clocks and ledgers. It lists every
problem with a remedy, and changes nothing.

It checks:

  - configurations, the genesis and the network id
  - key files, their modes and their registration on the ledger
  - data directories, disks, locks and cold storage
  - that the last backup did not fail, and is at most 36 hours old
  - ports and the TLS keys behind them, and the addresses of a replica's peers
  - each replica's certified height and checkpoint, against the trust bundle
  - that all replicas have the same tree
  - clocks, certificate expiry and versions
  - that the web site, the mirror and the feeder run and follow the ledger, and
    that the newest time stamp is recent
  - approved algorithms and the endorsers that have them
  - the evidence store: its free space, and that it has all evidence that
    certified measurements refer to

Only the evidence check reads the whole ledger; it is skipped after ten times
--timeout. On a closed network it needs the TLS key of a replica or a gateway on
this machine. The trust bundle is always the one in the network directory.

With only --config, it queries the nodes listed in that configuration, even if
the configured node itself is down.

Exit code: 0 nothing failed (there may be warnings), 1 something failed, 2
nothing failed and no replica answered.`,
		Example: `  lacre doctor
  lacre doctor --network institute --json
  lacre doctor --config /etc/lacre/ledger.yaml --config /etc/lacre/compute.yaml`,
		Args: noDirectory,
		RunE: func(c *cobra.Command, _ []string) error { return runDoctor(c, a, &e) },
	})
	e.flags(c)
	a.Summarising(c)
	return c
}

// flags declares the flags shared with `status`.
func (e *examine) flags(c *cobra.Command) {
	base.NetworkVar(c, &e.t.Dir, "network `directory` whose nodes to check (default without --config: $"+
		base.NetworkVariable+", or "+base.DefaultNetworkDir+")")
	c.Flags().StringArrayVar(&e.configs, "config", nil, "configuration `file` of a node to check (repeat)")
	base.DurationVar(c.Flags(), &e.timeout, "timeout", 3*time.Second, "how long to wait for each answer of a node")
}

// options returns the doctor's options from the command line. --config wins over LACRE_NETWORK.
func (e *examine) options(c *cobra.Command) (doctor.Options, error) {
	o := doctor.Options{Timeout: e.timeout, Cache: base.CacheDir()}
	if e.timeout <= 0 {
		return o, base.Usage("--timeout is %s, want more than 0, such as 3s", e.timeout)
	}
	if c.Flags().Changed("network") || len(e.configs) == 0 {
		n, err := e.t.Required()
		if err != nil {
			return o, err
		}
		o.Dir = n.Dir
	}
	o.Installation = installationOf(o.Dir)
	for _, file := range e.configs {
		path, err := filepath.Abs(file)
		if err != nil {
			return o, err
		}
		o.Configs = append(o.Configs, path)
	}
	return o, nil
}

// installationOf returns how the nodes of a network's directory are run. dir may be empty.
func installationOf(dir string) health.Installation {
	if _, err := os.Stat(filepath.Join(dir, health.DevProcessesDir)); dir != "" && err == nil {
		return health.Installation{DevDir: base.ShortPath(dir)}
	}
	return health.Installation{Compose: os.Getenv("LACRE_INSTALLATION") == "compose"}
}

func runDoctor(c *cobra.Command, a *base.App, e *examine) error {
	o, err := e.options(c)
	if err != nil {
		return err
	}
	report, err := doctor.Run(c.Context(), o)
	if err != nil {
		return base.Usage("%w", err)
	}
	if report.TrustFile != "" && !a.Brief() {
		a.Say("trust bundle: %s", base.ShortPath(report.TrustFile))
	}
	text := report.Text() // it joins the lines of each finding
	return cmp.Or(a.Answer(report, text, summariseDoctor(report)), base.Exit(exitOfNetwork(report.Verdict)))
}

func exitOfNetwork(v doctor.Verdict) int {
	switch v {
	case doctor.Unsound:
		return base.ExitRefuted
	case doctor.Undecided:
		return base.ExitUndecidable
	}
	return base.ExitOK
}
