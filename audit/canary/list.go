package canary

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
)

// Standing is the status of a commitment.
type Standing string

// The statuses of a commitment.
const (
	Revealed Standing = "revealed"
	Open     Standing = "open"    // not revealed, within the allowed time
	Overdue  Standing = "overdue" // not revealed, for longer than the auditor allows
)

// OverdueAfter is the default time for which a commitment may stay open.
const OverdueAfter = 30 * 24 * time.Hour

// List contains all canaries of a certified ledger. All times except those of
// samples are block times.
type List struct {
	Network         digest.Digest `json:"network"`
	CertifiedHeight uint64        `json:"certifiedHeight"` // last block included
	At              string        `json:"at"`              // time as of which the list was made
	OverdueAfter    string        `json:"overdueAfter"`    // how long a commitment may stay open
	Canaries        []Canary      `json:"canaries"`        // in the order of their commitments
	// Organisations lists the organisations that endorsed vectors of revealed canaries, in ascending order.
	Organisations []Tested `json:"organisations"`
}

// Canary describes one commitment and its outcome.
type Canary struct {
	ID             string        `json:"id"`
	NotifiedBody   string        `json:"notifiedBody"`
	Commitment     digest.Digest `json:"commitment"`
	CommittedIndex uint64        `json:"committedIndex"` // index of the commitment's leaf
	CommittedAt    string        `json:"committedAt"`
	Standing       Standing      `json:"standing"`
	OpenFor        string        `json:"openFor"` // until it was revealed, or until now
	RevealedIndex  uint64        `json:"revealedIndex,omitempty"`
	RevealedAt     string        `json:"revealedAt,omitempty"`
	Match          int           `json:"match"`
	Mismatch       int           `json:"mismatch"`
	Missing        int           `json:"missing"`
	Vectors        []Judged      `json:"vectors"` // set once revealed
	// Remarks lists points that an auditor should raise with the notified body.
	Remarks []string `json:"remarks"`
}

// Judged is one vector of a revealed canary.
type Judged struct {
	Meter   string `json:"meter"`
	Counter uint64 `json:"counter"`
	Verdict string `json:"verdict"` // match, mismatch or missing; checked by every replica
	// Index and Organisations describe the measurement now on the ledger, even if
	// it was recorded after the reveal. They are empty if there is none.
	Index         uint64   `json:"index,omitempty"`
	AfterReveal   bool     `json:"afterReveal,omitempty"`
	Organisations []string `json:"organisations"` // organisations that endorsed it, ascending
	// SignedAfter is set if the sample refers to the commitment's block or a later
	// one. This proves that the sample was signed and endorsed after the
	// commitment.
	SignedAfter bool   `json:"signedAfter"`
	Cause       Cause  `json:"cause,omitempty"` // set for a mismatch
	Detail      string `json:"detail,omitempty"`
	// Disagreements lists gateway reports that endorsers signed different claims
	// for this sample. They cannot be verified, because outvoted endorsers do not
	// appear in any endorsement set.
	Disagreements []string `json:"disagreements,omitempty"`
}

// Cause is the cause of a mismatch.
type Cause string

// The causes of a mismatch.
const (
	// OtherVector means that the meter signed a raw vector other than the prepared
	// one, so the endorsers computed a different input.
	OtherVector Cause = "another raw vector was sent"
	// WrongResult means that re-running the module contradicts the endorsers'
	// result.
	WrongResult Cause = "the endorsers' result is wrong"
	// WrongExpectation means that re-running the module confirms the endorsers'
	// result.
	WrongExpectation Cause = "the expectation is wrong"
	// NotRun means that the cause is unknown, because the module or the raw vector
	// is unavailable.
	NotRun Cause = "not run again"
)

// Tested counts the canary results of an organisation.
type Tested struct {
	Organisation string `json:"organisation"`
	Match        int    `json:"match"`    // vectors that it endorsed as expected
	Wrong        int    `json:"wrong"`    // vectors that it endorsed with a wrong result
	Mismatch     int    `json:"mismatch"` // mismatches with another or unknown cause
}

// Objections returns the total number of mismatches, missing vectors and
// overdue commitments.
func (l *List) Objections() int {
	n := 0
	for _, c := range l.Canaries {
		n += c.Mismatch + c.Missing
		if c.Standing == Overdue {
			n++
		}
	}
	return n
}

// count computes the totals per organisation.
func (l *List) count() {
	by := map[string]*Tested{}
	for _, c := range l.Canaries {
		for _, v := range c.Vectors {
			if v.AfterReveal {
				continue // the vector was no longer secret
			}
			for _, organisation := range v.Organisations {
				t := by[organisation]
				if t == nil {
					t = &Tested{Organisation: organisation}
					by[organisation] = t
				}
				switch {
				case v.Verdict == match:
					t.Match++
				case v.Cause == WrongResult:
					t.Wrong++
				default:
					t.Mismatch++
				}
			}
		}
	}
	l.Organisations = make([]Tested, 0, len(by))
	for _, t := range by {
		l.Organisations = append(l.Organisations, *t)
	}
	slices.SortFunc(l.Organisations, func(x, y Tested) int { return strings.Compare(x.Organisation, y.Organisation) })
}

// remark adds the remarks, some of which require comparing canaries with each
// other.
func (l *List) remark() {
	commitments := map[digest.Digest]string{}
	vectors := map[vectorKey]string{}
	for i := range l.Canaries {
		c := &l.Canaries[i]
		say := func(format string, args ...any) { c.Remarks = append(c.Remarks, fmt.Sprintf(format, args...)) }
		if other, ok := commitments[c.Commitment]; ok {
			say("has the same commitment as canary %s", other)
		} else {
			commitments[c.Commitment] = c.ID
		}
		again := 0
		after := 0
		before := 0
		other := ""
		for _, v := range c.Vectors {
			key := vectorKey{v.Meter, v.Counter}
			if first, ok := vectors[key]; ok {
				again, other = again+1, first
			} else {
				vectors[key] = c.ID
			}
			if v.AfterReveal {
				after++
			} else if len(v.Organisations) > 0 && !v.SignedAfter {
				before++
			}
		}
		if again > 0 {
			say("%d of its vectors are also in canary %s", again, other)
		}
		if after > 0 {
			say("%d of its vectors were measured after the reveal, when they were no longer secret", after)
		}
		if before > 0 {
			say("%d of its samples may have been signed before the commitment", before)
		}
		if c.Standing == Overdue {
			say("never revealed: only the notified body knows what it expected")
		}
	}
}

type vectorKey struct {
	meter   string
	counter uint64
}

// String formats the list for display.
func (l *List) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "network %s\ncanaries up to block %d, as of %s; overdue after %s\n", l.Network, l.CertifiedHeight,
		l.At, shown(l.OverdueAfter))
	counts := map[Standing]int{}
	for _, c := range l.Canaries {
		counts[c.Standing]++
		fmt.Fprintf(&b, "\ncanary %s of %s, committed %s (record %d)\n", c.ID, c.NotifiedBody, c.CommittedAt,
			c.CommittedIndex)
		if c.Standing == Revealed {
			fmt.Fprintf(&b, "  revealed %s (record %d), after %s: %d match, %d mismatch, %d missing\n", c.RevealedAt,
				c.RevealedIndex, shown(c.OpenFor), c.Match, c.Mismatch, c.Missing)
		} else {
			fmt.Fprintf(&b, "  %s: not revealed for %s; commitment %s\n", strings.ToUpper(string(c.Standing)),
				shown(c.OpenFor), c.Commitment)
		}
		for _, v := range c.Vectors {
			v.text(&b)
		}
		for _, r := range c.Remarks {
			fmt.Fprintf(&b, "  remark: %s\n", r)
		}
	}
	if len(l.Organisations) > 0 {
		fmt.Fprintf(&b, "\n%-24s  %8s  %8s  %8s\n", "organisation", "match", "wrong", "mismatch")
		for _, t := range l.Organisations {
			fmt.Fprintf(&b, "%-24s  %8d  %8d  %8d\n", t.Organisation, t.Match, t.Wrong, t.Mismatch)
		}
	}
	fmt.Fprintf(&b, "\n%d canaries: %d revealed, %d open, %d overdue\n", len(l.Canaries), counts[Revealed],
		counts[Open], counts[Overdue])
	return b.String()
}

func (v Judged) text(b *strings.Builder) {
	fmt.Fprintf(b, "  meter %s counter %d  %-8s", v.Meter, v.Counter, v.Verdict)
	if len(v.Organisations) > 0 {
		fmt.Fprintf(b, "  record %d, endorsed by %s", v.Index, strings.Join(v.Organisations, ", "))
	}
	if v.AfterReveal {
		b.WriteString(", after the reveal")
	}
	if v.Cause != "" {
		fmt.Fprintf(b, "; %s: %s", v.Cause, v.Detail)
	}
	b.WriteByte('\n')
	for _, d := range v.Disagreements {
		fmt.Fprintf(b, "    reported by a gateway: %s\n", d)
	}
}

// spanText formats a duration, truncated to seconds.
func spanText(nano int64) string { return time.Duration(nano).Truncate(time.Second).String() }

// shown converts a duration from Go's format, which the JSON output uses, to
// the display format.
func shown(text string) string {
	d, err := time.ParseDuration(text)
	if err != nil {
		return text
	}
	return notation.Duration(d)
}
