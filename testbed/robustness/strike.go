package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/testbed/devnet"
	"github.com/lacre-metrology/lacre/testbed/internal/proxy"
)

// striker injects the faults of a schedule.
type striker struct {
	network    *network
	replicas   map[string]ledgerv1.LedgerServiceClient
	traffic    *traffic
	say        func(string, ...any)
	limping    string  // the target of the lasting fault; "" if there is none
	deaths     []death // deaths of leaders
	liar       string  // the Byzantine replica; "" before the first lie
	accomplice string  // the second liar in a network of seven; "" if there is none
	told       map[string]bool
	lied       time.Time // when a leader began to lie; zero if none did
	damaged    string    // the replica whose data is altered; "" before the first alteration
	rolledBack string    // the replica that was restarted from an old copy of its data
	altered    []alteration
	member     *memberChange   // nil until the change of membership begins
	recovered  *recovery       // nil unless there was a recovery by root keys
	patience   context.Context // the deadline for a change of membership
}

// death records when a leader was killed.
type death struct {
	at      time.Time
	perhaps bool       // it had a kill failpoint, which it may not have reached
	enough  [][]string // sets of nodes that can continue without it
}

// died records the death of a leader.
func (s *striker) died(perhaps bool) {
	s.deaths = append(s.deaths, death{at: time.Now(), perhaps: perhaps, enough: s.network.sufficient()})
}

// leads returns the leader according to most of the running replicas that answer in time, or "".
func (s *striker) leads(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	votes := make(map[string]int)
	best := ""
	for _, id := range s.network.replicas() {
		if !s.network.processes[id].running() {
			continue
		}
		status, err := s.replicas[id].GetStatus(ctx, &ledgerv1.GetStatusRequest{})
		if err != nil || status.GetLeader() == "" {
			continue
		}
		if votes[status.GetLeader()]++; votes[status.GetLeader()] > votes[best] {
			best = status.GetLeader()
		}
	}
	return best
}

// resolve returns the node that a fault targets, and whether it is the leader.
func (s *striker) resolve(ctx context.Context, f fault) (target string, leading bool) {
	leads := s.leads(ctx)
	switch f.Target {
	case leader:
		if leads != "" {
			return leads, true
		}
	case follower:
		rest := slices.DeleteFunc(s.network.replicas(), func(id string) bool { return id == leads })
		return rest[f.Choice%uint64(len(rest))], false
	case liar:
		if s.liar == "" {
			s.liar = leads
		}
		if s.liar != "" {
			return s.liar, s.liar == leads
		}
		s.liar = s.network.replicas()[f.Choice%uint64(len(s.network.replicas()))]
		return s.liar, false
	case accomplice: // the schedule names it after the liar
		s.accomplice = successor(s.liar, s.network.replicas())
		return s.accomplice, s.accomplice == leads
	case damaged:
		if s.damaged == "" {
			s.damaged = leads
			if all := s.network.replicas(); leads == "" || f.Choice%2 == 0 {
				s.damaged = all[f.Choice/2%uint64(len(all))]
			}
		}
		return s.damaged, s.damaged == leads
	default:
		return f.Target, f.Target == leads
	}
	all := s.network.replicas()
	return all[f.Choice%uint64(len(all))], false
}

// successor returns the replica that leads after the given one under BFT ordering, where replicas take turns in the
// order of the digests of their ids.
func successor(id string, replicas []string) string {
	turns := slices.SortedFunc(slices.Values(replicas), func(a, b string) int {
		return bytes.Compare(digest.Plain([]byte(a)).Bytes(), digest.Plain([]byte(b)).Bytes())
	})
	return turns[(slices.Index(turns, id)+1)%len(turns)]
}

// liars returns the replicas that have lied.
func (s *striker) liars() []string {
	return slices.DeleteFunc([]string{s.liar, s.accomplice}, func(id string) bool { return id == "" })
}

// run injects the faults, at times relative to the given start time. Faults can overlap. Each is healed when its
// length has passed, and a lasting one only when the samples from that time have their receipts.
func (s *striker) run(ctx context.Context, faults []fault, began time.Time) error {
	healed := make(chan error, len(faults))
	running := 0
	outlast := func() error { return nil }
	for number, f := range faults {
		if err := devnet.Pause(ctx, time.Until(began.Add(f.At))); err != nil {
			break
		}
		heal, err := s.strike(ctx, number, f)
		if err != nil {
			return fmt.Errorf("%s: %w", f, err)
		}
		if f.Lasting {
			outlast = func() error { s.traffic.awaitReceipts(ctx, began.Add(f.At+f.Length)); return heal() }
			continue
		}
		running++
		time.AfterFunc(f.Length, func() { healed <- heal() })
	}
	for range running {
		if err := <-healed; err != nil {
			return err
		}
	}
	if err := outlast(); err != nil {
		return err
	}
	return s.healAll()
}

// strike injects a fault and returns the function that heals it.
func (s *striker) strike(ctx context.Context, number int, f fault) (heal func() error, err error) {
	target, leading := s.resolve(ctx, f)
	s.say("%s: %s (leads: %v)", f, target, leading)
	if f.Lasting {
		s.limping = target
	}
	p := s.network.processes[target]
	switch f.Kind {
	case slowFlush, unreadLog, closedLog:
		return s.limp(f, target)
	case fullDisk:
		return s.traffic.fleet.fill()
	case kill:
		dies := leading && p.running()
		p.kill()
		if dies {
			s.died(false) // after the kill, so that it cannot have accepted later samples
		}
		return p.start, nil
	case pause, silence:
		s.network.outages.begin(number, target)
		if f.Lasting {
			p.mayHang() // it may be paused within a write
		}
		p.signal(syscall.SIGSTOP)
		if f.Kind == silence {
			s.died(false)
		}
		return func() error { p.signal(syscall.SIGCONT); s.network.outages.end(number); return nil }, nil
	case partition:
		s.network.cut(number, f, target)
		return func() error { s.network.heal(number); return nil }, nil
	case slow:
		s.network.delay(number, target, f.Delay)
		return func() error { s.network.heal(number); return nil }, nil
	case alter:
		return s.alter(f, p)
	case member:
		s.change(f, target)
		return func() error { return nil }, nil
	case conflict:
		return func() error { return nil }, s.conflict(s.patience, target)
	case oldDisk:
		return func() error { return nil }, s.rollBack(s.patience, p, f.Length)
	case clock:
		return func() error { return p.tell("clock 0s") }, p.tell("clock " + f.Delay.String())
	case lie, echo:
		if f.Kind == lie {
			s.told[f.Lie] = true
			if leading && s.lied.IsZero() {
				s.lied = time.Now()
			}
		}
		if misled := s.doomed(); misled != "" {
			s.network.processes[misled].mislead()
		}
		about := " on"
		if f.Lie == "censor" {
			about = " " + passedOver
		}
		return func() error { return p.tell("lie " + f.Lie + " off") }, p.tell("lie " + f.Lie + about)
	}
	s.network.outages.begin(number, target)
	mend, err := s.breakStep(f, p, leading)
	return func() error { err := mend(); s.network.outages.end(number); return err }, err
}

// change starts a change of membership, which runs concurrently with later faults.
func (s *striker) change(f fault, target string) {
	c := &memberChange{what: f.Change, done: make(chan struct{})}
	if f.Change != "add" {
		c.what += ", without " + target
	}
	if f.Snapshot && f.Change != "remove" {
		c.what += ", from a snapshot"
	}
	s.member = c
	s.network.outages.begin(member) // the set of required nodes changes
	o := &operator{network: s.network, say: s.say}
	go func() {
		defer close(c.done)
		if err := o.change(s.patience, f, target); err != nil {
			c.err = fmt.Errorf("%s with %s leaving: %w", f.Change, target, err)
		}
	}()
}

// doomed returns the replica to which the liar may have sent different entries. That replica must detect it and exit
// with DATA_LOSS. doomed returns "" if there was no such lie.
func (s *striker) doomed() string {
	if !s.told["equivocate"] || s.network.ordering == notation.BFT { // over BFT a quorum has voted for each entry
		return ""
	}
	for _, id := range s.network.replicas() {
		if id != s.liar {
			return id
		}
	}
	return ""
}

// breakStep sets a failpoint at a step of a replica's work.
func (s *striker) breakStep(f fault, p *process, leading bool) (heal func() error, err error) {
	off := func() error { return p.tell(f.Step + " off") }
	revive := func() error {
		err := off() // it may not have reached the failpoint
		p.expect(false, false)
		return errors.Join(err, p.start())
	}
	switch f.Kind {
	case point, torn:
		p.expect(true, false)
		if leading && p.running() {
			s.died(true)
		}
		action := " kill"
		if f.Kind == torn {
			action = " torn"
		}
		return revive, p.tell(f.Step + action)
	case stall:
		if f.Delay > settleTimeout { // the step never finishes
			p.expect(false, true)
			if leading {
				s.died(false)
			}
			return revive, p.tell(f.Step + " delay " + f.Delay.String())
		}
		return off, p.tell(f.Step + " delay " + f.Delay.String())
	case disk:
		// A replica waits for a full or read-only disk, so it may exit only after an I/O error.
		p.expect(false, f.Errno == "EIO")
		if leading {
			s.died(false)
		}
		return func() error { return errors.Join(off(), p.start()) }, p.tell(f.Step + " fail " + f.Errno)
	}
	return nil, fmt.Errorf("unknown fault %q", f.Kind)
}

// healAll resumes all paused processes and starts all stopped ones.
func (s *striker) healAll() error {
	for _, id := range s.network.ids() {
		p := s.network.processes[id]
		p.signal(syscall.SIGCONT)
		if err := p.start(); err != nil {
			return err
		}
	}
	return nil
}

// heal removes a fault from all links.
func (n *network) heal(number int) {
	for _, l := range n.links {
		l.heal(number)
	}
}

func (n *network) delay(number int, target string, by time.Duration) {
	for _, l := range n.links {
		if l.from == target || l.to == target {
			l.set(number, proxy.Faults{Delay: by})
		}
	}
}

// cut applies a partition to the links.
func (n *network) cut(number int, f fault, target string) {
	random := rand.New(rand.NewPCG(f.Choice, 2)) //nolint:gosec // reproducible, not secret.
	replicas := n.replicas()
	of := func(id string) bool { return slices.Contains(replicas, id) }
	side := map[string]bool{target: true}
	if f.Shape == halves {
		rest := slices.DeleteFunc(slices.Clone(replicas), func(id string) bool { return id == target })
		side[rest[random.IntN(len(rest))]] = true
	}
	for _, l := range n.links {
		between := of(l.from) && of(l.to)
		var there, back bool
		switch f.Shape {
		case isolated, halves:
			there = between && side[l.from] != side[l.to]
			back = there
		case deaf: // nothing reaches the target
			there, back = between && l.to == target, between && l.from == target
		case mute: // nothing leaves the target
			there, back = between && l.from == target, between && l.to == target
		case noDial:
			there = between && l.from == target
			back = there
		case noAccept:
			there = between && l.to == target
			back = there
		case through:
			there = between && l.from != target && l.to != target
			back = there
		case noClients:
			there = !of(l.from) && l.to == target
			back = there
		case gatewayCut:
			there = l.from == "gateway"
			back = there
		case unreachable:
			there = l.to == target
			back = there
		case stale:
			there = l.from == target && of(l.to)
			back = there
		}
		if there || back {
			l.set(number, proxy.Faults{There: there, Back: back, Reset: f.Reset})
		}
	}
}
