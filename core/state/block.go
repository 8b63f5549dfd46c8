package state

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// Options are the inputs to a transition other than the state.
type Options struct {
	// Verifier checks signatures and may cache the results (rule B4). If it is nil, every signature is verified
	// directly.
	Verifier signature.Verifier
	// Administrative indicates a follower's view, which has only statements and recent blocks. Checks that only
	// replicas can make are skipped. It is for callers that want to predict the replicas' decision.
	Administrative bool
	// DeferHistory makes Replay follow rule S11. The verdicts of a canary reveal then stay unchecked, so the caller must
	// either verify a certificate that covers the block or call Sealed.CheckDeferred.
	DeferHistory bool
	// CompactTree stores the register's tree in less space. It changes only the writes under PrefixTree, which no
	// header covers. A view may have blocks with and without it.
	CompactTree bool
}

// Outcome reports whether one record was accepted, and why not if it was refused.
type Outcome struct {
	Accepted bool
	Index    uint64        // leaf index; for Duplicate and AlreadyReported, that of the earlier leaf
	Reason   reason.Reason // empty when accepted
	Detail   string        // shows both sides of the mismatch
	// Open is set if the record is refused for a reason that depends on the history (rule S11). Reason is then
	// NOT_READY, and Resolve returns the real one.
	Open *Question
}

// Block is a block under construction. It is not safe for concurrent use, and must not be used after Seal or after
// an error.
type Block struct {
	*reader           // the state, including this block's writes so far
	verifier          signature.Verifier
	head              BlockRef // the previous block; zero for genesis
	height            uint64
	blockTimeUnixNano int64
	certifiedHeight   uint64
	certificate       []byte
	config            *Config      // the configuration in force; nil until the genesis configuration is applied
	configChanged     bool         // this block changed the configuration and accepts no more records (rule C6)
	recovering        bool         // this block holds a recovery and nothing else (rule C8)
	trial             bool         // this is a dry run; see Refused
	administrative    bool         // a follower's replay, which sees only the hashes of measurements
	auditing          bool         // a replay that may read the history under every record version
	compactTree       bool         // see Options.CompactTree
	deferring         bool         // a replay with Options.DeferHistory
	deferred          []*revealing // the reveals that such a replay has not checked
	admin             digest.Digest
	leaves            [][]byte // the records so far; nil where only the hash is known
	hashes            []digest.Digest
	count             uint64 // number of leaves; in a follower's replay one hash may cover many
}

// Height returns the block's height.
func (b *Block) Height() uint64 { return b.height }

// BlockTimeUnixNano returns the block's time (rule C4).
func (b *Block) BlockTimeUnixNano() int64 { return b.blockTimeUnixNano }

// Len returns the number of leaves so far, excluding the header.
func (b *Block) Len() int { return int(b.count) }

// Begin starts the block that follows head, the newest block of the view, using the certificate from a proposal. The
// block's time is the later of the head's time and the certificate's time; see Quorum.Time (rule C4).
//
// The certificate must be for a block of this ledger and be signed by the quorum of the configuration in force at
// that height. For a block that changed the configuration, both the old and the new quorum must have signed (rule
// C6).
//
// No certificate is needed in two cases. If certifiedHeight equals the head's certified height, an empty
// certificate means the one that the head's header names. If certifiedHeight is lower, the certificate adds nothing
// and is ignored. In both cases the new header has the head's certified height and no certificate.
//
// If the configuration in force names a record version that this code does not support, Begin fails, because all
// further blocks need a newer build (docs/adr/0008).
//
// The error is ErrTooFarAhead, ErrBadProposal, a *reason.Error with UnsupportedVersion, or a failure to read the
// view.
func Begin(view View, head BlockRef, opts Options, certifiedHeight uint64, certificate []byte) (*Block, error) {
	b, err := blockAfter(view, head, opts)
	if err != nil {
		return nil, err
	}
	config := b.config
	if certifiedHeight > head.Height {
		return nil, fmt.Errorf("%w: certificate of height %d, the head has %d", ErrBadProposal, certifiedHeight, head.Height)
	}
	switch {
	case certifiedHeight < head.CertifiedHeight: // nothing new
	case len(certificate) == 0 && certifiedHeight == head.CertifiedHeight: // nothing new
	case len(certificate) == 0:
		return nil, fmt.Errorf("%w: no certificate for height %d", ErrBadProposal, certifiedHeight)
	default:
		if err := b.checkCertificate(certifiedHeight, certificate); err != nil {
			return nil, err
		}
	}
	// Both quorums must certify a configuration before any block follows it. The header of the configuration's own
	// block names an older certificate, so a certifiedHeight equal to the head's height can only come from the
	// proposal, which was checked above.
	if config.Height == head.Height && head.Height > 0 && b.certifiedHeight != head.Height {
		return nil, fmt.Errorf("%w: block %d changed the configuration, but the certificate is for height %d",
			ErrTooFarAhead,
			head.Height, b.certifiedHeight)
	}
	if ahead, limit := b.height-b.certifiedHeight,
		uint64(config.Message.GetLimits().GetMaxUncertifiedBlocks()); ahead > limit {
		return nil, fmt.Errorf("%w: block %d on a certificate of height %d, the limit is %d", ErrTooFarAhead, b.height,
			b.certifiedHeight, limit)
	}
	return b, nil
}

// BeginEmpty starts the header-only block that replaces a malformed proposal (rule C5). The caller must submit
// nothing to it before Seal. The error is ErrTooFarAhead or a failure to read the view.
func BeginEmpty(view View, head BlockRef, opts Options) (*Block, error) {
	return Begin(view, head, opts, head.CertifiedHeight, nil)
}

// blockAfter starts the block that follows head, with the time and the certified height of head.
func blockAfter(view View, head BlockRef, opts Options) (*Block, error) {
	b := newBlock(view, opts)
	config, err := b.loadConfig()
	if err != nil {
		return nil, err
	}
	if config == nil {
		return nil, corrupt("no configuration at height %d", head.Height)
	}
	if err := checkVersion(config.Message); err != nil {
		return nil, err
	}
	b.head = head
	b.height = head.Height + 1
	b.blockTimeUnixNano = head.BlockTimeUnixNano
	b.admin = head.Admin
	b.config, b.certifiedHeight = config, head.CertifiedHeight
	return b, nil
}

func newBlock(view View, opts Options) *Block {
	verifier := opts.Verifier
	if verifier == nil {
		verifier = signature.Direct{}
	}
	return &Block{reader: newReader(view), verifier: verifier, administrative: opts.Administrative,
		compactTree: opts.CompactTree}
}

// checkCertificate verifies the proposal's certificate and advances the block's time to the certificate's time.
func (b *Block) checkCertificate(height uint64, text []byte) error {
	refuse := func(err error) error {
		return fmt.Errorf("%w: certificate of height %d: %w", ErrBadProposal, height, err)
	}
	certificate, err := tlog.ParseCertificate(text)
	if err != nil {
		return refuse(err)
	}
	ref, ok, err := b.view.Block(height)
	if err != nil {
		return fmt.Errorf("read block %d: %w", height, err)
	}
	// A follower that started from a proof of the register does not have the blocks before its starting height.
	if !ok && !b.administrative {
		return corrupt("block %d is missing below head %d", height, b.head.Height)
	}
	if c := certificate.Checkpoint; ok && (c.Size != ref.Size || c.Root != ref.Root) {
		return refuse(fmt.Errorf("it has size %d and root %s, but block %d has size %d and root %s",
			c.Size, c.Root.Short(), height, ref.Size, ref.Root.Short()))
	}
	quorum, err := quorumAt(b.config, height)
	if err != nil {
		return err
	}
	if err := quorum.Check(b.verifier, certificate); err != nil {
		return refuse(err)
	}
	b.certifiedHeight, b.certificate = height, text
	b.blockTimeUnixNano = max(b.blockTimeUnixNano, unixNano(quorum.Time(certificate)))
	return nil
}

// unixNano converts seconds to nanoseconds. It clamps the result, so that no time signed by a quorum can overflow.
func unixNano(seconds uint64) int64 {
	const last = math.MaxInt64 / 1_000_000_000
	return int64(min(seconds, last)) * 1_000_000_000
}

// nextIndex returns the log index of the next leaf.
func (b *Block) nextIndex() uint64 { return b.head.Size + b.count }

// append adds the record as a leaf and returns its index.
func (b *Block) append(record []byte, hash digest.Digest) uint64 {
	index := b.nextIndex()
	b.leaves = append(b.leaves, record)
	b.hashes = append(b.hashes, hash)
	b.count++
	return index
}

// appendHidden adds a leaf or subtree of which only the hash is known.
func (b *Block) appendHidden(leaf Leaf) {
	b.leaves = append(b.leaves, nil)
	b.hashes = append(b.hashes, leaf.Hash)
	b.count += 1 << leaf.Level
}

// recordAt reads a leaf, which may be in this block.
func (b *Block) recordAt(index uint64) ([]byte, error) {
	if index >= b.nextIndex() {
		return nil, corrupt("leaf %d was requested, but the log has %d leaves", index, b.nextIndex())
	}
	if index >= b.head.Size {
		return b.leaves[index-b.head.Size], nil
	}
	record, err := b.view.Record(index)
	if err != nil {
		return nil, fmt.Errorf("read leaf %d: %w", index, err)
	}
	return record, nil
}

// Submit processes one submission and returns an outcome for each record, in order. Accepted records become leaves,
// and refused records leave no trace. A bad submission never causes an error.
func (b *Block) Submit(s *Submission) ([]Outcome, error) {
	if s.proven != nil && b.config != nil && b.config.CommitsToRegister(b.height) {
		s = s.proven
	}
	outcomes := make([]Outcome, len(s.items))
	if len(s.items) == 0 {
		return outcomes, nil
	}
	if b.configChanged {
		refused := reason.New(reason.WrongPlace, "a network configuration must be alone in block %d; submit again", b.height)
		for i := range outcomes {
			outcomes[i] = refusal(refused)
		}
		return outcomes, nil
	}
	for i := range s.items {
		if err := s.items[i].err; err != nil {
			outcomes[i] = refusal(err)
		}
	}
	var err error
	switch first := &s.items[0]; {
	case s.heartbeats && b.height > 0:
		err = b.submitHeartbeats(s, outcomes)
	case first.err == nil && b.height == 0 && first.statement == nil:
		refused := reason.New(reason.WrongPlace, "a genesis block holds statements only")
		for i := range outcomes {
			outcomes[i] = refusal(refused)
		}
	case first.err == nil && first.statement != nil:
		outcomes[0], err = b.submitStatement(first)
	case first.err == nil && first.event != nil:
		outcomes[0], err = b.submitEvent(first)
	case first.err == nil:
		err = b.submitMeasurements(s, outcomes)
	default:
		setRefused := reason.New(reason.WrongPlace, "the endorsement set was refused")
		for i := 1; i < len(outcomes); i++ {
			if outcomes[i].Reason == "" {
				outcomes[i] = refusal(setRefused)
			}
		}
	}
	if err != nil {
		return nil, err
	}
	return outcomes, nil
}

// Refused is a dry run of Submit. It returns the outcomes if every record of the submission would be refused. It
// returns nil as soon as one record would be accepted. The block must not be used afterwards.
func (b *Block) Refused(s *Submission) ([]Outcome, error) {
	b.trial = true
	outcomes, err := b.Submit(s)
	if err != nil || slices.ContainsFunc(outcomes, func(o Outcome) bool { return o.Accepted }) {
		return nil, err
	}
	return outcomes, nil
}

// refusal returns the outcome for an error caused by the record.
func refusal(err error) Outcome {
	var e *reason.Error
	if errors.As(err, &e) {
		return Outcome{Reason: e.Reason, Detail: e.Detail}
	}
	return Outcome{Reason: reason.Malformed, Detail: err.Error()}
}

// settle converts an error caused by the record into an outcome. It returns a failure of the view as an error.
func settle(err error) (Outcome, error) {
	if earlier, ok := errors.AsType[*earlierError](err); ok {
		return earlier.outcome(), nil
	}
	if open, ok := errors.AsType[openError](err); ok {
		return open.outcome(), nil
	}
	var e *reason.Error
	if errors.As(err, &e) {
		return refusal(e), nil
	}
	return Outcome{}, err
}
