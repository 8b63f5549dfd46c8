package founding

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Files is the input of Verify. Only Genesis is required; a missing file is nil.
type Files struct {
	Genesis, Trust, Book, Draft []byte
}

// ReadFiles reads a network's directory, or a genesis file alone.
func ReadFiles(path string) (f Files, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return f, err
	}
	if !info.IsDir() {
		if f.Genesis, err = ReadFile(path); err != nil {
			return f, err
		}
		err = f.unchanged(path, "")
		return f, err
	}
	for _, part := range []struct {
		name string
		into *[]byte
		must bool
	}{{GenesisFile, &f.Genesis, true}, {TrustFile, &f.Trust, false}, {BookFile, &f.Book, false}, {DraftFile, &f.Draft,
		false}} {
		*part.into, err = ReadFile(filepath.Join(path, part.name))
		if err != nil && (part.must || !errors.Is(err, fs.ErrNotExist)) {
			return f, err
		}
	}
	err = f.unchanged(filepath.Join(path, GenesisFile), filepath.Join(path, TrustFile))
	return f, err
}

// unchanged returns an error if a transfer altered a file that must be byte-exact, for example by
// converting line endings. Such damage does not mean that the network is invalid.
func (f *Files) unchanged(genesis, trusted string) error {
	for _, exact := range []struct {
		path    string
		content []byte
		accepts func([]byte) error
	}{
		{genesis, f.Genesis, func(b []byte) error { return record.Decode(b, maxFileBytes, new(recordv1.Genesis)) }},
		{trusted, f.Trust, func(b []byte) error { _, err := trust.Parse(b); return err }},
	} {
		form := userfile.Form{Accepts: func(b []byte) bool { return exact.accepts(b) == nil }}
		if _, changed := form.Restore(exact.content); changed != "" {
			return &userfile.ChangedError{File: exact.path, Changed: changed}
		}
	}
	return nil
}

// sameJSON reports whether two texts are equal apart from white space and a byte-order mark.
func sameJSON(a, b []byte) bool {
	b, err := userfile.Text(b)
	var x, y bytes.Buffer
	return err == nil && json.Compact(&x, a) == nil && json.Compact(&y, b) == nil && bytes.Equal(x.Bytes(), y.Bytes())
}

// Check is the outcome of one check.
type Check struct {
	Name    string          `json:"name"`
	Verdict receipt.Verdict `json:"verdict"`
	Detail  string          `json:"detail"`
}

// Report is the result of verifying a network's files.
type Report struct {
	Verdict       receipt.Verdict `json:"verdict"`
	Name          string          `json:"name,omitempty"`
	NetworkID     string          `json:"network_id,omitempty"`
	TrustDigest   string          `json:"trust_digest,omitempty"`
	GenesisDigest string          `json:"genesis_sha256"`
	Quorum        uint32          `json:"quorum,omitempty"`
	Organisations []string        `json:"organisations,omitempty"`
	Nodes         []string        `json:"nodes,omitempty"`
	Checks        []Check         `json:"checks"`

	trust *trust.Bundle
}

// Text formats the report for display.
func (r *Report) Text() string {
	var b strings.Builder
	for _, c := range r.Checks {
		fmt.Fprintf(&b, "%-11s  %-14s  %s\n", c.Verdict, c.Name, c.Detail)
	}
	fmt.Fprintf(&b, "\nnetwork  %s\n         id %s\ntrust    digest %s\ngenesis  SHA-256 %s\n%s\n", r.Name, r.NetworkID,
		r.TrustDigest, r.GenesisDigest, r.Verdict)
	return b.String()
}

// verification is the state of one call of Verify.
type verification struct {
	Report
	config *recordv1.NetworkConfig
	nodes  []*recordv1.NodeRegistration
	signed []*envelope.Envelope // in record order
}

// Verify replays a genesis through the ledger's state transition, applies the additional checks for
// founding, and compares the other files with the genesis. networkID must come from an independent source.
// If it is empty, the check of the network's identity is undecidable.
func Verify(f Files, networkID string) *Report {
	v := &verification{}
	v.GenesisDigest = digest.Plain(f.Genesis).String()
	if detail, err := v.genesis(f.Genesis); v.check("genesis", detail, err) {
		detail, err = v.signatures()
		v.check("signatures", detail, err)
		detail, err = v.keys()
		v.check("keys", detail, err)
		v.pinned(networkID)
		v.beside(f)
	}
	v.Verdict = receipt.Verified
	for _, c := range v.Checks {
		if c.Verdict == receipt.Refuted || c.Verdict == receipt.Undecidable && v.Verdict == receipt.Verified {
			v.Verdict = c.Verdict
		}
	}
	return &v.Report
}

func (v *verification) add(name string, verdict receipt.Verdict, detail string) {
	v.Checks = append(v.Checks, Check{name, verdict, detail})
}

// check adds the outcome of a check, with detail or err as its text. It reports whether the check passed.
func (v *verification) check(name string, detail string, err error) bool {
	if err != nil {
		verdict := receipt.Refuted
		if reason.Of(err) == reason.UnsupportedVersion {
			verdict = receipt.Undecidable // a newer version of this program is needed
		}
		v.add(name, verdict, strings.ReplaceAll(err.Error(), "\n", "; "))
		return false
	}
	v.add(name, receipt.Verified, detail)
	return true
}

// genesis decodes and replays the genesis file, and stores its contents in v.
func (v *verification) genesis(text []byte) (string, error) {
	g := new(recordv1.Genesis)
	if err := record.Decode(text, maxFileBytes, g); err != nil {
		return "", err
	}
	if err := replay(g); err != nil {
		return "", err
	}
	for i, leaf := range g.GetRecords() {
		r, err := record.Parse(leaf)
		if err != nil {
			return "", err
		}
		e := record.ToEnvelope(r.GetStatement())
		v.signed = append(v.signed, e)
		// Refuses modules, meters, canaries, retention, oversight, NodeRevocation, NationalTable, Correction, Doubt:
		// they can only follow the founding.
		switch e.PayloadType {
		case record.TypeNetworkConfig:
			v.config = new(recordv1.NetworkConfig)
			if err := record.Decode(e.Payload, record.MaxBytes, v.config); err != nil {
				return "", err
			}
			v.NetworkID = state.NetworkID(e.Payload).String()
		case record.TypeNodeRegistration:
			n := new(recordv1.NodeRegistration)
			if err := record.Decode(e.Payload, record.MaxBytes, n); err != nil {
				return "", err
			}
			v.nodes = append(v.nodes, n)
			v.Nodes = append(v.Nodes, n.GetNodeId())
		default:
			return "", fmt.Errorf("record %d has type %q; a genesis has only the configuration and registrations of nodes", i,
				e.PayloadType)
		}
	}
	if issued := v.config.GetHeader().GetIssuedAtUnixNano(); g.GetBlockTimeUnixNano() != issued {
		return "", fmt.Errorf("block 0 has the time %d ns, but its configuration was issued at %d ns: the time was "+
			"changed after signing", g.GetBlockTimeUnixNano(), issued)
	}
	return fmt.Sprintf("%d statements, valid by the ledger's rules, issued %s", len(v.signed),
		notation.Second(g.GetBlockTimeUnixNano())), v.about()
}

// about copies the details of the configuration into the report.
func (v *verification) about() (err error) {
	id, err := digest.Parse(v.NetworkID)
	if err != nil {
		return err
	}
	v.Name, v.Quorum = v.config.GetName(), v.config.GetQuorum()
	for _, o := range v.config.GetOrganisations() {
		v.Organisations = append(v.Organisations, o.GetId())
	}
	if v.trust, err = trustOf(v.config, id); err == nil {
		v.TrustDigest = v.trust.Digest().String()
	}
	return err
}

// signatures checks that every organisation signed the configuration. The ledger requires only a majority,
// but no organisation should be a member without its consent. The replay has already verified each
// signature, and that each registration is signed by its organisation.
func (v *verification) signatures() (string, error) {
	var failures []error
	for _, o := range v.config.GetOrganisations() {
		key, err := signature.ParseKey(o.GetRootKey())
		if err != nil {
			return "", err
		}
		if err := v.signed[0].Verify(signature.Direct{}, key); err != nil {
			failures = append(failures, fmt.Errorf("organisation %s has not signed the configuration: %w", o.GetId(), err))
		}
	}
	return fmt.Sprintf("all %d organisations signed the configuration and their own nodes",
		len(v.config.GetOrganisations())), errors.Join(failures...)
}

// keys checks that each key has only one use.
func (v *verification) keys() (string, error) {
	uses := make(map[string]string)
	var failures []error
	take := func(use, key string) {
		if earlier, taken := uses[key]; taken {
			failures = append(failures, fmt.Errorf("%s is also the %s", use, earlier))
		}
		uses[key] = use
	}
	tagged := func(use string, key []byte) {
		k, err := signature.ParseKey(key)
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", use, err))
			return
		}
		take(use, pointOf(k))
	}
	for _, o := range v.config.GetOrganisations() {
		tagged("root key of "+o.GetId(), o.GetRootKey())
	}
	for _, b := range v.config.GetNotifiedBodies() {
		for _, key := range b.GetKeys() {
			tagged("key of notified body "+b.GetId(), key)
		}
	}
	for _, r := range v.config.GetReplicas() {
		tagged("cosigner key of "+r.GetNodeId(), r.GetCosignerKey())
		tagged("log key of "+r.GetNodeId(), r.GetLogKey())
	}
	for _, n := range v.nodes {
		tagged("signing key of "+n.GetNodeId(), n.GetKey())
		take("TLS key of "+n.GetNodeId(), fmt.Sprintf("%x", n.GetTlsSpki()))
	}
	return fmt.Sprintf("%d keys, each with one use", len(uses)), errors.Join(failures...)
}

// pointOf returns an identifier for a key that is independent of its use. For an Ed25519 key this is the
// digest of its SubjectPublicKeyInfo, because a registration identifies a TLS key only by that digest.
func pointOf(k signature.Key) string {
	plain, err := signature.NewKey(signature.Ed25519, k.Raw())
	if err != nil {
		return string(k.Bytes())
	}
	spki, err := spkiOf(plain)
	if err != nil {
		return string(k.Bytes())
	}
	return spki
}

// pinned compares the network id with the expected one.
func (v *verification) pinned(want string) {
	if typed, err := digest.ParseTyped(want); err == nil {
		want = typed.String()
	}
	switch want {
	case "":
		v.add("network id", receipt.Undecidable,
			`not given: use --network-id to compare it with the id that "lacre network sign" printed when you signed`)
	case v.NetworkID:
		v.add("network id", receipt.Verified, "it matches the id that was given")
	default:
		v.add("network id", receipt.Refuted, "it is "+v.NetworkID+", but the id given was "+want)
	}
}

// beside compares the other files with the genesis.
func (v *verification) beside(f Files) {
	if f.Trust != nil {
		var err error
		if !bytes.Equal(f.Trust, v.trust.Bytes()) {
			err = errors.New("the file differs from the bundle derived from the genesis")
		}
		v.check("trust bundle", "it is derived from the genesis", err)
	}
	if f.Draft == nil {
		if f.Book != nil {
			v.check(BookFile, "names and keys match the genesis; the draft is missing, so nothing proves the addresses",
				v.names(f.Book))
		}
		return
	}
	d, err := v.draft(f.Draft)
	if v.check("draft", "every statement of the genesis is derived from it, and every member file is signed by all "+
		"its keys",
		err) && f.Book != nil {
		book, err := d.Book().encode()
		if err == nil && !sameJSON(book, f.Book) {
			err = errors.New("it differs from the address book derived from the draft")
		}
		v.check(BookFile, "names, keys and addresses match what the organisations signed", err)
	}
}

// names compares an address book with the registrations.
func (v *verification) names(text []byte) error {
	b := new(Book)
	if err := decodeStrictly(text, b); err != nil {
		return err
	}
	if b.Name != v.Name || b.NetworkID != v.NetworkID {
		return fmt.Errorf("it is for network %.80q, id %.80q, but the genesis is for %s, id %s", b.Name, b.NetworkID, v.Name,
			v.NetworkID)
	}
	var failures []error
	if engine := notation.Engine(v.config.GetOrdering()); b.Ordering != engine {
		failures = append(failures, fmt.Errorf("its ordering engine is %v, but the genesis specifies %v",
			b.Ordering, engine))
	}
	for _, n := range v.nodes {
		entry, err := b.Node(n.GetNodeId())
		if err == nil && (entry.Organisation != n.GetOrganisation() || entry.Role != n.GetRole() ||
			entry.SPKI != fmt.Sprintf("%x", n.GetTlsSpki())) {
			err = fmt.Errorf("node %s differs from its registration", n.GetNodeId())
		}
		failures = append(failures, err)
	}
	if len(b.Nodes) != len(v.nodes) {
		failures = append(failures, fmt.Errorf("it has %d nodes, but %d are registered", len(b.Nodes), len(v.nodes)))
	}
	return errors.Join(failures...)
}

// draft checks that the genesis contains exactly the statements derived from the draft.
func (v *verification) draft(text []byte) (*Draft, error) {
	d, err := ParseDraft(text)
	if err != nil {
		return nil, err
	}
	follow := append([]statement{d.configuration}, d.registrations...)
	if len(follow) != len(v.signed) {
		return nil, fmt.Errorf("the draft has %d statements, but the genesis has %d", len(follow), len(v.signed))
	}
	for i, s := range follow {
		if !bytes.Equal(s.payload, v.signed[i].Payload) {
			return nil, fmt.Errorf("statement %d of the genesis differs from the draft: %s", i, s.what)
		}
	}
	return d, nil
}
