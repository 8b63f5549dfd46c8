package outbox

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

const (
	headName     = "head"
	identityName = "identity"
)

// Damage is a damaged or missing file that Open found.
type Damage struct {
	Counter uint64 // the sample concerned, or 0
	Err     error  // matches ErrDamaged
}

// Open recovers the outbox from its directory. It succeeds on a full disk and despite damaged files; see Damage and
// Lost.
func Open(files Files, options Options) (*Outbox, error) {
	identity := identityOf(options.NetworkID, options.MeterID)
	o := &Outbox{
		files: files, reserve: &reserve{files: files}, owner: tagOf(identity),
		maxBytes: options.MaxBytes, maxReceipts: options.MaxReceipts, queue: make(map[uint64]int64),
	}
	if err := o.recover(identity); err != nil {
		return nil, fmt.Errorf("open outbox: %w", MarkFull(err))
	}
	return o, nil
}

func (o *Outbox) recover(identity string) error {
	if err := o.prepare(); err != nil {
		return err
	}
	s, err := takeSurvey(o.files, &o.owner)
	if err != nil {
		return err
	}
	if err := o.claim(identity, s); err != nil {
		return err
	}
	o.adopt(s)
	if err := o.removeLinkCopies(); err != nil {
		return err
	}
	if o.lost == nil {
		if err := o.repair(); err != nil {
			return err
		}
	}
	return IgnoreFull(o.reserve.fill())
}

// prepare creates the directories and removes unfinished writes.
func (o *Outbox) prepare() error {
	for _, dir := range []string{"queue", "receipts", "refused", "damaged"} {
		if err := o.files.MakeDir(dir); err != nil {
			return err
		}
	}
	if err := IgnoreFull(o.files.MakeDir("anew")); err != nil { // the first release did not create it
		return err
	}
	for _, dir := range []string{".", "queue", "receipts", "refused"} {
		files, err := o.files.List(dir)
		if err != nil {
			return err
		}
		for _, f := range files {
			if strings.HasSuffix(f.Name, temporary) && !strings.HasPrefix(f.Name, linkPrefix) {
				if err := o.files.Remove(dir + "/" + f.Name); err != nil {
					return err
				}
			}
		}
		// The previous process may have crashed between a rename and its sync. The files seen here must be durable
		// before anything depends on them.
		if err := o.files.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}

func identityOf(network digest.Digest, meterID string) string {
	return fmt.Sprintf("network %s\nmeter %s\n", network, meterID)
}

var identityForm = regexp.MustCompile(`^network [0-9a-f]{64}\nmeter [[:graph:]]+\n$`)

// claim checks that the outbox belongs to this meter. If the identity file is missing or differs, the other files
// decide.
func (o *Outbox) claim(want string, s *survey) error {
	got, err := o.files.Read(identityName)
	missing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !missing {
		return err
	}
	if string(got) == want {
		return nil
	}

	const advice = "give each meter its own directory"
	if identityForm.Match(got) && (s.foreignFiles || !s.ownFiles) {
		return remedy.With(fmt.Errorf("it belongs to %q, not to %q", got, want), advice)
	}
	if s.foreignFiles {
		return remedy.With(fmt.Errorf("it holds the chain of another meter than %q", want), advice)
	}
	if !missing {
		o.report(0, fmt.Errorf("%s has %.200q, want %q", identityName, got, want))
		if err := move(o.files, identityName, "damaged/"+identityName); err != nil {
			return IgnoreFull(err)
		}
	}
	return IgnoreFull(o.replace(forOther, identityName, []byte(want))) // the next Open tries again
}

// adopt builds the index from a survey. A damaged file is not indexed, and stays in place until the link is known.
func (o *Outbox) adopt(s *survey) {
	o.head = s.head
	o.headStem = s.stem
	o.headSaved = s.saved
	o.linkName = s.linkName
	o.damaged = s.damaged
	o.refused = len(s.refused)
	for _, item := range s.queued {
		if !slices.ContainsFunc(s.damaged, func(d damagedFile) bool { return d.name == queueName(item.Counter) }) {
			o.queue[item.Counter] = item.Size
			o.bytes += item.Size
		}
	}
	for _, r := range s.receipts {
		// if the sample is still queued, its receipt was stored before a crash and will be stored again
		if _, again := o.queue[r.Counter]; !again {
			o.countReceipt(r.Counter)
		}
	}

	for _, d := range s.damaged {
		o.report(d.counter, fmt.Errorf("%s: %w", d.name, d.cause))
	}
	isHead := func(item Item) bool { return item.Counter == s.head.Counter }
	located := slices.ContainsFunc(s.queued, isHead) || slices.ContainsFunc(s.receipts, isHead) ||
		slices.ContainsFunc(s.refused, isHead)
	if !s.saved && !located {
		o.missing = s.head.Counter
	}
	if o.missing != 0 && len(s.damaged) == 0 {
		o.report(s.head.Counter, fmt.Errorf("the file of the newest sample, counter %d, is missing", s.head.Counter))
	}
	if blockers := s.blockers(); len(blockers) > 0 {
		o.lost = &lostLink{counter: s.newestCounter(), blockers: blockers}
	}
}

func (o *Outbox) report(counter uint64, err error) {
	o.found = append(o.found, Damage{Counter: counter, Err: fmt.Errorf("%w: %w", ErrDamaged, err)})
}

// Damage returns the damage that Open found.
func (o *Outbox) Damage() []Damage { return o.found }

// repair restores both copies of the link, and then sets the damaged files aside. On a full disk it leaves the rest
// to the next Open. The caller holds o.settling and o.adding, or is Open.
func (o *Outbox) repair() error {
	previous := o.linkName
	if err := IgnoreFull(o.copyLink(o.Head())); err != nil {
		return err
	}
	if o.linkName == "" { // the disk is full, and an outdated copy must not stay
		if err := o.removeLinkCopies(); err != nil {
			return err
		}
	}
	if o.linkName != previous {
		if err := o.files.SyncDir("queue"); err != nil {
			return err
		}
	}

	if o.missing != 0 {
		if err := o.markMissing(o.missing); err != nil {
			return IgnoreFull(err)
		}
	}

	// A damaged standing file goes first, because saving the head would overwrite it.
	if err := o.setAsideDamaged(func(name string) bool { return name == standingName }); err != nil {
		return IgnoreFull(err)
	}
	if err := o.saveHead(forHead); err != nil {
		return IgnoreFull(err)
	}
	return IgnoreFull(o.setAsideDamaged(func(name string) bool { return name == headName || dirOf(name) == "queue" }))
}

// markMissing puts an empty file into damaged/ in place of a missing sample. If the sample's link is lost later, that
// file still shows that the counter was used.
func (o *Outbox) markMissing(counter uint64) error {
	if _, err := o.files.Read(damagedName(counter)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := o.files.Write(damagedName(counter)); err != nil {
		return err
	}
	return o.files.SyncDir("damaged")
}

// setAsideDamaged moves the selected damaged files to damaged/, unless they have been replaced.
func (o *Outbox) setAsideDamaged(selected func(name string) bool) error {
	for _, d := range o.damaged {
		if !selected(d.name) {
			continue
		}
		content, err := o.files.Read(d.name)
		if err == nil && digest.Plain(content) == d.content {
			err = move(o.files, d.name, "damaged/"+path.Base(d.name))
		}
		if err := ignoreNotExist(err); err != nil {
			return fmt.Errorf("set %s aside: %w", d.name, err)
		}
	}
	return nil
}

// lostLink describes a chain whose newest link may be in a damaged file only. Such files stay in place, so that no
// restart and no earlier build can take an older link for the newest.
type lostLink struct {
	counter  uint64 // the highest counter that is known to be used
	blockers []damagedFile
}

func (o *Outbox) linkLost() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.lost != nil
}

// Lost returns nil if Head is the newest link of the chain. Otherwise the error matches ErrDamaged, and the meter must
// sign nothing. The queue can still be delivered.
func (o *Outbox) Lost() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.lost == nil {
		return nil
	}
	var names []string
	for _, d := range o.lost.blockers {
		names = append(names, d.name)
	}
	files := strings.Join(names, " and ")
	err := fmt.Errorf("%w: the newest link of the chain was lost with %s; the meter sends its intact samples, but "+
		"signs nothing until a gateway shows that link on the ledger", ErrDamaged, files)
	return remedy.With(err, "let the meter deliver its samples. If this error remains, stop the meter and move "+files+
		" out of its outbox. It then goes on from its newest intact sample and reuses the next counter, so give it a "+
		"new key from that counter on, unless the lost sample was never sent "+
		"(docs/operate/incidents.md#a-meters-outbox-is-full-or-damaged)")
}

// Confirm tells the outbox that the ledger has no newer link than Head. That ends the state that Lost reports, unless
// a damaged file shows that a higher counter was used.
func (o *Outbox) Confirm() error {
	if !o.linkLost() {
		return nil
	}
	o.settling.Lock()
	defer o.settling.Unlock()
	o.adding.Lock()
	defer o.adding.Unlock()

	o.mu.Lock()
	found := o.lost != nil && o.head.Counter >= o.lost.counter
	if found {
		o.lost = nil
	}
	o.mu.Unlock()
	if !found {
		return nil
	}
	return o.repair()
}
