package receiptcmd

// This file lays out the result for a bill file on one screen. It decides nothing.

import (
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// summariseBill returns what "receipt verify" prints for a bill file at a terminal.
func summariseBill(v *billfile.Verified) base.Summary {
	s := base.Summary{Tone: screen.Caution, Warnings: unusedParts(v)}
	if v.Bill == nil {
		s.Verdict = "This bill file cannot be checked"
		s.Problems = []string{v.Problem}
		if v.Outcome == billfile.Forged {
			s.Verdict = "This bill file is not genuine"
			s.Tone = screen.Bad
			s.Next = []string{forgedHint}
		}
		if v.BeyondEpoch {
			s.Verdict = receipt.HeadlineBeyondEpoch
			s.Next = []string{beyondEpochHint}
		}
		if v.OtherNetwork {
			s.Verdict = otherNetworkHeadline
			s.Next = []string{otherNetworkHint}
		}
		return s
	}

	s.Verdict = v.Headline()
	if v.Outcome == billfile.Complete {
		s.Tone = casefile.Tone(v.Bill.Assessment)
		addTariffs(&s, v)
	}
	for _, assumption := range v.Bill.Assumptions {
		s.Warn("assumption: " + assumption.Text)
	}
	addBillScope(&s, v)
	s.Problems = v.Bill.Problems()
	if v.Bill.Assessment != nil {
		for _, caveat := range v.Bill.Assessment.Caveats {
			s.Warnings = append(s.Warnings, caveat.Text())
		}
	} else if v.Newest.Development != "" { // no record is billed
		s.Warnings = append(s.Warnings, receipt.CaveatDevelopment.Text())
	}
	s.Warnings = append(s.Warnings, v.Bill.Notes...)
	s.Next = []string{billHint(v.Outcome)}
	switch problem := v.ZoneProblem(); problem {
	case "":
	case v.Problem:
		s.Verdict = "Not confirmed: the tariff periods depend on time zone data that differ"
		s.Problems = []string{problem}
		s.Next = nil // the problem has its remedy, and --today does not help
	default:
		s.Warnings = append(s.Warnings, problem)
	}
	if v.Outcome == billfile.Incomplete && v.Later.ChangeBill {
		s.Next = []string{"Ask the supplier about the later counters, and for a new bill."}
	}
	if v.BeyondEpoch {
		s.Next = []string{beyondEpochHint}
	}
	return s
}

// omitCause removes the text of an error from the verdict and the problems that quote it.
func omitCause(s *base.Summary, err error) {
	cause := ": " + err.Error()
	s.Verdict = strings.Replace(s.Verdict, cause, "", 1)
	for i, problem := range s.Problems {
		s.Problems[i] = strings.Replace(problem, cause, "", 1)
	}
}

// billHint returns what to do about a bill whose records are verified.
func billHint(outcome billfile.Outcome) string {
	switch outcome {
	case billfile.Contested:
		return contestedHint
	case billfile.Incomplete:
		return "Ask the supplier about the missing counters and times."
	case billfile.Unconfirmed:
		return "Do not rely on this bill until --today confirms it."
	default:
		return "The meter, period, zone and tariff hours are the supplier's claims. Compare them with your " +
			"bill and contract; --details shows them all."
	}
}

func addTariffs(s *base.Summary, v *billfile.Verified) {
	for _, period := range v.Bill.Tariffs {
		var amounts []string
		for _, r := range period.Registers {
			amount := approval.Field{Unit: r.Unit, Scale: r.Scale}.Value(r.Amount)
			amounts = append(amounts, r.Name+" "+amount.Readable())
		}
		s.Add("Tariff", period.Name+": "+strings.Join(amounts, ", "))
	}
}

// addBillScope adds what the file covers. Times are in the zone that it names.
func addBillScope(s *base.Summary, v *billfile.Verified) {
	zone, err := time.LoadLocation(v.Claims.Zone)
	if err != nil {
		zone = time.UTC
	}
	local := func(t time.Time) string { return t.In(zone).Format(timeLayout) }
	s.Add("Meter", fmt.Sprintf("%s, registered at %q", v.Claims.Meter, v.Site))
	s.Add("Period", local(v.Claims.From)+" until "+local(v.Claims.Until))
	s.Add("Checked", fmt.Sprintf("counters %d to %d; %s", v.FirstCounter, v.LastCounter, v.LaterScope()))
	s.Add("As of", local(v.AsOf)+"; later objections are not known")
	addExisted(s, v.Newest.Existed, zone)
}
