package signers

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A Hint is a draft's unproven report of signers that no configuration shows (rule S13). The ledger ignores it.
type Hint struct {
	Responsible string                   // id of the notified body that must sign, or ""
	Authorities []*recordv1.NotifiedBody // market surveillance authorities that may sign instead
	// Doubters are the notified bodies that must sign a doubt, because it continues theirs under new parameters.
	Doubters []string
}

// Hints has the Hint of each statement, by digest.
type Hints map[digest.Digest]Hint

// parties is like state.Parties, but follows the hint.
func (h Hint) parties(config *state.Config, e *envelope.Envelope) ([]state.Party, error) {
	only := func(kind string, body *recordv1.NotifiedBody) ([]state.Party, error) {
		who, m := fmt.Sprintf("%s %.64q (by the draft's unsigned note)", kind, body.GetId()), proto.CloneOf(config.Message)
		m.NotifiedBodies = []*recordv1.NotifiedBody{body}
		parties, err := state.Parties(&state.Config{NetworkID: config.NetworkID, Message: m}, e)
		if err != nil {
			return nil, fmt.Errorf("%w, namely %s", err, who)
		}
		parties[0].Who = who
		return parties, nil
	}
	for _, a := range h.Authorities {
		if parties, err := only("market surveillance authority", a); err == nil && parties[0].Signed > 0 {
			return parties, nil
		}
	}
	if body := config.NotifiedBody(h.Responsible); body != nil {
		return only("the responsible body", body)
	}
	return state.Parties(config, e)
}

// Doubters returns the ids of the notified bodies that must sign a doubt, although the ledger accepts it from any body.
func (b *Basis) Doubters(e *envelope.Envelope) []string {
	if b.Hints == nil || e.PayloadType != record.TypeDoubt {
		return nil
	}
	left := func(id string) bool { return b.Config.NotifiedBody(id) == nil }
	return slices.DeleteFunc(slices.Clone((*b.Hints)[e.Digest()].Doubters), left)
}

// doubterParties returns a party for each of the Doubters. It ignores the signatures of other bodies.
func (b *Basis) doubterParties(e *envelope.Envelope) (parties []state.Party, _ error) {
	for _, id := range b.Doubters(e) {
		body := b.Config.NotifiedBody(id)
		party := state.Party{Who: "notified body " + id + ", whose doubt this continues"}
		for _, tagged := range body.GetKeys() {
			key, err := signature.ParseKey(tagged)
			if err != nil {
				return nil, fmt.Errorf("a key of notified body %s: %w", id, err)
			}
			party.Keys = append(party.Keys, key)
			if slices.ContainsFunc(e.Signatures, func(s envelope.Signature) bool { return s.KeyID == key.ID() }) {
				party.Signed++
			}
		}
		party.Missing = max(0, int(body.GetThreshold())-party.Signed)
		parties = append(parties, party)
	}
	return parties, nil
}
