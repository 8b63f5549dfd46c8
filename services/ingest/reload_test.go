package ingest

import (
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/loopback"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// A configuration of which one address cannot be used changes nothing, the replicas included.
func TestReloadTakesAllOrNothing(t *testing.T) {
	dir, key := t.TempDir(), strings.Repeat("5a", 32)
	addresses, err := loopback.Addresses(3)
	if err != nil {
		t.Fatal(err)
	}
	c := Config{NodeID: "gateway", TLSKey: filepath.Join(dir, "tls.pem"), SigningKey: filepath.Join(dir, "signing.pem"),
		Server:    rpcserver.Config{Listen: "127.0.0.1:0"},
		Ledger:    follower.Config{NetworkID: key, Replicas: []follower.Endpoint{{Address: addresses[0], SPKI: key}}},
		Endorsers: []Endorser{{NodeID: "endorser", Address: addresses[1], SPKI: key}}}
	for _, file := range []string{c.TLSKey, c.SigningKey} {
		if err := identity.WriteKey(file, ledgertest.TLSKey(file)); err != nil {
			t.Fatal(err)
		}
	}
	s, err := New(c, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	replicas, endorsers := s.node.Follower.Replicas(), s.endorsers.current()
	c.Ledger.Replicas = []follower.Endpoint{{Address: addresses[2], SPKI: key}}
	good := c.Endorsers
	c.Endorsers = []Endorser{{NodeID: "endorser", Address: "bad%zz:7411", SPKI: key}} // only gRPC refuses it
	if s.Reload(c) == nil {
		t.Fatal("an address that nobody can dial is taken")
	}
	if !slices.Equal(s.node.Follower.Replicas(), replicas) || !slices.Equal(s.endorsers.current(), endorsers) {
		t.Error("a part of the refused configuration is used")
	}
	c.Endorsers = good
	if err := s.Reload(c); err != nil || slices.Equal(s.node.Follower.Replicas(), replicas) {
		t.Errorf("the corrected configuration is not used: %v", err)
	}
}
