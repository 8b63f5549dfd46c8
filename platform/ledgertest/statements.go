package ledgertest

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// proofs proves records and the headers of their blocks in the tree of one block. It keeps the first error.
type proofs struct {
	ledger  *Ledger
	end     state.BlockRef
	headers []*recordv1.ProvenRecord
	err     error
}

func (p *proofs) record(index uint64) *recordv1.ProvenRecord {
	store := p.ledger.network.Store
	path, err := tlog.InclusionProof(store.Nodes(), index, p.end.Size)
	if p.err == nil {
		p.err = err
	}
	return receipt.Prove(store.Leaves[index], index, path)
}

// header adds the header of the block that contains a record.
func (p *proofs) header(index uint64) {
	all := p.ledger.network.Store.Blocks
	last := all[slices.IndexFunc(all, func(b state.BlockRef) bool { return index < b.Size })].Size - 1
	if !slices.ContainsFunc(p.headers, func(h *recordv1.ProvenRecord) bool { return h.GetIndex() == last }) {
		p.headers = append(p.headers, p.record(last))
	}
}

// ListStatements answers requests with a height, or with a single subject, by looking at every record.
func (r *Replica) ListStatements(_ context.Context,
	request *ledgerv1.ListStatementsRequest) (*ledgerv1.ListStatementsResponse, error) {
	l := r.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if request.GetSubject() != "" && request.Height == nil {
		return l.statementsOn(request.GetSubject(), request.GetWithMarks())
	}
	if request.Height == nil {
		return nil, reason.New(reason.Malformed, "this replica lists statements only up to a height")
	}
	p := &proofs{ledger: l, end: l.network.Store.Blocks[request.GetHeight()]}
	if request.HeaderOf != nil {
		p.header(request.GetHeaderOf())
	}
	response := &ledgerv1.ListStatementsResponse{CertifiedHeight: p.end.Height}
	from, _ := strconv.ParseUint(request.GetPageToken(), 10, 64) // 0 without a token
	for index := from; index < p.end.Size; index++ {
		leaf, err := record.Parse(l.network.Store.Leaves[index])
		if err != nil || leaf.GetStatement() == nil {
			continue
		}
		subject, err := state.SubjectOf(record.ToEnvelope(leaf.GetStatement()))
		if err != nil || !slices.Contains(request.GetSubjects(), subject) {
			continue
		}
		if len(response.Statements) == int(request.GetPageSize()) {
			response.NextPageToken = strconv.FormatUint(index, 10)
			break
		}
		p.header(index)
		response.Statements = append(response.Statements, &ledgerv1.ListedStatement{Record: p.record(index)})
	}
	response.Headers = p.headers
	if p.err == nil && r.OnStatements != nil {
		return response, r.OnStatements(response)
	}
	return response, p.err
}

// statementsOn lists the statements on one subject in a single page, without proofs. The caller holds l.mu.
func (l *Ledger) statementsOn(subject string, withMarks bool) (*ledgerv1.ListStatementsResponse, error) {
	wanted, response := map[string]bool{subject: true}, new(ledgerv1.ListStatementsResponse)
	wanted[record.SubjectDoubt(subject)] = withMarks
	if id, ok := strings.CutPrefix(subject, record.SubjectMeter("")); ok {
		wanted[record.SubjectCorrection(id)] = withMarks
	}
	for _, block := range l.network.Store.Blocks {
		for index := block.FirstIndex; index < block.Size; index++ {
			content := l.network.Store.Leaves[index]
			leaf, err := record.Parse(content)
			if err != nil {
				return nil, err
			}
			if leaf.GetStatement() == nil {
				continue
			}
			e := record.ToEnvelope(leaf.GetStatement())
			if of, err := state.SubjectOf(e); err == nil && wanted[of] {
				wanted[record.SubjectDoubt(record.SubjectStatement(e.Digest()))] = withMarks
				response.Statements = append(response.Statements, &ledgerv1.ListedStatement{
					Record: &recordv1.ProvenRecord{Index: index, Record: content}, BlockTimeUnixNano: block.BlockTimeUnixNano})
			}
		}
	}
	return response, nil
}

// eventsAt answers ListEvents with a height. A closed replica withholds the records that contain evidence.
func (r *Replica) eventsAt(request *ledgerv1.ListEventsRequest) (*ledgerv1.ListEventsResponse, error) {
	l := r.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &proofs{ledger: l, end: l.network.Store.Blocks[request.GetHeight()]}
	response := &ledgerv1.ListEventsResponse{CertifiedHeight: p.end.Height}
	for _, index := range request.GetIndices() {
		listed := &ledgerv1.ListedEvent{Index: index, Record: l.network.Store.Leaves[index]}
		leaf, err := record.Parse(listed.GetRecord())
		if err != nil {
			return nil, err
		}
		report := new(recordv1.EventReport)
		if err := record.Decode(leaf.GetSecurityEvent().GetReport(), record.MaxBytes, report); err != nil {
			return nil, err
		}
		listed.Evidence = uint32(len(report.GetEvidence()))
		report.Evidence = nil
		if r.Closed && listed.Evidence > 0 {
			listed.Record = nil
		}
		if listed.Report, err = wire.Encode(report); err != nil {
			return nil, err
		}
		p.header(index)
		response.Events = append(response.Events, listed)
	}
	response.Headers = p.headers
	return response, p.err
}
