package standing

// This file gives a world several notified bodies and a market surveillance authority, and generates their statements.

import (
	"bytes"
	"crypto"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

var (
	bodies     = []string{"nb", "nb-b", "nb-c"} // every world is founded with the first
	inspectors = []string{"inspector-1", "inspector-2"}

	// upcoming is a module whose approval may begin in the future, and under which nothing is measured.
	upcoming = digest.Plain([]byte("upcoming"))
)

// as lets the given parties sign the statements that a function makes.
func (w *world) as(by []string, do func()) {
	before := w.by
	w.by = by
	do()
	w.by = before
}

// signers returns the parties that sign the next statement on a subject. The default is the responsible body.
func (w *world) signers(subject string) []string {
	if w.by != nil {
		return w.by
	}
	subject = strings.Replace(strings.TrimPrefix(subject, "doubt/"), "correction/", "meter/", 1)
	if body := w.responsible(subject); body != "" {
		return []string{body}
	}
	return w.config().bodies[:1]
}

// signersOr is like signers with another default.
func (w *world) signersOr(party string) []string {
	if w.by != nil {
		return w.by
	}
	return []string{party}
}

// keysOf returns the keys that parties have now, once each.
func (w *world) keysOf(parties ...string) (keys []crypto.Signer) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(parties))) {
		if w.keys[name] == nil {
			w.keys[name] = statetest.Key(fmt.Sprint(name, "/", len(w.Store.Leaves)))
		}
		keys = append(keys, w.keys[name])
	}
	return keys
}

func (w *world) publicKeys(parties ...string) (keys [][]byte) {
	for _, key := range w.keysOf(parties...) {
		keys = append(keys, statetest.Tagged(signature.Ed25519, key))
	}
	slices.SortFunc(keys, bytes.Compare)
	return keys
}

// checkDecision compares the ledger's decision about a statement with the model's.
func (w *world) checkDecision(s *statement, accepted bool, command string) {
	authorised, timely := w.authorised(s), w.timely(s, w.now())
	sound, known := w.sound(s, w.now())
	if allowed := authorised && timely && sound; accepted != allowed &&
		(accepted || known || w.refusal.Reason == reason.NotAuthorised) {
		w.TB.Fatalf("lacre %s, signed by %v:\nledger: accepted %t %s %s\n model: authorised %t, timely %t, sound %t",
			command, s.by, accepted, w.refusal.Reason, w.refusal.Detail, authorised, timely, sound)
	}
	for event, happened := range map[string]bool{
		"wrong signers": !authorised, "a wrong time": authorised && !timely,
		"a claim": accepted && s.kind == responsibility && s.about != nil,
		"a claim by one of several signers": s.kind == responsibility && s.about != nil && sound &&
			w.responsible(s.of) == "" && len(s.about.by) > 1 && slices.Contains(s.about.by, only(s.by)),
		"a lifted doubt":             accepted && w.lifts(s),
		"an authority's " + s.kind:   accepted && w.surveys(s),
		"a replacement by " + s.kind: accepted && len(w.replaced(s)) > 0,
	} {
		if happened {
			w.events = append(w.events, event)
		}
	}
}

// subjects returns everything that a body can be responsible for, and a meter that is not registered.
func (w *world) subjects() []string {
	list := []string{record.SubjectAlgorithm(w.Algorithm), record.SubjectAlgorithm(upcoming), "table/br", "table/uy"}
	for i := range len(w.meters) + 1 {
		list = append(list, fmt.Sprint("meter/m-", i+1))
	}
	return list
}

// checkRegister compares the register's times of table versions and its responsible bodies with the model.
func (w *world) checkRegister() {
	published, err := state.GetTable(w.Store, "br")
	w.must(err)
	from := never
	for i, s := range slices.Backward(w.chain("table/br")) {
		from = min(from, s.at) // a replaced version has the time of the next one
		w.agree(fmt.Sprint("the start of table version ", i+1), nil, published.GetVersions()[i].GetFromUnixNano(), from)
	}
	for _, subject := range w.subjects() {
		got, err := state.ResponsibleBody(w.Store, subject)
		w.must(err)
		w.agree("the body that is responsible for "+subject, nil, got, w.responsible(subject))
	}
}

// configure records a configuration with a record version and a list of bodies, each with its current key.
func (w *world) configure(version uint32, members ...string) {
	next, signers := proto.CloneOf(w.Config), []string{roots}
	next.Header, next.RecordVersion, next.NotifiedBodies = w.Header(record.SubjectNetwork), version, nil
	for _, id := range members {
		body := &recordv1.NotifiedBody{Id: id, Keys: w.publicKeys(id), Threshold: 1}
		if !slices.ContainsFunc(w.Config.NotifiedBodies, func(old *recordv1.NotifiedBody) bool {
			return bytes.Equal(old.Keys[0], body.Keys[0])
		}) {
			signers = append(signers, id)
		}
		next.NotifiedBodies = append(next.NotifiedBodies, body)
	}
	w.enact(&statement{kind: configured, version: version, bodies: members}, w.Sign(next, w.keysOf(signers...)...),
		fmt.Sprintf("network change draft --record-version %d  # bodies %v, new keys %v", version, members, signers[1:]))
	w.Config = next
}

// assign records a transfer or, with a first statement, a claim.
func (w *world) assign(of, body string, first *statement) *statement {
	s := &statement{kind: responsibility, of: of, body: body, about: first, by: w.signersOr(roots)}
	m := &recordv1.Responsibility{Header: w.Header(record.SubjectResponsibility(of)), About: of, NotifiedBody: body}
	if first == nil {
		return w.state(s, m, "responsibility transfer %s --to %s", of, body)
	}
	proof := w.Correction("m-1", first.index)
	m.First, m.Height, s.by = proof.Corrected, proof.Height, w.signersOr(body)
	return w.state(s, m, "responsibility claim %s  # for %s, with record %d", of, body, first.index)
}

// permit lets some inspectors of the authority suspend the subjects of some bodies, or of all.
func (w *world) permit(keys []string, threshold int, over ...string) *statement {
	s := &statement{kind: surveillance, keys: keys, threshold: threshold, bodies: over, by: w.signersOr(roots)}
	m := &recordv1.Surveillance{Header: w.Header(record.SubjectSurveillance("market")), AuthorityId: "market",
		Keys: w.publicKeys(keys...), Threshold: uint32(threshold), NotifiedBodies: over}
	leaf := w.Sign(m, w.keysOf(slices.Concat(s.by, keys)...)...)
	if slices.Contains(s.by, roots) && subset(s.by, append([]string{roots}, keys...)) {
		s.by = []string{roots}
	}
	return w.enact(s, leaf, fmt.Sprintf("surveillance market  # %d of %v, over %v", threshold, keys, over))
}

func (g *generator) pick(list []string) string { return list[g.IntN(len(list))] }

// some returns at least one of the names, in order.
func (g *generator) some(names []string) []string {
	kept := g.pick(names)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name != kept && g.IntN(2) == 0 })
}

// parties returns the signers of a statement of one kind, or nil for the usual ones.
func (g *generator) parties(kind string) []string {
	switch n := g.IntN(24); {
	case n < 1:
		return g.some([]string{g.pick(bodies), g.pick(inspectors), roots})
	case n < 2:
		return g.some(bodies)
	case n < 6, n < 12 && (kind == doubt || kind == registration):
		return []string{g.pick(g.config().bodies)}
	case n < 18 && kind == doubt:
		return []string{roots}
	case n < 16 && (kind == suspend || kind == moduleSuspend || n < 8) && g.any(surveillance, "", 0):
		return g.some(inspectors)
	}
	return nil
}

// reconfigure usually raises the record version. It may also add or remove bodies, or replace a body's key.
func (g *generator) reconfigure(*meter) {
	version, members := g.config().version, g.config().bodies
	if g.IntN(4) > 0 {
		version = state.RecordVersion
	}
	switch g.IntN(4) {
	case 0, 1:
		members = g.some(bodies)
	case 2:
		delete(g.keys, g.pick(members))
	}
	g.configure(version, members...)
	if first := g.chain("meter/m-1")[0]; g.responsible(first.subject) == "" && g.IntN(2) == 0 {
		for _, body := range first.by {
			g.assign(first.subject, body, first)
		}
	}
}

func (g *generator) reassign(*meter) {
	of, body := g.pick(g.subjects()), g.pick(g.config().bodies)
	if g.IntN(8) == 0 {
		body = g.pick(bodies)
	}
	switch n, chain := g.IntN(12), g.chain(of); {
	case n < 2:
		g.assign("body/"+g.pick(bodies), body, nil)
	case n < 3:
		g.assign("unassigned", body, nil)
	case n < 4 && chain != nil:
		g.assign(of, body, chain[len(chain)-1])
	case n < 5:
		g.assign(of, body, g.history[1+g.IntN(3)])
	case chain != nil && (n < 6 || n < 11 && g.responsible(of) == ""):
		g.assign(of, body, chain[0])
	default:
		g.assign(of, body, nil)
	}
}

func (g *generator) survey(*meter) {
	switch keys := g.some(inspectors); g.IntN(6) {
	case 0:
		g.permit(nil, 0)
	case 1, 2:
		g.permit(keys, 1, g.some(g.config().bodies)...)
	default:
		g.permit(keys, 1+g.IntN(len(keys)))
	}
}

// date is like moment, but sometimes returns the latest time that the ledger allows, or the one after it.
func (g *generator) date() int64 {
	if g.IntN(24) == 0 {
		return g.now() + futureBound + horizon + g.Int64N(2)
	}
	return g.moment()
}

// plan returns the time of a decision that can be replaced. That time is often pending, and may be at the limit of
// being so, or at or beside the time of the previous decision.
func (g *generator) plan() int64 {
	switch n := g.IntN(8); {
	case n == 0:
		g.planned = g.now() + g.Int64N(3)*minute + futureBound + g.Int64N(2)
	case n == 1 && g.planned != 0:
		g.planned += g.Int64N(3) - 1
	case n < 5:
		g.planned = g.now() + (1+g.Int64N(20))*minute
	default:
		g.planned = g.date()
	}
	return g.planned
}
