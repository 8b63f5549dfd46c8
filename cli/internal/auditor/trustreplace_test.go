package auditor

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
)

func TestReplaceTrustReachesEveryServiceAndKeepsTheOldBundle(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	recovered := n.RetiredTrust()
	n.Approve()
	dropped := n.RetiredTrust()
	dir := t.TempDir()
	files := map[string][]byte{"trust": dropped.Bytes(), "configurations": nil, "feeder/trust": dropped.Bytes(),
		"feeder/ledger.state": nil, "nodes/gateway/ledger.state": nil, "nodes/replica/config.yaml": nil}
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	if _, err := replaceTrust(dir, statetest.New(t, statetest.Options{Organisations: 5}).RetiredTrust()); err == nil {
		t.Error("the bundle of another network is accepted")
	}
	if _, err := replaceTrust(t.TempDir(), recovered); err == nil {
		t.Error("an empty directory is accepted")
	}
	for _, wantReplaced := range []int{2, 0} {
		result, err := replaceTrust(dir, recovered)
		if err != nil || len(result.Replaced) != wantReplaced || len(result.Supplied) != 2 {
			t.Fatalf("%+v, %v; want %d bundles replaced and 2 supplied", result, err, wantReplaced)
		}
	}

	suffix := droppedSuffix(dropped)
	for name, want := range map[string]*trust.Bundle{"trust": recovered, "feeder/trust": recovered,
		"feeder/ledger.state.trust": recovered, "nodes/gateway/ledger.state.trust": recovered, "trust" + suffix: dropped} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || !slices.Equal(got, want.Bytes()) {
			t.Errorf("%s does not have bundle %s: %v", name, want.Digest().Short(), err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "configurations"+suffix)); err != nil {
		t.Error(err)
	}
}
