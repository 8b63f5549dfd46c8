// Package claim defines the claims that endorsers sign. A claim states the result of the approved module on one
// sample. One signature covers a batch of claims.
//
// Source: architecture, "What is on the ledger"; RFC 6962 section 2.1 for the root.
//
// Invariants:
//   - A claim's result is the module's output, byte for byte (module ABI).
//   - An endorsement covers the network, the algorithm, and the number and RFC 6962 root of the batch's claims. A
//     claim's index therefore proves its position in the batch.
package claim

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// EndorsementType is the payload type under which a batch of claims is signed.
const EndorsementType = "application/vnd.lacre.endorsement.v1"

// ProfileVersion is the sandbox profile that this version of the record format supports: lacre/1.
const ProfileVersion = 1

// MaxBytes bounds a claim; a result has at most 64 values.
const MaxBytes = 1024

// Claim is an endorser's assertion of the approved module's result on one sample.
type Claim struct {
	NetworkID      digest.Digest
	Sample         digest.Digest
	Algorithm      digest.Digest // plain SHA-256 of the module
	Registration   digest.Digest // digest of the statement that set the parameters
	ProfileVersion uint32
	FuelLimit      uint64
	FuelUsed       uint64
	Input          digest.Digest // digest of the module's exact input bytes
	Result         []byte        // the module's exact output bytes
}

// messages is a pool of scratch messages for decoding claims. Each is used by one Parse call at a time, and a Claim
// holds copies of its fields.
var messages = sync.Pool{New: func() any { return new(recordv1.Claim) }}

// Parse decodes and checks a claim's exact bytes. Errors are *reason.Error.
func Parse(b []byte) (*Claim, error) {
	m, _ := messages.Get().(*recordv1.Claim) // the pool holds no other type
	defer messages.Put(m)
	if err := record.Borrow(b, MaxBytes, m); err != nil {
		return nil, err
	}
	c := &Claim{
		ProfileVersion: m.GetProfileVersion(), FuelLimit: m.GetFuelLimit(),
		FuelUsed: m.GetFuelUsed(), Result: bytes.Clone(m.GetResult()),
	}
	for _, f := range []struct {
		name string
		from []byte
		to   *digest.Digest
	}{
		{"network_id", m.GetNetworkId(), &c.NetworkID}, {"sample", m.GetSample(), &c.Sample},
		{"algorithm", m.GetAlgorithm(), &c.Algorithm}, {"registration", m.GetRegistration(), &c.Registration},
		{"input", m.GetInput(), &c.Input},
	} {
		d, err := record.Digest32(f.name, f.from)
		if err != nil {
			return nil, err
		}
		*f.to = d
	}
	if c.FuelUsed > c.FuelLimit {
		return nil, reason.New(reason.Malformed, "fuel used %d exceeds the limit %d", c.FuelUsed, c.FuelLimit)
	}
	if err := checkResult(c.Result); err != nil {
		return nil, err
	}
	return c, nil
}

// Hash returns the claim's RFC 6962 leaf hash.
func Hash(claim []byte) digest.Digest { return tlog.LeafHash(claim) }

// EndorsementMessage returns the message that an endorser signs for a batch, given the claims' leaf hashes in
// order.
func EndorsementMessage(network, algorithm digest.Digest, claims []digest.Digest) []byte {
	root := tlog.RootOf(claims)
	body := make([]byte, 0, 3*digest.Size+8)
	body = append(body, network[:]...)
	body = append(body, algorithm[:]...)
	body = binary.BigEndian.AppendUint64(body, uint64(len(claims)))
	body = append(body, root[:]...)
	return envelope.PAE(EndorsementType, body)
}
