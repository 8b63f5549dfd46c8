package canary

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// prove lists the canaries that the register names.
func (c *Collector) prove(l *period.Ledger) (*List, error) {
	c.view = l
	subjects, err := c.subjects(l)
	if err != nil {
		return nil, err
	}
	statements, err := l.Statements(l.Head.Height, subjects...)
	if err != nil {
		return nil, err
	}
	for _, s := range statements {
		ref, err := l.BlockOf(c.ctx, s.Index)
		if err != nil {
			return nil, err
		}
		c.statement(s.Envelope, s.Index, ref)
	}
	if len(c.reveals) > 0 {
		o := events.Options{Trust: c.Trust, Kinds: []string{"ENDORSERS_DISAGREE"}}
		if c.SinceUnixNano != 0 {
			o.FromUnixNano = statements[0].BlockTimeUnixNano
		}
		reported, err := events.Proven(c.ctx, c.Replica, o)
		if errors.Is(err, history.ErrRefuted) {
			return nil, fmt.Errorf("%w: %w", blocks.ErrRefuted, err)
		} else if err != nil {
			return nil, err
		}
		for _, e := range reported.Events {
			c.disagreed(e.Subject, e.Counter, e.Index)
		}
	}
	return c.List(l.Report())
}

// subjects returns the subjects of the canaries that were not revealed before
// SinceUnixNano.
func (c *Collector) subjects(l *period.Ledger) (subjects []string, err error) {
	since, err := l.Recorded(c.SinceUnixNano, 0)
	if err != nil {
		return nil, err
	}
	var before state.BlockRef
	if since.From > 0 {
		if before, _, err = l.Block(since.From - 1); err != nil {
			return nil, err
		}
	}
	err = l.Each(state.PrefixCanary, func(id string, value []byte) error {
		known := new(statev1.Canary)
		if err := proto.Unmarshal(value, known); err != nil {
			return err
		}
		if last := known.GetLast().GetIndex(); last == known.GetCommitmentIndex() || last >= before.Size {
			subjects = append(subjects, record.SubjectCanary(id))
		}
		return nil
	})
	return subjects, err
}
