package monitor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
)

// This file finds the doubts that new parameters ended although they had to carry them.
//
// The replayed state shows which meters can have lost a doubt. Only their histories are read from a replica, and each
// one again only after it has changed.

// A suspect is a meter that has several versions of its parameters, one of which is in doubt.
type suspect struct {
	Newest uint64    `json:"newest"` // index of the newest statement of its timeline
	Losses []Finding `json:"losses,omitempty"`
}

// lostDoubts reports the doubts that are lost at the replayed head.
func (m *Monitor) lostDoubts(ctx context.Context, all map[string]shown) error {
	if !m.memory.SuspectsCurrent {
		if err := m.updateSuspects(ctx, all); err != nil {
			return fmt.Errorf("look for lost doubts: %w", err)
		}
		m.memory.SuspectsCurrent = true
	}
	for _, s := range m.memory.Suspects {
		for _, f := range s.Losses {
			m.ongoing[fmt.Sprintf("%s %s %d", f.Kind, f.Subject, *f.Record)] = f
		}
	}
	return nil
}

// updateSuspects finds the suspects, and reads the history of those that are new or have changed.
func (m *Monitor) updateSuspects(ctx context.Context, all map[string]shown) error {
	meters, err := m.suspectedMeters()
	if err != nil {
		return err
	}
	maps.DeleteFunc(m.memory.Suspects, func(id string, _ suspect) bool { return meters[id] == nil })
	for id, meter := range meters {
		subjects := timeline.Subjects(id, meter)
		newest, err := m.newestOn(subjects)
		if err != nil {
			return err
		}
		if m.memory.Suspects[id].Newest == newest {
			continue
		}
		stated, err := m.history(ctx, all, subjects)
		if err != nil {
			return fmt.Errorf("meter %s: %w", id, err)
		}
		t, err := timeline.New(stated)
		if err != nil {
			return fmt.Errorf("meter %s: %w", id, err)
		}
		m.memory.Suspects[id] = suspect{Newest: newest, Losses: lossesOf(id, t)}
	}
	return nil
}

// suspectedMeters returns the suspects in the replayed state, by ID. It decodes no meter if no statement is in doubt.
func (m *Monitor) suspectedMeters() (map[string]*statev1.Meter, error) {
	view := m.ledger.View()
	inForce := make(map[string]bool) // by the subject of the doubt
	for _, key := range m.ledger.Keys(state.DoubtKey("statement/")) {
		about := strings.TrimPrefix(key, state.PrefixDoubt)
		doubts, err := state.GetDoubts(view, about)
		if err != nil {
			return nil, err
		}
		if len(doubts.GetSpans()) > 0 {
			inForce[record.SubjectDoubt(about)] = true
		}
	}
	meters := make(map[string]*statev1.Meter)
	if len(inForce) == 0 {
		return meters, nil
	}

	isInForce := func(subject string) bool { return inForce[subject] }
	for _, key := range m.ledger.Keys(state.PrefixMeter) {
		id := strings.TrimPrefix(key, state.PrefixMeter)
		meter, err := state.GetMeter(view, id)
		if err != nil {
			return nil, err
		}
		if len(meter.GetParameters()) > 0 && slices.ContainsFunc(timeline.Subjects(id, meter), isInForce) {
			meters[id] = meter
		}
	}
	return meters, nil
}

// newestOn returns the index of the newest statement on any of the subjects.
func (m *Monitor) newestOn(subjects []string) (index uint64, _ error) {
	for _, subject := range subjects {
		last, err := state.LastStatement(m.ledger.View(), subject)
		if err != nil {
			return 0, err
		}
		index = max(index, last.GetIndex())
	}
	return index, nil
}

// history returns the statements on the subjects, from the first replica that proves them in the replayed tree.
func (m *Monitor) history(ctx context.Context, all map[string]shown, subjects []string) (stated []receipt.Stated,
	err error) {
	replicas := m.newestFirst(all)
	err = new(failover.Ring).Try(ctx, len(replicas), func(i int) (_ string, err error) {
		stated, err = blocks.At(replicas[i].Client, m.ledger.Head()).History(ctx, m.ledger.View(), subjects)
		return replicas[i].Name, err
	})
	return stated, err
}

func lossesOf(id string, t *timeline.Timeline) (losses []Finding) {
	for _, h := range t.Losses() {
		losses = append(losses, Finding{
			Kind:    DoubtLost,
			Subject: record.SubjectMeter(id),
			Record:  new(t.Chain[h.To.Number-1].Index),
			What:    h.Loss() + ". To put them in doubt again: " + strings.Join(h.Commands(id), "; "),
			See:     "lacre meter show " + id,
		})
	}
	return losses
}
