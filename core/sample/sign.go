package sample

import (
	"crypto"
	"crypto/ecdsa"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Encode returns the exact bytes to sign. Errors are *reason.Error.
func (h *Header) Encode() ([]byte, error) {
	if err := h.check(); err != nil {
		return nil, err
	}
	m := &recordv1.SampleHeader{
		NetworkId: h.NetworkID[:], MeterId: h.MeterID, Counter: h.Counter,
		CapturedAtUnixNano: h.CapturedAtUnixNano, ClockSync: h.ClockSync,
		KnownHeight: h.KnownHeight, KnownBlock: h.KnownBlock[:],
		Channels: h.Channels, SamplesPerChannel: h.SamplesPerChannel,
		SampleRateMillihertz: h.SampleRateMillihertz, Encoding: h.Encoding,
		RawDigest: h.RawDigest[:], StatusFlags: h.StatusFlags,
	}
	if !h.Previous.IsZero() {
		m.Previous = h.Previous[:]
	}
	for i := range h.Evidence {
		e := &h.Evidence[i]
		m.Evidence = append(m.Evidence, &recordv1.Evidence{Digest: e.Digest[:], Size: e.Size, MediaType: e.MediaType})
	}
	b, err := wire.Encode(m)
	if err != nil {
		return nil, reason.New(reason.Malformed, "%v", err)
	}
	if len(b) > MaxHeaderBytes {
		return nil, reason.New(reason.TooLarge, "SampleHeader has %d bytes, the limit is %d", len(b), MaxHeaderBytes)
	}
	return b, nil
}

// Sign encodes and signs a header under the meter's key: Ed25519 or ECDSA P-256.
func Sign(signer crypto.Signer, h *Header) (*Sample, []byte, error) {
	b, err := h.Encode()
	if err != nil {
		return nil, nil, err
	}
	s := &Sample{Header: *h} // same result as Parse, because b is the encoding of h
	s.Evidence = append([]Evidence(nil), h.Evidence...)
	s.identify(b)
	kind, err := KindOf(signer.Public())
	if err != nil {
		return nil, nil, err
	}
	sig, err := signature.Sign(signer, kind, s.Signed())
	if err != nil {
		return nil, nil, err
	}
	return s, sig, nil
}

// KindOf returns the signature kind of a meter's or endorser's key (rule B3).
func KindOf(public crypto.PublicKey) (signature.Kind, error) {
	kind := signature.Ed25519ZIP215
	if _, ok := public.(*ecdsa.PublicKey); ok {
		kind = signature.P256
	}
	key, err := signature.KeyOf(kind, public)
	return key.Kind(), err
}
