package meter

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// anchors detects receipts that replaced signers made after their retirement (rule B6). A meter cannot refuse all of
// their receipts, because a sample that is sent again gets its original one.
//
// A sample is recorded after the block that it names, so a genuine receipt's tree is larger than that block's tree.
// The trust bundle limits replaced signers to a tree size, but a sample names a height. An anchor relates the two: it
// is the lowest verified head of a configuration. The anchors cover every sample that names a verified head.
//
// Known hole: replaced signers can still forge the receipt of a sample that names a block before their retirement, or
// a block that no anchor covers, such as Config.KnownBlock.
type anchors struct {
	cache *signature.Cache
	files outbox.Files // nil if nothing is saved; set before the first use

	mu       sync.Mutex // guards the rest
	bundle   *trust.Bundle
	digest   digest.Digest // of the bundle
	heads    []provenHead  // the proofs that the bundle accepts
	rejected [][]byte      // the other proofs, which a later bundle may accept
	reached  bool          // a head from the bundle's newest configuration was verified since the start

	configurations []governance.Configuration // see setHistory
}

const anchorsName = "anchors.json"

// maxAnchors bounds the anchors. A configuration has up to two: its own block, and the first of its epoch.
const maxAnchors = 64

// load reads the anchors that an earlier run saved, and makes the add method save new ones.
func (a *anchors) load(files outbox.Files) error {
	a.files = files
	text, err := files.Read(anchorsName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", anchorsName, err)
	}
	var proofs [][]byte
	if json.Unmarshal(text, &proofs) == nil && len(proofs) <= maxAnchors { // a damaged file must not stop the meter
		a.rejected = proofs // until the first bundle is used
	}
	return nil
}

// use verifies the proofs again if the bundle has changed, which excludes blocks that a recovery abandoned. The caller
// holds a.mu.
func (a *anchors) use(bundle *trust.Bundle) {
	if bundle == a.bundle {
		return
	}
	a.bundle = bundle
	if d := bundle.Digest(); d != a.digest {
		a.digest = d
		a.reached = false
		a.verifyProofs()
	}
}

func (a *anchors) verifyProofs() {
	proofs := append(proofsOf(a.heads), a.rejected...)
	a.heads = nil
	a.rejected = nil
	for _, text := range proofs {
		if head, err := verifyHead(a.cache, a.bundle, text); err == nil {
			a.heads = append(a.heads, head)
		} else {
			a.rejected = append(a.rejected, text)
		}
	}
}

// add makes sure that a saved anchor covers a head, and returns the value for knownBlock.Trust. The bundle must have
// accepted the head.
func (a *anchors) add(bundle *trust.Bundle, head provenHead) (digest.Digest, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.use(bundle)
	if !slices.ContainsFunc(a.heads, head.coveredBy) {
		if err := a.insert(head); err != nil {
			return digest.Zero, fmt.Errorf("%w %d in %s: %w", errUnsaved, head.block.Height, anchorsName, err)
		}
	}
	if epochs := bundle.Epochs(); len(epochs) == 1 || head.size < epochs[len(epochs)-2].LastSize {
		return digest.Zero, nil
	}
	a.reached = true
	return a.digest, nil
}

// list returns the anchors that a bundle accepts.
func (a *anchors) list(bundle *trust.Bundle) []provenHead {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.use(bundle)
	return slices.Clone(a.heads)
}

// coveredBy reports whether an anchor makes h redundant. The configuration matters besides the epoch, because an
// outdated bundle may accept heads of a later epoch.
func (h provenHead) coveredBy(anchor provenHead) bool {
	return !anchor.replaced && anchor.epoch == h.epoch && anchor.config == h.config &&
		anchor.block.Height <= h.block.Height
}

// insert saves a new anchor. It evicts the smallest trees first, so that replayed heads cannot evict newer ones.
func (a *anchors) insert(head provenHead) error {
	head.proof = slices.Clone(head.proof)
	heads := slices.DeleteFunc(slices.Clone(a.heads), func(old provenHead) bool { return old.coveredBy(head) })
	heads = append(heads, head)
	slices.SortFunc(heads, func(x, y provenHead) int { return cmp.Compare(x.size, y.size) })
	heads = heads[max(0, len(heads)-maxAnchors):]
	rejected := a.rejected[:min(len(a.rejected), maxAnchors-len(heads))]
	if err := a.save(append(proofsOf(heads), rejected...)); err != nil {
		return err
	}
	a.heads = heads
	a.rejected = rejected
	return nil
}

func proofsOf(heads []provenHead) (proofs [][]byte) {
	for _, head := range heads {
		proofs = append(proofs, head.proof)
	}
	return proofs
}

// errUnsaved means that a head is valid, but that samples must not name it yet.
var errUnsaved = errors.New("cannot save block")

func (a *anchors) save(proofs [][]byte) error {
	if a.files == nil {
		return nil
	}
	text, err := json.Marshal(proofs)
	if err != nil {
		return err
	}
	if err := a.files.Write(anchorsName+".tmp", text); err != nil {
		return err
	}
	if err := a.files.Rename(anchorsName+".tmp", anchorsName); err != nil {
		return err
	}
	return a.files.SyncDir(".")
}

// setHistory adds the blocks from which recoveries continue. A meter names such a block without having seen its head.
func (a *anchors) setHistory(history *governance.History) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.configurations = history.Configurations
}

// checkOrder refuses a receipt by replaced signers whose tree ends too early to contain its sample.
func (a *anchors) checkOrder(bundle *trust.Bundle, r *receipt.Receipt) error {
	if !bundle.Replaced(r.Proof.Certificate) {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.use(bundle)
	named := r.Sample.KnownHeight
	before := named // a lower bound on the number of records that precede the sample; each block has at least one
	for _, head := range a.heads {
		if head.block.Height <= named {
			before = max(before, head.size)
		}
	}
	for _, c := range a.configurations {
		if recovery := c.Message.GetRecovery(); recovery != nil && recovery.GetHeight() <= named {
			before = max(before, recovery.GetSize())
		}
	}
	if size := r.Proof.Certificate.Checkpoint.Size; size <= before {
		return fmt.Errorf("receipt is forged: %w, and their tree has %d records, but sample %d names block %d and so "+
			"follows at least %d; report the gateway to the network's operators",
			trust.ErrReplaced, size, r.Sample.Counter, named, before)
	}
	return nil
}

// checkReached refuses a receipt by replaced signers until the meter can name a block after their retirement. Otherwise
// a gateway could withhold new blocks and forge every receipt. A verifier that saves nothing skips this check, because
// its caller may never verify a head.
func (a *anchors) checkReached(bundle *trust.Bundle, r *receipt.Receipt) error {
	if a.files == nil || !bundle.Replaced(r.Proof.Certificate) {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.use(bundle)
	if !a.reached {
		return fmt.Errorf("receipt is not accepted yet: %w, and no gateway has proved a block of the newest "+
			"configuration", trust.ErrReplaced)
	}
	return nil
}
