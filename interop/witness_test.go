package interop

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"filippo.io/torchwood"
	cosignature "github.com/transparency-dev/formats/note"
	"github.com/transparency-dev/witness/omniwitness"
	"github.com/transparency-dev/witness/persistence/inmemory"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

// others is a witness of another project: where it answers, and its line in a policy.
type others struct{ url, line string }

// omni runs transparency-dev's omniwitness in this process. It knows one log and asks nobody for more.
func omni(t *testing.T, name, logKey string) others {
	t.Helper()
	seed := sha256.Sum256([]byte("test key " + name))
	private, public, err := note.GenerateKey(bytes.NewReader(seed[:]), name)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := cosignature.NewSignerForCosignatureV1(private)
	if err != nil {
		t.Fatal(err)
	}
	vkey, err := cosignature.VKeyToCosignatureV1(public)
	if err != nil {
		t.Fatal(err)
	}
	verifier, err := cosignature.NewVerifierForCosignatureV1(vkey)
	if err != nil {
		t.Fatal(err)
	}
	return omniWith(t, signer, verifier, vkey, logKey)
}

// omniMLDSA is like omni, with an ML-DSA-44 key.
func omniMLDSA(t *testing.T, name, logKey string) others {
	t.Helper()
	private, vkey, err := cosignature.GenerateMLDSAKey(name)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := cosignature.NewMLDSASigner(private)
	if err != nil {
		t.Fatal(err)
	}
	verifier, err := cosignature.NewMLDSAVerifier(vkey)
	if err != nil {
		t.Fatal(err)
	}
	return omniWith(t, signer, verifier, vkey, logKey)
}

func omniWith(t *testing.T, signer note.Signer, verifier note.Verifier, vkey, logKey string) others {
	t.Helper()
	name := signer.Name()
	logs, err := omniwitness.NewStaticLogConfig(fmt.Appendf(nil, "Logs:\n  - PublicKey: %s\n", logKey))
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		ended <- omniwitness.Main(t.Context(), omniwitness.OperatorConfig{WitnessKeys: []note.Signer{signer},
			WitnessVerifier: verifier, Logs: logs}, inmemory.New(), listener, &http.Client{Transport: nobody{}})
	}()
	t.Cleanup(func() { // the test's context has ended
		if err := <-ended; err != nil && !errors.Is(err, http.ErrServerClosed) {
			t.Logf("%s ended with %v", name, err)
		}
	})
	url := "http://" + listener.Addr().String()
	return others{url, fmt.Sprintf("witness %s %s %s/\n", name, vkey, url)}
}

// loopback is an address of this machine at which no other program listens or connects, so that a port which was free
// there stays free. Only Linux has more than one.
func loopback() string {
	if runtime.GOOS == "linux" {
		return "127.73.0.1"
	}
	return "127.0.0.1"
}

// nobody is asked by a witness that only answers.
type nobody struct{}

func (nobody) RoundTrip(r *http.Request) (*http.Response, error) {
	return nil, fmt.Errorf("a witness asks for %s", r.URL)
}

// lite runs litewitness, with its key in an SSH agent of ours, as it wants it.
func lite(t *testing.T, name, origin, logKey string) others {
	t.Helper()
	dir := t.TempDir()
	seed := sha256.Sum256([]byte("test key " + name))
	private := ed25519.NewKeyFromSeed(seed[:])
	keys := agent.NewKeyring()
	if err := keys.Add(agent.AddedKey{PrivateKey: private}); err != nil {
		t.Fatal(err)
	}
	sockets, err := os.MkdirTemp("", "w") // the path of a socket is short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(sockets) })
	socket := filepath.Join(sockets, "agent")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			connection, err := listener.Accept()
			if err != nil {
				return
			}
			go agent.ServeAgent(keys, connection)
		}
	}()
	public, err := ssh.NewPublicKey(private.Public())
	if err != nil {
		t.Fatal(err)
	}
	for _, program := range []string{"litewitness", "witnessctl"} {
		tool(t, "go", "build", "-o", filepath.Join(dir, program), "filippo.io/torchwood/cmd/"+program)
	}
	db := filepath.Join(dir, "db")
	tool(t, filepath.Join(dir, "witnessctl"), "add-log", "-db", db, "-origin", origin)
	tool(t, filepath.Join(dir, "witnessctl"), "add-key", "-db", db, "-origin", origin, "-key", logKey)

	free, err := net.Listen("tcp", loopback()+":0") // it takes an address, and tells none
	if err != nil {
		t.Fatal(err)
	}
	address := free.Addr().String()
	free.Close()
	server := exec.CommandContext(t.Context(), filepath.Join(dir, "litewitness"), "-name", name, "-db", db,
		"-ssh-agent", socket, "-key", ssh.FingerprintSHA256(public), "-listen", address)
	server.Cancel = func() error { return server.Process.Signal(os.Interrupt) }
	var says bytes.Buffer
	server.Stderr = &says
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	running := watch(server, &says)
	t.Cleanup(func() {
		<-running.ended // it is interrupted
		if t.Failed() {
			t.Logf("litewitness says\n%s", says.String())
		}
	})
	running.until(t, "litewitness listens", func() error {
		connection, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return connection.Close()
	})
	signer, err := torchwood.NewCosignatureSigner(name, private)
	if err != nil {
		t.Fatal(err)
	}
	return others{"http://" + address, fmt.Sprintf("witness %s %s http://%s\n", name, signer.Verifier(), address)}
}

// tool runs a program that must succeed, and gives what it prints.
func tool(t *testing.T, program string, args ...string) []byte {
	t.Helper()
	out, code := try(t, program, args...)
	if code != 0 {
		t.Fatalf("%s %s: exit code %d", filepath.Base(program), strings.Join(args, " "), code)
	}
	return out
}

func try(t *testing.T, program string, args ...string) (out []byte, code int) {
	t.Helper()
	command := exec.CommandContext(t.Context(), program, args...)
	var says bytes.Buffer
	command.Stderr = &says
	out, err := command.Output()
	if failed := (*exec.ExitError)(nil); err != nil && !errors.As(err, &failed) {
		t.Fatal(err)
	}
	if code = command.ProcessState.ExitCode(); code != 0 {
		t.Logf("%s: exit code %d\n%s%s", filepath.Base(program), code, out, says.String())
	}
	return out, code
}

// forged is a checkpoint that the network never certified, signed with the feeder's key by who stole it.
func forged(t *testing.T, keyFile, origin string, size int64) []byte {
	t.Helper()
	text, err := os.ReadFile(keyFile)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	private := parsed.(ed25519.PrivateKey)
	public, err := note.NewEd25519VerifierKey(origin, private.Public().(ed25519.PublicKey))
	if err != nil {
		t.Fatal(err)
	}
	verifier, err := note.NewVerifier(public)
	if err != nil {
		t.Fatal(err)
	}
	body := fmt.Sprintf("%s\n%d\n%s\n", origin, size, tlog.RecordHash([]byte("forged")))
	signature := append(binary.BigEndian.AppendUint32(nil, verifier.KeyHash()), ed25519.Sign(private, []byte(body))...)
	return fmt.Appendf(nil, "%s\n\u2014 %s %s\n", body, origin, base64.StdEncoding.EncodeToString(signature))
}

// offer submits to a witness, and gives the status of its answer.
func offer(t *testing.T, w others, old int64, proof int, checkpoint []byte) int {
	t.Helper()
	body := "old " + strconv.FormatInt(old, 10) + "\n"
	for range proof {
		body += tlog.RecordHash([]byte("a hash")).String() + "\n"
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, w.url+"/add-checkpoint",
		strings.NewReader(body+"\n"+string(checkpoint)))
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		t.Fatal(err)
	}
	return response.StatusCode
}

// TestOthersWitnessTheNetwork has witnesses of two other projects cosign a network's checkpoints through its feeder.
func TestOthersWitnessTheNetwork(t *testing.T) {
	dir, _ := network(t)
	work := t.TempDir()
	at := func(name string) string { return filepath.Join(work, name) }
	tool(t, lacre, "key", "new", at("feeder.pem"))
	var log struct{ Origin, VKey string }
	if err := json.Unmarshal(tool(t, lacre, "witness", "key", "--key", at("feeder.pem"), "--network", dir, "--json"),
		&log); err != nil {
		t.Fatal(err)
	}
	witnesses := []others{omni(t, "omni.example", log.VKey), lite(t, "lite.example/witness", log.Origin, log.VKey)}
	policy := "log " + log.VKey + "\n" + witnesses[0].line + witnesses[1].line +
		"group both all omni.example lite.example/witness\nquorum both\n"
	if err := os.WriteFile(at("witnesses"), []byte(policy), 0o600); err != nil {
		t.Fatal(err)
	}
	feed := []string{"witness", "feed", "--once", "--json", "--network", dir, "--key", at("feeder.pem"),
		"--witnesses", at("witnesses"), "--dir", at("feeder")}
	var round struct{ Size int64 }
	sizes := make(map[int64]bool)
	tool(t, lacre, "meter", "keygen", "witnessed", "--network", dir)
	tool(t, lacre, "meter", "register", "witnessed", "--network", dir, "--key",
		filepath.Join(dir, "keys", "notified-body.pem"),
		"--spacing", "2000", "--rate", "1000")
	for i := range 2 {
		if err := json.Unmarshal(tool(t, lacre, feed...), &round); err != nil {
			t.Fatal(err)
		}
		sizes[round.Size] = true
		tool(t, lacre, "meter", "simulate", "witnessed", "--passes", "3", "--seed", strconv.Itoa(1+i), "--network", dir)
	}
	if len(sizes) != 2 {
		t.Errorf("the ledger did not grow: %v", sizes)
	}

	// What the feeder publishes, and a receipt in it, are what other people's verifier wants.
	rule, err := torchwood.ParsePolicy(published(t, at("feeder"), "witnesses"))
	if err != nil {
		t.Fatal(err)
	}
	checkpoint, _, err := torchwood.VerifyCheckpoint(published(t, at("feeder"), "checkpoint"), rule)
	if err != nil || checkpoint.N != round.Size {
		t.Errorf("torchwood makes %+v of the witnessed checkpoint: %v", checkpoint, err)
	}
	tool(t, lacre, "receipt", "get", "witnessed", "1", "--network", dir, "--out", at("receipt"), "--witnessed",
		filepath.Join(at("feeder"), "public", "checkpoint"))
	receipt, err := os.ReadFile(at("receipt.witnessed"))
	if err != nil {
		t.Fatal(err)
	}
	record, err := torchwood.ProofExtraData(receipt)
	if err != nil {
		t.Fatal(err)
	}
	if err := torchwood.VerifyProof(rule, tlog.RecordHash(record), receipt); err != nil {
		t.Errorf("torchwood refuses the witnessed receipt: %v", err)
	}
	for _, text := range []string{at("receipt.witnessed"), filepath.Join(at("feeder"), "public", "checkpoint")} {
		tool(t, lacre, "witness", "verify", text, "--network", dir, "--witnesses", at("witnesses"), "--today")
	}

	// Who has the feeder's key and no ledger that extends the witnessed one gets nothing cosigned.
	for _, w := range witnesses {
		for name, status := range map[string]int{
			"longer":           offer(t, w, round.Size, 3, forged(t, at("feeder.pem"), log.Origin, round.Size+9)),
			"of the same size": offer(t, w, round.Size, 0, forged(t, at("feeder.pem"), log.Origin, round.Size)),
		} {
			if status != http.StatusUnprocessableEntity && status != http.StatusConflict {
				t.Errorf("%s answers %d to a forged ledger, %s", w.url, status, name)
			}
		}
	}
	tool(t, lacre, feed...)

	// Who comes first to a new witness can give it another ledger. The feeder tells.
	fooled := omni(t, "fooled.example", log.VKey)
	if status := offer(t, fooled, 0, 0, forged(t, at("feeder.pem"), log.Origin, 5)); status != http.StatusOK {
		t.Fatalf("a new witness answers %d", status)
	}
	if err := os.WriteFile(at("witnesses"), []byte(policy+"\n"+fooled.line), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, code := try(t, lacre, feed...); code != 1 || !bytes.Contains(out, []byte("different ledger of 5 records")) {
		t.Errorf("exit code %d: %s", code, out)
	}

	// A witness with an ML-DSA-44 key forms the quorum alone.
	quantum := omniMLDSA(t, "mldsa.example", log.VKey)
	policy = "log " + log.VKey + "\n" + quantum.line + "quorum mldsa.example\n"
	if err := os.WriteFile(at("witnesses"), []byte(policy), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(tool(t, lacre, feed...), &round); err != nil {
		t.Fatal(err)
	}
	tool(t, lacre, "witness", "verify", filepath.Join(at("feeder"), "public", "checkpoint"), "--network", dir,
		"--witnesses", filepath.Join(at("feeder"), "public", "witnesses"))

	// A witness that has another root at the same size answers 422, and the feeder reports the fork.
	forked := omni(t, "forked.example", log.VKey)
	if status := offer(t, forked, 0, 0, forged(t, at("feeder.pem"), log.Origin, round.Size)); status != http.StatusOK {
		t.Fatalf("a new witness answers %d", status)
	}
	if err := os.WriteFile(at("witnesses"), []byte(policy+forked.line), 0o600); err != nil {
		t.Fatal(err)
	}
	want := fmt.Appendf(nil, "different ledger of %d records", round.Size)
	if out, code := try(t, lacre, feed...); code != 1 || !bytes.Contains(out, want) {
		t.Errorf("exit code %d: %s", code, out)
	}
}

func published(t *testing.T, dir, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "public", name))
	if err != nil {
		t.Fatal(err)
	}
	return text
}
