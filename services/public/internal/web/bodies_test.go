package web

import (
	"crypto"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

func TestAMetersPageNamesWhoDecides(t *testing.T) {
	s := siteOf(t, ledgerUnder(t, 5), nil)
	south, market := statetest.Key("south"), statetest.Root("org-03") // an authority may also be an organisation
	decide := func(n *statetest.Network, m proto.Message, others ...crypto.Signer) {
		n.Accept(n.Sign(m, append(others, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02"))...))
	}
	configure := func(n *statetest.Network, change func(*recordv1.NetworkConfig), others ...crypto.Signer) {
		c := proto.CloneOf(n.Config)
		c.Header = n.Header(record.SubjectNetwork)
		change(c)
		decide(n, c, others...)
		n.Config = c
		n.Apply(n.Begin())
	}
	transfer := func(n *statetest.Network, subject, to string) {
		decide(n, &recordv1.Responsibility{Header: n.Header(record.SubjectResponsibility(subject)), About: subject,
			NotifiedBody: to})
	}
	after := func(step, responsible string, do func(*statetest.Network)) *meterPage {
		t.Helper()
		s.ledger.Do(do)
		if _, err := s.Server.ledger.Wait(t.Context(), s.ledger.Height()); err != nil {
			t.Fatal(err)
		}
		s.fresh = newFresh()
		page := get[*meterPage](s, "/api/meters/road-1")
		if page.Responsible != responsible {
			t.Errorf("%s: %q is responsible, want %q", step, page.Responsible, responsible)
		}
		return page
	}
	after("unassigned", "", func(n *statetest.Network) {
		n.Register("road-1")
		configure(n, func(c *recordv1.NetworkConfig) {
			c.NotifiedBodies = append(c.NotifiedBodies, &recordv1.NotifiedBody{Id: "south", Threshold: 1,
				Keys: [][]byte{statetest.Tagged(signature.Ed25519, south)}})
		}, south)
		configure(n, func(c *recordv1.NetworkConfig) { c.RecordVersion = 6 })
	})
	after("assigned", "nb", func(n *statetest.Network) { transfer(n, record.SubjectUnassigned, "nb") })
	page := after("substitutes", "nb", func(n *statetest.Network) {
		decide(n, &recordv1.Surveillance{Header: n.Header("surveillance/market"), AuthorityId: "market", Threshold: 1,
			Keys: [][]byte{statetest.Tagged(signature.Ed25519, market)}}, market)
		n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header("meter/road-1"), MeterId: "road-1",
			Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: n.NowUnix * statetest.Second}, market))
		n.Accept(n.Sign(n.Doubt("meter/road-1", &recordv1.CaptureSpan{FromUnixNano: 1}), south))
		decide(n, n.Doubt("meter/road-1"), market)
	})
	for i, want := range []hand{{NotifiedBody: "nb"}, {Authority: "market"}, {NotifiedBody: "south"},
		{Organisation: "org-03"}} {
		got := page.Statements[i].Signers
		if !slices.ContainsFunc(got, func(h hand) bool { h.Key = ""; return h == want }) {
			t.Errorf("%s is signed by %+v, want %+v", page.Statements[i].Kind, got, want)
		}
	}
	after("transferred", "south", func(n *statetest.Network) { transfer(n, "meter/road-1", "south") })
	after("left", "south", func(n *statetest.Network) {
		configure(n, func(c *recordv1.NetworkConfig) { c.NotifiedBodies = c.NotifiedBodies[:1] })
	})
	after("alone", "", func(n *statetest.Network) { transfer(n, "body/south", "nb") })
}
