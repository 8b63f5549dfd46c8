package agebench

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// Report is the result of a run.
type Report struct {
	RecordVersion uint32        `json:"record_version"`
	Young         Ledger        `json:"young"`
	Old           Ledger        `json:"old"`
	Rows          []Row         `json:"rows"`
	Registration  *Registration `json:"registration,omitempty"`
}

// Ledger describes one of the two ledgers.
type Ledger struct {
	Blocks       uint64   `json:"blocks"` // including the blocks that contain registrations
	Meters       int      `json:"meters"`
	Days         int      `json:"days"`
	BuildSeconds float64  `json:"build_seconds"`
	Standing     Standing `json:"standing"`
}

// Standing describes the standing file of the first measurement, which was recorded before all other meters were
// registered.
type Standing struct {
	Bytes    int64 `json:"bytes"`
	Complete bool  `json:"complete"` // it proves every statement about the meter up to the newest checkpoint
}

// Cost is what one command took on one ledger.
type Cost struct {
	Seconds float64 `json:"seconds"`
	Bytes   int64   `json:"bytes"`             // bytes received from nodes, including TLS overhead
	Stopped bool    `json:"stopped,omitempty"` // the command was stopped at the time limit
	Failure string  `json:"failure,omitempty"`
}

// Row compares one command on both ledgers.
type Row struct {
	Command string `json:"command"`
	Young   Cost   `json:"young"`
	Old     Cost   `json:"old"`
	Grows   bool   `json:"grows"`              // the number of bytes received grows with the ledger
	Slower  bool   `json:"slower"`             // the time grows; it includes the work of the nodes
	MayGrow string `json:"may_grow,omitempty"` // why the cost is allowed to grow
}

// Registration is the time to register many meters from one table.
type Registration struct {
	Meters        int     `json:"meters"`
	DraftSeconds  float64 `json:"draft_seconds"`
	SignSeconds   float64 `json:"sign_seconds"`
	SubmitSeconds float64 `json:"submit_seconds"`
	Failure       string  `json:"failure,omitempty"`
}

// A cost counts as growing if it exceeds twice the cost on the young ledger plus an allowance. The allowance covers
// the longer Merkle paths and binary searches of a larger ledger, and the noise in short times.
const (
	allowedBytes   = 16 << 10
	allowedSeconds = 0.1
)

func compare(young, old measured) Row {
	return Row{Command: young.line, Young: young.Cost, Old: old.Cost, MayGrow: young.mayGrow,
		Grows:  old.Bytes > 2*young.Bytes+allowedBytes,
		Slower: old.Stopped || old.Seconds > 2*young.Seconds+allowedSeconds}
}

// Faults lists the failures, and the costs that grow although they must not. A slow time is never a fault.
func (r *Report) Faults() (faults []string) {
	for _, row := range r.Rows {
		switch {
		case row.Young.Failure != "":
			faults = append(faults, fmt.Sprintf("%s: failed on the young ledger: %s", row.Command, row.Young.Failure))
		case row.Old.Failure != "":
			faults = append(faults, fmt.Sprintf("%s: failed on the old ledger: %s", row.Command, row.Old.Failure))
		case row.Grows && row.MayGrow == "":
			faults = append(faults, fmt.Sprintf("%s: received %d bytes on the old ledger, %d on the young one",
				row.Command, row.Old.Bytes, row.Young.Bytes))
		}
	}
	if s := r.Old.Standing; !s.Complete || r.Old.Meters > receipt.MaxOthers && s.Bytes > maxStandingBytes {
		faults = append(faults, fmt.Sprintf("the standing on the old ledger is %s, want it complete in at most %s", s,
			size(maxStandingBytes)))
	}
	if r.Registration != nil && r.Registration.Failure != "" {
		faults = append(faults, r.Registration.Failure)
	}
	return faults
}

// maxStandingBytes limits the size of a standing. For older verifiers, a standing also includes the statements about
// other meters if there are at most receipt.MaxOthers of them; they do not count towards this limit.
const maxStandingBytes = 30_000

func (s Standing) String() string {
	if s.Complete {
		return "complete in " + size(s.Bytes)
	}
	return "incomplete in " + size(s.Bytes)
}

// Text formats the report for people.
func (r *Report) Text() string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("record version %d, one replica", r.RecordVersion)
	for i, l := range []Ledger{r.Young, r.Old} {
		line("%-5s  %d blocks, %d meters, %d days, built in %.1f s; the first measurement's standing is %s",
			[]string{"young", "old"}[i], l.Blocks, l.Meters, l.Days, l.BuildSeconds, l.Standing)
	}
	var costs table.Text
	costs.Row("with an empty cache", "young", "", "old", "", "")
	for _, row := range r.Rows {
		youngTime, youngBytes := row.Young.cells()
		oldTime, oldBytes := row.Old.cells()
		costs.Row(fmt.Sprintf("%.56s", row.Command), youngTime, youngBytes, oldTime, oldBytes, row.verdict())
	}
	b.WriteString("\n" + costs.String())
	if g := r.Registration; g != nil && g.Failure == "" {
		line("\nregistering %d meters at four replicas: %.1f s (draft %.1f, sign %.1f, submit %.1f)", g.Meters,
			g.DraftSeconds+g.SignSeconds+g.SubmitSeconds, g.DraftSeconds, g.SignSeconds, g.SubmitSeconds)
	}
	for _, fault := range r.Faults() {
		line("FAULT  %s", fault)
	}
	return b.String()
}

func (r Row) verdict() string {
	switch {
	case r.MayGrow != "" && (r.Grows || r.Slower):
		return "grows: " + r.MayGrow
	case r.Grows:
		return "GROWS"
	case r.Slower:
		return "slower"
	}
	return ""
}

// cells returns the time and the bytes as two cells of a table.
func (c Cost) cells() (duration, bytes string) {
	switch {
	case c.Failure != "":
		return "failed", ""
	case c.Stopped:
		return fmt.Sprintf(">%5.0f s", c.Seconds), fmt.Sprintf(">%8s", size(c.Bytes))
	}
	return fmt.Sprintf("%6.2f s", c.Seconds), fmt.Sprintf("%9s", size(c.Bytes))
}

func size(bytes int64) string {
	if bytes >= 1e6 {
		return fmt.Sprintf("%.1f MB", float64(bytes)/1e6)
	}
	return fmt.Sprintf("%.1f KB", float64(bytes)/1e3)
}
