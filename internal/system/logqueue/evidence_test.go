package logqueue

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const repository = "../../../"

// fromLibraries lists the evidence that Raft and gRPC's middleware log.
var fromLibraries = []room{"entering follower state", "finished call"}

var (
	logCall = regexp.MustCompile(`\.(?:Info|Warn|Error)(?:Context\([\w.()]+,|\()\s*(?:"([^"]+)"|(\w+))`)
	// quoted matches a phrase of the page in quotation marks, a pattern for grep, or a line of a log.
	quoted = regexp.MustCompile("\"([^\"]+)\"|(?:grep|-e) '([^']+)'|```text\n(.+?)  ")
	listed = regexp.MustCompile("`([^`]+)`")
)

// messages returns the start of every message that the services log.
func messages(t *testing.T) (all []string) {
	t.Helper()
	for _, folder := range []string{"services", "platform", "audit"} {
		err := filepath.WalkDir(repository+folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for _, call := range logCall.FindAllStringSubmatch(string(source), -1) {
				message := call[1]
				if name := call[2]; name != "" {
					_, value, _ := strings.Cut(string(source), name+` = "`)
					message, _, _ = strings.Cut(value, `"`)
				}
				all = append(all, message)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func incidents(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile(repository + "docs/operate/incidents.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func TestThePageListsTheEvidence(t *testing.T) {
	_, table, _ := strings.Cut(incidents(t), "| the message begins with |")
	table, _, _ = strings.Cut(table, "\n\n")
	var onPage []room
	for _, match := range listed.FindAllStringSubmatch(table, -1) {
		onPage = append(onPage, room(match[1]))
	}
	if !slices.Equal(onPage, evidence) {
		t.Errorf("the page lists %q,\nthe code reserves %q", onPage, evidence)
	}
}

func TestAllEvidenceIsLogged(t *testing.T) {
	logged := slices.Clone(fromLibraries)
	for _, message := range messages(t) {
		logged = append(logged, roomOf([]byte("msg="+message)))
	}
	for _, kind := range evidence {
		if !slices.Contains(logged, kind) {
			t.Errorf("no message begins with %q", kind)
		}
	}
}

func TestEveryMessageThatThePageQuotesIsEvidence(t *testing.T) {
	all := messages(t)
	found := 0
	for _, match := range quoted.FindAllStringSubmatch(incidents(t), -1) {
		words := strings.Fields(match[1] + match[2] + match[3])
		if len(words) < 3 { // too short to identify a message
			continue
		}
		phrase := strings.Join(words, " ")
		for _, message := range all {
			if !strings.Contains(message, phrase) {
				continue
			}
			found++
			if roomOf([]byte("msg="+message)) == shared {
				t.Errorf("the page quotes %q, but no room is reserved for %q", phrase, message)
			}
		}
	}
	if found < 9 {
		t.Errorf("the page quotes only %d messages; has one been reworded?", found)
	}
}
