package operator

import (
	"context"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/operate/doctor"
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
checks:

  - configurations, the genesis and the network id
  - key files, their modes and their registration on the ledger
  - data directories, disks, locks and cold storage
  - ports and the TLS keys behind them
  - each replica's certified height and checkpoint, against the trust bundle
  - that all replicas have the same tree
  - clocks, certificate expiry and versions
  - approved algorithms and the endorsers that have them
  - the evidence store: its free space, and that it has all evidence that
    certified measurements refer to

Each problem comes with a remedy. The command changes nothing. Only the evidence
check reads the whole ledger; it is skipped after ten times --timeout. On a
closed network it needs the TLS key of a replica or a gateway on this machine.

With only --config, it queries the nodes listed in that configuration, even if
the configured node itself is down.

Exit code: 0 nothing failed (there may be warnings), 1 something failed, 2 nothing
failed and no replica answered.`,
		Example: `  lacre doctor
  lacre doctor --network institute --json
  lacre doctor --config /etc/lacre/ledger.yaml --config /etc/lacre/compute.yaml`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return runDoctor(c.Context(), a, &e) },
	})
	e.flags(c)
	return c
}

// flags declares the flags shared with `status`.
func (e *examine) flags(c *cobra.Command) {
	c.Flags().StringVar(&e.t.Dir, "network", "",
		"network directory whose nodes to check (default without --config: "+base.DefaultNetworkDir+" if it exists)")
	c.Flags().StringArrayVar(&e.configs, "config", nil, "configuration file of a node to check (repeat)")
	base.DurationVar(c.Flags(), &e.timeout, "timeout", 3*time.Second, "how long to wait for each answer of a node")
}

// options returns the doctor's options from the command line.
func (e *examine) options() (doctor.Options, error) {
	o := doctor.Options{Timeout: e.timeout, Cache: base.CacheDir()}
	if e.timeout <= 0 {
		return o, base.Usage("--timeout is %s, want more than 0, such as 3s", e.timeout)
	}
	if e.t.Dir != "" || len(e.configs) == 0 {
		n, err := e.t.Required()
		if err != nil {
			return o, err
		}
		o.Dir = n.Dir
	}
	for _, file := range e.configs {
		path, err := filepath.Abs(file)
		if err != nil {
			return o, err
		}
		o.Configs = append(o.Configs, path)
	}
	return o, nil
}

func runDoctor(ctx context.Context, a *base.App, e *examine) error {
	o, err := e.options()
	if err != nil {
		return err
	}
	report, err := doctor.Run(ctx, o)
	if err != nil {
		return base.Usage("%w", err)
	}
	return a.Conclude(report, report.Text(), exitOfNetwork(report.Verdict))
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
