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

// A step is one procedure with its arguments, written as in "renew-tls:authority,replica".
type step struct {
	kind string
	args []string
}

func (s step) String() string {
	return strings.TrimSuffix(s.kind+":"+strings.Join(s.args, ","), ":")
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
		kind, args, _ := strings.Cut(word, ":")
		if word == "old" {
			h.old = true
		} else if _, ok := procedures[kind]; ok {
			h.steps = append(h.steps, step{kind, strings.FieldsFunc(args, func(r rune) bool { return r == ',' })})
		} else {
			return h, fmt.Errorf("history %q has the unknown procedure %q", text, kind)
		}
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
	"recover": {2, func(m *model) ([]string, bool) {
		first := m.pick()
		return []string{first, m.pick(first)}, true
	}, (*network).recoverByRootKeys},
	"lose-everything": {2, anywhere, (*network).loseEverything},
	"raise-version": {4, func(m *model) ([]string, bool) {
		possible := m.old
		m.old = false
		return nil, possible
	}, (*network).raiseVersion},
}

// generate returns the history of a seed. Even seeds use BFT, as in the rest of the robustness suite.
func generate(seed uint64, length int) history {
	h := history{seed: seed, ordering: []string{"bft", "raft"}[seed%2], old: seed%3 == 0}
	m := &model{rng: rand.New(rand.NewPCG(seed, 51)), organisations: slices.Clone(founders), old: h.old}
	var kinds []string
	for _, kind := range slices.Sorted(maps.Keys(procedures)) {
		kinds = append(kinds, slices.Repeat([]string{kind}, procedures[kind].weight)...)
	}
	for len(h.steps) < length {
		kind := kinds[m.rng.IntN(len(kinds))]
		if args, ok := procedures[kind].plan(m); ok {
			h.steps = append(h.steps, step{kind, args})
		}
	}
	return h
}

func TestAHistoryIsAFunctionOfItsSeed(t *testing.T) {
	for seed := range uint64(100) {
		text := generate(seed, 10).String()
		if again := generate(seed, 10).String(); again != text {
			t.Errorf("seed %d gives two histories:\n%s\n%s", seed, text, again)
		}
		if parsed, err := parseHistory(text); err != nil || parsed.String() != text {
			t.Errorf("%q is parsed as %q, %v", text, parsed, err)
		}
	}
}

// pairsIn returns the pairs of procedures of which the second follows the first in one of the histories.
func pairsIn(histories []history) map[[2]string]bool {
	pairs := make(map[[2]string]bool)
	for _, h := range histories {
		for i, later := range h.steps {
			for _, earlier := range h.steps[:i] {
				pairs[[2]string{earlier.kind, later.kind}] = true
			}
		}
	}
	return pairs
}

func TestEveryProcedureFollowsEveryOther(t *testing.T) {
	var histories []history
	for seed := range uint64(1000) {
		histories = append(histories, generate(seed, 10))
	}
	pairs := pairsIn(histories)
	for earlier := range procedures {
		for later := range procedures {
			if !pairs[[2]string{earlier, later}] && (earlier != "raise-version" || later != earlier) {
				t.Errorf("no history has %s after %s", later, earlier)
			}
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
