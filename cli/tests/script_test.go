// Package tests runs the command `lacre` as its users do: as a process of its
// own, by the scripts in testdata/script.
//
// Source: github.com/rogpeppe/go-internal/testscript (the script language).
//
// Beside testscript's own commands the scripts have:
//
//	exits CODE lacre ARGS...   run a command and want its exit code
//	awaits CODE lacre ARGS...  run it again and again until it has that exit code, for
//	                           what comes with time alone
//	steady CODE lacre ARGS...  like exits, but repeat the command while it reports an election;
//	                           for `status` and `doctor` on a running network
//	start DIR [FLAGS...]       run `lacre dev --network DIR` and wait until it is ready;
//	                           sets $REPLICA and $SPKI to the first replica's,
//	                           and $APPROVAL and $APPROVALSPKI to the approval service's
//	halt                       interrupt it, and want a clean end
//	dropper DIR METER          run a gateway that passes heartbeats on and drops samples;
//	                           sets $DROPPER and $DROPPERSPKI
//	wrongclock DIR METER RECORDING
//	                           record with the meter's clock ahead, offline and online, and
//	                           then with the right time, which must get a receipt
//	kills N GLOB lacre ARGS... run a command N times, and kill it each time at a random point:
//	                           early, or when more files match GLOB
//	decoded BUNDLE|DIR         print the raw vectors of a bundle or a stopped replica, uncompressed
//	extract RECORD CSV         write a charging record as a recording for the module ocmf 1.0.0
//	keysigner FILE [wrong]     a program for `--signer`, with that key; exec'd by lacre
//	swtpm NAME ROOT CHAIN      run a software TPM at the socket $NAME, and write its maker's certificates
//	public NAME FILE           set $NAME to the first 64 hexadecimal digits in FILE
//	capture NAME REGEXP        set $NAME to what the expression's one group matches in stdout
//	replace FILE OLD NEW       replace the one place in a file where a text stands
//	flip FILE BYTE             flip one bit of a byte; from the end if negative
//	damage FILE HEX            flip one bit wherever a file has these bytes
package tests

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/cli/internal/command"
	_ "github.com/lacre-metrology/lacre/cli/tests/scale" // the one line that an instrument needs beside its folder
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/daemon"
	"github.com/lacre-metrology/lacre/services/ledger"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"lacre": func() {
			os.Exit(command.Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) //nolint:forbidigo // this is the main of the process that a script starts.
		},
		"lacre-ledger": func() {
			os.Exit(daemon.MainReloading("ledger", os.Args[1:], os.Stderr, ledger.Serve)) //nolint:forbidigo // as above.
		},
		"keysigner": keysigner,
		"terminal":  terminal,
	})
}

// gcPercent is GOGC for the scripts' processes. Their heaps are small, and the default would collect them even while a
// command starts.
const gcPercent = "400"

// quickScripts are the scripts that `make test` runs. The first takes the program from an approval to an audit.
var quickScripts = []string{
	"testdata/script/network.txtar", "testdata/script/receipt.txtar", "testdata/script/usage.txtar",
}

func TestScriptsOfTheQuickTier(t *testing.T) { runScripts(t, quickScripts) }

func TestScripts(t *testing.T) {
	testtier.Integration(t)
	paths, err := filepath.Glob("testdata/script/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	runScripts(t, slices.DeleteFunc(paths, func(path string) bool { return slices.Contains(quickScripts, path) }))
}

func runScripts(t *testing.T, paths []string) {
	testshort.StartsProcesses(t)
	golden, err := filepath.Abs("../../core/testdata/receipts")
	if err != nil {
		t.Fatal(err)
	}
	recording, err := filepath.Abs("../../meter/testdata/example.csv")
	if err != nil {
		t.Fatal(err)
	}
	constant, err := filepath.Abs("../../services/compute/testdata/constant.wasm")
	if err != nil {
		t.Fatal(err)
	}
	charging, err := filepath.Abs("../../docs/charging-records.md")
	if err != nil {
		t.Fatal(err)
	}
	stations, err := filepath.Abs("../../docs/operate/charging-stations.md")
	if err != nil {
		t.Fatal(err)
	}
	sessions, err := filepath.Abs("../../audit/charging/testdata/sessions")
	if err != nil {
		t.Fatal(err)
	}
	bills, err := filepath.Abs("testdata/bills")
	if err != nil {
		t.Fatal(err)
	}
	tenYears, err := filepath.Abs("../../docs/operate/ten-years.md")
	if err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Files:               paths,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("GOLDEN", golden)       // receipts that other implementers have too
			env.Setenv("CONSTANT", constant)   // a module that is not built in
			env.Setenv("RECORDING", recording) // the example of `meter send`
			env.Setenv("CHARGING", charging)   // a page whose commands are run
			env.Setenv("STATIONS", stations)   // another
			env.Setenv("SESSIONS", sessions)   // charging records with faults
			env.Setenv("BILLS", bills)         // records and tables that are hard to bill
			env.Setenv("MODULE", digest.Plain(speed.Module300()).String())
			env.Setenv("TENYEARS", tenYears) // its commands
			env.Setenv("STRANGER", digest.Plain([]byte("no module")).String())
			env.Setenv("XDG_CACHE_HOME", filepath.Join(env.WorkDir, ".cache"))
			env.Setenv("GOGC", gcPercent)
			env.Values[running] = &process{}
			env.Values[subtestKey{}] = env.T()
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits": exits, "awaits": awaits, "dropper": dropper, "wrongclock": wrongclock, "start": start, "halt": halt,
			"flip": flip, "public": public, "replace": replace, "moment": moment, "kills": kills(t), "steady": steady,
			"decoded": decoded, "capture": capture, "swtpm": swtpm, "damage": damage, "extract": extract,
		},
	})
}

// TestScriptsRunToTheirEnd forbids testscript's stop and skip, which end a script without failing it. They take
// precedence over a custom command of the same name.
func TestScriptsRunToTheirEnd(t *testing.T) {
	endsEarly := regexp.MustCompile(`(?m)^[ \t]*(\[.*\][ \t]*)*(stop|skip)\b.*`)
	for _, dir := range []string{"testdata/script", "bench/testdata"} {
		paths, err := filepath.Glob(filepath.Join(dir, "*.txtar"))
		if err != nil || len(paths) == 0 {
			t.Fatalf("%s has no scripts: %v", dir, err)
		}
		for _, path := range paths {
			script, err := txtar.ParseFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for _, line := range endsEarly.FindAll(script.Comment, -1) {
				t.Errorf("%s: %q skips the rest of the script; use halt to stop the network", path, line)
			}
		}
	}
}

func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND ARGS...")
	}
	if got, want := exitCode(ts, args); got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

// exitCode runs a command, and tells the code that it gave and the one it should.
func exitCode(ts *testscript.TestScript, args []string) (got, want int) {
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	if err := ts.Exec(args[1], args[2:]...); err != nil {
		var exit *exec.ExitError
		if !errors.As(err, &exit) {
			ts.Fatalf("%v", err)
		}
		got = exit.ExitCode()
	}
	return got, want
}

func awaits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: awaits CODE COMMAND ARGS...")
	}
	testwait.Until(ts, strings.Join(args[1:], " ")+" exits with "+args[0], func() error {
		got, want := exitCode(ts, args)
		return testwait.Want(got == want, "exit code %d, stderr:\n%s", got, ts.ReadFile("stderr"))
	})
}

// election matches the reports of a leader change. A busy machine can cause one at any time.
var election = regexp.MustCompile(`no leader|choosing a leader|different leaders`)

func steady(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: steady CODE COMMAND ARGS...")
	}
	var got, want int
	testwait.Until(ts, "the replicas agree on a leader", func() error {
		got, want = exitCode(ts, args)
		stdout := ts.ReadFile("stdout")
		return testwait.Want(!election.MatchString(stdout), "stdout:\n%s", stdout)
	})
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

type key int

const running key = 0

// process is the development network of a script.
type process struct {
	ports   []string  // of the network that was started last
	command *exec.Cmd // nil while none runs
}

func start(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: start DIR [FLAGS...]")
	}
	p := ts.Value(running).(*process)
	dir := ts.MkAbs(args[0])
	c := exec.Command("lacre", append([]string{"dev", "--network", dir}, args[1:]...)...)
	c.Env = append(os.Environ(), "GOGC="+gcPercent)
	var stderr strings.Builder
	c.Stderr = &stderr
	out, err := c.StdoutPipe()
	ts.Check(err)
	ts.Check(c.Start())
	p.command = c
	ts.Defer(func() {
		if p.command == c { // the script failed, or forgot to halt it
			c.Process.Kill()
			c.Wait()
		}
	})
	lines := bufio.NewScanner(out)
	for ready := false; !ready; ready = strings.HasPrefix(lines.Text(), "ready") {
		if !lines.Scan() {
			p.command = nil
			ts.Fatalf("lacre dev ended before it was ready: %v\n%s", c.Wait(), stderr.String())
		}
	}
	b, err := os.ReadFile(filepath.Join(dir, "network.json"))
	ts.Check(err)
	var n devnet.Network
	ts.Check(json.Unmarshal(b, &n))
	replica := n.ByRole(recordv1.Role_ROLE_REPLICA)[0]
	ts.Setenv("REPLICA", replica.Address)
	ts.Setenv("SPKI", replica.SPKI)
	approval := n.ByRole(recordv1.Role_ROLE_APPROVAL)[0]
	ts.Setenv("APPROVAL", approval.Address)
	ts.Setenv("APPROVALSPKI", approval.SPKI)
	configs, err := filepath.Glob(filepath.Join(dir, "nodes", "*", "*.yaml"))
	ts.Check(err)
	p.ports = nil
	listen := regexp.MustCompile(`listen: "?127\.0\.0\.1:(\d+)`)
	for _, config := range configs {
		for _, found := range listen.FindAllStringSubmatch(ts.ReadFile(config), -1) {
			p.ports = append(p.ports, found[1])
		}
	}
}

func halt(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 0 {
		ts.Fatalf("usage: halt")
	}
	p := ts.Value(running).(*process)
	if p.command == nil {
		ts.Fatalf("no network runs")
	}
	c := p.command
	p.command = nil
	ts.Check(c.Process.Signal(os.Interrupt))
	ts.Check(c.Wait())
	// The reservations of package loopback ended with the process. Take them over, so that no other test is given these
	// ports before the next start.
	for _, port := range p.ports {
		if l, err := net.ListenPacket("udp4", "127.0.0.1:"+port); err == nil {
			ts.Defer(func() { l.Close() })
		}
	}
}

func replace(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: replace FILE OLD NEW")
	}
	text := ts.ReadFile(args[0])
	if n := strings.Count(text, args[1]); n != 1 {
		ts.Fatalf("%q stands %d times in %s, want once", args[1], n, args[0])
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(strings.Replace(text, args[1], args[2], 1)), 0o600))
}

func flip(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: flip FILE BYTE")
	}
	file := ts.MkAbs(args[0])
	content, err := os.ReadFile(file)
	ts.Check(err)
	at, err := strconv.Atoi(args[1])
	ts.Check(err)
	if at < 0 {
		at += len(content)
	}
	if at < 0 || at >= len(content) {
		ts.Fatalf("%s has %d bytes, byte %s is not among them", args[0], len(content), args[1])
	}
	content[at] ^= 1
	ts.Check(os.WriteFile(file, content, 0o600))
}

func damage(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: damage FILE HEX")
	}
	file := ts.MkAbs(args[0])
	content, err := os.ReadFile(file)
	ts.Check(err)
	sound, err := hex.DecodeString(args[1])
	ts.Check(err)
	if len(sound) == 0 || !bytes.Contains(content, sound) {
		ts.Fatalf("%s does not have the bytes %q", args[0], args[1])
	}
	damaged := bytes.Clone(sound)
	damaged[0] ^= 1
	ts.Check(os.WriteFile(file, bytes.ReplaceAll(content, sound, damaged), 0o600))
}

// public sets NAME to the first 64 hexadecimal digits in a file: a key or a digest.
func public(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: public NAME FILE")
	}
	found := regexp.MustCompile(`[0-9a-f]{64}`).FindString(ts.ReadFile(args[1]))
	if found == "" {
		ts.Fatalf("%s holds no 64 hexadecimal digits", args[1])
	}
	ts.Setenv(args[0], found)
}

func capture(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: capture NAME REGEXP")
	}
	pattern, err := regexp.Compile(args[1])
	ts.Check(err)
	found := pattern.FindStringSubmatch(ts.ReadFile("stdout"))
	if len(found) != 2 {
		ts.Fatalf("stdout has no match with one group for %#q", args[1])
	}
	ts.Setenv(args[0], found[1])
}

// moment sets an environment variable to the time after a duration from now, in RFC 3339.
func moment(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: moment NAME DURATION")
	}
	d, err := time.ParseDuration(args[1])
	ts.Check(err)
	ts.Setenv(args[0], time.Now().Add(d).UTC().Format(time.RFC3339Nano))
}
