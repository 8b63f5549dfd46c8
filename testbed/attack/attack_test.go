package attack

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// harmless is an honest sample that the scenario takes for an attack: it must be
// reported as one that succeeded, or no other result means anything.
var harmless = Scenario{
	Name: "harmless", Attacker: "nobody", Answer: string(reason.BadSignature), Record: "none",
	run: func(ctx context.Context, s *stage) (string, error) {
		m, err := s.sensor(ctx, "harmless")
		if err != nil {
			return "", err
		}
		request, _, err := m.capture(ctx, m.key)
		if err != nil {
			return "", err
		}
		return m.attempt(ctx, request, reason.BadSignature)
	},
}

// TestEveryAttackIsAnswered tries all attacks on real nodes.
func TestEveryAttackIsAnswered(t *testing.T) {
	var tried []string
	err := Run(t.Context(), instrument.Default(), t.TempDir(), append([]Scenario{harmless}, All()...), func(r Result) {
		tried = append(tried, r.Name)
		if r.Held != (r.Name != harmless.Name) {
			t.Errorf("%s: held %v: %s", r.Name, r.Held, r.Seen)
		}
		if r.Seen == "" {
			t.Errorf("%s: nothing was seen", r.Name)
		}
	})
	if err != nil {
		t.Error(err)
	}
	if len(tried) != len(All())+1 {
		t.Errorf("tried %v", tried)
	}
}

// The same attacks meet the same answers where another instrument measures.
func TestAttacksOnEveryInstrument(t *testing.T) {
	testtier.Integration(t)
	scenarios, err := Named([]string{"tampered-sample", "one-colludes", "lying-gateway", "many-collude"})
	if err != nil {
		t.Fatal(err)
	}
	for _, of := range instrument.All() {
		if of == instrument.Default() {
			continue // all attacks are tried on it
		}
		tried := 0
		err := Run(t.Context(), of, t.TempDir(), scenarios, func(r Result) {
			if tried++; !r.Held {
				t.Errorf("%s: %s: %s", of.Name, r.Name, r.Seen)
			}
		})
		if err != nil || tried != len(scenarios) {
			t.Errorf("%s: %d attacks tried: %v", of.Name, tried, err)
		}
	}
}

// What is refused for another reason than the scenario's is no answer to it.
func TestOnlyTheExpectedReasonCounts(t *testing.T) {
	want := reason.BackDated
	if seen, err := wantRefusal(reason.New(want, "both sides"), want); err != nil ||
		!strings.Contains(seen, "both sides") {
		t.Errorf("%q, %v", seen, err)
	}
	var broken *succeededError
	for _, other := range []error{nil, reason.New(reason.Malformed, "")} {
		if _, err := wantRefusal(other, want); !errors.As(err, &broken) {
			t.Errorf("%v counts as %v", other, err)
		}
	}
	if _, err := wantRefusal(os.ErrDeadlineExceeded, want); errors.As(err, &broken) || err == nil {
		t.Errorf("an attempt that never arrived counts as %v", err)
	}
}

// The page names only attacks that there are, and knows how many.
func TestPageNamesAttacksThatThereAre(t *testing.T) {
	path := filepath.Join("..", "..", "docs", "security.md")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	_, part, found := strings.Cut(string(b), "\n## Attacks to run yourself\n")
	part, _, _ = strings.Cut(part, "\n## ")
	if want := fmt.Sprintf("# %d attacks ", len(All())); !found || !strings.Contains(part, want) {
		t.Errorf("%s does not say %q of its attacks", path, want)
	}
	named := regexp.MustCompile("`([a-z]+(?:-[a-z]+)+)`").FindAllStringSubmatch(part, -1)
	for _, name := range named {
		if _, ok := Find(name[1]); !ok {
			t.Errorf("%s names the attack %s, which there is not", path, name[1])
		}
	}
	if len(named) == 0 {
		t.Errorf("%s names no attack", path)
	}
	var names []string
	for _, s := range All() {
		names = append(names, s.Name)
	}
	slices.Sort(names)
	if distinct := len(slices.Compact(names)); distinct != len(All()) || distinct < 12 {
		t.Errorf("%d attacks of different names among %d, want at least 12", distinct, len(All()))
	}
	for _, s := range All() {
		if found, ok := Find(s.Name); !ok || found.Name != s.Name {
			t.Errorf("%s is not found by its name", s.Name)
		}
	}
}

// Attacks run in their one order, whatever the order of the names.
func TestNamedAttacksKeepTheirOrder(t *testing.T) {
	all := All()
	first, last := all[0].Name, all[len(all)-1].Name
	got, err := Named([]string{last, first, last})
	if err != nil || len(got) != 2 || got[0].Name != first || got[1].Name != last {
		t.Errorf("%d scenarios, %v", len(got), err)
	}
	if _, err := Named([]string{first, "no such attack"}); err == nil {
		t.Error("an unknown attack was found")
	}
}
