package state

// A canary reveal is the only record whose acceptance depends on earlier measurements. From record version 5, the
// replica that proposes a reveal reads them in advance, and orders the reveal with one proof for each vector (rule
// S11). The proofs take the place of raw vectors in the submission and are not recorded. Their format is
//
//	proof = 0x00                                      the state shows that the counter is missing
//	      | 0x01, height in 8 bytes, ProvenRecord     the measurement, in the tree that ends with that block
//	      | 0x02, counter in 8 bytes                  the first counter of the gap that was given up

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

const (
	proofNone = iota
	proofRecorded
	proofGivenUp
)

// revealing is a reveal's verdicts, with what the state shows about their counters.
type revealing struct {
	vectors   []*recordv1.CanaryVector
	verdicts  []recordv1.CanaryVerdict
	committed uint64 // index of the commitment
	missing   []bool // for each vector, whether the state alone shows that it is not recorded
}

// checkVerdicts compares a reveal's verdicts with the ledger.
func (b *Block) checkVerdicts(r *revealing, proofs [][]byte) error {
	r.missing = make([]bool, len(r.vectors))
	if h := b.history(); h != nil {
		return r.judge(h)
	}
	for i, v := range r.vectors {
		chain, err := message[statev1.MeterChain](b.reader, ChainKey(v.GetMeterId()))
		if err != nil {
			return err
		}
		meter, err := b.meter(v.GetMeterId())
		if err != nil {
			return err
		}
		r.missing[i] = !closed(chain, v.GetCounter()) || v.GetCounter() < FirstCounter(meter)
	}
	proven, err := b.provenHistory(r, proofs)
	switch {
	case err != nil:
		return err
	case proven != nil:
		return r.judge(proven)
	case b.deferring:
		b.deferred = append(b.deferred, r)
		return nil
	}
	return openError{&Question{answer: r.judge, reveal: r}}
}

// judge checks each verdict against the history.
func (r *revealing) judge(h *history) error {
	for i, v := range r.vectors {
		want := recordv1.CanaryVerdict_CANARY_VERDICT_MISSING
		if !r.missing[i] {
			var err error
			if want, err = h.judgeCanary(v, r.committed); err != nil {
				return err
			}
		}
		if got := r.verdicts[i]; got != want {
			return reason.New(reason.InvalidStatement, "counter %d of meter %s is declared %v, but the ledger has %v",
				v.GetCounter(), v.GetMeterId(), got, want)
		}
	}
	return nil
}

// provenHistory returns the part of the history that the proofs show. It returns nil if a proof that the reveal needs
// is absent or wrong. That is the proposer's fault, so it must not become a refusal of the reveal.
func (b *Block) provenHistory(r *revealing, proofs [][]byte) (*history, error) {
	indices, leaves := map[string]uint64{}, map[uint64][]byte{}
	for i, v := range r.vectors {
		if r.missing[i] {
			continue
		}
		if len(proofs) != len(r.vectors) {
			return nil, nil
		}
		p, ok, err := b.openProof(v, proofs[i])
		if err != nil || !ok {
			return nil, err
		}
		if p != nil {
			indices[numbered(v.GetMeterId(), v.GetCounter())], leaves[p.GetIndex()] = p.GetIndex(), p.GetRecord()
		}
	}
	return &history{
		indexOf: func(meter string, counter uint64) (uint64, bool, error) {
			index, ok := indices[numbered(meter, counter)]
			return index, ok, nil
		},
		recordAt: func(index uint64) ([]byte, error) { return leaves[index], nil },
	}, nil
}

// openProof verifies the proof for one vector. It returns the measurement, or nil if the counter was given up.
func (b *Block) openProof(v *recordv1.CanaryVector, proof []byte) (p *recordv1.ProvenRecord, ok bool, err error) {
	if len(proof) < 9 {
		return nil, false, nil
	}
	kind := proof[0]
	number := binary.BigEndian.Uint64(proof[1:])
	rest := proof[9:]
	if kind == proofGivenUp && len(rest) == 0 {
		last, found, err := b.index(givenUpKey(v.GetMeterId(), number))
		return nil, found && number <= v.GetCounter() && v.GetCounter() <= last, err
	}
	p = new(recordv1.ProvenRecord)
	if ok = kind == proofRecorded && record.Decode(rest, record.MaxRawVectorBytes, p) == nil; !ok {
		return nil, false, nil
	}
	if err := b.proveLeaf(p, number); err != nil {
		_, err = settle(err)
		return nil, false, err
	}
	_, _, unfit := measurementIn(p.GetRecord(), v.GetMeterId(), v.GetCounter(), p.GetIndex())
	return p, unfit == nil, nil
}

// Proofs returns the proofs with which to submit a reveal again, after Outcome.Resolve has left it open. They refer to
// the given block, which must not be older than the outcome. See ParseProven.
//
// The second result is a refusal if the reveal can never be proven. An error means that the history could not be read.
func (q *Question) Proofs(view Scanner, nodes tlog.Nodes, at BlockRef) ([][]byte, *Outcome, error) {
	if q.reveal == nil {
		return nil, nil, errors.New("only a canary reveal has proofs")
	}
	proofs := make([][]byte, len(q.reveal.vectors))
	for i, v := range q.reveal.vectors {
		if q.reveal.missing[i] {
			proofs[i] = []byte{proofNone}
			continue
		}
		index, ok, err := IndexOf(view, v.GetMeterId(), v.GetCounter())
		switch {
		case err != nil:
		case ok:
			proofs[i], err = proveRecorded(view, nodes, index, at)
		default:
			proofs[i], err = proveGivenUp(view, v)
		}
		if err != nil {
			return nil, nil, err
		}
		if proofs[i] == nil {
			refused := refusal(reason.New(reason.InvalidStatement, "counter %d of meter %s is in a gap that was given up "+
				"before record version %d, so it cannot be proven missing; run a new canary test", v.GetCounter(),
				v.GetMeterId(), RegisterSince))
			return nil, &refused, nil
		}
	}
	return proofs, nil, nil
}

func proveRecorded(view View, nodes tlog.Nodes, index uint64, at BlockRef) ([]byte, error) {
	leaf, err := view.Record(index)
	if err != nil {
		return nil, err
	}
	path, err := tlog.InclusionProof(nodes, index, at.Size)
	if err != nil {
		return nil, err
	}
	p := &recordv1.ProvenRecord{Record: leaf, Index: index}
	for _, hash := range path {
		p.Proof = append(p.Proof, hash.Bytes())
	}
	encoded, err := wire.Encode(p)
	return slices.Concat([]byte{proofRecorded}, encodeIndex(at.Height), encoded), err
}

// proveGivenUp returns nil if the state lists no gap with the vector's counter.
func proveGivenUp(view Scanner, v *recordv1.CanaryVector) (proof []byte, err error) {
	prefix, counter := PrefixGivenUp+v.GetMeterId()+"\x00", string(encodeIndex(v.GetCounter()))
	err = view.Scan([]byte(prefix), nil, func(key, last []byte) bool {
		first := key[len(prefix):]
		if string(first) <= counter && counter <= string(last) { // encoded numbers sort like the numbers
			proof = append([]byte{proofGivenUp}, first...)
		}
		return proof == nil
	})
	return proof, err
}

// ParseProven is like ParseSubmission for one record that came with data in the place of raw vectors. From record
// version 5, a canary reveal takes that data as its proofs. Any other such submission is refused. The caller must not
// modify the proofs while it uses the result.
func ParseProven(leaf []byte, proofs [][]byte) *Submission {
	s := ParseSubmission([][]byte{leaf}, make([]RawVector, len(proofs)))
	if st := s.items[0].statement; st != nil {
		if _, ok := st.body.(canaryReveal); ok {
			proven := *st
			proven.proofs = proofs
			s.proven = &Submission{items: []item{{bytes: leaf, hash: s.items[0].hash, statement: &proven}}}
		}
	}
	return s
}

// CheckDeferred makes the checks that Options.DeferHistory left out of a replay. The view must contain the block. If
// the view fails, the error wraps that failure.
func (s *Sealed) CheckDeferred(view View) error {
	for _, r := range s.deferred {
		err := r.judge(historyOf(view))
		if unread, ok := errors.AsType[unreadError](err); ok {
			err = unread.error
		}
		if err != nil {
			return fmt.Errorf("check a canary reveal in block %d: %w", s.Ref.Height, err)
		}
	}
	return nil
}
