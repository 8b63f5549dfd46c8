// Package tpm keeps a meter's signing key in a TPM 2.0, and produces the evidence for its enrolment. A Key is a
// crypto.Signer for meter.Config. The package was tested only with swtpm, a software TPM.
//
// Source: TCG, Trusted Platform Module Library 2.0; TCG EK Credential Profile; docs/reference/enrolment.md.
//
// Invariants:
//   - The key is a P-256 primary key of the owner hierarchy. The TPM derives it from its own seed and from a random
//     label in the key file, so signing needs both. Clearing the TPM destroys the key.
//   - Nothing is written to the TPM's permanent memory, and no connection or object stays open between calls.
//   - The owner and endorsement hierarchies must have empty passwords.
package tpm

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/google/go-tpm/tpm2"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/meter/internal/tpmfile"
	"github.com/lacre-metrology/lacre/platform/durable"
)

const labelBytes = 32

// ErrNoKey reports that a file cannot be read or was not written by Generate.
var ErrNoKey = errors.New("not a readable file of a key in a TPM")

// A Key is a signing key in a TPM. It is safe for concurrent use.
type Key struct {
	device string
	label  []byte
	public *ecdsa.PublicKey

	mu    sync.Mutex
	saved *tpm2.TPMSContext // avoids deriving the key for each signature; valid until the TPM restarts
	name  tpm2.TPM2BName
}

// Generate creates a key in the TPM at device, which is a device such as /dev/tpmrm0 or the Unix socket of a software
// TPM. It writes a new key file with mode 0600.
func Generate(device, path string) (*Key, error) {
	device, err := filepath.Abs(device)
	if err != nil {
		return nil, err
	}
	k := &Key{device: device, label: make([]byte, labelBytes)}
	rand.Read(k.label)
	err = k.use(func(c *connection) error {
		key, err := c.primary(tpm2.TPMRHOwner, template(k.label, false))
		k.public, _ = key.public.(*ecdsa.PublicKey)
		if err == nil && k.public == nil {
			return errors.New("it did not create a P-256 key")
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	point, err := k.public.Bytes()
	if err != nil {
		return nil, err
	}
	return k, durable.CreateFile(path, pem.EncodeToMemory(&pem.Block{Type: tpmfile.Type,
		Headers: map[string]string{"Device": device}, Bytes: slices.Concat(k.label, point)}), 0o600)
}

// Load reads a key file that Generate wrote. It does not contact the TPM.
func Load(path string) (*Key, error) {
	block := tpmfile.Read(path)
	if block == nil {
		return nil, fmt.Errorf("%s: %w", path, ErrNoKey)
	}
	if info, err := os.Stat(path); err == nil {
		if err := portable.CheckPrivate(path, info); err != nil {
			return nil, err
		}
	}
	public, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), block.Bytes[min(labelBytes, len(block.Bytes)):])
	if err != nil || block.Headers["Device"] == "" {
		return nil, fmt.Errorf("%s lacks its device or a valid public key: restore it from a backup", path)
	}
	return &Key{device: block.Headers["Device"], label: block.Bytes[:labelBytes], public: public}, nil
}

// Public returns an *ecdsa.PublicKey.
func (k *Key) Public() crypto.PublicKey { return k.public }

// Sign signs a SHA-256 digest, and returns the signature in DER.
func (k *Key) Sign(_ io.Reader, hash []byte, opts crypto.SignerOpts) (der []byte, err error) {
	if opts == nil || opts.HashFunc() != crypto.SHA256 || len(hash) != crypto.SHA256.Size() {
		return nil, errors.New("a key in a TPM signs only SHA-256 digests")
	}
	err = k.use(func(c *connection) error {
		key, err := k.restore(c)
		if err != nil {
			return err
		}
		signed, err := tpm2.Sign{KeyHandle: key, Digest: tpm2.TPM2BDigest{Buffer: hash},
			Validation: tpm2.TPMTTKHashCheck{Tag: tpm2.TPMSTHashCheck, Hierarchy: tpm2.TPMRHNull}}.Execute(c)
		if err == nil {
			der, err = toDER(signed.Signature)
		}
		return err
	})
	return der, err
}

// restore loads the key from its saved context if possible, and derives it otherwise.
func (k *Key) restore(c *connection) (tpm2.NamedHandle, error) {
	if k.saved != nil {
		if loaded, err := (tpm2.ContextLoad{Context: *k.saved}).Execute(c); err == nil {
			c.loaded = append(c.loaded, loaded.LoadedHandle)
			return tpm2.NamedHandle{Handle: loaded.LoadedHandle, Name: k.name}, nil
		}
	}
	key, err := k.derive(c)
	if err != nil {
		return key.handle, err
	}
	if saved, err := (tpm2.ContextSave{SaveHandle: key.handle.Handle}).Execute(c); err == nil {
		k.saved, k.name = &saved.Context, key.handle.Name
	}
	return key.handle, nil
}

func (k *Key) derive(c *connection) (object, error) {
	key, err := c.primary(tpm2.TPMRHOwner, template(k.label, false))
	if err == nil && !k.public.Equal(key.public) {
		err = errors.New("it does not have this key: the key file belongs to another TPM, or the TPM was cleared " +
			"and the meter needs a new key")
	}
	return key, err
}

// template describes a signing key that cannot leave the TPM. A restricted key signs an attestation only if the TPM
// produced it. NoDA keeps power failures from locking the key.
func template(label []byte, restricted bool) tpm2.TPMTPublic {
	return tpm2.TPMTPublic{
		Type: tpm2.TPMAlgECC, NameAlg: tpm2.TPMAlgSHA256,
		ObjectAttributes: tpm2.TPMAObject{FixedTPM: true, FixedParent: true, SensitiveDataOrigin: true,
			UserWithAuth: true, NoDA: true, SignEncrypt: true, Restricted: restricted},
		Parameters: tpm2.NewTPMUPublicParms(tpm2.TPMAlgECC, &tpm2.TPMSECCParms{CurveID: tpm2.TPMECCNistP256,
			Scheme: tpm2.TPMTECCScheme{Scheme: tpm2.TPMAlgECDSA, Details: tpm2.NewTPMUAsymScheme(tpm2.TPMAlgECDSA,
				&tpm2.TPMSSigSchemeECDSA{HashAlg: tpm2.TPMAlgSHA256})}}),
		Unique: tpm2.NewTPMUPublicID(tpm2.TPMAlgECC, &tpm2.TPMSECCPoint{X: tpm2.TPM2BECCParameter{Buffer: label}}),
	}
}

func toDER(signed tpm2.TPMTSignature) ([]byte, error) {
	s, err := signed.Signature.ECDSA()
	if err != nil {
		return nil, err
	}
	return asn1.Marshal([]*big.Int{new(big.Int).SetBytes(s.SignatureR.Buffer),
		new(big.Int).SetBytes(s.SignatureS.Buffer)})
}
