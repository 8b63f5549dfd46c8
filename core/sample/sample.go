// Package sample encodes, parses and signs sample headers. A meter signs one header for each capture.
//
// Source: architecture, "What is on the ledger"; rules S2, S3 and B3; WELMEC 7.2 T1 to T4 as described in
// docs/welmec.md.
//
// Invariants:
//   - The signature covers PAE(PayloadType, header bytes), and the sample's identity is the digest of that PAE. A
//     header with two different signatures is therefore one sample.
//   - Previous is zero only in the first sample of a meter, so the samples of a meter form one chain.
package sample

import (
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// PayloadType is the media type under which a header is signed.
const PayloadType = "application/vnd.lacre.sample-header.v1+protobuf"

// The bounds of a header.
const (
	MaxHeaderBytes       = 2048
	MaxChannels          = 16
	MaxSamplesPerChannel = 128 << 10
	MaxEvidence          = 8
	MaxEvidenceBytes     = 64 << 20 // maximum size of a piece of evidence after encryption
	MaxMediaType         = 64       // maximum length of a media type, in bytes
)

// Header is a sample header; see lacre.record.v1.SampleHeader for each field.
type Header struct {
	NetworkID            digest.Digest
	MeterID              string
	Counter              uint64        // starts at the registration's first counter and increases by 1
	Previous             digest.Digest // digest of the previous sample; zero in the meter's first sample
	CapturedAtUnixNano   int64
	ClockSync            recordv1.ClockSync
	KnownHeight          uint64        // height of the newest certified block that the meter knows
	KnownBlock           digest.Digest // digest of that block's header record
	Channels             uint32
	SamplesPerChannel    uint32
	SampleRateMillihertz uint64
	Encoding             recordv1.Encoding
	RawDigest            digest.Digest // digest of the encoded raw vector
	Evidence             []Evidence    // objects that are stored outside the ledger
	StatusFlags          uint32
}

// Evidence identifies an object that is stored outside the ledger, such as a plate image. The object is encrypted to
// an authority's key.
type Evidence struct {
	Digest    digest.Digest // digest of the encrypted bytes, of kind digest.Evidence
	Size      uint64        // size of the encrypted data in bytes, 1 to MaxEvidenceBytes
	MediaType string        // media type of the content, such as "image/jpeg"
}

// Sample is a header with its exact bytes and its identity.
type Sample struct {
	Header
	Bytes  []byte        // the exact header bytes that were signed, without the PAE prefix
	Digest digest.Digest // the sample's identity
	signed []byte        // the PAE; Bytes is its suffix
}

// messages is a pool of scratch messages for decoding headers. Each is used by one Parse call at a time, and a
// Sample holds copies of its fields.
var messages = sync.Pool{New: func() any { return new(recordv1.SampleHeader) }}

// Parse decodes and checks a header's exact bytes. Errors are *reason.Error:
// TooLarge, NotCanonical or Malformed.
func Parse(b []byte) (*Sample, error) {
	m, _ := messages.Get().(*recordv1.SampleHeader) // the pool holds no other type
	defer messages.Put(m)
	if err := record.Borrow(b, MaxHeaderBytes, m); err != nil {
		return nil, err
	}
	s := &Sample{Header: Header{
		MeterID: m.GetMeterId(), Counter: m.GetCounter(),
		CapturedAtUnixNano: m.GetCapturedAtUnixNano(), ClockSync: m.GetClockSync(),
		KnownHeight: m.GetKnownHeight(), Channels: m.GetChannels(),
		SamplesPerChannel: m.GetSamplesPerChannel(), SampleRateMillihertz: m.GetSampleRateMillihertz(),
		Encoding: m.GetEncoding(), StatusFlags: m.GetStatusFlags(),
	}}
	var err error
	if s.NetworkID, err = record.Digest32("network_id", m.GetNetworkId()); err != nil {
		return nil, err
	}
	if s.KnownBlock, err = record.Digest32("known_block", m.GetKnownBlock()); err != nil {
		return nil, err
	}
	if s.RawDigest, err = record.Digest32("raw_digest", m.GetRawDigest()); err != nil {
		return nil, err
	}
	if len(m.GetPrevious()) > 0 {
		if s.Previous, err = record.Digest32("previous", m.GetPrevious()); err != nil {
			return nil, err
		}
		if s.Previous.IsZero() {
			return nil, reason.New(reason.Malformed, "previous is all zero; leave it out in the first sample")
		}
	}
	for _, e := range m.GetEvidence() {
		d, err := record.Digest32("evidence", e.GetDigest())
		if err != nil {
			return nil, err
		}
		s.Evidence = append(s.Evidence, Evidence{Digest: d, Size: e.GetSize(), MediaType: e.GetMediaType()})
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	s.identify(b)
	return s, nil
}

// identify sets the fields that derive from the header's exact bytes.
func (s *Sample) identify(b []byte) {
	s.signed = envelope.PAE(PayloadType, b)
	s.Bytes = s.signed[len(s.signed)-len(b):]
	s.Digest = digest.Of(digest.Sample, s.signed)
}

func (h *Header) check() error {
	if err := record.CheckID(h.MeterID); err != nil {
		return err
	}
	switch {
	case h.Counter == 0:
		return reason.New(reason.Malformed, "counter is 0; counters begin at 1")
	case h.CapturedAtUnixNano <= 0:
		return reason.New(reason.Malformed, "capture time %d ns is not after 1970", h.CapturedAtUnixNano)
	case h.ClockSync == recordv1.ClockSync_CLOCK_SYNC_UNSPECIFIED:
		return reason.New(reason.Malformed, "clock_sync is not given")
	case h.Channels == 0 || h.Channels > MaxChannels:
		return reason.New(reason.Malformed, "%d channels, want 1 to %d", h.Channels, MaxChannels)
	case h.SamplesPerChannel == 0 || h.SamplesPerChannel > MaxSamplesPerChannel:
		return reason.New(reason.Malformed, "%d samples per channel, want 1 to %d", h.SamplesPerChannel,
			MaxSamplesPerChannel)
	case h.SampleRateMillihertz == 0:
		return reason.New(reason.Malformed, "sample rate is 0")
	case h.Encoding == recordv1.Encoding_ENCODING_UNSPECIFIED:
		return reason.New(reason.Malformed, "encoding is not given")
	case len(h.Evidence) > MaxEvidence:
		return reason.New(reason.Malformed, "%d pieces of evidence, at most %d", len(h.Evidence), MaxEvidence)
	}
	for _, e := range h.Evidence {
		if e.Size == 0 || e.Size > MaxEvidenceBytes {
			return reason.New(reason.Malformed, "evidence %s of %d bytes, want 1 to %d", e.Digest.Short(), e.Size,
				MaxEvidenceBytes)
		}
		if !IsMediaType(e.MediaType) {
			return reason.New(reason.Malformed,
				"evidence %s has the media type %.80q, want a lower-case type/subtype of at most %d bytes", e.Digest.Short(),
				e.MediaType, MaxMediaType)
		}
	}
	return nil
}

// IsMediaType reports whether text is a lower-case type/subtype without parameters. Each side must have one or more
// characters from a-z, 0-9, '.', '+' and '-' (a subset of RFC 6838, section 4.2).
func IsMediaType(text string) bool {
	kind, subtype, found := strings.Cut(text, "/")
	word := func(s string) bool {
		return s != "" && !strings.ContainsFunc(s, func(c rune) bool {
			return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '.' && c != '+' && c != '-'
		})
	}
	return found && len(text) <= MaxMediaType && word(kind) && word(subtype)
}

// CheckSignatureForm checks that sig has the form of a meter's signature. Errors are *reason.Error: Unsigned or
// Malformed.
func CheckSignatureForm(sig []byte) error {
	switch len(sig) {
	case signature.Size:
		return nil
	case 0:
		return reason.New(reason.Unsigned, "the sample has no signature, want %d bytes", signature.Size)
	}
	return reason.New(reason.Malformed, "the meter's signature has %d bytes, want %d; "+
		"a P-256 signature is r and s, each padded to 32 bytes, and not DER", len(sig), signature.Size)
}

// Signed returns the message that the signature covers. The caller must not modify it.
func (s *Sample) Signed() []byte { return s.signed }

// DigestRaw returns the digest by which a header refers to an encoded raw vector.
func DigestRaw(vector []byte) digest.Digest { return digest.Of(digest.RawVector, vector) }
