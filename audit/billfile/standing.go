package billfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Standing has the statements that can concern a meter's measurements, proven in one tree.
type Standing struct {
	// Statements is a BundleStanding. Its list "others" has the statements, and "blocks" has the headers that date them
	// and the tree's last header.
	Statements []byte
	// Register is the register proof, for that last header, which shows that no statement is missing.
	Register []byte
}

// provenStatements is a Standing whose items are verified. Its methods fail if a statement is missing.
type provenStatements struct {
	bySubject map[string][]receipt.Stated // each in order
	register  *state.Register
	tree      tlog.Checkpoint
	asOf      time.Time // no other statement existed at this time
	blockTime time.Time // of the tree's last block
	isToday   bool      // the statements are a replica's answer, and not the file's

	equivocations *receipt.Equivocations // of the file's meter; nil unless isToday is set
}

// open verifies the items in the tree of a certificate, which the caller must have verified.
func (s Standing) open(certificate *tlog.Certificate) (*provenStatements, error) {
	tree := certificate.Checkpoint
	var lists recordv1.BundleStanding
	if err := wire.Borrow(s.Statements, &lists); err != nil {
		return nil, fmt.Errorf("the list of statements is malformed: %w", err)
	}
	if len(lists.GetAlgorithm()) > 0 || len(lists.GetCorrections()) > 0 {
		return nil, errors.New("the list of statements has parts that only a bundle uses")
	}

	var headers []*recordv1.BlockHeader
	err := openEach(lists.GetBlocks(), tree, func(index uint64, r *recordv1.Record) error {
		if r.GetBlockHeader() == nil {
			return fmt.Errorf("record %d is not the header of a block", index)
		}
		headers = append(headers, r.GetBlockHeader())
		return nil
	})
	if err != nil {
		return nil, err
	}
	lastHeader := headerOf(headers, tree.Size-1)
	if lastHeader == nil {
		return nil, errors.New("the header of the newest block is missing")
	}

	p := &provenStatements{
		bySubject: map[string][]receipt.Stated{},
		tree:      tree,
		asOf:      time.Unix(0, certificate.MedianTimeUnixNano()).UTC(),
		blockTime: time.Unix(0, lastHeader.GetBlockTimeUnixNano()).UTC(),
	}
	if p.register, err = state.OpenRegister(lastHeader, s.Register); err != nil {
		return nil, err
	}
	return p, openEach(lists.GetOthers(), tree, func(index uint64, r *recordv1.Record) error {
		return p.add(index, r, headerOf(headers, index))
	})
}

// openEach verifies that items are ascending records of tree, and calls visit for each.
func openEach(items []*recordv1.ProvenRecord, tree tlog.Checkpoint, visit func(uint64, *recordv1.Record) error) error {
	for i, item := range items {
		index := item.GetIndex()
		if i > 0 && index <= items[i-1].GetIndex() {
			return fmt.Errorf("record %d follows record %d: want ascending ones", index, items[i-1].GetIndex())
		}
		r, err := openItem(item, tree)
		if err != nil {
			return fmt.Errorf("record %d: %w", index, err)
		}
		if err := visit(index, r); err != nil {
			return err
		}
	}
	return nil
}

func openItem(item *recordv1.ProvenRecord, tree tlog.Checkpoint) (*recordv1.Record, error) {
	path, err := pathOf(item)
	if err != nil {
		return nil, err
	}
	leafHash := tlog.LeafHash(item.GetRecord())
	if err := tlog.VerifyInclusion(leafHash, item.GetIndex(), tree.Size, path, tree.Root); err != nil {
		return nil, err
	}
	return record.Parse(item.GetRecord())
}

func pathOf(item *recordv1.ProvenRecord) (path []digest.Digest, err error) {
	path = make([]digest.Digest, len(item.GetProof()))
	for i, hash := range item.GetProof() {
		if path[i], err = digest.FromBytes(hash); err != nil {
			return nil, err
		}
	}
	return path, nil
}

// headerOf returns the header of the block that has the leaf at index, or nil. headers must be ascending.
func headerOf(headers []*recordv1.BlockHeader, index uint64) *recordv1.BlockHeader {
	i := sort.Search(len(headers), func(i int) bool {
		return headers[i].GetFirstIndex()+uint64(headers[i].GetRecordCount()) >= index
	})
	if i == len(headers) || headers[i].GetFirstIndex() > index {
		return nil
	}
	return headers[i]
}

// add adds the next statement. header may be nil, because a statement's time affects only the text of an objection.
func (p *provenStatements) add(index uint64, r *recordv1.Record, header *recordv1.BlockHeader) error {
	if r.GetStatement() == nil {
		return fmt.Errorf("record %d is not a statement", index)
	}
	envelope := record.ToEnvelope(r.GetStatement())
	subject, err := state.SubjectOf(envelope)
	if err != nil {
		return fmt.Errorf("record %d: %w", index, err)
	}
	stated := receipt.Stated{Index: index, BlockTimeUnixNano: header.GetBlockTimeUnixNano(), Envelope: envelope}
	p.bySubject[subject] = append(p.bySubject[subject], stated)
	return nil
}

// on returns all statements on the subjects, in order. The register has the number of statements on each subject
// (rule S4), so that many distinct records are all of them.
func (p *provenStatements) on(subjects ...string) ([]receipt.Stated, error) {
	var all []receipt.Stated
	for _, subject := range subjects {
		last, err := state.LastStatement(p.register, subject)
		if err != nil {
			return nil, err
		}
		present := p.bySubject[subject]
		if uint64(len(present)) != last.GetSequence() {
			return nil, fmt.Errorf("the ledger has %d statements on %s, but %d were given",
				last.GetSequence(), subject, len(present))
		}
		all = append(all, present...)
	}
	slices.SortFunc(all, byIndex)
	return all, nil
}

// reveals returns the reveals of all canary tests, in order. Only a reveal itself shows which meters it names.
func (p *provenStatements) reveals() ([]receipt.Stated, error) {
	var reveals []receipt.Stated
	err := p.register.Each(state.WithPrefix(state.PrefixCanary), func(key string, _ []byte) error {
		subject := record.SubjectCanary(strings.TrimPrefix(key, state.PrefixCanary))
		last, err := state.LastStatement(p.register, subject)
		if err != nil {
			return err
		}
		if last.GetSequence() == 1 {
			return nil // only the commitment is recorded
		}
		present := p.bySubject[subject]
		if len(present) == 0 || present[len(present)-1].Index != last.GetIndex() {
			return fmt.Errorf("the reveal of %s in record %d was left out", subject, last.GetIndex())
		}
		reveals = append(reveals, present[len(present)-1])
		return nil
	})
	slices.SortFunc(reveals, byIndex)
	return reveals, err
}

// oldestUnrevealed returns the index of the oldest commitment to a canary test that has no reveal, or 0.
func (p *provenStatements) oldestUnrevealed() (oldest uint64, err error) {
	err = p.register.Each(state.WithPrefix(state.PrefixCanary), func(key string, _ []byte) error {
		last, err := state.LastStatement(p.register, record.SubjectCanary(strings.TrimPrefix(key, state.PrefixCanary)))
		if last.GetSequence() == 1 && (oldest == 0 || last.GetIndex() < oldest) {
			oldest = last.GetIndex()
		}
		return err
	})
	return oldest, err
}

// lives returns everything that can object to the measurements of meter with module.
func (p *provenStatements) lives(meter string, module digest.Digest) (lives *receipt.Lives, err error) {
	meterSubject := record.SubjectMeter(meter)
	moduleSubject := record.SubjectAlgorithm(module)
	lives = &receipt.Lives{Whole: true, KnownUnixNano: p.asOf.UnixNano(), Equivocations: p.equivocations}
	if lives.Meter, err = p.on(meterSubject); err != nil {
		return nil, err
	}
	if lives.Algorithm, err = p.on(moduleSubject); err != nil {
		return nil, err
	}

	marks := []string{
		record.SubjectCorrection(meter),
		record.SubjectDoubt(meterSubject),
		record.SubjectDoubt(moduleSubject),
	}
	for _, stated := range lives.Meter {
		marks = append(marks, record.SubjectDoubt(record.SubjectStatement(stated.Envelope.Digest())))
	}
	if lives.Corrections, err = p.on(marks...); err != nil {
		return nil, err
	}
	lives.Reveals, err = p.reveals()
	return lives, err
}

func byIndex(a, b receipt.Stated) int { return cmp.Compare(a.Index, b.Index) }
