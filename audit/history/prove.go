package history

import (
	"context"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// atOnce is the maximum number of subjects in a request and of statements in a
// response.
const atOnce = 1000

// kinds maps the beginning of a subject to the prefix of the register's keys that name such subjects.
var kinds = map[string]string{
	"algorithm/": state.PrefixAlgorithm, "canary/": state.PrefixCanary, "correction/": state.PrefixMeter,
	"doubt/": state.PrefixDoubt, "evidence/": state.PrefixEvidence, "meter/": state.PrefixMeter,
	"node/": state.PrefixNode, "table/": state.PrefixTable,
	"responsibility/": state.PrefixAssignment, "surveillance/": state.PrefixAssignment + "surveillance/",
}

// proving fills a chronicle with proven statements.
//
// The register has the number of statements on each subject. A ledger takes only the next statement of a subject (rule
// S4), so a list of that many statements, each proven to be in the certified tree, is complete.
type proving struct {
	*Chronicle
	client ledgerv1.LedgerServiceClient
	ledger *follower.Snapshot
	tree   *blocks.Ledger
	// ofMeters limits the doubts about single statements to those that About returns.
	ofMeters bool
	// canariesLater is set until the canary tests are listed. That waits for the next proof, to save a round trip.
	canariesLater bool
	asked         map[string]bool // subjects that were already requested
}

// prove fills the chronicle up to the head of a snapshot from follower.Prove. It takes two round trips, and two more if
// a statement about one of its meters is in doubt or there are canary tests.
func (c *Chronicle) prove(ctx context.Context, client ledgerv1.LedgerServiceClient, ledger *follower.Snapshot) error {
	p := &proving{Chronicle: c, client: client, ledger: ledger, tree: blocks.At(client, ledger.Head()),
		asked: map[string]bool{}}
	oneMeter := func(s string) bool { return strings.HasPrefix(s, allMeters) && s != allMeters }
	p.ofMeters = slices.Contains(c.subjects, doubtsOfStatements) && slices.ContainsFunc(c.subjects, oneMeter)
	p.canariesLater = p.ofMeters && slices.Contains(c.subjects, allCanaries)
	clear(c.blocks)
	subjects, err := p.expand(ctx, c.subjects...)
	if err != nil {
		return err
	}
	for first := true; first || len(subjects) > 0; first = false {
		request := &ledgerv1.ListStatementsRequest{Height: new(ledger.Head().Height), PageSize: atOnce}
		if first && c.record < ledger.Head().Size {
			request.HeaderOf = &c.record
		}
		for len(subjects) > 0 && len(request.Subjects) < atOnce {
			if s := subjects[0]; !p.asked[s] {
				request.Subjects, p.asked[s] = append(request.Subjects, s), true
			}
			subjects = subjects[1:]
		}
		if len(request.Subjects) == 0 && request.HeaderOf == nil {
			break
		}
		chains, err := p.fetch(ctx, request)
		if err != nil {
			return err
		}
		doubted, err := p.complete(ctx, request.Subjects, chains)
		if err != nil {
			return err
		}
		subjects = append(subjects, doubted...)
	}
	return nil
}

// expand replaces each prefix among the wanted subjects by the subjects that the register has.
func (p *proving) expand(ctx context.Context, wanted ...string) (subjects []string, err error) {
	for _, s := range wanted {
		if !strings.HasSuffix(s, "/") {
			if _, ok := keyOf(s); ok {
				subjects = append(subjects, s)
			}
			continue
		}
		kind, rest, _ := strings.Cut(s, "/")
		prefix, ok := kinds[kind+"/"]
		if !ok || s == doubtsOfStatements && p.ofMeters || s == allCanaries && p.canariesLater {
			continue
		}
		if err := p.ledger.Load(ctx, state.WithPrefix(prefix+rest)); err != nil {
			return nil, err
		}
		var named []string
		for _, id := range p.ledger.IDs(prefix + rest) {
			if _, ok := keyOf(s + id); ok { // several kinds share state.PrefixAssignment
				named = append(named, s+id)
			}
		}
		if named, err = p.stated(named); err != nil { // most meters have no correction
			return nil, err
		}
		subjects = append(subjects, named...)
	}
	return subjects, nil
}

// stated returns the subjects that have a statement.
func (p *proving) stated(subjects []string) (some []string, err error) {
	for _, s := range subjects {
		last, err := state.LastStatement(p.ledger, s)
		if err != nil {
			return nil, err
		}
		if last != nil {
			some = append(some, s)
		}
	}
	return some, nil
}

// fetch adds the statements that the replica lists to the chronicle, and returns them by subject. It verifies each
// one's bytes, index and block.
func (p *proving) fetch(ctx context.Context, request *ledgerv1.ListStatementsRequest) (map[string][]receipt.Stated,
	error) {
	chains := make(map[string][]receipt.Stated, len(request.GetSubjects()))
	for _, s := range request.GetSubjects() {
		chains[s] = nil
	}
	for next := uint64(0); ; {
		page, err := p.client.ListStatements(ctx, request)
		if err != nil {
			return nil, err
		}
		headers, err := p.tree.Headers(page.GetHeaders())
		if err != nil {
			return nil, err
		}
		if request.HeaderOf != nil {
			block, err := headers.Of(request.GetHeaderOf())
			if err != nil {
				return nil, err
			}
			p.block(block)
			request.HeaderOf = nil
		}
		for _, listed := range page.GetStatements() {
			index := listed.GetRecord().GetIndex()
			if index < next {
				return nil, refuted("the replica lists record %d after record %d", index, next-1)
			}
			next = index + 1
			subject, stated, err := p.take(listed, headers)
			if err != nil {
				return nil, err
			}
			if _, ok := chains[subject]; !ok {
				return nil, refuted("record %d is about %s, which was not requested", index, subject)
			}
			chains[subject] = append(chains[subject], stated)
		}
		if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
			return chains, nil
		}
		if len(page.GetStatements()) == 0 {
			return nil, refuted("the replica sent an empty page of statements before record %d", next)
		}
	}
}

// take verifies one statement and adds it to the chronicle.
func (p *proving) take(listed *ledgerv1.ListedStatement, headers blocks.Headers) (subject string, s receipt.Stated,
	err error) {
	proven := listed.GetRecord()
	if err := p.tree.Verify(proven); err != nil {
		return "", s, err
	}
	block, err := headers.Of(proven.GetIndex())
	if err != nil {
		return "", s, err
	}
	r, err := record.Parse(proven.GetRecord())
	if err != nil || r.GetStatement() == nil {
		return "", s, refuted("record %d is not a statement", proven.GetIndex())
	}
	s = receipt.Stated{Index: proven.GetIndex(), BlockTimeUnixNano: block.BlockTimeUnixNano,
		Envelope: record.ToEnvelope(r.GetStatement())}
	if subject, err = state.SubjectOf(s.Envelope); err != nil {
		return "", s, refuted("record %d: %w", s.Index, err)
	}
	statements := p.block(block).statements
	statements[subject] = append(statements[subject], s)
	return subject, s, nil
}

// complete uses the register to check that no statement on the subjects is missing. It returns the subjects of the
// doubts about these statements and of the canary tests, if the chronicle needs them.
func (p *proving) complete(ctx context.Context, subjects []string, chains map[string][]receipt.Stated) ([]string,
	error) {
	var doubts []string
	for _, subject := range subjects {
		if !p.ofMeters || subject == record.SubjectNetwork || strings.Contains(subject, AllModules) ||
			strings.HasPrefix(subject, allCanaries) {
			continue
		}
		for _, s := range chains[subject] {
			doubts = append(doubts, record.SubjectDoubt(record.SubjectStatement(s.Envelope.Digest())))
		}
	}
	var keys []state.KeyRange
	for _, subject := range slices.Concat(subjects, doubts) {
		key, _ := keyOf(subject)
		keys = append(keys, state.OneKey(key))
	}
	if p.canariesLater {
		keys = append(keys, state.WithPrefix(state.PrefixCanary))
	}
	if err := p.ledger.Load(ctx, keys...); err != nil {
		return nil, err
	}
	for _, subject := range subjects {
		last, err := state.LastStatement(p.ledger, subject)
		if err != nil {
			return nil, err
		}
		if n := uint64(len(chains[subject])); n != last.GetSequence() {
			return nil, refuted("the replica lists %d statements on %s, but the certified register has %d", n,
				subject, last.GetSequence())
		}
	}
	doubts, err := p.stated(doubts)
	if err != nil || !p.canariesLater {
		return doubts, err
	}
	p.canariesLater = false
	tests, err := p.expand(ctx, allCanaries)
	return append(doubts, tests...), err
}

// keyOf returns the key of the register that has the newest statement on a subject. It returns false for a string that
// is not a subject.
func keyOf(subject string) (string, bool) {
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
