package founding

import (
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	keyfile "github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/services/approval"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// early is an organisation from before nodes had a P-256 key: its CA is Ed25519.
func early(t *testing.T, id string, nodes ...PlannedNode) organisation {
	t.Helper()
	o := organisation{id: id, dir: filepath.Join(t.TempDir(), id)}
	root, errRoot := generateKey(rootKeyPath(o.dir, id), keyfile.Ed25519, "")
	ca, errCA := generateKey(caKeyPath(o.dir, id), keyfile.Ed25519, "")
	if err := errors.Join(errRoot, errCA); err != nil {
		t.Fatal(err)
	}
	k := &keymaker{signers: []crypto.Signer{root}}
	authority, err := identity.NewAuthority(id, ca, testTime)
	if err != nil {
		t.Fatal(err)
	}
	m := &Member{Organisation: id, RootKey: publicOf(root), CACertificate: authority.DER()}
	files := []file{{caPath(o.dir, id), authority.PEM(), 0o644}}
	for _, n := range nodes {
		node, certificates, err := k.node(o.dir, authorities{first: authority}, n, testTime)
		if err != nil {
			t.Fatal(err)
		}
		m.Nodes, files = append(m.Nodes, node), append(files, certificates...)
	}
	if o.member, err = k.sign(m); err != nil {
		t.Fatal(err)
	}
	if err := create(append(files, file{MemberPath(o.dir, id), o.member, 0o644})...); err != nil {
		t.Fatal(err)
	}
	o.root, _ = root.(ed25519.PrivateKey)
	return o
}

// accepted says that a client which trusts one file accepts a certificate.
func accepted(t *testing.T, certificate, trust string) bool {
	t.Helper()
	der, err := identity.ReadCertificate(certificate)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	authority, err := os.ReadFile(trust)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	_, err = leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "127.0.0.1", CurrentTime: testTime.Add(time.Hour)})
	return err == nil
}

// Both keys of a node have certificates of one authority, whose own signatures every TLS library can check.
func TestOneAuthorityCertifiesBothKeys(t *testing.T) {
	o := initialised(t, "institute", recordv1.Role_ROLE_REPLICA)
	trust := caPath(o.dir, o.id)
	der, err := identity.ReadCertificate(trust)
	if err != nil {
		t.Fatal(err)
	}
	ca, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	for _, files := range []identity.Pair{tlsFiles, p256Files} {
		path := filepath.Join(NodeDir(o.dir, "institute-0"), files.Certificate)
		if !accepted(t, path, trust) {
			t.Errorf("%s is not accepted", path)
		}
		if der, err = identity.ReadCertificate(path); err != nil {
			t.Fatal(err)
		}
		if leaf, err := x509.ParseCertificate(der); err != nil || leaf.SignatureAlgorithm != x509.ECDSAWithSHA256 ||
			leaf.CheckSignatureFrom(ca) != nil {
			t.Errorf("%s is signed with %v: %v", path, leaf.SignatureAlgorithm, err)
		}
	}
}

// A node from before there were P-256 keys goes on as it is, until its operator asks for one. Who trusted its CA still
// does, and whoever cannot check that CA's signatures trusts a second one.
func TestAnEarlierNodeGetsAP256Key(t *testing.T) {
	const id = "replica-county"
	o := early(t, "county", PlannedNode{ID: "approval-county", Role: recordv1.Role_ROLE_APPROVAL, Address: address()},
		PlannedNode{ID: id, Role: recordv1.Role_ROLE_REPLICA, Address: address(), RaftAddress: address()})
	terms := terms(t)
	terms.Quorum = 1
	d, err := NewDraft(terms, o.member)
	if err != nil {
		t.Fatal(err)
	}
	f, err := Assemble(d, signed(t, d, []organisation{o})...)
	if err != nil {
		t.Fatal(err)
	}
	network := filepath.Join(t.TempDir(), "network")
	if err := f.Write(network); err != nil {
		t.Fatal(err)
	}
	if _, _, err := Join(o.dir, network, f.Book.NetworkID, nil); err != nil {
		t.Fatal(err)
	}
	if c := read[replica.Config](t, o.dir, id); c.TLSP256 != (identity.Pair{}) {
		t.Errorf("its configuration names a P-256 key that it has not: %+v", c.TLSP256)
	}
	before, err := Offline{}.IssueCertificates(o.dir, id, testTime, time.Time{}, false)
	if err != nil || before.P256Certificate != "" || !accepted(t, before.Certificate, caPath(o.dir, o.id)) {
		t.Fatalf("unasked it gets %+v: %v", before, err)
	}

	issued, err := Offline{}.IssueCertificates(o.dir, id, testTime, time.Time{}, true)
	if err != nil || issued.Config != ConfigPath(o.dir, id) {
		t.Fatalf("asked for, it gets %+v: %v", issued, err)
	}
	if !accepted(t, issued.Certificate, caPath(o.dir, o.id)) || !accepted(t, issued.P256Certificate, issued.P256Trust) {
		t.Errorf("the certificates of %+v are not accepted", issued)
	}
	c := read[replica.Config](t, o.dir, id)
	if _, err := identity.LoadBoth(identity.Pair{Key: c.TLSKey, Certificate: c.TLSCertificate}, c.TLSP256); err != nil {
		t.Error(err)
	}
	pins, err := P256Pins(o.dir)
	if err != nil || len(pins) != 1 || pins[id] == "" {
		t.Errorf("the pins are %v: %v", pins, err)
	}
	again, err := Offline{}.IssueCertificates(o.dir, id, testTime, time.Time{}, true)
	if err != nil || again.Config != "" || again.P256Trust != issued.P256Trust {
		t.Errorf("asked again, it gets %+v: %v", again, err)
	}
	if kept, err := P256Pin(o.dir, id); err != nil || kept != pins[id] {
		t.Errorf("asked again, it has the key %s, had %s: %v", kept, pins[id], err)
	}

	// Its operator can make that key the only one; the CA that everybody can check certifies it then.
	for _, name := range []func(identity.Pair) string{
		func(p identity.Pair) string { return p.Key }, func(p identity.Pair) string { return p.Certificate },
	} {
		at := func(p identity.Pair) string { return filepath.Join(NodeDir(o.dir, id), name(p)) }
		if err := errors.Join(os.Remove(at(tlsFiles)), os.Link(at(p256Files), at(tlsFiles))); err != nil {
			t.Fatal(err)
		}
	}
	if only, err := (Offline{}).IssueCertificates(o.dir, id, testTime, time.Time{}, false); err != nil ||
		!accepted(t, only.Certificate, issued.P256Trust) {
		t.Errorf("the certificate of its only key: %+v, %v", only, err)
	}

	// The next node of this organisation has both keys from the beginning.
	m, _, err := Offline{Root: o.root}.AddNode(o.dir, PlannedNode{ID: "approval-2", Role: recordv1.Role_ROLE_APPROVAL,
		Address: address()}, testTime)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Equip(o.dir, "", "", m, nil); err != nil {
		t.Fatal(err)
	}
	if c := read[approval.Config](t, o.dir, "approval-2"); c.TLSP256.Key == "" {
		t.Error("the configuration of a new node names no P-256 key")
	}
	renewed, err := Offline{}.IssueCertificates(o.dir, "approval-2", testTime, time.Time{}, false)
	if err != nil || !accepted(t, renewed.P256Certificate, issued.P256Trust) {
		t.Errorf("the certificates of a node that came later: %+v, %v", renewed, err)
	}
	if _, err := (Offline{}).IssueCertificates(o.dir, "../county", testTime, time.Time{}, false); err == nil {
		t.Error("a path is taken for a node")
	}

	if err := os.Remove(caPath(o.dir, o.id+p256Suffix)); err != nil {
		t.Fatal(err)
	}
	_, err = Offline{}.IssueCertificates(o.dir, id, testTime, time.Time{}, false)
	want(t, "without the second CA", err, id, caPath(o.dir, o.id+p256Suffix))
}
