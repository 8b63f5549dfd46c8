package operator

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/operate/health"
)

// summariseDoctor returns the summary of "lacre doctor".
func summariseDoctor(r *doctor.Report) base.Summary {
	s := base.Summary{Tone: toneOfNetwork(r)}
	if !measuringStopped(r) {
		s.Add("Network", measuringState(r.Answer.Verdict))
	}
	if facts := basisOf(r); len(facts) > 0 {
		s.Add("Basis", facts[0])
	}
	s.Passed = len(itemsAt(r, doctor.OK))
	addFindings(&s, r)

	problems := plural.Count(len(s.Problems), "problem")
	switch {
	case measuringStopped(r) && r.Verdict == doctor.Unsound:
		s.Verdict = "Unsound: " + problems + "; the network " + measuringState(r.Answer.Verdict)
	case measuringStopped(r):
		s.Verdict = "The network " + measuringState(r.Answer.Verdict) + ": " + problems
	case r.Verdict == doctor.Unsound:
		s.Verdict = "Unsound: " + problems
	case r.Verdict == doctor.Undecided:
		s.Verdict = "Undecided: no replica answered"
	case s.Tone == screen.Good:
		s.Verdict = "Sound: all checks passed"
	default:
		s.Verdict = "Sound, with warnings: no check failed"
	}
	return s
}

// summariseStatus returns the summary of "lacre status".
func summariseStatus(r *doctor.Report, now time.Time) base.Summary {
	s := base.Summary{Tone: toneOfNetwork(r), Verdict: "The network " + measuringState(r.Answer.Verdict)}
	s.Add("Time", notation.Second(now.UnixNano()))
	s.Add("Basis", strings.Join(basisOf(r), "; "))
	var readers []string
	for _, replica := range r.Replicas {
		s.Add("Replica", replica.ID+": "+replicaState(replica))
		readers = append(readers, replica.Readers)
	}
	slices.Sort(readers)
	for _, text := range slices.Compact(readers) {
		s.Add("Readers", text)
	}
	for _, item := range itemsAt(r, doctor.OK) {
		switch item.Check {
		case "observers":
			s.Add("Readers", item.Found)
		case "meters":
			count := strings.TrimPrefix(item.Found, "meters in service: ")
			s.Add("Meters", strings.Replace(count, ",", " (including any that are suspended),", 1))
		}
	}
	addFindings(&s, withoutConsequences(r))
	return s
}

// withoutConsequences returns a copy of a report that lacks the items that other findings explain.
func withoutConsequences(r *doctor.Report) *doctor.Report {
	short := *r
	short.Items = slices.DeleteFunc(slices.Clone(r.Items), func(item doctor.Item) bool { return item.Consequence })
	return &short
}

// basisOf returns the facts that support the answer. The first counts the signing replicas. A silent replica is among
// them while the others have a recent cosignature from it, so basisOf then qualifies the count.
func basisOf(r *doctor.Report) []string {
	facts := slices.Clone(r.Answer.Rests)
	answering := 0
	silentCounted := false
	for _, replica := range r.Replicas {
		if replica.Answers {
			answering++
		} else if replica.Signs {
			silentCounted = true
		}
	}
	if silentCounted && len(facts) > 0 {
		signed := strings.Replace(facts[0], "replicas are signing", "signed recently", 1)
		facts[0] = fmt.Sprintf("%d of %d replicas answer; %s", answering, len(r.Replicas), signed)
	}
	return facts
}

// measuringStopped reports whether some or all meters cannot measure.
func measuringStopped(r *doctor.Report) bool {
	return r.Answer.Verdict == health.No || r.Answer.Verdict == health.Partly
}

func toneOfNetwork(r *doctor.Report) screen.Tone {
	allPassed := r.Verdict == doctor.Sound && len(itemsAt(r, doctor.OK)) == len(r.Items)
	switch {
	case measuringStopped(r) || r.Verdict == doctor.Unsound:
		return screen.Bad
	case allPassed && r.Answer.Verdict == health.Yes && len(r.Answer.Causes) == 0:
		return screen.Good
	}
	return screen.Caution
}

// measuringState completes a sentence that begins with "The network".
func measuringState(v health.Verdict) string {
	switch v {
	case health.Yes:
		return "can measure now"
	case health.Fragile:
		return "can measure now, but one more loss would stop it"
	case health.Partly:
		return "cannot measure with every meter"
	case health.No:
		return "cannot measure now"
	}
	return "is in an unknown state: too few nodes confirm that it can measure"
}

func replicaState(r doctor.Replica) string {
	text := r.Label()
	switch {
	case !r.Answers:
		return text
	case r.Unconfirmed && text == "PARTIAL":
		text += ", UNCONFIRMED"
	case r.Unconfirmed:
		text = "UNCONFIRMED"
	case text == "" || text == "leader":
		text = "signing"
	}
	text += fmt.Sprintf(", certified block %d", r.CertifiedHeight)
	if r.Behind > 0 {
		text += fmt.Sprintf(", %d behind", r.Behind)
	}
	if r.Leads {
		text += ", leader"
	}
	return text
}

// addFindings adds the trust file, every cause of the answer, and every check that did not pass.
func addFindings(s *base.Summary, r *doctor.Report) {
	s.Add("Trust", base.ShortPath(r.TrustFile))
	for _, cause := range r.Answer.Causes {
		if cause.Consequence {
			continue
		}
		text := cause.Found
		for _, consequence := range r.Answer.ConsequencesOf(cause) {
			text += ". As a result, " + consequence.Found
		}
		if len(cause.Needed) > 0 && !cause.Stops {
			text += "; the loss of " + strings.Join(cause.Needed, " or ") + " would stop measuring"
		}
		if cause.Stops {
			s.Problems = append(s.Problems, withRemedy(text, remedyOfCause(r, cause)))
		} else {
			s.Warnings = append(s.Warnings, withRemedy(text, remedyOfCause(r, cause)))
		}
	}
	repeats := func(item doctor.Item) bool { return repeatsCause(r, item) }
	describeAll := func(level doctor.Level) []string {
		return describeItems(slices.DeleteFunc(itemsAt(r, level), repeats))
	}
	s.Problems = append(s.Problems, describeAll(doctor.Fail)...)
	s.Warnings = append(s.Warnings, describeAll(doctor.Warn)...)
	s.Warnings = append(s.Warnings, describeAll(doctor.Notice)...)
	if r.Verdict != doctor.Undecided {
		s.Warnings = append(s.Warnings, describeAll(doctor.Skipped)...)
		return
	}
	s.Warnings = append(s.Warnings, countSkipped(itemsAt(r, doctor.Skipped))...)
	s.Next = []string{`Start the nodes, or correct their addresses; "lacre dev" resumes a development network. ` +
		`"lacre doctor --details" has each node's error.`}
}

// moduleOf returns the module for which a cause reports too few endorsers.
func moduleOf(r *doctor.Report, cause health.Cause) (_ digest.Digest, found bool) {
	for _, approval := range r.Approvals {
		if strings.Contains(cause.Found, "results of "+approval.Module+",") {
			id, err := digest.Parse(approval.Algorithm)
			return id, err == nil
		}
	}
	return digest.Digest{}, false
}

// remedyOfCause returns the remedy of a cause, with the name of a built-in module in place of a file.
func remedyOfCause(r *doctor.Report, cause health.Cause) string {
	id, found := moduleOf(r, cause)
	known, _ := instrument.ByModule(id)
	if !found || known == nil {
		return cause.Remedy
	}
	return strings.Replace(cause.Remedy, "FILE.wasm", known.Name, 1)
}

// repeatsCause reports whether a cause of the answer already states what an item found.
func repeatsCause(r *doctor.Report, item doctor.Item) bool {
	return slices.ContainsFunc(r.Answer.Causes, func(cause health.Cause) bool {
		if statesFinding(cause, item) {
			return true
		}
		id, found := moduleOf(r, cause)
		unendorsed := found && cause.Stops && item.Level == doctor.Warn
		switch item.Check {
		case "algorithms":
			return strings.HasPrefix(item.Found, cause.Found)
		case "modules":
			return unendorsed && strings.HasSuffix(item.Found, id.Short())
		case "ready":
			return unendorsed && refersToStatus(item) && strings.Count(item.Found, "too few endorsers") == 1
		}
		return cause.Found == item.Found
	})
}

// statesFinding reports whether a cause that stops measuring has both the finding and the remedy of a node's item.
func statesFinding(cause health.Cause, item doctor.Item) bool {
	predicate, aboutNode := strings.CutPrefix(item.Found, "it ")
	return cause.Stops && aboutNode && strings.Contains(cause.Found, item.Node+" "+predicate) &&
		strings.Contains(cause.Remedy, item.Remedy)
}

// refersToStatus reports whether an item's remedy only points to the answer, which every summary already shows.
func refersToStatus(item doctor.Item) bool {
	return strings.HasPrefix(item.Remedy, "run `lacre status`")
}

func itemsAt(r *doctor.Report, level doctor.Level) []doctor.Item {
	return slices.DeleteFunc(slices.Clone(r.Items), func(item doctor.Item) bool { return item.Level != level })
}

// describeItems returns a text for each item. Items that differ only in the node's id share a text.
func describeItems(items []doctor.Item) []string {
	var texts []string
	pattern := func(item doctor.Item) string { return strings.ReplaceAll(describeItem(item), item.Node, "NODE") }
	for _, group := range groupItems(items, pattern) {
		text := describeItem(group[0])
		var nodes []string
		for _, item := range group {
			nodes = append(nodes, item.Node)
		}
		if len(group) > 1 {
			text = pattern(group[0])
		}
		texts = append(texts, strings.Join(nodes, ", ")+": "+text)
	}
	return texts
}

func describeItem(item doctor.Item) string {
	if refersToStatus(item) {
		item.Remedy = ""
	}
	check := item.Check
	if item.Level == doctor.Skipped {
		check += " not checked"
	}
	return withRemedy(check+": "+strings.ReplaceAll(item.Found, "\n", "; "), item.Remedy)
}

// countSkipped returns one text for each kind of skipped check, because a stopped network skips them on every node.
func countSkipped(items []doctor.Item) []string {
	var texts []string
	for _, group := range groupItems(items, func(item doctor.Item) string { return item.Check }) {
		if len(group) == 1 {
			texts = append(texts, describeItems(group)...)
			continue
		}
		first := group[0]
		texts = append(texts, fmt.Sprintf("%s not checked on %d nodes, such as %s: %s",
			first.Check, len(group), first.Node, first.Found))
	}
	return texts
}

// groupItems groups the items that have the same key, in the order of their first appearance.
func groupItems(items []doctor.Item, key func(doctor.Item) string) [][]doctor.Item {
	var groups [][]doctor.Item
	for _, item := range items {
		i := slices.IndexFunc(groups, func(group []doctor.Item) bool { return key(group[0]) == key(item) })
		if i < 0 {
			groups = append(groups, []doctor.Item{item})
		} else {
			groups[i] = append(groups[i], item)
		}
	}
	return groups
}

func withRemedy(found, advice string) string {
	if advice == "" {
		return found
	}
	return found + ". Remedy: " + advice
}
