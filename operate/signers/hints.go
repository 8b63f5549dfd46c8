package signers

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A Hint is a draft's unproven report of signers that no configuration shows (rule S13). The ledger ignores it.
type Hint struct {
	Responsible string                   // id of the notified body that must sign, or ""
	Authorities []*recordv1.NotifiedBody // market surveillance authorities that may sign instead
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
