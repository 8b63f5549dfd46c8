package sources

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// awkward has shell characters, formulas, line breaks, terminal controls and direction marks.
const awkward = "=$(x) `y`'\";=1+1\nFORGED\r\x1b[2J\u009b\u202e\u200f\u2028\tz"

var (
	forgedLine   = regexp.MustCompile(`(?m)^ {0,7}FORGED.*`) // a summary wraps its texts with a larger indent
	unquotedWord = regexp.MustCompile("lacre(-[a-z]+)? [a-z-][^\"`\n;]*\\$\\(x\\).*")
	needsRoad    = regexp.MustCompile(`^(evidence|canary) `) // only that meter has pictures and tests
	takesFolder  = regexp.MustCompile(`DIR|FOLDER`)
	formula      = regexp.MustCompile(`(^|;)=`)
)

// Whatever users write into a statement, a file or its name, and whatever a node answers, it adds no line to a report
// or an error, no formula to a table and no word to a printed command. It reaches no terminal as a control character.
func TestUsersTextStaysText(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the commands leave much garbage, and keep little
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv(base.TrustVariable, "")
	perfect := func(string, netip.AddrPort) socketstest.Link { return socketstest.Link{} }
	socketstest.SimulateLoopback(t, perfect, func(t *testing.T) {
		n := found(t, state.RecordVersion)
		n.fill()
		n.recordAwkwardTexts()
		for _, r := range slices.Concat(table, withRegister, otherRows) {
			line := r.line
			if !needsRoad.MatchString(line) {
				line = strings.ReplaceAll(line, " road", " odd")
			}
			n.checkRow(line)
		}

		var shown struct{ Seal string }
		n.must(json.Unmarshal([]byte(n.do("meter show home --json")), &shown))
		if shown.Seal != awkward {
			t.Errorf("the JSON has the seal %q, want %q", shown.Seal, awkward)
		}
		n.checkFileNames(tree)
		n.checkFolders()
		n.checkRefusals()
	})
}

// otherRows has commands that print users' text, but are not in the table.
var otherRows = []row{
	{line: "meter history road"}, {line: "meter show road"}, {line: "meter measurements road"},
	{line: "meter bill home"}, {line: "affected --meter road"}, {line: "receipt show bundle"},
	{line: "receipt verify bundle"}, {line: "receipt code receipt"}, {line: "statement pending inbox"},
	{line: "statement show suspension"}, {line: "statement submit suspension"}, {line: "table consider table.json 80"},
	{line: "daily list days"}, {line: "daily outliers days 2100-06-01"}, {line: "module inspect plate"},
	{line: "key new @/key"}, {line: "key show net/keys/notified-body.pem"}, {line: "receipt renew receipt"},
	{line: "meter outbox road"}, {line: "meter simulate road --passes 1 --seed 2"},
	{line: "status"}, {line: "doctor"}, {line: "network show"}, {line: "config list"}, {line: "certificate list"},
}

// showTheText has lines whose output must contain the text. Otherwise the test could pass because they failed.
var showTheText = []string{
	"meter list", "meter history odd", "receipt show bundle", "receipt verify bundle", "affected --meter odd",
	"meter measurements odd", "table list", "events", "statement pending inbox",
}

// recordAwkwardTexts registers the meter "odd", and fills the free texts of statements about it and other subjects. It
// replaces the files "receipt", "bundle" and "suspension".
func (n *network) recordAwkwardTexts() {
	draft := func(line string) {
		n.t.Helper()
		args := strings.Fields(line + " --odd-text")
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "TEXT", awkward)
		}
		a := n.check(args, n.Dir)
		if a.code != 0 {
			n.t.Fatalf("lacre %s: %s", line, a)
		}
		if !strings.Contains(a.stderr, "confirmed by --odd-text: should the text") {
			n.t.Errorf("lacre %s does not ask about the control characters:\n%s", line, a.stderr)
		}
	}
	enact := func(lines ...string) {
		n.t.Helper()
		for _, line := range lines {
			draft(line + " --out draft")
			n.sign(n.KeyPath("notified-body"))
			n.do("statement submit signed")
		}
	}
	source, err := json.Marshal(awkward)
	n.must(err)
	oddTable := strings.NewReplacer(`"a test"`, string(source), `"test"`, `"odd"`).Replace(nationalTable)
	n.write("table.json", []byte(oddTable))
	enact("table draft table.json --from 2100-06-01T12:30:00Z")
	n.pause(time.Hour)

	n.do("meter keygen odd")
	draft("meter register odd --spacing 2000 --parameter channel_delay=0 --table odd --seal TEXT --site TEXT " +
		"--model TEXT --type-approval TEXT --certificate TEXT --key net/keys/notified-body.pem")
	enact("meter parameters home --seal TEXT --site TEXT --reason TEXT")
	n.settle()
	n.do("meter simulate odd --passes 2 --value 80 --seed 1")
	n.measure()
	enact("meter status suspend odd --reason TEXT",
		"meter status resume odd --reason TEXT",
		"meter correct odd --seal 2TEXT --site TEXT --reason TEXT",
		"meter doubt odd --reason TEXT"+days,
		"meter doubt home --reason TEXT"+days,
		"approval doubt speed --reason TEXT"+days)
	draft("node revoke endorser-university --reason TEXT --key net/keys/university.pem")
	n.settle()

	for _, file := range []string{"receipt", "bundle", "suspension"} {
		n.must(os.Remove(file))
	}
	n.do("receipt get odd 1 --out receipt", "bundle get odd 1 --out bundle")
	draft("meter status suspend my-meter --reason TEXT --out suspension")
	n.must(os.Mkdir("inbox", 0o700))
	n.write("inbox/"+awkward+".json", n.read("suspension"))

	n.pause(7 * 24 * time.Hour)
	n.do("meter simulate home --passes 1 --seed 1") // closes the first day
	n.settle()
	n.do("daily write days")
}

// pause lets time pass while the nodes are stopped, which costs nothing.
func (n *network) pause(d time.Duration) {
	n.stopAll()
	n.wait(d)
	n.startAllBut("")
}

// checkRow runs a line in each of its formats. Its files, its directory and its reason get awkward names.
func (n *network) checkRow(line string) {
	if page, ok := strings.CutPrefix(line, "office "); ok {
		a := n.askOffice(n.Dir, page, "")
		if strings.ContainsFunc(a.stdout, isControl) {
			n.t.Errorf("the office's page %s has a control character", page)
		}
		return
	}
	words := strings.Fields(strings.NewReplacer("--json", "", "--csv", "").Replace(n.words.Replace(line)))
	c := commandOf(line)
	for _, format := range []string{"", "json", "csv"} {
		if _, err := c.Flags().GetBool(format); format != "" && err != nil {
			continue
		}
		dir := n.newName()
		n.must(os.Symlink(n.Dir, dir))
		out := n.newName()
		n.must(os.Mkdir(out, 0o700))

		args := slices.Clone(words)
		for i := strings.Count(c.CommandPath(), " "); i < len(args); i++ {
			args[i] = strings.Replace(args[i], "@", out, 1)
			if args[i-1] == "--reason" {
				args[i] = awkward
			} else if info, err := os.Stat(args[i]); err == nil && info.Mode().IsRegular() {
				name := n.newName()
				n.write(name, n.read(args[i]))
				args[i] = name
			}
		}
		if c.Flags().Lookup("odd-text") != nil {
			args = append(args, "--odd-text")
		}
		if format != "" {
			args = append(args, "--"+format)
		}
		a := n.check(args, dir)
		if slices.Contains(showTheText, line) && !strings.Contains(a.stdout, "FORGED") {
			n.t.Errorf("lacre %s does not show the text in the format %q: %s", line, format, a)
		}
	}
}

// checkFileNames gives c and every command below it awkward names, of missing and of unusable files: as its
// arguments, and as the value of each flag that takes a file or a directory.
func (n *network) checkFileNames(c *cobra.Command) {
	for _, child := range c.Commands() {
		n.checkFileNames(child)
	}
	path := strings.Fields(c.CommandPath())[1:]
	name := strings.Join(path, " ")
	// The office would open a browser. The feeder waits for signals, which simulated time does not allow.
	if name == "office" || name == "witness feed" || slices.Contains(notRun["starts a separate network"], name) {
		return
	}
	withArguments := func(newFile func() string) []string {
		args := slices.Clone(path)
		for _, word := range strings.Fields(c.Use)[1:] {
			if strings.Contains(word, "--") {
				break
			}
			args = append(args, newFile())
		}
		return args
	}
	unusable := func() string {
		file := n.newName()
		n.write(file, []byte(awkward))
		return file
	}
	n.check(withArguments(n.newName), n.Dir)
	n.check(withArguments(unusable), n.newName())
	if takesFolder.MatchString(c.Use) {
		n.check(withArguments(func() string { return n.newFolder(extensions...) }), n.Dir)
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		kind, _ := pflag.UnquoteUsage(f)
		if takesPath := kind == "file" || kind == "directory"; takesPath && f.Name != "network" {
			n.check(append(withArguments(unusable), "--"+f.Name, unusable()), n.Dir)
		}
	})
}

// newName returns an awkward name that no file has.
func (n *network) newName() string {
	n.names++
	return fmt.Sprint(n.names, awkward)
}

// check runs a command, and checks the form of its output, whether or not it succeeds.
func (n *network) check(args []string, dir string) answer {
	ctx, cancel := context.WithTimeout(n.t.Context(), 10*time.Second) // of simulated time; ends those that keep running
	defer cancel()
	a := runArgs(ctx, args, dir)
	err := errors.Join(checkLines(a.stdout), checkLines(a.stderr))
	if slices.Contains(args, "--json") {
		err = errors.Join(err, checkJSON(a.stdout))
	}
	if len(args) > 0 && args[len(args)-1] == "--csv" { // elsewhere the flag names a file
		err = errors.Join(err, checkCSV(a.stdout))
	}
	if err != nil {
		n.t.Errorf("lacre %s: %v", strings.ReplaceAll(strings.Join(args, " "), awkward, "TEXT"), err)
	}
	return a
}

func isControl(r rune) bool {
	return r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

func checkLines(output string) error {
	isHTML := strings.HasPrefix(output, "<!") // its line breaks are white space
	if at := forgedLine.FindStringIndex(output); at != nil && !isHTML {
		return fmt.Errorf("a text begins a line after %q", output[max(0, at[0]-90):at[0]])
	}
	for line := range strings.Lines(output) {
		if !utf8.ValidString(line) || strings.ContainsFunc(line, isControl) {
			return fmt.Errorf("a control character in %.200q", line)
		}
		if strings.Count(line, `\u{a}`) > strings.Count(line, `1+1\u{a}`) {
			return fmt.Errorf("a line break of the layout is escaped in %.200q", line)
		}
		if command := unquotedWord.FindString(line); command != "" {
			return fmt.Errorf("an unquoted word in %.200q", command)
		}
	}
	return nil
}

func checkJSON(output string) error {
	decoder := json.NewDecoder(strings.NewReader(output))
	for {
		switch err := decoder.Decode(new(any)); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("the output is not JSON: %w", err)
		}
	}
}

func checkCSV(output string) error {
	rows, err := csv.NewReader(strings.NewReader(output)).ReadAll()
	if err != nil {
		return fmt.Errorf("the output is not CSV: %w", err)
	}
	for _, cell := range slices.Concat(rows...) {
		if formula.MatchString(cell) {
			return fmt.Errorf("a formula in the cell %q", cell)
		}
	}
	return nil
}
