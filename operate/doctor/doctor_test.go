package doctor_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/bucket/buckettest"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/loopback"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	replica  = "replica-institute"
	endorser = "endorser-institute"
)

// TestDoctorNamesWhatIsWrong runs a network, and examines it as it is and after
// one thing was changed in the files, which the running nodes have read already.
func TestDoctorNamesWhatIsWrong(t *testing.T) {
	n := network(t)
	start(t, n)
	other, created, err := devnet.LoadOrCreate(t.TempDir(), time.Now())
	if err != nil || !created {
		t.Fatalf("another network: created %v, %v", created, err)
	}
	config := func(id string) string { return filepath.Join(n.NodeDir(id), "config.yaml") }
	file := func(id, name string) string { return filepath.Join(n.NodeDir(id), name) }
	free := unused(t)
	stores := buckettest.New(t)
	evidenceIn := func(location string) func(*testing.T) {
		return func(t *testing.T) {
			rewrite(t, config("gateway"), func(s string) string {
				return regexp.MustCompile(`store: .*evidence.*`).ReplaceAllLiteralString(s, "store: "+location)
			})
		}
	}
	for _, c := range []struct {
		name        string
		change      func(t *testing.T)
		now         func() time.Time
		node, check string // "" for a sound network
		level       doctor.Level
		says        string
	}{
		{name: "nothing"},
		{"key that others read", func(t *testing.T) { mode(t, file(replica, "signing.pem"), 0o644) }, nil, replica,
			"signing_key", doctor.Fail, "mode 0644"},
		{"no key", func(t *testing.T) { rename(t, file(endorser, "signing.pem")) }, nil, endorser, "signing_key",
			doctor.Fail, "no such file"},
		{"no key in the file", func(t *testing.T) {
			rewrite(t, file(replica, "cosigner.pem"),
				func(string) string { return "-----" })
		}, nil, replica, "cosigner_key", doctor.Fail, "PEM"},
		{"another TLS key", func(t *testing.T) { newKey(t, file(endorser, "tls.pem")) }, nil, endorser, "registration",
			doctor.Fail, "tls_key is "},
		{"another signing key", func(t *testing.T) { newKey(t, file(endorser, "signing.pem")) }, nil, endorser,
			"registration", doctor.Fail, "signing_key is "},
		{"another cosigner key", func(t *testing.T) { newKey(t, file(replica, "cosigner.pem")) }, nil, replica,
			"registration", doctor.Fail, "cosigner_key is "},
		{"genesis of another network", func(t *testing.T) {
			swap(t, filepath.Join(n.Dir, "genesis"), filepath.Join(other.Dir,
				"genesis"))
		}, nil, replica, "network_id", doctor.Fail, other.NetworkID},
		{"genesis that begins nothing", func(t *testing.T) {
			rewrite(t, filepath.Join(n.Dir, "genesis"), func(s string) string { return s[:len(s)-7] })
		}, nil, replica, "genesis", doctor.Fail, "genesis"},
		{"trust bundle of another network", func(t *testing.T) {
			swap(t, filepath.Join(n.Dir, "trust"),
				filepath.Join(other.Dir, "trust"))
		}, nil, replica, "checkpoint", doctor.Fail, "policy"},
		{"unknown key in the configuration", func(t *testing.T) {
			rewrite(t, config(endorser),
				func(s string) string { return s + "modlues: x\n" })
		}, nil, endorser, "config", doctor.Fail, "modlues"},
		{"a node id that is not registered", func(t *testing.T) {
			rewrite(t, config(endorser), func(s string) string {
				return strings.Replace(s, "node_id: "+endorser,
					"node_id: stranger", 1)
			})
		}, nil, "stranger", "registration", doctor.Fail, "registers no node"},
		{"no ledger in the data directory", func(t *testing.T) {
			rewrite(t, config(replica), func(s string) string { return strings.Replace(s, "/data\n", "/date\n", 1) })
		}, nil, replica, "data_dir", doctor.Fail, "there is no ledger"},
		{"a wrong SPKI in the address book", func(t *testing.T) {
			book(t, n, func(node map[string]any) { node["spki"] = strings.Repeat("ab", 32) })
		}, nil, replica, "port", doctor.Fail, strings.Repeat("ab", 32)},
		{"a node that is down", func(t *testing.T) { book(t, n, func(node map[string]any) { node["address"] = free }) }, nil,
			replica, "port", doctor.Fail, "refused"},
		{"a clock that is an hour late", nil, func() time.Time { return time.Now().Add(-time.Hour) }, replica, "clock",
			doctor.Fail, "ahead"},
		{"a clock that is ahead a little", nil, func() time.Time { return time.Now().Add(30 * time.Second) }, replica,
			"clock", doctor.Warn, "behind"},
		{"a bucket that is not there", evidenceIn(stores.Location("nothing")), nil, "gateway", "evidence", doctor.Fail,
			"no such store"},
		{"a file for a directory of evidence", evidenceIn(file("gateway", "tls.pem")), nil, "gateway", "evidence",
			doctor.Fail, "is a file"},
		{"a directory that is not mounted", evidenceIn("file://" + file("gateway", "away")), nil, "gateway", "evidence",
			doctor.Warn, "does not exist"},
		{"one replica of four", func(t *testing.T) {
			rewrite(t, config("gateway"), func(s string) string {
				list := regexp.MustCompile(`(?s)(\n  replicas:\n    - .*?\n)    - .*?(\n  \w)`)
				return list.ReplaceAllString(s, "$1$2")
			})
		}, nil, "gateway", "replicas", doctor.Warn, "1 of the network's 4 replicas"},
		{"another's admin port", func(t *testing.T) {
			rewrite(t, config(endorser), func(s string) string {
				return strings.Replace(s, adminOf(t, config(endorser)), adminOf(t, config(replica)), 1)
			})
		}, nil, endorser, "admin", doctor.Fail, replica},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.change != nil {
				c.change(t)
			}
			report := examine(t, doctor.Options{Dir: n.Dir, Now: c.now})
			if c.node == "" {
				sound(t, report, doctor.Sound)
				return
			}
			want := doctor.Sound
			if c.level == doctor.Fail {
				want = doctor.Unsound
			}
			if report.Verdict != want {
				t.Errorf("verdict %s, want %s", report.Verdict, want)
			}
			named(t, report, c.node, c.check, c.level, c.says)
		})
	}
	t.Run("a replica with two addresses counts once", func(t *testing.T) {
		book(t, n, func(node map[string]any) {
			node["address"] = strings.Replace(node["address"].(string), "127.0.0.1", "[::ffff:127.0.0.1]", 1)
		})
		named(t, examine(t, doctor.Options{Dir: n.Dir}), "network", "cosigners", doctor.OK, "4 of 4 replicas answer")
	})
	t.Run("one replica's configuration alone", func(t *testing.T) {
		report := examine(t, doctor.Options{Configs: []string{config(replica)}})
		sound(t, report, doctor.Sound)
		for _, peer := range []string{"replica-authority", "replica-operator", "replica-university"} {
			named(t, report, peer, "checkpoint", doctor.OK, "root")
		}
	})
}

// A replica that is down still tells whom to ask: its configuration has the addresses, and the genesis file the keys.
func TestDoctorAsksTheOthersOfADeadReplica(t *testing.T) {
	n := network(t)
	start(t, n)
	config := filepath.Join(n.NodeDir(replica), "config.yaml")
	own, err := n.Node(replica)
	if err != nil {
		t.Fatal(err)
	}
	rewrite(t, config, func(s string) string { return strings.Replace(s, own.Address, unused(t), 1) })
	for _, with := range []string{"the network's directory", "the genesis file alone"} {
		if with != "the network's directory" {
			rename(t, filepath.Join(n.Dir, "network.json"))
		}
		report := examine(t, doctor.Options{Configs: []string{config}})
		for _, peer := range []string{"replica-authority", "replica-operator", "replica-university"} {
			named(t, report, peer, "checkpoint", doctor.OK, "root")
		}
		if len(report.Replicas) != 4 {
			t.Errorf("with %s: %+v", with, report.Replicas)
		}
	}
}

// Two replicas of four certify nothing, but they still prove the register and count the meters.
func TestANetworkThatStandsStillIsExamined(t *testing.T) {
	testtier.Integration(t)
	n := network(t)
	quiet := slog.New(slog.DiscardHandler)
	if err := n.ServeFor(t.Context(), quiet, n.Prepare); err != nil {
		t.Fatal(err)
	}
	two := *n
	two.Nodes = n.ByRole(recordv1.Role_ROLE_REPLICA)[:2]
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- two.Run(ctx, quiet) }()
	for _, node := range two.Nodes {
		connection, err := n.Dial(node.ID, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, err = ledgerv1.NewLedgerServiceClient(connection).GetStatus(ctx, &ledgerv1.GetStatusRequest{},
			grpc.WaitForReady(true))
		if err := errors.Join(err, connection.Close()); err != nil {
			t.Fatal(err)
		}
	}
	report := examine(t, doctor.Options{Dir: n.Dir, RecentEvidence: true})
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	named(t, report, "network", "ledger", doctor.OK, "by a proof of the register")
	named(t, report, "network", "meters", doctor.OK, "as counted by "+highest(report)+" and not verified")
	if report.Answer.Verdict != health.No || len(report.Approvals) == 0 || report.Approvals[0].Meters == 0 {
		t.Errorf("approvals %+v\n%s", report.Approvals, report.Text())
	}
}

// highest returns the first of the answering replicas that have certified most.
func highest(report *doctor.Report) string {
	for _, r := range report.Replicas {
		if r.Answers && r.Behind == 0 {
			return r.ID
		}
	}
	return ""
}

// A network that is down is not said to be broken, nor to be sound.
func TestDoctorCannotDecideWhenNothingAnswers(t *testing.T) {
	n := network(t)
	report := examine(t, doctor.Options{Dir: n.Dir})
	sound(t, report, doctor.Undecided)
	named(t, report, replica, "lock", doctor.Warn, "is not in use")
	named(t, report, replica, "port", doctor.Skipped, "refused")
	mode(t, filepath.Join(n.NodeDir(replica), "tls.pem"), 0o640)
	if report := examine(t, doctor.Options{Dir: n.Dir}); report.Verdict != doctor.Unsound {
		t.Errorf("with a key that others read the verdict is %s", report.Verdict)
	}
}

func TestDoctorNeedsSomethingToLookAt(t *testing.T) {
	if report, err := doctor.Run(t.Context(), doctor.Options{}); err == nil {
		t.Errorf("examined nothing as %+v", report)
	}
}

func network(t *testing.T) *devnet.Network {
	t.Helper()
	n, created, err := devnet.LoadOrCreate(t.TempDir(), time.Now())
	if err != nil || !created {
		t.Fatalf("created %v: %v", created, err)
	}
	return n
}

// start runs the network until the test ends.
func start(t *testing.T, n *devnet.Network) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx, slog.New(slog.DiscardHandler)) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("run: %v", err)
		}
	})
	if err := n.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// examine returns a report that was not made during an election, which a busy machine can cause at any time.
func examine(t *testing.T, o doctor.Options) *doctor.Report {
	t.Helper()
	var report *doctor.Report
	testwait.Until(t, "the replicas agree on a leader", func() (err error) {
		if report, err = doctor.Run(t.Context(), o); err != nil {
			return testwait.Final(err)
		}
		return testwait.Want(!electing(report), "%s", report.Text())
	})
	for _, i := range report.Items {
		if (i.Level == doctor.Warn || i.Level == doctor.Fail) && i.Remedy == "" {
			t.Errorf("%+v comes without a remedy", i)
		}
	}
	return report
}

// electing reports whether the replicas disagree on a leader, although enough of the four answer to elect one.
func electing(report *doctor.Report) bool {
	answering := 0
	for _, r := range report.Replicas {
		if r.Answers {
			answering++
		}
	}
	return answering >= 3 && slices.ContainsFunc(report.Items, func(i doctor.Item) bool {
		return i.Check == "leader" && i.Level != doctor.OK
	})
}

func sound(t *testing.T, report *doctor.Report, want doctor.Verdict) {
	t.Helper()
	if report.Verdict != want {
		t.Errorf("verdict %s, want %s:\n%s", report.Verdict, want, report.Text())
	}
}

func named(t *testing.T, report *doctor.Report, node, check string, level doctor.Level, says string) {
	t.Helper()
	for _, i := range report.Items {
		if i.Node == node && i.Check == check && i.Level == level && strings.Contains(i.Found, says) {
			return
		}
	}
	t.Errorf("no item %s %s %s with %q:\n%s", level, node, check, says, report.Text())
}

// The changes, each undone when the test ends.

func mode(t *testing.T, path string, m os.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	if err == nil {
		err = os.Chmod(path, m)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.Chmod(path, info.Mode().Perm()); err != nil {
			t.Error(err)
		}
	})
}

// rename takes a file away.
func rename(t *testing.T, path string) {
	t.Helper()
	if err := os.Rename(path, path+".away"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.Rename(path+".away", path); err != nil {
			t.Error(err)
		}
	})
}

func rewrite(t *testing.T, path string, change func(string) string) {
	t.Helper()
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	after := change(string(before))
	if after == string(before) {
		t.Fatalf("%s is not changed", path)
	}
	if err := os.WriteFile(path, []byte(after), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.WriteFile(path, before, 0o600); err != nil {
			t.Error(err)
		}
	})
}

func swap(t *testing.T, path, by string) {
	t.Helper()
	content, err := os.ReadFile(by)
	if err != nil {
		t.Fatal(err)
	}
	rewrite(t, path, func(string) string { return string(content) })
}

func newKey(t *testing.T, path string) {
	t.Helper()
	fresh := filepath.Join(t.TempDir(), "key.pem")
	if _, err := identity.Generate(fresh); err != nil {
		t.Fatal(err)
	}
	swap(t, path, fresh)
}

// book changes the replica's entry in the address book.
func book(t *testing.T, n *devnet.Network, change func(node map[string]any)) {
	t.Helper()
	rewrite(t, filepath.Join(n.Dir, "network.json"), func(text string) string {
		var b map[string]any
		if err := json.Unmarshal([]byte(text), &b); err != nil {
			t.Fatal(err)
		}
		for _, entry := range b["nodes"].([]any) {
			if node := entry.(map[string]any); node["id"] == replica {
				change(node)
			}
		}
		after, err := json.Marshal(b)
		if err != nil {
			t.Fatal(err)
		}
		return string(after)
	})
}

// adminOf is the admin port that a configuration names: the last listen key.
func adminOf(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	_, after, found := strings.Cut(string(text), "\nadmin:\n")
	_, after, listens := strings.Cut(after, "listen: ")
	address, _, _ := strings.Cut(after, "\n")
	if !found || !listens || address == "" {
		t.Fatalf("%s names no admin port", path)
	}
	return address
}

// unused is an address where nothing listens.
func unused(t *testing.T) string {
	t.Helper()
	addresses, err := loopback.Addresses(1)
	if err != nil {
		t.Fatal(err)
	}
	return addresses[0]
}

// The screen has a line for each replica, one leader, and no problem in a sound network; with a replica that its
// network's book does not reach, the remedy.
func TestScreenShowsTheNetwork(t *testing.T) {
	testtier.Integration(t)
	n := network(t)
	start(t, n)
	var report *doctor.Report
	testwait.Until(t, "every replica has cosigned", func() error {
		report = examine(t, doctor.Options{Dir: n.Dir})
		for _, r := range report.Replicas {
			if r.Cosigned == nil {
				return testwait.Want(false, "replica %+v", r)
			}
		}
		return nil
	})
	leaders := 0
	for _, r := range report.Replicas {
		if r.Leads {
			leaders++
		}
		if !r.Answers || r.Version == "" {
			t.Errorf("replica %+v", r)
		}
	}
	screen := report.Screen(time.Now())
	if len(report.Replicas) != 4 || leaders != 1 || !strings.Contains(screen, "4 of 4 replicas answer") ||
		!strings.Contains(screen, replica) {
		t.Errorf("%d leaders:\n%s", leaders, screen)
	}
	// An hour later, with nobody signing meanwhile, all are missing.
	later := examine(t, doctor.Options{Dir: n.Dir, Now: func() time.Time { return time.Now().Add(time.Hour) }})
	named(t, later, replica, "cosigner", doctor.Warn, "1h0m")
	named(t, later, "network", "cosigners", doctor.OK, "4 of 4 replicas answer and follow, and 4 cosign; the quorum is 3")
	for _, want := range []string{"clock", "Remedy: check the time service"} {
		if screen := later.Screen(time.Now()); !strings.Contains(screen, want) {
			t.Errorf("the screen lacks %q:\n%s", want, screen)
		}
	}
}

// The screen says who reads measurements, and counts no problems of a network that says nothing.
func TestScreenSaysWhoReads(t *testing.T) {
	r := &doctor.Report{
		Replicas: []doctor.Replica{{ID: "r", Answers: true, Readers: "concerned"}},
		Items: []doctor.Item{{Node: "network", Check: "observers", Level: doctor.OK,
			Found: "press may read every measurement"}},
	}
	screen := r.Screen(time.Unix(1, 0))
	for _, want := range []string{"measurements: concerned\n  concerned: the meter, ",
		"press may read every measurement\n", "\n0 problems\n"} {
		if !strings.Contains(screen, want) {
			t.Errorf("the screen lacks %q:\n%s", want, screen)
		}
	}
	r.Replicas[0].Answers = false
	if screen := r.Screen(time.Unix(1, 0)); strings.Contains(screen, "problems") || !strings.Contains(screen,
		"no replica answers") {
		t.Error(screen)
	}
}
