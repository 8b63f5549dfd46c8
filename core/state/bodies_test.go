package state_test

// The model in cli/tests/standing checks the decisions of rules S13 and S14. This file covers what its histories lack:
// bodies with several keys, several bodies at the founding, and the limits.

import (
	"bytes"
	"crypto"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// party has the keys of each signer, all of which must sign.
var party = map[string][]crypto.Signer{
	"nb":     {statetest.Body()},
	"pair":   {statetest.Key("pair/1"), statetest.Key("pair/2")},
	"third":  {statetest.Key("third")},
	"market": {statetest.Key("market")},
	"roots":  {statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")},
}

func partyAsBody(id string) *recordv1.NotifiedBody {
	body := &recordv1.NotifiedBody{Id: id, Threshold: uint32(len(party[id]))}
	for _, key := range party[id] {
		body.Keys = append(body.Keys, statetest.Tagged(signature.Ed25519, key))
	}
	slices.SortFunc(body.Keys, bytes.Compare)
	return body
}

// configOfBodies returns the next configuration, with at least the given record version.
func configOfBodies(n *statetest.Network, version uint32, ids ...string) []byte {
	config, err := state.GetConfig(n.Store)
	if err != nil {
		n.TB.Fatal(err)
	}
	signers, bodies := party["roots"], []*recordv1.NotifiedBody{}
	for _, id := range ids {
		if bodies = append(bodies, partyAsBody(id)); config.NotifiedBody(id) == nil {
			signers = slices.Concat(signers, party[id])
		}
	}
	m := config.Message
	m.Header, m.RecordVersion, m.NotifiedBodies = n.Header(record.SubjectNetwork), max(version, m.RecordVersion), bodies
	return n.Sign(m, signers...)
}

func assignment(n *statetest.Network, about, to string) *recordv1.Responsibility {
	return &recordv1.Responsibility{Header: n.Header(record.SubjectResponsibility(about)), About: about, NotifiedBody: to}
}

// permission lets an authority suspend with a party's keys. Without a party, it ends the permission.
func permission(n *statetest.Network, id, keys string, over ...string) []byte {
	body := partyAsBody(keys)
	return n.Sign(&recordv1.Surveillance{Header: n.Header(record.SubjectSurveillance(id)), AuthorityId: id,
		Keys: body.Keys, Threshold: body.Threshold, NotifiedBodies: over}, slices.Concat(party["roots"], party[keys])...)
}

func suspensionOf(n *statetest.Network, id string, at int64) *recordv1.MeterStatus {
	return &recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(id)), MeterId: id,
		Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: at}
}

// stepOfBodies returns a block in which random parties use rules S13 and S14, rightly or not. A network of version 5
// raises its version after some 20 blocks.
func stepOfBodies(n *statetest.Network, random *rand.Rand) statetest.Step {
	height := n.Store.Head().Height
	step := statetest.Step{CertifiedHeight: height, Certificate: n.Certificate(height, n.Replicas[:3]...)}
	add := func(leaf []byte) {
		step.Submissions = append(step.Submissions, statetest.RawSubmission{Records: [][]byte{leaf}})
	}
	if random.IntN(4) == 0 {
		all := []string{"nb", "pair", "third"}
		add(configOfBodies(n, 5+uint32(min(height/20, 1)), [][]string{all, all, all[:2], all[:2], all[:1],
			all[1:2]}[random.IntN(6)]...))
		return step
	}
	for range 8 {
		add(statementOfBodies(n, random))
	}
	return step
}

func statementOfBodies(n *statetest.Network, random *rand.Rand) []byte {
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	body, table := pick("nb", "nb", "nb", "pair", "pair", "third"), pick("br", "uy", "ar")
	meter, module := pick("meter-a", "meter-b", "own-1", "own-2", "own-3"), record.SubjectAlgorithm(n.Algorithm)
	about := pick(record.SubjectMeter(meter), record.SubjectMeter(meter), module, record.SubjectTable(table))
	const horizon = 1827*86_400 + 10
	at := (n.NowUnix + []int64{0, 10, 11, 1e5, 2e5, 3e5, 4e5, 5e5, horizon, horizon + 1}[random.IntN(10)]) * second
	switch random.IntN(12) {
	case 0:
		m := n.MeterRegistration(meter, statetest.Key(meter))
		m.NationalTable = table
		return n.Sign(m, party[body]...)
	case 1:
		m := n.Table(table)
		m.ValidFromUnixNano = at
		return n.Sign(m, party[body]...)
	case 2:
		about = pick(about, about, about, about, "body/nb", "body/pair", record.SubjectUnassigned)
		return n.Sign(assignment(n, about, body), party[pick("roots", "roots", body)]...)
	case 3, 4:
		m, proof := assignment(n, about, body), n.Correction(meter, statementsOn(n, about)[0])
		m.First, m.Height = proof.Corrected, proof.Height
		return n.Sign(m, party[body]...)
	case 5:
		return permission(n, "market", pick("market", "market", ""), []string{body}[:random.IntN(2)]...)
	case 6:
		m := suspensionOf(n, meter, at)
		m.Action += recordv1.MeterAction(random.IntN(2))
		return n.Sign(m, party[pick(body, "market")]...)
	case 7:
		list := statementsOn(n, record.SubjectMeter(meter))
		return n.Sign(n.Correction(meter, list[len(list)-1]), party[body]...)
	case 8:
		about = pick(record.SubjectMeter(meter), module)
		if random.IntN(2) == 0 {
			return n.Sign(n.Doubt(about), party[pick(body, "roots")]...)
		}
		return n.Sign(n.Doubt(about, &recordv1.CaptureSpan{FromUnixNano: second, UntilUnixNano: at}), party[body]...)
	}
	next := *n
	next.Algorithm[0]++
	m := &recordv1.AlgorithmStatus{Header: n.Header(module), Algorithm: n.Algorithm.Bytes(), EffectiveAtUnixNano: at,
		Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE}
	switch random.IntN(6) {
	case 0:
		terms := next.Terms()
		terms.NotifiedBody, terms.NotBeforeUnix, terms.NotAfterUnix = body, at/second, at/second+1e7
		return next.SignApproval(terms, append([]crypto.Signer{statetest.Maker()}, party[body]...)...)
	case 1:
		m.Successor = next.Algorithm.Bytes()
	case 2:
		m.EffectiveAtUnixNano = 0
	default:
		m.Action = recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND + recordv1.AlgorithmAction(random.IntN(2))
	}
	return n.Sign(m, party[pick(body, body, body, "market")]...)
}

func TestS13_ABodyWithTwoKeysSinceTheFounding(t *testing.T) {
	n := statetest.New(t, statetest.Options{RecordVersion: state.ResponsibleSince})
	n.Store, n.Config.NotifiedBodies = statetest.NewStore(), append(n.Config.NotifiedBodies, partyAsBody("pair"))
	genesis, err := state.Genesis(n.GenesisRecords(), statetest.GenesisUnix*second, state.Options{})
	if err != nil {
		t.Fatal(err)
	}
	n.Apply(genesis)
	n.Approve()
	n.Register("of-nb")
	half, both := party["pair"][:1], slices.Concat(party["nb"], party["pair"])
	registration := n.MeterRegistration("of-pair", statetest.Key("of-pair"))
	refuseStatement(t, n, n.Sign(registration, half...), reason.NotAuthorised)
	refuseStatement(t, n, n.Sign(registration, both...), reason.NotAuthorised)
	n.Accept(n.Sign(registration, party["pair"]...))
	for body, other := range map[string]string{"nb": "pair", "pair": "nb"} {
		m := suspensionOf(n, "of-"+body, n.NowUnix*second)
		for _, keys := range [][]crypto.Signer{party[other], half, slices.Concat(party["nb"], half)} {
			refuseStatement(t, n, n.Sign(m, keys...), reason.NotAuthorised)
		}
		n.Accept(n.Sign(m, party[body]...))
	}
}

func TestS13_Limits(t *testing.T) {
	n := statetest.New(t, statetest.Options{RecordVersion: state.ResponsibleSince})
	n.Accept(configOfBodies(n, 0, "nb", "pair"))
	for i := range 64 {
		n.Accept(permission(n, fmt.Sprint("market-", i), "market"))
	}
	refuseStatement(t, n, permission(n, "more", "market"), reason.InvalidStatement)
	n.Accept(permission(n, "market-0", "third"))
	n.Accept(permission(n, "market-0", ""))
	n.Accept(permission(n, "more", "market"))

	transfer := func(about string) []byte { return n.Sign(assignment(n, about, "pair"), party["roots"]...) }
	for range 1024 {
		n.Accept(transfer("body/nb"))
	}
	refuseStatement(t, n, transfer("body/nb"), reason.InvalidStatement)
	n.Accept(transfer("table/br"))
}
