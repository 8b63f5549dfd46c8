// Package doctor checks nodes and their network: it lists every problem with its remedy.
//
// Source: docs/architecture.md, rules C1, C6, N1 and S4; docs/operate/incidents.md.
//
// Invariants:
//   - It changes nothing: no record is submitted, no file of a node is written,
//     no lock is held longer than it takes to see that nobody else holds it.
//   - The state of the ledger is verified from the genesis configuration, by a proof of the register or by a replay.
//     A replica's word decides only that replica's own health and, from record version 5, the number of meters that
//     use each module. The report names that replica.
//   - What could not be checked is skipped and said so, never passed.
//   - No private key leaves this package, nor is one printed.
package doctor

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/endorsing"
)

// Level is how an item stands.
type Level string

// The levels, the worst last.
const (
	OK      Level = "ok"
	Skipped Level = "skipped" // it could not be checked
	Warn    Level = "warn"
	Fail    Level = "fail"
)

// Item is one check of one node, or of the network.
type Item struct {
	Node   string `json:"node"`  // its id, or "network"
	Check  string `json:"check"` // stable: scripts may rely on it
	Level  Level  `json:"level"`
	Found  string `json:"found"`
	Remedy string `json:"remedy,omitempty"` // never empty for warn and fail
}

// Verdict is the report as a whole.
type Verdict string

// The verdicts.
const (
	Sound     Verdict = "sound"     // nothing failed, and at least one replica answered
	Unsound   Verdict = "unsound"   // something failed
	Undecided Verdict = "undecided" // nothing failed, but no replica could be asked
)

// Report is all that was found, node by node.
type Report struct {
	Verdict Verdict `json:"verdict"`
	// Answer is whether the network can measure now, and what one more loss would stop.
	Answer health.Answer `json:"answer"`
	Items  []Item        `json:"items"`
	// Ordering is the engine that orders the ledger; nil if the ledger could not be read.
	Ordering *notation.Engine `json:"ordering,omitempty"`
	// Replicas is where the replicas stand, ascending by id.
	Replicas []Replica `json:"replicas"`
	// Approvals are the modules that meters need, and who can endorse their results.
	Approvals []endorsing.Approval `json:"approvals"`
}

// Options says what is looked at.
type Options struct {
	Dir     string           // of a network (with network.json); "" for none
	Configs []string         // configuration files of nodes; those of Dir besides
	Now     func() time.Time // compared with the cosigners' clocks; nil means time.Now
	Timeout time.Duration    // of each question to a node; 0 means 3 s
	// Cache is a directory in which a replay of the ledger is saved, below record version 5. It may be empty.
	Cache string
	// RecentEvidence limits the check of evidence to the newest records. Without it the check reads the whole ledger.
	RecentEvidence bool
}

// networkNode is the Node of items that concern no node in particular.
const networkNode = "network"

// examination is one run.
type examination struct {
	Options
	items     []Item
	standings []Replica
	answer    health.Answer
	approvals []endorsing.Approval
	nodes     []*node
	book      book
	ordering  *notation.Engine
	answered  int              // replicas that answered
	ledger    endorsing.Ledger // the certified state; nil if it could not be read
}

// Run examines. The error is one of the command line: nothing to look at.
func Run(ctx context.Context, o Options) (*Report, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Timeout == 0 {
		o.Timeout = 3 * time.Second
	}
	x := &examination{Options: o}
	if err := x.load(); err != nil {
		return nil, err
	}
	for _, n := range x.nodes {
		x.local(n)
	}
	x.network(ctx)
	return x.report(), nil
}

func (x *examination) report() *Report {
	r := &Report{Verdict: Sound, Answer: x.answer, Items: x.items, Ordering: x.ordering,
		Replicas: x.standings, Approvals: append([]endorsing.Approval{}, x.approvals...)}
	for _, i := range r.Items {
		if i.Level == Fail {
			r.Verdict = Unsound
		}
	}
	if r.Verdict == Sound && x.answered == 0 {
		r.Verdict = Undecided
	}
	return r
}

func (x *examination) add(node, check string, level Level, remedy, found string, args ...any) {
	if level == OK {
		remedy = ""
	}
	x.items = append(x.items, Item{Node: node, Check: check, Level: level, Found: fmt.Sprintf(found, args...),
		Remedy: remedy})
}

// judge adds an item that is ok or fails with an error.
func (x *examination) judge(node, check string, err error, remedy, found string, args ...any) bool {
	if err != nil {
		if reason.Of(err) == reason.UnsupportedVersion {
			remedy = "install a newer version of Lacre here"
		}
		x.add(node, check, Fail, remedy, "%v", err)
		return false
	}
	x.add(node, check, OK, "", found, args...)
	return true
}

// Text is the report for people: whether the network can measure, a line for each item,
// its remedy below it, and a count.
func (r *Report) Text() string {
	var b strings.Builder
	b.WriteString(r.Answer.String() + "\n")
	count := make(map[Level]int)
	for _, i := range r.Items {
		count[i.Level]++
		fmt.Fprintf(&b, "%-8s %-20s %-13s %s\n", i.Level, i.Node, i.Check, strings.ReplaceAll(i.Found, "\n", "; "))
		if i.Remedy != "" {
			fmt.Fprintf(&b, "%8s Remedy: %s\n", "", i.Remedy)
		}
	}
	fmt.Fprintf(&b, "%s: %d ok, %d warnings, %d failed, %d skipped\n", r.Verdict, count[OK], count[Warn], count[Fail],
		count[Skipped])
	return b.String()
}
