package histories

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var founders = []string{"authority", "institute", "operator", "university"}

// rolesOf returns the roles of the nodes with which an organisation begins.
func rolesOf(organisation string) []string {
	switch organisation {
	case "authority":
		return []string{replica, approval}
	case "operator":
		return []string{replica, endorser, gateway}
	}
	return []string{replica, endorser}
}

// An action is a procedure or a fault with its arguments, written as in "renew-tls:authority,replica".
type action struct {
	kind string
	args []string
}

func (a action) String() string {
	return strings.TrimSuffix(a.kind+":"+strings.Join(a.args, ","), ":")
}

// A step is a procedure and its circumstances, written as in "back-up:operator/idle/disorder/partition:institute".
type step struct {
	procedure action
	traffic   traffic
	disorder  bool   // organisations act out of turn, and files arrive late or twice
	together  bool   // signers read the shared folder at the same moment
	fault     action // zero if there is none
}

func (s step) String() string {
	parts := []string{s.procedure.String(), string(s.traffic), "", "", s.fault.String()}
	if s.disorder {
		parts[2] = "disorder"
	}
	if s.together {
		parts[3] = "together"
	}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "/")
}

func parseStep(text string) (s step, err error) {
	for i, part := range strings.Split(text, "/") {
		kind, args, _ := strings.Cut(part, ":")
		parsed := action{kind, strings.FieldsFunc(args, func(r rune) bool { return r == ',' })}
		switch {
		case i == 0 && procedures[kind].run != nil:
			s.procedure = parsed
		case i > 0 && faults[kind] != nil:
			s.fault = parsed
		case i > 0 && slices.Contains(traffics, traffic(part)):
			s.traffic = traffic(part)
		case i > 0 && part == "disorder":
			s.disorder = true
		case i > 0 && part == "together":
			s.together = true
		default:
			return s, fmt.Errorf("step %q has the unknown part %q", text, part)
		}
	}
	return s, nil
}

// A history is the way in which a network is founded, and what its operators do afterwards.
type history struct {
	seed     uint64 // also chooses the signers and the interruptions
	ordering string
	old      bool // the network is founded at the previous record version
	steps    []step
}

// String returns the form that parseHistory reads.
func (h history) String() string {
	words := []string{fmt.Sprint(h.seed), h.ordering}
	if h.old {
		words = append(words, "old")
	}
	for _, s := range h.steps {
		words = append(words, s.String())
	}
	return strings.Join(words, " ")
}

func parseHistory(text string) (h history, err error) {
	if _, err := fmt.Sscan(text, &h.seed, &h.ordering); err != nil {
		return h, fmt.Errorf("history %q does not begin with a seed and an engine: %w", text, err)
	}
	for _, word := range strings.Fields(text)[2:] {
		if word == "old" {
			h.old = true
			continue
		}
		s, err := parseStep(word)
		if err != nil {
			return h, err
		}
		h.steps = append(h.steps, s)
	}
	return h, nil
}

// model is all that the generator knows about a network.
type model struct {
	rng           *rand.Rand
	organisations []string
	joined        int // organisations that have joined since the founding
	old           bool
	approving     []string // organisations that have added an approval service
	recent        string   // the organisation of the previous step
}

// pick returns an organisation other than the given ones. It prefers the one that the previous step changed.
func (m *model) pick(except ...string) string {
	some := slices.DeleteFunc(slices.Clone(m.organisations), func(o string) bool { return slices.Contains(except, o) })
	if !slices.Contains(some, m.recent) || m.rng.IntN(3) > 0 {
		m.recent = some[m.rng.IntN(len(some))]
	}
	return m.recent
}

func anywhere(m *model) ([]string, bool) { return []string{m.pick()}, true }

// A procedure is a section of the manual.
type procedure struct {
	weight int
	// plan chooses the arguments and updates the model. It reports whether the procedure is possible now.
	plan func(*model) ([]string, bool)
	run  func(*network, []string)
}

var procedures = map[string]procedure{
	"renew-tls": {5, func(m *model) ([]string, bool) {
		o, role := m.pick(), replica
		if m.rng.IntN(4) == 0 {
			role = map[bool]string{true: approval, false: endorser}[o == "authority"]
		}
		return []string{o, role}, true
	}, (*network).renewTLS},
	"replace-root-key": {2, anywhere, (*network).replaceRootKey},
	"replace-ca":       {1, anywhere, (*network).replaceCA},
	"replace-endorser": {1, func(m *model) ([]string, bool) { return []string{m.pick("authority")}, true },
		(*network).replaceEndorser},
	"replace-gateway": {1, func(*model) ([]string, bool) { return nil, true }, (*network).replaceGateway},
	"replace-machine": {2, anywhere, (*network).replaceMachine},
	"move-replica":    {1, anywhere, (*network).moveReplica},
	"add-organisation": {2, func(m *model) ([]string, bool) {
		if len(m.organisations) > len(founders) {
			return nil, false
		}
		m.joined++
		m.recent = fmt.Sprint("county", m.joined)
		m.organisations = append(m.organisations, m.recent)
		return []string{m.recent}, true
	}, (*network).addOrganisation},
	"remove-organisation": {3, func(m *model) ([]string, bool) {
		leaving := slices.Clone(m.organisations[len(founders):])
		m.organisations = m.organisations[:len(founders)]
		return leaving, len(leaving) > 0
	}, (*network).removeOrganisation},
	"add-approval-service": {1, func(m *model) ([]string, bool) {
		organisation := m.pick("authority")
		possible := !slices.Contains(m.approving, organisation)
		m.approving = append(m.approving, organisation)
		return []string{organisation}, possible
	}, (*network).addApprovalService},
	"join-by-replay":     {2, anywhere, (*network).joinByReplay},
	"join-from-snapshot": {2, anywhere, (*network).joinFromSnapshot},
	"change-in-folder":   {2, anywhere, (*network).changeInFolder},
	"move-to-cold":       {1, anywhere, (*network).moveToCold},
	"back-up":            {1, anywhere, (*network).backUp},
	"restore":            {2, anywhere, (*network).restore},
	"restore-machine":    {2, planRestoreMachine, (*network).restoreMachine},
	"lose-address-book":  {1, anywhere, (*network).loseAddressBook},
	"crash-companions":   {2, func(*model) ([]string, bool) { return nil, true }, (*network).crashCompanions},
	"recover":            {4, planRecovery, (*network).recoverByRootKeys},
	"lose-everything":    {2, anywhere, (*network).loseEverything},
	"lose-ledgers":       {2, func(*model) ([]string, bool) { return nil, true }, (*network).loseLedgers},
	"second-disaster":    {2, planSecondDisaster, (*network).sufferSecondDisaster},
	"raise-version": {4, func(m *model) ([]string, bool) {
		possible := m.old
		m.old = false
		return nil, possible
	}, (*network).raiseVersion},
}

func planRecovery(m *model) ([]string, bool) { return m.planLoss(), true }

// planLoss chooses two lost machines and, half of the time, a survivor that lags. It leaves out the spared ones.
func (m *model) planLoss(spared ...string) (args []string) {
	for range 2 + m.rng.IntN(2) {
		args = append(args, m.pick(slices.Concat(spared, args)...))
	}
	return args
}

// invitesRecovery lists the procedures after which a recovery is likelier, because it must carry over the new key or
// configuration. Independent choices would seldom put the two together.
var invitesRecovery = []string{"renew-tls", "replace-root-key", "change-in-folder"}

// planRecoveryAfter returns a recovery that the organisation of a change survives. The meter continues as it was, so
// on an idle network no measurement comes between the change and the loss.
func (m *model) planRecoveryAfter(change step) step {
	s := m.planStep(action{"recover", m.planLoss(change.procedure.args[0])})
	s.traffic = change.traffic
	return s
}

// sparesDisks lists the procedures that destroy no replica and need no particular one, so any replica may lose its
// disk meanwhile.
var sparesDisks = []string{"replace-root-key", "replace-ca", "replace-endorser", "replace-gateway", "raise-version",
	"add-approval-service", "change-in-folder", "lose-address-book"}

// planFault chooses a fault that can accompany a procedure.
func (m *model) planFault(procedure string) action {
	victim := m.pick()
	switch n := m.rng.IntN(8); {
	case n < 3:
		roles := rolesOf(victim)
		return action{"stop", []string{victim, roles[m.rng.IntN(len(roles))]}}
	case n < 5:
		return action{"delay", []string{victim}}
	case n == 5 && slices.Contains(sparesDisks, procedure):
		return action{"lose-disk", []string{victim}}
	}
	return action{"partition", []string{victim}}
}

// planStep chooses the circumstances of a procedure.
func (m *model) planStep(procedure action) step {
	s := step{procedure: procedure, disorder: m.rng.IntN(3) == 0, together: m.rng.IntN(3) == 0}
	likely := []traffic{busy, busy, busy, idle, idle, idle, idle, offline, offline, fastClock, slowClock}
	s.traffic = likely[m.rng.IntN(len(likely))]
	if m.rng.IntN(2) == 0 {
		s.fault = m.planFault(procedure.kind)
	}
	return s
}

// generate returns the history of a seed. Even seeds use BFT, as in the rest of the robustness suite. A simulation
// runs neither that engine nor the companions. Only a simulation can found a network at the previous record version.
func generate(seed uint64, length int, simulated bool) history {
	h := history{seed: seed, ordering: []string{"bft", "raft"}[seed%2], old: simulated && seed%3 == 0}
	if simulated {
		h.ordering = "raft"
	}
	m := &model{rng: rand.New(rand.NewPCG(seed, 51)), organisations: slices.Clone(founders), old: h.old}
	var kinds []string
	for _, kind := range kindsOf(simulated) {
		kinds = append(kinds, slices.Repeat([]string{kind}, procedures[kind].weight)...)
	}
	for len(h.steps) < length {
		kind := kinds[m.rng.IntN(len(kinds))]
		args, ok := procedures[kind].plan(m)
		if !ok {
			continue
		}
		s := m.planStep(action{kind, args})
		h.steps = append(h.steps, s)
		if len(h.steps) < length && slices.Contains(invitesRecovery, kind) && m.rng.IntN(3) == 0 {
			h.steps = append(h.steps, m.planRecoveryAfter(s))
		}
	}
	return h
}

// kindsOf returns the sorted names of the procedures that a platform can run.
func kindsOf(simulated bool) []string {
	impossible := "raise-version"
	if simulated {
		impossible = "crash-companions"
	}
	kinds := slices.Sorted(maps.Keys(procedures))
	return slices.DeleteFunc(kinds, func(kind string) bool { return kind == impossible })
}

func TestAHistoryIsAFunctionOfItsSeed(t *testing.T) {
	for seed := range uint64(100) {
		simulated := seed >= 50
		text := generate(seed, 10, simulated).String()
		if again := generate(seed, 10, simulated).String(); again != text {
			t.Errorf("seed %d gives two histories:\n%s\n%s", seed, text, again)
		}
		if parsed, err := parseHistory(text); err != nil || parsed.String() != text {
			t.Errorf("%q is parsed as %q, %v", text, parsed, err)
		}
	}
}

// A pairSet holds pairs of procedures.
type pairSet map[[2]string]bool

// possiblePairs returns the pairs of procedures that can run back to back.
func possiblePairs(simulated bool) pairSet {
	pairs := pairSet{}
	for _, first := range kindsOf(simulated) {
		for _, second := range kindsOf(simulated) {
			pairs[[2]string{first, second}] = true
		}
	}
	for _, once := range []string{"raise-version", "add-organisation", "remove-organisation"} {
		delete(pairs, [2]string{once, once})
	}
	return pairs
}

// in returns those of the pairs that a history runs back to back.
func (p pairSet) in(h history) pairSet {
	found := pairSet{}
	for i := 1; i < len(h.steps); i++ {
		if pair := [2]string{h.steps[i-1].procedure.kind, h.steps[i].procedure.kind}; p[pair] {
			found[pair] = true
		}
	}
	return found
}

func (p pairSet) remove(h history) {
	for pair := range p.in(h) {
		delete(p, pair)
	}
}

// coverPairs returns few histories that together run every possible pair. It tries the seeds from the given one, and
// first takes only histories that have no pair in common.
func coverPairs(seed uint64, length int, simulated bool) (cover []history) {
	const triesPerRound = 10_000
	missing := possiblePairs(simulated)
	for wanted := length - 1; wanted > 0; wanted-- {
		for range triesPerRound {
			if h := generate(seed, length, simulated); len(missing.in(h)) >= wanted {
				cover = append(cover, h)
				missing.remove(h)
			}
			seed++
		}
	}
	return cover
}

func TestEveryProcedureFollowsEveryOther(t *testing.T) {
	for _, simulated := range []bool{false, true} {
		missing := possiblePairs(simulated)
		for _, h := range coverPairs(1, 5, simulated) {
			missing.remove(h)
		}
		if len(missing) > 0 {
			t.Errorf("no history has these procedures back to back (simulated: %t): %v", simulated, missing)
		}
	}
}

// A section with commands for operators needs a procedure above, so that a new runbook cannot be missed.
func TestEveryRunbookHasAProcedure(t *testing.T) {
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	var source []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source = append(source, text...)
	}
	pages, err := filepath.Glob(filepath.Join(manual, "changes", "*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatal(pages, err)
	}
	for _, page := range []string{"change.md", "incidents.md", "keys.md", "upgrade.md"} {
		pages = append(pages, filepath.Join(manual, page))
	}
	for _, page := range pages {
		for heading := range sections(t, page) {
			if !strings.Contains(string(source), fmt.Sprintf("%q", heading)) {
				t.Errorf("no procedure runs the commands of %q in %s", heading, page)
			}
		}
	}
}
