package browser_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

const (
	recomputed    = "Your browser ran the approved software"
	notRecomputed = "Your browser did not recalculate it"
)

// tankModule returns a module whose value is the length of its input. It never ends on an input of 401 to 499 bytes.
func tankModule() []byte {
	const loop, branchIf, subtract, less, extend, store = 0x03, 0x0d, 0x6b, 0x49, 0xad, 0x37
	m := w.WithMeasure(nil,
		w.Block(loop, w.Void,
			w.Get(0), w.I32Const(401), w.Op(subtract), w.I32Const(99), w.Op(less), w.Idx(branchIf, 0)),
		w.I32Const(w.OutputPtr), w.I64Const(1<<32), w.Store(store, 3, 0), // code 0, one value
		w.I32Const(w.OutputPtr), w.Get(0), w.Op(extend), w.Store(store, 3, 8),
		w.I32Const(16), w.End)
	m.Identity = "tank 1.0.0"
	return m.Encode()
}

// measureTank approves tankModule, and records one value and one run out of fuel. It returns the approval's file.
func (s stage) measureTank() string {
	for name, content := range map[string]string{
		"tank.wasm":   string(tankModule()),
		"tank.json":   `{"values": [{"name": "volume", "unit": "L", "scale": 0}]}`,
		"short.csv":   strings.Repeat("1\n2\n", 4),
		"endless.csv": strings.Repeat("1\n2\n", 100),
	} {
		if err := os.WriteFile(s.file(name), []byte(content), 0o600); err != nil {
			s.Fatal(err)
		}
	}
	approval := s.signed([]string{"example-manufacturer"}, "approval", "draft", "--module", s.file("tank.wasm"),
		"--schema", s.file("tank.json"), "--public", "--fuel-limit", "100000", "--test-report", s.file("short.csv"),
		"--recording", s.file("short.csv"), "--rate", "1000", "--scale", "1", "--unchecked-report")
	s.lacre("statement", "submit", approval)
	s.lacre("module", "install", s.file("tank.wasm"))
	s.register("tank", "--module", "tank 1.0.0", "--rate", "1000", "--channels", "1")
	s.lacre("meter", "send", "tank", "--recording", s.file("short.csv"), "--rate", "1000", "--scale", "1")
	s.try("meter", "send", "tank", "--recording", s.file("endless.csv"), "--rate", "1000", "--scale", "1",
		"--network", s.site.Dir) // the module refuses it
	return approval
}

// bareTankBundle returns the files of a bundle without its module, as a notice's folder has them.
func (s stage) bareTankBundle() []string {
	s.lacre("notice", "tank", "1", "--url", s.site.URL, "--out", s.file("notices"))
	files, err := filepath.Glob(s.file("notices/*/bundle*"))
	if err != nil || len(files) == 0 {
		s.Fatalf("the notice has no bundle: %v", err)
	}
	return files
}

// requestsFor returns the page's requests whose address contains a text.
func requestsFor(page *browser.Page, text string) []string {
	return slices.DeleteFunc(page.Requests(), func(address string) bool { return !strings.Contains(address, text) })
}

func clickFetchModule(page *browser.Page) {
	browser.Value[bool](page, `!document.querySelector("#verdict").remove()`)
	page.Do(chromedp.Click(chromedp.CSS("#fetch-module")))
	page.Text("#verdict h2")
}

// answerOnce replaces the response to the page's next request.
const answerOnce = `(() => {
	const real = fetch;
	globalThis.fetch = async (_, { signal }) => {
		globalThis.fetch = real;
		return %s;
	};
	return true;
})()`

func TestCheckRecomputesAManufacturersModule(t *testing.T) {
	s, page := openOnPhone(t)
	approval := s.measureTank()
	bare := s.bareTankBundle()
	s.recomputesFiles(page, bare)

	page = browser.Open(t, s.site.URL+"check/?lang=en", browser.Phone)
	s.enterCode(page, bare[0])
	has(t, page, unchallenged, recomputed, "--module module.wasm", "Save the software")
	page.Shot("module-code")
	s.enterCode(page, s.get("receipt", "tank", "2")[0])
	has(t, page, "No value", recomputed) // only the fuel limit ends that run
	downloads := requestsFor(page, "/api/modules/")
	if len(downloads) != 1 {
		t.Fatalf("want one download, got %q", downloads)
	}

	s.state([]string{"example-manufacturer"}, "approval", "draft", "--renew", approval, "--withheld", "--unchecked-report")
	s.awaitForbidden(downloads[0])
	page = browser.Open(t, s.site.URL+"check/?lang=en", browser.Phone)
	page.Expect("403")
	s.enterCode(page, bare[0])
	has(t, page, unchallenged, notRecomputed, "confidential")
	upload(page, []string{s.file("tank.wasm")})
	has(t, page, unchallenged, recomputed)
}

func (s stage) recomputesFiles(page *browser.Page, bare []string) {
	for _, files := range [][]string{
		s.get("bundle", "tank", "1"),
		{filepath.Join(filepath.Dir(bare[0]), "case.zip")},
		append([]string{s.file("tank.wasm")}, bare...),
	} {
		upload(page, files)
		has(s.T, page, unchallenged, recomputed)
	}
	upload(page, bare)
	has(s.T, page, unchallenged, notRecomputed)
	page.Fits()
	page.Shot("module-offer")
	if got := requestsFor(page, "/api/"); len(got) != 1 {
		s.Errorf("want only the trust bundle's request before a click, got %q", got)
	}
	for _, response := range []string{
		`new Response("another module")`,
		`new Response("{}", { status: 503 })`,
		`new Response(new ReadableStream({ pull: (stream) => stream.enqueue(new Uint8Array(4096)) }))`,
		`new Promise((_, reject) => signal.addEventListener("abort", reject))`,
	} {
		browser.Value[bool](page, fmt.Sprintf(answerOnce, response))
		clickFetchModule(page)
		has(s.T, page, unchallenged, notRecomputed, "did not supply the approved software")
	}
	clickFetchModule(page)
	has(s.T, page, unchallenged, recomputed)
	if got := requestsFor(page, "/api/"); len(got) != 2 {
		s.Errorf("want only one more request, for the module, got %q", got)
	}
	compareWithToday(page)
	has(s.T, page, unchallenged, recomputed)
}

// awaitForbidden waits until the site has seen the statement that withholds a module.
func (s stage) awaitForbidden(address string) {
	for range 600 {
		response, err := http.Head(address)
		if err != nil {
			s.Fatal(err)
		}
		if response.StatusCode == http.StatusForbidden {
			return
		}
		<-time.After(100 * time.Millisecond)
	}
	s.Fatal("the site still serves the withheld module")
}

// An algorithm is a manufacturer's code in floating point, in cli/internal/starter/testdata.
type algorithm struct {
	folder, source, module string
	capacity               int // samples in each channel; a small one shortens the type test
	channels, rate         string
	parameters             []string
	recordings             []string
	permissible            string
	want                   string // the beginning of the first recording's value
}

// buildAlgorithm builds a in the folder of `lacre module new`, and returns that folder.
func (s stage) buildAlgorithm(a algorithm) string {
	const build = `"$LACRE" module new "$1" && cd "$1" && cp "$SOURCES/$1"/* . && sh build.sh entry.c "$2"`
	program, err := filepath.Abs(filepath.Join(browser.Bin, "lacre"))
	s.must(err)
	sources, err := filepath.Abs("../../cli/internal/starter/testdata")
	s.must(err)

	shell := exec.CommandContext(s.Context(), "sh", "-c", build, "sh", a.folder, a.source)
	shell.Dir = s.dir
	shell.Env = append(os.Environ(), "LACRE="+program, "SOURCES="+sources)
	shell.Env = append(shell.Env, fmt.Sprint("CFLAGS=-DCAPACITY=", a.capacity))
	if output, err := shell.CombinedOutput(); err != nil {
		s.Fatalf("building %s: %v\n%s", a.folder, err, output)
	}
	return s.file(a.folder)
}

// measureWith takes a through the type test and the approval, and sends its first recording from a new meter.
func (s stage) measureWith(a algorithm, meter string) {
	dir := s.buildAlgorithm(a)
	at := func(name string) string { return filepath.Join(dir, name) }
	recording := []string{"--recording", at(a.recordings[0]), "--rate", a.rate, "--scale", "1"}
	trial := slices.Concat(recording, a.parameters)
	trial = append(trial, "--schema", at("schema.json"), "--fuel-limit", "2000000000")

	test := []string{"module", "test", at("entry.wasm"), "--reference", at("reference.csv"),
		"--permissible", a.permissible, "--uncertainty", "0.0000001%", "--out", at("report.json")}
	for _, name := range a.recordings[1:] {
		test = append(test, at(name))
	}
	if output := browser.Lacre(s, append(test, trial...)...); !strings.Contains(output, "\nPASS") {
		s.Fatalf("the type test did not pass:\n%s", output)
	}

	draft := []string{"approval", "draft", "--module", at("entry.wasm"), "--public", "--test-report", at("report.json")}
	s.state([]string{"example-manufacturer"}, append(draft, trial...)...)
	s.lacre("module", "install", at("entry.wasm"))
	s.register(meter, append(a.parameters, "--module", a.module, "--rate", a.rate, "--channels", a.channels)...)
	s.lacre(append([]string{"meter", "send", meter}, recording...)...)
}

func TestCheckRecomputesLoweredModules(t *testing.T) {
	for _, a := range []algorithm{{
		folder: "radar", source: "doppler.c", module: "doppler 1.0.0", capacity: 16384, channels: "1", rate: "44100",
		parameters: []string{"--parameter=carrier=24125 MHz", "--parameter=angle=0 °", "--parameter=min_snr=13 dB"},
		recordings: []string{"car80.wav"}, permissible: "0.001 km/h", want: "80.0",
	}, {
		folder: "gas", source: "gas.c", module: "gas 1.0.0", capacity: 900, channels: "3", rate: "1",
		parameters: []string{"--parameter=pulse_volume=0.01 m³", "--parameter=relative_density=0.6"},
		recordings: []string{"bar4.wav", "bar60.wav"}, permissible: "0.0001 m³", want: "731.4",
	}} {
		t.Run(a.folder, func(t *testing.T) {
			meter := "lowered-" + a.folder
			stage{t, browser.Network(t), t.TempDir()}.measureWith(a, meter)
			s, page := openOnPhone(t) // only now, because a page's time is limited
			upload(page, s.get("bundle", meter, "1"))
			has(t, page, unchallenged, recomputed, a.want)
		})
	}
}
