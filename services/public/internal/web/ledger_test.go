package web

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

func (s *standing) states() string {
	var list []string
	for _, r := range s.Replicas {
		list = append(list, r.State)
	}
	return strings.Join(list, ", ")
}

func TestSameLedgerEverywhere(t *testing.T) {
	s := newSite(t, nil)
	got := get[standing](s, "/api/ledger")
	if got.Verdict != same || got.states() != "same, same, same, same" || got.Ordering != notation.Raft {
		t.Errorf("verdict %s, replicas %s, ordered by %v", got.Verdict, got.states(), got.Ordering)
	}
	if len(got.Cosigners) != int(got.Quorum) || got.Replicas[0].Cosigners != int(got.Quorum) {
		t.Errorf("%d cosigners, replica says %d; the quorum is %d", len(got.Cosigners), got.Replicas[0].Cosigners,
			got.Quorum)
	}
}

// Replicas are at different blocks all the time: each proves that it only added records.
func TestReplicasAtDifferentBlocksAgree(t *testing.T) {
	behind := newLedger(t)
	s := newSite(t, map[int]*ledgertest.Ledger{2: behind})
	s.ledger.Do(func(n *statetest.Network) { n.Register("m-1"); n.Register("m-2") })
	if got := get[standing](s, "/api/ledger"); got.Verdict != same {
		t.Errorf("verdict %s, replicas %s", got.Verdict, got.states())
	} else if got.Replicas[2].TreeSize == got.Replicas[0].TreeSize {
		t.Error("all replicas are at one block: the test shows nothing")
	}
}

// lie gives the certificate another root. The liar has no quorum that signs it.
func lie(c *ledgerv1.GetCheckpointResponse) error {
	certificate, err := tlog.ParseCertificate(c.GetCertificate())
	if err != nil {
		return err
	}
	certificate.Checkpoint.Root = digest.Plain([]byte("another ledger"))
	c.Certificate = certificate.Text()
	return nil
}

// One replica says that the ledger has another root; or all say so, and agree, and no quorum signed it.
func TestLyingReplicaShowsAsSuch(t *testing.T) {
	for want, liars := range map[string][]int{
		"same, different, same, same":                {1},
		"different, different, different, different": {0, 1, 2, 3},
	} {
		s := newSite(t, nil, func(i int, r *ledgertest.Replica) {
			if slices.Contains(liars, i) {
				r.OnCheckpoint = lie
			}
		})
		if got := get[standing](s, "/api/ledger"); got.Verdict != different || got.states() != want {
			t.Errorf("verdict %s, replicas %s, want %s", got.Verdict, got.states(), want)
		}
	}
}

// Even where a quorum signed both, a ledger that does not continue the others' is found; whether it is shorter or
// longer.
func TestForkShows(t *testing.T) {
	for name, meters := range map[string][]string{"shorter": {"x"}, "longer": {"x", "y", "z"}} {
		t.Run(name, func(t *testing.T) {
			fork := newLedger(t)
			s := newSite(t, map[int]*ledgertest.Ledger{3: fork})
			s.ledger.Do(func(n *statetest.Network) { n.Register("m-1"); n.Register("m-2") })
			fork.Do(func(n *statetest.Network) {
				for _, meter := range meters {
					n.Register(meter)
				}
			})
			got := get[standing](s, "/api/ledger")
			if got.Verdict != different || got.states() != "same, same, same, different" {
				t.Errorf("verdict %s, replicas %s", got.Verdict, got.states())
			}
		})
	}
}

func TestSilentReplicaIsNoAlarm(t *testing.T) {
	s := newSite(t, nil)
	s.replicas[0].Stop() // which was asked first
	if got := get[standing](s, "/api/ledger"); got.Verdict != silent || got.states() != "silent, same, same, same" {
		t.Errorf("verdict %s, replicas %s", got.Verdict, got.states())
	}
	if got := get[securityEvents](s, "/api/events"); got.Total != 0 {
		t.Errorf("another replica tells %d events", got.Total)
	}
}

func TestAgreementNeedsAQuorumOfProvenReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		answering       []int // the replica that answers at the address of each configured one
		verdict, states string
	}{
		"one":                    {[]int{0}, "unknown", "same, silent, silent, silent"},
		"two":                    {[]int{0, 1}, "unknown", "same, same, silent, silent"},
		"a quorum":               {[]int{0, 1, 2}, same, "same, same, same, silent"},
		"one at every address":   {[]int{0, 0, 0, 0}, "unknown", "same, silent, silent, silent"},
		"at exchanged addresses": {[]int{1, 0, 3, 2}, same, "same, same, same, same"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, nil)
			var nodes []statetest.Replica
			s.ledger.Do(func(n *statetest.Network) { nodes = n.Replicas })
			var endpoints []follower.Endpoint
			for configured, answering := range c.answering {
				server := s.ledger.Serve(t, nodes[answering].ID)
				endpoints = append(endpoints,
					follower.Endpoint{Address: server.Address, SPKI: s.replicas[configured].SPKI})
			}
			if err := s.Server.ledger.SetReplicas(endpoints); err != nil {
				t.Fatal(err)
			}
			got := get[standing](s, "/api/ledger")
			if got.Verdict != c.verdict || strings.ReplaceAll(got.states(), notAsked, silent) != c.states {
				t.Errorf("verdict %s, replicas %s; want %s, %s", got.Verdict, got.states(), c.verdict, c.states)
			}
		})
	}
}

func TestReplicaThatStopsBeforeItsProofIsSilent(t *testing.T) {
	s := newSite(t, map[int]*ledgertest.Ledger{3: newLedger(t)})
	s.ledger.Do(func(n *statetest.Network) { n.Register("m-1") })
	shown := s.checkpoints(t.Context())
	s.replicas[1].Stop()
	s.replicas[2].Stop()
	s.Server.compare(t.Context(), shown)
	got := standing{Replicas: make([]replicaStanding, len(shown))}
	for i, c := range shown {
		c.describe(&got.Replicas[i])
	}
	if got.states() != "same, silent, silent, same" {
		t.Errorf("replicas %s", got.states())
	}
}

func TestAReplicaThatIsBehindIsPassedOver(t *testing.T) {
	s := newSite(t, map[int]*ledgertest.Ledger{0: newLedger(t)})
	s.ledger.Do(func(n *statetest.Network) { n.Register("m-1") })
	err := s.Server.ask(t.Context(), func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
		status, err := replica.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
		if got, want := status.GetCertifiedHeight(), s.ledger.Height(); got != want {
			t.Errorf("the site asked a replica at block %d, want %d", got, want)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Whoever reports can write what they like; it arrives as text, whole.
func TestHostileTextStaysText(t *testing.T) {
	const detail = "<script>alert(1)</script> \u202egnihton\u202c </pre> ' \" &amp; {}"
	s := newSite(t, nil)
	s.ledger.Do(func(n *statetest.Network) {
		reporter := n.Endorsers[0]
		leaf, err := record.SignEvent(reporter.Key, signature.Ed25519, &recordv1.EventReport{NetworkId: n.ID.Bytes(),
			Reporter: reporter.ID, Kind: recordv1.EventKind_EVENT_KIND_REFUSED_INSTALLATION,
			Subject: record.SubjectAlgorithm(digest.Plain([]byte("module"))), Detail: detail})
		if err != nil {
			t.Fatal(err)
		}
		n.Accept(leaf)
	})
	response := s.ask("/api/events")
	if kind := response.Header.Get("Content-Type"); kind != "application/json" {
		t.Errorf("the answer is %s", kind)
	}
	got := get[securityEvents](s, "/api/events")
	if len(got.Newest) != 1 || got.Newest[0].Detail != detail || got.Newest[0].Kind != "REFUSED_INSTALLATION" {
		t.Errorf("events: %+v", got)
	}
}

func TestCanaryIsOpenUntilItIsRevealed(t *testing.T) {
	s := newSite(t, nil)
	s.ledger.Do(func(n *statetest.Network) {
		commitment := state.CanaryCommitment([]byte("secret"))
		n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(record.SubjectCanary("test-1")), CanaryId: "test-1",
			NotifiedBody: "nb", Commitment: commitment[:]}, statetest.Body()))
	})
	if _, err := s.Server.ledger.Wait(t.Context(), s.ledger.Height()); err != nil {
		t.Fatal(err)
	}
	got := get[struct{ Canaries []canary }](s, "/api/canaries")
	if len(got.Canaries) != 1 || got.Canaries[0].ID != "test-1" || got.Canaries[0].NotifiedBody != "nb" ||
		got.Canaries[0].State != "open" && got.Canaries[0].State != "overdue" { // statetest's clock stands still
		t.Errorf("canaries: %+v", got.Canaries)
	}
}

func TestCanaryOutcomes(t *testing.T) {
	match, wrong := recordv1.CanaryVerdict_CANARY_VERDICT_MATCH, recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH
	for want, verdicts := range map[string][]recordv1.CanaryVerdict{"match": {match, match}, "mismatch": {match, wrong}} {
		if got := revealed(t, verdicts...); got.State != want || got.Vectors != 2 {
			t.Errorf("%v: %+v", verdicts, got)
		}
	}
}

// revealed is what the page is told of a test with these verdicts.
func revealed(t *testing.T, verdicts ...recordv1.CanaryVerdict) canary {
	t.Helper()
	reveal := &recordv1.CanaryReveal{Header: &recordv1.StatementHeader{IssuedAtUnixNano: 1}, Verdicts: verdicts}
	payload, err := wire.Encode(reveal)
	if err != nil {
		t.Fatal(err)
	}
	statement := &recordv1.Envelope{PayloadType: record.TypeCanaryReveal, Payload: payload}
	return describeCanary("test-1", &statev1.Canary{}, statement, time.Now())
}
