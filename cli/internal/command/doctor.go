package command

import (
	"context"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/operate/doctor"
)

// examine is what `doctor` was asked for.
type examine struct {
	t       target
	configs []string
	timeout time.Duration
}

func newDoctor(a *app) *cobra.Command {
	var e examine
	c := a.reading(&cobra.Command{
		Use:   "doctor",
		Short: "Find out what is wrong with nodes and network, and what helps",
		Long: `Answers first whether the network can measure now, as "lacre status" does. Then it
checks configurations; key files, their modes, and that the ledger registers these keys;
genesis and network id; data directories, disks and locks; ports and the TLS keys behind
them; the certified height and checkpoint of every replica, verified with the trust
bundle, and that all replicas have the same tree; clocks; expiry of certificates;
versions; approved algorithms and the endorsers that have them; the store of evidence,
its free space, and whether it has all evidence that certified measurements name. Each
problem comes with a remedy. The command changes nothing. Only the check of evidence reads
the whole ledger; it is skipped after ten times --timeout.

With --config alone it asks the nodes that the configuration names, also when its own
node is down.

Exit code: 0 nothing failed (there may be warnings), 1 something failed, 2 nothing
failed and no replica answered.`,
		Example: `  lacre doctor
  lacre doctor --network institute --json
  lacre doctor --config /etc/lacre/ledger.yaml --config /etc/lacre/compute.yaml`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return a.runDoctor(c.Context(), &e) },
	})
	e.flags(c)
	return c
}

// flags are those that `status` has too.
func (e *examine) flags(c *cobra.Command) {
	c.Flags().StringVar(&e.t.dir, "network", "", "directory of the network (with network.json) whose nodes to check; default "+defaultNetworkDir+" if there is one and no --config")
	c.Flags().StringArrayVar(&e.configs, "config", nil, "configuration file of a node to check (repeat)")
	durationVar(c.Flags(), &e.timeout, "timeout", 3*time.Second, "how long to wait for each answer of a node")
}

// options is what is looked at.
func (e *examine) options() (doctor.Options, error) {
	o := doctor.Options{Timeout: e.timeout, Cache: cacheDir()}
	if e.timeout <= 0 {
		return o, usage("--timeout is %s, want more than 0, such as 3s", e.timeout)
	}
	if e.t.dir != "" || len(e.configs) == 0 {
		n, err := e.t.required()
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

func (a *app) runDoctor(ctx context.Context, e *examine) error {
	o, err := e.options()
	if err != nil {
		return err
	}
	report, err := doctor.Run(ctx, o)
	if err != nil {
		return usage("%w", err)
	}
	if err := a.print(report, report.Text()); err != nil {
		return err
	}
	return exit(exitOfNetwork(report.Verdict))
}

func exitOfNetwork(v doctor.Verdict) int {
	switch v {
	case doctor.Unsound:
		return ExitRefuted
	case doctor.Undecided:
		return ExitUndecidable
	}
	return ExitOK
}
