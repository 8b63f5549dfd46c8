package view

// This file asks all replicas for their configurations.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/internal/connect/calltimeout"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
)

const (
	surveyEvery      = 30 * time.Second // interval between the surveys of Open
	doubtSurveyAfter = 2 * time.Second  // the same, while Open finds no recent view
	surveyGrace      = time.Second      // how long a survey waits for further replicas once one has answered
)

var errSilent = errors.New("it did not answer in time")

// An offer is one replica's answer to a survey.
type offer struct {
	replica Replica
	knowledge
	err error
}

// Survey learns the configurations from all replicas at once, so that a replica that missed a recovery cannot make the
// reader start on the dropped blocks. It fails if no replica proves the configurations of the network.
func (n *Network) Survey(ctx context.Context, replicas ...Replica) error {
	var failures error
	for _, o := range n.survey(ctx, replicas) {
		if o.err == nil {
			return nil
		}
		failures = errors.Join(failures, o.replica.named(o.err))
	}
	return cmp.Or(failures, errNoReplica)
}

// survey returns an offer for each replica, and adopts the best.
func (n *Network) survey(ctx context.Context, replicas []Replica) []offer {
	offers := n.collect(ctx, replicas)

	// If two histories have parted, the one that the recovery left behind is adopted first, and the other is refused.
	// Otherwise the result would depend on which replica answered first.
	var valid []*offer
	for i := range offers {
		if offers[i].err == nil {
			valid = append(valid, &offers[i])
		}
	}
	slices.SortStableFunc(valid, func(a, b *offer) int {
		return cmp.Compare(recoveries.Count(a.history.Configurations), recoveries.Count(b.history.Configurations))
	})
	for range 2 { // the second pass compares every offer with the longest
		for _, o := range valid {
			o.err = n.adopt(o.knowledge)
		}
	}

	absent := make(map[string]bool)
	for _, o := range offers {
		absent[o.replica.Name] = errors.Is(o.err, ErrDropped) || errors.Is(o.err, governance.ErrGap) || silent(o.err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.absent = absent
	n.surveyed = time.Now()
	return offers
}

// collect fetches the configurations of all replicas concurrently.
func (n *Network) collect(ctx context.Context, replicas []Replica) []offer {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		index int
		offer
	}
	offers := make([]offer, len(replicas))
	results := make(chan result, len(replicas))
	for i, r := range replicas {
		offers[i] = offer{replica: r, err: errSilent}
		go func() {
			offered, err := n.fetch(ctx, r.Client)
			results <- result{i, offer{r, offered, err}}
		}()
	}

	var enough <-chan time.Time
	for range replicas {
		select {
		case r := <-results:
			offers[r.index] = r.offer
			if enough == nil && !silent(r.err) {
				enough = time.After(surveyGrace)
			}
		case <-enough:
			return offers
		}
	}
	return offers
}

// candidates returns the replicas that did well in the last survey, and the rest. It repeats the survey if that is
// due, and fails if no replica answers it.
func (n *Network) candidates(ctx context.Context, replicas []Replica) (present, absent []Replica, err error) {
	n.mu.Lock()
	due := time.Since(n.surveyed) > surveyEvery
	n.mu.Unlock()
	if due {
		offers := n.survey(ctx, replicas)
		if !slices.ContainsFunc(offers, func(o offer) bool { return !silent(o.err) }) {
			for _, o := range offers {
				err = errors.Join(err, o.replica.failed(o.err))
			}
			return nil, nil, err
		}
	}

	n.mu.Lock()
	isAbsent := n.absent
	n.mu.Unlock()
	for _, r := range replicas {
		if isAbsent[r.Name] {
			absent = append(absent, r)
		} else {
			present = append(present, r)
		}
	}
	return present, absent, nil
}

func (n *Network) hasSurveyOlderThan(age time.Duration) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.surveyed.IsZero() && time.Since(n.surveyed) > age
}

// forgetSurvey makes the next call of Open ask all replicas again.
func (n *Network) forgetSurvey() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.surveyed = time.Time{}
}

// silent reports whether err means that a replica did not respond.
func silent(err error) bool {
	return errors.Is(err, errSilent) || calltimeout.Unreached(err) || errors.Is(err, context.DeadlineExceeded)
}

// failed reports an error to the replica's watcher, and returns it with the replica's name.
func (r Replica) failed(err error) error {
	if r.Watch != nil {
		r.Watch(err)
	}
	return r.named(err)
}

// named adds the replica's name to an error that lacks it.
func (r Replica) named(err error) error {
	if strings.Contains(err.Error(), r.Name) {
		return err
	}
	return fmt.Errorf("%s: %w", r.Name, err)
}
