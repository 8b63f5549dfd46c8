package tpm

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/google/go-tpm/tpm2"

	"github.com/lacre-metrology/lacre/internal/formats/chipcert"
	"github.com/lacre-metrology/lacre/meter/enrolment"
)

// The NV indices of the EK Credential Profile.
const (
	rsa2048Index    tpm2.TPMHandle = 0x01c00002
	p256Index       tpm2.TPMHandle = 0x01c0000a
	firstChainIndex tpm2.TPMHandle = 0x01c00100
	lastChainIndex  tpm2.TPMHandle = 0x01c001ff
)

// completeChain adds the TPM's certificates to f.Chain, and returns the certificate of the endorsement key.
func (c *connection) completeChain(f *enrolment.File) (*x509.Certificate, error) {
	endorsement, err := c.beginChain(f)
	if err != nil {
		return nil, err
	}
	intermediates, err := c.intermediates()
	if err != nil {
		return nil, fmt.Errorf("read its intermediate certificates: %w", err)
	}
	f.Chain = slices.Clone(f.Chain) // the caller may share it between files
	for _, certificate := range intermediates {
		if !slices.ContainsFunc(f.Chain, func(der []byte) bool { return bytes.Equal(der, certificate.Raw) }) {
			f.Chain = append(f.Chain, certificate.Raw)
		}
	}
	return endorsement, nil
}

// beginChain makes f.Chain begin with the certificate of the endorsement key, and returns that certificate.
func (c *connection) beginChain(f *enrolment.File) (*x509.Certificate, error) {
	if len(f.Chain) > 0 {
		if first, err := chipcert.Parse(f.Chain[0]); err != nil || !first.IsCA {
			return first, err
		}
	}
	stored, readErr := c.read(rsa2048Index)
	if readErr != nil {
		stored, readErr = c.read(p256Index)
	}
	certificates, parseErr := chipcert.ParseAll(stored) // anything may follow the first
	if len(certificates) == 0 {
		return nil, fmt.Errorf("it stores no RSA-2048 or P-256 endorsement certificate; get one from its maker, "+
			"and put it first in the chain: %w", cmp.Or(readErr, parseErr, errors.New("the index is empty")))
	}
	f.Chain = slices.Concat([][]byte{certificates[0].Raw}, f.Chain)
	return certificates[0], nil
}

// intermediates returns the certificates in the indices for chains. A certificate can continue in the next index.
//
// Protected indices and other formats are not errors, because the caller may have supplied the chain. The examiner
// refuses a chain that remains incomplete.
func (c *connection) intermediates() ([]*x509.Certificate, error) {
	indices, err := c.chainIndices()
	if err != nil {
		return nil, err
	}
	var stored []byte
	for _, index := range indices {
		part, err := c.read(index)
		var refusal tpm2.TPMRC
		if err != nil && !errors.As(err, &refusal) {
			return nil, err
		}
		stored = append(stored, part...)
	}
	certificates, _ := chipcert.ParseAll(stored)
	return certificates, nil
}

// chainIndices returns the indices for chains that exist, in ascending order.
func (c *connection) chainIndices() ([]tpm2.TPMHandle, error) {
	var indices []tpm2.TPMHandle
	next := firstChainIndex
	for {
		listed, err := tpm2.GetCapability{Capability: tpm2.TPMCapHandles, Property: uint32(next),
			PropertyCount: 1}.Execute(c)
		if err != nil {
			return nil, err
		}
		found, err := listed.CapabilityData.Data.Handles()
		if err != nil {
			return nil, err
		}
		if len(found.Handle) == 0 || found.Handle[0] < next || found.Handle[0] > lastChainIndex {
			return indices, nil
		}
		indices = append(indices, found.Handle[0])
		next = found.Handle[0] + 1
	}
}

// read returns the contents of an index in the TPM's permanent memory.
func (c *connection) read(index tpm2.TPMHandle) (data []byte, _ error) {
	found, err := tpm2.NVReadPublic{NVIndex: index}.Execute(c)
	if err != nil {
		return nil, err
	}
	public, err := found.NVPublic.Contents()
	if err != nil {
		return nil, err
	}
	const stepBytes = 512
	handle, size := tpm2.NamedHandle{Handle: index, Name: found.NVName}, int(public.DataSize)
	authoriser := handle
	// A wrong password for an index without NoDA would count towards the TPM's lockout.
	if access := public.Attributes; access.OwnerRead && (!access.AuthRead || !access.NoDA) {
		authoriser = tpm2.NamedHandle{Handle: tpm2.TPMRHOwner, Name: tpm2.HandleName(tpm2.TPMRHOwner)}
	}
	for at := 0; at < size; at += stepBytes {
		part, err := tpm2.NVRead{AuthHandle: authoriser, NVIndex: handle, Offset: uint16(at),
			Size: uint16(min(stepBytes, size-at))}.Execute(c)
		if err != nil {
			return nil, err
		}
		data = append(data, part.Data.Buffer...)
	}
	return data, nil
}
