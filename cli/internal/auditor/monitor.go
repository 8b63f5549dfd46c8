package auditor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/monitor"
	"github.com/lacre-metrology/lacre/audit/source"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// monitorRun holds the flags of "monitor".
type monitorRun struct {
	base.Target
	trust                         base.TrustFlags
	state                         string
	once                          bool
	every, stale, silent, overdue time.Duration
	from                          int64
	daily, metrics                string
	public                        bool
	resumed                       bool // an earlier run has read blocks
	saved                         time.Time
	backlog                       backlog // used only by a monitor that keeps serving metrics
}

// saveEvery limits how much must be read again after a crash. The state is also saved after every finding.
const saveEvery = 5 * time.Minute

const publicWarning = "you may not read the measurements here: " +
	"security events and counters are only what a replica claims (see --as)"

// NewMonitor returns the command "lacre monitor".
func NewMonitor(a *base.App) *cobra.Command {
	var r monitorRun
	c := a.Reading(&cobra.Command{
		Use:   "monitor",
		Short: "Follow a ledger and report what needs attention",
		Long: `Polls all replicas of the network, replays new blocks, and reports what needs
attention. It runs until you press Ctrl-C, unless you give --once.

It reports:

  - stale checkpoints and replicas that do not respond
  - two signed trees of the same size, a ledger that does not extend the one seen
    before, or a block that breaks the rules, with signed checkpoints as evidence
  - new configurations, nodes, approvals, meters, seals, parameters, corrections
    and doubts
  - security events, and hidden tests (canaries) that failed or are overdue
  - silent meters and missing samples
  - with --daily DIR, outliers in the daily files, such as a jump in refusals

Each finding is printed as one line or, with --json, as an object with an id. An
ongoing condition, such as a silent meter, is reported when it begins and when
it ends. The state is saved to a file, so a restarted monitor repeats nothing.
The first run reports only new findings, unless --from gives an earlier time.
Monitors that run at the same time need separate --state files.

Anyone can run a monitor. If you may not read measurements (see --as), security
events and counters are only the replicas' claims. For alerts, have Prometheus
scrape --metrics and load the rules in deploy/monitoring/monitor.yaml.

Exit code with --once: 0 if nothing was found; 1 if there is a new or ongoing
finding; 2 if no replica served a certified ledger.`,
		Example: `  lacre monitor
  lacre monitor --once --json --state /var/lib/lacre/monitor.state
  lacre monitor --from 2026-01-01 --once
  lacre monitor --server replica.example:7401 --spki HEX --trust trust --metrics 127.0.0.1:7499`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return runMonitor(c.Context(), a, &r) },
	})
	r.Flags(c)
	r.trust.Flags(c)
	f := c.Flags()
	f.StringVar(&r.state, "state", "lacre-monitor.state", "`file` to save the state in")
	f.BoolVar(&r.once, "once", false, "check once and exit")
	base.DurationVar(f, &r.every, "every", 10*time.Second, "interval between checks")
	base.DurationVar(f, &r.stale, "stale", time.Minute, "report checkpoints that are older than this")
	base.DurationVar(f, &r.silent, "silent", 10*time.Minute,
		"report meters that sent nothing for longer than this")
	base.DurationVar(f, &r.overdue, "overdue", canary.OverdueAfter,
		"report hidden tests that are not revealed within this time")
	base.MomentVar(f, &r.from, "from", "on the first run, report findings since this block time (default: now)")
	f.StringVar(&r.daily, "daily", "", "`directory` of daily files whose outliers are reported")
	f.StringVar(&r.metrics, "metrics", "", "`HOST:PORT` on which to serve metrics, such as 127.0.0.1:7499")
	base.IgnoredWith(c, "once", "every")
	base.Rare(c, "stale", "overdue", "daily")
	return a.Summarising(c)
}

func runMonitor(ctx context.Context, a *base.App, r *monitorRun) error {
	if !r.once {
		a.QueueErr()
	}
	for name, d := range map[string]time.Duration{"every": r.every, "stale": r.stale, "silent": r.silent,
		"overdue": r.overdue} {
		if d <= 0 {
			return base.Usage("--%s is %s, want more than 0", name, d)
		}
	}
	if err := base.CheckOutputs([]string{r.state}, r.trust.File); err != nil {
		return err
	}
	o := monitor.Options{Stale: r.stale, Silent: r.silent, Overdue: r.overdue, FromUnixNano: r.from}
	network, err := r.Network()
	if err != nil {
		return err
	}
	if o.Trust, err = r.trust.Required(&r.Target); err != nil {
		return err
	}
	if r.daily != "" {
		files := daily.Open(os.DirFS(r.daily))
		o.Daily = &files
	}
	unlock, err := lockState(a, r.state)
	if err != nil {
		return err
	}
	defer unlock()
	kept, err := base.ReadKept(r.state)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	registry := admin.NewRegistry()
	metrics := monitor.NewMetrics(registry)
	if r.metrics != "" {
		stop, err := serveMetrics(ctx, a, r.metrics, registry)
		if err != nil {
			return err
		}
		defer stop()
	}
	all, err := r.Endpoints(recordv1.Role_ROLE_REPLICA)
	if err != nil {
		return err
	}
	as, err := r.Reader()
	if err != nil {
		return err
	}
	nodes := make(map[string]string) // node and organisation, by address
	if network != nil {
		for _, node := range network.Nodes {
			nodes[node.Address] = node.ID + " of " + node.Organisation
		}
	}
	for _, e := range all { // the monitor compares the replicas
		c, err := r.Dial(ctx, e, rpcclient.Options{Node: as})
		if err != nil {
			return err
		}
		client := view.NewReplica(e.Address, c).Client
		o.Replicas = append(o.Replicas, monitor.Replica{Name: e.Address, Node: nodes[e.Address], Client: client,
			Records: source.Records(client)})
	}
	m, err := monitor.New(o, kept)
	if err != nil {
		return fmt.Errorf("%s: %w", r.state, err)
	}
	r.resumed = m.Height() > 0
	if r.resumed && r.from != 0 {
		a.Say("warning: --from has no effect after the first run, whose state is in %s", r.state)
	}
	if !a.Brief() {
		a.SayTrust(&r.trust)
	}
	return followReplicas(ctx, a, r, m, metrics)
}

// lockState reserves a state file until the returned function is called. A finding is reported only once for each
// state, so two monitors that shared one would take findings from each other.
func lockState(a *base.App, path string) (unlock func(), err error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return func() {}, nil // a device such as /dev/null stores nothing
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}

	// Saving replaces the state file, so a separate file has the lock. In a read-only folder, the state is
	// saved in place, and is locked itself.
	file, err := os.OpenFile(path+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	if errors.Is(err, fs.ErrPermission) {
		if _, statErr := os.Stat(path + ".lock"); errors.Is(statErr, fs.ErrNotExist) {
			file, err = os.OpenFile(path, os.O_RDWR, 0)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot lock the state in %s: %w", path, err)
	}
	unlock = func() { _ = file.Close() } // nothing was written

	err = portable.TryLock(file)
	if errors.Is(err, portable.ErrLocked) {
		unlock()
		return nil, remedy.With(fmt.Errorf("another monitor is using %s, so nothing was checked", path),
			"read that monitor's output, or give this one a separate file with --state")
	}
	if err != nil {
		a.Say("warning: this file system cannot lock %s (%v); make sure that no other monitor uses it", path, err)
	}
	return unlock, nil
}

// serveMetrics serves the metrics at address until the returned function is called.
func serveMetrics(ctx context.Context, a *base.App, address string, registry *prometheus.Registry) (stop func(),
	err error) {
	server, err := admin.New(admin.Config{Listen: address}, admin.Options{Service: "monitor", Registry: registry,
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, base.Usage("--metrics: %w", err)
	}
	a.Say("metrics at http://%s/metrics", server.Addr())
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()
	return func() {
		cancel()
		if err := <-ended; err != nil {
			a.Say("%v", err)
		}
	}, nil
}

// followReplicas polls the replicas until ctx is cancelled, or once with --once.
func followReplicas(ctx context.Context, a *base.App, r *monitorRun, m *monitor.Monitor,
	metrics *monitor.Metrics) error {
	bar := progress.New(a.Err, "blocks")
	m.Progress = func(done, of uint64) { bar.Set(int(done), int(of)) }
	said := "" // cause of the previous poll's failure
	for first := true; ; first = false {
		told, failed := m.Look(ctx)
		bar.Stop()
		m.Progress = nil
		metrics.Update(m, told, failed)
		var err error
		if first && a.Brief() && ctx.Err() == nil {
			err = r.printFirstPoll(a, m, told, failed)
			said = causeOf(failed)
		} else {
			err = r.report(ctx, a, told)
		}
		if err != nil {
			return err
		}
		if err := r.save(m, len(told) > 0 || r.once || ctx.Err() != nil); err != nil {
			return err
		}
		if ctx.Err() != nil && r.once {
			return ctx.Err() // the check is incomplete
		}
		if ctx.Err() != nil {
			return nil //nolint:nilerr // Ctrl-C is the normal way to stop.
		}
		if !m.Verified() && !r.public {
			r.public = true
			a.Say(publicWarning)
		}
		if r.once {
			return concludeMonitor(a, m, told, failed)
		}
		cause := causeOf(failed)
		if failed != nil && cause != said {
			a.Say("cannot read the ledger: %v; trying again every %s", escape.LaidOut(errors.New(cause)), r.every)
		}
		said = cause
		if sleep.For(ctx, r.every) != nil {
			return r.save(m, true)
		}
	}
}

// waitingTime matches the part of a base.UnreachedError that varies during an outage.
var waitingTime = regexp.MustCompile(` \(tried for [^)]*\)`)

// causeOf describes a poll's error in words that stay the same while its cause does. It returns "" for nil.
func causeOf(pollErr error) string {
	if pollErr == nil {
		return ""
	}
	return waitingTime.ReplaceAllString(escape.Error(pollErr), "")
}

func concludeMonitor(a *base.App, m *monitor.Monitor, told []monitor.Finding, failed error) error {
	open := 0
	for _, n := range m.Open() {
		open += n
	}
	if !a.Brief() {
		a.Say("read up to block %d; %s, %d lasting",
			max(m.Height(), 1)-1, plural.Count(len(told), "new finding"), open)
	}
	switch {
	case failed != nil:
		return &base.ExitError{Code: base.ExitUndecidable, Err: failed}
	case len(told)+open > 0:
		return base.Exit(base.ExitRefuted)
	}
	return nil
}

// printFirstPoll prints the summary with which a monitor begins at a terminal.
func (r *monitorRun) printFirstPoll(a *base.App, m *monitor.Monitor, found []monitor.Finding, pollErr error) error {
	s := summariseMonitor(found, m.Open(), pollErr)
	if m.Height() > 0 {
		s.Add("Ledger", fmt.Sprintf("read up to block %d", m.Height()-1))
	}
	if !r.resumed && r.from == 0 {
		s.Add("Since", "now: a first run reports past events only with --from")
	}
	s.Add("State", r.state)
	a.NameTrust(&s, &r.trust)
	if !m.Verified() {
		r.public = true
		s.Warn(publicWarning)
	}
	if !r.once {
		s.Next = []string{fmt.Sprintf("the monitor checks every %s; press Ctrl-C to stop", r.every)}
	}
	return a.PrintSummary(s)
}

// report prints a poll's findings. If the monitor also serves metrics, a fault of stdout stops it only once the
// backlog is full.
func (r *monitorRun) report(ctx context.Context, a *base.App, found []monitor.Finding) error {
	lines, err := findingLines(found, a.JSON)
	if err != nil {
		return err
	}
	if r.once || r.metrics == "" {
		return printLines(a.Out, lines)
	}
	if err := r.backlog.print(ctx, a.Out, lines); err != nil && r.backlog.full() {
		return err
	}
	if waiting := len(r.backlog.unprinted); waiting > 0 {
		r.saved = time.Time{} // the state is saved as soon as they are printed
		a.Say("warning: the standard output has not accepted %s; trying again", plural.Count(waiting, "finding"))
	}
	return nil
}

// findingLines returns a line for each finding.
func findingLines(found []monitor.Finding, asJSON bool) ([]string, error) {
	var lines []string
	for _, f := range found {
		line := base.Plain(escape.Fields(f).String())
		if asJSON {
			b, err := json.Marshal(f)
			if err != nil {
				return nil, err
			}
			line = string(escape.JSON(b))
		}
		lines = append(lines, line+"\n")
	}
	return lines, nil
}

func printLines(out io.Writer, lines []string) error {
	for _, line := range lines {
		if _, err := io.WriteString(out, line); err != nil {
			return err
		}
	}
	return nil
}

// save writes the state if the caller forces it (must) or saveEvery has passed since the last write. It writes nothing
// while a finding is unprinted, so that the next run reports that finding.
func (r *monitorRun) save(m *monitor.Monitor, must bool) error {
	if len(r.backlog.unprinted) > 0 {
		return nil
	}
	if !must && time.Since(r.saved) < saveEvery {
		return nil
	}
	b, err := m.Bytes()
	if err != nil {
		return err
	}
	if err := base.WriteWhole(r.state, b, 0o600); err != nil {
		return fmt.Errorf("the findings are printed, but the state could not be saved in %s: %w",
			filepath.Clean(r.state), err)
	}
	r.saved = time.Now()
	return nil
}
