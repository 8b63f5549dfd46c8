package command

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// silentAddress accepts connections and never says anything.
func silentAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			go io.Copy(io.Discard, c) // until the other side gives up
		}
	}()
	return listener.Addr().String()
}

// closedAddress refuses connections: it is this end of a connection that stays open,
// so that nobody else listens there meanwhile.
func closedAddress(t *testing.T) string {
	c, err := net.Dial("tcp", silentAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.LocalAddr().String()
}

// lacre runs the command line.
func lacre(args ...string) (code int, stdout, stderr string) {
	var out, err bytes.Buffer
	code = Main(args, strings.NewReader(""), &out, &err)
	return code, out.String(), err.String()
}

// must runs a command that prepares a test.
func must(t *testing.T, args ...string) {
	t.Helper()
	if code, _, stderr := lacre(args...); code != base.ExitOK {
		t.Fatalf("lacre %s: exit code %d\n%s", strings.Join(args, " "), code, stderr)
	}
}

// outage is a founded network of which no node runs: its address book leads to one
// address.
type outage struct {
	*devnet.Network
	t       *testing.T
	address string
}

func newOutage(t *testing.T, address string) *outage {
	n, err := devnet.Create(t.TempDir(), devnet.DefaultShape(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for i := range n.Nodes {
		n.Nodes[i].Address = address
	}
	o := &outage{n, t, address}
	book, err := json.Marshal(n.Book)
	o.write("network.json", book, err)
	configurations, err := filepath.Glob(filepath.Join(n.Dir, "nodes", "*", "config.yaml"))
	for _, file := range configurations { // they name ports of their own
		err = errors.Join(err, os.Remove(file))
	}
	o.write("report", []byte("a test report\n"), err)
	o.write("plate.jpg", []byte("a picture"), nil)
	o.witnessed()
	o.write("reference.csv", []byte("counter;reference\n1;50 km/h\n"), nil)
	o.write("meters.csv", []byte("meter;site\ncar;km 12\n"), nil)
	o.write("index.json", []byte(`{"format":"lacre/daily-index/v1","spans":[{"first":"2026-03-01","last":"2026-03-01"}]}`), nil)
	must(t, "approval", "draft", "--network-id", n.NetworkID, "--network", n.Dir,
		"--test-report", o.at("report"), "--unchecked-report", "--out", o.at("approval.json"))
	e, err := statement.ReadDraft(o.at("approval.json"))
	if err != nil {
		t.Fatal(err)
	}
	must(t, "statement", "sign", o.at("approval.json"), "--network", n.Dir, "--digest", e.Digest().String(),
		"--key", n.KeyPath(devnet.Manufacturer), "--key", n.KeyPath(devnet.NotifiedBody), "--out", o.at("approval.dsse"),
		"--unchecked-report")
	id, err := digest.Parse(n.NetworkID)
	// one process at a time has an outbox
	for _, name := range []string{"car", "prepares", "sends", "simulates", "lives", "tests"} {
		must(t, "meter", "keygen", name, "--network", n.Dir)
		if err == nil {
			err = (&meter.Registration{MeterID: name, NetworkID: id, Channels: 2, SampleRateMillihertz: 1_000_000,
				SpacingMillimetres: 2000}).Write(n.MeterDir(name))
		}
	}
	if err == nil { // a charging station, with a record to import
		must(t, "meter", "keygen", "station", "--network", n.Dir)
		must(t, "ocmf", "simulate", o.at("records"), "--sessions", "1")
		module := instrument.Named(ocmf.Name).Current()
		schema := approval.SchemaOf(module.Definition)
		err = (&meter.Registration{MeterID: "station", NetworkID: id, Channels: 2,
			SampleRateMillihertz: ocmf.SampleRateMillihertz,
			Module:               module.Digest, Parameters: module.Typical, Schema: &schema}).Write(n.MeterDir("station"))
	}
	if err == nil {
		err = (&canary.Test{ID: "c-1", NotifiedBody: devnet.NotifiedBody, Meter: "tests",
			Algorithm: digest.Plain(speed.Module()), Parameters: id,
			Salt: make([]byte, 32), Vectors: []canary.Vector{{Counter: 1, Channels: [][]int16{{1, 2}, {3, 4}}, Result: []byte{1,
				0, 0, 0, 0, 0, 0, 0}}}}).Write(o.at("secret.json"))
	}
	if err == nil {
		err = os.MkdirAll(o.at("institute/shared"), 0o700)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"institute.member", "genesis", "trust", "network.json"} { // one organisation's directory
		content, err := os.ReadFile(o.at(name))
		o.write("institute/"+name, content, err)
	}
	return o
}

func (o *outage) at(name string) string { return filepath.Join(o.Dir, name) }

func (o *outage) write(name string, content []byte, err error) {
	o.t.Helper()
	if err == nil {
		err = os.WriteFile(o.at(name), content, 0o600)
	}
	if err != nil {
		o.t.Fatal(err)
	}
}

// asking are all commands that ask a node, with arguments that bring them there, and
// their exit code. NET stands for the network's directory, HEX for a digest.
var asking = map[string]struct {
	args string
	code int
}{
	"account":            {"", base.ExitFailed},
	"account list":       {"", base.ExitFailed},
	"affected":           {"--meter car", base.ExitFailed},
	"approval doubt":     {"HEX --from 2026-03-01 --reason x", base.ExitFailed},
	"approval draft":     {"--test-report NET/report", base.ExitFailed},
	"approval export":    {"HEX", base.ExitFailed},
	"approval history":   {"HEX", base.ExitFailed},
	"approval list":      {"", base.ExitFailed},
	"approval show":      {"speed", base.ExitFailed},
	"statement pending":  {"NET/approval.dsse --online", base.ExitFailed},
	"statement redraft":  {"NET/approval.dsse", base.ExitFailed},
	"statement show":     {"NET/approval.dsse --online", base.ExitFailed},
	"statement sign":     {"NET/approval.dsse --online --key NET/keys/notified-body.pem", base.ExitFailed},
	"approval status":    {"suspend HEX", base.ExitFailed},
	"statement submit":   {"NET/approval.dsse", base.ExitFailed},
	"approval verify":    {"NET/approval.dsse --online --module speed", base.ExitUndecidable},
	"audit":              {"", base.ExitFailed},
	"audit report":       {"", base.ExitFailed},
	"bundle get":         {"car 1 --out NET/bundle", base.ExitFailed},
	"canary list":        {"", base.ExitFailed},
	"canary show":        {"test", base.ExitFailed},
	"canary prepare":     {"prepares --id c-1 --out NET/s --draft NET/c", base.ExitFailed},
	"canary reveal":      {"--secret NET/secret.json --draft NET/c", base.ExitFailed},
	"canary send":        {"tests --secret NET/secret.json", base.ExitFailed},
	"completeness prove": {"car --from 1 --until 2 --out NET/complete", base.ExitFailed},
	"counterproof":       {"speed", base.ExitFailed},
	"daily check":        {"NET", base.ExitFailed},
	"daily write":        {"NET/statistics", base.ExitFailed},
	"doctor":             {"", base.ExitUndecidable},
	"events":             {"", base.ExitFailed},
	"events list":        {"", base.ExitFailed},
	"evidence erase": {"HEX --organisation authority --key NET/keys/authority.pem --evidence-key HEX --rule x",
		base.ExitFailed},
	"evidence get":         {"HEX --meter car --reader approval --key NET/keys/authority.evidence.pem --purpose x --out NET/p", base.ExitFailed},
	"evidence list":        {"car", base.ExitFailed},
	"evidence put":         {"NET/plate.jpg --meter car --evidence-key KEY", base.ExitFailed},
	"evidence reader":      {"reader --organisation authority --key NET/keys/authority.pem", base.ExitFailed},
	"key uses":             {"car", base.ExitFailed},
	"ledger backup":        {"--ledger ADDRESS --out NET/backup", base.ExitFailed},
	"meter batch":          {"register NET/meters.csv --out NET/batch", base.ExitFailed},
	"meter bill":           {"car", base.ExitFailed},
	"meter compare":        {"car --reference NET/reference.csv --permissible 3%", base.ExitFailed},
	"meter correct":        {"car --statement 1 --reason x", base.ExitFailed},
	"meter doubt":          {"car --from 2026-03-01 --reason x", base.ExitFailed},
	"meter heartbeat":      {"lives", base.ExitFailed},
	"meter history":        {"car", base.ExitFailed},
	"meter list":           {"", base.ExitFailed},
	"meter measurements":   {"car", base.ExitFailed},
	"meter parameters":     {"car --lane 2", base.ExitFailed},
	"meter register":       {"car --key NET/keys/notified-body.pem", base.ExitFailed},
	"meter rollover":       {"car --new NET/meters/car --first-counter 2", base.ExitFailed},
	"meter send":           {"sends --recording ../../../meter/testdata/example.csv --rate 1000", base.ExitFailed},
	"meter show":           {"car", base.ExitFailed},
	"meter silence":        {"", base.ExitFailed},
	"meter simulate":       {"simulates --passes 1 --seed 1", base.ExitFailed},
	"meter status":         {"seal-broken car", base.ExitFailed},
	"module get":           {"HEX --out NET/module", base.ExitFailed},
	"module install":       {"speed", base.ExitFailed},
	"module list":          {"", base.ExitFailed},
	"module show":          {"speed", base.ExitFailed},
	"monitor":              {"--once --state NET/monitor.state", base.ExitUndecidable},
	"network change draft": {"--limit lateness=96h --out NET/c", base.ExitFailed},
	"network change show":  {"NET/approval.dsse --online", base.ExitFailed},
	"network expire draft": {"--rule x --out NET/c", base.ExitFailed},
	"network expire list":  {"", base.ExitFailed},
	"network backup":       {"NET/machine --out NET/saved-again", base.ExitOK},
	"network restore":      {"NET/saved --out NET/restored", base.ExitUndecidable},
	"network learn":        {"", base.ExitFailed},
	"network sync":         {"NET/institute --folder NET/institute/shared", base.ExitUndecidable},
	"network wait":         {"NET", base.ExitFailed},
	"node list":            {"", base.ExitFailed},
	"node show":            {"gateway", base.ExitFailed},
	"network list":         {"", base.ExitFailed},
	"node register":        {"NET/institute.member replica-institute --draft NET/c", base.ExitFailed},
	"node renew-tls": {"NET/institute.member replica-institute --tls-key NET/nodes/approval/tls.pem --draft NET/c",
		base.ExitFailed},
	"node revoke":   {"replica-institute --draft NET/c", base.ExitFailed},
	"notice":        {"car 1 --url https://lacre.example --out NET/notices", base.ExitFailed},
	"ocmf import":   {"station NET/records", base.ExitFailed},
	"ocmf stations": {"NET/records", base.ExitFailed},
	"office":        {"", base.ExitFailed},
	"receipt get":   {"car 1", base.ExitFailed},
	"receipt renew": {"../../../core/testdata/renewal/2026.zip --trust ../../../core/testdata/renewal/founding.trust",
		base.ExitUndecidable},
	"receipt list":  {"car", base.ExitFailed},
	"bundle list":   {"car", base.ExitFailed},
	"evidence show": {"9f86d081 --meter car", base.ExitFailed},
	"bundle show": {"../../../core/testdata/receipts/measurement.bundle --today " +
		"--trust ../../../core/testdata/receipts/trust.bundle", base.ExitUndecidable},
	"bundle verify": {"../../../core/testdata/receipts/measurement.bundle --today " +
		"--trust ../../../core/testdata/receipts/trust.bundle", base.ExitUndecidable},
	"receipt report":              {"../../../core/testdata/receipts/measurement.receipt --trust ../../../core/testdata/receipts/trust.bundle --today --out NET/page", base.ExitUndecidable},
	"receipt show":                {"../../../core/testdata/receipts/measurement.bundle --trust ../../../core/testdata/receipts/trust.bundle --today", base.ExitUndecidable},
	"receipt verify":              {"../../../core/testdata/receipts/measurement.receipt --trust ../../../core/testdata/receipts/trust.bundle --today", base.ExitUndecidable},
	"responsibility claim":        {"--notified-body b", base.ExitFailed},
	"responsibility list":         {"", base.ExitFailed},
	"responsibility show":         {"meter/car", base.ExitFailed},
	"responsibility surveillance": {"market --end", base.ExitFailed},
	"responsibility transfer":     {"unassigned --to b", base.ExitFailed},
	"status":                      {"", base.ExitUndecidable},
	"table draft":                 {"../../../examples/tables/br.json --from 2040-01-01", base.ExitFailed},
	"table list":                  {"", base.ExitFailed},
	"table show":                  {"br", base.ExitFailed},
	"trust show":                  {"--server ADDRESS --spki HEX", base.ExitFailed},
	"trust update":                {"", base.ExitFailed},
	"witness feed":                {"--once --key NET/keys/authority.pem --witnesses NET/witnesses --dir NET/feeder", base.ExitFailed},
	"witness verify":              {"NET/witnessed --witnesses NET/seen-by --trust ../../../core/testdata/receipts/trust.bundle --today", base.ExitUndecidable},
}

var withoutNetworkFlag = []string{"ledger backup", "network backup", "network restore", "network sync", "network wait"}

// backUp creates the directory "machine" of a feeder, and its backup "saved".
func (o *outage) backUp() {
	if err := os.MkdirAll(o.at("machine/feeder"), 0o700); err != nil {
		o.t.Fatal(err)
	}
	for _, name := range []string{"network.json", "trust", "genesis"} {
		content, err := os.ReadFile(o.at(name))
		o.write("machine/"+name, content, err)
	}
	must(o.t, "network", "backup", o.at("machine"), "--out", o.at("saved"), "--timeout", "100ms")
}

// No command waits for ever for a node that does not answer, and none takes silence for
// a verdict: the error names the address and what helps.
func TestNoAnswerIsNoVerdict(t *testing.T) {
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		for _, child := range c.Commands() {
			visit(child)
		}
		path := strings.TrimPrefix(c.CommandPath(), "lacre ")
		if _, listed := asking[path]; listed != (c.Flags().Lookup("timeout") != nil) {
			t.Errorf("%s: has --timeout: %v, and is a case of this test: %v", path, !listed, listed)
		}
	}
	visit(newRoot(&base.App{}))
	for name, address := range map[string]string{"silent": silentAddress(t), "closed": closedAddress(t)} {
		o := newOutage(t, address)
		o.backUp()
		_, key, _ := lacre("evidence", "key", o.KeyPath(devnet.EvidenceKey))
		for path, c := range asking {
			t.Run(name+"/"+path, func(t *testing.T) {
				t.Parallel()
				with := strings.NewReplacer("NET", o.Dir, "HEX", o.NetworkID, "ADDRESS", address, "KEY", strings.TrimSpace(key))
				args := append(strings.Fields(path), strings.Fields(with.Replace(c.args))...)
				if !slices.Contains(withoutNetworkFlag, path) {
					args = append(args, "--network", o.Dir)
				}
				code, stdout, stderr := lacre(append(args, "--timeout", "100ms")...)
				if path == "doctor" || path == "status" { // they judge a network, and say which part of it answers
					if code != c.code || !strings.Contains(stdout, "no replica answered") && !strings.Contains(stdout, "0 of ") {
						t.Errorf("exit code %d, want %d\n%s%s", code, c.code, stdout, stderr)
					}
					return
				}
				said := stderr
				if path == "approval verify" {
					said = stdout
				}
				if code != c.code || !strings.Contains(said, address) || !strings.Contains(said, "did not answer") &&
					!strings.Contains(said, "cannot be reached") && !strings.Contains(said, "is not ready") {
					t.Errorf("exit code %d, want %d with the address %s\n%s%s", code, c.code, address, stdout, stderr)
				}
				if path != "approval verify" && !strings.Contains(stderr, "Remedy:") {
					t.Errorf("no remedy:\n%s", stderr)
				}
				if strings.Contains(stdout, "refuted") {
					t.Errorf("silence refutes something:\n%s", stdout)
				}
			})
		}
	}
}
