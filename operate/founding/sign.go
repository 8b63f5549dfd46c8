package founding

import (
	"bytes"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/signedfile"
)

// Sign signs the configuration and the registrations of the organisation whose root key is root. If memberFile is not
// nil, it is that organisation's member file, and the draft's entry must match it exactly.
//
// The returned file has one DSSE envelope per line.
func Sign(d *Draft, root crypto.Signer, memberFile []byte) (organisation string, file []byte, err error) {
	if err := CheckRecordVersion(d.config.GetRecordVersion()); err != nil {
		return "", nil, err
	}
	m := d.memberOf(root.Public())
	if m == nil {
		return "", nil, fmt.Errorf("the key is not the root key of any organisation in the draft (%s)",
			strings.Join(d.organisations(), ", "))
	}
	if memberFile != nil {
		if err := d.hasEntry(m.Organisation, memberFile); err != nil {
			return "", nil, err
		}
	}
	for _, s := range d.signs(m.Organisation) {
		e, err := record.SignStatement(record.TypeOf(s.message), s.payload, root)
		if err != nil {
			return "", nil, err
		}
		line, err := e.Encode()
		if err != nil {
			return "", nil, fmt.Errorf("%s: %w", s.what, err)
		}
		file = append(append(file, line...), '\n')
	}
	return m.Organisation, file, nil
}

// memberOf finds the organisation of a root key.
func (d *Draft) memberOf(public crypto.PublicKey) *Member {
	for _, m := range d.Members {
		if key, err := signature.KeyOf(m.RootKey.Kind(), public); err == nil && key == m.RootKey.Key {
			return m
		}
	}
	return nil
}

// hasEntry checks that the draft's entry for an organisation equals the organisation's own member file.
func (d *Draft) hasEntry(organisation string, own []byte) error {
	m, e, err := ParseMember(own)
	if err != nil {
		return fmt.Errorf("own member file: %w", err)
	}
	if m.Organisation != organisation {
		return fmt.Errorf("the member file belongs to %s, but the key belongs to %s", m.Organisation, organisation)
	}
	line, err := e.Encode()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(bytes.Split(d.text, []byte("\n")), func(entry []byte) bool {
		return bytes.Equal(entry,
			line)
	}) {
		return nil
	}
	return fmt.Errorf("the draft's entry for %s differs from its member file in: %s", organisation,
		strings.Join(difference(d.member(organisation), m), "; "))
}

// difference lists the differences between two entries for one organisation, with the draft's value first.
func difference(drafted, own *Member) []string {
	var found []string
	differ := func(what string, a, b any) {
		if a != b {
			found = append(found, fmt.Sprintf("%s: %v in the draft, %v in the member file", what, a, b))
		}
	}
	differ("root key", drafted.RootKey, own.RootKey)
	differ("evidence key", drafted.EvidenceKey, own.EvidenceKey)
	if !bytes.Equal(drafted.CACertificate, own.CACertificate) {
		found = append(found, "CA certificate")
	}
	nodes := make(map[string][2]*MemberNode)
	for side, m := range []*Member{drafted, own} {
		for i := range m.Nodes {
			pair := nodes[m.Nodes[i].ID]
			pair[side] = &m.Nodes[i]
			nodes[m.Nodes[i].ID] = pair
		}
	}
	for id, pair := range nodes {
		if pair[0] == nil || pair[1] == nil {
			differ("node "+id, pair[0] != nil, pair[1] != nil)
			continue
		}
		differ("address of "+id, pair[0].Address, pair[1].Address)
		differ("raft address of "+id, pair[0].RaftAddress, pair[1].RaftAddress)
		differ("role of "+id, recordv1.Role(pair[0].Role), recordv1.Role(pair[1].Role))
		differ("SPKI of "+id, pair[0].SPKI, pair[1].SPKI)
		differ("signing key of "+id, pair[0].SigningKey, pair[1].SigningKey)
		differ("cosigner key of "+id, pair[0].CosignerKey, pair[1].CosignerKey)
		differ("log key of "+id, pair[0].LogKey, pair[1].LogKey)
	}
	if len(found) == 0 {
		found = []string{"the signatures"}
	}
	slices.Sort(found)
	return found
}

// Signatures is a signature file, with a name for use in messages.
type Signatures struct {
	Name string
	Text []byte
}

// Signer returns the organisation whose valid signatures on the draft are in a file, or "". The file must be exactly
// as Sign writes it, so that different files of one organisation have different signatures.
func (d *Draft) Signer(file []byte) string {
	got := make(collected)
	if err := d.take(Signatures{Text: file}, got); err != nil {
		return ""
	}
	for organisation := range got[d.configuration.what] {
		if d.isSignatureFileOf(organisation, file, got) {
			return organisation
		}
	}
	return ""
}

// isSignatureFileOf reports whether file has exactly the statements that organisation must sign, in the order and
// encoding of Sign. got has the verified signatures in file.
func (d *Draft) isSignatureFileOf(organisation string, file []byte, got collected) bool {
	var want []byte
	for _, s := range d.signs(organisation) {
		signed := got[s.what][organisation]
		if signed == nil {
			return false
		}
		line, err := signed.Encode()
		if err != nil {
			return false
		}
		want = append(want, line...)
		want = append(want, '\n')
	}
	return bytes.Equal(file, want)
}

// collected holds the verified signatures on a draft's statements.
type collected map[string]map[string]*envelope.Envelope // by statement.what, then by organisation

// collect verifies the signature files against the draft. The error joins all problems found.
func (d *Draft) collect(files []Signatures) (collected, error) {
	got := make(collected)
	var failures []error
	for _, f := range files {
		if err := d.take(f, got); err != nil {
			failures = append(failures, err)
		}
	}
	for _, m := range d.Members {
		var missing []string
		signs := d.signs(m.Organisation)
		for _, s := range signs {
			if got[s.what][m.Organisation] == nil {
				missing = append(missing, s.what)
			}
		}
		switch {
		case len(missing) == len(signs):
			failures = append(failures, fmt.Errorf("%s: its root key has not signed; it must sign with \"lacre network sign\"",
				m.Organisation))
		case len(missing) > 0:
			failures = append(failures, fmt.Errorf("%s: no valid signature on the %s", m.Organisation, strings.Join(missing,
				", ")))
		}
	}
	return got, errors.Join(failures...)
}

// take verifies the signatures in one file and adds them to the given collection.
func (d *Draft) take(f Signatures, got collected) error {
	wrong := func(format string, args ...any) error {
		return fmt.Errorf("%s: "+format, append([]any{f.Name}, args...)...)
	}
	lines, err := signedfile.Values(f.Text)
	if err != nil {
		return wrong("%w", err)
	}
	var failures []error
	for i, line := range lines {
		e, err := envelope.Parse(line)
		if err != nil {
			return wrong("line %d: %w", i+1, err)
		}
		s := d.statement(e)
		if s == nil {
			return wrong("line %d signs a statement of another draft", i+1)
		}
		if len(e.Signatures) != 1 {
			return wrong("%s has %d signatures, want only the signatures of one organisation", s.what, len(e.Signatures))
		}
		organisation := s.organisation
		if organisation == "" {
			organisation = d.organisationOf(e.Signatures[0].KeyID)
		}
		m := d.member(organisation)
		if m == nil {
			failures = append(failures, wrong("%s is signed by key %.8s.., which is not the root key of an organisation",
				s.what, e.Signatures[0].KeyID))
			continue
		}
		if err := e.Verify(signature.Direct{}, m.RootKey.Key); err != nil {
			failures = append(failures, wrong("%s by %s: %w", s.what, organisation, err))
			continue
		}
		if got[s.what] == nil {
			got[s.what] = make(map[string]*envelope.Envelope)
		}
		got[s.what][organisation] = e
	}
	return errors.Join(failures...)
}

// statement finds the statement that an envelope signs, by its exact bytes.
func (d *Draft) statement(e *envelope.Envelope) *statement {
	all := append([]statement{d.configuration}, d.registrations...)
	for i := range all {
		if record.TypeOf(all[i].message) == e.PayloadType && bytes.Equal(all[i].payload, e.Payload) {
			return &all[i]
		}
	}
	return nil
}

// organisationOf returns the organisation whose root key has the given id, or "".
func (d *Draft) organisationOf(keyID string) string {
	for _, m := range d.Members {
		if m.RootKey.ID() == keyID {
			return m.Organisation
		}
	}
	return ""
}
