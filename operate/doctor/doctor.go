// Package doctor checks nodes and their network, and lists every problem with its remedy.
//
// Source: docs/architecture.md, rules C1, C6, N1 and S4; docs/operate/incidents.md.
//
// Invariants:
//   - It changes nothing. It submits no record, writes none of a node's files, and holds a lock only long
//     enough to see whether it is free.
//   - The ledger state is verified from the genesis configuration, by a proof of the register or by a
//     replay. A replica is trusted only about its own health and, from record version 5, about the number
//     of meters that use each module; the report names that replica. Whether a replica takes part also
//     depends on the reports of the others.
//   - A check that cannot run is reported as skipped, never as passed.
//   - Private keys are never returned or printed.
package doctor

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/endorsing"
)

// Level is the outcome of a check.
type Level string

// The levels, in increasing order of severity.
const (
	OK      Level = "ok"
	Skipped Level = "skipped" // it could not be checked
	Notice  Level = "notice"  // it needs action, but changes no verdict and no exit code
	Warn    Level = "warn"
	Fail    Level = "fail"
)

// Item is one check of one node, or of the network.
type Item struct {
	Node   string `json:"node"`  // the node's id, or "network"
	Check  string `json:"check"` // name of the check; stable, so scripts may rely on it
	Level  Level  `json:"level"`
	Found  string `json:"found"`
	Remedy string `json:"remedy,omitempty"` // never empty for warn and fail
	// Consequence reports that a cause in the answer or another item explains this one.
	Consequence bool `json:"consequence,omitempty"`
}

// Verdict is the overall result of a report.
type Verdict string

// The verdicts.
const (
	Sound     Verdict = "sound"     // nothing failed, and at least one replica answered
	Unsound   Verdict = "unsound"   // something failed
	Undecided Verdict = "undecided" // nothing failed, but no replica could be asked
)

// Report holds all findings, node by node.
type Report struct {
	Verdict Verdict `json:"verdict"`
	// Answer reports whether the network can measure now, and what one more loss would stop.
	Answer health.Answer `json:"answer"`
	Items  []Item        `json:"items"`
	// Newest is the newest certified block; nil if the ledger could not be read.
	Newest *Block `json:"newest_block,omitempty"`
	// Ordering is the engine that orders the ledger; nil if the ledger could not be read.
	Ordering *notation.Engine `json:"ordering,omitempty"`
	// Replicas is the status of each replica, in ascending order of id.
	Replicas []Replica `json:"replicas"`
	// Approvals lists the modules that meters need, with the endorsers of each.
	Approvals []endorsing.Approval `json:"approvals"`
	// TrustFile is the trust bundle for verifying checkpoints. It is empty without a network directory.
	TrustFile string `json:"-"`
}

// Block describes a certified block.
type Block struct {
	Height uint64    `json:"height"`
	Size   uint64    `json:"size"` // number of records up to its end, including the blocks' headers
	Time   time.Time `json:"time"`
}

// Options selects what to check.
type Options struct {
	Dir     string           // network directory (with network.json); may be empty
	Configs []string         // node configuration files, in addition to those in Dir
	Now     func() time.Time // compared with the cosigners' clocks; nil means time.Now
	Timeout time.Duration    // for each request to a node; 0 means 3 s
	// Cache is a directory in which a replay of the ledger is saved if the network is below record version 5. An empty
	// string disables the cache.
	Cache string
	// RecentEvidence limits the check of evidence to the newest records. Without it the check reads the whole ledger.
	RecentEvidence bool
	// Installation decides the commands in remedies.
	Installation health.Installation
}

// networkNode is the Item.Node of checks that concern the whole network.
const networkNode = "network"

// examination is the state of one call of Run.
type examination struct {
	Options
	items     []Item
	newest    *Block
	reports   reports
	standings []Replica
	answer    health.Answer
	approvals []endorsing.Approval
	nodes     []*node
	book      book
	ordering  *notation.Engine
	answered  int                        // replicas that answered
	ledger    endorsing.Ledger           // the certified state; nil if it could not be read
	history   []governance.Configuration // as returned by configurations; nil without the ledger
	obstacles map[string]*obstacle       // by node id
}

// Run runs all checks. It returns an error only for invalid options, such as when there is nothing to
// check.
func Run(ctx context.Context, o Options) (*Report, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Timeout = cmp.Or(o.Timeout, 3*time.Second)
	x := &examination{Options: o}
	if err := x.load(); err != nil {
		return nil, err
	}
	for _, n := range x.nodes {
		x.local(n)
	}
	x.network(ctx)
	x.unfinishedSync()
	return x.report(), nil
}

func (x *examination) report() *Report {
	r := &Report{Verdict: Sound, Answer: x.answer, Items: x.items, Ordering: x.ordering,
		Newest:   x.newest,
		Replicas: x.standings, Approvals: append([]endorsing.Approval{}, x.approvals...), TrustFile: x.book.trustFile}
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

// judge adds an item that fails if err is not nil and is OK otherwise. It reports whether err is nil.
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

// Text formats the report: whether the network can measure, each item with its remedy, and the totals.
func (r *Report) Text() string {
	var b strings.Builder
	b.WriteString(r.Answer.String() + "\n")
	count := make(map[Level]int)
	for _, i := range r.Items {
		count[i.Level]++
		escape.Fprintf(&b, "%-8s %-20s %-13s %s\n", i.Level, i.Node, i.Check, strings.ReplaceAll(i.Found, "\n", "; "))
		if i.Remedy != "" {
			escape.Fprintf(&b, "%8s Remedy: %s\n", "", i.Remedy)
		}
	}
	fmt.Fprintf(&b, "%s: %d ok, %s, %d failed, %d skipped\n", r.Verdict, count[OK],
		plural.Count(count[Warn], "warning"), count[Fail], count[Skipped])
	return b.String()
}
