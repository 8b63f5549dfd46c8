package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// Every command that help lists has a page, and so has every service; a page says what --help says.
func TestManualPages(t *testing.T) {
	dir := t.TempDir()
	if code, said := run(t, "man", dir); code != base.ExitOK {
		t.Fatalf("exit code %d: %s", code, said)
	}
	for page, want := range map[string]string{
		"man1/lacre.1":                `lacre receipt verify receipt.tlog \-\-trust trust`,
		"man1/lacre-receipt-verify.1": `\-\-pin `,
		"man1/lacre-exit-codes.1":     "DATA_LOSS",
		"man8/lacre-ledger.8":         "cosigner_key",
		"man8/lacre-approval.8":       "Runs the approval service",
	} {
		text, err := os.ReadFile(filepath.Join(dir, page))
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v", page, want, err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "man1", "lacre-man.1")); err == nil {
		t.Error("a hidden command has a page")
	}
}

// The Markdown has a heading for each manual page, followed by the full help.
func TestMarkdownHasEveryManualPage(t *testing.T) {
	dir := t.TempDir()
	for _, args := range [][]string{{"man", dir}, {"man", dir, "--markdown"}} {
		if code, said := run(t, args...); code != base.ExitOK {
			t.Fatalf("%v: exit code %d: %s", args, code, said)
		}
	}
	manPages, err := filepath.Glob(filepath.Join(dir, "man?", "*"))
	if err != nil {
		t.Fatal(err)
	}
	pages, err := filepath.Glob(filepath.Join(dir, "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	texts := make(map[string]string)
	headings := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		texts[filepath.Base(page)] = string(text)
		headings += strings.Count(string(text), "\n\n```text\n")
	}
	if headings != len(manPages) {
		t.Errorf("%d topics in Markdown, want one for each of the %d manual pages", headings, len(manPages))
	}
	_, help := run(t, "help", "receipt", "verify")
	for page, want := range map[string]string{
		"lacre-receipt.1.md": "\n## lacre receipt verify\n\n```text\n" + help + "```\n",
		"lacre-ledger.1.md":  "# lacre ledger\n",
		"lacre-ledger.8.md":  "# lacre-ledger\n",
	} {
		if !strings.Contains(texts[page], want) {
			t.Errorf("%s lacks %q", page, want)
		}
	}
}

func TestVersionFlag(t *testing.T) {
	if code, said := run(t, "--version"); code != base.ExitOK || !strings.HasPrefix(said, "lacre ") ||
		strings.Count(said, "\n") != 1 {
		t.Errorf("exit code %d, %q; want the name and the version", code, said)
	}
}
