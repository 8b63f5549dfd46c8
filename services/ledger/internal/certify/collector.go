package certify

import (
	"context"
	"maps"
	"sync"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/services/ledger/internal/steps"
)

// maxAhead is the number of blocks above the local head for which the collector keeps cosignatures.
const maxAhead = 256

// Certified is a block with its certificate.
type Certified struct {
	Block state.BlockRef
	Text  []byte // the certificate's canonical text; never changed
}

// Ledger is the collector's view of this replica's ledger.
type Ledger interface {
	// QuorumAt returns the quorum for a height. For a block with a configuration, it covers both replica sets (C6).
	// The second result reports whether the configuration in force before that block names this replica, so that
	// verifiers know it.
	QuorumAt(height uint64) (quorum *state.Quorum, member bool, err error)
	// Block returns the block at a height; ok is false above the head.
	Block(height uint64) (ref state.BlockRef, ok bool, err error)
	// RootAt returns the root of this replica's tree at a size. It fails if the tree is smaller.
	RootAt(size uint64) (digest.Digest, error)
}

// Collector gathers cosignatures. It is safe for concurrent use.
type Collector struct {
	self     string // this replica's cosigner name
	ledger   Ledger
	keep     func(Certified) // called once for each height that is certified, ascending; must not block
	alarms   Alarms
	verifier signature.Verifier

	mu      sync.Mutex
	blocks  map[uint64]*pending // blocks from the newest certified height upwards
	applied uint64
	seen    map[string]uint64 // highest height cosigned, by cosigner name (rule C7)
	// heard maps each cosigner name to the newest time stamp of its cosignatures, in seconds since the epoch.
	heard  map[string]uint64
	raised map[string]*DivergenceError // newest divergence reported, by cosigner name
	agreed map[string]Signed           // by cosigner name, the largest cosigned checkpoint that matches the local tree
	// against maps each cosigner name to its newest cosigned checkpoint that differs from the local block at the same
	// height.
	against       map[string]Signed
	doubleSigners map[string]bool // double signers already reported
	outvoted      bool
	newest        Certified     // first certificate of the newest certified height
	fresh         []byte        // certificate of the same block with the newest time stamps
	announced     chan struct{} // closed and replaced when the newest certified height changes
}

type pending struct {
	ref      *state.BlockRef   // nil until this replica applied the block
	cosigned map[string]Signed // newest cosignature of each cosigner, by name
}

// NewCollector returns a collector that starts from the newest certificate on disk. The caller passes the blocks
// applied after it to Applied. self is this replica's cosigner name. verifier is the signature cache, which is reused
// later to check the next proposal's certificate (rule B4).
func NewCollector(self string, newest Certified, ledger Ledger, verifier signature.Verifier, keep func(Certified),
	alarms Alarms) *Collector {
	c := &Collector{
		self: self, ledger: ledger, verifier: verifier, keep: keep, alarms: alarms,
		blocks:  map[uint64]*pending{newest.Block.Height: {ref: &newest.Block, cosigned: map[string]Signed{}}},
		applied: newest.Block.Height, newest: newest, fresh: newest.Text,
		announced: make(chan struct{}), seen: make(map[string]uint64), heard: make(map[string]uint64),
		raised: make(map[string]*DivergenceError),
		agreed: make(map[string]Signed), against: make(map[string]Signed), doubleSigners: make(map[string]bool),
	}
	if certificate, err := tlog.ParseCertificate(newest.Text); err == nil {
		for _, s := range certificate.Cosignatures {
			c.seen[s.Name], c.heard[s.Name] = newest.Block.Height, s.TimestampUnix
		}
	}
	return c
}

// Applied records that this replica committed a block. own is its cosignature, or nil while it is not allowed to sign.
// Heights must ascend.
func (c *Collector) Applied(block state.BlockRef, own *Signed) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.at(block.Height)
	p.ref = &block
	c.applied = max(c.applied, block.Height)
	if own != nil {
		p.cosigned[own.Cosignature.Name] = *own
		c.noteSeen(*own)
	}
	for name, s := range p.cosigned {
		if err := c.checkAgainst(s, block); err != nil {
			delete(p.cosigned, name)
		}
	}
	return c.settle(block.Height)
}

// Adopt records a certificate that arrived with fetched blocks. The caller must have verified and stored it, and
// this replica must have applied its block.
func (c *Collector) Adopt(certified Certified) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.adopt(certified)
}

// adopt implements Adopt. The caller holds mu.
func (c *Collector) adopt(certified Certified) {
	height := certified.Block.Height
	if certificate, err := tlog.ParseCertificate(certified.Text); err == nil {
		for _, s := range certificate.Cosignatures {
			c.seen[s.Name] = max(c.seen[s.Name], height)
		}
	}
	if height < c.newest.Block.Height || height == c.newest.Block.Height && len(c.newest.Text) > 0 {
		return
	}
	c.applied = max(c.applied, height)
	c.at(height).ref = &certified.Block
	c.fresh = certified.Text
	c.advance(certified)
}

// advance makes a certified block the newest. The caller holds mu.
func (c *Collector) advance(certified Certified) {
	steps.Record("answer", certified.Block.Root)
	c.newest = certified
	for h := range c.blocks {
		if h < certified.Block.Height {
			delete(c.blocks, h)
		}
	}
	close(c.announced)
	c.announced = make(chan struct{})
}

// Receive checks and records another replica's cosignature. A cosignature that arrives after its block was certified
// still counts as seen (C7) and is compared with this replica's tree. A cosignature that is far ahead is dropped
// without an error.
func (c *Collector) Receive(s Signed) error {
	c.mu.Lock()
	applied := c.applied
	c.mu.Unlock()
	if s.Height > applied+maxAhead {
		return nil
	}
	// For a height above the local head, assume the head's quorum. A replica that joins in a block not yet applied
	// here is refused for now, and accepted when it refreshes its cosignature.
	quorum, _, err := c.ledger.QuorumAt(min(s.Height, applied))
	if err != nil {
		return err
	}
	key, ok := quorum.Cosigner(s.Cosignature.Name)
	if !ok {
		return reason.New(reason.NotAuthorised, "cosigner %q is not a replica at height %d", s.Cosignature.Name, s.Height)
	}
	if err := s.Cosignature.Verify(c.verifier, key, s.Checkpoint); err != nil {
		return reason.New(reason.BadSignature, "%v", err)
	}
	block, here, err := c.ledger.Block(s.Height)
	if err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if here {
		if err := c.checkAgainst(s, block); err != nil {
			return err
		}
	}
	c.noteSeen(s)
	if s.Height < c.newest.Block.Height {
		return nil
	}
	p := c.at(s.Height)
	if old, ok := p.cosigned[s.Cosignature.Name]; ok && old.Cosignature.TimestampUnix >= s.Cosignature.TimestampUnix {
		return nil
	}
	p.cosigned[s.Cosignature.Name] = s
	return c.settle(s.Height)
}

// settle certifies the height if its quorum is reached. The caller holds mu.
func (c *Collector) settle(height uint64) error {
	p := c.blocks[height]
	if p == nil || p.ref == nil || height < c.newest.Block.Height {
		return nil
	}
	quorum, member, err := c.ledger.QuorumAt(height)
	if err != nil {
		return err
	}
	certificate, err := c.assemble(quorum, member, p)
	if certificate == nil || err != nil {
		return err // nil while the quorum is not reached
	}
	text := certificate.Text()
	c.fresh = text
	if height == c.newest.Block.Height && len(c.newest.Text) > 0 {
		return nil // keep the first certificate of a height; this one only has newer time stamps
	}
	certified := Certified{Block: *p.ref, Text: text}
	c.keep(certified)
	c.advance(certified)
	return nil
}

// assemble returns the certificate, or nil while the quorum is not reached. It uses this replica's log signature,
// unless this replica is not allowed to sign (C7) or verifiers do not know its key yet (C6). In those cases it uses
// another replica's log signature.
func (c *Collector) assemble(quorum *state.Quorum, member bool, p *pending) (*tlog.Certificate, error) {
	collected := make([]tlog.Cosignature, 0, len(p.cosigned))
	for _, s := range p.cosigned {
		collected = append(collected, s.Cosignature)
	}
	checkpoint := tlog.Checkpoint{Origin: quorum.Origin(), Size: p.ref.Size, Root: p.ref.Root}
	own, signed := p.cosigned[c.self]
	if signed && member {
		certificate, err := quorum.Assemble(checkpoint, own.Log, collected)
		if err != nil {
			return nil, nil //nolint:nilerr // the error only means that the quorum is not reached.
		}
		return certificate, nil
	}
	policies, err := quorum.Policies()
	if err != nil {
		return nil, err
	}
	for _, s := range p.cosigned {
		for _, key := range policies[0].Logs {
			if s.Log.Verify(c.verifier, key, checkpoint) != nil {
				continue
			}
			certificate, err := quorum.Assemble(checkpoint, s.Log, collected)
			if err != nil {
				return nil, nil //nolint:nilerr // the error only means that the quorum is not reached.
			}
			return certificate, nil
		}
	}
	return nil, nil
}

// noteSeen records a cosigner's height and time stamp. The caller holds mu and has checked the signature.
func (c *Collector) noteSeen(s Signed) {
	name := s.Cosignature.Name
	c.seen[name] = max(c.seen[name], s.Height)
	c.heard[name] = max(c.heard[name], s.Cosignature.TimestampUnix)
}

// at returns the pending entry of a height, creating it if needed. The caller holds mu.
func (c *Collector) at(height uint64) *pending {
	p := c.blocks[height]
	if p == nil {
		p = &pending{cosigned: make(map[string]Signed)}
		c.blocks[height] = p
	}
	return p
}

// Newest returns the newest certified block. Fresh returns the same block with the newest time stamps, which is the
// certificate that a proposal carries.
func (c *Collector) Newest() Certified {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.newest
}

// Fresh returns the newest certified block with the newest time stamps.
func (c *Collector) Fresh() Certified {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Certified{Block: c.newest.Block, Text: c.fresh}
}

// Seen returns the highest height at which this replica saw a cosignature from the named cosigner (rule C7).
func (c *Collector) Seen(name string) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen[name]
}

// SeenOfAll returns Seen for every cosigner, to be passed to Recall after a restart.
func (c *Collector) SeenOfAll() map[string]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.seen)
}

// Recall merges in an earlier result of SeenOfAll.
func (c *Collector) Recall(seen map[string]uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, height := range seen {
		c.seen[name] = max(c.seen[name], height)
	}
}

// Heard returns the newest time stamp that this replica saw on a cosignature from the named cosigner, in seconds since
// the epoch, or 0 if it saw none. A running replica refreshes its cosignature every second.
func (c *Collector) Heard(name string) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.heard[name]
}

// Refreshed replaces this replica's cosignature of a block with a newer one.
func (c *Collector) Refreshed(own Signed) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.blocks[own.Height]
	if p == nil || p.ref == nil {
		return nil // certified long ago
	}
	p.cosigned[own.Cosignature.Name] = own
	c.noteSeen(own)
	return c.settle(own.Height)
}

// Changed returns a channel that is closed when the newest certified block changes.
func (c *Collector) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.announced
}

// Wait blocks until the height is certified. Rule C3 relies on this call. If ctx ends first, Wait returns
// NOT_CERTIFIED.
func (c *Collector) Wait(ctx context.Context, height uint64) (Certified, error) {
	for {
		c.mu.Lock()
		newest, changed := c.newest, c.announced
		c.mu.Unlock()
		if newest.Block.Height >= height && len(newest.Text) > 0 {
			return newest, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return newest, reason.New(reason.NotCertified, "block %d is not certified yet, and the newest certified block is "+
				"%d: %v", height, newest.Block.Height, ctx.Err())
		}
	}
}
