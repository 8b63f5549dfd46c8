// Package meter is the SDK for sensor units. It signs raw vectors, stores them in a durable outbox, sends them to
// ingest gateways, and releases each sample only when its receipt verifies. A registered meter sends a capture like
// this, with the error checks left out:
//
//	gateway := meter.Gateway{Address: "gateway.example:7421", Keys: []string{pinnedKey}}
//	config, err := meter.LoadCurrent(ctx, "/var/lib/meter", "/etc/lacre/trust", nil, gateway)
//	m, err := meter.Open(ctx, config)
//	defer m.Close()
//	err = m.AwaitBlock(ctx)
//	ticket, err := m.Record(ctx, meter.Capture{Channels: channels, CapturedAt: time.Now()}) // signed and on disk
//	receipt, err := m.Wait(ctx, ticket)                                                     // certified and verified
//
// Source: architecture, "The life of a measurement"; rules S2, S3, B3 and N2; WELMEC 7.2 T1 to T8, L7 and L8
// as described in docs/welmec.md.
//
// Invariants:
//
//   - Record returns after the signed sample is written and fsynced. Only then is its counter used. A crash and
//     restart neither skips nor repeats a counter.
//   - A sample leaves the outbox only when its receipt verifies under the pinned trust bundle, or when it moves to
//     the refused store, which keeps it. Replaced signers cannot certify a sample that names a block after their
//     retirement, if the meter verified that block itself (retired.go).
//   - Gateways are not trusted: they can only delay, drop or refuse. A sample never names a block on a gateway's
//     claim alone. The block's header record is first verified under the trust bundle.
//   - Nothing is overwritten. A full outbox or disk refuses new captures and raises an alarm. Reserved space lets
//     the meter store receipts and release their samples even then.
//   - A damaged file is set aside. If the newest link of the chain is lost with it, the meter sends its intact samples
//     and signs nothing, until the ledger shows that link.
//   - A capture whose time is certainly wrong is refused before it is signed (time.go). Nothing is sent until a
//     gateway has reported the meter's position on the ledger (place.go). So neither a bad clock nor an outdated
//     directory permanently disables a meter.
package meter

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/vector"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// Errors that callers can test for, besides *reason.Error and *RefusedError.
var (
	// ErrOutboxFull means that the sample was not stored, because Config.MaxBytes is reached or the disk is full.
	// Nothing was overwritten.
	ErrOutboxFull = outbox.ErrFull
	// ErrDamaged means that stored bytes differ from what was written. Either a file was set aside, or the meter
	// cannot continue its chain.
	ErrDamaged = outbox.ErrDamaged
	// ErrLocked means that the directory is already open.
	ErrLocked = outbox.ErrLocked
	// ErrClosed means that the meter was closed.
	ErrClosed = errors.New("meter is closed")
	// ErrHeartbeatsHeld means that no heartbeat was signed, because Meter.HoldHeartbeats is in effect.
	ErrHeartbeatsHeld = errors.New("heartbeats are held during a capture; send one after the capture is recorded")
	// ErrNoKnownBlock means that a new meter has never reached a gateway, so it has no block to name as a lower
	// bound on a sample's time.
	ErrNoKnownBlock = errors.New("no certified block is known yet")
	// ErrUnknownTicket means that the sample is not in the queue, the receipts or the refused store.
	ErrUnknownTicket = errors.New("sample is not known to this outbox")
)

// Meter is one sensor unit. It is safe for concurrent use; captures are chained
// in the order in which Record takes them.
type Meter struct {
	config   Config
	dir      *outbox.Dir
	box      *outbox.Outbox
	verifier *verifier
	known    *known
	network  *network
	schedule *schedule
	sender   *sender
	counts   counts
	obstacle obstacle
	pieces   *pieces
	awaited  awaited
	time     *ledgerTime
	holds    atomic.Int64       // the number of calls of HoldHeartbeats that are not released yet
	renewed  sync.Map           // maps a sample's digest to the Ticket of its re-signed capture
	starting context.Context    // done once the first capture no longer needs to wait for a gateway
	started  context.CancelFunc // cancels the starting context

	recording sync.Mutex // serialises captures; guards the fields below, except stop and stopped
	closed    bool
	asked     bool        // a gateway reported the position, and the outbox continues after it
	warned    bool        // see warn
	newest    outbox.Head // the newest link on the ledger, as last proved by a gateway
	raised    []Alarm     // delivered by unlockAndAlarm, because OnAlarm may call the meter
	stop      context.CancelFunc
	stopped   sync.WaitGroup // waits for the sender's goroutines
}

// Open opens the outbox, recovers the counter and chain from it, and starts sending its samples. Sending stops when
// ctx ends or Close is called. Recording stops only on Close. Each damaged file that Open finds raises an alarm.
// The error is ErrLocked, an I/O error, or a list of all faults in the configuration.
func Open(ctx context.Context, config Config) (*Meter, error) {
	return open(ctx, config, ordinary)
}

func open(ctx context.Context, config Config, t timing) (*Meter, error) {
	beatEvery := 1
	if config.Heartbeat == 0 {
		beatEvery = defaultBeatEvery
	}
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	dir, err := outbox.OpenDir(config.Dir)
	if err != nil {
		return nil, err
	}
	m := &Meter{
		config: config, dir: dir, verifier: newVerifier(config.Trust), schedule: newSchedule(config.MaxInFlight),
		time: &ledgerTime{uptime: uptime},
	}
	if err := m.recover(); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	ctx, m.stop = context.WithCancel(hiddenDeadline{ctx})
	m.starting, m.started = context.WithTimeout(ctx, t.start)
	m.sender = newSender(m, t)
	m.sender.beatEvery = beatEvery
	m.stopped.Go(func() {
		for _, d := range m.box.Damage() {
			m.alarm(Alarm{Kind: AlarmDamaged, Counter: d.Counter, Err: d.Err})
		}
		m.pruneReceipts() // this may make room on a full disk
		m.sender.run(ctx)
	})
	return m, nil
}

func (m *Meter) recover() (err error) {
	m.box, err = outbox.Open(m.dir, outbox.Options{
		NetworkID: m.config.NetworkID, MeterID: m.config.MeterID, MaxBytes: m.config.MaxBytes,
		MaxReceipts: m.config.MaxReceipts,
	})
	if err != nil {
		return err
	}
	if m.known, err = loadKnown(m.dir); err != nil {
		return err
	}
	if m.network, err = m.verifier.restore(m.box.Files(), m.config.Signer); err != nil {
		return err
	}
	if !m.config.KnownBlock.Header.IsZero() {
		if _, err := m.known.add(m.config.KnownBlock); err != nil {
			return fmt.Errorf("Config.KnownBlock: %w", err)
		}
	}
	if m.pieces, err = openPieces(m.dir, m.config.MaxEvidenceBytes); err != nil {
		return err
	}
	for _, it := range m.box.Pending() {
		m.schedule.add(it.Counter, it.Size)
	}
	return nil
}

// Close stops sending, waits for pending writes and unlocks the directory. Samples without a receipt are sent after
// the next Open.
func (m *Meter) Close() error {
	m.recording.Lock() // waits for the capture that is being stored
	closed := m.closed
	m.closed = true
	m.recording.Unlock()
	if closed {
		return nil
	}
	m.stop()
	m.stopped.Wait()
	// On a full disk the saved blocks stay as they are, and the meter learns newer ones after the next Open.
	return errors.Join(m.box.Prune(m.retention), outbox.IgnoreFull(m.known.keep(0)), m.dir.Close())
}

// UpdateTrust replaces the trust bundle with a newer one for the same log. The caller must have verified it (`lacre
// trust update`). A meter that can reach a gateway extends its bundle automatically. UpdateTrust refuses a bundle
// that contradicts a configuration which the meter has verified.
func (m *Meter) UpdateTrust(bundle *trust.Bundle) error {
	if old := m.verifier.trust.Load(); bundle.Origin() != old.Origin() {
		return fmt.Errorf("new trust bundle is for %s, but the old one is for %s", bundle.Origin(), old.Origin())
	}
	if history := m.network.history.Load(); history != nil && diverge(history.Trust, bundle) {
		return errFork
	}
	m.verifier.trust.Store(bundle)
	return nil
}

// Capture is one raw vector with its metadata.
type Capture struct {
	Channels   [][]int16 // one slice per channel, all of the same length
	CapturedAt time.Time // time of the first sample; not earlier than the previous capture
	// state of the clock at CapturedAt; defaults to Config.ClockSync() at the time of recording
	ClockSync recordv1.ClockSync
	Encoding  recordv1.Encoding // default ENCODING_RICE
	// Evidence lists data kept outside the ledger, such as a plate image. It has at most sample.MaxEvidence pieces.
	Evidence    []sample.Evidence
	StatusFlags uint32 // the meter's error flags; 0 is healthy
}

// Ticket identifies a recorded sample.
type Ticket struct {
	Counter uint64
	Sample  digest.Digest
}

// AwaitBlock waits until the meter knows a block. Only a meter that has never reached a gateway waits. Call it before
// the first capture, because Record refuses a capture that precedes that block. The error is ErrNoKnownBlock, joined
// with ctx.Err().
func (m *Meter) AwaitBlock(ctx context.Context) error {
	select {
	case <-m.known.some:
	case <-ctx.Done():
	}
	select {
	case <-m.known.some: // even if ctx has ended too
		return nil
	default:
		return fmt.Errorf("%w: %w", ErrNoKnownBlock, m.sender.without(ctx.Err()))
	}
}

// Record signs a capture as the next sample and stores it. If Record returns nil, the sample survives a power cut.
// Record waits for the network in only two cases. A meter that has never reached a gateway waits for its first
// known block, or until ctx ends. In the first 3 seconds after Open, a capture waits for a gateway to report the
// time.
//
// If the capture's time is certainly wrong, Record refuses it and raises an alarm. That is the case if the time
// precedes the last signed capture (TIME_NOT_MONOTONIC) or every known block (BACK_DATED), or if it exceeds the time
// reported by a gateway by more than the network's bound (FUTURE_DATED). Nothing is signed in that case. Set the
// clock, and record the capture again with the correct time.
//
// Errors: ErrOutboxFull, ErrDamaged if the newest link of the chain is lost, ErrNoKnownBlock (joined with ctx.Err()),
// ErrClosed, a *reason.Error for a capture that no ledger would take (MALFORMED, TOO_LARGE, WRONG_CHANNEL_COUNT,
// BACK_DATED, FUTURE_DATED, TIME_NOT_MONOTONIC), or a failed write. After an error the counter is free for the next
// capture.
func (m *Meter) Record(ctx context.Context, c Capture) (Ticket, error) {
	if c.Encoding == recordv1.Encoding_ENCODING_UNSPECIFIED {
		c.Encoding = recordv1.Encoding_ENCODING_RICE
	}
	if uint64(len(c.Channels)) != uint64(m.config.Channels) {
		return Ticket{}, reason.New(reason.WrongChannelCount, "capture has %d channels, but the meter has %d",
			len(c.Channels),
			m.config.Channels)
	}
	if c.ClockSync == recordv1.ClockSync_CLOCK_SYNC_UNSPECIFIED && m.config.ClockSync != nil {
		c.ClockSync = m.config.ClockSync()
	}
	raw, err := vector.Encode(c.Encoding, c.Channels)
	if err != nil {
		return Ticket{}, err
	}
	if err := m.AwaitBlock(ctx); err != nil {
		return Ticket{}, err
	}
	select {
	case <-m.starting.Done():
	case <-ctx.Done(): // the capture can still be stored
	}
	ticket, size, err := m.store(c, raw)
	if errors.Is(err, ErrOutboxFull) {
		m.counts.full.Add(1)
		m.alarm(Alarm{Kind: AlarmOutboxFull, Err: err})
	}
	if err != nil {
		return Ticket{}, err
	}
	m.counts.recorded.Add(1)
	m.schedule.add(ticket.Counter, size)
	signal(m.sender.captured)
	return ticket, nil
}

// store signs and stores the next link of the chain.
func (m *Meter) store(c Capture, raw []byte) (Ticket, int64, error) {
	m.recording.Lock()
	defer m.unlockAndAlarm()
	if m.closed {
		return Ticket{}, 0, ErrClosed
	}
	if err := m.box.Lost(); err != nil {
		m.raise(Alarm{Kind: AlarmDamaged, Err: err})
		return Ticket{}, 0, err
	}
	block, ok := m.known.at(c.CapturedAt)
	if !ok {
		return Ticket{}, 0, ErrNoKnownBlock
	}
	if err := m.checkTime(c.CapturedAt, block); err != nil {
		if reason.Of(err) != "" { // an error without a reason means that the disk failed
			m.raise(Alarm{Kind: AlarmClock, Err: err})
		}
		return Ticket{}, 0, err
	}
	head := m.head()
	m.warn(head)
	header := &sample.Header{
		NetworkID: m.config.NetworkID, MeterID: m.config.MeterID,
		Counter: head.Counter + 1, Previous: head.Digest,
		CapturedAtUnixNano: c.CapturedAt.UnixNano(), ClockSync: c.ClockSync,
		KnownHeight: block.Height, KnownBlock: block.Header,
		Channels: m.config.Channels, SamplesPerChannel: uint32(len(c.Channels[0])), // vector.Encode bounds it
		SampleRateMillihertz: m.config.SampleRateMillihertz, Encoding: c.Encoding,
		RawDigest: sample.DigestRaw(raw), Evidence: c.Evidence, StatusFlags: c.StatusFlags,
	}
	s, sig, err := sample.Sign(m.config.Signer, header)
	if err != nil {
		return Ticket{}, 0, err
	}
	e := &outbox.Entry{Sample: s, Signature: sig, RawVector: raw}
	if err := m.box.Add(e); err != nil {
		return Ticket{}, 0, err
	}
	return Ticket{Counter: s.Counter, Sample: s.Digest}, e.Size(), nil
}

// Flush waits until every sample recorded so far has left the queue, with a receipt or a refusal. The error wraps
// ctx.Err(), and may include a *GatewayError as in Wait.
func (m *Meter) Flush(ctx context.Context) error {
	for {
		anew := m.counts.anew.Load()
		waiting := m.schedule.all()
		for i, gone := range waiting {
			select {
			case <-gone:
			case <-ctx.Done():
				return fmt.Errorf("up to %d of %d samples have no answer: %w", len(waiting)-i, len(waiting),
					m.sender.without(ctx.Err()))
			}
		}
		if m.counts.anew.Load() == anew {
			return nil
		} // otherwise captures were re-signed under new counters
	}
}

// counts are totals since Open.
type counts struct {
	recorded, full, certified, refused, badReceipts, sessions, heartbeats atomic.Uint64

	anew atomic.Uint64 // number of re-signed captures
}

// Stats is the state of a meter at one moment.
type Stats struct {
	NextCounter   uint64
	Pending       int    // samples without an answer
	PendingBytes  int64  // total size of the pending samples' files
	MaxBytes      int64  // limit on PendingBytes
	InFlight      int    // samples that were sent but not yet answered
	Receipts      int    // stored receipts, including those from earlier runs
	RefusedStored int    // samples in the refused store
	Endpoint      string // the gateway in use; "" if there is no connection
	LastError     string // why the last session ended, or ""
	Known         KnownBlock

	// The following fields are totals since Open.
	Recorded, Certified, Refused uint64
	OutboxFull                   uint64 // captures refused for lack of space
	BadReceipts                  uint64 // receipts that did not verify
	Sessions                     uint64 // streams opened
	Heartbeats                   uint64 // heartbeats that a gateway reported as certified
}

// Stats returns the meter's state. The fields are not read atomically.
func (m *Meter) Stats() Stats {
	u := m.box.Usage()
	endpoint, last := m.sender.connection()
	return Stats{
		NextCounter: m.head().Counter + 1, Pending: u.Pending, PendingBytes: u.PendingBytes, MaxBytes: m.config.MaxBytes,
		InFlight: m.schedule.inFlight(), Receipts: u.Receipts, RefusedStored: u.Refused,
		Endpoint: endpoint, LastError: last, Known: m.known.newest(),
		Recorded: m.counts.recorded.Load(), Certified: m.counts.certified.Load(), Refused: m.counts.refused.Load(),
		OutboxFull: m.counts.full.Load(), BadReceipts: m.counts.badReceipts.Load(), Sessions: m.counts.sessions.Load(),
		Heartbeats: m.counts.heartbeats.Load(),
	}
}
