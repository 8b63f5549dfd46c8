package state_test

import (
	"crypto"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// equal compares two values by their text.
func equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func errOf[T any](_ T, err error) error { return err }

// wantError checks that an error contains a text.
func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("got the error %v, want %q", err, text)
	}
}

func TestQueriesOfAnEmptyLedger(t *testing.T) {
	empty := statetest.NewStore()
	equal(t, "the version", state.CheckVersion(empty), nil)
	equal(t, "the configuration", must(state.CertifiedConfig(empty, 1)), nil)
	equal(t, "an instrument", must(state.Instrument(empty, stranger)), "")
	equal(t, "the first counter", state.FirstCounter(nil), 0)
	equal(t, "terms", reason.Of(errOf(state.GetTerms(empty, stranger))), reason.UnknownAlgorithm)
	equal(t, "a digest of writes", reason.Of(errOf(state.WritesDigest(empty, 0))), reason.UnsupportedVersion)
	equal(t, "version 0", reason.Of(state.CheckRecordVersion(0)), reason.UnsupportedVersion)
	wantError(t, errOf(state.QuorumAt(empty, 0)), "no configuration")
	wantError(t, errOf(state.ActiveNode(empty, "n")), "no configuration")
	wantError(t, errOf(state.BeginEmpty(empty, state.BlockRef{}, state.Options{})), "no configuration")
	wantError(t, errOf(state.OpenRegister(nil, make([]byte, 31))), "only 31 bytes")
	wantError(t, errOf(state.OpenRegister(nil, make([]byte, 32))), "malformed")
}

func TestQueriesFollowTheStatements(t *testing.T) {
	n, _ := measuring(t, 6)
	equal(t, "the instrument", must(state.Instrument(n.Store, n.Algorithm)), "test")
	equal(t, "the terms", must(state.GetTerms(n.Store, n.Algorithm)).ModuleName, "test")
	n.Accept(algorithmStatus(n, recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW, 0))
	equal(t, "withdrawn terms", reason.Of(errOf(state.GetTerms(n.Store, n.Algorithm))), reason.AlgorithmNotInForce)

	equal(t, "the founding configuration", must(state.CertifiedConfig(n.Store, 0)).Message.GetName(), "test.lacre")
	for i, audience := range []recordv1.Audience{recordv1.Audience_AUDIENCE_EVERYBODY,
		recordv1.Audience_AUDIENCE_CONCERNED} {
		c := nextConfig(n)
		c.Visibility = []*recordv1.Visibility{{Instrument: "test", Audience: audience}}
		index := n.Accept(signConfig(n, c))
		equal(t, "restricted before", must(state.CertifiedConfig(n.Store, index)).Restricted(), false)
		equal(t, "restricted after", must(state.CertifiedConfig(n.Store, index+1)).Restricted(), i == 1)
	}
}

func TestOnlyWellFormedSubjectsHaveAChain(t *testing.T) {
	wellFormed := func(subject string) bool { return errOf(state.LastStatement(statetest.NewStore(), subject)) == nil }
	for _, kind := range []string{"node", "meter", "correction", "table", "canary", "surveillance", "algorithm",
		"evidence", "doubt/meter", "doubt/algorithm", "doubt/statement", "responsibility/meter", "responsibility/table",
		"responsibility/body", "responsibility/algorithm"} {
		equal(t, kind, wellFormed(kind+"/"+stranger.String()), true)
		equal(t, kind+" with a bad id", wellFormed(kind+"/?"), false)
	}
	for _, kind := range []string{"other", "other/meter", "doubt/table", "responsibility/statement"} {
		equal(t, kind, wellFormed(kind+"/"+stranger.String()), false)
	}
}

func TestADraftGetsTheLedgersDecision(t *testing.T) {
	n, m := measuring(t, 6)
	now := n.NowUnix * statetest.Second
	withTLS := n.MeterRegistration("new", spareKey)
	withTLS.TlsSpki = statetest.SPKI(n.Gateway.ID).Bytes()
	chain := must(state.GetMeterChain(n.Store, m.ID))
	for i, c := range []struct {
		draft  proto.Message
		ranges int
	}{
		{n.MeterRegistration("new", spareKey), 3}, {n.MeterRegistration("new", m.Key), 3}, {withTLS, 4},
		{n.Parameters(m.ID, now+1), 2}, {n.Parameters(m.ID, chain.GetNewestCapturedAtUnixNano()), 2},
		{n.BrokenSeal(m.ID, 0), 2}, {n.BrokenSeal("unknown", 0), 2}, {n.Reverification(m.ID, nil), 2},
		{n.Doubt(record.SubjectMeter(m.ID)), 0},
	} {
		want := try(t, n, [][]byte{n.Sign(c.draft, theBody...)}, nil)[0].Reason
		equal(t, fmt.Sprint("draft ", i), reason.Of(state.CheckMeterDraft(n.Store, c.draft, chain, now)), want)
		equal(t, fmt.Sprint("the ranges of draft ", i), len(state.MeterDraftRanges(c.draft)), c.ranges)
	}
	correction := n.Correction(m.ID, meterOf(t, n, m.ID).GetStatements()[0])
	correction.Height = 0
	equal(t, "a follower's draft", state.CheckMeterDraft(blockless{n.Store}, correction, nil, now), nil)
	wantError(t, state.CheckMeterDraft(blockless{n.Store}, correction, chain, now), "missing below head")
	wantError(t, state.CheckMeterDraft(n.Store, correction, nil, now), "not proven")

	n.Accept(configOfBodies(n, 6, "pair", "third"))
	suspension := suspensionOf(n, m.ID, now)
	equal(t, "without a body", reason.Of(state.CheckMeterDraft(n.Store, suspension, nil, now)), reason.NotAuthorised)
	n.Accept(permission(n, "market", "market"))
	equal(t, "with an authority", state.CheckMeterDraft(n.Store, suspension, nil, now), nil)
}

func TestRootKeysSubstituteOnlyToLiftADoubt(t *testing.T) {
	n, m := measuring(t, 6)
	n.GiveEvidenceKey("org-00")
	config := must(state.GetConfig(n.Store))
	until := func(end int64, signers ...crypto.Signer) []byte {
		return n.Sign(n.Doubt(record.SubjectMeter(m.ID), &recordv1.CaptureSpan{FromUnixNano: 1, UntilUnixNano: end}),
			signers...)
	}
	n.Accept(until(20, theBody...))
	for end, want := range map[int64]int{19: 1, 20: 0, 21: 0} {
		e := envelopeOf(t, until(end, theBody...))
		equal(t, fmt.Sprint("until ", end), len(must(state.Substitutes(n.Store, config, e))), want)
		equal(t, "offline", len(must(state.Substitutes(nil, config, e))), 1)
	}
	for i := range theRoots {
		p := must(state.PartiesIn(n.Store, envelopeOf(t, until(19, theRoots[:i+1]...))))[0]
		equal(t, "signed and missing", []int{p.Signed, p.Missing}, []int{i + 1, 2 - i})
	}
	mixed := try(t, n, [][]byte{until(19, theRoots[0], statetest.Body())}, nil)[0]
	wantError(t, errors.New(mixed.Detail), "notified body")
}

func TestMeterAfterRefusesAMisplacedStatement(t *testing.T) {
	n, m := measuring(t, 6)
	meter := meterOf(t, n, m.ID)
	after := func(old *statev1.Meter, leaf []byte) reason.Reason {
		return reason.Of(errOf(state.MeterAfter(old, envelopeOf(t, leaf), 99)))
	}
	skipping := n.BrokenSeal(m.ID, 0)
	skipping.Header.Sequence++
	forked := n.BrokenSeal(m.ID, 0)
	forked.Header.Predecessor[0]++
	for statement, want := range map[proto.Message]reason.Reason{
		skipping: reason.OutOfSequence, forked: reason.OutOfSequence, n.MeterRegistration(m.ID, m.Key): reason.WrongPlace,
		&recordv1.NodeRevocation{Header: n.Header(record.SubjectMeter(m.ID))}: reason.WrongPlace,
	} {
		equal(t, fmt.Sprint(statement), after(meter, n.Sign(statement, theBody...)), want)
	}
	equal(t, "no registration", after(nil, n.Sign(n.BrokenSeal("new", 0), theBody...)), reason.WrongPlace)
	equal(t, "an approval", after(nil, n.SignApproval(n.Terms(), theBody...)), reason.Malformed)
}

// blockless is a view that has lost its blocks.
type blockless struct{ *statetest.Store }

func (blockless) Block(uint64) (state.BlockRef, bool, error) { return state.BlockRef{}, false, nil }

func TestAMissingBlockStopsTheTransition(t *testing.T) {
	n, m := measuring(t, 6)
	n.KeepRawVectors(1)
	head := n.Store.Head()
	view := &struct{ state.View }{blockless{n.Store}}
	begin := func() (*state.Block, error) {
		return state.Begin(view, head, state.Options{}, head.Height, n.Certificate(head.Height))
	}
	const missing = "missing below head"
	wantError(t, errOf(begin()), missing)
	for _, leaf := range [][]byte{m.Heartbeat(), n.Expiry(1, three...),
		n.Sign(n.Correction(m.ID, meterOf(t, n, m.ID).GetStatements()[0]), theBody...)} {
		view.View = n.Store
		b := must(begin())
		view.View = blockless{n.Store}
		wantError(t, errOf(b.Submit(statetest.Parse([][]byte{leaf}, nil))), missing)
	}
	recovery := statetest.Parse([][]byte{signRecovery(n, recoveryOf(n, 1, lockOf(n, 0)))}, nil)
	wantError(t, errOf(must(state.BeginRecovery(view, head, state.Options{})).Submit(recovery)), missing)
	follower := must(state.BeginRecovery(view, head, state.Options{Administrative: true}))
	equal(t, "a follower's decision", decision(must(follower.Submit(recovery))[0]), "accepted")
}

func TestAQuorumCountsEachReplicaOnce(t *testing.T) {
	n, _ := ready(t)
	height := n.Store.Head().Height
	quorum := must(state.QuorumAt(n.Store, height))
	c := must(tlog.ParseCertificate(n.Certificate(height)))
	twice := slices.Concat(c.Cosignatures, c.Cosignatures)
	equal(t, "the certificate", must(quorum.Assemble(c.Checkpoint, c.Log, twice)).Text(), c.Text())
	c.Cosignatures[2] = c.Cosignatures[0]
	_, tooFew := errors.AsType[*tlog.PolicyError](errOf(quorum.Assemble(c.Checkpoint, c.Log, c.Cosignatures)))
	equal(t, "too few", tooFew, true)
	wantError(t, quorum.Check(yes{}, c), "cosigned twice")
	c.Checkpoint.Origin += "0"
	wantError(t, quorum.Check(yes{}, c), "the ledger's origin")
}

func TestASnapshotHasTheOpenPagesAndRebuildsTheRegister(t *testing.T) {
	n := statetest.New(t, statetest.Options{RecordVersion: 6})
	n.Approve()
	// Page 0 is closed, a gap reaches from page 1 to page 3, page 4 is closed, and page 5 has the newest counter.
	const size = state.CountersPerPage
	m := n.Register("m-1")
	n.Verifier = yes{}
	for _, run := range [][2]uint64{{1, size}, {4 * size, 5 * size}} {
		var captures []*statetest.Capture
		for counter := run[0]; counter <= run[1]; counter++ {
			captures = append(captures, m.Capture(func(h *sample.Header) { h.Counter = counter }))
		}
		for chunk := range slices.Chunk(captures, record.MaxClaims) {
			n.AcceptCaptures(chunk...)
		}
	}
	height := n.Store.Head().Height
	copied := statetest.NewStore()
	equal(t, "the scan", state.ScanSnapshot(n.Store, func(key, value []byte) error {
		equal(t, "a repeated or empty value", copied.Values[string(key)] != nil || value == nil, false)
		copied.Values[string(key)] = value
		return nil
	}), nil)
	for page, want := range []string{"false true", "true false", "false false", "false false", "false true",
		"true false"} {
		key := state.PageKey("m-1", uint64(page)*size)
		equal(t, fmt.Sprint("page ", page, " is copied, omitted"),
			fmt.Sprint(copied.Values[key] != nil, must(state.OmittedFromSnapshot(copied, []byte(key), height))), want)
	}
	var omittedRoots uint64
	for key := range n.Store.Values {
		if !strings.HasPrefix(key, state.PrefixPage) {
			equal(t, key, copied.Values[key] != nil, key < state.PrefixTree)
			if must(state.OmittedFromSnapshot(copied, []byte(key), height)) {
				omittedRoots++
			}
		}
	}
	equal(t, "omitted roots", omittedRoots, height)
	for failing := range copied.Values {
		equal(t, "a failed visit", state.ScanSnapshot(n.Store, func(key, _ []byte) error {
			return map[string]error{failing: errDisk}[string(key)]
		}), errDisk)
	}

	var builder state.RegisterBuilder
	values := copied.Writes()
	must(builder.Add(copied, values))
	header := headerAt(t, n.Store, height)
	must(builder.Finish(header, must(state.WritesDigest(n.Store, height))))
	wantError(t, errOf(builder.Finish(header, digest.Zero)), "the register gives")
	meter := state.Write{Key: []byte(state.MeterKey("m-1")), Value: []byte{1}}
	wantError(t, errOf(new(state.RegisterBuilder).Add(copied, []state.Write{meter, meter})), "out of order")
}

func TestKeysAtTheEdges(t *testing.T) {
	equal(t, "a prefix that ends in 0xff", state.WithPrefix("a\xff").Until, "b")
	for _, key := range []string{"", state.PrefixPage, state.PrefixPage + "m-1/12345678", "??m-1\x0012345678"} {
		_, _, ok := state.SplitPageKey([]byte(key))
		equal(t, fmt.Sprintf("%q is a page", key), ok, false)
	}
	equal(t, "an unknown table is nil", must(state.GetTable(statetest.NewStore(), "br")) == nil, true)
}

func TestAFirstHeartbeatIsSignedByTheFirstKey(t *testing.T) {
	n, _ := measuring(t, 6)
	registration := n.MeterRegistration("new", spareKey)
	registration.FirstCounter = 10
	n.Accept(n.Sign(registration, theBody...))
	n.Accept((&statetest.Meter{Network: n, ID: "new", Key: spareKey}).Heartbeat())
}

func TestAVerdictNeedsItsOwnSignalAndProof(t *testing.T) {
	c := newProvenCanary(t)
	for i := range 3 { // the second has the proof of a gap that was given up
		for j, proof := range [][]byte{c.proofs[1], append(slices.Clone(c.proofs[i]), 0)} {
			proofs := slices.Clone(c.proofs)
			proofs[i] = proof
			o, _ := c.offer(t, c.verdicts, proofs)
			equal(t, fmt.Sprint("vector ", i, " with proof ", j, " stays open"), o.Open != nil, i != 1 || j != 0)
		}
	}

	n, m := measuring(t, 6)
	for _, early := range []bool{false, true} {
		c := &canary{Network: n.Clone(t), expectation: &recordv1.CanaryExpectation{Salt: make([]byte, 32)}}
		capture := m.Peek()
		c.expectation.Vectors = []*recordv1.CanaryVector{{MeterId: m.ID, Counter: m.Counter, RawDigest: stranger.Bytes(),
			Result: n.Batch(capture).Claims[0].Result}}
		steps := []func(){func() { c.Accept(c.Sign(c.commitment(), theBody...)) }, func() { c.AcceptCaptures(capture) }}
		if early {
			slices.Reverse(steps)
		}
		steps[0]()
		steps[1]()
		reveal := c.reveal()
		reveal.Verdicts = []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH}
		o := c.Submit([][]byte{c.Sign(reveal, theBody...)}, nil)[0]
		equal(t, fmt.Sprint("a mismatch, measured before the commitment: ", early), o.Accepted, !early)
	}
}

func TestAFollowerRefusesAStatementThatTheLedgerWouldRefuse(t *testing.T) {
	n, m := measuring(t, 6)
	before := n.Store.Clone()
	status := n.BrokenSeal(m.ID, 0)
	index := n.Accept(n.Sign(status, theBody...))
	leaves := []state.Leaf{{Record: n.Sign(status, spareKey)}, {Record: n.Store.Leaves[index+1]}}
	wantError(t, errOf(state.ReplayAdministrative(before, before.Head(), state.Options{}, leaves)), "NOT_AUTHORISED")
}
