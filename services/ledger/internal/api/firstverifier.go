package api

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// avoidRefutation keeps the verifier of release fe70dd0 from refuting a genuine bundle. For a measurement under the
// founding configuration, that verifier requires a founding body's signature on every statement about the meter, even
// on a later one by an authority or a new body. If the registration is moved into the history, every verifier answers
// "undecidable". Omitting the statement instead would hide an objection.
//
// Later releases ask for the standing, and get the bundle unchanged. So does every caller before record version 6.
func (g *bundleBuilder) avoidRefutation(b *recordv1.Bundle) error {
	if g.measurement.Config != g.measurement.Sample.NetworkID {
		return nil
	}
	config, err := state.GetConfig(g.server.Store)
	if err != nil || config.Message.GetRecordVersion() < state.ResponsibleSince {
		return err
	}
	r, err := record.Parse(b.GetConfig().GetRecord())
	if err != nil {
		return err
	}
	founding := new(recordv1.NetworkConfig)
	if err := record.Decode(r.GetStatement().GetPayload(), record.MaxBytes, founding); err != nil {
		return err
	}
	for _, p := range slices.Concat(b.GetRollovers(), b.GetHistory()) {
		r, err := record.Parse(p.GetRecord())
		if err != nil {
			return err
		}
		if !signedByBody(record.ToEnvelope(r.GetStatement()), founding) {
			b.Registration, b.History = nil, slices.Insert(b.History, 0, b.Registration)
			break
		}
	}
	return nil
}

// signedByBody reports whether a notified body of the configuration has signed an accepted statement. It compares only
// key ids, because the ledger has verified every signature.
func signedByBody(e *envelope.Envelope, config *recordv1.NetworkConfig) bool {
	return slices.ContainsFunc(config.GetNotifiedBodies(), func(body *recordv1.NotifiedBody) bool {
		var signed uint32
		for _, tagged := range body.GetKeys() {
			key, err := signature.ParseKey(tagged)
			if err == nil && slices.ContainsFunc(e.Signatures, func(s envelope.Signature) bool { return s.KeyID == key.ID() }) {
				signed++
			}
		}
		return signed >= body.GetThreshold()
	})
}
