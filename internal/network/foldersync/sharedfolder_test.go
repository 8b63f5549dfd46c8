package foldersync

import (
	"crypto/ed25519"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// FuzzSharedFolder checks that the names and addresses in an accepted file are safe to print.
func FuzzSharedFolder(f *testing.F) {
	f.Add(addressFileType, []byte(`{"book":{"nodes":[{"id":"a","address":"[::1]:1","raft_address":"a.example:2"}]}}`))
	f.Add(addressFileType, []byte(`{"book":{"nodes":[{"id":"a","address":"type 12345:1"}]}}`))
	f.Add(addressFileType, []byte(`{"book":{"nodes":[{"id":"\u001b[2J","address":"a:1"}]}}`))
	for _, id := range []string{"replica-a", "a\nb"} {
		revocation, err := wire.Encode(&recordv1.NodeRevocation{NodeId: id})
		if err != nil {
			f.Fatal(err)
		}
		f.Add(record.TypeNodeRevocation, revocation)
	}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	f.Fuzz(func(t *testing.T, payloadType string, payload []byte) {
		signed := &envelope.Envelope{PayloadType: payloadType, Payload: payload}
		if signed.Sign(key, signature.Ed25519) != nil {
			return
		}
		content, err := signed.Encode()
		if err != nil {
			return
		}
		folder := &SharedFolder{contents: make(map[string]bool)}
		if folder.add("file", content) == fileAdded && folder.add("copy", content) != fileDuplicate {
			t.Error("a copy counts twice")
		}
		var shown []string
		for _, file := range folder.addressFiles {
			for _, node := range file.Book.Nodes {
				shown = append(shown, node.ID, node.Address, node.RaftAddress)
			}
		}
		for _, n := range folder.nodeStatements {
			shown = append(shown, n.nodeID)
		}
		if strings.ContainsFunc(strings.Join(shown, ""), func(r rune) bool { return r <= ' ' || r > '~' }) {
			t.Errorf("accepted %q", shown)
		}
	})
}
