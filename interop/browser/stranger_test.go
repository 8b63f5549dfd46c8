package browser_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/interop/browser"
	"github.com/lacre-metrology/lacre/testbed/stranger"
)

// A tour reads every surface of a network whose only instrument is another manufacturer's.
type tour struct {
	t      *testing.T
	site   *browser.Site
	dir    string
	module string // its name
}

// No surface uses the words of a built-in instrument for a flow meter, even if its module has such an instrument's
// name.
func TestEverySurfaceFollowsTheSchema(t *testing.T) {
	for _, name := range []string{"energy", "speed"} {
		t.Run(name, func(t *testing.T) {
			u := &tour{t: t, site: browser.EmptyNetwork(t), dir: t.TempDir(), module: name}
			u.measure()
			u.readCommands()
			u.site = u.site.WithDaily(t, filepath.Join(u.dir, "daily"))
			for _, language := range []string{"en", "pt-BR"} {
				u.readReports(language)
				u.readSite(language)
				u.readOffice(language)
			}
		})
	}
}

func (u *tour) must(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

func (u *tour) write(name string, content []byte) {
	u.must(os.WriteFile(filepath.Join(u.dir, name), content, 0o600))
}

// read fails the test if a text has misplaced words, or lacks a wanted one.
func (u *tour) read(where, text string, wanted ...string) {
	u.t.Helper()
	text = strings.Join(strings.Fields(text), " ")
	for _, passage := range stranger.Misplaced(strings.ReplaceAll(text, u.module, "NAME")) {
		u.t.Errorf("%s: %q", where, passage)
	}
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			u.t.Errorf("%s lacks %q: %s", where, want, text)
		}
	}
}

// run runs a command, reads its output, and returns it. The exit code may be a verdict, but not a failure.
func (u *tour) run(line string, wanted ...string) string {
	u.t.Helper()
	program, err := filepath.Abs(filepath.Join(browser.Bin, "lacre"))
	u.must(err)
	command := exec.CommandContext(u.t.Context(), program, strings.Fields(line)...)
	command.Dir = u.dir
	out, err := command.CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); err != nil && (!ok || exit.ExitCode() > 2) {
		u.t.Fatalf("lacre %s: %v\n%s", line, err, out)
	}
	u.read("lacre "+line, string(out), wanted...)
	return strings.TrimSpace(string(out))
}

const bodyKey = " --key .lacre/dev/keys/notified-body.pem"

// record drafts, signs and submits a statement.
func (u *tour) record(file, draft, keys string) {
	u.t.Helper()
	u.run(draft + " --out " + file)
	u.run("statement show " + file)
	digest := browser.Lacre(u.t, "statement", "show", filepath.Join(u.dir, file), "--digest")
	u.run("statement sign " + file + keys + " --digest " + digest + " --out " + file + ".dsse")
	u.run("statement submit " + file + ".dsse")
}

func schemaFile(d schema.Definition) ([]byte, error) {
	file := map[string][]map[string]any{}
	for key, fields := range map[string][]schema.Field{"parameters": d.Parameters, "values": d.Values} {
		for _, f := range fields {
			file[key] = append(file[key], map[string]any{"name": f.Name, "unit": f.Unit, "scale": f.Scale})
		}
	}
	for _, r := range d.Refusals {
		file["refusals"] = append(file["refusals"], map[string]any{"code": r.Code, "name": r.Name})
	}
	return json.Marshal(file)
}

// measure gives the meter "pump" five values and a refusal under each version. It then corrects the first version's
// parameters.
func (u *tour) measure() {
	u.must(os.Mkdir(filepath.Join(u.dir, ".lacre"), 0o700))
	u.must(os.Symlink(u.site.Dir, filepath.Join(u.dir, ".lacre", "dev")))
	u.write("good.csv", []byte(strings.Repeat("250\n", 20)))
	u.write("bad.csv", []byte(strings.Repeat("-250\n", 20)))
	for i, d := range stranger.Versions(u.module) {
		name := fmt.Sprint("v", i+1)
		content, err := schemaFile(d)
		u.must(err)
		u.write(name+".json", content)
		u.write(name+".wasm", stranger.Module(d))
		u.record(name, fmt.Sprintf("approval draft --module %s.wasm --public --schema %[1]s.json --fuel-limit 100000 "+
			"--test-report good.csv --unchecked-report", name),
			bodyKey+" --key .lacre/dev/keys/example-manufacturer.pem --unchecked-report")
		u.run("module install " + name + ".wasm")
	}
	for _, id := range []string{"pump", "spare"} {
		u.run("meter keygen " + id)
		u.run("meter register " + id + bodyKey + " --module v1.wasm --rate 10 --channels 1 --site depot " +
			"--parameter pulse_volume=10mL --parameter threshold_rise=2K --parameter channel_spacing=80mm")
	}
	send := "meter send pump --again --rate 10 --scale 1" + strings.Repeat(" --recording good.csv", 5) +
		" --recording bad.csv"
	u.run(send, "2.500 L", "REVERSAL")
	u.record("upgrade", "meter parameters pump --module v2.wasm --parameter distance=3m --reason upgrade --at "+
		time.Now().UTC().Format(time.RFC3339Nano), bodyKey)
	u.run(send, "2500.000 mL", "INCOMPLETE")
	u.run("meter measurements pump", "volume (L)", "2.500", "volume (mL)", "2500.000")
	u.record("correction",
		"meter correct pump --statement 1 --parameter pulse_volume=12mL --reason typo --keep-statement 2",
		bodyKey)
}

// tourBundles maps counters to their modules: a corrected value, a refusal, a value and another refusal.
var tourBundles = map[string]string{"1": "v1.wasm", "6": "v1.wasm", "7": "v2.wasm", "12": "v2.wasm"}

func (u *tour) readCommands() {
	for counter, module := range tourBundles {
		u.run("bundle get pump " + counter + " --module " + module + " --out bundle-" + counter)
		u.run("receipt show bundle-"+counter, "pump")
	}
	u.run("receipt verify bundle-1", "3.000 L")
	u.run("affected --meter pump", "CORRECTED", "2500.000")
	u.run("affected --meter pump --csv", "volume (L)", "volume (mL)", ",2.500,", ",2500.000,")
	u.run("meter measurements pump --csv", "from counter 7 on the meter also reports volume (mL)")
	u.run("daily write daily")
	for _, line := range []string{"status", "doctor", "events", "account", "audit", "approval list", "meter list",
		"approval history v1.wasm", "module inspect v2.wasm", "meter history pump", "meter silence",
		"counterproof v2.wasm --schema v2.json", "daily outliers daily " + time.Now().UTC().Format(time.DateOnly)} {
		u.run(line)
	}
}

// readPage reads a page with its collapsed parts and placeholders, once it has the given element.
func (u *tour) readPage(page *browser.Page, selector string, wanted ...string) {
	u.t.Helper()
	page.Await(fmt.Sprintf("document.querySelector(%q)", selector))
	u.read(browser.Value[string](page, "location.href"), browser.Value[string](page, `(() => {
		document.querySelectorAll("details").forEach((e) => { e.open = true; });
		document.querySelector("#built-in")?.remove(); // this list rightly names the built-in modules
		const placeholders = [...document.querySelectorAll("input")].map((e) => e.placeholder);
		return [document.title, document.body.innerText, ...placeholders].join(" ");
	})()`), wanted...)
}

func (u *tour) readReports(language string) {
	u.must(os.Mkdir(filepath.Join(u.dir, language), 0o700))
	for counter := range tourBundles {
		u.run(fmt.Sprintf("receipt report bundle-%s --lang %s --out %[2]s/%[1]s.html", counter, language))
	}
	u.run("notice pump 7 --url https://site.example --lang " + language + " --out " + language)
	u.run("audit report --html " + language + "/audit.html")
	var reports []string
	u.must(filepath.WalkDir(filepath.Join(u.dir, language), func(path string, _ os.DirEntry, err error) error {
		if filepath.Ext(path) == ".html" {
			reports = append(reports, path)
		}
		return err
	}))
	if len(reports) < len(tourBundles)+2 {
		u.t.Errorf("only these reports were written: %q", reports)
	}
	page := browser.Open(u.t, u.site.URL, browser.Desk)
	for _, report := range reports {
		page.Do(chromedp.Navigate("file://" + report))
		u.readPage(page, "h1", "pump")
	}
}

func (u *tour) readSite(language string) {
	page := browser.Open(u.t, u.site.URL, browser.Desk)
	visited := []string{"charging"} // that page is about charging records
	for _, visit := range [][]string{
		{"?", "#charged[hidden]"},
		{"meters/?", "table", "pump"},
		{"meters/?id=pump", ".history", "threshold rise"},
		{"sites/?", "table", "depot"},
		{"statistics/?", "#values table", "REVERSAL", "INCOMPLETE"},
		{"statistics/?site=pump", "#values table", "REVERSAL", "INCOMPLETE",
			map[string]string{"en": "omits 5 values", "pt-BR": "omite 5 valores"}[language]},
		{"trends/?site=depot", "#values"},
		{"ledger/?", "table"},
		{"check/?", "input[name=code]"},
	} {
		page.Do(chromedp.Navigate(u.site.URL + visit[0] + "&lang=" + language))
		u.readPage(page, visit[1], visit[2:]...)
		visited = append(visited, filepath.Dir(visit[0]))
	}
	for counter := range tourBundles {
		choose(u.t, page, filepath.Join(u.dir, "bundle-"+counter))
		u.readPage(page, ".verdict", "pump")
	}
	all, err := filepath.Glob("../../services/public/pages/*/index.html")
	u.must(err)
	for _, file := range all {
		if !slices.Contains(visited, filepath.Base(filepath.Dir(file))) {
			u.t.Errorf("the tour does not visit %s", file)
		}
	}
}

func (u *tour) readOffice(language string) {
	i := openOffice(u.t, "--network", u.site.Dir)
	defer i.stop()
	for _, path := range []string{"", "meter/pump", "approvals", "inbox", "tasks"} {
		i.visit(path + "?lang=" + language)
		u.readPage(i.Page, "html[lang="+language+"]")
	}
	for _, form := range browser.Value[[]string](i.Page, `[...document.querySelectorAll("main a")].map((a) => a.href)`) {
		i.Do(chromedp.Navigate(form + "?meter=pump"))
		u.readPage(i.Page, "#go")
		i.press("#go") // leads to faults, a review or a result
		u.readPage(i.Page, "h1")
	}
	i.visit("form/parameters")
	i.fill("meter=spare")
	i.press("#refresh")
	u.readPage(i.Page, "#go", "pulse_volume (mL)", "10 mL")
	i.look("stranger")
	i.Leave(chromedp.SendKeys(chromedp.CSS("#seal"), "2\r")) // Enter continues, and does not refresh
	u.readPage(i.Page, "h1", map[string]string{"en": "Review", "pt-BR": "Revis"}[language])
}
