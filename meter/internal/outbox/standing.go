package outbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"

	"github.com/lacre-metrology/lacre/core/digest"
)

const standingName = "standing"

// standing is the content of the standing file: the newest link of the chain, if the directory holds no later sample.
// The link is a sample that is known only from the ledger or from the second copy, or the newest local sample. In the
// last case, the file gives an earlier capture time than the sample's signed header does.
type standing struct {
	Counter            uint64        `json:"counter"`
	Sample             digest.Digest `json:"sample"`
	CapturedAtUnixNano int64         `json:"captured_at_unix_nano"`
	Checksum           string        `json:"checksum"` // earlier builds write none
}

func checksumOf(link Head) string {
	text := fmt.Appendf(nil, "%d %s %d", link.Counter, link.Digest, link.CapturedAtUnixNano)
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(text))
}

// parseStanding returns the link in a standing file, and reports whether the file has a checksum.
func parseStanding(content []byte) (link Head, checked bool, err error) {
	var s standing
	if err := json.Unmarshal(content, &s); err != nil {
		return Head{}, false, err
	}
	link = Head{Counter: s.Counter, Digest: s.Sample, CapturedAtUnixNano: s.CapturedAtUnixNano}
	if sum := checksumOf(link); s.Checksum != "" && s.Checksum != sum {
		return Head{}, false, fmt.Errorf("the link has checksum %s, but the file records %.16q", sum, s.Checksum)
	}
	if (link.Counter == 0) != link.Digest.IsZero() {
		return Head{}, false, errors.New("the counter or the sample is missing")
	}
	return link, s.Checksum != "", nil
}

func (o *Outbox) writeStanding(p priority, link Head) error {
	content := standing{link.Counter, link.Digest, link.CapturedAtUnixNano, checksumOf(link)}
	b, err := json.MarshalIndent(content, "", "  ")
	if err != nil {
		return err
	}
	if err := o.replace(p, standingName, append(b, '\n')); err != nil {
		return fmt.Errorf("store the chain's state: %w", err)
	}
	return nil
}

// saveHead writes the head to the standing file, unless another file has it. The caller holds o.adding.
func (o *Outbox) saveHead(p priority) error {
	o.mu.Lock()
	head, saved := o.head, o.headSaved
	o.mu.Unlock()
	if saved {
		return nil
	}
	if err := o.writeStanding(p, head); err != nil {
		return err
	}
	o.setHead(head, true)
	return nil
}

// setHead sets a head that has no stem. The caller holds o.adding.
func (o *Outbox) setHead(link Head, saved bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.head = link
	o.headStem = nil
	o.headSaved = saved
}

// GoOn makes the chain continue after the given link. The change is durable if GoOn returns nil. The queue must
// hold no later sample. After an error, the old head remains in force until the next Open, which may find either
// head.
func (o *Outbox) GoOn(behind Head) error {
	o.adding.Lock()
	defer o.adding.Unlock()
	if err := o.writeStanding(forHead, behind); err != nil {
		return err
	}
	if err := o.copyLink(behind); err != nil {
		return fmt.Errorf("store the chain's state: %w", MarkFull(err))
	}
	if err := o.files.SyncDir("queue"); err != nil {
		return fmt.Errorf("store the chain's state: %w", err)
	}
	o.setHead(behind, true)
	return nil
}

// Withdraw removes a sample from the queue so that its capture can be re-signed. This is needed when the ledger has a
// different sample for this sample's counter or for an earlier counter. The queue must hold no later sample. The head
// returns to the sample's predecessor, so that no new sample can follow a withdrawn one.
func (o *Outbox) Withdraw(e *Entry) error {
	o.settling.Lock()
	defer o.settling.Unlock()
	o.adding.Lock()
	defer o.adding.Unlock()
	counter := e.Sample.Counter
	if !o.Has(counter) {
		return fmt.Errorf("%w: counter %d", ErrNotPending, counter)
	}
	// Names sort by capture time, the order in which the captures are re-signed.
	name := fmt.Sprintf("anew/%020d-%s.sample", e.Sample.CapturedAtUnixNano, e.Sample.Digest)
	before := Head{Counter: counter - 1, Digest: e.Sample.Previous, CapturedAtUnixNano: e.Sample.CapturedAtUnixNano}
	if before.Digest.IsZero() {
		before = Head{}
	}
	err := o.files.MakeDir("anew")
	if err == nil {
		err = o.copyLink(before)
	}
	if err == nil {
		err = move(o.files, queueName(counter), name)
	}
	if err != nil {
		return fmt.Errorf("withdraw sample %d: %w", counter, MarkFull(err))
	}
	o.forget(counter, func() {})
	o.setHead(before, false)
	return nil
}

// Withdrawn returns the names of the withdrawn samples that are not re-signed yet, in capture order.
func (o *Outbox) Withdrawn() ([]string, error) {
	files, err := o.files.List("anew")
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // see prepare
		return nil, err
	}
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = "anew/" + f.Name
	}
	return names, nil
}

// ReadWithdrawn returns a withdrawn sample. If its bytes differ from what was written, ReadWithdrawn moves it to
// damaged/, and the error matches ErrDamaged.
func (o *Outbox) ReadWithdrawn(name string) (*Entry, error) {
	b, err := o.files.Read(name)
	if err != nil {
		return nil, err
	}
	e, err := parseEntry(b)
	if err != nil {
		moveErr := move(o.files, name, "damaged/"+path.Base(name))
		return nil, errors.Join(fmt.Errorf("%w: %s: %w", ErrDamaged, name, err), moveErr)
	}
	return e, nil
}

// Renew stores the re-signed capture e, even if the outbox is full, and deletes the withdrawn sample, which never left
// the meter. The entry is nil if the re-signed capture is already stored.
func (o *Outbox) Renew(e *Entry, withdrawn string) error {
	if e != nil {
		if err := o.add(e, false); err != nil {
			return err
		}
	}
	if err := o.reserve.release(withdrawn); err != nil {
		return fmt.Errorf("remove %s: %w", withdrawn, err)
	}
	return o.files.SyncDir("anew")
}
