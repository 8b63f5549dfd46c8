package founding

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"encoding/pem"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Founded is a network that all founders have signed. It holds the contents of the network directory.
type Founded struct {
	Draft   *Draft
	Genesis []byte // contents of the genesis file
	Trust   *trust.Bundle
	Book    *Book
}

// GenesisDigest returns the SHA-256 of the genesis file. Founders compare it because the network id does
// not cover the registrations.
func (f *Founded) GenesisDigest() digest.Digest { return digest.Plain(f.Genesis) }

// Assemble builds a network from a draft and the signatures of all founders. The error joins all problems
// found.
func Assemble(d *Draft, files ...Signatures) (*Founded, error) {
	if err := CheckRecordVersion(d.config.GetRecordVersion()); err != nil {
		return nil, err
	}
	got, err := d.collect(files)
	if err != nil {
		return nil, err
	}
	genesis := &recordv1.Genesis{BlockTimeUnixNano: d.Terms.IssuedAtUnixNano}
	for _, s := range append([]statement{d.configuration}, d.registrations...) {
		e := s.envelope()
		for _, signed := range got[s.what] {
			e.Signatures = append(e.Signatures, signed.Signatures...)
		}
		// A canonical envelope has sorted signatures, but map order is random.
		slices.SortFunc(e.Signatures, func(a, b envelope.Signature) int { return strings.Compare(a.KeyID, b.KeyID) })
		leaf, err := record.FromEnvelope(e)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.what, err)
		}
		genesis.Records = append(genesis.Records, leaf)
	}
	if err := replay(genesis); err != nil {
		return nil, err
	}
	f := &Founded{Draft: d, Book: d.Book()}
	if f.Genesis, err = wire.Encode(genesis); err != nil {
		return nil, err
	}
	f.Trust, err = trustOf(d.config, d.network)
	return f, err
}

// replay builds block 0 in the same way as a replica.
func replay(genesis *recordv1.Genesis) error {
	block, err := state.Genesis(genesis.GetRecords(), genesis.GetBlockTimeUnixNano(), state.Options{})
	if err != nil {
		return err
	}
	_, err = block.Seal()
	return err
}

// trustOf returns the initial trust bundle of a network.
func trustOf(config *recordv1.NetworkConfig, network digest.Digest) (*trust.Bundle, error) {
	policy, err := state.PolicyOf(config, network)
	if err != nil {
		return nil, err
	}
	return trust.New(trust.Epoch{Policy: policy})
}

// Write writes the network's directory, which must be empty or absent: genesis, trust bundle, draft, CA certificates,
// and finally network.json.
func (f *Founded) Write(dir string) error {
	names, err := listDir(dir)
	if err != nil {
		return err
	}
	if len(names) > 0 {
		what := fmt.Sprintf("files but no %s; choose another directory, or move the files elsewhere if an interrupted "+
			"assemble left them", BookFile)
		if b, err := ReadBook(dir); err == nil {
			what = fmt.Sprintf("the network %.80q, id %.80q", b.Name, b.NetworkID)
		}
		return fmt.Errorf("%w: %s contains %s: %s", ErrStanding, dir, what, strings.Join(names, ", "))
	}
	if err := os.MkdirAll(filepath.Join(dir, caDir), 0o755); err != nil { //nolint:gosec // nothing in it is secret; it is handed to all.
		return err
	}
	var files []file
	for _, m := range f.Draft.Members {
		certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: m.CACertificate})
		files = append(files, file{caPath(dir, m.Organisation), certificate, 0o644})
	}
	files = append(files, file{filepath.Join(dir, DraftFile), f.Draft.Bytes(), 0o644})
	public, err := f.public(dir)
	if err != nil {
		return err
	}
	return create(append(files, public...)...)
}

// public returns the files that every directory of the network has. network.json comes last, because its
// presence implies that the others were written.
func (f *Founded) public(dir string) ([]file, error) {
	book, err := f.Book.encode()
	return []file{
		{filepath.Join(dir, GenesisFile), f.Genesis, 0o644},
		{filepath.Join(dir, TrustFile), f.Trust.Bytes(), 0o644},
		{filepath.Join(dir, BookFile), book, 0o644},
	}, err
}
