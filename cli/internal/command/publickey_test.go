package command

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// expect runs a command line, checks its exit code and a part of its standard error, and returns its output.
func expect(t *testing.T, wantCode int, wantText, line string) string {
	t.Helper()
	code, stdout, stderr := lacre(strings.Fields(line)...)
	if code != wantCode || !strings.Contains(stderr, wantText) {
		t.Fatalf("lacre %s: exit code %d, want %d and %q\n%s", line, code, wantCode, wantText, stderr)
	}
	return stdout
}

func resultOf[T any](t *testing.T, line string) (result T) {
	t.Helper()
	if err := json.Unmarshal([]byte(expect(t, base.ExitOK, "", line+" --json")), &result); err != nil {
		t.Fatal(err)
	}
	return result
}

const soloDraft = "network draft solo/solo.member --name solo.example --notified-body inspection=body.pub "

type shownDraft struct {
	NetworkID string `json:"network_id"`
	Terms     founding.Terms
	Members   []founding.Member
}

// prepareSolo changes to a new directory with the files that soloDraft needs.
func prepareSolo(t *testing.T) {
	t.Chdir(t.TempDir())
	expect(t, base.ExitOK, "", "key new body.pem --public-out body.pub")
	expect(t, base.ExitOK, "", "evidence key evidence.pem --public-out evidence.pub")
	expect(t, base.ExitOK, "", "init solo --organisation solo --evidence-key evidence.pub "+
		"--replica a=127.0.0.1:1,2 --replica b=127.0.0.1:3,4 --endorser 127.0.0.1:5 --gateway 127.0.0.1:6")
}

func TestKeysAreGivenAsFiles(t *testing.T) {
	prepareSolo(t)
	press := resultOf[base.KeyDescription](t, "key new press.pem --public-out press.pub")
	draft := resultOf[shownDraft](t, soloDraft+"--observer press=press.pub --out draft")
	if got := draft.Terms.Observers[0].SPKI; got != press.SPKI {
		t.Errorf("the observer has the digest %s, want %s", got, press.SPKI)
	}
	evidenceKey := strings.TrimSpace(expect(t, base.ExitOK, "", "evidence key evidence.pem"))
	if got := string(draft.Members[0].EvidenceKey); got != evidenceKey {
		t.Errorf("the evidence key is %s, want %s", got, evidenceKey)
	}
	for flag, want := range map[string]string{
		"--observer press=" + press.PublicKey: "is the public key of press.pem",
		"--observer press=" + press.KeyID:     "is the key id of press.pem",
		"--observer press=evidence.pub":       "want Ed25519 or ECDSA P-256",
		"--observer press=absent.pub":         "absent.pub",
		"--notified-body b=" + press.SPKI:     "is the SPKI digest of press.pem",
		"--notified-body b=" + evidenceKey:    "is the evidence key of evidence.pub",
	} {
		expect(t, base.ExitUsage, want, soloDraft+"--out refused "+flag)
	}
	expect(t, base.ExitUsage, "a key for signing", "init other --evidence-key press.pub")
	expect(t, base.ExitOK, "is taken as the evidence key",
		"init other --organisation other --endorser 127.0.0.1:7 --evidence-key "+evidenceKey)
	expect(t, base.ExitOK, "is taken as the SPKI digest", soloDraft+"--out typed --observer press="+press.SPKI)

	expect(t, base.ExitOK, "", "key show press.pem --public-out press.pub")
	expect(t, base.ExitUsage, "no key was created", "key new second.pem --public-out press.pub")
	if code, _, _ := lacre("key", "show", "press.pem", "--public-out", "body.pem"); code == base.ExitOK {
		t.Error("a public key replaced a private key")
	}
}

func TestOpeningOneInstrumentOpensNoOther(t *testing.T) {
	prepareSolo(t)
	draft := resultOf[shownDraft](t, soloDraft+"--readers speed=everybody --out draft")
	if !slices.Contains(draft.Terms.Readers, founding.Readers{Audience: founding.Concerned}) {
		t.Errorf("the other instruments are not restricted: %+v", draft.Terms.Readers)
	}
}

func TestAMisspeltInstrumentRestrictsNothingSilently(t *testing.T) {
	prepareSolo(t)
	const draft = soloDraft + "--readers everybody --readers "
	for _, name := range instrument.Names() {
		for _, typed := range []string{name + name[len(name)-1:], name[1:], strings.ToUpper(name)} {
			expect(t, base.ExitUsage, `did you mean "`+name, draft+typed+"=concerned --out refused")
		}
	}
	expect(t, base.ExitOK, "", draft+"taximeter=concerned --out unapproved")
	expect(t, base.ExitOK, "", draft+"speed2=concerned --new-instrument speed2 --out confirmed")
}

func TestJoinTakesTheNetworkFromItsOwnDirectory(t *testing.T) {
	prepareSolo(t)
	id := resultOf[shownDraft](t, soloDraft+"--out draft").NetworkID
	expect(t, base.ExitOK, "",
		"network sign draft --key solo/keys/solo.pem --member solo/solo.member --out solo.sig --digest "+id)
	expect(t, base.ExitOK, "", "network assemble draft solo.sig --out network")
	expect(t, base.ExitOK, "", "init solo --network network --network-id "+id)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.RemoveAll("solo/nodes/a/data"))
	check(os.CopyFS("solo/copies/a", os.DirFS("solo/nodes/a")))
	expect(t, base.ExitUsage, "--network-id is needed", "ledger join solo/copies/a/config.yaml")

	book, err := os.ReadFile("solo/network.json")
	check(err)
	otherBook := strings.Replace(string(book), id, strings.Repeat("1", len(id)), 1)
	check(os.WriteFile("solo/network.json", []byte(otherBook), 0o600))
	expect(t, base.ExitUsage, "is for solo.example/", "ledger join solo/nodes/a/config.yaml")

	twoPins := strings.Replace(string(book), `"spki"`, `"spki": "`+id+`", "spki"`, 1)
	check(os.WriteFile("solo/network.json", []byte(twoPins), 0o600))
	expect(t, base.ExitUsage, `"spki" is given twice`, "ledger join solo/nodes/a/config.yaml")

	check(os.WriteFile("solo/network.json", book, 0o600))
	if got := expect(t, base.ExitOK, "", "ledger join solo/nodes/a/config.yaml"); !strings.Contains(got, id) {
		t.Errorf("the replica did not join network %s: %s", id, got)
	}
}
