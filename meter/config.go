package meter

import (
	"cmp"
	"crypto"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Config identifies a meter and its gateways. Fields without a default are required. The meter ID, channels, sample
// rate and key must match the meter's registration, or the ledger refuses its samples.
type Config struct {
	NetworkID            digest.Digest // digest of the genesis configuration
	MeterID              string        // see record.CheckID
	Channels             uint32        // 1 to sample.MaxChannels
	SampleRateMillihertz uint64        // sample rate of each channel
	// Signer signs with an Ed25519 or ECDSA P-256 key, which may be in a secure element. The meter never calls it
	// concurrently.
	Signer crypto.Signer

	// Endpoints lists the host:port addresses of ingest gateways. After a failure the meter tries the next one in
	// order, followed by the gateways that it has learnt about from them.
	Endpoints []string
	// TLS holds the meter's TLS key and determines how gateways are authenticated; see the function TLS. The meter
	// uses a copy.
	TLS   *tls.Config
	Trust *trust.Bundle // pinned trust bundle, used to verify receipts and block headers

	Dir      string // the outbox directory; created if needed, and locked while open
	MaxBytes int64  // size limit for pending samples; default 256 MiB
	// MaxReceipts limits the stored receipts. The meter deletes those with the lowest counters, but never before
	// OnReceipt and any running call of Wait have returned. It also keeps the receipts of blocks that it knows a
	// recovery to have abandoned. The default, 0, keeps all receipts.
	MaxReceipts int

	// EvidenceKey is the X25519 key of the authority that may read evidence, as given in the network's
	// configuration. It is nil for a meter that collects no evidence.
	EvidenceKey      []byte
	MaxEvidenceBytes int64 // size limit for pending sealed evidence; default 1 GiB

	// FirstCounter and Previous start the chain in a new Dir. They default to 1 and the zero digest, which are
	// correct for the meter's very first sample. A meter that moves to a new directory can set them to continue where
	// the old one ended. If they are not set, the meter continues from its position on the ledger as soon as a
	// gateway reports that position. Both fields are ignored if Dir holds a chain or the ledger has later samples.
	FirstCounter uint64
	Previous     digest.Digest

	// KnownBlock lets a new meter record before it has ever reached a gateway. It is optional. Without it, Record
	// waits for the first block.
	KnownBlock KnownBlock

	// MaxInFlight limits the number of samples awaiting an answer. The default is 256. At most 8 MiB of samples (or a
	// single larger sample) are in flight. The limit is lower while a gateway is overloaded (see Window).
	MaxInFlight int

	// Heartbeat is how long the meter may be idle before it signs a heartbeat. It must be at least 10 s, the
	// ledger's minimum interval, or negative to disable heartbeats. By default the first is sent after 60 s, and
	// further ones every 3 minutes.
	//
	// A heartbeat closes a bill of separate deliveries. A meter that is billed in that way must therefore call
	// Meter.HoldHeartbeats for each delivery.
	Heartbeat time.Duration

	// ClockSync returns the current state of the meter's clock; HostClock is one implementation. It is called for
	// each heartbeat and for each capture that does not set Capture.ClockSync. If it is nil, heartbeats report
	// NOT_SYNCHRONISED and every capture must set Capture.ClockSync. It must return quickly, and may be called
	// concurrently.
	ClockSync func() recordv1.ClockSync

	// Tracer, if set, records a span for each sample from sending to answer. Gateways, endorsers and replicas
	// continue the trace. It must be safe for concurrent use.
	Tracer trace.Tracer

	// OnReceipt is called for each receipt once it is stored. OnAlarm is called for events that an operator should
	// know about. Both functions may be called concurrently, must return quickly, and must not call Close.
	OnReceipt func(Receipt)
	OnAlarm   func(Alarm)
}

const (
	defaultHeartbeat   = time.Minute
	defaultBeatEvery   = 3 // number of heartbeat intervals between heartbeats while a meter stays idle
	leastHeartbeat     = 10 * time.Second
	defaultMaxBytes    = 256 << 20
	defaultMaxInFlight = 256
	defaultMaxEvidence = 1 << 30
	maxInFlightBytes   = 8 << 20
)

var errNoSigner = errors.New("the Signer is missing: use a secure element's signer, tpm.Load, or restore the " +
	"meter's " + KeyFile)

// withDefaults fills in defaults and validates the configuration, reporting all faults at once.
func (c Config) withDefaults() (Config, error) {
	var faults []error
	fault := func(bad bool, format string, args ...any) {
		if bad {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	c.MaxBytes = cmp.Or(c.MaxBytes, defaultMaxBytes)
	c.MaxEvidenceBytes = cmp.Or(c.MaxEvidenceBytes, defaultMaxEvidence)
	c.MaxInFlight = cmp.Or(c.MaxInFlight, defaultMaxInFlight)
	c.Heartbeat = cmp.Or(c.Heartbeat, defaultHeartbeat)
	fault(c.Heartbeat > 0 && c.Heartbeat < leastHeartbeat, "Heartbeat is %v, want at least %v", c.Heartbeat,
		leastHeartbeat)
	c.FirstCounter = cmp.Or(c.FirstCounter, 1)
	fault(c.NetworkID.IsZero(), "NetworkID is missing")
	if err := record.CheckID(c.MeterID); err != nil {
		faults = append(faults, fmt.Errorf("MeterID: %w", err))
	}
	fault(c.Channels == 0 || c.Channels > sample.MaxChannels, "Channels is %d, want 1 to %d", c.Channels,
		sample.MaxChannels)
	fault(c.SampleRateMillihertz == 0, "SampleRateMillihertz is 0")
	fault(len(c.Endpoints) == 0, "Endpoints is empty")
	fault(c.TLS == nil, "TLS is missing; gateways accept only TLS")
	fault(c.Dir == "", "Dir is missing")
	fault(c.MaxBytes < 0, "MaxBytes is %d", c.MaxBytes)
	fault(c.MaxReceipts < 0, "MaxReceipts is %d, want 0 to keep all receipts, or a positive limit", c.MaxReceipts)
	fault(c.MaxEvidenceBytes < 0, "MaxEvidenceBytes is %d", c.MaxEvidenceBytes)
	if len(c.EvidenceKey) > 0 {
		if err := evidence.CheckKey(c.EvidenceKey); err != nil {
			faults = append(faults, fmt.Errorf("EvidenceKey: %w", err))
		}
	}
	fault(c.MaxInFlight < 0, "MaxInFlight is %d", c.MaxInFlight)
	fault(c.FirstCounter > 1 && c.Previous.IsZero(),
		"FirstCounter is %d, but Previous is missing; only a meter's first sample has no previous one", c.FirstCounter)
	if c.Signer == nil {
		faults = append(faults, errNoSigner)
	} else if err := checkSigner(c.Signer); err != nil {
		faults = append(faults, fmt.Errorf("the Signer: %w", err))
	}
	if c.Trust == nil {
		faults = append(faults, errors.New("the Trust bundle is missing"))
	} else if err := tlog.CheckOrigin(c.Trust.Origin(), c.NetworkID); err != nil {
		faults = append(faults, fmt.Errorf("trust bundle and NetworkID: %w", err))
	}
	if len(faults) > 0 {
		return c, fmt.Errorf("meter configuration: %w", errors.Join(faults...))
	}
	return c, nil
}

// checkSigner rejects a key that could not be registered (rule B3).
func checkSigner(signer crypto.Signer) error {
	key, err := verifierKey(signer)
	if err != nil {
		return err
	}
	return signature.CheckKey(key)
}

// timing holds all of the sender's delays. Tests shorten them.
type timing struct {
	reconnect backoff // delay between sessions
	// delay before resending a sample after a pending answer, a failed write, or a transient refusal that gives no
	// delay
	retry         backoff
	maxRetryAfter time.Duration // cap on the retry delay that a gateway can request
	answer        time.Duration // a session ends after this long without an answer
	progress      time.Duration // a session also ends after this long without a receipt while samples are pending
	probe         time.Duration // silence after which a gateway that owes an answer is probed
	probeLimit    time.Duration // a gateway is dropped if the probe stalls this long (longer on a slow link)
	watch         time.Duration // how often the four limits above are checked
	head          time.Duration // interval between two GetHead calls
	idleHead      time.Duration // added to the head interval while the meter records nothing
	keepHeads     time.Duration // minimum interval between two writes of the known blocks
	start         time.Duration // how long after Open the first capture waits for a gateway to report the time
}

var ordinary = timing{
	reconnect:     backoff{first: 100 * time.Millisecond, most: 30 * time.Second},
	retry:         backoff{first: 250 * time.Millisecond, most: 30 * time.Second},
	maxRetryAfter: 5 * time.Minute,
	answer:        30 * time.Second,
	progress:      time.Minute,
	probe:         750 * time.Millisecond,
	probeLimit:    3 * time.Second,
	watch:         250 * time.Millisecond,
	idleHead:      9 * time.Minute,
	head:          5 * time.Second,
	keepHeads:     time.Minute,
	start:         3 * time.Second,
}
