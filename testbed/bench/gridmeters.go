package bench

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/algorithms/interval/sim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/vector"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// samplesPerDay is the number of samples of 24 quarter hours in a day.
const samplesPerDay = 4

// households are the meters of a smart-grid run, numbered from 0. Their keys and their consumption derive from the
// seed, so each takes 64 bytes of memory. Calls for different meters may be concurrent.
type households struct {
	seed        uint64
	network     digest.Digest
	firstDirect int       // this meter and all later ones have a TLS key
	began       time.Time // when the run began
	day         time.Time // the beginning of the day that the meters deliver
	chains      []householdChain
	rawBytes    atomic.Int64 // total size of the raw vectors so far
}

type householdChain struct {
	public [ed25519.PublicKeySize]byte // kept because deriving it costs as much as a signature
	newest digest.Digest               // the meter's newest sample
}

func newHouseholds(o GridOptions, network digest.Digest) *households {
	now := time.Now()
	return &households{seed: o.Seed, network: network, firstDirect: o.Households - o.Direct, began: now,
		day: now.UTC().Truncate(24*time.Hour).AddDate(0, 0, -1), chains: make([]householdChain, o.Households)}
}

func householdID(i int) string { return fmt.Sprintf("grid-%08d", i+1) }

func (h *households) secret(purpose string, i int) []byte {
	secret := sha256.Sum256(fmt.Appendf(nil, "lacre bench grid %d %s %d", h.seed, purpose, i))
	return secret[:]
}

// derive returns the key with a given purpose and number.
func (h *households) derive(purpose string, i int) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(h.secret(purpose, i))
}

// identity returns a meter's TLS identity.
func (h *households) identity(i int) (*identity.Node, error) {
	return identity.NewNode(h.derive("meter TLS", i))
}

// install derives a meter's keys and returns the contents of its registration. It must be called before sign.
func (h *households) install(i int, of *instrument.Instrument) (statement.Meter, error) {
	key, id := h.derive("meter", i), householdID(i)
	copy(h.chains[i].public[:], key[ed25519.SeedSize:])
	m := statement.Meter{
		ID: id, Public: key.Public(), Model: of.Model, TypeApproval: devnet.SimulatedNone, Seal: "seal of " + id,
		Site:   &recordv1.Site{Name: fmt.Sprintf("%s %d", of.Site, i+1)},
		Module: of.Current().Digest, Channels: interval.Channels, SampleRateMillihertz: interval.RateMillihertz,
		Parameters: interval.TypicalParameters(),
		Verification: &recordv1.Verification{Certificate: devnet.SimulatedCertificate,
			ValidFromUnixNano: h.day.UnixNano(), ValidUntilUnixNano: h.day.AddDate(1, 0, 0).UnixNano()},
	}
	if i >= h.firstDirect {
		tls, err := h.identity(i)
		if err != nil {
			return m, err
		}
		m.TLS = tls.SPKI()
	}
	return m, nil
}

// series returns the first n samples of a meter's day. Its mean load is between 100 and 1,000 W.
func (h *households) series(i, n int) []interval.Sample {
	rng := instrument.NewRand(h.seed, uint64(i))
	watts := 100 + 900*rng.Float64()
	m, series := sim.New(interval.TypicalParameters(), h.day, rng), make([]interval.Sample, n)
	for part := range series {
		series[part] = m.Sample(interval.MaxIntervals, watts, rng)
	}
	return series
}

// counted returns the energy that a meter counted in the day, by direction. With the typical parameters, a count is
// one milliwatt-hour.
func (h *households) counted(i int) (milliwattHours [2]int64) {
	for _, s := range h.series(i, samplesPerDay) {
		for _, c := range s.Intervals {
			milliwattHours[interval.Import] += int64(c.Energy[interval.Import])
			milliwattHours[interval.Export] += int64(c.Energy[interval.Export])
		}
	}
	return milliwattHours
}

// sign signs a part of a meter's day, numbered from 0. The parts must be signed in order. The times of the intervals
// are in the raw vector. The capture time is when the meter closes the sample, which is now, so rule S2 holds on a
// network that is younger than the intervals.
func (h *households) sign(i, part int, known meter.KnownBlock) (*shot, error) {
	channels := h.series(i, part+1)[part].Channels()
	raw, err := vector.Encode(recordv1.Encoding_ENCODING_RICE, channels)
	if err != nil {
		return nil, err
	}
	chain := &h.chains[i]
	header := &sample.Header{
		NetworkID: h.network, MeterID: householdID(i), Counter: uint64(part) + 1, Previous: chain.newest,
		CapturedAtUnixNano: h.began.Add(time.Since(h.began)).UnixNano(), // never decreases
		ClockSync:          recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED, KnownHeight: known.Height, KnownBlock: known.Header,
		Channels: interval.Channels, SamplesPerChannel: uint32(len(channels[0])),
		SampleRateMillihertz: interval.RateMillihertz, Encoding: recordv1.Encoding_ENCODING_RICE,
		RawDigest: sample.DigestRaw(raw),
	}
	private := ed25519.PrivateKey(slices.Concat(h.secret("meter", i), chain.public[:]))
	signed, signature, err := sample.Sign(private, header)
	if err != nil {
		return nil, err
	}
	chain.newest = signed.Digest
	h.rawBytes.Add(int64(len(raw)))
	return &shot{meter: header.MeterID, counter: header.Counter, id: signed.Digest,
		request: &ingestv1.SubmitRequest{Header: signed.Bytes, Signature: signature, RawVector: raw}}, nil
}
