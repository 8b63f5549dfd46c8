package command

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/forensic"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/nationaltable"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// warnOfNames warns the signer of a statement of names in it that the network does not have.
// basis is nil where the network is not known.
func (a *app) warnOfNames(basis *signers.Basis, e *envelope.Envelope) error {
	switch e.PayloadType {
	case record.TypeApproval:
		terms, err := approval.Parse(e.Payload)
		if err != nil {
			return err
		}
		a.warnOfPolicy(basis, terms.Policy)
	case record.TypeNationalTable:
		m := new(recordv1.NationalTable)
		if err := proto.Unmarshal(e.Payload, m); err != nil {
			return err
		}
		if basis == nil || basis.Certified == nil {
			name, _ := forensic.Subject(m)
			a.say("not checked whether an approved module measures %q: --online asks the ledger", name)
			return nil
		}
		values, err := typeapproval.ValuesOn(basis.Certified)
		if err != nil {
			return err
		}
		if why, _ := nationaltable.Unmeasured(m, values); why != "" {
			a.say("warning: no approved module measures %s", why)
		}
	}
	return nil
}

// warnOfPolicy warns of organisations that the network does not have.
func (a *app) warnOfPolicy(basis *signers.Basis, p policy.Policy) {
	if basis == nil {
		a.say("not checked whether %s are organisations of the network: give its directory with --network",
			strings.Join(p.Organisations(), ", "))
		return
	}
	if strangers := typeapproval.Strangers(p, basis.Config.Message); len(strangers) > 0 {
		a.say("warning: the network has no organisation %s, so the ledger will refuse this endorsement policy; "+
			"checked against %s", strings.Join(strangers, ", "), basis)
	}
}
