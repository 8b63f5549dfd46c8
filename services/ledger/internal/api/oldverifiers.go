package api

// This file arranges a bundle so that a released verifier answers "undecidable" where it would otherwise be wrong.

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// avoidRefutation keeps the verifier of release 0.1.0 from refuting a genuine bundle. For a measurement under the
// founding configuration, that verifier requires a founding body's signature on every statement about the meter, even
// on a later one by an authority or a new body. If the registration is moved into the history, released verifiers
// answer "undecidable". Omitting the statement instead would hide an objection.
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
		if signed, err := g.signedByBody(record.ToEnvelope(r.GetStatement()), founding); err != nil {
			return err
		} else if !signed {
			b.Registration, b.History = nil, slices.Insert(b.History, 0, b.Registration)
			break
		}
	}
	return nil
}

// signedByBody reports whether a notified body of the configuration has signed an accepted statement. A body's later
// keys count, so that raising the record version changes no answer of a network with one body.
func (g *bundleBuilder) signedByBody(e *envelope.Envelope, config *recordv1.NetworkConfig) (bool, error) {
	for _, s := range e.Signatures {
		owner, err := g.server.Store.Get([]byte(state.PrefixBodyKey + s.KeyID)) // empty if retired before version 4
		if err != nil {
			return false, err
		}
		for _, body := range config.GetNotifiedBodies() {
			if body.GetId() == string(owner) || slices.ContainsFunc(body.GetKeys(), func(tagged []byte) bool {
				key, err := signature.ParseKey(tagged)
				return err == nil && key.ID() == s.KeyID
			}) {
				return true, nil
			}
		}
	}
	return false, nil
}

// firstReplacement returns the position of the first status in a module's chain that replaces another (rule S14), or
// -1. The Python example of release 0.3.0 would keep both statuses in force, and could then miss a suspension. If
// the replacement is listed among the statements on other subjects, that verifier reports an incomplete history.
func firstReplacement(chain []*recordv1.ProvenRecord) int {
	var newest *recordv1.AlgorithmStatus // suspension or resumption
	superseded := false
	return slices.IndexFunc(chain, func(p *recordv1.ProvenRecord) (replaces bool) {
		m := new(recordv1.AlgorithmStatus)
		r, err := record.Parse(p.GetRecord())
		if err != nil || r.GetStatement().GetPayloadType() != record.TypeAlgorithmStatus ||
			record.Decode(r.GetStatement().GetPayload(), record.MaxBytes, m) != nil {
			return false
		}
		switch m.GetAction() {
		case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE:
			replaces, superseded = superseded, true
		case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND, recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME:
			replaces = m.GetAction() == newest.GetAction() || m.GetEffectiveAtUnixNano() < newest.GetEffectiveAtUnixNano()
			newest = m
		}
		return replaces
	})
}
