package standing

import (
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/testbed/attack"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

func run(line string) (code int, output string) {
	var out strings.Builder
	code = command.Main(withAnyAge(strings.Fields(line)), strings.NewReader(""), &out, &out)
	return code, out.String()
}

// serveRetired serves one measurement, and writes the trust bundle "retired", in which its signers are replaced.
func serveRetired(t *testing.T) *served {
	t.Helper()
	prepare(t)
	s := serve(t, "speed", state.RecordVersion)
	s.pass(s.register("m-1", "km 7", always), 0)
	s.write("retired", s.RetiredTrust().Bytes())
	return s
}

func TestB6_EverySurfaceNoticesAReplicaWithRetiredKeys(t *testing.T) {
	s := serveRetired(t)
	for line, keepsCode := range map[string]bool{
		"audit": false, "audit report": false, "affected --meter m-1": false, "daily write @/days": false,
		"meter silence": true, "meter measurements m-1": true, "events": false,
		"completeness prove m-1 --from 1 --until 2 --out @/complete":      false,
		"meter bill m-1 --from 2026-01-01 --until 2026-01-02":             false,
		"meter bill m-1 --every 1h --from 2026-01-01 --until 2026-01-02":  false,
		"meter bill --all --csv --from 2026-01-01 --until 2026-01-02":     false,
		fmt.Sprintf("approval history %x", s.instrument.Current().Digest): false,
	} {
		line = strings.ReplaceAll(line, "@", s.dir) + " --server " + s.endpoint.Address + " --spki " + s.endpoint.SPKI
		want, before := run(line + " --trust " + s.path("trust"))
		if !keepsCode {
			want = 2
		}
		s.must(os.RemoveAll(s.path("complete")))
		code, after := run(line + " --trust " + s.path("retired"))
		if code != want || strings.Contains(before, "been replaced") || !strings.Contains(after, "been replaced") {
			t.Errorf("%s: exit code %d, want %d:\n%s", line, code, want, after)
		}
	}
}

func TestB6_NoReplaySucceedsUnderRetiredKeys(t *testing.T) {
	s := serveRetired(t)
	replica := " --server " + s.endpoint.Address + " --spki " + s.endpoint.SPKI
	for _, line := range []string{
		"account",
		"canary list",
		"events --state " + s.path("events.state"),
		"key uses m-1",
		"meter silence --silent 876000h",
		"counterproof speed --publisher Club --publish " + s.path("published"),
	} {
		code, out := run(line + replica + " --trust " + s.path("retired"))
		if code != 2 || !strings.Contains(out, "To settle this") {
			t.Errorf("%s: exit code %d, want 2 and a remedy:\n%s", line, code, out)
		}
		if _, err := os.Stat(s.path("published")); err == nil {
			t.Errorf("%s published a result:\n%s", line, out)
		}
		if code, out := run(line + replica + " --trust " + s.path("trust")); code != 0 {
			t.Errorf("%s, with the bundle of that time: exit code %d:\n%s", line, code, out)
		}
	}
}

// writeWitnessed writes a witnessed checkpoint and its policy, as the files "witnessed" and "witnesses" in dir.
func writeWitnessed(dir string, c *tlog.Certificate, must func(error)) {
	verifierKey := func(name string, kind tlog.KeyType) tlog.VerifierKey {
		public, _ := statetest.Key(name).Public().(ed25519.PublicKey)
		key, err := tlog.NewVerifierKey(name, kind, public)
		must(err)
		return key
	}
	origin := c.Checkpoint.Origin
	fed, err := tlog.SignLog(statetest.Key(origin), c.Checkpoint)
	must(err)
	cosigned, err := tlog.Cosign(statetest.Key("w-1"), "w-1", c.Checkpoint, 1_700_000_000)
	must(err)
	signatures, err := witness.New(fed, []tlog.Cosignature{cosigned})
	must(err)

	policy := fmt.Appendf(nil, "log %s\nwitness w-1 %s\nquorum w-1\n",
		verifierKey(origin, tlog.LogKey), verifierKey("w-1", tlog.CosignerKey))
	must(os.WriteFile(filepath.Join(dir, "witnesses"), policy, 0o600))
	must(os.WriteFile(filepath.Join(dir, "witnessed"), signatures.Behind(c.Text()), 0o600))
}

func TestB6_NoCheckPassesUnderRetiredKeys(t *testing.T) {
	s := serveRetired(t)
	replica := " --server " + s.endpoint.Address + " --spki " + s.endpoint.SPKI
	s.lacre("completeness prove m-1 --from 1 --until 1 --out %s", s.path("complete"))
	file, err := completeness.Parse(s.read("complete"))
	s.must(err)
	certified, err := tlog.ParseCertificate(file.GetCertificate())
	s.must(err)
	writeWitnessed(s.dir, certified, s.must)

	passed := regexp.MustCompile(
		`(?m)^(verified|complete):|"verdict": ?"verified"|checks passed|no measurement is affected`)
	for _, line := range []string{
		"audit" + replica,
		"audit report" + replica,
		"audit report --from 2026-01-01" + replica,
		"affected --meter m-1" + replica,
		"affected --parameters m-1/1 --until 2000-01-01" + replica, // selects nothing
		"completeness verify @/complete",
		"witness verify @/witnessed --witnesses @/witnesses",
	} {
		for _, format := range []string{"", " --json"} {
			line := strings.ReplaceAll(line, "@", s.dir) + format
			if code, out := run(line + " --trust " + s.path("trust")); code != 0 || !passed.MatchString(out) {
				t.Errorf("%s, with the bundle of that time: exit code %d:\n%s", line, code, out)
			}
			code, out := run(line + " --trust " + s.path("retired"))
			if code != 2 || passed.MatchString(out) || !strings.Contains(out, "To settle this") {
				t.Errorf("%s: exit code %d, want 2 and a remedy:\n%s", line, code, out)
			}
		}
	}
}

func TestB6_OldRecordsStayUnchallengedAfterAllKeysAreReplaced(t *testing.T) {
	testtier.Integration(t)
	prepare(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const name = "retired-keys" // of the scenario, its network's directory and its meter
	dir := t.TempDir()
	scenario, _ := attack.Find(name)
	must(attack.Run(t.Context(), instrument.Default(), dir, []attack.Scenario{scenario}, func(attack.Result) {}))
	n, err := devnet.Load(filepath.Join(dir, name))
	must(err)
	stop, err := n.Start(t.Context(), slog.New(slog.DiscardHandler))
	must(err)
	defer func() { must(stop()) }()
	connection, err := n.Dial(n.ByRole(recordv1.Role_ROLE_REPLICA)[0].ID, nil)
	must(err)
	defer connection.Close()
	client := ledgerv1.NewLedgerServiceClient(connection)
	page, err := client.ListMeasuredValues(t.Context(),
		&ledgerv1.ListMeasuredValuesRequest{MeterId: name, WithReceipts: true})
	must(err)
	first, err := change.ReadTrust(n.TrustPath())
	must(err)
	must(os.WriteFile(filepath.Join(dir, "old"), page.GetMeasurements()[0].GetReceipt(), 0o600))
	must(os.WriteFile(filepath.Join(dir, "newest"), change.Newer(t.Context(), client, first).Bytes(), 0o600))
	proof, err := tlog.ParseProof(page.GetMeasurements()[0].GetReceipt())
	must(err)
	writeWitnessed(dir, proof.Certificate, must)
	for _, c := range [][2]string{
		{"receipt verify @/old --trust @/newest --strict=false", "Not confirmed"},
		{"receipt verify @/old --trust @/newest --today", "newest keys certify"},
		{"receipt renew @/old --trust @/newest", "renewed"},
		{"receipt verify @/old --trust @/newest --strict=false", "newest keys certify"},
		{"receipt get " + name + " 1 --out @/receipt", ""},
		{"receipt verify @/receipt --trust @/newest", "verified"},
		{"bundle get " + name + " 1 --out @/bundle", ""},
		{"receipt verify @/bundle --trust @/newest", "verified"},
		{"meter measurements " + name + " --trust @/newest", "unchallenged"},
		{"audit --trust @/newest", "verified"},
		{"affected --meter " + name + " --trust @/newest", "complete:"},
		{"completeness prove " + name + " --from 1 --until 1 --out @/complete --trust @/newest", "verified"},
		{"witness verify @/witnessed --witnesses @/witnesses --trust @/newest --today", "verified"},
		{"daily write @/days --trust @/newest", ""},
	} {
		code, out := run(strings.ReplaceAll(c[0], "@", dir) + " --network " + n.Dir)
		if code != 0 || !strings.Contains(out, c[1]) || c[1] != "Not confirmed" && strings.Contains(out, "Not confirmed") {
			t.Errorf("%s: exit code %d, want 0 and %q:\n%s", c[0], code, c[1], out)
		}
	}
}
