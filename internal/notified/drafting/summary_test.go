package drafting

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// hour returns a time on 2026-01-01, the day of the genesis.
func hour(n int64) int64 { return (statetest.GenesisUnix + n*3600) * statetest.Second }

// A world is a ledger in memory. Its replica lists a measurement of every meter at each of the hours 1 to 5.
type world struct {
	*statetest.Network
	t        *testing.T
	desk     *Desk
	requests int
	down     bool
	seen     map[string]bool // the payload types, actions and phrases that were summarised
}

type replicaOf struct {
	Network
	ledgerv1.LedgerServiceClient
	w *world
}

func (replica replicaOf) Replica(ctx context.Context,
	f func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	return f(ctx, replica)
}

func (replica replicaOf) Certified(_ context.Context, _ string,
	seen ...*history.Chronicle) (*follower.Snapshot, error) {
	for _, block := range replica.w.Store.Blocks {
		seen[0].See(block, []follower.Leaf{{Index: block.FirstIndex, Record: replica.w.Store.Leaves[block.FirstIndex]}})
	}
	return replica.w.basis().Certified, nil
}

func (replica replicaOf) ListMeasurements(_ context.Context, r *ledgerv1.ListMeasurementsRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListMeasurementsResponse, error) {
	if replica.w.requests++; replica.w.down {
		return nil, errors.New("permission denied")
	}
	page := new(ledgerv1.ListMeasurementsResponse)
	first, _ := strconv.ParseInt(r.GetPageToken(), 10, 64)
	for n := max(first, 1); n <= 5 && hour(n) < r.GetUntilCapturedAtUnixNano(); n++ {
		if len(page.Measurements) == 3 {
			page.NextPageToken = fmt.Sprint(n)
			break
		}
		if hour(n) >= r.GetFromCapturedAtUnixNano() {
			page.Measurements = append(page.Measurements, &ledgerv1.ListedMeasurement{})
		}
	}
	return page, nil
}

func newWorld(t *testing.T, meters ...string) *world {
	w := &world{Network: statetest.New(t, statetest.Options{RecordVersion: 5}), t: t, seen: map[string]bool{}}
	w.desk = &Desk{Network: replicaOf{w: w}}
	w.Approve()
	for _, id := range meters {
		w.Register(id)
	}
	return w
}

func (w *world) basis() *signers.Basis {
	w.t.Helper()
	chain := follower.NewChain(w.ID)
	for height := range w.Store.Head().Height + 1 {
		var leaves []state.Leaf
		for _, leaf := range w.Store.BlockLeaves(height) {
			leaves = append(leaves, state.Leaf{Record: leaf})
		}
		if err := chain.Add(height, leaves, w.Certificate(height)); err != nil {
			w.t.Fatal(err)
		}
	}
	return signers.InForce(chain.Certified())
}

func unsigned(t testing.TB, statements ...any) (b batch.Batch) {
	t.Helper()
	for _, m := range statements {
		if a, ok := m.(*approval.Approval); ok {
			payload, err := a.Encode()
			if err != nil {
				t.Fatal(err)
			}
			b = append(b, &envelope.Envelope{PayloadType: record.TypeApproval, Payload: payload})
		} else if m, ok := m.(proto.Message); ok {
			b = append(b, &envelope.Envelope{PayloadType: record.TypeOf(m), Payload: wire.MustEncode(m)})
		}
	}
	return b
}

func (w *world) contains(s *Summary, wanted ...string) {
	w.t.Helper()
	for _, want := range wanted {
		if !strings.Contains(s.String(), want) {
			w.t.Errorf("no %q in:\n%s", want, s)
		}
	}
}

var sentenceEnd = regexp.MustCompile(`\.( \p{Lu}|$)`)

// says checks that statements have one summary, online and offline, and that the online one has the wanted texts.
func (w *world) says(b batch.Batch, wanted ...string) {
	w.t.Helper()
	online := w.desk.Summarise(w.t.Context(), b, w.basis())
	w.t.Log(online)
	w.contains(online, wanted...)
	if len(online.Effects) != 1 || strings.Contains(online.String(), "would not accept") {
		w.t.Errorf("want one effect, of statements that the ledger accepts:\n%s", online)
	}
	for _, p := range slices.Concat(online.Effects, w.desk.Summarise(w.t.Context(), b, nil).Effects) {
		w.seen[p.key] = true
		for _, language := range []string{"en", "pt-BR"} {
			text := p.In(language, func(v any) string { return fmt.Sprint(v) })
			if n := len(sentenceEnd.FindAllString(text, -1)); p.key == "unknown" || n < 1 || n > 2 {
				w.t.Errorf("%q in %s has %d sentences: %s", p.key, language, n, text)
			}
		}
	}
	for _, e := range b {
		w.seen[e.PayloadType] = true
	}
	for _, m := range b.Messages() {
		if f := m.ProtoReflect().Descriptor().Fields().ByName("action"); f != nil {
			w.seen[string(f.Enum().Values().ByNumber(m.ProtoReflect().Get(f).Enum()).Name())] = true
		}
	}
}

// does is like says for one statement of a notified body, which it then records. It returns the record's index.
func (w *world) does(m proto.Message, wanted ...string) uint64 {
	w.t.Helper()
	w.says(unsigned(w.t, m), wanted...)
	return w.Accept(w.Sign(m, statetest.Body()))
}

func (w *world) status(id, action string, at int64) *recordv1.MeterStatus {
	return &recordv1.MeterStatus{Header: w.Header(record.SubjectMeter(id)), MeterId: id,
		Action: statement.MeterActions[action], EffectiveAtUnixNano: at}
}

func (w *world) moduleStatus(action string, at int64) *recordv1.AlgorithmStatus {
	return &recordv1.AlgorithmStatus{Header: w.Header(record.SubjectAlgorithm(w.Algorithm)),
		Algorithm: w.Algorithm.Bytes(), Action: statement.AlgorithmActions[action], EffectiveAtUnixNano: at}
}

func (w *world) registrationOf(id string) uint64 {
	m, err := state.GetMeter(w.Store, id)
	if err != nil {
		w.t.Fatal(err)
	}
	return m.GetRegistrationIndex()
}

func (w *world) spacing(id string, at, micrometres int64) *recordv1.MeterParameters {
	m := w.Parameters(id, at)
	m.Seal, m.Parameters = "seal", []int64{micrometres, 250}
	return m
}

func verification(name string, from, until int64) *recordv1.Verification {
	return &recordv1.Verification{Certificate: name, ValidFromUnixNano: hour(from), ValidUntilUnixNano: hour(until)}
}

func TestEveryKindOfStatementHasASummary(t *testing.T) {
	w := newWorld(t, "a", "b", "c", "d")
	w.meters()
	w.corrections()
	w.doubts()
	w.tables()
	w.modules()
	w.governance()
	w.responsibility()
	wanted := append(record.MessageTypes(), record.TypeApproval)
	for _, payloadType := range record.MessageTypes() {
		if f := record.NewMessage(payloadType).ProtoReflect().Descriptor().Fields().ByName("action"); f != nil {
			for i := 1; i < f.Enum().Values().Len(); i++ {
				wanted = append(wanted, string(f.Enum().Values().Get(i).Name()))
			}
		}
	}
	for key, texts := range wording() {
		if strings.HasPrefix(texts["en"], "Signing ") {
			wanted = append(wanted, key)
		}
	}
	for _, kind := range wanted {
		if !w.seen[kind] {
			t.Errorf("no statement was summarised for %s", kind)
		}
	}
}

func (w *world) meters() {
	w.does(w.MeterRegistration("e", statetest.Key("e")), `registers meter e (site: "km 41") with software test 1.0.0`,
		"Default values", "channels: 2")
	undo := func(index uint64, wanted ...string) { w.does(w.Correction("a", index), wanted...) }
	suspension := w.does(w.status("a", "suspend", hour(4)), "suspends meter a from 2026-01-01T04:00:00Z",
		"(2 in all)", "one replica's report")
	undo(w.does(w.status("a", "resume", hour(5)), "(1 in all)"), "the suspension continues", "(1 in all)")
	undo(suspension, "the suspension of meter a from 2026-01-01T04:00:00Z", "(2 in all)")
	undo(w.does(w.status("a", "decommission", hour(9)), "permanently", "(none)"), "the decommissioning")
	undo(w.does(w.status("a", "seal-broken", 0), "(5 in all)"), "without a re-sealing", "(5 in all)")
	w.does(w.status("b", "seal-broken", hour(0)), "last seen intact, on 2026-01-01T00:00:00Z (5 in all)")
	w.does(&recordv1.MeterReverification{Header: w.Header("meter/b"), MeterId: "b", Seal: "new", FirstCounter: 1,
		Key: statetest.Tagged(signature.Ed25519ZIP215, statetest.Key("b2")), Verification: verification("B", 3, 99)},
		`seal "new", a new key and the new certificate "B"`)
	stolen := w.does(w.status("b", "key-compromised", 0), "(3 in all)", "cannot be undone")
	refused := w.desk.Summarise(w.t.Context(), unsigned(w.t, w.Correction("b", stolen)), w.basis())
	w.contains(refused, "no effect", "would not accept")
	w.seen[refused.Effects[0].key] = true
	w.says(unsigned(w.t, &recordv1.MeterKeyRollover{Header: w.Header("meter/a"), MeterId: "a", FirstCounter: 7,
		Key: statetest.Tagged(signature.Ed25519ZIP215, statetest.Key("a2"))}), "from measurement number 7 on")
}

func (w *world) corrections() {
	renewal := w.status("c", "verified", 0)
	renewal.Verification = verification("C report sha256:"+digest.Plain(nil).String(), 2, 5)
	index := w.does(renewal, `certificate "C", valid from 2026-01-01T02:00:00Z`, "(end: 2027-01-01T00:00:00Z)",
		"lose their verification: 1 in all")
	later := w.Correction("c", index)
	later.Verification = verification("C2", 4, 50)
	w.does(later, `the wrong certificate "C", valid from 2026-01-01T02`, `the right certificate "C2"`, ": 2 in all")
	w.does(w.Correction("c", index), "lose their verification (2 in all)")
	w.does(w.Correction("c", w.registrationOf("c")), `"a slip of the pen"`, "(5 in all)")
	unused := w.does(w.spacing("c", hour(8), 3_000_000), "from 2026-01-01T08:00:00Z on: spacing goes from 2 m to 3 m.")
	w.does(w.Parameters("c", hour(9)))
	w.does(w.Correction("c", unused), "the parameters of meter c from 2026-01-01T08:00:00Z",
		"until 2026-01-01T09:00:00Z: spacing goes from 3 m to 2 m.", "from 2026-01-01T09:00:00Z stay as they are")

	right := w.spacing("d", hour(4), 2_500_000)
	correction := w.Correction("d", w.registrationOf("d"))
	correction.Parameters = unsigned(w.t, right).Digest().Bytes()
	const both = ": spacing was recorded as 2 m, but the right value is 2.5 m."
	w.says(unsigned(w.t, right, correction), "applies the right ones from 2026-01-01T04:00:00Z on"+both, "(3 in all)")
	w.contains(w.desk.Summarise(w.t.Context(), unsigned(w.t, right, correction), nil),
		"parameter 0 was recorded as 2000000, but the right value is 2500000", "(number unknown)")
	w.Accept(w.Sign(right, statetest.Body()))
	w.does(correction, both, "(3 in all)")
}

func (w *world) doubts() {
	w.does(w.Doubt("meter/a", &recordv1.CaptureSpan{FromUnixNano: hour(2)}), "meter a from 2026-01-01T02:00:00Z on",
		"(4 in all)")
	w.does(w.Doubt("meter/a", &recordv1.CaptureSpan{FromUnixNano: hour(2), UntilUnixNano: hour(4)}),
		"(until now: from 2026-01-01T02:00:00Z on, without an end)", "2 in all")
	w.does(w.Doubt("meter/a"), "lifts the doubt", "until 2026-01-01T04:00:00Z", "(2 in all)")
	w.does(w.Doubt(record.SubjectAlgorithm(w.Algorithm), &recordv1.CaptureSpan{FromUnixNano: hour(5)}),
		"test 1.0.0 (used by 5 meters)", "(5 in all)")
	w.does(w.Doubt(record.SubjectStatement(digest.Plain(nil)), &recordv1.CaptureSpan{FromUnixNano: hour(5)}),
		"(number unknown)")
}

func (w *world) tables() {
	table := func(version uint32, limit int64) *recordv1.NationalTable {
		return &recordv1.NationalTable{Header: w.Header("table/br"), TableId: "br", Version: version,
			ValidFromUnixNano: hour(int64(version) * 24), Value: "speed", Unit: "km/h", Scale: -3, Step: 1000,
			Bands:    []*recordv1.ErrorBand{{UpTo: 100_000, Absolute: limit}, {RelativePpm: 70_000}},
			Rounding: recordv1.Rounding_ROUNDING_DOWN, Source: "law", SourceStatus: recordv1.SourceStatus_SOURCE_STATUS_READ}
	}
	w.does(table(1, 7000), "used by no meter", "7 km/h up to 100 km/h, then 7 %, and it is deducted")
	m := w.Parameters("e", hour(9))
	m.NationalTable = "br"
	w.does(m, `national table goes from none to "br"`)
	w.does(table(2, 5000), "used by 1 meter,", "(bands absolute goes from 7 km/h to 5 km/h)")
}

func (w *world) modules() {
	renewal := w.Terms()
	renewal.NotAfterUnix += 86_400
	w.says(unsigned(w.t, renewal), "used by 5 meters",
		"meters: valid until goes from 2027-01-01T00:00:00Z to 2027-01-02")
	first := w.Terms()
	first.Module, first.Sequence, first.Predecessor = digest.Plain([]byte("other")), 1, digest.Zero
	first.NotBeforeUnix = first.IssuedAtUnix - 3600
	first.Policy = Majority(first.Policy.Organisations())
	w.says(unsigned(w.t, first), "approves the software test 1.0.0", "Default values", "valid from: 2025-12-31T23:00:00Z",
		"endorsement policy: "+first.Policy.String())
	w.does(w.moduleStatus("suspend", hour(4)), "used by 5 meters", "(10 in all)")
	w.does(w.moduleStatus("resume", hour(5)), "(5 in all)")
	m := w.moduleStatus("supersede", hour(0))
	m.Successor = w.ApproveAnother("next").Bytes()
	w.says(unsigned(w.t, m), "with test 1.0.0 from", "cannot be undone", "effective at: 2026-01-01T00:00:00Z")
	w.does(w.status("e", "decommission", hour(10)))
	w.does(w.moduleStatus("withdraw", 0), "permanently withdraws", "used by 4 meters", "(25 in all)")
}

func (w *world) responsibility() {
	w.Network = statetest.New(w.t, statetest.Options{RecordVersion: state.ResponsibleSince})
	w.Approve()
	w.Register("a")
	says := func(m proto.Message, wanted ...string) { w.says(unsigned(w.t, m), wanted...) }
	to := func(about string) *recordv1.Responsibility {
		return &recordv1.Responsibility{Header: w.Header("responsibility/" + about), About: about, NotifiedBody: "south"}
	}
	says(to("meter/a"), "south responsible for meter a (until now: nb)")
	says(to("table/br"), "the national table br (until now: none)")
	says(to("body/nb"), "tables of the notified body nb", "one by one")
	says(to("unassigned"), "that have no responsible body")
	claim := to("meter/a")
	for _, leaf := range w.Store.BlockLeaves(w.Store.Head().Height) {
		if r, _ := record.Parse(leaf); r.GetStatement() != nil {
			claim.First = &recordv1.ProvenRecord{Record: leaf}
		}
	}
	says(claim, "claims meter a for the notified body south")

	permission := &recordv1.Surveillance{Header: w.Header("surveillance/market"), AuthorityId: "market"}
	says(permission, "ends the permission of the market surveillance authority market")
	permission.Keys, permission.Threshold = w.Config.GetNotifiedBodies()[0].GetKeys(), 1
	says(permission, "with 1 of the keys", "of all notified bodies")
	permission.NotifiedBodies = []string{"nb", "south"}
	says(permission, "of the notified bodies nb, south")
	says(w.moduleStatus("supersede", 0), "cancels the planned supersession")
}

func (w *world) governance() {
	says := func(m proto.Message, wanted ...string) { w.says(unsigned(w.t, m), wanted...) }
	says(w.Config, "founds the network test.lacre")
	next := proto.CloneOf(w.Config)
	next.Header, next.Limits.MaxMissingRanges = w.Header(record.SubjectNetwork), 9
	next.Observers = []*recordv1.Observer{{Id: "court", TlsSpki: statetest.SPKI("court").Bytes()}}
	says(next, "limit max-missing-ranges goes from 8 to 9; adds observer court")

	point := func(height uint64, header string) *recordv1.RecoveryPoint {
		sum := digest.Plain([]byte(header)).Bytes()
		return &recordv1.RecoveryPoint{Height: height, Header: sum, Size: 9, Root: sum}
	}
	lock := func(id string, locked *recordv1.RecoveryPoint) *recordv1.Envelope {
		return &recordv1.Envelope{PayloadType: record.TypeRecoveryLock,
			Payload: wire.MustEncode(&recordv1.RecoveryLock{NodeId: id, Locked: locked, Head: locked})}
	}
	kept, recovery := point(7, "kept"), proto.CloneOf(w.Config)
	recovery.Header, recovery.Replicas, recovery.Quorum = next.Header, recovery.Replicas[:2], 2
	recovery.Recovery = &recordv1.Recovery{Height: 7, Header: kept.Header, Size: 9, Root: kept.Root,
		Locks: []*recordv1.Envelope{lock("replica-00", kept), lock("replica-01", point(7, "forked"))}}
	says(recovery, "from block 7", "removes replica replica-03", `"replica-00" last signed block 7.`,
		`"replica-01" last signed a block 7 that is not among the kept blocks`, "must stay off")
	text := w.desk.Summarise(w.t.Context(), unsigned(w.t, recovery), nil).Before("dump")
	if strings.Contains(text, "dump") {
		w.t.Errorf("a recovery's signer sees its fields:\n%s", text)
	}

	says(w.Registration(w.Gateway, 1, digest.Zero), "admits the node gateway-00", "role gateway")
	says(w.Registration(w.Gateway, 2, digest.Plain(nil)), "TLS key")
	says(&recordv1.NodeRevocation{Header: w.Header("node/gateway-00"), NodeId: "gateway-00"}, "permanently revokes")
	piece := digest.Plain([]byte("photograph"))
	says(&recordv1.EvidenceErasure{Header: w.Header(record.SubjectEvidence(piece)), Evidence: piece.Bytes(), Rule: "law",
		Organisation: "org-00", EvidenceKey: statetest.EvidenceKey("org-00").PublicKey().Bytes()}, piece.Short())
	says(w.ExpiryDraft(3), "before block 3")
	expected := wire.MustEncode(&recordv1.CanaryExpectation{Salt: piece.Bytes(), Vectors: []*recordv1.CanaryVector{
		{MeterId: "a", Counter: 1, RawDigest: piece.Bytes(), Result: statetest.Result(0, 1, 2, 3)}}})
	w.does(&recordv1.CanaryCommitment{Header: w.Header("canary/t"), CanaryId: "t", NotifiedBody: "nb",
		Commitment: state.CanaryCommitment(expected).Bytes()}, "the secret test t")
	says(&recordv1.CanaryReveal{Header: w.Header("canary/t"), CanaryId: "t", NotifiedBody: "nb", Expectation: expected,
		Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MATCH}}, "publishes")
}

func TestWordingIsInBothLanguages(t *testing.T) {
	names := func(text string) []string { return slices.Sorted(slices.Values(placeholder.FindAllString(text, -1))) }
	for key, texts := range wording() {
		english, portuguese := texts["en"], texts["pt-BR"]
		if english == "" || portuguese == "" || !slices.Equal(names(english), names(portuguese)) ||
			english == portuguese && strings.Trim(placeholder.ReplaceAllString(english, ""), ": ") != "" {
			t.Errorf("%s is %q", key, slices.Collect(maps.Values(texts)))
		}
	}
}

func TestSummaryIgnoresTheNotes(t *testing.T) {
	w, p := newWorld(t, "a"), new(page)
	b := unsigned(t, w.spacing("a", hour(9), 2_500_000))
	notes := []*batch.Note{{Before: wire.MustEncode(w.spacing("a", 0, 7_654_321)), Standing: "suspended"}}
	review, err := offline(p).Review(t.Context(), File{Batch: b, Notes: notes}, ReviewOptions{})
	if err != nil {
		t.Fatal(err)
	}
	w.contains(review.Summary, "[not known here]", "The ledger was not consulted")
	if summary := review.Summary.String(); strings.Contains(summary, "7654321") ||
		!strings.HasPrefix(p.shown[0], summary) || !strings.Contains(p.shown[0], "7654321 ->") {
		t.Errorf("want the summary first, and the note's value only in the fields:\n%s", p.shown[0])
	}
}

func TestSummaryIgnoresWhatParametersAreCalled(t *testing.T) {
	for _, name := range []string{"who", "action", "count", "changes", "issued at", "last valid day"} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "a")
			terms := w.Terms()
			terms.Module, terms.Sequence, terms.Predecessor = digest.Plain([]byte(name)), 1, digest.Zero
			terms.Schema.Parameters = []approval.Field{{Name: name, Unit: "m"}}
			w.Accept(w.SignApproval(terms, statetest.Body(), statetest.Maker()))

			m := w.Parameters("a", hour(9))
			m.Algorithm = terms.Module.Bytes()
			m.Parameters = []int64{7}
			w.says(unsigned(t, m), "changes the parameters of meter a", name+" goes from none to 7 m")
		})
	}
}

func TestSummaryClaimsNoMoreThanItKnows(t *testing.T) {
	w := newWorld(t, "a", "b", "c")
	withdrawal := unsigned(t, w.moduleStatus("withdraw", 0))
	w.contains(w.desk.Summarise(t.Context(), withdrawal, nil), "an unknown number of meters", "(number unknown)")
	w.down = true
	w.contains(w.desk.Summarise(t.Context(), withdrawal, w.basis()), "used by 3 meters", "(number unknown)")
	defer func(limit int) { maxWork = limit }(maxWork)
	w.down, maxWork = false, 2
	w.contains(w.desk.Summarise(t.Context(), withdrawal, w.basis()), "at least 2 meters", "(at least 3)")

	overtaken := unsigned(t, w.spacing("a", hour(9), 2_500_000))
	w.Accept(w.Sign(w.spacing("a", hour(8), 2_100_000), statetest.Body()))
	w.contains(w.desk.Summarise(t.Context(), overtaken, w.basis()), "[not known here]", "would not accept")
	w.contains(w.desk.Summarise(t.Context(), unsigned(t, w.status("a", "suspend", 0)), nil), "cannot tell", "after 1970")
}

func TestALargeBatchHasOneSummaryAndFewRequests(t *testing.T) {
	w := newWorld(t, "a", "b")
	w.says(unsigned(t, w.spacing("a", hour(9), 2_500_000), w.spacing("b", hour(9), 2_500_000)),
		"the parameters of 2 meters", "spacing goes from 2 m to 2.5 m")
	w.says(unsigned(t, w.spacing("a", hour(9), 2_500_000), w.spacing("b", hour(9), 2_000_000)), "on: [varies; see below]")
	var statements []any
	for i := range 10_000 {
		statements = append(statements, w.status(fmt.Sprint("m-", i), "suspend", hour(0)))
	}
	s := w.desk.Summarise(t.Context(), unsigned(t, statements...), w.basis())
	w.contains(s, "suspends 10000 meters", "(at least 500)", "effective at: 2026-01-01T00:00:00Z.")
	if len(s.Effects) != 1 || w.requests > maxWork/100 {
		t.Errorf("%d effects after %d requests", len(s.Effects), w.requests)
	}
}

func FuzzSummarise(f *testing.F) {
	n := statetest.New(f, statetest.Options{RecordVersion: 5})
	n.Approve()
	n.Register("a")
	correction := n.Correction("a", n.Store.Head().FirstIndex)
	correction.Parameters = digest.Plain(nil).Bytes()
	for _, e := range unsigned(f, n.Config, n.Terms(), n.Parameters("a", hour(1)), correction,
		n.MeterRegistration("b", statetest.Key("b")), n.Doubt("meter/a", &recordv1.CaptureSpan{FromUnixNano: 1})) {
		f.Add(e.PayloadType, e.Payload)
	}
	f.Fuzz(func(t *testing.T, payloadType string, payload []byte) {
		s := new(Desk).Summarise(t.Context(), batch.Batch{{PayloadType: payloadType, Payload: payload}}, nil)
		if len(s.Effects) != 1 || s.Effects[0].String() == "" {
			t.Errorf("no summary: %v", s)
		}
	})
}
