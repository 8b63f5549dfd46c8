package receiptcmd

import (
	"errors"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// writeStandingAndRegister writes the standing file and the register file next to the receipt or bundle at out.
func writeStandingAndRegister(a *base.App, out string, answer *ledgerv1.GetBundleResponse) {
	if out == "" || out == "-" {
		return
	}
	standing, err := receiptfile.Standing(answer.GetBundle())
	if errors.Is(err, receiptfile.ErrNoStanding) {
		a.Say("this replica sent no later statements about the measurement; " +
			"\"lacre receipt verify --today\" asks for them")
		return
	}
	if err != nil {
		a.Say("could not extract the later statements to write beside %s: %v", out, err)
		return
	}
	if err := a.WriteFile(out+receiptfile.StandingSuffix, standing); err != nil {
		a.Say("could not write the later statements beside %s: %v", out, err)
		return
	}
	writeRegister(a, out, answer)
}

// writeRegister writes the register file next to out, if the replica sent a register proof.
func writeRegister(a *base.App, out string, answer *ledgerv1.GetBundleResponse) {
	content := receiptcheck.RegisterFile(answer.GetRegisterProof())
	if out == "-" || content == nil {
		return
	}
	if err := a.WriteFile(receiptfile.RegisterName(out), content); err != nil {
		a.Say("could not write the register proof beside %s: %v", out, err)
	}
}

// writeTable writes the table file next to out, if there is one.
func writeTable(a *base.App, out string, content []byte) {
	if out == "" || out == "-" || content == nil {
		return
	}
	if err := a.WriteFile(receiptfile.TableName(out), content); err != nil {
		a.Say("could not write the corrected national table beside %s: %v", out, err)
	}
}
