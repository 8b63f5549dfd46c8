package browser_test

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/interop/browser"
)

// situation is one measurement, the files that a person has of it, and the assessment that every surface must give.
type situation struct {
	name    string
	meter   string
	counter int
	files   []string // the receipt or bundle first
	outcome string
	use     string // the kind of value to use
	// ledger is the outcome for surfaces that read the ledger instead of the files. They have no raw vector.
	ledger string
}

// stage drives the shared network through the command line.
type stage struct {
	*testing.T
	site *browser.Site
	dir  string // for files
}

func (s stage) lacre(arguments ...string) string {
	s.Helper()
	return browser.Lacre(s, append(arguments, "--network", s.site.Dir)...)
}

func (s stage) key(name string) string { return filepath.Join(s.site.Dir, "keys", name+".pem") }

func (s stage) file(name string) string { return filepath.Join(s.dir, name) }

// try runs the command line, and returns its output and its exit code.
func (s stage) try(arguments ...string) (out, complaints string, code int) {
	s.Helper()
	var stderr strings.Builder
	command := exec.CommandContext(s.Context(), filepath.Join(browser.Bin, "lacre"), arguments...)
	command.Stderr = &stderr
	stdout, err := command.Output()
	if command.ProcessState == nil {
		s.Fatal(err)
	}
	return string(stdout), stderr.String(), command.ProcessState.ExitCode()
}

// state drafts a statement with the arguments, signs it and submits it.
func (s stage) state(signers []string, arguments ...string) {
	s.Helper()
	s.lacre("statement", "submit", s.signed(signers, arguments...))
}

// signed drafts a statement, signs it as the notified body and the signers, and returns its file.
func (s stage) signed(signers []string, arguments ...string) string {
	s.Helper()
	draft := filepath.Join(s.TempDir(), "draft")
	s.lacre(append(arguments, "--out", draft)...)
	digest := strings.TrimSpace(browser.Lacre(s, "statement", "show", draft, "--digest"))
	sign := []string{"statement", "sign", draft, "--digest", digest, "--out", draft + ".signed"}
	if i := slices.Index(arguments, "--test-report"); i >= 0 {
		sign = append(sign, arguments[i:i+2]...)
	}
	if slices.Contains(arguments, "--unchecked-report") {
		sign = append(sign, "--unchecked-report")
	}
	for _, name := range append(signers, "notified-body") {
		sign = append(sign, "--key", s.key(name))
	}
	s.lacre(sign...)
	return draft + ".signed"
}

// table records a national table, and returns when it takes effect. That time must be over 10 s ahead when the
// statement arrives, so a slow machine tries again with a later one.
func (s stage) table(definition string) time.Time {
	s.Helper()
	for lead := 12 * time.Second; ; lead *= 2 {
		from := time.Now().Add(lead).Truncate(time.Second)
		file := s.signed(nil, "table", "draft", definition, "--from", from.Format(time.RFC3339))
		_, complaints, code := s.try("statement", "submit", file, "--network", s.site.Dir)
		if code == 0 {
			return from
		}
		if !strings.Contains(complaints, "OVERLAPPING") || lead > time.Minute {
			s.Fatal(complaints)
		}
	}
}

func (s stage) register(meter string, arguments ...string) {
	s.Helper()
	s.lacre("meter", "keygen", meter)
	s.lacre(append([]string{"meter", "register", meter, "--key", s.key("notified-body")}, arguments...)...)
}

// radar registers a speed meter under Brazil's table.
func (s stage) radar(meter string) {
	s.Helper()
	s.register(meter, "--table", "br", "--site", "Avenida Paulista, 900", "--spacing", "2500")
}

func (s stage) measure(meter string, arguments ...string) {
	s.Helper()
	s.lacre(append([]string{"meter", "simulate", meter, "--passes", "1", "--value", "80", "--seed", "1"}, arguments...)...)
}

func (s stage) setLimit(limit string) {
	s.Helper()
	change := filepath.Join(s.TempDir(), "change")
	s.lacre("network", "change", "draft", "--limit", limit, "--out", change,
		"--key", s.key("authority"), "--key", s.key("institute"), "--key", s.key("operator"))
	s.lacre("statement", "submit", change)
}

// measureLate makes a meter's next measurement arrive after the deadline. Another measurement follows it.
func (s stage) measureLate(meter string) {
	s.Helper()
	content, err := os.ReadFile(filepath.Join(s.site.Dir, "network.json"))
	if err != nil {
		s.Fatal(err)
	}
	for _, node := range decode[struct {
		Nodes []struct{ ID, Address string }
	}](s.T, string(content)).Nodes {
		if node.ID == "approval" { // it accepts no samples, so the sample waits in the outbox until the timeout
			s.try("meter", "simulate", meter, "--passes", "1", "--value", "80", "--seed", "1", "--network", s.site.Dir,
				"--server", node.Address, "--timeout", "1100ms")
		}
	}
	s.setLimit("lateness=1ms")
	defer s.setLimit("lateness=72h")
	s.measure(meter)
}

// get saves a receipt or a bundle, and returns it with the files beside it.
func (s stage) get(kind, meter, counter string) []string {
	s.Helper()
	file := s.file(meter + "-" + counter + "." + kind)
	s.lacre(kind, "get", meter, counter, "--out", file)
	beside, err := filepath.Glob(file + ".*")
	if err != nil {
		s.Fatal(err)
	}
	return append([]string{file}, beside...)
}

// alone copies a file, changed by edit, without the files beside it.
func (s stage) alone(file, name string, edit func([]byte) []byte) []string {
	s.Helper()
	content, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(s.file(name), edit(content), 0o600)
	}
	if err != nil {
		s.Fatal(err)
	}
	return []string{s.file(name)}
}

// situations makes one measurement for each outcome, once the national table is in force.
func (s stage) situations(inForce time.Time) []situation {
	for _, meter := range []string{"sp-001", "sp-002", "sp-003", "sp-004", "sp-005"} {
		s.radar(meter)
	}
	<-time.After(time.Until(inForce))
	s.measure("sp-001")
	s.measure("sp-002", "--fault", "saturation")
	s.measure("sp-004")
	s.measure("sp-005")
	s.measure("sp-003") // a meter needs one contact with a gateway before it can measure offline
	s.measureLate("sp-003")
	s.state(nil, "meter", "status", "seal-broken", "sp-004", "--reason", "lacre encontrado aberto")
	s.state(nil, "meter", "parameters", "sp-005", "--parameter", "channel_spacing=2 m", "--reason", "nova medida")
	s.state(nil, "meter", "correct", "sp-005", "--statement", "1", "--right", "2", "--reason",
		"a distância entre os laços é de 2,0 m, e não de 2,5 m")

	plain, receipt := s.get("bundle", "sp-001", "1"), s.get("receipt", "sp-001", "1")
	forged := s.alone(plain[0], "forged.bundle", func(b []byte) []byte { b[len(b)/2] ^= 1; return b })
	damaged := s.alone(receipt[0], "windows.receipt", func(b []byte) []byte {
		return bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n"))
	})
	corrected := s.get("bundle", "sp-005", "1")
	copied := s.alone(corrected[0], "copied.bundle", bytes.Clone)
	return []situation{
		{"forged", "sp-001", 1, forged, "forged", "none", "unchallenged"},
		{"uncheckable", "sp-001", 1, damaged, "uncheckable", "none", "unchallenged"},
		{"refused", "sp-002", 1, s.get("bundle", "sp-002", "1"), "refused", "none", "refused"},
		{"late", "sp-003", 2, s.get("bundle", "sp-003", "2"), "late", "none", "late"},
		{"contested", "sp-004", 1, s.get("bundle", "sp-004", "1"), "contested", "none", "contested"},
		{"recalculated", "sp-005", 1, corrected, "corrected", "recalculated", "corrected"},
		{"corrected", "sp-005", 1, s.get("receipt", "sp-005", "1"), "corrected", "none", "corrected"},
		{"unknown", "sp-005", 1, copied, "unknown", "none", "corrected"},
		{"unchallenged", "sp-001", 1, plain, "unchallenged", "certified", "unchallenged"},
	}
}

// session imports a charging session, and returns its bundle with the files beside it.
func (s stage) session() []string {
	browser.Lacre(s, "ocmf", "simulate", s.file("records"), "--sessions", "1")
	s.registerStation("station-7", s.file("records/T1.xml"))
	s.lacre("ocmf", "import", "station-7", s.file("records"))
	return s.get("bundle", "station-7", "1")
}

var chargingApproved sync.Once

// registerStation registers a meter with the key in a charging record's file. The first call approves the module.
func (s stage) registerStation(id, record string) {
	chargingApproved.Do(func() {
		browser.Lacre(s, "module", "test", "ocmf", "--out", s.file("report.json"))
		s.state([]string{"example-manufacturer"}, "approval", "draft", "--module", "ocmf",
			"--test-report", s.file("report.json"))
		s.lacre("module", "install", "ocmf")
	})
	s.register(id, append(strings.Fields(browser.Lacre(s, "ocmf", "key", record)), "--module", "ocmf")...)
}

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%v: %.500s", err, text)
	}
	return value
}
