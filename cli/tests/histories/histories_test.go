// Package histories tests that every runbook works on a network with a past, and on a bad day. A seed generates a
// sequence of operators' procedures, with faults and a meter's traffic. The commands of docs/operate then run on the
// network of the deployment guide, either as real processes or in a simulation.
//
// Source: docs/testing.md, "Operators' histories".
//
// Invariants:
//   - The model knows only which organisations and nodes exist. Every command comes from a page of the manual.
//   - A command that is interrupted and run again either finishes its work or reports that the work is done.
//   - After each procedure, `lacre status` says that the network can measure. Unless the meter is idle, every sample
//     gets its receipt within four minutes, and only a wrong clock excuses a refusal. With real processes, the web
//     site, the mirror and a new time stamp then have the newest records.
//   - At the end, every replica has each receipt's record unless a recovery dropped its block, and the audit passes.
//
// A quarter of the commands are first interrupted, and then repeated. For each procedure, the seed also chooses:
//
//   - The state of the meter, which uses the SDK: busy, idle, offline with a backlog, or with a fast or slow clock.
//   - A fault before or during the procedure: a stopped node, a lost disk, a partition or a delay. A recovery may
//     also have a lagging survivor.
//   - Disorder: organisations act out of turn, and files reach the shared folder late or twice.
//   - Signers who act together: all have read the shared folder before any of them signs.
//
// If a command fails or awaits something during a fault, the operators end the fault and repeat the command.
//
// `make histories` runs ten procedures in a history, with real processes, over Raft or, for even seeds, over BFT. A
// new root key is made with --encrypt. A killed node gets SIGKILL, and an interrupted command is killed at an early
// write, flush or rename. Instead of a partition or a delay, the machine's nodes are killed.
//
// `make simulation` runs the services, the SDK and the commands in one synctest bubble, over Raft. A history has five
// procedures, and together the histories run every possible pair back to back. It has no web site, mirror or time
// stamps, and leaves out --encrypt, which takes a second. A killed node shuts down, but nothing that it sends
// arrives. An interrupted command is cancelled, as by Ctrl-C. A partition or a delay affects the links of one
// machine, and callers without a node's key see both sides of a partition.
//
// The gate simulates the fixed histories in simulatedCases. A failure prints its history, and keeps a directory with
// every command's output and every node's log. A seed does not fix keys or scheduling, so repeat a failure a few
// times. To shorten it, remove steps and circumstances from the printed history. Then add the result to the fixed
// cases.
package histories

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

var (
	binFlag     = flag.String("bin", "", "directory of the programs")
	seedFlag    = flag.Uint64("seed", 1, "seed of the first generated history; later seeds count up from it")
	countFlag   = flag.Int("histories", 0, "number of histories to generate")
	lengthFlag  = flag.Int("procedures", 10, "number of procedures in a generated history")
	pairsFlag   = flag.Bool("pairs", false, "also run histories in which every procedure follows every other")
	casesFlag   = flag.Bool("cases", false, "also run the histories that once failed")
	historyFlag = flag.String("history", "", "run only this history, as a failure printed it")
	dirFlag     = flag.String("dir", "", "simulate the history in this process, and in this empty directory")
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
	"12 bft second-disaster:authority,university,new",
	"13 raft second-disaster:authority,university,new",
	"14 bft second-disaster:authority,university,old",
	"15 raft second-disaster:authority,university,old",
}

// simulatedCases are the histories that the gate simulates.
var simulatedCases = []string{
	// Each of these once left a recovered network dead.
	"1 raft renew-tls:institute,replica/idle recover:authority,university,operator/idle",
	"2 raft change-in-folder:institute/idle recover:authority,university/idle",
	"3 raft lose-ledgers/idle",
	// The backup lacked the newest certificates.
	"4 raft lose-everything:university",
	// The approval service was not ready for the lost decisions.
	"100 raft move-to-cold:university lose-everything:authority/disorder/stop:operator,replica",
	// A restarted meter reported a capture as refused, although it had signed the capture again.
	"110 raft lose-ledgers/slow-clock recover:institute,university/fast-clock/disorder/stop:institute,replica",
	// A sync reported success, although the ledger had no leader and did not take the folder's statements.
	"98677148 raft replace-machine:institute/disorder/stop:operator,replica",
	// The meter waited for a mutex during a slow call, which stopped the simulated clock.
	"237424954 raft renew-tls:operator,replica/idle recover:university,authority/idle " +
		"join-by-replay:operator/delay:operator",
	// The files of a finished recovery blocked the next one.
	"13 raft second-disaster:authority,university,new",
	"15 raft second-disaster:authority,university,old change-in-folder:institute",
	// A new node had the id of one that was registered after the abandoned recovery.
	"17 raft second-disaster:authority,operator,old/idle replace-machine:authority",
	// Each signer waited for the others, and none submitted the change.
	"16 raft change-in-folder:institute/together",
	// These have the other procedures and faults.
	"6 raft old raise-version/lose-disk:operator add-organisation:county1/disorder/delay:authority " +
		"replace-root-key:county1/offline/partition:institute remove-organisation:county1/idle",
	"7 raft replace-machine:operator/offline/disorder/partition:institute join-from-snapshot:authority " +
		"restore-machine:institute,replica/stop:operator,gateway move-replica:university/delay:university",
	"8 raft replace-gateway/disorder replace-endorser:institute/stop:university,endorser " +
		"add-approval-service:operator/idle restore:authority/idle lose-address-book:institute join-by-replay:operator",
}

// totalLoss destroys every machine of a network with a past. The university's backup predates the county's join.
const totalLoss = "renew-tls:authority,replica renew-tls:university,replica renew-tls:institute,endorser " +
	"back-up:university add-organisation:county1 lose-everything:university,earlier"

// chosen returns the histories that the flags select. It checks that the fixed cases can be read even if none is
// selected.
func chosen(t *testing.T, fixed []string, simulated bool) (all []history) {
	if *historyFlag != "" {
		return []history{mustParse(t, *historyFlag)}
	}
	for _, text := range fixed {
		if h := mustParse(t, text); *casesFlag {
			all = append(all, h)
		}
	}
	for i := range uint64(*countFlag) {
		all = append(all, generate(*seedFlag+i, *lengthFlag, simulated))
	}
	if *pairsFlag {
		all = append(all, coverPairs(*seedFlag+uint64(*countFlag), *lengthFlag, simulated)...)
	}

	missing := possiblePairs(simulated)
	for _, h := range all {
		missing.remove(h)
	}
	t.Logf("%d histories; %d possible pairs of procedures do not run back to back", len(all), len(missing))
	return all
}

func mustParse(t *testing.T, text string) history {
	h, err := parseHistory(text)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// workDir returns an empty directory for a history. After a failure it is kept, with all files and logs.
func workDir(t *testing.T, h history, target string) string {
	dir, err := os.MkdirTemp("", "lacre-history") //nolint:usetesting // t.TempDir would remove the logs.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the logs are in %s\nrepeat with: make %s HISTORY='%s'", dir, target, h)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// TestHistories runs histories with real processes. `make histories` sets its flags.
func TestHistories(t *testing.T) {
	bin, err := filepath.Abs(*binFlag)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range chosen(t, cases, false) {
		t.Run(fmt.Sprint(h.seed), func(t *testing.T) {
			t.Parallel()
			t.Log(h)
			dir := workDir(t, h, "histories")
			play(t, newProcesses(t, bin, dir), h, dir)
		})
	}
}

// hangLimit is the real time after which a simulation counts as hung.
const hangLimit = testwait.Patience

// TestSimulation runs histories in simulated time, each in a new process. `make simulation` sets its flags. Without
// them it runs the fixed cases.
func TestSimulation(t *testing.T) {
	testtier.Integration(t)
	testshort.StartsProcesses(t)
	testneed.Packages(t, "openssl")
	if *dirFlag != "" {
		simulate(t, mustParse(t, *historyFlag), *dirFlag)
		return
	}
	*casesFlag = *casesFlag || *countFlag == 0 && !*pairsFlag
	for _, h := range chosen(t, simulatedCases, true) {
		t.Run(fmt.Sprint(h.seed), func(t *testing.T) {
			t.Parallel()
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestSimulation$",
				"-test.timeout="+hangLimit.String(), "-history="+h.String(), "-dir="+workDir(t, h, "simulation"))
			child.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400") // both save processor time
			if said, err := child.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, said)
			}
		})
	}
}
