// Package histories tests that every runbook works on a network with a past. It generates a sequence of operators'
// procedures from a seed, and runs the commands of docs/operate on the network of the deployment guide while a meter
// sends samples.
//
// Source: docs/testing.md, "Operators' histories".
//
// Invariants:
//   - The model knows only which organisations and nodes exist. Every command comes from a page of the manual.
//   - A command that is killed and run again either finishes its work or reports that the work is done.
//   - After each procedure, receipts arrive and `lacre status` agrees. The web site, the mirror and a new time stamp
//     have the newest records. At the end, every receipt verifies and the audit passes.
package histories

import (
	"flag"
	"fmt"
	"path/filepath"
	"testing"
)

var (
	binFlag     = flag.String("bin", "", "directory of the programs")
	seedFlag    = flag.Uint64("seed", 1, "seed of the first generated history; later seeds count up from it")
	countFlag   = flag.Int("histories", 0, "number of histories to generate")
	lengthFlag  = flag.Int("procedures", 10, "number of procedures in a generated history")
	casesFlag   = flag.Bool("cases", false, "also run the histories that once failed")
	historyFlag = flag.String("history", "", "run only this history, as a failure printed it")
)

// cases are the shortest histories that have failed.
var cases = []string{
	"1 bft renew-tls:authority,replica renew-tls:institute,replica join-by-replay:university",
	"2 bft back-up:operator recover:authority,university restore:operator",
	"3 raft recover:authority,university join-by-replay:institute recover:authority,university",
	"4 raft renew-tls:authority,approval replace-root-key:institute replace-machine:institute",
	"5 bft recover:university,institute",
	"6 raft restore-machine:operator,replica",
	"7 bft renew-tls:institute,replica move-to-cold:institute renew-tls:authority,replica",
	"9 bft renew-tls:authority,replica renew-tls:institute,replica renew-tls:operator,replica " +
		"renew-tls:university,replica join-by-replay:university",
	"10 bft " + totalLoss,
	"11 raft " + totalLoss,
}

// totalLoss destroys every machine of a network with a past. The university's backup predates the county's join.
const totalLoss = "renew-tls:authority,replica renew-tls:university,replica renew-tls:institute,endorser " +
	"back-up:university add-organisation:county1 lose-everything:university,earlier"

// TestHistories runs the histories that its flags select, which `make histories` sets. It checks that the fixed cases
// can be read even if none is selected.
func TestHistories(t *testing.T) {
	var all []history
	for _, text := range cases {
		h, err := parseHistory(text)
		if err != nil {
			t.Fatal(err)
		}
		if *casesFlag {
			all = append(all, h)
		}
	}
	for i := range uint64(*countFlag) {
		all = append(all, generate(*seedFlag+i, *lengthFlag))
	}
	if *historyFlag != "" {
		h, err := parseHistory(*historyFlag)
		if err != nil {
			t.Fatal(err)
		}
		all = []history{h}
	}
	t.Logf("%d histories cover %d of the %d ordered pairs of procedures", len(all), len(pairsIn(all)),
		len(procedures)*len(procedures)-1) // the record version is raised only once
	bin, err := filepath.Abs(*binFlag)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range all {
		t.Run(fmt.Sprint(h.seed), func(t *testing.T) {
			t.Parallel()
			t.Log(h)
			play(t, bin, h)
		})
	}
}
