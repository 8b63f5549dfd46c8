package command

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// bundleOf is the trust bundle of a test network, with another quorum if asked
// for: both are good bundles of one origin.
func bundleOf(t *testing.T, n *statetest.Network, quorum int) *trust.Bundle {
	t.Helper()
	policy, err := state.PolicyOf(n.Config, n.ID)
	if err != nil {
		t.Fatal(err)
	}
	if quorum != int(n.Config.GetQuorum()) {
		var replicas []tlog.VerifierKey
		for _, w := range policy.Witnesses {
			replicas = append(replicas, w.Key)
		}
		if policy, err = tlog.NewQuorumPolicy(policy.Logs, replicas, quorum); err != nil {
			t.Fatal(err)
		}
	}
	b, err := trust.New(trust.Epoch{Policy: policy})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Every command that takes a trust bundle refuses one that is not the pinned
// one, before it does anything else, and says both digests; a file of which a bit
// is flipped is refused, too.
func TestATrustBundleThatIsNotThePinnedOneIsRefused(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	good, other := bundleOf(t, n, 3), bundleOf(t, n, 4)
	dir := t.TempDir()
	file := filepath.Join(dir, "trust")
	if err := os.WriteFile(filepath.Join(dir, "receipt"), []byte("no receipt"), 0o600); err != nil {
		t.Fatal(err)
	}
	commands := map[string][]string{
		"trust show":     {"trust", "show"},
		"receipt verify": {"receipt", "verify", filepath.Join(dir, "receipt")},
		"audit":          {"audit", "--ledger", dir},
	}
	run := func(args []string, content []byte) (code int, says string) {
		t.Helper()
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		var out, complaints bytes.Buffer
		code = Main(append(args, "--trust", file, "--pin", good.Digest().String()), strings.NewReader(""), &out, &complaints)
		return code, complaints.String()
	}
	for name, args := range commands {
		if _, says := run(args, good.Bytes()); strings.Contains(says, "pinned") {
			t.Errorf("%s with the pinned bundle: %s", name, says)
		}
		code, says := run(args, other.Bytes())
		if code != base.ExitRefuted || !strings.Contains(says, good.Digest().String()) || !strings.Contains(says,
			other.Digest().String()) {
			t.Errorf("%s with another bundle: exit code %d, %q; want both digests", name, code, says)
		}
	}
	f := base.TrustFlags{File: file, Pin: good.Digest().String()}
	content := good.Bytes()
	for at := range content { // core/trust flips all bits; here one of each byte
		bit := 8*at + at%8
		content[bit/8] ^= 1 << (bit % 8)
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := f.Read(nil); err == nil {
			t.Fatalf("bit %d of byte %d flipped: accepted", bit%8, bit/8)
		}
		content[bit/8] ^= 1 << (bit % 8)
	}
}
