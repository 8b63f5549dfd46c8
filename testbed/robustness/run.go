package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// result is the outcome of one seed.
type result struct {
	Seed         uint64       `json:"seed"`
	Ordering     string       `json:"ordering"`
	Lineup       string       `json:"lineup"`
	Seconds      float64      `json:"seconds"`
	Faults       int          `json:"faults"`
	Sent         int          `json:"sent"`
	Acknowledged int          `json:"acknowledged"`
	Blocks       uint64       `json:"blocks"`
	Steps        int          `json:"steps"` // checked against the model of certification
	History      verdict      `json:"history"`
	FirstWrites  []firstWrite `json:"first_writes,omitempty"` // after each leader's death
	// Deaths of leaders after which no new sample was acknowledged.
	NoWrite       int     `json:"no_write,omitempty"`
	SettleSeconds float64 `json:"settle_seconds"`   // from the end of the faults until all agree
	Answered      float64 `json:"answered_seconds"` // the part of that time until every sample is answered
	// The part of that time until the change of membership is complete, if there is one.
	Changed float64  `json:"changed_seconds"`
	Exits   []exit   `json:"exits,omitempty"` // unexpected exits
	Liar    string   `json:"liar,omitempty"`  // the Byzantine replica
	Lies    []string `json:"lies,omitempty"`
	// Time from a leader's first lie to the first receipt for a sample signed after it.
	LiedMs int64 `json:"lied_ms,omitempty"`
	// The longest time from a sample's first submission to its receipt.
	LongestMs int64 `json:"longest_ms"`
	// The replica that was sent different entries and exited with DATA_LOSS.
	Misled string `json:"misled,omitempty"`
	// The replicas that honest replicas reported with valid evidence.
	DoubleSigner string       `json:"double_signer,omitempty"`
	Damaged      string       `json:"damaged,omitempty"`    // the replica whose stored bytes were altered
	Altered      []string     `json:"altered,omitempty"`    // where the bytes were altered
	FoundBy      string       `json:"found_by,omitempty"`   // what detected the damage
	Membership   string       `json:"membership,omitempty"` // the change that was made
	Recovered    string       `json:"recovered,omitempty"`  // how root keys continued the ledger, if they had to
	Lasting      string       `json:"lasting,omitempty"`    // the fault of a limping history
	Restarts     int          `json:"restarts,omitempty"`   // after exits under rule R3 in a limping history
	Latency      *limpLatency `json:"latency,omitempty"`    // if one replica limped
	Violations   []string     `json:"violations,omitempty"`
}

// check records an error, after a prefix, as a violation.
func (r *result) check(prefix string, err error) {
	if err != nil {
		r.Violations = append(r.Violations, prefix+err.Error())
	}
}

const (
	settleTimeout = 90 * time.Second
	readyTimeout  = 60 * time.Second
	checkPatience = 20 * time.Second
	readers       = 2
)

// one runs a seed and checks the result. An error means that the seed could not be run or checked.
func (n *network) one(ctx context.Context, seed uint64, faults []fault, duration time.Duration,
	say func(string, ...any)) (*result, error) {
	started := time.Now()
	r := &result{Seed: seed, Ordering: n.ordering.String(), Lineup: lineupOf(seed).String()}
	if n.layout.limping {
		r.Lineup = "limping"
	}
	if err := n.renew(); err != nil {
		return nil, err
	}
	defer func() {
		for _, p := range n.processes {
			p.kill()
			p.held = false
		}
	}()
	ready, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := n.startAll(ready); err != nil {
		return nil, err
	}
	t := &traffic{network: n, history: newHistory(), fleet: new(fleet), open: make(map[*shot]bool)}
	s, err := n.load(ctx, t, r, seed, faults, duration, say)
	if err != nil {
		return nil, err
	}
	n.conclude(ctx, t, s, r)
	for _, id := range n.ids() {
		for _, e := range n.processes[id].unexpected() {
			r.Exits = append(r.Exits, e)
			if n.processes[id].isUnsound() && e.Code == exitLoss {
				continue // it detected the damage
			}
			r.Violations = append(r.Violations, fmt.Sprintf("%s exited unexpectedly with code %d", e.Node, e.Code))
		}
	}
	r.Sent, r.Acknowledged = t.sent, len(t.acks)
	r.Violations = append(r.Violations, t.violations...)
	r.Seconds = time.Since(started).Seconds()
	return r, nil
}

// load runs the meters and readers during the faults, and afterwards until every sample is answered and all replicas
// agree.
func (n *network) load(ctx context.Context, t *traffic, r *result, seed uint64, faults []fault, duration time.Duration,
	say func(string, ...any)) (*striker, error) {
	var working sync.WaitGroup
	defer working.Wait() // runs after the deferred call of end
	life, end := context.WithCancel(ctx)
	defer end()
	loading, stop := context.WithCancel(ctx)
	defer stop()
	chains, disconnect, err := t.chains()
	if err != nil {
		return nil, err
	}
	defer disconnect()
	ready, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for t.known.Load() == nil {
		if err := chains[0].head(ready); err != nil && ready.Err() != nil {
			return nil, errors.Join(errNoHead, err)
		}
		_ = devnet.Pause(ready, 50*time.Millisecond) // the check above handles the end of ready
	}
	clients, closing, err := n.connect()
	if err != nil {
		return nil, err
	}
	defer closing()
	working.Go(func() { chains[0].follow(life) })
	var loads sync.WaitGroup
	failures := make([]error, len(chains))
	for i, c := range chains {
		random := rand.New(rand.NewPCG(seed, 100+uint64(i))) //nolint:gosec // reproducible, not secret.
		work := c.measure
		if i == len(chains)-1 {
			work = c.equivocate
		}
		loads.Go(func() { failures[i] = work(loading, life, random) })
	}
	for i := range readers {
		rd := &reader{traffic: t, random: rand.New(rand.NewPCG(seed, 200+uint64(i))), replicas: clients, names: n.replicas(), counters: t.newest} //nolint:gosec // reproducible, not secret.
		working.Go(func() { rd.read(life) })
	}
	patience, cancelPatience := context.WithTimeout(ctx, duration+settleTimeout)
	defer cancelPatience()
	n.changing.Store(slices.ContainsFunc(faults, func(f fault) bool { return f.Kind == member || f.Kind == conflict }))
	if n.changing.Load() {
		gateway := n.processes[devnet.Gateway].node.Address
		if t.field, err = n.openFieldMeter(life, foundingMeter, n.live(), gateway); err != nil {
			return nil, err
		}
		defer t.field.meter.Close() //nolint:errcheck // its directory is discarded.
		loads.Go(func() { t.field.measure(loading) })
	}
	defer t.fleet.close() //nolint:errcheck // its directories are discarded.
	if n.layout.limping {
		if err := t.fleet.open(life, n); err != nil {
			return nil, err
		}
	}
	for _, m := range t.fleet.meters {
		loads.Go(func() { m.measureFor(loading, life, t) })
	}
	s := &striker{network: n, traffic: t, replicas: clients, say: say, told: make(map[string]bool), patience: patience}
	r.Faults = len(faults)
	began := time.Now()
	if err := s.run(ctx, faults, began); err != nil {
		return nil, err
	}
	if err := devnet.Pause(ctx, time.Until(began.Add(duration))); err != nil {
		return nil, err
	}
	stop()
	settling, cancelSettling := context.WithTimeout(ctx, settleTimeout)
	defer cancelSettling()
	answered := make(chan struct{})
	go func() { loads.Wait(); close(answered) }()
	n.settle(settling, t, s, r, answered)
	end()
	loads.Wait()
	working.Wait()
	r.firstWrites(s.deaths, t.acks, n.outages.whole)
	r.waits(s, t.acks)
	r.limped(s, faults, began)
	return s, errors.Join(failures...)
}

// settle waits, after the last fault, until every sample is answered and all replicas agree. Anything that has not
// happened when the given context ends is a violation.
func (n *network) settle(settling context.Context, t *traffic, s *striker, r *result, answered <-chan struct{}) {
	healed := time.Now()
	if r.Lineup == mixed.String() && n.ordering == notation.Raft {
		r.check("STUCK: ", s.mayNeedRootKeys(settling, answered))
	}
	if s.recovered != nil {
		r.Recovered = s.recovered.String()
	}
	select {
	case <-answered:
	case <-settling.Done():
		r.Violations = append(r.Violations,
			fmt.Sprintf("STUCK: %d samples still have no answer %s after the last fault ended", len(t.waiting()),
				settleTimeout))
	}
	r.Answered = time.Since(healed).Seconds()
	r.Liar = strings.Join(s.liars(), " and ")
	r.check("", n.exposed(settling, s, r))
	r.check("STUCK: the change of membership: ", s.member.finished(settling))
	if s.member != nil {
		r.Membership, r.Changed = s.member.what, time.Since(healed).Seconds()
	}
	if t.field != nil {
		r.check("", t.field.finish(settling))
	}
	for _, m := range t.fleet.meters {
		r.check("", m.finish(settling))
	}
	r.Damaged = s.damaged
	for _, a := range s.altered {
		r.Altered = append(r.Altered, a.String())
	}
	var err error
	r.Blocks, err = n.agree(settling, func() []string { return n.sound(n.current(), s) })
	r.check("", err)
	if n.layout.limping && err == nil {
		present := slices.DeleteFunc(n.ids(), func(id string) bool { return id == spare })
		r.check("STUCK: ", n.WaitReady(settling, present...))
	}
	r.SettleSeconds = time.Since(healed).Seconds()
}

// sound returns those of the replicas whose stored data was not altered.
func (n *network) sound(ids []string, s *striker) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return len(s.altered) > 0 && id == s.damaged })
}

// conclude stops the network and compares its disks with the clients' responses.
func (n *network) conclude(ctx context.Context, t *traffic, s *striker, r *result) {
	r.check("", n.stopAll())
	var err error
	r.FoundBy, err = n.foundOut(ctx, s)
	r.check("", err)
	found, problems, err := n.inspect(ctx, n.sound(n.good(), s), s.recovered != nil)
	if err != nil {
		problems = append(problems, err.Error())
	} else {
		problems = append(problems, found.lost(t.acks)...)
	}
	r.Violations = append(r.Violations, problems...)
	for _, a := range t.acks { // every receipt must still verify
		if _, err := n.receipt(a.receipt, a.sample); err != nil {
			r.Violations = append(r.Violations,
				fmt.Sprintf("the receipt of %s counter %d no longer verifies: %v", a.meter, a.counter, err))
		}
	}
	r.check("MODEL: ", n.checkSteps(ctx, s, r))
	r.History = t.history.check(checkPatience)
	for _, illegal := range r.History.Illegal {
		r.Violations = append(r.Violations, "not linearizable: "+illegal)
	}
}

// newest returns the newest counter that a meter has submitted.
func (t *traffic) newest(meter string) uint64 {
	t.history.mu.Lock()
	defer t.history.mu.Unlock()
	for _, o := range slices.Backward(t.history.operations) {
		if in := o.Input.(input); in.write && in.meter == meter { //nolint:errcheck,forcetypeassert // begin puts nothing else in.
			return in.counter
		}
	}
	return 0
}
