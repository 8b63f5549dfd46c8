package history

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Statement is a statement on the ledger, with the height of its block.
type Statement struct {
	receipt.Stated
	Height uint64
}

// Chronicle keeps the statements on some subjects with the times of their blocks, and the block of one more record.
// Replica.Current fills it, or a follower that calls See.
type Chronicle struct {
	subjects []string // one that ends in a slash, such as AllNodes, stands for all that begin so
	wanted   func(subject string) bool
	record   uint64 // index of the record
	blocks   map[uint64]chronicled
}

// chronicled is what counts of a block.
type chronicled struct {
	ref        state.BlockRef
	statements map[string][]receipt.Stated // by subject
}

// AllNodes stands for the subjects of all nodes.
var AllNodes = record.SubjectNode("")

// allMeters stands for the subjects of all meters.
var allMeters = record.SubjectMeter("")

// AllModules stands for the subjects of all modules.
var AllModules = strings.TrimSuffix(record.SubjectAlgorithm(digest.Zero), digest.Zero.String())

// NoRecord is the index of no record.
const NoRecord = ^uint64(0)

// NewChronicle keeps the statements on the subjects, and the block time of the record with that
// index; NoRecord for none.
func NewChronicle(record uint64, subjects ...string) *Chronicle {
	return &Chronicle{subjects: subjects, wanted: among(subjects), record: record, blocks: map[uint64]chronicled{}}
}

// among returns a function that reports whether a subject is in a list, or starts with an entry that ends in a slash.
func among(subjects []string) func(subject string) bool {
	set := make(map[string]bool, len(subjects))
	for _, s := range subjects {
		set[s] = true
	}
	return func(subject string) bool {
		for i := range len(subject) {
			if subject[i] == '/' && set[subject[:i+1]] {
				return true
			}
		}
		return set[subject]
	}
}

// block returns the chronicle's entry for a block, and creates it if necessary.
func (c *Chronicle) block(ref state.BlockRef) chronicled {
	if _, ok := c.blocks[ref.Height]; !ok {
		c.blocks[ref.Height] = chronicled{ref: ref, statements: map[string][]receipt.Stated{}}
	}
	return c.blocks[ref.Height]
}

// See takes in a block; one that came before at its height was never certified.
func (c *Chronicle) See(ref state.BlockRef, leaves []follower.Leaf) {
	delete(c.blocks, ref.Height)
	b := chronicled{ref: ref, statements: map[string][]receipt.Stated{}}
	for _, leaf := range leaves {
		r, err := record.Parse(leaf.Record)
		if err != nil || r.GetStatement() == nil {
			continue // a header; the follower has read each
		}
		e := record.ToEnvelope(r.GetStatement())
		if subject, err := state.SubjectOf(e); err == nil && c.wanted(subject) {
			b.statements[subject] = append(b.statements[subject], receipt.Stated{Index: leaf.Index,
				BlockTimeUnixNano: ref.BlockTimeUnixNano, Envelope: e})
		}
	}
	if len(b.statements) > 0 || c.record >= ref.FirstIndex && c.record < ref.Size {
		c.blocks[ref.Height] = b
	}
}

// On are the statements on a subject up to a height, in order.
func (c *Chronicle) On(subject string, height uint64) []receipt.Stated {
	if strings.HasSuffix(subject, "/") {
		return c.OnAny(height, subject)
	}
	var list []receipt.Stated
	for h, b := range c.blocks {
		if h <= height {
			list = append(list, b.statements[subject]...)
		}
	}
	slices.SortFunc(list, byIndex)
	return list
}

// OnAny are the statements on any of the subjects up to a height, in order.
func (c *Chronicle) OnAny(height uint64, subjects ...string) []receipt.Stated {
	var list []receipt.Stated
	wanted := among(subjects)
	for h, b := range c.blocks {
		for subject, statements := range b.statements {
			if h <= height && wanted(subject) {
				list = append(list, statements...)
			}
		}
	}
	slices.SortFunc(list, byIndex)
	return list
}

func byIndex(a, b receipt.Stated) int { return cmp.Compare(a.Index, b.Index) }

// doubtsOfStatements stands for the subjects of doubts about single statements.
var doubtsOfStatements = record.SubjectDoubt("statement/")

// SubjectsAbout are the subjects that About needs.
func SubjectsAbout(meter string) []string {
	subject := record.SubjectMeter(meter)
	return []string{subject, record.SubjectCorrection(meter), record.SubjectDoubt(subject), doubtsOfStatements}
}

// About are the statements on a meter up to a height, in order, with their corrections, and the doubts about the meter
// or one of these.
func (c *Chronicle) About(meter string, height uint64) []receipt.Stated {
	return c.withoutOthers(meter, height, c.OnAny(height, SubjectsAbout(meter)...))
}

// withoutOthers removes the doubts about statements on other meters from a list.
func (c *Chronicle) withoutOthers(meter string, height uint64, list []receipt.Stated) []receipt.Stated {
	own := map[string]bool{}
	for _, st := range c.OnAny(height, SubjectsAbout(meter)...) {
		own[record.SubjectDoubt(record.SubjectStatement(st.Envelope.Digest()))] = true
	}
	return slices.DeleteFunc(list, func(st receipt.Stated) bool {
		subject, err := state.SubjectOf(st.Envelope)
		return err == nil && strings.HasPrefix(subject, doubtsOfStatements) && !own[subject]
	})
}

// All are the statements up to a height, in order.
func (c *Chronicle) All(height uint64) []Statement {
	var list []Statement
	for _, b := range c.blocks {
		for _, statements := range b.statements {
			for _, s := range statements {
				if b.ref.Height <= height {
					list = append(list, Statement{Stated: s, Height: b.ref.Height})
				}
			}
		}
	}
	slices.SortFunc(list, func(a, b Statement) int { return cmp.Compare(a.Index, b.Index) })
	return list
}

// history returns all statements up to a block, without their signers.
func (c *Chronicle) history(head state.BlockRef) *History {
	h := &History{CertifiedHeight: head.Height, BlockTimeUnixNano: head.BlockTimeUnixNano}
	for _, s := range c.All(head.Height) {
		h.Entries = append(h.Entries, Entry{Index: s.Index, Height: s.Height, BlockTimeUnixNano: s.BlockTimeUnixNano,
			Envelope: s.Envelope})
	}
	return h
}

// Recorded is the time of the record's block; 0 if it did not come.
func (c *Chronicle) Recorded() int64 {
	b, _ := c.BlockOf(c.record)
	return b.BlockTimeUnixNano
}

// BlockOf is the block with a record, if it has a statement on the subjects, or the one record more.
func (c *Chronicle) BlockOf(index uint64) (state.BlockRef, bool) {
	for _, b := range c.blocks {
		if index >= b.ref.FirstIndex && index < b.ref.Size {
			return b.ref, true
		}
	}
	return state.BlockRef{}, false
}
