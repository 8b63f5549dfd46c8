package state_test

import (
	"cmp"
	"crypto"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// signatureCounts returns how many have signed and how many are missing for each party, or the reason for a refusal.
func signatureCounts(parties []state.Party, err error) string {
	text := string(reason.Of(err))
	for _, p := range parties {
		text += fmt.Sprintf("(%d+%d)", p.Signed, p.Missing)
	}
	return text
}

// trySigners writes what the ledger, PartiesIn and Parties say about a statement with several sets of signers.
func (p *probe) trySigners(title string, m proto.Message) {
	fmt.Fprintf(&p.out, "\n# %s\n", title)
	config := must(state.GetConfig(p.Store))
	for _, c := range []struct {
		name string
		keys []crypto.Signer
	}{
		{"nobody", nil}, {"nb", theBody}, {"half of pair", party["pair"][:1]}, {"pair", party["pair"]},
		{"nb and pair", slices.Concat(theBody, party["pair"])}, {"market", party["market"]}, {"roots", theRoots},
	} {
		e := must(record.NewStatement(m, c.keys...))
		fmt.Fprintf(&p.out, "%s: %s, offline %s", c.name, signatureCounts(state.PartiesIn(p.Store, e)),
			signatureCounts(state.Parties(config, e)))
		if c.keys != nil {
			o := must(must(p.begin()).Submit(statetest.Parse([][]byte{must(record.FromEnvelope(e))}, nil)))[0]
			fmt.Fprint(&p.out, "; ", cmp.Or(o.Detail, "accepted"))
		}
		fmt.Fprintln(&p.out)
	}
}

func TestLimitsOfSigners(t *testing.T) {
	p := newProbe(t, "signers")
	p.Network, p.meter = measuring(t, 5)
	subject := record.SubjectMeter(p.meter.ID)
	first := meterOf(t, p.Network, p.meter.ID).GetStatements()[0]
	second := p.record(p.verified(10))
	doubt := func(from, until int64) proto.Message {
		return p.Doubt(subject, &recordv1.CaptureSpan{FromUnixNano: from, UntilUnixNano: until})
	}
	claim := func(index uint64) proto.Message {
		m := assignment(p.Network, subject, "nb")
		m.First = p.Correction(p.meter.ID, index).Corrected
		m.Height = p.Store.Head().Height
		return m
	}
	tryAll := func(stage string) {
		p.trySigners(stage+": a suspension", p.status("SUSPEND", p.in(0)))
		p.trySigners(stage+": a correction", p.Correction(p.meter.ID, first))
		p.trySigners(stage+": a later doubt", doubt(20, 0))
		p.trySigners(stage+": a shorter doubt", doubt(10, 20))
	}
	p.Accept(configOfBodies(p.Network, 5, "nb", "pair", "third"))
	p.record(doubt(10, 0))
	tryAll("version 5")
	p.trySigners("a rollover", p.rollover(spareKey, 9))
	p.Accept(configOfBodies(p.Network, 6, "nb", "pair", "third"))
	p.Accept(permission(p.Network, "market", "market"))
	tryAll("no responsible body")
	p.trySigners("a registration", p.MeterRegistration("new", spareKey))
	p.once("a claim with the second statement", claim(second), theBody)
	p.record(claim(first))
	p.record(doubt(10, 30))
	tryAll("nb is responsible")
	p.Accept(configOfBodies(p.Network, 6, "pair", "third"))
	tryAll("nb has left")
	p.Accept(p.Sign(assignment(p.Network, "body/nb", "pair"), theRoots...))
	tryAll("pair has inherited")

	p.trySigners("the founding configuration", p.Config)
	foreign := nextConfig(p.Network)
	foreign.Header.NetworkId = stranger.Bytes()
	p.trySigners("a configuration of another network", foreign)
}
