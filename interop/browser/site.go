// Package browser tests the web site in a real Chromium. It provides the helpers that all page tests share:
//
//	func TestMeters(t *testing.T) {
//		site := browser.Network(t)                             // a network with vehicles, and lacre-public before it
//		page := browser.Open(t, site.URL+"meters/?lang=en", browser.Phone)
//		page.Do(chromedp.WaitVisible(chromedp.CSS("table")))   // any action of chromedp
//		page.Shot("meters-phone")                              // a picture in the folder of -shots
//	}
//
// A page's tests are a file here, NAME_test.go, in the package browser_test. They need `make build` and Chromium.
//
// Source: the Chrome DevTools Protocol, through chromedp.
//
// Invariants:
//   - every page is checked when its test ends: a console error, including a Content-Security-Policy violation, an
//     exception, or a request to any other host fails the test;
//   - all browser requests go through a test proxy, which forwards only those for the site. So a
//     worker's requests are seen too, and no test reaches a foreign host.
package browser

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/supervisor"
)

// Bin is the folder with the programs of `make build`.
const Bin = "../../bin"

// patience is the timeout for a program or a page. No test asserts anything about it.
const patience = 10 * time.Minute

// Site is a running web site and its network.
type Site struct {
	URL   string // URL of the start page; ends with a slash
	Dir   string // the network's directory
	Trust string // its trust bundle

	configuration string // configuration of lacre-public, without the daily files; empty if -site is given
}

// Flags for page development: `go test . -run Check -site http://127.0.0.1:7480/ -network .lacre/dev`.
var (
	runs     = flag.String("site", "", "address of a site that is already running; requires -network")
	network  = flag.String("network", "", "directory of its network")
	verifier = flag.String("verifier", "", "directory with the page's verifier (default: it is built, which takes minutes)")
)

// running is the network that all tests share, and its stop function.
var running struct {
	once    sync.Once
	site    *Site
	failure error
	stops   []func()
	// programs provide the logs that explain an early exit.
	programs []*program
	starter  supervisor.Starter
}

// Network starts a network with simulated traffic and its web site, once for all tests. Main stops both.
func Network(t testing.TB) *Site {
	t.Helper()
	running.once.Do(func() { running.site, running.failure = start() })
	if running.failure != nil {
		t.Fatal(running.failure)
	}
	return running.site
}

// Main runs the tests and stops the shared network.
func Main(m *testing.M) int {
	defer func() {
		for i := len(running.stops) - 1; i >= 0; i-- {
			running.stops[i]()
		}
	}()
	return m.Run()
}

func start() (*Site, error) {
	if *runs != "" {
		return &Site{URL: *runs, Dir: *network, Trust: filepath.Join(*network, "trust")}, nil
	}
	dir, err := prepare()
	if err != nil {
		return nil, err
	}
	// The demonstration leaves measurements of vehicles and of a charging car on the ledger. Its seed is fixed, so a
	// test that needs a value uses meter-01. The vehicles at the meter "road" are random, and any one may be refused.
	//nolint:gosec // the program under test.
	if out, err := exec.Command(filepath.Join(Bin, "lacre"), "demo", "--network", dir, "--meters", "2",
		"--passes", "60").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("lacre demo: %w\n%s", err, out)
	}
	return startIn(dir, "--ready", "--every", "1s")
}

// EmptyNetwork starts a separate network without approvals or meters, and its web site. Main stops both.
func EmptyNetwork(t testing.TB) *Site {
	t.Helper()
	dir, err := prepare()
	if err != nil {
		t.Fatal(err)
	}
	site, err := startIn(dir)
	if err != nil {
		t.Fatal(err)
	}
	return site
}

// prepare builds the page's verifier if there is none, and returns a path for a network's directory.
func prepare() (dir string, _ error) {
	folder, err := os.MkdirTemp("", "lacre-browser-*")
	if err != nil {
		return "", err
	}
	RemoveAtEnd(folder)
	if *verifier == "" {
		*verifier = folder
		//nolint:gosec // a folder of the test.
		command := exec.Command("go", "run", "./services/public/page/makepage", "-out", folder)
		command.Dir = "../.."
		if out, err := command.CombinedOutput(); err != nil {
			return "", fmt.Errorf("build the verifier: %w\n%s", err, out)
		}
	}
	return filepath.Join(folder, "network"), nil
}

// startIn runs `lacre dev` with the given flags, and a web site for it.
func startIn(dir string, flags ...string) (*Site, error) {
	dev, err := launch("lacre", append([]string{"dev", "--network", dir, "--json"}, flags...)...)
	if err != nil {
		return nil, err
	}
	var told struct {
		ID    string `json:"network_id"`
		Trust string `json:"trust"`
		Nodes []struct {
			ID      string `json:"id"`
			Address string `json:"address"`
			SPKI    string `json:"spki"`
			Raft    string `json:"raft_address"` // only replicas have one
		} `json:"nodes"`
	}
	if err := json.NewDecoder(dev.out).Decode(&told); err != nil {
		return nil, fmt.Errorf("lacre dev: %w\n%s", err, dev.complaints())
	}
	go func() { _, _ = io.Copy(io.Discard, dev.out) }()
	// Start a separate site, because the site of `lacre dev` serves the committed build of the verifier.
	configuration := "server:\n  listen: 127.0.0.1:0\nverifier: " + *verifier + "\nledger:\n  network_id: " + told.ID +
		"\n  replicas:\n"
	for _, node := range told.Nodes {
		if node.Raft != "" {
			configuration += fmt.Sprintf("    - address: %s\n      spki: %s\n", node.Address, node.SPKI)
		}
	}
	configuration += "endorsers:\n"
	for _, node := range told.Nodes {
		if strings.HasPrefix(node.ID, "endorser-") {
			configuration += fmt.Sprintf("  - address: %s\n    spki: %s\n", node.Address, node.SPKI)
		}
	}
	configuration += "witnesses: " + filepath.Join(dir, "feeder", "public") + "\n"
	site := Site{Dir: dir, Trust: told.Trust, configuration: configuration}
	return site.serve(filepath.Dir(dir), filepath.Join(dir, "daily")) // lacre dev writes the daily files there
}

// WithDaily starts another web site for the same network that serves the daily files in dir.
func (s *Site) WithDaily(t testing.TB, dir string) *Site {
	t.Helper()
	if s.configuration == "" {
		t.Fatal("this test starts a separate site: run it without -site")
	}
	other, err := s.serve(t.TempDir(), dir)
	if err != nil {
		t.Fatal(err)
	}
	return other
}

// serve starts lacre-public with a configuration file in folder, and returns a copy of s with its URL.
func (s *Site) serve(folder, daily string) (*Site, error) {
	file := filepath.Join(folder, "public.yaml")
	if err := os.WriteFile(file, []byte(s.configuration+"daily: "+daily+"\n"), 0o600); err != nil {
		return nil, err
	}
	public, err := launch("lacre-public", "-config", file)
	if err != nil {
		return nil, err
	}
	address := public.says(regexp.MustCompile(`serving the pages.*?address\W+([\d.]+:\d+)`))
	if address == "" {
		return nil, fmt.Errorf("lacre-public did not log its address\n%s", public.complaints())
	}
	return &Site{URL: "http://" + address + "/", Dir: s.Dir, Trust: s.Trust, configuration: s.configuration}, nil
}

// program is a Lacre program that runs until the tests end.
type program struct {
	*supervisor.Process
	name string
	out  io.Reader
	log  string // file of its standard error
}

func launch(name string, arguments ...string) (*program, error) {
	path := filepath.Join(Bin, name)
	if _, err := os.Stat(path); err != nil {
		return nil, fmt.Errorf("the program is needed, run `make build` first: %w", err)
	}
	folder, err := os.MkdirTemp("", "lacre-browser-log-*")
	if err != nil {
		return nil, err
	}
	RemoveAtEnd(folder)
	command := exec.Command(path, arguments...) //nolint:gosec // the programs under test.
	p := &program{name: name, log: filepath.Join(folder, name+".log")}
	if p.out, err = command.StdoutPipe(); err != nil {
		return nil, err
	}
	if p.Process, err = running.starter.Spawn(command, p.log, nil); err != nil {
		return nil, err
	}
	running.programs = append(running.programs, p)
	running.stops = append(running.stops, p.stop)
	return p, nil
}

func (p *program) stop() {
	p.Signal(os.Interrupt)
	p.Await(patience)
}

func (p *program) complaints() string { return supervisor.Tail(p.log, math.MaxInt) }

// says waits until the log matches the expression, and returns its first group. It returns "" if the program exits
// first.
func (p *program) says(wanted *regexp.Regexp) string {
	for deadline := time.Now().Add(patience); p.Running() && time.Now().Before(deadline); {
		if found := wanted.FindStringSubmatch(p.complaints()); found != nil {
			return found[1]
		}
		<-time.After(10 * time.Millisecond)
	}
	return ""
}

// Lacre runs the command line, and returns what it prints.
func Lacre(t testing.TB, arguments ...string) string {
	t.Helper()
	var complaints strings.Builder
	command := exec.CommandContext(t.Context(), filepath.Join(Bin, "lacre"), arguments...) //nolint:gosec // as above.
	command.Stderr = &complaints
	out, err := command.Output()
	if err != nil {
		for _, p := range running.programs {
			if !p.Running() {
				fmt.Fprintf(&complaints, "\n%s has ended:\n%s", p.name, p.complaints())
			}
		}
		t.Fatalf("lacre %s: %v\n%s", strings.Join(arguments, " "), err, complaints.String())
	}
	return string(out)
}
