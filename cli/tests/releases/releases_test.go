// Package releases continues the stored network of every release with the current code.
//
// Each archive in testdata is a stopped development network that the programs of one release wrote, with all its
// private keys. pack.sh makes such an archive. The nodes run in simulated time, from the moment at which the network
// was stopped, so no approval or verification ever expires. Their ports exist only in memory.
//
// Source: CONTRIBUTING.md, "Releases".
package releases

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// A storedNetwork describes an archive.
type storedNetwork struct {
	release       string
	ordering      string
	recordVersion uint32
	measurements  int    // in the whole ledger
	meter         string // a simulated speed meter that has measured, and can measure again
}

func (s storedNetwork) name() string { return s.release + "-" + s.ordering }

var storedNetworks = []storedNetwork{
	{"0.1.0", "raft", 1, 24, "m-ed"},
	{"0.2.0", "raft", 4, 13, "my-meter"},
	{"0.2.0", "bft", 4, 5, "my-meter"},
	{"0.3.0", "raft", 5, 14, "my-meter"},
	{"0.3.0", "bft", 5, 3, "my-meter"},
	{"0.4.0", "raft", 6, 7, "my-meter"},
	{"0.5.0", "raft", 6, 5, "my-meter"},
	{"0.6.0", "raft", 6, 5, "my-meter"},
	{"0.7.0", "raft", 6, 17, "road"},
}

func TestEveryReleaseHasAStoredNetwork(t *testing.T) {
	table, err := os.ReadFile("../../../platform/version/releases.txt")
	must(t, err)
	var releases []string
	for line := range strings.Lines(string(table)) {
		if !strings.HasPrefix(line, "#") {
			release, _, _ := strings.Cut(line, " ")
			releases = append(releases, release)
		}
	}
	var stored []string
	for _, s := range storedNetworks {
		stored = append(stored, s.release)
	}
	if stored = slices.Compact(stored); !slices.Equal(stored, releases) {
		t.Errorf("networks are stored for %v, but the releases are %v; see CONTRIBUTING.md", stored, releases)
	}
}

func TestStoredNetworksStartServeAuditAndAreRaised(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	for _, stored := range storedNetworks {
		t.Run(stored.name(), func(t *testing.T) {
			dir := t.TempDir()
			stopped := unpack(t, filepath.Join("testdata", stored.name()+".tar.zst"), dir)
			t.Chdir(dir)
			t.Setenv("XDG_CACHE_HOME", t.TempDir())
			t.Setenv(base.TrustVariable, "")
			perfect := func(string, netip.AddrPort) socketstest.Link { return socketstest.Link{} }
			socketstest.SimulateLoopback(t, perfect, func(t *testing.T) {
				must(t, sleep.For(t.Context(), time.Until(stopped.Add(time.Minute))))
				continueNetwork(t, stored)
			})
		})
	}
}

// continueNetwork runs the network in the directory "net".
func continueNetwork(t *testing.T, stored storedNetwork) {
	n, err := devnet.Load("net")
	must(t, err)
	stop, err := n.Start(t.Context(), slog.New(slog.DiscardHandler))
	must(t, err)
	defer func() { must(t, stop()) }()

	verify(t, "net/meters/"+stored.meter+"/outbox/receipts/00000000000000000001.receipt")
	fetchAndVerify(t, stored.meter, 1)
	audit(t, stored.measurements)
	checkVersionNotice(t, stored.recordVersion)

	if stored.recordVersion < state.RecordVersion {
		raise(t)
		checkVersionNotice(t, state.RecordVersion)
		fetchAndVerify(t, stored.meter, 1)
	}

	kept, err := filepath.Glob("net/meters/" + stored.meter + "/outbox/receipts/*.receipt")
	must(t, err)
	lacre(t, "meter simulate %s --passes 1 --value 80 --seed 1 --network net", stored.meter)
	fetchAndVerify(t, stored.meter, len(kept)+1)
	audit(t, stored.measurements+1)
}

// lacre runs a command that must exit with 0, and returns its standard output.
func lacre(t *testing.T, format string, args ...any) string {
	t.Helper()
	line := fmt.Sprintf(format, args...)
	var stdout, stderr strings.Builder
	if code := command.Run(t.Context(), strings.Fields(line), strings.NewReader(""), &stdout, &stderr); code != 0 {
		t.Fatalf("lacre %s: exit code %d\n%s%s", line, code, &stdout, &stderr)
	}
	return stdout.String()
}

// verify checks that a receipt or a bundle is genuine, and returns the report. Objections to the value are allowed.
func verify(t *testing.T, path string) string {
	t.Helper()
	return lacre(t, "receipt verify %s --trust net/trust --strict=false", path)
}

var reexecuted = regexp.MustCompile(`(?m)^verified +re-execution`)

// fetchAndVerify gets the receipt and the bundle of a measurement from the network, and verifies both.
func fetchAndVerify(t *testing.T, meter string, counter int) {
	t.Helper()
	dir, err := os.MkdirTemp(".", "fetched") //nolint:usetesting // lacre splits at spaces, which t.TempDir may have.
	must(t, err)
	lacre(t, "receipt get %s %d --network net --out %s/receipt", meter, counter, dir)
	verify(t, dir+"/receipt")
	lacre(t, "bundle get %s %d --network net --out %s/bundle", meter, counter, dir)
	if report := verify(t, dir+"/bundle"); !reexecuted.MatchString(report) {
		t.Errorf("measurement %d of %s was not recomputed:\n%s", counter, meter, report)
	}
}

// audit replays the whole ledger, and recomputes every measurement.
func audit(t *testing.T, measurements int) {
	t.Helper()
	want := fmt.Sprintf("all %d measurements", measurements)
	if report := lacre(t, "audit --network net"); !strings.Contains(report, want) {
		t.Errorf("the audit does not cover %s:\n%s", want, report)
	}
}

// raise changes the network to the newest record version.
func raise(t *testing.T) {
	t.Helper()
	lacre(t, "network change draft --record-version %d --network net --out raise.json", state.RecordVersion)
	digest := lacre(t, "statement show raise.json --digest")
	lacre(t, "statement sign raise.json --digest %s --network net --submit --key net/keys/authority.pem "+
		"--key net/keys/institute.pem --key net/keys/operator.pem", digest)
}

// checkVersionNotice checks that "lacre status" succeeds, and gives its notice only below the newest record version.
func checkVersionNotice(t *testing.T, recordVersion uint32) {
	t.Helper()
	var status struct{ Items []doctor.Item }
	must(t, json.Unmarshal([]byte(lacre(t, "status --network net --json")), &status))
	noticed := slices.ContainsFunc(status.Items, func(i doctor.Item) bool {
		return i.Check == "records" && i.Level == doctor.Notice
	})
	if want := recordVersion < state.RecordVersion; noticed != want {
		t.Fatalf("at record version %d, the status has a notice: %t, want %t\n%v", recordVersion, noticed, want,
			status.Items)
	}
	if !noticed {
		return
	}
	screen := lacre(t, "status --network net")
	for _, want := range []string{
		fmt.Sprintf("has record version %d,", recordVersion),
		fmt.Sprintf("lacre network change draft --record-version %d", state.RecordVersion),
	} {
		if !strings.Contains(screen, want) {
			t.Errorf("the status lacks %q:\n%s", want, screen)
		}
	}
}
