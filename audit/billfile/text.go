package billfile

import (
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
)

// Lead returns the lines that open a command's output: the outcome, and what it covers.
func (v *Verified) Lead() string {
	var out strings.Builder
	fmt.Fprintln(&out, v.Headline())
	if v.Bill == nil {
		if v.BeyondEpoch {
			fmt.Fprintf(&out, "Cause: %s.\n", v.Problem)
		}
		return out.String()
	}
	for _, line := range v.Bill.Assumptions.Lines() {
		fmt.Fprintln(&out, line)
	}
	later := v.LaterScope()
	fmt.Fprintf(&out, "Checked: counters %d to %d, statements as of %s. %s.\n",
		v.FirstCounter, v.LastCounter, v.local(v.AsOf), strings.ToUpper(later[:1])+later[1:])
	if problem := v.ZoneProblem(); problem != "" && problem != v.Problem {
		fmt.Fprintf(&out, "Note: %s.\n", problem)
	}
	if v.Bill.Assessment != nil {
		for _, caveat := range v.Bill.Assessment.Caveats {
			fmt.Fprintf(&out, "Note: %s\n", caveat.Text())
		}
	} else if v.Newest.Development != "" { // no record is billed
		fmt.Fprintf(&out, "Note: %s\n", receipt.CaveatDevelopment.Text())
	}
	if existed := v.Newest.Existed; existed != nil {
		fmt.Fprintf(&out, "The records existed by %s, according to %s. Renew the file before %s.\n",
			v.local(existed.By), existed.Authority, v.local(existed.Expires))
	}
	return out.String()
}

// Headline returns the first sentence of Lead, which states the outcome.
func (v *Verified) Headline() string { return strings.TrimSuffix(v.outcomeText(), ".") + "." }

func (v *Verified) outcomeText() string {
	if v.BeyondEpoch {
		return receipt.HeadlineBeyondEpoch
	}
	switch v.Outcome {
	case Forged:
		return "This bill file is not genuine: " + v.Problem
	case Uncheckable:
		return "This bill file cannot be checked: " + v.Problem
	case Unconfirmed:
		return "Not confirmed: " + v.Problem
	case Contested:
		return "Contested: a notified body contests or corrects records of this bill, so do not use its amounts"
	case Incomplete:
		if v.Later.ChangeBill {
			return "Incomplete: the records are genuine, but later counters on the ledger contradict them " +
				"or add to them"
		}
		return "Incomplete: the records are genuine, but they do not account for the whole period"
	case Complete:
	}
	return "Genuine and complete: " + formatAmounts(v.Bill) + v.Bill.Assumptions.Proviso()
}

// String formats the outcome, the claims and the bill for display. Times are in the claimed zone.
func (v *Verified) String() string {
	var out strings.Builder
	out.WriteString(v.Lead())
	if v.Bill == nil {
		return out.String()
	}

	out.WriteString("\nThe supplier claims the following. Compare it with your bill and your contract.\n")
	fmt.Fprintf(&out, "  meter    %s, registered at %q\n", v.Claims.Meter, v.Site)
	fmt.Fprintf(&out, "  period   %s until %s\n", v.local(v.Claims.From), v.local(v.Claims.Until))
	fmt.Fprintf(&out, "  zone     %s\n", v.Claims.Zone)
	if v.Claims.Tariffs != nil {
		label := "tariffs"
		for line := range strings.Lines(v.Claims.Tariffs.String()) {
			fmt.Fprintf(&out, "  %-7s  %s", label, line)
			label = ""
		}
	}

	out.WriteString("\nRecomputed from the records, without prices:\n")
	out.WriteString(v.Bill.Figures())
	return out.String()
}

func (v *Verified) local(t time.Time) string { return t.In(v.options.Zone).Format(time.RFC3339Nano) }
