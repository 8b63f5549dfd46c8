package web

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// followed is a ledger with the statements on its meter road-1 and on that meter's module.
type followed struct {
	ledger            *follower.Snapshot
	module            digest.Digest
	onMeter, onModule []receipt.Stated
}

func follow(t *testing.T, l *ledgertest.Ledger) followed {
	t.Helper()
	var id digest.Digest
	l.Do(func(n *statetest.Network) { id = n.ID })
	chain, index := follower.NewChain(id), uint64(0)
	var onMeter, onModule []receipt.Stated
	for height := range l.Height() + 1 {
		block := l.Block(height)
		leaves, err := blocks.Leaves(block)
		if err == nil {
			err = chain.Add(height, leaves, block.GetCertificate())
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, leaf := range block.GetLeaves() {
			if r, err := record.Parse(leaf.GetRecord()); err == nil && r.GetStatement() != nil {
				st := receipt.Stated{Index: index, BlockTimeUnixNano: chain.Newest().Head().BlockTimeUnixNano,
					Envelope: record.ToEnvelope(r.GetStatement())}
				if subject, _ := state.SubjectOf(st.Envelope); strings.HasSuffix(subject, "/road-1") {
					onMeter = append(onMeter, st)
				} else if strings.Contains(subject, "algorithm/") {
					onModule = append(onModule, st)
				}
			}
			index++
		}
	}
	m, err := registerOf(chain.Certified()).find("road-1")
	if err != nil {
		t.Fatal(err)
	}
	return followed{chain.Certified(), m.parameters.Algorithm, onMeter, onModule}
}

func TestPeriodsFollowTheTimeOfDay(t *testing.T) {
	const hour = int64(time.Hour)
	status := func(n *statetest.Network, action recordv1.MeterAction, at int64) {
		n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter("road-1")), MeterId: "road-1",
			Action: action, EffectiveAtUnixNano: at}, statetest.Body()))
	}
	for name, c := range map[string]struct {
		state func(n *statetest.Network, start int64) // three hours after start
		want  []string                                // for the six hours from start
	}{
		"nothing": {func(*statetest.Network, int64) {}, []string{"unchallenged"}},
		"broken seal": {func(n *statetest.Network, _ int64) {
			status(n, recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, 0)
		}, []string{"contested", "barred"}},
		"seal intact an hour later": {func(n *statetest.Network, start int64) {
			status(n, recordv1.MeterAction_METER_ACTION_SEAL_BROKEN, start+hour)
		}, []string{"unchallenged", "contested", "barred"}},
		"backdated suspension": {func(n *statetest.Network, start int64) {
			status(n, recordv1.MeterAction_METER_ACTION_SUSPEND, start+hour)
		}, []string{"unchallenged", "contested", "suspended"}},
		"doubt about one hour": {func(n *statetest.Network, start int64) {
			n.Accept(n.Sign(n.Doubt(record.SubjectMeter("road-1"),
				&recordv1.CaptureSpan{FromUnixNano: start + hour, UntilUnixNano: start + 2*hour}), statetest.Body()))
		}, []string{"unchallenged", "contested", "unchallenged"}},
	} {
		l, start := ledgertest.New(t, statetest.Options{RecordVersion: 5}), int64(0)
		l.Do(func(n *statetest.Network) {
			n.Approve()
			n.Register("road-1")
			start = (n.NowUnix + 60) * statetest.Second
			n.NowUnix += 3 * 60 * 60
			c.state(n, start)
		})
		f := follow(t, l)
		index, err := objections.Of(f.onMeter, f.onModule)
		if err != nil {
			t.Fatal(err)
		}
		periods, err := index.Periods("road-1", receipt.Span{From: start, Until: start + 6*hour},
			f.ledger.Head().BlockTimeUnixNano)
		var got []string
		for _, p := range periods {
			if got = append(got, string(p.Standing)); p.Assessment != nil {
				got[len(got)-1] = string(p.Assessment.Outcome)
			}
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, c.want)
		}
	}
}

func TestAReplicaCannotOmitAStatementOnAModule(t *testing.T) {
	l := ledgertest.New(t, statetest.Options{RecordVersion: 3})
	l.Do(func(n *statetest.Network) {
		n.Approve()
		n.Register("road-1")
	})
	module := follow(t, l).module
	l.Do(func(n *statetest.Network) {
		subject := record.SubjectAlgorithm(module)
		n.Accept(n.Sign(n.Doubt(subject, &recordv1.CaptureSpan{FromUnixNano: 1}), statetest.Body()))
		n.Accept(n.Sign(&recordv1.AlgorithmStatus{Header: n.Header(subject), Algorithm: module[:],
			Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW}, statetest.Body()))
	})
	a := follow(t, l)
	list := a.onModule
	if known, err := wholeModule(a.ledger, module, list); err != nil || len(known) != 3 {
		t.Fatalf("got %d statements, %v; want 3", len(known), err)
	}
	for i := range list {
		_, err := wholeModule(a.ledger, module, slices.Delete(slices.Clone(list), i, i+1))
		if reason.Of(err) != reason.DataLoss {
			t.Errorf("without statement %d: %v", i, err)
		}
	}
}

func TestSpansAreBounded(t *testing.T) {
	for until, ok := range map[string]bool{
		"2026-10-26T00:00:00+01:00": true, "2026-10-28T00:00:00Z": false, "2026-10-24T00:00:00Z": false, "": false,
	} {
		_, _, err := parseSpan(url.Values{"from": {"2026-10-25T00:00:00+02:00"}, "until": {until}}, time.Now())
		if (err == nil) != ok {
			t.Errorf("until %q: %v", until, err)
		}
	}
}
