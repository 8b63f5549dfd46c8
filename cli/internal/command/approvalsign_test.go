package command

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// signingNetwork founds a network whose notified body has three keys, of which
// two must sign, and drafts a withdrawal there.
func signingNetwork(t *testing.T) (dir, digest string) {
	t.Helper()
	dir = t.TempDir()
	n := statetest.New(t, statetest.Options{})
	body := n.Config.NotifiedBodies[0]
	body.Keys, body.Threshold = nil, 2
	for _, name := range []string{"a", "b", "c", "stranger"} {
		key := newKeyFile(t, filepath.Join(dir, name))
		if name != "stranger" {
			body.Keys = append(body.Keys, statetest.Tagged(signature.Ed25519, key))
		}
	}
	sortBytes(body.Keys)
	genesis := wire.MustEncode(&recordv1.Genesis{Records: n.GenesisRecords(),
		BlockTimeUnixNano: statetest.GenesisUnix * statetest.Second})
	subject := record.SubjectAlgorithm(n.Algorithm)
	m := &recordv1.AlgorithmStatus{
		Header: &recordv1.StatementHeader{NetworkId: n.ID.Bytes(), Subject: subject, Sequence: 2,
			Predecessor: n.Algorithm.Bytes(), IssuedAtUnixNano: 1},
		Algorithm: n.Algorithm.Bytes(), Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW, Reason: "recalled",
	}
	payload := wire.MustEncode(m)
	draft, err := json.Marshal(statement.Draft{PayloadType: record.TypeAlgorithmStatus, Payload: payload})
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{"genesis": genesis, "draft": draft} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir, record.StatementDigest(record.TypeAlgorithmStatus, payload).String()
}

func sortBytes(list [][]byte) {
	for i := range list {
		for j := i; j > 0 && bytes.Compare(list[j-1], list[j]) > 0; j-- {
			list[j-1], list[j] = list[j], list[j-1]
		}
	}
}

// A machine that knows only the founding configuration cannot tell a stranger from an inspector whose
// key came later: it refuses with what helps, and signs if it is told so.
func TestAKeyThatCameLaterSigns(t *testing.T) {
	dir, digest := signingNetwork(t)
	at := func(name string) string { return filepath.Join(dir, name) }
	args := []string{"statement", "sign", at("draft"), "--key", at("stranger"), "--genesis", at("genesis"), "--digest",
		digest,
		"--out", at("out")}
	if code, said := run(t, args...); code != base.ExitFailed || !strings.Contains(said, "--configurations FILE") ||
		!strings.Contains(said, "--new-key") {
		t.Errorf("exit code %d: %s", code, said)
	}
	if code, said := run(t, append(args, "--new-key")...); code != base.ExitOK ||
		strings.Contains(said, "all signatures are present") {
		t.Errorf("--new-key: exit code %d: %s", code, said)
	}
	if code, said := run(t, "statement", "sign", at("out"), "--key", at("a"), "--genesis", at("genesis"), "--digest",
		digest, "--out",
		at("two")); code != base.ExitFailed || !strings.Contains(said, "--new-key") {
		t.Errorf("the next signer: exit code %d: %s", code, said)
	}
}

// The file travels from one keeper of a key to the next; each is told how many
// are missing, and a key that may not sign is refused.
func TestSigningTravelsUntilNobodyIsMissing(t *testing.T) {
	dir, digest := signingNetwork(t)
	at := func(name string) string { return filepath.Join(dir, name) }
	for _, step := range []struct {
		in, key, typed, out string
		code                int
		says                string
	}{
		{"draft", "a", digest + "\n", "one", base.ExitOK, "1 signed, 1 missing (keys that may sign: 3)"},
		{"one", "stranger", digest, "no", base.ExitFailed, "is not allowed to sign this"},
		{"one", "a", digest, "again", base.ExitOK, "1 signed, 1 missing"},
		{"one", "c", strings.Repeat("0", 64), "no", base.ExitRefuted, "not what you meant to sign"},
		{"one", "c", digest[:63], "no", base.ExitRefuted, "not what you meant to sign"},
		{"one", "c", "", "no", base.ExitUsage, "not signed: the statement's digest is missing"},
		{"one", "c", digest, "two", base.ExitOK, "all signatures are present"},
	} {
		var stdout, stderr bytes.Buffer
		code := Main([]string{"statement", "sign", at(step.in), "--key", at(step.key), "--genesis", at("genesis"), "--out",
			at(step.out)},
			strings.NewReader(step.typed), &stdout, &stderr)
		if code != step.code || !strings.Contains(stderr.String(), step.says) {
			t.Errorf("%s signs %s: code %d, want %d with %q:\n%s", step.key, step.in, code, step.code, step.says,
				stderr.String())
		}
		if _, err := os.Stat(at(step.out)); (err == nil) != (step.code == base.ExitOK) {
			t.Errorf("%s signs %s: the file %s is there: %v", step.key, step.in, step.out, err == nil)
		}
		if step.code == base.ExitOK && !strings.Contains(stderr.String(), `reason: "recalled"`) {
			t.Errorf("%s did not read what it signs:\n%s", step.key, stderr.String())
		}
	}
}

// newKeyFile writes a new Ed25519 key to path and returns it.
func newKeyFile(t *testing.T, path string) ed25519.PrivateKey {
	t.Helper()
	key := testrand.Ed25519(t)
	if err := identity.WriteKey(path, key); err != nil {
		t.Fatal(err)
	}
	return key
}
