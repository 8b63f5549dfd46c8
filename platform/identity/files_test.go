package identity

import (
	"bytes"
	"crypto"
	"crypto/elliptic"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testrand"
)

// both makes a node with two keys, and the authority that certified them.
func both(t *testing.T) (node *Node, first, p256 Pair, trusted *x509.CertPool) {
	t.Helper()
	dir := t.TempDir()
	pair := func(name string) Pair {
		return Pair{Key: filepath.Join(dir, name+".pem"), Certificate: filepath.Join(dir, name+".crt")}
	}
	first, p256 = pair("tls"), pair("tls-p256")
	caKey := testrand.ECDSA(t, elliptic.P256())
	from := time.Date(2026, 11, 22, 0, 0, 0, 0, time.UTC)
	authority, err := NewAuthority("institute", caKey, from)
	if err != nil {
		t.Fatal(err)
	}
	second := testrand.ECDSA(t, elliptic.P256())
	for p, key := range map[Pair]crypto.Signer{first: testKey(3), p256: second} {
		if err := WriteKey(p.Key, key); err != nil {
			t.Fatal(err)
		}
		text, err := authority.Certify("replica-institute", key.Public(), []string{"ledger.example"}, from, time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(p.Certificate, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if node, err = LoadBoth(first, p256); err != nil {
		t.Fatal(err)
	}
	trusted = x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority.PEM())
	return node, first, p256, trusted
}

// shownTo is the key that a server shows a client that can check these signatures.
func shownTo(t *testing.T, node *Node, schemes ...tls.SignatureScheme) SPKI {
	t.Helper()
	c, err := node.ServerTLS().GetCertificate(&tls.ClientHelloInfo{SignatureSchemes: schemes})
	if err != nil {
		t.Fatal(err)
	}
	spki, err := spkiOf(c.Leaf.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	return spki
}

// Peers have the registered key pinned, and see it, in both directions. Others trust one authority, whichever key they
// are shown.
func TestN1_ThePinnedKeyIsShownToWhoCanCheckIt(t *testing.T) {
	node, first, p256, trusted := both(t)
	registered, err := Load(first.Key)
	if err != nil {
		t.Fatal(err)
	}
	other, err := Load(p256.Key)
	if err != nil {
		t.Fatal(err)
	}
	if got := shownTo(t, node, tls.ECDSAWithP256AndSHA256, tls.PSSWithSHA256, tls.Ed25519); got != registered.SPKI() {
		t.Errorf("who can check Ed25519 sees %s, want %s", Short(got), Short(registered.SPKI()))
	}
	if got := shownTo(t, node, tls.ECDSAWithP256AndSHA256, tls.PSSWithSHA256); got != other.SPKI() {
		t.Errorf("who cannot check Ed25519 sees %s, want %s", Short(got), Short(other.SPKI()))
	}
	if node.SPKI() != registered.SPKI() {
		t.Errorf("the node is %s, want %s", Short(node.SPKI()), Short(registered.SPKI()))
	}
	peer := newTestNode(t, 1)
	state, serverErr, clientErr := handshake(t, peer.MutualTLS(Pin(registered.SPKI())), node.ClientTLS(Pin(peer.SPKI())))
	if spki, _ := PeerSPKI(state); serverErr != nil || clientErr != nil || spki != registered.SPKI() {
		t.Errorf("as a caller it shows %s: %v, %v", Short(spki), serverErr, clientErr)
	}
	_, serverErr, clientErr = handshake(t, node.ServerTLS(), peer.ClientTLS(Pin(registered.SPKI())))
	if serverErr != nil || clientErr != nil {
		t.Errorf("a peer that has it pinned: %v, %v", serverErr, clientErr)
	}
	for _, key := range []SPKI{registered.SPKI(), other.SPKI()} {
		c := node.shown.Load().certificate
		if key == other.SPKI() {
			c = *node.shown.Load().p256
		}
		if _, err := c.Leaf.Verify(x509.VerifyOptions{Roots: trusted, DNSName: "ledger.example"}); err != nil {
			t.Errorf("key %s: %v", Short(key), err)
		}
	}
}

// The P-256 key can become the registered one: then it is the only one that anybody sees.
func TestARegisteredP256KeyIsShownToAll(t *testing.T) {
	_, first, p256, _ := both(t)
	want, err := Load(p256.Key)
	if err != nil {
		t.Fatal(err)
	}
	for name, second := range map[string]Pair{"alone": {}, "named twice": p256, "beside an Ed25519 key": first} {
		node, err := LoadBoth(p256, second)
		if name == "beside an Ed25519 key" {
			if !errors.Is(err, ErrKeyFile) || !strings.Contains(err.Error(), first.Key) {
				t.Errorf("%s: %v, want ErrKeyFile with its name", name, err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, schemes := range [][]tls.SignatureScheme{{tls.ECDSAWithP256AndSHA256},
			{tls.ECDSAWithP256AndSHA256, tls.Ed25519}} {
			if got := shownTo(t, node, schemes...); got != want.SPKI() || node.SPKI() != want.SPKI() {
				t.Errorf("%s, to %v: %s, want %s", name, schemes, Short(got), Short(want.SPKI()))
			}
		}
		again, err := Load(p256.Key)
		if err != nil || !bytes.Equal(again.Certificate(), want.Certificate()) {
			t.Errorf("%s: the certificate that the node signs for itself differs from start to start: %v", name, err)
		}
	}
	if _, err := ReadKey(p256.Key); !errors.Is(err, ErrKeyFile) || !strings.Contains(err.Error(), "Ed25519") {
		t.Errorf("as a signing key it gives %v, want ErrKeyFile", err)
	}
}

// A renewed P-256 certificate is taken without a restart, and the first of the two ends counts.
func TestBothCertificatesAreRenewed(t *testing.T) {
	node, _, p256, _ := both(t)
	key, err := ReadTLSKey(p256.Key)
	if err != nil {
		t.Fatal(err)
	}
	soon := time.Now().Add(time.Hour).Truncate(time.Second).UTC()
	ending(t, p256.Certificate, key, soon)
	if err := node.Reread(t.Context(), slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	if !node.NotAfter().Equal(soon) {
		t.Errorf("the first certificate ends at %s, want %s", node.NotAfter(), soon)
	}
}

// Who calls is known by its key, of whatever kind: firmware has P-256 or RSA.
func TestN1_ACallersKeyIsOfAnyKind(t *testing.T) {
	server := newTestNode(t, 1)
	p256 := testrand.ECDSA(t, elliptic.P256())
	p384 := testrand.ECDSA(t, elliptic.P384())
	rsaKey := testrand.RSA(t)
	for _, key := range []crypto.Signer{testKey(2), p256, p384, rsaKey} {
		spki, err := spkiOf(key.Public())
		if err != nil {
			t.Fatal(err)
		}
		template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: noExpiry}
		own, err := certify(template, template, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		client := AnonymousTLS(Pin(server.SPKI()))
		client.Certificates = []tls.Certificate{{Certificate: [][]byte{own.Raw}, PrivateKey: key}}
		registry := NewStaticRegistry(Peer{ID: "meter", Role: RoleMeter, SPKI: spki})
		state, serverErr, clientErr := handshake(t, server.MutualTLS(Registered(registry)), client)
		if got, _ := PeerSPKI(state); serverErr != nil || clientErr != nil || got != spki {
			t.Errorf("%T: %v, %v; the server sees %s, want %s", key, serverErr, clientErr, Short(got), Short(spki))
		}
	}
}

func TestACertificateNeedsItsKey(t *testing.T) {
	if err := (Pair{Certificate: "tls.crt"}).Validate(); err == nil {
		t.Error("a certificate without a key is accepted")
	}
	for _, p := range []Pair{{}, {Key: "tls.pem"}, {Key: "tls.pem", Certificate: "tls.crt"}} {
		if err := p.Validate(); err != nil {
			t.Errorf("%+v: %v", p, err)
		}
	}
}
