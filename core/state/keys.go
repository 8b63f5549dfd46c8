package state

import (
	"encoding/hex"

	"github.com/lacre-metrology/lacre/core/digest"
)

// The prefixes of state keys. An id contains no '/', zero byte or upper-case letter, so keys of different kinds never
// collide. A scan of PrefixMeter, PrefixAlgorithm or PrefixNode lists the entries in order of id. The comment on each
// prefix gives the rest of the key, an arrow, and the value.
const (
	KeyConfig       = "config"  // lacre.state.v1.Config
	KeyNetwork      = "network" // the network id, 32 bytes
	PrefixNode      = "n/"      // id -> lacre.state.v1.Node
	PrefixAlgorithm = "a/"      // hexadecimal digest -> lacre.state.v1.Algorithm
	PrefixMeter     = "m/"      // id -> lacre.state.v1.Meter
	PrefixChain     = "k/"      // meter id -> lacre.state.v1.MeterChain
	PrefixPage      = "p/"      // meter id, 0, page number in 8 bytes -> lacre.state.v1.CounterPage
	PrefixSet       = "s/"      // digest of an endorsement set, 32 bytes -> its index, 8 bytes
	PrefixSignedBy  = "y/"      // digest of a public key, 32 bytes -> the owning subject; see also StationKeyRange
	PrefixTLS       = "x/"      // SPKI digest, 32 bytes -> the subject that owns the TLS key
	PrefixEquivocal = "e/"      // meter id, 0, counter in 8 bytes -> the event's index, 8 bytes
	PrefixEvidence  = "v/"      // hexadecimal digest -> lacre.state.v1.ErasedEvidence, the erasure orders
	PrefixGivenUp   = "g/"      // meter id, 0, first counter of a gap given up -> its last; since record version 5
	PrefixOwner     = "o/"      // evidence key, 32 bytes -> the organisation that owns or owned it
	PrefixReport    = "r/"      // digest of an event report, 32 bytes -> its index, 8 bytes
	PrefixTable     = "t/"      // id -> lacre.state.v1.Table
	PrefixPulse     = "h/"      // meter id -> lacre.state.v1.MeterPulse
	PrefixCanary    = "c/"      // id -> lacre.state.v1.Canary
	KeyExpiry       = "expiry"  // lacre.state.v1.RawExpiry: the newest decision
	PrefixExpiry    = "b/"      // 0, sequence number in 8 bytes -> lacre.state.v1.RawExpiry, one for each decision
	PrefixDoubt     = "d/"      // the subject in doubt -> lacre.state.v1.Doubts
	PrefixBodyKey   = "w/"      // id of a notified body's key -> id of the body that owns or owned the key
	PrefixEvent     = "l/"      // index of a security event, 8 bytes -> its leaf hash; since record version 5
	PrefixTree      = "z/"      // the nodes of the register's tree, not covered by any header; since record version 5

	// The following exist since record version 6.
	PrefixAssignment = "q/"    // a subject, "body/ID" or "unassigned" -> lacre.state.v1.Assignment
	keyOversight     = "q/all" // lacre.state.v1.Oversight
	PrefixReserved   = "u/"    // id of a table that a meter named before it existed -> lacre.state.v1.Assignment
)

// NodeKey returns the state key of a node.
func NodeKey(id string) string { return PrefixNode + id }

// AlgorithmKey returns the state key of an approved module.
func AlgorithmKey(module digest.Digest) string {
	return PrefixAlgorithm + hex.EncodeToString(module[:])
}

// EvidenceKey returns the state key of an erased piece of evidence.
func EvidenceKey(piece digest.Digest) string {
	return PrefixEvidence + hex.EncodeToString(piece[:])
}

// MeterKey returns the state key of a meter.
func MeterKey(id string) string { return PrefixMeter + id }

// TableKey returns the state key of a national table.
func TableKey(id string) string { return PrefixTable + id }

// CanaryKey returns the state key of a notified body's canary test.
func CanaryKey(id string) string { return PrefixCanary + id }

// DoubtKey returns the state key of the doubts about a subject.
func DoubtKey(about string) string { return PrefixDoubt + about }

// EventKey returns the state key of the security event at an index of the log.
func EventKey(index uint64) string { return PrefixEvent + string(encodeIndex(index)) }

// PulseKey returns the state key of a meter's newest heartbeat.
func PulseKey(id string) string { return PrefixPulse + id }

// ChainKey returns the state key of a meter's counters.
func ChainKey(id string) string { return PrefixChain + id }
