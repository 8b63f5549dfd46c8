package model

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

var all = flag.Bool("all", false, "also run the searches that are too large for the gate")

// The founding replicas are 0 to 3, and by default replica 0 lies. search.pml explains the parameters.
const (
	defaults = "HEIGHT=3 WINDOW=2 LIARS=1 NEXT=0 DISKS=0 RECOVER=0 UNSIGNED=0 INVALID=0 WITHOUT=0"

	replaced     = " NEXT=29"          // replica 4 replaces replica 1
	liarReplaced = " NEXT=30 LIARS=17" // replica 4 replaces replica 0, and also lies
	added        = " NEXT=31"
	removed      = " NEXT=14" // the liar leaves
)

type search struct {
	name, parameters string
	small            bool // whether the gate runs it
}

var safe = []search{
	{"old disk", "DISKS=1 RECOVER=1", true},                                // 89,143 states
	{"change", "RECOVER=1 HEIGHT=2" + replaced, true},                      // 3,863 states
	{"invalid block", "INVALID=1", true},                                   // 184 states
	{"long", "DISKS=1 RECOVER=1 HEIGHT=5", false},                          // 721,186 states
	{"wide window", "DISKS=1 HEIGHT=5 WINDOW=3", false},                    // 1,159,522 states
	{"two old disks", "DISKS=2 WINDOW=1 RECOVER=1", false},                 // 1,547,410 states
	{"undetected old disk", "DISKS=1 RECOVER=1 LIARS=0", false},            // 771,045 states
	{"unsigned blocks", "UNSIGNED=1 RECOVER=1 HEIGHT=2" + replaced, false}, // 75,019 states
	{"replace", "DISKS=1 RECOVER=1 WINDOW=1" + replaced, false},            // 1,540,282 states
	{"replace with a window", "DISKS=1" + replaced, false},                 // 3,348,353 states
	{"replace the liar", "DISKS=1 RECOVER=1" + liarReplaced, false},        // 580,884 states
	{"add", "DISKS=1 RECOVER=1 WINDOW=1" + added, false},                   // 1,468,462 states
	{"remove", "DISKS=1 RECOVER=1" + removed, false},                       // 580,884 states
	// Within these bounds, safety does not depend on two of the rules.
	{"C6_new_quorum", "WITHOUT=C6_new_quorum RECOVER=1" + replaced, false},
	{"C8_config", "WITHOUT=C8_config RECOVER=1" + replaced, false},
}

// necessary has a search for each assumption and rule whose removal must give a counterexample.
var necessary = []search{
	{"at_most_F", "DISKS=1", true}, // a liar and an undetected old disk: the known weakness of rule C7
	{"honest_survivors", "RECOVER=1", true},
	{"intact_survivors", "RECOVER=1 DISKS=1", false},
	{"survivors_hold_all", "RECOVER=1", true},
	{"C1_extends", "", true},
	{"C1_durable", "", false},
	{"C2_valid", "INVALID=1", false},
	{"C3_certified", "", false},
	{"C6_overlap", "", false},
	{"C6_old_quorum", replaced, false},
	{"C6_barrier", replaced, false},
	{"C7_window", "DISKS=1 WINDOW=1", false},
	{"C7_start", "DISKS=1", false},
	{"C7_promise", "DISKS=1", false},
	{"C7_durable", "DISKS=1", false},
	{"C7_bound", "DISKS=1", false},
	{"C7_anchor", "DISKS=1", true},
	{"C7_others", "DISKS=1", false},
	{"C7_signing", "DISKS=2 WINDOW=1", false},
	{"C7_ask_again", "DISKS=1 WINDOW=1" + replaced, false},
	{"C8_count", "RECOVER=1" + replaced, false},
	{"C8_previous", "RECOVER=1 HEIGHT=2" + replaced, false},
	{"C8_holders", "UNSIGNED=1 RECOVER=1 HEIGHT=2" + replaced, false},
	{"C8_new_keys", "RECOVER=1", false},
}

func TestNoConflictingBlocksAreCertified(t *testing.T) {
	testtier.Integration(t)
	each(t, safe, func(t *testing.T, s search) {
		if trail := counterexample(t, s.parameters, !s.small); trail != "" {
			t.Errorf("counterexample:\n%s", trail)
		}
	})
}

func TestEachRuleAndAssumptionIsNecessary(t *testing.T) {
	testtier.Long(t)
	each(t, necessary, func(t *testing.T, s search) { mustFork(t, s.parameters+" WITHOUT="+s.name) })
}

func TestTwoLiarsOfFourCertifyAFork(t *testing.T) {
	testshort.StartsProcesses(t)
	mustFork(t, "LIARS=3")
}

func TestEveryRuleIsRemovedInASearch(t *testing.T) {
	searches := slices.Concat(necessary, safe)
	for _, rule := range regexp.MustCompile(`\bC\d_\w+`).FindAllString(rules, -1) {
		// C7_reports makes it likely that an old disk is detected. The model never relies on that.
		if rule != "C7_reports" && !slices.ContainsFunc(searches, func(s search) bool { return s.name == rule }) {
			t.Errorf("no search removes %s", rule)
		}
	}
}

func each(t *testing.T, searches []search, test func(*testing.T, search)) {
	t.Helper()
	testshort.StartsProcesses(t)
	for _, s := range searches {
		if s.small || *all {
			t.Run(s.name, func(t *testing.T) { test(t, s) })
		}
	}
}

func mustFork(t *testing.T, parameters string) {
	t.Helper()
	trail := counterexample(t, parameters, false)
	if trail == "" {
		t.Fatal("there is no counterexample")
	}
	t.Log("\n" + trail)
}

// counterexample returns steps that violate the property, or "" if an exhaustive search finds none.
func counterexample(t *testing.T, parameters string, optimise bool) string {
	t.Helper()
	testneed.Packages(t, "spin", "gcc", "libc6-dev")
	dir := t.TempDir()
	text, err := os.ReadFile("search.pml")
	if err != nil {
		t.Fatal(err)
	}
	var header strings.Builder
	for parameter := range strings.FieldsSeq(defaults + " " + parameters) {
		name, value, _ := strings.Cut(parameter, "=")
		header.WriteString("#undef " + name + "\n#define " + name + " " + value + "\n")
	}
	if err := write(dir, header.String()+string(text)); err != nil {
		t.Fatal(err)
	}
	must := func(program string, args ...string) string {
		out, err := run(t.Context(), dir, "", program, args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	level := "-O0"
	if optimise {
		level = "-O2"
	}
	must("spin", "-a", mainFile)
	must("gcc", level, "-w", "-DSAFETY", "-DNOREDUCE", "-DMEMLIM=4000", "-o", "pan", "pan.c")
	out := must(filepath.Join(dir, "pan"), "-n", "-b", "-w23") // -b makes the depth limit an error
	if strings.Contains(out, "assertion violated") && strings.Contains(out, "newest") {
		return regexp.MustCompile(`(?m)^spin:.*\n`).ReplaceAllString(must("spin", "-T", "-B", "-t", mainFile), "")
	}
	if !strings.Contains(out, "errors: 0") || strings.Contains(out, "Search not completed") {
		t.Fatalf("the search is incomplete:\n%s", out)
	}
	t.Log(regexp.MustCompile(`\S+ states, stored`).FindString(out))
	return ""
}
