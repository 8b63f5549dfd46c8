package founding

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/internal/companion"
	"github.com/lacre-metrology/lacre/platform/config"
)

var allCompanions = CompanionPlan{
	Companions: []Companion{
		{Name: "site", Listen: "127.0.0.1:7441"},
		{Name: "mirror", Listen: "127.0.0.1:7463"},
		{Name: "feeder", Listen: "127.0.0.1:7451"},
	},
	TSA:         []byte("https://tsa.example/\n"),
	Authorities: []byte("certificates"),
}

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// outsider returns the directory of a party that has a network but no nodes.
func outsider(t *testing.T, network string) string {
	dir := filepath.Join(t.TempDir(), "lacre")
	_, err := CopyNetwork(dir, network, "")
	succeeds(t, err)
	return dir
}

func TestCompanionsAreTheSameAtFoundingLaterAndOutside(t *testing.T) {
	list, f, network := founded(t)
	early := list[0].dir
	late := list[1].dir
	succeeds(t, AddCompanions(early, allCompanions))
	for _, dir := range []string{early, late} {
		_, _, err := Join(dir, network, f.Book.NetworkID, nil)
		succeeds(t, err)
	}
	for _, dir := range []string{late, outsider(t, network)} {
		succeeds(t, AddCompanions(dir, allCompanions))
		for _, name := range companion.Names {
			if got := textOf(t, companion.Path(dir, name)); got != textOf(t, companion.Path(early, name)) {
				t.Errorf("the %s in %s differs from a founder's:\n%s", name, dir, got)
			}
		}
	}
	var feed feeder.ServiceConfig
	succeeds(t, config.Load(companion.Path(early, "feeder"), &feed))
	if textOf(t, feed.Timestamps.URLFile) != string(allCompanions.TSA) || feed.Witnesses.Enabled() {
		t.Errorf("the feeder has the settings %+v", feed)
	}
}

func TestCompanionsAreNeverOverwritten(t *testing.T) {
	_, _, network := founded(t)
	dir := outsider(t, network)
	succeeds(t, AddCompanions(dir, allCompanions))
	rewritten(t, companion.Path(dir, "site"), "# edited\n")
	before := tree(t, dir)
	succeeds(t, AddCompanions(dir, allCompanions))
	other := allCompanions
	other.TSA = []byte("https://other.example/\n")
	want(t, "other authorities", AddCompanions(dir, other), "exists with different content")
	_, _, otherNetwork := founded(t)
	_, err := CopyNetwork(dir, otherNetwork, "")
	want(t, "another network", err, "choose another directory")
	if tree(t, dir) != before {
		t.Error("the directory has changed")
	}
	want(t, "an empty directory", AddCompanions(t.TempDir(), allCompanions), "add --network")
}

func TestCompanionsLearn(t *testing.T) {
	_, f, network := founded(t)
	dir := outsider(t, network)
	succeeds(t, AddCompanions(dir, allCompanions))
	replicas := f.Book.ByRole(recordv1.Role_ROLE_REPLICA)
	endorser := f.Book.ByRole(recordv1.Role_ROLE_ENDORSER)[0]
	outdated := digest.Plain([]byte("outdated")).String()
	byHand := func(path, head, networkID string) string {
		text := fmt.Sprintf("# mine\n%s\nledger:\n  network_id: %q\n  replicas:\n", head, networkID)
		for i, spki := range []string{replicas[0].SPKI, strings.ToUpper(replicas[1].SPKI), outdated} {
			text += fmt.Sprintf("    - {address: %q, spki: %q}\n", replicas[i].Address, spki)
		}
		succeeds(t, os.MkdirAll(filepath.Dir(path), 0o700))
		succeeds(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	const mirrorHead = "database: {sqlite: lacre.db}\ntrust: trust"
	press := byHand(ConfigPath(dir, "press"), "server: {listen: '127.0.0.1:80'}", f.Book.NetworkID)
	byHand(filepath.Join(dir+"-mirror", "main", "config.yaml"), mirrorHead, f.Book.NetworkID)
	byHand(filepath.Join(dir+"-mirror", "abroad", "config.yaml"), mirrorHead, outdated)

	renewed := map[string]digest.Digest{replicas[0].ID: digest.Plain([]byte{1}), endorser.ID: digest.Plain([]byte{2})}
	news := News{Renewed: renewed, Gone: []string{replicas[1].ID},
		Ledger: []Registered{{ID: replicas[2].ID, SPKI: replicas[2].SPKI}}}
	lesson, err := LearnNews(dir, news)
	succeeds(t, err)
	if len(lesson.Changed) != 5 {
		t.Errorf("changed %+v, want the five configurations of this network", lesson.Changed)
	}
	for _, changed := range lesson.Changed {
		text := strings.ToLower(textOf(t, changed.Config))
		for key, wanted := range map[string]bool{
			renewed[replicas[0].ID].String(): true,
			renewed[endorser.ID].String():    changed.ID == "site",
			replicas[0].SPKI:                 false,
			replicas[1].SPKI:                 false,
			replicas[2].SPKI:                 true,
		} {
			if strings.Contains(text, key) != wanted {
				t.Errorf("%s has key %s: %t, want %t", changed.Config, key, !wanted, wanted)
			}
		}
	}
	if !strings.HasPrefix(textOf(t, press), "# mine") {
		t.Error("the operator's comment is lost")
	}
}
