package web

// This file tests the site against bad sources. TestComparisonSkipsReplicasThatLagOrHideACanary does so for the
// comparison with today's ledger.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// datedPaths are the paths whose JSON describes the ledger's present state.
var datedPaths = []string{"/api/meters", "/api/meters/m-1", "/api/sites", "/api/events", "/api/canaries"}

type datedAnswer struct {
	AsOf string `json:"as_of"`
}

// wantDated checks the date that the site states, in the JSON and in the header that the pages read.
func (s *bench) wantDated(unix int64) {
	s.t.Helper()
	want := unixText(uint64(unix))
	for _, path := range datedPaths {
		if got := get[datedAnswer](s, path).AsOf; got != want {
			s.t.Errorf("%s: as of %q, want %s", path, got, want)
		}
		if got := s.ask(path).Header.Get("Lacre-As-Of"); got != want {
			s.t.Errorf("%s: the header has %q, want %s", path, got, want)
		}
	}
}

// registeredLedger returns a ledger with the meter m-1.
func registeredLedger(t *testing.T) (l *ledgertest.Ledger, m *statetest.Meter) {
	l = ledgerUnder(t, state.RecordVersion)
	l.Do(func(n *statetest.Network) { m = n.Register("m-1") })
	return l, m
}

// advance moves a ledger's clock, which renews its certificate, and returns the new time.
func advance(l *ledgertest.Ledger, seconds int64) (unix int64) {
	l.Do(func(n *statetest.Network) {
		n.NowUnix += seconds
		unix = n.NowUnix
	})
	return unix
}

// settle waits until the site has reached the newest block of the common ledger.
func (s *bench) settle() {
	s.t.Helper()
	if _, err := s.Server.ledger.Wait(s.t.Context(), s.ledger.Height()); err != nil {
		s.t.Fatal(err)
	}
}

func TestWithoutAQuorumTheSiteAnswersAsOfTheLastCertificate(t *testing.T) {
	l, _ := registeredLedger(t)
	l.Do(func(n *statetest.Network) {
		n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(record.SubjectCanary("c-1")), CanaryId: "c-1",
			NotifiedBody: "nb", Commitment: bytes.Repeat([]byte{1}, 32)}, statetest.Body()))
	})
	last := advance(l, 3600)
	s := siteOf(t, l, nil)
	s.wantDated(last)
	got := get[struct{ Canaries []canary }](s, "/api/canaries").Canaries
	if len(got) != 1 || got[0].State != "open" {
		t.Errorf("got %+v, want a canary that was not overdue at the stated time", got)
	}
}

// Most replicas are cut off, so their height is the median. The follower's first replica is sound.
func TestTheSitePrefersARecentReplica(t *testing.T) {
	l, m := registeredLedger(t)
	cutOff := l.Backup(t)
	l.Do(func(n *statetest.Network) { n.AcceptCaptures(m.Capture()) })
	now := advance(l, 3600)
	s := siteOf(t, l, map[int]*ledgertest.Ledger{1: cutOff, 2: cutOff, 3: cutOff})
	s.wantDated(now)
}

// The replica is cut off after the site has begun to ask it.
func TestTheSiteLeavesAReplicaThatFallsBehind(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	l, m := registeredLedger(t)
	cutOff := l.Backup(t)
	then := advance(cutOff, 0)
	s := siteOf(t, l, map[int]*ledgertest.Ledger{0: cutOff})
	get[datedAnswer](s, "/api/meters")
	l.Do(func(n *statetest.Network) { n.AcceptCaptures(m.Capture()) })
	now := advance(l, 3600)
	s.settle()
	got := get[meterPage](s, "/api/meters/m-1")
	if got.Counter != "1" || got.AsOf != unixText(uint64(now)) {
		t.Errorf("newest counter %s as of %s, want the sound replica's", got.Counter, got.AsOf)
	}

	for _, sound := range s.replicas[1:] {
		sound.Stop()
	}
	if got, want := get[datedAnswer](s, "/api/events").AsOf, unixText(uint64(then)); got != want {
		t.Errorf("the events of the replica that is cut off are as of %s, want %s", got, want)
	}
}

// The follower is still reading the first replica when a visitor arrives. The others have a further meter.
func TestTheSiteDoesNotPresentItsFirstReplicaAsToday(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	for name, keysReplaced := range map[string]bool{"cut off": false, "under replaced keys": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, _ := registeredLedger(t)
			first := l.Backup(t)
			s := siteOf(t, l, map[int]*ledgertest.Ledger{0: first})
			renew := func(n *statetest.Network) { n.NowUnix = time.Now().Add(24 * time.Hour).Unix() }
			if keysReplaced {
				l.Do(func(n *statetest.Network) { n.Recover() })
				first.Do(renew)
			}
			l.Do(func(n *statetest.Network) { n.Register("m-2") })
			l.Do(renew)

			var got struct {
				datedAnswer
				Registered int
			}
			response := s.ask("/api/meters")
			if err := json.NewDecoder(response.Body).Decode(&got); err != nil {
				t.Fatal(err)
			}
			isToday := got.AsOf > unixText(uint64(time.Now().Unix()))
			if response.StatusCode == http.StatusOK && isToday != (got.Registered == 2) {
				t.Errorf("%d meters as of %s", got.Registered, got.AsOf)
			}
		})
	}
}

// Two replicas have missed a recovery. They have the longer ledger, and their keys go on signing.
func TestC8_TheSiteServesNoTrustBundleFromBeforeARecovery(t *testing.T) {
	l, _ := registeredLedger(t)
	missed := l.Backup(t)
	missed.Do(func(n *statetest.Network) { n.Register("dropped") })
	l.Do(func(n *statetest.Network) { n.Recover() })
	now := advance(l, 60)
	advance(missed, 3600)
	s := siteOf(t, l, map[int]*ledgertest.Ledger{1: missed, 2: missed}, func(i int, r *ledgertest.Replica) {
		if i == 1 || i == 2 {
			r.Exaggerate = 100
		}
	})
	text, err := io.ReadAll(s.ask("/api/trust").Body)
	if err != nil {
		t.Fatal(err)
	}
	if bundle, err := trust.Parse(text); err != nil || len(bundle.Epochs()) != 2 {
		t.Errorf("got a bundle without the recovery (%v):\n%s", err, text)
	}
	s.wantDated(now)
}

func TestABundleThatHidesACanaryIsNotServed(t *testing.T) {
	for _, version := range []uint32{4, state.RecordVersion} {
		var bundles [4]atomic.Pointer[recordv1.Bundle]
		s := siteOf(t, ledgerUnder(t, version), nil, func(i int, replica *ledgertest.Replica) {
			replica.OnBundle = func(*ledgerv1.GetBundleRequest) ([]byte, error) {
				return receipt.BuildBundle(bundles[i].Load())
			}
		})
		var honest *recordv1.Bundle
		var code notice.Code
		s.ledger.Do(func(n *statetest.Network) {
			capture := n.Register("m-1").Capture()
			reveal := revealAsCanary(n, capture)
			index := n.AcceptCaptures(capture)
			code = notice.Code{MeterID: "m-1", Counter: 1, Check: notice.CheckOf(capture.Signature)}
			proofs := &receipttest.Network{Network: n}
			honest = &recordv1.Bundle{Receipt: proofs.Receipt(index),
				Standing: &recordv1.BundleStanding{Others: []*recordv1.ProvenRecord{proofs.Prove(reveal)}}}
		})
		s.settle()
		fetch := func() *http.Response {
			return s.ask("/api/bundle", func(r *http.Request) {
				r.Method = http.MethodPost
				r.Body = io.NopCloser(strings.NewReader(fmt.Sprintf(`{"code":%q}`, code)))
			})
		}

		for i := range bundles {
			bundles[i].Store(&recordv1.Bundle{Receipt: honest.GetReceipt()})
		}
		if got := fetch(); got.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("version %d: got %s for a bundle that lacks the reveal", version, got.Status)
		}
		bundles[3].Store(honest)
		content, _ := io.ReadAll(fetch().Body)
		if b, err := receipt.ParseBundle(content); err != nil || len(b.GetStanding().GetOthers()) != 1 {
			t.Errorf("version %d: did not get the honest replica's bundle: %v", version, err)
		}
	}
}
