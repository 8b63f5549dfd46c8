// Package testevent makes the records of security events for a network in memory. The network's gateway reports them.
package testevent

import (
	"crypto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Equivocation returns the proof that key signed two samples with one counter of a meter.
func Equivocation(n *statetest.Network, meter string, key crypto.Signer, counter uint64) []byte {
	report := &recordv1.EventReport{Kind: recordv1.EventKind_EVENT_KIND_METER_EQUIVOCATION, Counter: counter}
	signer := statetest.Meter{Network: n, ID: meter, Key: key, Counter: counter, Previous: digest.Plain([]byte(meter))}
	for flags := range uint32(2) {
		c := signer.Peek(func(h *sample.Header) { h.StatusFlags = flags })
		report.Evidence = append(report.Evidence,
			wire.MustEncode(&recordv1.SignedSample{Header: c.Sample.Bytes, Signature: c.Signature}))
	}
	return sign(n, meter, report)
}

// Accusation returns a report about a counter of a meter that is only the gateway's word.
func Accusation(n *statetest.Network, meter string, counter uint64) []byte {
	return sign(n, meter, &recordv1.EventReport{Kind: recordv1.EventKind_EVENT_KIND_ENDORSERS_DISAGREE, Counter: counter,
		Detail: "METER_EQUIVOCATION"})
}

func sign(n *statetest.Network, meter string, report *recordv1.EventReport) []byte {
	n.TB.Helper()
	report.NetworkId = n.ID.Bytes()
	report.Reporter = n.Gateway.ID
	report.Subject = record.SubjectMeter(meter)
	leaf, err := record.SignEvent(n.Gateway.Key, signature.Ed25519ZIP215, report)
	if err != nil {
		n.TB.Fatal(err)
	}
	return leaf
}
