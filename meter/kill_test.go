package meter

import (
	"bufio"
	"crypto/ed25519"
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// TestKillAndRestart kills a recording process without warning, again and
// again, and looks at what the outbox says afterwards: every counter that the
// process reported is there, chained, and none is there twice.
func TestKillAndRestart(t *testing.T) {
	testshort.StartsProcesses(t)
	if dir := os.Getenv("METER_KILL_DIR"); dir != "" {
		recordUntilKilled(t, dir)
		return
	}
	dir := t.TempDir()
	reported := uint64(0)
	for kill := range 4 {
		child := exec.Command(os.Args[0], "-test.run=^TestKillAndRestart$", "-test.v")
		child.Env = append(os.Environ(), "METER_KILL_DIR="+dir)
		out, err := child.StdoutPipe()
		must(t, err)
		must(t, child.Start())
		lines := bufio.NewScanner(out)
		for n := 0; n < 20+kill && lines.Scan(); {
			var counter uint64
			if _, err := fmt.Sscanf(lines.Text(), "recorded %d", &counter); err == nil {
				if counter <= reported {
					t.Fatalf("counter %d again, after %d", counter, reported)
				}
				reported = counter
				n++
			}
		}
		must(t, child.Process.Kill())
		for lines.Scan() { // what it recorded before the signal came
			_, _ = fmt.Sscanf(lines.Text(), "recorded %d", &reported)
		}
		_ = child.Wait() // killed: an error is what it must be
	}
	if reported < 80 {
		t.Fatalf("the last counter is %d; the processes recorded 86", reported)
	}
	files, err := outbox.OpenDir(dir)
	must(t, err)
	defer files.Close()
	box, err := outbox.Open(files, outbox.Options{NetworkID: newNotary(t).genesis, MeterID: "meter-1", MaxBytes: 1})
	must(t, err)
	var samples []*sample.Sample
	var signatures [][]byte
	for _, it := range box.Pending() {
		e, err := box.Read(it.Counter)
		must(t, err)
		samples, signatures = append(samples, e.Sample), append(signatures, e.Signature)
	}
	if got := uint64(len(samples)); got < reported || got > reported+1 || samples[0].Counter != 1 {
		t.Errorf("%d samples from counter %d, %d were reported", got, samples[0].Counter, reported)
	}
	key, err := signature.KeyOf(signature.Ed25519ZIP215, killSigner.Public())
	must(t, err)
	checkChain(t, key, samples, signatures)
}

var killSigner = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

func recordUntilKilled(t *testing.T, dir string) {
	n := newNotary(t) // its network id depends on the test's name only: parent and child agree
	c := Config{
		NetworkID: n.genesis, MeterID: "meter-1", Channels: 2, SampleRateMillihertz: 1, Signer: killSigner, Trust: n.bundle,
		Dir: dir,
		TLS: &tls.Config{MinVersion: tls.VersionTLS13}, Endpoints: []string{deadAddress},
		KnownBlock: KnownBlock{Height: 1, Header: blockOf(1), CertifiedAt: time.Unix(1, 0)},
	}
	m, err := Open(t.Context(), c)
	must(t, err)
	for {
		ticket, err := m.Record(t.Context(), capture(int(m.Stats().NextCounter)))
		must(t, err)
		fmt.Printf("recorded %d\n", ticket.Counter)
	}
}
