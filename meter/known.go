package meter

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// KnownBlock is a certified block that the meter can name in a header.
type KnownBlock struct {
	Height      uint64        `json:"height"`
	Header      digest.Digest `json:"header"`       // digest of the block's header record
	CertifiedAt time.Time     `json:"certified_at"` // median time of the certificate, whole seconds
	// BlockTime is the block's own time. A capture that names the block must not precede it. It is zero if only
	// CertifiedAt is known.
	BlockTime time.Time `json:"block_time,omitzero"`
}

// notBefore returns a lower bound on the time of a capture that may name the block.
func (b KnownBlock) notBefore() time.Time {
	if b.BlockTime.IsZero() {
		return b.CertifiedAt.Add(-certifiedAfter)
	}
	return b.BlockTime
}

// knownBlock is a KnownBlock as the meter stores it.
type knownBlock struct {
	KnownBlock
	Config digest.Digest `json:"config,omitzero"` // the configuration that its header names; zero if unknown
	// Trust is the digest of the trust bundle that verified the block, if that bundle has several epochs and the block
	// belongs to its newest configuration. Otherwise it is zero.
	Trust digest.Digest `json:"trust,omitzero"`
}

// savedBlock is a knownBlock in the file. A block with one wrong digit would be well-formed, and could make the meter
// refuse every capture.
type savedBlock struct {
	knownBlock
	Checksum string `json:"checksum,omitempty"` // earlier builds write none
}

func (b knownBlock) checksum() string {
	text := fmt.Appendf(nil, "%d %s %d %d %s %s", b.Height, b.Header, b.CertifiedAt.UnixNano(),
		b.notBefore().UnixNano(), b.Config, b.Trust)
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(text))
}

// maxKnown limits the number of blocks kept. At one block every five seconds, it covers five minutes.
const maxKnown = 64

// known holds certified blocks, so that a sample can name the newest block that is not later than its capture. A
// sample captured before the block that it names is back-dated and permanently refused (rule S2).
type known struct {
	files outbox.Files
	some  chan struct{} // closed once at least one block is known

	mu     sync.Mutex // guards the rest
	blocks []knownBlock
	kept   time.Time // when the blocks were last written to disk
	dirty  bool      // a block was added after the last write

	displaced []knownBlock // never named again, but a recovery may yet turn out to have abandoned them
}

const knownName = "known.json"

// loadKnown reads the blocks saved by an earlier run, so that a meter can record without a connection. An invalid
// file or block is ignored, because the blocks will be learnt again.
func loadKnown(files outbox.Files) (*known, error) {
	k := &known{files: files, some: make(chan struct{})}
	b, err := files.Read(knownName)
	if errors.Is(err, fs.ErrNotExist) {
		return k, nil
	}
	if err != nil {
		return nil, fmt.Errorf("known blocks: %w", err)
	}
	if blocks := intactBlocks(b); validKnownBlocks(blocks) {
		k.blocks = blocks
		close(k.some)
	}
	return k, nil
}

// intactBlocks returns the blocks of a file, without those whose checksum is wrong.
func intactBlocks(content []byte) (blocks []knownBlock) {
	var saved []savedBlock
	if json.Unmarshal(content, &saved) != nil {
		return nil
	}
	for _, s := range saved {
		if s.Checksum == "" || s.Checksum == s.checksum() {
			blocks = append(blocks, s.knownBlock)
		}
	}
	return blocks
}

// validKnownBlocks reports whether the keep method could have written this list. The list must have 1 to maxKnown
// blocks, and each block must be higher than the previous one and certified no earlier. If the meter loaded any other
// list, it would never replace it.
func validKnownBlocks(blocks []knownBlock) bool {
	for i := 1; i < len(blocks); i++ {
		if blocks[i].Height <= blocks[i-1].Height || blocks[i].CertifiedAt.Before(blocks[i-1].CertifiedAt) {
			return false
		}
	}
	return 0 < len(blocks) && len(blocks) <= maxKnown
}

// add adds a block, and returns false if it is not newer than the known ones. A different header at a known height
// is an error: one of two gateways is lying.
func (k *known) add(b KnownBlock) (bool, error) { return k.insert(knownBlock{KnownBlock: b}) }

// insert is like add, for a block whose configuration is known.
func (k *known) insert(b knownBlock) (bool, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	first := len(k.blocks) == 0
	k.displace(b)
	for _, old := range k.blocks {
		if old.Height == b.Height && old.Header != b.Header {
			return false, fmt.Errorf("head %d has header %s, but earlier it had %s",
				b.Height, b.Header.Short(), old.Header.Short())
		}
	}
	n := len(k.blocks)
	if n > 0 && (b.Height <= k.blocks[n-1].Height || b.CertifiedAt.Before(k.blocks[n-1].CertifiedAt)) {
		return false, nil
	}
	if first {
		close(k.some)
	}
	k.blocks, k.dirty = append(k.blocks, b), true
	if n == maxKnown { // keep the first block, for captures that are recorded late
		k.blocks = append(k.blocks[:1], k.blocks[2:]...)
	}
	return true, nil
}

// displace makes room for the first block that the meter learns from a newer trust bundle's newest configuration.
// Retired keys may have invented earlier blocks (rule B6), with a height or time that would exclude every real one.
// The caller holds k.mu and then appends b.
func (k *known) displace(b knownBlock) {
	if b.Trust.IsZero() || slices.ContainsFunc(k.blocks, func(old knownBlock) bool { return old.Trust == b.Trust }) {
		return
	}
	k.kept = time.Time{} // save b at once
	excludes := func(old knownBlock) bool { return old.Height >= b.Height || old.CertifiedAt.After(b.CertifiedAt) }
	if i := slices.IndexFunc(k.blocks, excludes); i >= 0 {
		k.displaced = slices.Clone(k.blocks[i:])
		k.blocks = k.blocks[:i]
	}
}

// The method returns the newest block that was certified at or before the capture time. If there is no such block,
// the meter's clock is behind. The method then returns the oldest block and leaves the decision to the ledger.
func (k *known) at(captured time.Time) (KnownBlock, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.blocks) == 0 {
		return KnownBlock{}, false
	}
	best := k.blocks[0]
	for _, b := range k.blocks[1:] {
		if !b.CertifiedAt.After(captured) {
			best = b
		}
	}
	return best.KnownBlock, true
}

// drop forgets a block that the ledger does not know, unless it is the only one. It also keeps the first block of a
// newer trust bundle, so that a false refusal cannot take the meter back to before a retirement (rule B6).
func (k *known) drop(height uint64, header digest.Digest) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for i, b := range k.blocks {
		if i > 0 && !b.Trust.IsZero() && b.Trust != k.blocks[i-1].Trust {
			continue
		}
		if b.Height == height && b.Header == header && len(k.blocks) > 1 {
			k.blocks = append(k.blocks[:i], k.blocks[i+1:]...)
			return
		}
	}
}

// newest returns the latest block, or the zero value if there is none.
func (k *known) newest() KnownBlock {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.blocks) == 0 {
		return KnownBlock{}
	}
	return k.blocks[len(k.blocks)-1].KnownBlock
}

// keep saves new blocks to disk, at most once in the given interval. If the interval is 0, it always writes.
func (k *known) keep(every time.Duration) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.blocks) == 0 || every > 0 && (!k.dirty || time.Since(k.kept) < every) {
		return nil
	}
	saved := make([]savedBlock, len(k.blocks))
	for i, block := range k.blocks {
		saved[i] = savedBlock{knownBlock: block, Checksum: block.checksum()}
	}
	b, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	if err := k.files.Write(knownName+".tmp", b); err != nil {
		return fmt.Errorf("known blocks: %w", err)
	}
	if err := k.files.Rename(knownName+".tmp", knownName); err != nil {
		return fmt.Errorf("known blocks: %w", err)
	}
	k.kept, k.dirty = time.Now(), false
	return nil
}
