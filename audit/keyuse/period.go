package keyuse

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// since lists the uses in the blocks of the period.
func (c *collector) since(l *period.Ledger) (*Keys, error) {
	r, err := l.Recorded(c.SinceUnixNano, 0)
	if err != nil {
		return nil, err
	}
	if l.Whole(r) {
		return nil, period.ErrReplay
	}
	// Headers repeat certificates, and only the first appearance counts. Start early enough to see it.
	before, _, err := l.Block(r.From - 1)
	if err != nil {
		return nil, err
	}
	if before, _, err = l.Block(before.CertifiedHeight); err != nil {
		return nil, err
	}
	if err := c.learnUpTo(l, before); err != nil {
		return nil, err
	}
	r.From, l.Progress = before.Height+1, c.Progress
	if err := l.Visit(r, blocks.Records, func(b *audit.Block, _ state.View) error {
		c.block(b, l)
		return c.failed
	}); err != nil {
		return nil, err
	}
	return c.finish(l.Head)
}

// learnUpTo records the keys that were assigned up to a block. It skips meters that cannot match the name.
func (c *collector) learnUpTo(l *period.Ledger, last state.BlockRef) error {
	subjects := []string{record.SubjectNetwork, history.AllNodes, history.AllModules}
	if id := strings.TrimPrefix(c.Name, record.SubjectMeter("")); record.CheckID(id) == nil {
		subjects = append(subjects, record.SubjectMeter(id))
	}
	if len(c.Name) >= leastDigits && strings.Trim(strings.ToLower(c.Name), "0123456789abcdef") == "" {
		if err := l.Each(state.PrefixMeter, func(id string, _ []byte) error {
			meter, err := state.GetMeter(l, id)
			probe := newCollector(c.Options)
			for _, key := range meter.GetKeys() {
				probe.meter(id, key.GetKey(), key.GetFirstCounter())
			}
			if len(probe.keys) > 0 {
				subjects = append(subjects, record.SubjectMeter(id))
			}
			return err
		}); err != nil {
			return err
		}
	}
	statements, err := l.Statements(last.Height, subjects...)
	if err != nil {
		return err
	}
	for _, s := range statements {
		if _, err := c.read(s.Envelope); err != nil {
			return fmt.Errorf("record %d: %w", s.Index, err)
		}
	}
	return nil
}
