package blocks

import (
	"cmp"
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// This file reads the statements on chosen subjects.
//
// The register has the number of statements on each subject. A ledger takes only the next statement of a subject (rule
// S4), so a list of that many statements, each proven to be in the certified tree, is complete.

// MaxListed is the maximum number of subjects in a request, and of statements in a response.
const MaxListed = 1000

// Chains has the statements on each subject, in order.
type Chains map[string][]receipt.Stated

// History returns every statement on the subjects up to Head, in the order of the ledger. register is the state at
// Head, and should have the RegisterKey of each subject loaded.
func (l *Ledger) History(ctx context.Context, register state.View, subjects []string) ([]receipt.Stated, error) {
	subjects, err := WithStatements(register, slices.Compact(slices.Sorted(slices.Values(subjects))))
	if err != nil {
		return nil, err
	}
	var all []receipt.Stated
	for some := range slices.Chunk(subjects, MaxListed) {
		chains, _, err := l.List(ctx, some, nil)
		if err != nil {
			return nil, err
		}
		if err := chains.CheckComplete(register); err != nil {
			return nil, err
		}
		for _, chain := range chains {
			all = append(all, chain...)
		}
	}
	slices.SortFunc(all, func(a, b receipt.Stated) int { return cmp.Compare(a.Index, b.Index) })
	return all, nil
}

// List returns the statements that the replica lists for at most MaxListed subjects, and their blocks. It verifies each
// statement's bytes, index and block, but not that the list is complete. If headerOf is not nil, the blocks include
// the one that contains that record.
func (l *Ledger) List(ctx context.Context, subjects []string, headerOf *uint64) (Chains, Headers, error) {
	request := &ledgerv1.ListStatementsRequest{Height: &l.Head.Height, PageSize: MaxListed, Subjects: subjects,
		HeaderOf: headerOf}
	chains := newChains(subjects)
	var all Headers
	for {
		page, err := l.client.ListStatements(ctx, request)
		if err != nil {
			return nil, nil, err
		}
		headers, err := l.Headers(page.GetHeaders())
		if err != nil {
			return nil, nil, err
		}
		all = append(all, headers...)

		for _, listed := range page.GetStatements() {
			proven := listed.GetRecord()
			if err := l.Verify(proven); err != nil {
				return nil, nil, err
			}
			block, err := headers.Of(proven.GetIndex())
			if err != nil {
				return nil, nil, err
			}
			if err := chains.add(proven.GetRecord(), proven.GetIndex(), block); err != nil {
				return nil, nil, err
			}
		}

		request.HeaderOf = nil
		request.PageToken = page.GetNextPageToken()
		if request.PageToken == "" {
			all.sort()
			return chains, all, nil
		}
		if len(page.GetStatements()) == 0 {
			return nil, nil, refuted("the replica sent an empty page of statements")
		}
	}
}

func newChains(subjects []string) Chains {
	chains := make(Chains, len(subjects))
	for _, subject := range subjects {
		chains[subject] = nil
	}
	return chains
}

// add appends a proven record to the chain of its subject.
func (c Chains) add(leaf []byte, index uint64, block state.BlockRef) error {
	r, err := record.Parse(leaf)
	if err != nil || r.GetStatement() == nil {
		return refuted("record %d is not a statement", index)
	}
	e := record.ToEnvelope(r.GetStatement())
	subject, err := state.SubjectOf(e)
	if err != nil {
		return refuted("record %d: %w", index, err)
	}
	chain, requested := c[subject]
	if !requested {
		return refuted("record %d is about %s, which was not requested", index, subject)
	}
	if n := len(chain); n > 0 && index <= chain[n-1].Index {
		return refuted("the replica lists record %d after record %d", index, chain[n-1].Index)
	}
	c[subject] = append(chain, receipt.Stated{Index: index, BlockTimeUnixNano: block.BlockTimeUnixNano, Envelope: e})
	return nil
}

// CheckComplete uses the register to check that no statement is missing.
func (c Chains) CheckComplete(register state.View) error {
	for subject, chain := range c {
		last, err := state.LastStatement(register, subject)
		if err != nil {
			return err
		}
		if n := uint64(len(chain)); n != last.GetSequence() {
			return refuted("the replica lists %d statements on %s, but the certified register has %d", n, subject,
				last.GetSequence())
		}
	}
	return nil
}

// WithStatements returns the subjects that have a statement.
func WithStatements(register state.View, subjects []string) (some []string, _ error) {
	for _, subject := range subjects {
		last, err := state.LastStatement(register, subject)
		if err != nil {
			return nil, err
		}
		if last != nil {
			some = append(some, subject)
		}
	}
	return some, nil
}

// RegisterKey returns the key of the register that has the newest statement on a subject. It returns false for a string
// that is not a subject.
func RegisterKey(subject string) (string, bool) {
	var read keyReader
	_, err := state.LastStatement(&read, subject)
	return read.key, err == nil
}

// keyReader is an empty state that remembers the key that was read last.
type keyReader struct {
	state.View
	key string
}

// Get implements state.View.
func (r *keyReader) Get(key []byte) ([]byte, error) {
	r.key = string(key)
	return nil, nil
}
