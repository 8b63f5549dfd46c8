package interop

import (
	"bytes"
	"context"
	"crypto"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/secure-systems-lab/go-securesystemslib/dsse"
	"github.com/secure-systems-lab/go-securesystemslib/signerverifier"
	"github.com/sigstore/sigstore/pkg/signature"
	sigstore "github.com/sigstore/sigstore/pkg/signature/dsse"
)

const inToto = "application/vnd.in-toto+json"

// approval is the draft of one in a founded network, with the keys that must sign it: the
// notified body's, of Ed25519, and the manufacturer's, of P-256.
type approval struct {
	dir, draft, digest string
	keys               []string // files
}

func newApproval(t *testing.T) *approval {
	t.Helper()
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	network := in("network")
	run(t, "demo", "--network", network, "--meters", "1", "--passes", "1")
	run(t, "key", "new", in("maker.pem"), "--kind", "p256")
	var book struct {
		NetworkID string `json:"network_id"`
	}
	b, err := os.ReadFile(filepath.Join(network, "network.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(b, &book); err != nil {
		t.Fatal(err)
	}
	a := &approval{dir: dir, draft: in("draft.json"),
		keys: []string{filepath.Join(network, "keys", "notified-body.pem"), in("maker.pem")}}
	run(t, "approval", "draft", "--network-id", book.NetworkID, "--manufacturer-key", in("maker.pem"),
		"--network", network, "--test-report", filepath.Join(network, "type-test.json"), "--out", a.draft)
	a.digest = strings.TrimSpace(run(t, "statement", "show", a.draft, "--digest"))
	return a
}

// run runs the program and returns what it prints; it must succeed.
func run(t *testing.T, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	command := exec.CommandContext(ctx, lacre, args...)
	var complaints bytes.Buffer
	command.Stderr = &complaints
	out, err := command.Output()
	if err != nil {
		t.Fatalf("lacre %s: %v\n%s%s", strings.Join(args, " "), err, out, complaints.String())
	}
	return string(out)
}

// verify is what `lacre approval verify` says of an envelope.
func (a *approval) verify(t *testing.T, envelope []byte) string {
	t.Helper()
	file := filepath.Join(a.dir, "theirs.json")
	if err := os.WriteFile(file, envelope, 0o600); err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), lacre, "approval", "verify", file, "--network",
		filepath.Join(a.dir, "network"))
	out, _ := command.CombinedOutput() // undecided: the module is not given
	return string(out)
}

// signers are sigstore's, with the keys of the approval.
func (a *approval) signers(t *testing.T) []signature.SignerVerifier {
	t.Helper()
	var list []signature.SignerVerifier
	for _, file := range a.keys {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode(b)
		if block == nil {
			t.Fatalf("%s is not PEM", file)
		}
		key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		s, err := signature.LoadSignerVerifier(key, crypto.SHA256)
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, s)
	}
	return list
}

// inTotoKeys verify as in-toto's tools do, which know keys by their own IDs.
func inTotoKeys(t *testing.T, signers []signature.SignerVerifier) []dsse.Verifier {
	t.Helper()
	var list []dsse.Verifier
	for _, s := range signers {
		public, err := s.PublicKey()
		if err != nil {
			t.Fatal(err)
		}
		der, err := x509.MarshalPKIXPublicKey(public)
		if err != nil {
			t.Fatal(err)
		}
		key, err := signerverifier.LoadKey(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
		if err != nil {
			t.Fatal(err)
		}
		var v dsse.Verifier
		if key.KeyType == signerverifier.ED25519KeyType {
			v, err = signerverifier.NewED25519SignerVerifierFromSSLibKey(key)
		} else {
			v, err = signerverifier.NewECDSASignerVerifierFromSSLibKey(key)
		}
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, v)
	}
	return list
}

// Approvals of ours are read by others, and what others sign is one of ours.
func TestApprovals(t *testing.T) {
	a := newApproval(t)
	t.Run("exported", a.exported)
	t.Run("signed by sigstore", a.signedByOthers)
}

// exported: what `lacre approval export` writes is verified by go-securesystemslib, which
// in-toto's tools use, and by sigstore.
func (a *approval) exported(t *testing.T) {
	signed, exported := filepath.Join(a.dir, "approval.dsse"), filepath.Join(a.dir, "exported.json")
	run(t, "statement", "sign", a.draft, "--key", a.keys[0], "--key", a.keys[1], "--digest", a.digest, "--out", signed,
		"--network", filepath.Join(a.dir, "network"), "--test-report", filepath.Join(a.dir, "network", "type-test.json"))
	run(t, "approval", "export", signed, "--network", filepath.Join(a.dir, "network"), "--out", exported)
	file, err := os.ReadFile(exported)
	if err != nil {
		t.Fatal(err)
	}
	draft, err := os.ReadFile(a.draft)
	if err != nil {
		t.Fatal(err)
	}

	signers := a.signers(t)
	var e dsse.Envelope
	if err := json.Unmarshal(file, &e); err != nil {
		t.Fatal(err)
	}
	verifier, err := dsse.NewMultiEnvelopeVerifier(2, inTotoKeys(t, signers)...)
	if err != nil {
		t.Fatal(err)
	}
	if _, payload, err := verifier.VerifyAndDecode(t.Context(), &e); err != nil || !bytes.Equal(payload, draft) {
		t.Errorf("go-securesystemslib reads %q: %v", payload, err)
	}
	for i, s := range signers {
		if err := sigstore.WrapVerifier(s).VerifySignature(bytes.NewReader(file), nil); err != nil {
			t.Errorf("sigstore, %s: %v", a.keys[i], err)
		}
		e := e
		e.PayloadType += "x"
		other, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		if sigstore.WrapVerifier(s).VerifySignature(bytes.NewReader(other), nil) == nil {
			t.Errorf("sigstore accepts the signature by %s of another type", a.keys[i])
		}
	}
}

// signedByOthers: in each form that DSSE allows.
func (a *approval) signedByOthers(t *testing.T) {
	draft, err := os.ReadFile(a.draft)
	if err != nil {
		t.Fatal(err)
	}
	signers := a.signers(t)
	file, err := sigstore.WrapMultiSigner(inToto, signers[0], signers[1]).SignMessage(bytes.NewReader(draft))
	if err != nil {
		t.Fatal(err)
	}
	var e dsse.Envelope
	if err := json.Unmarshal(file, &e); err != nil {
		t.Fatal(err)
	}
	urlSafe := strings.NewReplacer("+", "-", "/", "_", "=", "")
	further := map[string]any{"payload": urlSafe.Replace(e.Payload), "payloadType": e.PayloadType, "comment": "ours",
		"signatures": []any{map[string]any{"sig": urlSafe.Replace(e.Signatures[1].Sig), "extension": map[string]any{}},
			map[string]any{"sig": urlSafe.Replace(e.Signatures[0].Sig)}}}
	other, err := json.MarshalIndent(further, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	for name, envelope := range map[string][]byte{"sigstore's": file, "URL alphabet, no padding or key ID": other} {
		said := a.verify(t, envelope)
		for _, want := range []string{
			"verified     manufacturer", "verified     notified body", "1 valid signature, 0 missing",
		} {
			if !strings.Contains(said, want) {
				t.Errorf("%s: no %q in\n%s", name, want, said)
			}
		}
	}
	e.Signatures = e.Signatures[:1]
	one, err := json.Marshal(e)
	if err != nil {
		t.Fatal(err)
	}
	if said := a.verify(t, one); !strings.Contains(said, "refuted") {
		t.Errorf("with one signature:\n%s", said)
	}
}
