package operator

import (
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// summaryOf begins the summary of a verification.
func summaryOf(v receipt.Verdict, conclusion string) base.Summary {
	switch v {
	case receipt.Verified:
		return base.Summary{Tone: screen.Good, Verdict: "Verified: " + conclusion}
	case receipt.Refuted:
		return base.Summary{Tone: screen.Bad, Verdict: "Refuted: " + conclusion}
	}
	return base.Summary{Tone: screen.Caution, Verdict: "Undecidable: " + conclusion}
}

// summariseGenesis returns the summary of "lacre network verify".
func summariseGenesis(r *founding.Report, files founding.Files) base.Summary {
	conclusions := map[receipt.Verdict]string{
		receipt.Verified:    "the genesis is valid, and has the id that you gave",
		receipt.Refuted:     "do not use these files",
		receipt.Undecidable: "no check failed, but not all could be made",
	}
	s := summaryOf(r.Verdict, conclusions[r.Verdict])
	s.Add("Network", r.Name)
	s.Add("Id", r.NetworkID)
	s.Add("Genesis", r.GenesisDigest)
	s.Add("Trust digest", r.TrustDigest)
	for _, check := range r.Checks {
		switch check.Verdict {
		case receipt.Verified:
			s.Passed++
		case receipt.Refuted:
			s.Problems = append(s.Problems, check.Name+": "+check.Detail)
		default:
			s.Warn(check.Name + ": " + check.Detail)
		}
	}
	if files.Book != nil && files.Draft == nil {
		s.Warn("the draft is missing, so nothing proves the addresses in " + founding.BookFile)
	}
	if r.Verdict == receipt.Verified {
		s.Next = []string{"Compare the SHA-256 of the genesis, shown above, with the other organisations. " +
			"The id does not cover node registrations."}
	}
	return s
}

// summariseArchive returns the summary of "lacre ledger verify".
func summariseArchive(r *datadir.ArchiveReport) base.Summary {
	s := base.Summary{Tone: screen.Good, Verdict: "Whole: nothing is missing or damaged", Problems: r.Problems}
	s.Add("Ledger", archiveSize(r))
	if r.Expired > 0 {
		s.Add("Expired", archiveExpiry(r))
	}
	for _, text := range archiveSkipped(r) {
		s.Verdict = "Partly checked: no damage was found outside cold storage"
		s.Warn(text)
	}
	if len(r.Problems) > 0 {
		s.Tone = screen.Bad
		s.Verdict = "Damaged: " + plural.Count(len(r.Problems), "problem")
		s.Next = []string{"Follow docs/operate/incidents.md#data-loss"}
	} else {
		s.Next = []string{`To check that its content is valid and certified, use "lacre audit" with --ledger.`}
	}
	return s
}

// summariseWitnessed returns the summary of "lacre witness verify". todayErr is why --today got no proof, or nil.
func summariseWitnessed(w *witnessed, todayErr error) base.Summary {
	s := summaryOf(w.Verdict, w.Conclusion)
	if todayErr != nil {
		s = summaryOf(receipt.Undecidable, "witnesses cosigned it, but no replica proved that its ledger extends it")
	}
	if w.Unconfirmed != "" {
		s.Warn(w.Unconfirmed)
	}
	if w.Judgement == nil {
		return s
	}
	s.Add("Ledger", plural.Count(w.Size, "record"))
	s.Add("Root", w.Root.String())
	for _, seen := range w.Witnesses {
		switch {
		case seen.Cosigned:
			s.Add("Witness", seen.Name+" cosigned at "+notation.Time(time.Unix(int64(seen.AtUnix), 0)))
		case seen.Problem != "":
			s.Warn("witness " + seen.Name + ": " + seen.Problem)
		default:
			s.Warn("witness " + seen.Name + " did not cosign")
		}
	}
	s.Add("Today", w.Today)
	return s
}

// summariseConfig returns the summary of "lacre config validate".
func summariseConfig(judged judgedConfig, withFiles bool) base.Summary {
	s := base.Summary{Tone: screen.Good, Verdict: "Valid: no problem found"}
	s.Add("File", judged.File)
	s.Add("Service", "lacre-"+judged.Service)
	for _, problem := range judged.Problems {
		text := problem.Text
		if problem.Line > 0 {
			text = fmt.Sprintf("line %d: %s", problem.Line, text)
		}
		if problem.Unchecked {
			s.Warn("not checked: " + text)
		} else {
			s.Problems = append(s.Problems, text)
		}
	}
	if !withFiles {
		s.Warn("not checked: the files that it names (--text-only)")
	}
	if !judged.Valid {
		s.Tone = screen.Bad
		s.Verdict = "Invalid: " + plural.Count(len(s.Problems), "problem")
		s.Next = []string{"lacre config example " + judged.Service}
	}
	return s
}
