package state_test

import (
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// correctable is a network that knows corrections, with a meter.
func correctable(t *testing.T) (*statetest.Network, *statetest.Meter) {
	t.Helper()
	n := statetest.New(t, statetest.Options{RecordVersion: 3})
	n.Approve()
	m := n.Register("meter-1")
	return n, m
}

func meterOf(t *testing.T, n *statetest.Network, id string) *statev1.Meter {
	t.Helper()
	meter, err := state.GetMeter(n.Store, id)
	if err != nil {
		t.Fatal(err)
	}
	return meter
}

func standingNow(t *testing.T, n *statetest.Network, m *statetest.Meter) state.MeterStanding {
	t.Helper()
	return state.MeterStandingAt(meterOf(t, n, m.ID), n.NowUnix*second)
}

func (c *corrected) verified(from, until int64) {
	c.Verification = &recordv1.Verification{Certificate: "right", ValidFromUnixNano: from, ValidUntilUnixNano: until}
}

type corrected struct{ *recordv1.Correction }

func verified(n *statetest.Network, m *statetest.Meter, from, until int64) []byte {
	return n.Sign(&recordv1.MeterStatus{
		Header: n.Header("meter/" + m.ID), MeterId: m.ID, Action: recordv1.MeterAction_METER_ACTION_VERIFIED,
		Verification: &recordv1.Verification{Certificate: "wrong", ValidFromUnixNano: from, ValidUntilUnixNano: until},
	}, statetest.Body())
}

// What ended a meter by mistake is taken back, once, and from then on it measures.
func TestS4_WhatEndedAMeterIsCorrected(t *testing.T) {
	for _, action := range []recordv1.MeterAction{recordv1.MeterAction_METER_ACTION_SEAL_BROKEN,
		recordv1.MeterAction_METER_ACTION_DECOMMISSION, recordv1.MeterAction_METER_ACTION_SUSPEND} {
		n, m := correctable(t)
		effective := n.NowUnix * second
		if action == recordv1.MeterAction_METER_ACTION_SEAL_BROKEN {
			effective = 0
		}
		wrong := n.Accept(status(n, m, action, effective))
		n.NowUnix += 60
		n.Apply(n.Begin())
		refuseCapture(t, n, m.Peek(), reason.MeterNotInService)
		fix := n.Sign(n.Correction(m.ID, wrong), statetest.Body())
		n.Accept(fix)
		refuseStatement(t, n, fix, reason.Duplicate)
		if got := standingNow(t, n, m); got != state.MeterInService {
			t.Errorf("%v: after its correction the meter is %s", action, got)
		}
		n.AcceptCaptures(m.Capture())
		refuseStatement(t, n, n.Sign(n.Correction(m.ID, wrong), statetest.Body()), reason.InvalidStatement) // once
		// It can still be ended rightly, and that is another statement.
		n.Accept(status(n, m, action, effective+61*second*min(effective, 1)))
		refuseStatement(t, n, n.Sign(n.Correction(m.ID, wrong), statetest.Body()), reason.InvalidStatement)
	}
}

func TestS4_ResumptionIsCorrected(t *testing.T) {
	n, m := correctable(t)
	n.Accept(status(n, m, recordv1.MeterAction_METER_ACTION_SUSPEND, n.NowUnix*second))
	resumed := n.Accept(status(n, m, recordv1.MeterAction_METER_ACTION_RESUME, n.NowUnix*second+3650*day))
	refuseStatement(t, n, status(n, m, recordv1.MeterAction_METER_ACTION_SUSPEND, n.NowUnix*second+day),
		reason.Overlapping)
	n.Accept(n.Sign(n.Correction(m.ID, resumed), statetest.Body()))
	n.Accept(status(n, m, recordv1.MeterAction_METER_ACTION_RESUME, n.NowUnix*second+1))
	n.Accept(status(n, m, recordv1.MeterAction_METER_ACTION_SUSPEND, n.NowUnix*second+day))
}

// A certificate with a mistyped year blocks every later renewal, or leaves a gap.
func TestS4_VerificationIsCorrected(t *testing.T) {
	n, m := correctable(t)
	first := meterOf(t, n, m.ID).GetVerifications()[0]
	renewal := first.GetUntilUnixNano()
	wrong := n.Accept(verified(n, m, renewal+3650*day, renewal+4015*day))
	refuseStatement(t, n, verified(n, m, renewal, renewal+365*day), reason.Overlapping)
	fix := corrected{n.Correction(m.ID, wrong)}
	fix.verified(first.GetFromUnixNano(), renewal)
	refuseStatement(t, n, n.Sign(fix, statetest.Body()), reason.Overlapping) // it would hide the first one
	fix.verified(renewal, renewal+365*day)
	n.Accept(n.Sign(fix, statetest.Body()))
	spans := meterOf(t, n, m.ID).GetVerifications()
	if len(spans) != 2 || spans[1].GetFromUnixNano() != renewal || spans[1].GetUntilUnixNano() != renewal+365*day {
		t.Errorf("verifications after the correction: %v", spans)
	}
	// The correction may be wrong too.
	again := corrected{n.Correction(m.ID, wrong)}
	again.verified(renewal-day, renewal+300*day)
	n.Accept(n.Sign(again, statetest.Body()))
	spans = meterOf(t, n, m.ID).GetVerifications()
	if spans[0].GetUntilUnixNano() != renewal-day || spans[1].GetUntilUnixNano() != renewal+300*day {
		t.Errorf("verifications after the second correction: %v", spans)
	}
	n.Accept(verified(n, m, renewal+300*day, renewal+600*day))
	// One that should not have been made goes, and the one before it can run its full time again.
	n.Accept(n.Sign(n.Correction(m.ID, wrong), statetest.Body()))
	refuseStatement(t, n, n.Sign(n.Correction(m.ID, wrong), statetest.Body()), reason.InvalidStatement)
	registration := meterOf(t, n, m.ID).GetRegistrationIndex()
	none := n.Correction(m.ID, registration)
	none.Reason = ""
	refuseStatement(t, n, n.Sign(none, statetest.Body()), reason.InvalidStatement)
	full := corrected{n.Correction(m.ID, registration)}
	full.verified(first.GetFromUnixNano(), first.GetUntilUnixNano())
	n.Accept(n.Sign(full, statetest.Body()))
	spans = meterOf(t, n, m.ID).GetVerifications()
	if len(spans) != 2 || spans[0].GetUntilUnixNano() != first.GetUntilUnixNano() {
		t.Errorf("verifications after the first one was restored: %v", spans)
	}
}

// Parameters under which nothing was measured can go; others are followed by the right
// ones, and the correction says so.
func TestS4_ParametersAreCorrected(t *testing.T) {
	n, m := correctable(t)
	n.NowUnix += 60
	n.Apply(n.Begin())
	n.AcceptCaptures(m.Capture())
	future := n.Accept(n.Sign(n.Parameters(m.ID, n.NowUnix*second+3650*day), statetest.Body()))
	refuseStatement(t, n, n.Sign(n.Parameters(m.ID, n.NowUnix*second+1), statetest.Body()), reason.Overlapping)
	n.Accept(n.Sign(n.Correction(m.ID, future), statetest.Body()))
	next := n.Parameters(m.ID, n.NowUnix*second+1)
	next.Version = 2
	refuseStatement(t, n, n.Sign(next, statetest.Body()), reason.InvalidStatement) // that number was used
	next.Version = 3
	right := n.Accept(n.Sign(next, statetest.Body()))
	registration := meterOf(t, n, m.ID).GetRegistrationIndex()
	named := n.Correction(m.ID, registration)
	named.Parameters = record.StatementDigest(record.TypeMeterParameters, payloadOf(t, n, right)).Bytes()
	n.Accept(n.Sign(named, statetest.Body()))
	named = n.Correction(m.ID, registration)
	named.Parameters = stranger.Bytes()
	refuseStatement(t, n, n.Sign(named, statetest.Body()), reason.InvalidStatement)
	n.NowUnix += 60
	n.Apply(n.Begin())
	n.AcceptCaptures(m.Capture())
	refuseStatement(t, n, n.Sign(n.Correction(m.ID, right), statetest.Body()), reason.InvalidStatement)
}

func payloadOf(t *testing.T, n *statetest.Network, index uint64) []byte {
	t.Helper()
	r, err := record.Parse(n.Store.Leaves[index])
	if err != nil {
		t.Fatal(err)
	}
	return r.GetStatement().GetPayload()
}

func TestS4_WhatNoCorrectionTouches(t *testing.T) {
	n, m := correctable(t)
	other := n.Register("meter-2")
	broken := n.Accept(status(n, m, recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0))
	compromised := n.Accept(status(n, other, recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED, 0))
	refuseStatement(t, n, n.Sign(n.Correction(other.ID, compromised), statetest.Body()), reason.InvalidStatement)
	refuseStatement(t, n, n.Sign(n.Correction(m.ID, 0), statetest.Body()), reason.InvalidStatement)           // the configuration
	refuseStatement(t, n, n.Sign(n.Correction(other.ID, broken), statetest.Body()), reason.Malformed)         // another meter's
	refuseStatement(t, n, n.Sign(n.Correction(m.ID, broken), statetest.Root("org-00")), reason.NotAuthorised) // a stranger
	forged := n.Correction(m.ID, broken)
	forged.Corrected.Index--
	refuseStatement(t, n, n.Sign(forged, statetest.Body()), reason.InvalidStatement)
	forged = n.Correction(m.ID, broken)
	forged.Height++
	refuseStatement(t, n, n.Sign(forged, statetest.Body()), reason.UnknownBlock)

	old, m := readyUnder(t, 1)
	broken = old.Accept(status(old, m, recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0))
	refuseStatement(t, old, old.Sign(old.Correction(m.ID, broken), statetest.Body()), reason.NotCanonical)
	refuseStatement(t, old, old.Sign(old.Doubt("meter/"+m.ID), statetest.Body()), reason.NotCanonical)
}

func TestS4_Doubts(t *testing.T) {
	n, m := correctable(t)
	span := func(from, until int64) *recordv1.CaptureSpan {
		return &recordv1.CaptureSpan{FromUnixNano: from, UntilUnixNano: until}
	}
	for name, c := range map[string]struct {
		about string
		spans []*recordv1.CaptureSpan
		want  reason.Reason
	}{
		"a meter":          {"meter/" + m.ID, []*recordv1.CaptureSpan{span(1, 2), span(3, 0)}, ""},
		"a module":         {"algorithm/" + n.Algorithm.String(), []*recordv1.CaptureSpan{span(1, 0)}, ""},
		"a statement":      {"statement/" + stranger.String(), []*recordv1.CaptureSpan{span(1, 2)}, ""},
		"nothing any more": {"meter/" + m.ID, nil, ""},
		"unknown meter":    {"meter/nobody", nil, reason.UnknownMeter},
		"unknown module":   {"algorithm/" + stranger.String(), nil, reason.UnknownAlgorithm},
		"backwards":        {"meter/" + m.ID, []*recordv1.CaptureSpan{span(2, 1)}, reason.InvalidStatement},
		"open in between":  {"meter/" + m.ID, []*recordv1.CaptureSpan{span(1, 0), span(3, 4)}, reason.InvalidStatement},
		"overlapping":      {"meter/" + m.ID, []*recordv1.CaptureSpan{span(1, 5), span(4, 6)}, reason.InvalidStatement},
		"too many":         {"meter/" + m.ID, make([]*recordv1.CaptureSpan, 17), reason.InvalidStatement},
	} {
		if o := try(t, n, [][]byte{n.Sign(n.Doubt(c.about, c.spans...), statetest.Body())}, nil)[0]; o.Reason != c.want {
			t.Errorf("%s: %q (%s), want %q", name, o.Reason, o.Detail, c.want)
		}
	}
	about := "meter/" + m.ID
	n.Accept(n.Sign(n.Doubt(about, span(1, 2)), statetest.Body()))
	n.Accept(n.Sign(n.Doubt(about, span(3, 0)), statetest.Body())) // replaces the first
	doubts, err := state.GetDoubts(n.Store, about)
	if err != nil || len(doubts.GetSpans()) != 1 || doubts.GetSpans()[0].GetFromUnixNano() != 3 ||
		doubts.GetLast().GetSequence() != 2 {
		t.Errorf("doubts about %s: %v, %v", about, doubts, err)
	}
	n.AcceptCaptures(m.Capture()) // a doubt decides nothing
}

// A key that was reported compromised while a broken seal barred the meter stays so when
// the seal's statement is corrected.
func TestS4_ACompromisedKeyOutlivesACorrectedSeal(t *testing.T) {
	n, m := correctable(t)
	broken := n.Accept(status(n, m, recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0))
	n.Accept(status(n, m, recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED, 0))
	refuseStatement(t, n, status(n, m, recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED, 0), reason.InvalidStatement)
	n.Accept(n.Sign(n.Correction(m.ID, broken), statetest.Body()))
	if got := standingNow(t, n, m); got != state.MeterBarred {
		t.Errorf("the meter is %s", got)
	}
	old, m := readyUnder(t, 1) // under record version 1 a barred meter takes no second bar
	old.Accept(status(old, m, recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0))
	refuseStatement(t, old, status(old, m, recordv1.MeterAction_METER_ACTION_KEY_COMPROMISED, 0), reason.InvalidStatement)
}

// A follower has no old blocks: it takes a correction whose proof leads to one, as the
// replicas did.
func TestFollowersTakeCorrectionsWithOldProofs(t *testing.T) {
	n, m := correctable(t)
	broken := n.Accept(status(n, m, recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0))
	fix := n.Correction(m.ID, broken)
	for range 3 {
		n.Apply(n.Begin())
	}
	before := n.Store.Clone()
	n.Accept(n.Sign(fix, statetest.Body()))
	head := n.Store.Head()
	var leaves []state.Leaf
	for _, leaf := range n.Store.BlockLeaves(head.Height) {
		leaves = append(leaves, state.Leaf{Record: leaf})
	}
	sealed, err := state.ReplayAdministrative(forgetful{before}, before.Head(), state.Options{}, leaves)
	if err != nil {
		t.Fatal(err)
	}
	if ref := before.Apply(sealed); ref.Header != head.Header {
		t.Errorf("the follower makes the block %s, the replicas %s", ref.Header, head.Header)
	}
}

// Who gets new keys still corrects its own statements, and nobody else does: from record
// version 4 on, also where the configuration that raised the version named the old keys.
func TestS4_OwnStatementsAreCorrectedUnderNewKeys(t *testing.T) {
	for _, c := range []struct {
		founded, raised uint32
		others          reason.Reason // of the correction by another body
	}{{3, 3, ""}, {4, 4, reason.NotAuthorised}, {3, 4, reason.NotAuthorised}} {
		e := newExamined(t, c.founded)
		wrong := e.Accept(e.Sign(&recordv1.MeterStatus{Header: e.Header("meter/m-1"), MeterId: "m-1",
			Action: recordv1.MeterAction_METER_ACTION_SEAL_BROKEN}, e.nb))
		if c.raised > c.founded {
			config := nextConfig(e.Network)
			config.RecordVersion = c.raised
			e.Accept(signConfig(e.Network, config))
		}
		renewed := statetest.Key("body/nb/2")
		config := nextConfig(e.Network)
		config.NotifiedBodies[0].Keys = [][]byte{statetest.Tagged(signature.Ed25519, renewed)}
		e.Accept(signConfig(e.Network, config, renewed))
		if o := try(t, e.Network, [][]byte{e.Sign(e.Correction("m-1", wrong), e.nc)}, nil)[0]; o.Reason != c.others {
			t.Errorf("version %d, then %d, another body: %q (%s), want %q", c.founded, c.raised, o.Reason, o.Detail, c.others)
		}
		e.Accept(e.Sign(e.Correction("m-1", wrong), renewed))
	}
}
