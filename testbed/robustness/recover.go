package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/operate/founding"
)

// recovery is the result of a recovery by root keys.
type recovery struct {
	continued []string // replicas whose newest block was continued
	anew      []string // survivors that had to rejoin
	lost      []string
	refused   []string // survivors whose blocks must not be continued, so the draft was refused
}

func (r *recovery) String() string {
	return fmt.Sprintf("continued %s; rejoined %s; lost %s; draft refused at %s", r.continued, r.anew, r.lost, r.refused)
}

// lockSaid is the output of `lacre recovery lock --json`.
type lockSaid struct {
	Node   string     `json:"node_id"`
	Locked *pointSaid `json:"locked"`
	Head   *pointSaid `json:"head"`

	file string
}

type pointSaid struct {
	Height uint64 `json:"height"`
	Header string `json:"header"`
}

// recover continues the ledger with the surviving replicas, using the commands in
// docs/operate/incidents.md#recovery-by-root-keys (rule C8). The clients keep running meanwhile.
func (o *operator) recover(ctx context.Context, survivors []string) (*recovery, error) {
	n := o.network
	r := new(recovery)
	for _, id := range n.replicas() {
		if !slices.Contains(survivors, id) {
			n.processes[id].lose()
			r.lost = append(r.lost, id)
		}
	}
	if err := n.stop(survivors); err != nil {
		return nil, err
	}
	locks, err := o.locks(ctx, survivors)
	if err != nil {
		return nil, err
	}
	file, err := o.draftRecovery(ctx, r, locks)
	if err != nil {
		return nil, err
	}
	keys := o.roots()
	for _, id := range survivors {
		keys = append(keys, filepath.Join(n.NodeDir(id), "cosigner.next.pem"),
			filepath.Join(n.NodeDir(id), "log.next.pem"))
	}
	signed, err := o.sign(ctx, file, keys...)
	if err != nil {
		return nil, err
	}
	for _, id := range survivors {
		path := founding.ConfigPath(n.live(), id)
		if _, err := o.lacre(ctx, "recovery", "apply", path, signed); err == nil {
			r.continued = append(r.continued, id)
			continue
		} else if !strings.Contains(err.Error(), "--rejoin") {
			return nil, err
		}
		if _, err := o.lacre(ctx, "recovery", "apply", path, signed, "--rejoin"); err != nil {
			return nil, err
		}
		r.anew = append(r.anew, id)
	}
	for _, id := range survivors {
		if err := n.processes[id].start(); err != nil {
			return nil, err
		}
	}
	o.say("operator: recovery: %s", r)
	return r, o.extended(ctx)
}

// locks collects each survivor's statement of what it has signed, sorted by descending height.
func (o *operator) locks(ctx context.Context, survivors []string) (locks []lockSaid, err error) {
	for _, id := range survivors {
		l := lockSaid{file: filepath.Join(o.network.live(), id+".lock")}
		out, err := o.lacre(ctx, "recovery", "lock", founding.ConfigPath(o.network.live(), id), "--out", l.file,
			"--json")
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal([]byte(out), &l); err != nil {
			return nil, fmt.Errorf("the lock of %s: %w: %s", id, err, out)
		}
		if l.Head == nil {
			return nil, fmt.Errorf("the lock of %s names no newest block: %s", id, out)
		}
		locks = append(locks, l)
	}
	slices.SortStableFunc(locks, func(a, b lockSaid) int { return cmp.Compare(b.Head.Height, a.Head.Height) })
	return locks, nil
}

// draftRecovery drafts at each survivor and returns the first draft that is not refused. The highest survivor comes
// first, so that every block that may have been certified is continued.
func (o *operator) draftRecovery(ctx context.Context, r *recovery, locks []lockSaid) (file string, err error) {
	command := []string{"recovery", "draft"}
	for _, l := range locks {
		command = append(command, l.file)
	}
	var failures []error
	for _, l := range locks {
		made, err := o.draft(ctx,
			append(slices.Clone(command), "--ledger", filepath.Join(o.network.NodeDir(l.Node), "data"))...)
		if err != nil {
			r.refused = append(r.refused, l.Node)
			failures = append(failures, err)
		} else if file == "" {
			file = made
		}
	}
	if file == "" {
		return "", errors.Join(failures...)
	}
	return file, nil
}

// conflict makes honest replicas lock conflicting headers. The leader sends one follower different entries from the
// rest and withholds its own cosignature, until certification stops. Then the leader's machine is lost, and only root
// keys can continue the ledger.
func (s *striker) conflict(ctx context.Context, leader string) error {
	n := s.network
	p := n.processes[leader]
	s.liar = leader
	for _, lie := range []string{"withhold", "equivocate"} {
		s.told[lie] = true
		if err := p.tell("lie " + lie + " on"); err != nil {
			return err
		}
	}
	n.processes[s.doomed()].mislead()
	rest := slices.DeleteFunc(n.replicas(), func(id string) bool { return id == leader })
	o := &operator{network: n, say: s.say}
	err := o.until(ctx, "nothing is certified any more", func(ctx context.Context) error {
		if lied, err := p.ask("count equivocate"); err != nil || lied == 0 {
			return errors.Join(errors.New("the leader has not lied yet"), err)
		}
		for _, id := range rest {
			status, err := statusOf(ctx, s.replicas[id])
			if err != nil {
				return err
			}
			if status.GetAppliedHeight() < status.GetCertifiedHeight()+2 {
				return fmt.Errorf("%s has applied block %d and certified %d", id, status.GetAppliedHeight(),
					status.GetCertifiedHeight())
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	p.kill()
	r, err := o.recover(ctx, rest)
	if err != nil {
		return err
	}
	if len(r.continued) == 0 || !slices.Contains(r.anew, s.doomed()) || !slices.Contains(r.refused, s.doomed()) {
		return fmt.Errorf("%s was sent different entries and should have had to rejoin, got: %s", s.doomed(), r)
	}
	s.recovered = r
	return o.retired(ctx, leader)
}

// standstill is how long samples may stay unanswered after healing, in a seed with liars, before a recovery by root
// keys begins.
const standstill = 30 * time.Second

// mayNeedRootKeys waits until all samples are answered. If they are not answered in time, it recovers by root keys. An
// equivocating leader together with a crash can leave replicas with conflicting blocks, which is the case of rule C8.
// A liar may cost liveness, but never safety.
func (s *striker) mayNeedRootKeys(ctx context.Context, answered <-chan struct{}) error {
	timer := time.NewTimer(standstill)
	defer timer.Stop()
	select {
	case <-answered:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-timer.C:
	}
	if !s.told["equivocate"] {
		return nil // only equivocation justifies a recovery
	}
	s.network.changing.Store(true)
	o := &operator{network: s.network, say: s.say}
	r, err := o.recover(ctx, s.network.good())
	s.recovered = r
	return err
}
