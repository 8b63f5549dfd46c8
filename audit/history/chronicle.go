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

// Chronicle collects the statements on selected subjects with their block times, and optionally the block of one
// other record. It is filled by Replica.Current, or by a follower that calls See.
type Chronicle struct {
	subjects []string // an entry that ends in a slash, such as AllNodes, is a prefix
	wanted   func(subject string) bool
	record   uint64 // index of the record
	blocks   map[uint64]chronicled
}

// chronicled holds the relevant parts of a block.
type chronicled struct {
	ref        state.BlockRef
	statements map[string][]receipt.Stated // by subject
}

// AllNodes is the subject prefix that matches all nodes.
var AllNodes = record.SubjectNode("")

// allMeters is the subject prefix that matches all meters.
var allMeters = record.SubjectMeter("")

// allCanaries is the subject prefix that matches all canary tests.
var allCanaries = record.SubjectCanary("")

// AllModules is the subject prefix that matches all modules.
var AllModules = strings.TrimSuffix(record.SubjectAlgorithm(digest.Zero), digest.Zero.String())

// NoRecord tells NewChronicle not to track a record.
const NoRecord = ^uint64(0)

// NewChronicle returns a Chronicle that collects the statements on subjects and the block time
// of the given record, which may be NoRecord.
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

// See adds a block. It replaces any earlier block at the same height, which was
// never certified.
func (c *Chronicle) See(ref state.BlockRef, leaves []follower.Leaf) {
	delete(c.blocks, ref.Height)
	b := chronicled{ref: ref, statements: map[string][]receipt.Stated{}}
	for _, leaf := range leaves {
		r, err := record.Parse(leaf.Record)
		if err != nil || r.GetStatement() == nil {
			continue // a header; the follower has already parsed every leaf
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

// On returns the statements on a subject up to a height, in order.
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

// OnAny returns the statements on any of the subjects up to a height, in order.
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

// reveals returns the reveals of canary tests up to a height, in order.
func (c *Chronicle) reveals(height uint64) []receipt.Stated {
	return onlyReveals(c.OnAny(height, allCanaries))
}

// onlyReveals removes all statements but the reveals of canary tests from a list.
func onlyReveals(statements []receipt.Stated) []receipt.Stated {
	return slices.DeleteFunc(statements, func(st receipt.Stated) bool {
		return st.Envelope.PayloadType != record.TypeCanaryReveal
	})
}

// doubtsOfStatements is the subject prefix of doubts about individual
// statements.
var doubtsOfStatements = record.SubjectDoubt("statement/")

// SubjectsAbout returns the subjects that About needs.
func SubjectsAbout(meter string) []string {
	subject := record.SubjectMeter(meter)
	return []string{subject, record.SubjectCorrection(meter), record.SubjectDoubt(subject), doubtsOfStatements}
}

// About returns the statements on a meter up to a height, in order. It includes their corrections, and doubts about
// the meter or any of these statements.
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

// All returns all statements up to a height, in order.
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

// Recorded returns the block time of the tracked record, or 0 if its block has
// not been seen.
func (c *Chronicle) Recorded() int64 {
	b, _ := c.BlockOf(c.record)
	return b.BlockTimeUnixNano
}

// BlockOf returns the block that contains a record. It knows only the blocks with a collected
// statement or the tracked record.
func (c *Chronicle) BlockOf(index uint64) (state.BlockRef, bool) {
	for _, b := range c.blocks {
		if index >= b.ref.FirstIndex && index < b.ref.Size {
			return b.ref, true
		}
	}
	return state.BlockRef{}, false
}
