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
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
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
	folder, err := os.MkdirTemp("", "lacre-browser-*")
	if err != nil {
		return nil, err
	}
	running.stops = append(running.stops, func() { _ = os.RemoveAll(folder) })
	if *verifier == "" {
		*verifier = folder
		command := exec.Command("go", "run", "./services/public/page/makepage", "-out", folder) //nolint:gosec // a folder of the test.
		command.Dir = "../.."
		if out, err := command.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("build the verifier: %w\n%s", err, out)
		}
	}
	dir := filepath.Join(folder, "network")
	// The demonstration leaves measurements of vehicles and of a charging car on the ledger. Its seed is fixed, so a
	// test that needs a value uses meter-01. The vehicles at the meter "road" are random, and any one may be refused.
	//nolint:gosec // the program under test.
	if out, err := exec.Command(filepath.Join(Bin, "lacre"), "demo", "--dir", dir, "--meters", "2",
		"--passes", "60").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("lacre demo: %w\n%s", err, out)
	}
	dev, err := launch("lacre", "dev", "--ready", "--every", "1s", "--network", dir, "--json")
	if err != nil {
		return nil, err
	}
	var told struct {
		ID    string `json:"network_id"`
		Trust string `json:"trust"`
		Nodes []struct {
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
	site := Site{Dir: dir, Trust: told.Trust, configuration: configuration}
	return site.serve(folder, filepath.Join(dir, "daily")) // lacre dev writes the daily files there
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
	name string
	out  io.Reader
	proc *os.Process
	mu   sync.Mutex // guards log
	log  bytes.Buffer
	more chan struct{} // closed when its output ends
	news chan struct{} // signals new output
}

func launch(name string, arguments ...string) (*program, error) {
	path := filepath.Join(Bin, name)
	if _, err := os.Stat(path); err != nil {
		return nil, fmt.Errorf("the program is needed, run `make build` first: %w", err)
	}
	command := exec.Command(path, arguments...) //nolint:gosec // the programs under test.
	p := &program{name: name, more: make(chan struct{}), news: make(chan struct{}, 1)}
	var err error
	if p.out, err = command.StdoutPipe(); err != nil {
		return nil, err
	}
	stderr, err := command.StderrPipe()
	if err != nil {
		return nil, err
	}
	command.SysProcAttr = attributes()
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread lasts as long as the tests
		started <- command.Start()
		select {}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	p.proc = command.Process
	go p.read(stderr)
	running.programs = append(running.programs, p)
	running.stops = append(running.stops, func() {
		_ = command.Process.Signal(os.Interrupt)
		ended := time.AfterFunc(patience, func() { _ = command.Process.Kill() })
		_ = command.Wait()
		ended.Stop()
	})
	return p, nil
}

func (p *program) read(stderr io.Reader) {
	defer close(p.more)
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		p.mu.Lock()
		p.log.WriteString(lines.Text() + "\n")
		p.mu.Unlock()
		select {
		case p.news <- struct{}{}:
		default:
		}
	}
}

func (p *program) complaints() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.String()
}

// says waits until the log matches the expression, and returns its first group. It returns "" if the program exits
// first.
func (p *program) says(wanted *regexp.Regexp) string {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		ended := false
		select {
		case <-p.news:
		case <-p.more:
			ended = true
		case <-ctx.Done():
			ended = true
		}
		if found := wanted.FindStringSubmatch(p.complaints()); found != nil {
			return found[1]
		}
		if ended {
			return ""
		}
	}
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
			select {
			case <-p.more:
				fmt.Fprintf(&complaints, "\n%s has ended:\n%s", p.name, p.complaints())
			default:
			}
		}
		t.Fatalf("lacre %s: %v\n%s", strings.Join(arguments, " "), err, complaints.String())
	}
	return string(out)
}
