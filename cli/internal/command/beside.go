package command

import (
	"errors"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// writeBeside writes the standing file and the register file beside the receipt or bundle in out.
func (a *app) writeBeside(out string, answer *ledgerv1.GetBundleResponse) {
	if out == "" || out == "-" {
		return
	}
	standing, err := receiptfile.Standing(answer.GetBundle())
	if errors.Is(err, receiptfile.ErrNoStanding) {
		a.say("this replica sent no later statements about the measurement; \"lacre receipt verify --today\" asks for them")
		return
	}
	if err == nil {
		err = a.writeFile(out+receiptfile.StandingSuffix, standing)
	}
	if err != nil {
		a.say("could not write the later statements beside %s: %v", out, err)
		return
	}
	a.writeRegister(out, answer)
}

// writeRegister writes the register file beside out, if the replica sent a register proof.
func (a *app) writeRegister(out string, answer *ledgerv1.GetBundleResponse) {
	content := receiptcheck.RegisterFile(answer.GetRegisterProof())
	if out == "-" || content == nil {
		return
	}
	if err := a.writeFile(receiptfile.RegisterName(out), content); err != nil {
		a.say("could not write the register proof beside %s: %v", out, err)
	}
}
