package history

import (
	"context"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// kinds maps the beginning of a subject to the prefix of the register's keys that name such subjects.
var kinds = map[string]string{
	"algorithm/": state.PrefixAlgorithm, "canary/": state.PrefixCanary, "correction/": state.PrefixMeter,
	"doubt/": state.PrefixDoubt, "evidence/": state.PrefixEvidence, "meter/": state.PrefixMeter,
	"node/": state.PrefixNode, "table/": state.PrefixTable,
	"responsibility/": state.PrefixAssignment, "surveillance/": state.PrefixAssignment + "surveillance/",
}

// proving fills a chronicle with proven statements.
type proving struct {
	*Chronicle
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
	p := &proving{Chronicle: c, ledger: ledger, tree: blocks.At(client, ledger.Head()),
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
		var headerOf *uint64
		if first && c.record < ledger.Head().Size {
			headerOf = &c.record
		}
		var some []string
		for len(subjects) > 0 && len(some) < blocks.MaxListed {
			if s := subjects[0]; !p.asked[s] {
				some = append(some, s)
				p.asked[s] = true
			}
			subjects = subjects[1:]
		}
		if len(some) == 0 && headerOf == nil {
			break
		}
		chains, err := p.fetch(ctx, some, headerOf)
		if err != nil {
			return err
		}
		doubted, err := p.complete(ctx, some, chains)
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
			if _, ok := blocks.RegisterKey(s); ok {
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
			if _, ok := blocks.RegisterKey(s + id); ok { // several kinds share state.PrefixAssignment
				named = append(named, s+id)
			}
		}
		if named, err = blocks.WithStatements(p.ledger, named); err != nil { // most meters have no correction
			return nil, err
		}
		subjects = append(subjects, named...)
	}
	return subjects, nil
}

// fetch adds the statements that the replica lists to the chronicle, and the block of the record at headerOf.
func (p *proving) fetch(ctx context.Context, subjects []string, headerOf *uint64) (blocks.Chains, error) {
	chains, headers, err := p.tree.List(ctx, subjects, headerOf)
	if err != nil {
		return nil, err
	}
	if headerOf != nil {
		block, err := headers.Of(*headerOf)
		if err != nil {
			return nil, err
		}
		p.block(block)
	}
	for subject, chain := range chains {
		for _, s := range chain {
			block, err := headers.Of(s.Index)
			if err != nil {
				return nil, err
			}
			statements := p.block(block).statements
			statements[subject] = append(statements[subject], s)
		}
	}
	return chains, nil
}

// complete uses the register to check that no statement on the subjects is missing. It returns the subjects of the
// doubts about these statements and of the canary tests, if the chronicle needs them.
func (p *proving) complete(ctx context.Context, subjects []string, chains blocks.Chains) ([]string, error) {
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
		key, _ := blocks.RegisterKey(subject)
		keys = append(keys, state.OneKey(key))
	}
	if p.canariesLater {
		keys = append(keys, state.WithPrefix(state.PrefixCanary))
	}
	if err := p.ledger.Load(ctx, keys...); err != nil {
		return nil, err
	}
	if err := chains.CheckComplete(p.ledger); err != nil {
		return nil, err
	}
	doubts, err := blocks.WithStatements(p.ledger, doubts)
	if err != nil || !p.canariesLater {
		return doubts, err
	}
	p.canariesLater = false
	tests, err := p.expand(ctx, allCanaries)
	return append(doubts, tests...), err
}
