package storage

import (
	"encoding/binary"
	"fmt"
	"math"

	"go.etcd.io/bbolt"
)

// Certificate is a quorum of cosignatures on the checkpoint of one block, as the exact bytes of a note (rule B2).
type Certificate struct {
	Height uint64
	Note   []byte
}

// PutCertificates makes certificates durable in one transaction. Each height must be that of a committed block. An
// existing certificate is never replaced, so that requests for a height always return the same bytes. Errors are as
// in Commit.
func (s *writer) PutCertificates(certificates []Certificate) error {
	return s.write(func() error {
		for _, c := range certificates {
			if c.Height >= s.tip.blocks || len(c.Note) == 0 {
				return &BatchError{Height: c.Height, Problem: fmt.Sprintf(
					"a certificate of %d bytes for height %d, %d blocks are committed", len(c.Note), c.Height, s.tip.blocks)}
			}
		}
		return s.update(func(tx *bbolt.Tx) error { return putCertificates(tx, certificates, s.tip.moved.blocks) })
	})
}

// putCertificates stores certificates, except for the given number of blocks that have moved to cold storage.
func putCertificates(tx *bbolt.Tx, certificates []Certificate, moved uint64) error {
	t, err := readCertificateTip(tx)
	if err != nil {
		return err
	}
	b, err := tableCertificates.in(tx)
	if err != nil {
		return err
	}
	for _, c := range certificates {
		key := number(c.Height)
		if c.Height < moved || b.Get(key) != nil {
			continue
		}
		if err := tableCertificates.put(b, key, sealable(c.Note)); err != nil {
			return err
		}
		if t.count == 0 || c.Height > t.newest {
			t.newest = c.Height
		}
		t.count++
	}
	return t.write(tx)
}

// Certificate returns the exact certificate for a height, or nil if there is none. Not every height needs a
// certificate, because a later one covers it.
func (s *reader) Certificate(height uint64) ([]byte, error) {
	var note []byte
	var cold *blockValue
	err := view(s.db, func(tx *bbolt.Tx) error {
		b, err := tableCertificates.get(tx, number(height))
		note = clone(b)
		if err == nil && b == nil {
			cold, err = certifiedColdBlock(tx, height, height)
		}
		return err
	})
	if err == nil && cold != nil {
		signed, err := s.coldSigned(cold)
		return signed.certificate, err
	}
	return note, err
}

// NewestCertificate returns the certificate of the greatest height; ok is false
// if there is none at all.
func (s *reader) NewestCertificate() (c Certificate, ok bool, err error) {
	err = view(s.db, func(tx *bbolt.Tx) error {
		t, err := readCertificateTip(tx)
		if err != nil || t.count == 0 {
			return err
		}
		c, ok, err = certificateFrom(tx, t.newest)
		if err == nil && (!ok || c.Height != t.newest) {
			return tableCertificates.damage(number(t.newest), "the newest certificate is missing")
		}
		return err
	})
	return c, ok, err
}

// CertificateFrom returns the first certificate that covers height, which is the lowest one at or above it.
func (s *reader) CertificateFrom(height uint64) (c Certificate, ok bool, err error) {
	for {
		var cold *blockValue
		err = view(s.db, func(tx *bbolt.Tx) error {
			if cold, err = certifiedColdBlock(tx, height, math.MaxUint64); err == nil && cold == nil {
				c, ok, err = certificateFrom(tx, height)
			}
			return err
		})
		if err != nil || cold == nil {
			return c, ok, err
		}
		signed, err := s.coldSigned(cold)
		if err != nil || signed.certificate != nil {
			return Certificate{Height: cold.ref.Height, Note: signed.certificate}, err == nil, err
		}
		height = cold.ref.Height + 1 // a repair has just replaced the tile
	}
}

func certificateFrom(tx *bbolt.Tx, height uint64) (Certificate, bool, error) {
	b, err := tableCertificates.in(tx)
	if err != nil {
		return Certificate{}, false, err
	}
	key, sealed := b.Cursor().Seek(number(height))
	if key == nil {
		return Certificate{}, false, nil
	}
	note, err := tableCertificates.open(key, sealed)
	if err != nil {
		return Certificate{}, false, err
	}
	if len(key) != 8 {
		return Certificate{}, false, tableCertificates.damage(key, "the key is not a height")
	}
	return Certificate{Height: binary.BigEndian.Uint64(key), Note: clone(note)}, true, nil
}
