package attestation

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"

	"github.com/google/go-tpm/tpm2"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/meter/enrolment"
)

var (
	oidAlternativeName = asn1.ObjectIdentifier{2, 5, 29, 17}
	oidTPMManufacturer = asn1.ObjectIdentifier{2, 23, 133, 2, 1}
)

// acceptEndorsement requires a certificate whose alternative name is a TPM, and marks that extension as handled. The
// holder of any other key that the maker certified could decrypt a challenge outside a TPM.
func acceptEndorsement(leaf *x509.Certificate) error {
	const directoryName = 4
	for _, extension := range leaf.Extensions {
		var names []asn1.RawValue
		if _, err := asn1.Unmarshal(extension.Value, &names); err != nil || !extension.Id.Equal(oidAlternativeName) {
			continue
		}
		for _, name := range names {
			var parts pkix.RDNSequence
			if _, err := asn1.Unmarshal(name.Bytes, &parts); err == nil && name.Tag == directoryName &&
				slices.ContainsFunc(slices.Concat(parts...), isManufacturer) {
				leaf.UnhandledCriticalExtensions = slices.DeleteFunc(leaf.UnhandledCriticalExtensions,
					oidAlternativeName.Equal)
				return nil
			}
		}
	}
	return errors.New("the chip's certificate is not that of a TPM's endorsement key")
}

func isManufacturer(a pkix.AttributeTypeAndValue) bool { return a.Type.Equal(oidTPMManufacturer) }

// checkTPM checks what the attestation key has signed. Only an answered challenge shows that this key is in a TPM.
func checkTPM(f *enrolment.File, key signature.Key) error {
	attester, err := fixedKey(f.TPM.AttestationKey, true)
	if err != nil {
		return fmt.Errorf("the attestation key: %w", err)
	}
	described, err := fixedKey(f.TPM.Key, false)
	if err != nil {
		return fmt.Errorf("the meter's key: %w", err)
	}
	info, err := open(f.TPM.Certify, attester, f.Nonce())
	if err != nil {
		return fmt.Errorf("the key's certification: %w", err)
	}
	certified, err := info.Attested.Certify()
	if err != nil || !bytes.Equal(certified.Name.Buffer, nameOf(f.TPM.Key)) || described.ID() != key.ID() {
		return errors.New("the TPM did not certify the meter's key")
	}
	if info, err = open(f.TPM.Quote, attester, f.Nonce()); err != nil {
		return fmt.Errorf("the boot state: %w", err)
	}
	var values []byte
	for _, value := range f.TPM.PCRs {
		values = append(values, value[:]...)
	}
	selected := tpm2.TPMLPCRSelection{PCRSelections: []tpm2.TPMSPCRSelection{
		{Hash: tpm2.TPMAlgSHA256, PCRSelect: []byte{0xff, 0xff, 0}}}}
	quoted, err := info.Attested.Quote()
	if err != nil || !bytes.Equal(tpm2.Marshal(quoted.PCRSelect), tpm2.Marshal(selected)) ||
		len(f.TPM.PCRs) != enrolment.PCRs || !bytes.Equal(quoted.PCRDigest.Buffer, digest.Plain(values).Bytes()) {
		return errors.New("the TPM did not report these values for PCRs 0 to 15")
	}
	return nil
}

// fixedKey decodes the TPMT_PUBLIC of a P-256 signing key that was generated in its TPM and cannot leave it.
func fixedKey(area []byte, restricted bool) (key signature.Key, _ error) {
	p, err := tpm2.Unmarshal[tpm2.TPMTPublic](area)
	if err != nil || p.Type != tpm2.TPMAlgECC || p.NameAlg != tpm2.TPMAlgSHA256 {
		return key, errors.New("it is not a TPM's elliptic-curve key with a SHA-256 name")
	}
	switch a := p.ObjectAttributes; {
	case !a.FixedTPM || !a.FixedParent:
		return key, errors.New("it can be copied out of the TPM")
	case !a.SensitiveDataOrigin:
		return key, errors.New("it was not generated in the TPM")
	case !a.SignEncrypt || a.Decrypt:
		return key, errors.New("it is not for signing only")
	case restricted && !a.Restricted:
		return key, errors.New("it is not restricted, so it can sign false attestations")
	}
	public, err := tpm2.Pub(*p)
	if err != nil {
		return key, err
	}
	return signature.KeyOf(signature.P256, public)
}

// nameOf returns the name by which a TPM identifies a key that fixedKey accepts.
func nameOf(area []byte) []byte {
	return append([]byte{0, byte(tpm2.TPMAlgSHA256)}, digest.Plain(area).Bytes()...)
}

// open verifies and decodes an attestation.
func open(a enrolment.Attested, attester signature.Key, nonce []byte) (*tpm2.TPMSAttest, error) {
	if len(a.Signature) != signature.Size {
		return nil, fmt.Errorf("its signature has %d bytes, want r and s of 32 bytes each, not DER", len(a.Signature))
	}
	if !signature.Verify(signature.P256, attester, a.Info, a.Signature) {
		return nil, errors.New("the attestation key did not sign it" + signature.Hint(signature.P256, a.Signature))
	}
	info, err := tpm2.Unmarshal[tpm2.TPMSAttest](a.Info)
	if err != nil || info.Magic != tpm2.TPMGeneratedValue { // a restricted key signs any data without this prefix
		return nil, errors.New("a TPM did not produce it")
	}
	if !bytes.Equal(info.ExtraData.Buffer, nonce) {
		return nil, errors.New("it was made for another enrolment")
	}
	return info, nil
}
