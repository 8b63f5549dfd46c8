package browser_test

import (
	"encoding/csv"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

// instruction matches the parts of the tutorial that TestOfficeTutorial acts on. The groups name them.
var instruction = regexp.MustCompile("(?m)" + strings.Join([]string{
	"^```sh\n(?P<commands>[^`]*)```\n(?:\n```text\n(?P<output>[^`]*)```)?",
	`^\| \*\*(?P<field>[^*]+)\*\* \| (?P<value>[^|]+) \|`,
	`\b[Pp]ress\s(?P<presses>\*\*[^*]+\*\*(?:,\sthen\s\*\*[^*]+\*\*)*)`,
	`(?P<sign>Review\sand\ssign[.:])`,
	`(?P<quotation>(?:^> .*\n)+)`,
	`\*\*(?P<label>[^*]+)\*\*`,
	`\]\((?P<picture>office-\w+)\.png\)`,
}, "|"))

// TestOfficeTutorial does what docs/tutorials/notified-body.md tells its reader, in the order of the page:
//
//   - It runs each sh block, and compares the output with the text block that follows.
//   - "Press **A**, then **B**" clicks links and buttons. "Review and sign" clicks the two buttons of every statement.
//   - A table row that begins with a bold label fills in that field.
//   - Any other bold text and every block quotation must be on the office's current page.
//   - At each picture, it takes a screenshot of the same name.
func TestOfficeTutorial(t *testing.T) {
	dir, err := os.MkdirTemp("", "lacre-office-test-") // the network outlives the test
	if err != nil {
		t.Fatal(err)
	}
	browser.RemoveAtEnd(dir)
	r := &tutorialReader{t: t, dir: dir}
	r.save("br.json", r.source("examples/tables/br.json"))
	for _, match := range instruction.FindAllStringSubmatch(r.source("docs/tutorials/notified-body.md"), -1) {
		part := func(name string) string { return match[instruction.SubexpIndex(name)] }
		t.Log(strings.TrimSpace(match[0]))
		switch {
		case part("commands") != "":
			r.run(part("commands"), part("output"))
		case part("field") != "":
			r.enter(part("field"), part("value"))
		case part("presses") != "":
			for label := range strings.SplitSeq(oneLine(part("presses")), ", then ") {
				r.click(strings.Trim(label, "*"))
			}
		case part("sign") != "":
			r.click("Continue to the review")
			r.click("Sign")
			r.office.reads("#state", "Recorded on the ledger")
		case part("quotation") != "":
			r.sees(strings.ReplaceAll("\n"+part("quotation"), "\n>", " "))
		case part("label") != "":
			r.sees(part("label"))
		default:
			r.office.Shot(part("picture"))
		}
	}
	if r.office == nil {
		t.Fatal("the tutorial does not open the office")
	}
	r.office.visit("inbox")
	r.sees("No statement is waiting")
}

// A tutorialReader has a folder for the terminal, and an office once the tutorial has started it.
type tutorialReader struct {
	t      *testing.T
	dir    string
	office *inspector
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// source returns a file of the repository.
func (r *tutorialReader) source(name string) string {
	r.t.Helper()
	content, err := os.ReadFile(filepath.Join("..", "..", name))
	if err != nil {
		r.t.Fatal(err)
	}
	return string(content)
}

func (r *tutorialReader) save(name, content string) {
	r.t.Helper()
	if err := os.WriteFile(filepath.Join(r.dir, name), []byte(content), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// run runs a block of commands at a terminal, and fails unless they print the lines of output.
func (r *tutorialReader) run(commands, output string) {
	r.t.Helper()
	network := filepath.Join(r.dir, ".lacre", "dev")
	if commands == "lacre dev\n" {
		browser.Start(r.t, "dev", "--network", network)
		return
	}
	if flags, ok := strings.CutPrefix(commands, "lacre office "); ok {
		flags = strings.NewReplacer(".lacre/dev", network, "\\\n", "").Replace(flags)
		r.office = openOffice(r.t, append(strings.Fields(flags), "--network", network)...)
		r.bash(`shows "$1" <<<"$2"`, r.office.printed, output)
		return
	}
	printed := r.bash(`PATH=$(realpath "$1"):$PATH; cd "$2"; at_terminal bash -ec "$3"`, browser.Bin, r.dir, commands)
	r.t.Log(printed)
	if output == "" && printed != "" {
		r.t.Error("the tutorial does not show this output")
	}
	r.bash(`shows "$1" <<<"$2"`, printed, output)
}

// bash runs a script with the functions that all tutorials use to check their output, and returns what it prints.
func (r *tutorialReader) bash(script string, arguments ...string) string {
	r.t.Helper()
	script = "set -eo pipefail; . ../../docs/tutorials/output.bash; " + script
	arguments = append([]string{"-c", script, "bash"}, arguments...)
	out, err := exec.CommandContext(r.t.Context(), "bash", arguments...).CombinedOutput()
	if err != nil {
		r.t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// find returns a selector for the first visible element of a kind that has the label.
func (r *tutorialReader) find(kind, label string) string {
	r.t.Helper()
	found := browser.Value[bool](r.office.Page, fmt.Sprintf(`{
		document.querySelector("[data-found]")?.removeAttribute("data-found");
		const labelled = (e) => e.checkVisibility() && e.innerText.replace("(required)", "").trim() == %q;
		const element = [...document.querySelectorAll(%q)].find(labelled);
		!!(element?.control ?? element)?.toggleAttribute("data-found");
	}`, label, kind))
	if !found {
		r.t.Fatalf("no %s %q on the page:\n%s", kind, label, r.office.Text("body"))
	}
	return "[data-found]"
}

// property returns a property of the element that a selector matches.
func (r *tutorialReader) property(selector, name string) string {
	r.t.Helper()
	return browser.Value[string](r.office.Page, fmt.Sprintf(`document.querySelector(%q).%s`, selector, name))
}

func (r *tutorialReader) click(label string) {
	r.t.Helper()
	element := r.find("a, button", label)
	if r.property(element, "id") == "csv" {
		r.editExport(fetched(r.t, r.property(element, "href")))
		return
	}
	r.office.press(element)
}

// editExport saves the exported register as renewals.csv, with the changes that the tutorial describes.
func (r *tutorialReader) editExport(exported string) {
	r.t.Helper()
	rows, err := csv.NewReader(strings.NewReader(exported)).ReadAll()
	if err != nil {
		r.t.Fatal(err)
	}
	for n, row := range rows[1:] {
		for column, heading := range rows[0] {
			switch heading {
			case "certificate":
				row[column] = fmt.Sprint("R-", n+1)
			case "verified_from":
				row[column] = described["tomorrow's date"]()
			case "verified_until":
				row[column] = described["the date a year from now"]()
			}
		}
	}
	var edited strings.Builder
	if err := csv.NewWriter(&edited).WriteAll(rows); err != nil {
		r.t.Fatal(err)
	}
	r.save("renewals.csv", edited.String())
}

// described has the values that the tutorial describes instead of quoting them.
var described = map[string]func() string{
	"the time five minutes from now": func() string {
		return time.Now().Add(5 * time.Minute).Format("2006-01-02 15:04")
	},
	"tomorrow's date":           func() string { return time.Now().AddDate(0, 0, 1).Format(time.DateOnly) },
	"the date a month from now": func() string { return time.Now().AddDate(0, 1, 0).Format(time.DateOnly) },
	"the date a year from now":  func() string { return time.Now().AddDate(1, 0, 0).Format(time.DateOnly) },
}

// enter fills in a field. The cell has a description, or a text, a file's name or part of an option in backquotes.
func (r *tutorialReader) enter(label, cell string) {
	r.t.Helper()
	var value string
	description, _, _ := strings.Cut(cell, ",") // an example may follow
	if quoted := strings.Split(cell, "`"); len(quoted) > 1 {
		value = quoted[1]
	} else if describe := described[description]; describe != nil {
		value = describe()
	} else {
		r.t.Fatalf("%s: the test cannot enter %q", label, cell)
	}
	field := r.find("label", label)
	switch r.property(field, "type") {
	case "file":
		files := []string{filepath.Join(r.dir, value)}
		r.office.Do(chromedp.SetUploadFiles(chromedp.CSS(field), files, chromedp.NodeReady))
		return
	case "select-one":
		option := r.property(field, fmt.Sprintf(`querySelectorAll("option").values()
			.find((o) => o.label.includes(%q))?.value ?? ""`, value))
		if option == "" {
			r.t.Fatalf("%s has no option %q:\n%s", label, value, r.property(field, "innerText"))
		}
		value = option
	}
	browser.Value[string](r.office.Page, fmt.Sprintf(`document.querySelector(%q).value = %q`, field, value))
}

// sees fails unless the current page has the text, in which "..." stands for any text.
func (r *tutorialReader) sees(text string) {
	r.t.Helper()
	pattern := strings.ReplaceAll(regexp.QuoteMeta(oneLine(text)), `\.\.\.`, ".*")
	if page := r.office.Text("body"); !regexp.MustCompile(pattern).MatchString(oneLine(page)) {
		r.t.Errorf("no %q on the page:\n%s", oneLine(text), page)
	}
}
