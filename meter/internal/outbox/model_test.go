package outbox

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/testseed"
)

var seeds = flag.Int("seeds", 1, "number of fresh seeds for TestModel")

// life is a meter's life on a disk that fails, fills up and decays. Its rules are what the owner of a meter needs:
//
//   - The outbox always opens.
//   - The chain continues from the newest sample that was acknowledged or sent, or not at all.
//   - It stops only if the link was stored once, and then the ledger or the documented remedy restarts it.
//   - No intact sample is lost, and each can be delivered, even while another program keeps the disk full.
//   - The meter measures whenever there is room.
//   - Only the oldest receipts beyond the limit are deleted.
type life struct {
	*world
	rng     *rand.Rand
	limit   int
	log     []string
	covered map[string]int

	links     map[uint64]Head // the samples that were acknowledged or sent
	certified Head            // the newest sample on the ledger
	harmed    map[uint64]bool // the samples that have lost a file
	twice     bool            // the newest link has been stored twice since the last damage or failed write
	reserved  bool            // the reserve was complete, and nothing has harmed it since
}

func (l *life) note(format string, args ...any) { l.log = append(l.log, fmt.Sprintf(format, args...)) }

func (l *life) require(ok bool, format string, args ...any) {
	l.t.Helper()
	if !ok {
		l.t.Fatalf("%s\nafter: %s", fmt.Sprintf(format, args...), strings.Join(l.log[max(0, len(l.log)-12):], "; "))
	}
}

// newest returns the newest sample that was acknowledged or sent.
func (l *life) newest() (link Head) {
	for _, other := range l.links {
		if other.Counter > link.Counter {
			link = other
		}
	}
	return link
}

// use records that a sample was acknowledged or sent.
func (l *life) use(e *Entry) {
	link := headOf(e)
	old, used := l.links[link.Counter]
	l.require(!used || old == link, "counter %d was signed twice", link.Counter)
	before, known := l.links[link.Counter-1]
	l.require(!known || before.Digest == e.Sample.Previous, "sample %d names another predecessor", link.Counter)
	l.links[link.Counter] = link
}

func (l *life) open(files Files) {
	l.m.fail = nil
	limited := options
	limited.MaxReceipts = l.limit
	o, err := Open(files, limited)
	l.require(err == nil, "the outbox does not open: %v", err)
	l.o = o
	if o.Lost() != nil {
		return
	}
	head, newest := o.Head(), l.newest()
	// A sample whose Add failed may reappear.
	l.require(head == newest || head.Counter > newest.Counter, "the head is %+v, want %+v", head, newest)
	if head.Counter > 0 {
		l.links[head.Counter] = head // a heartbeat may name it
	}
}

// restart opens the outbox, and gets it going again if its link is lost.
func (l *life) restart() {
	l.open(l.m)
	if l.o.Lost() != nil {
		l.require(!l.twice, "the link is lost although it was stored twice: %v", l.o.Lost())
		l.restoreLink()
	}
	if !l.m.disk.limited {
		l.twice = true
		l.reserved = true
	}
}

// askLedger does what a meter does when a gateway reports its position.
func (l *life) askLedger() {
	if l.certified.Counter > l.o.Head().Counter {
		l.require(l.o.GoOn(l.certified) == nil, "the chain does not go on after the ledger's sample")
	}
	l.require(l.o.Confirm() == nil, "the position is not confirmed")
}

func (l *life) restoreLink() {
	l.note("link lost")
	l.require(errors.Is(l.o.Add(next(l.t, l.o.Head(), 0)), ErrDamaged), "a sample was added after the link was lost")
	l.m.disk = disk{}
	l.askLedger()
	l.deliver(len(l.o.Pending()))
	l.checkSamples()
	l.open(l.m)
	l.askLedger()
	lost := l.o.Lost()
	if lost == nil {
		l.covered["link from the ledger"]++
		l.require(l.o.Head().Counter >= l.newest().Counter, "the head is %+v, want %+v", l.o.Head(), l.newest())
		return
	}

	l.covered["remedy"]++
	for name := range maps.Clone(l.m.names) {
		if strings.Contains(lost.Error(), " "+name+" ") {
			l.require(l.m.Remove(name) == nil, "%s cannot be moved", name)
		}
	}
	o, err := Open(l.m, options)
	l.require(err == nil && o.Lost() == nil, "the remedy does not work: %v", lost)
	l.o = o
	l.askLedger()
	for counter := range l.links { // the owner has given these counters to a new key
		if counter > o.Head().Counter {
			l.require(l.harmed[counter], "the remedy gives up the intact sample %d", counter)
			delete(l.links, counter)
			delete(l.added, counter)
		}
	}
	l.open(l.m)
}

func (l *life) measure() error {
	l.salt++
	e := next(l.t, l.o.Head(), l.salt)
	if err := l.o.Add(e); err != nil {
		return err
	}
	l.use(e)
	l.added[e.Sample.Counter] = e.Sample.Digest
	delete(l.harmed, e.Sample.Counter)
	l.reserved = true
	return nil
}

// deliver sends n samples in any order and stores their receipts.
func (l *life) deliver(n int) error {
	pending := l.o.Pending()
	l.rng.Shuffle(len(pending), func(i, j int) { pending[i], pending[j] = pending[j], pending[i] })
	var batch []Settlement
	for _, item := range pending[:min(n, len(pending))] {
		e, err := l.o.Read(item.Counter)
		if err != nil {
			excused := l.harmed[item.Counter] || errors.Is(err, ErrNotPending)
			l.require(excused, "the intact sample %d cannot be read: %v", item.Counter, err)
			continue
		}
		l.use(e)
		if item.Counter > l.certified.Counter {
			l.certified = headOf(e)
		}
		batch = append(batch, Settlement{item.Counter, receiptOf(item.Counter)})
	}
	if err := l.o.Settle(batch); err != nil {
		return err
	}
	return l.prune()
}

func (l *life) prune() error {
	before, _ := l.o.Receipts()
	err := l.o.Prune(func(uint64) Retention { return Delete })
	after, _ := l.o.Receipts()
	kept := len(before)
	if l.limit > 0 {
		kept = min(kept, l.limit)
	}
	for i, item := range before {
		if slices.Contains(after, item) {
			continue
		}
		l.require(i < len(before)-kept || len(l.harmed) > 0 && i < len(before)-1, "receipt %d was deleted from %v",
			item.Counter, counters(before))
		l.covered["receipt deleted"]++
		delete(l.added, item.Counter)
	}
	settled := slices.DeleteFunc(after, func(item Item) bool { return l.o.Has(item.Counter) })
	if err == nil && l.o.Lost() == nil && len(l.harmed) == 0 {
		l.require(len(settled) <= kept, "receipts %v exceed the limit of %d", counters(settled), l.limit)
	}
	return err
}

func (l *life) refuse() error {
	pending := l.o.Pending()
	if len(pending) == 0 {
		return nil
	}
	e, err := l.o.Read(pending[l.rng.IntN(len(pending))].Counter)
	if err != nil {
		return nil //nolint:nilerr // deliver checks why a sample cannot be read.
	}
	if _, err := l.o.Receipt(e.Sample.Counter); err == nil { // a gateway does not refuse a certified sample
		return nil
	}
	l.use(e)
	return l.o.Refuse(Refusal{Counter: e.Sample.Counter, Reason: "R"})
}

// checkSamples checks that every intact sample is queued, refused or has its receipt.
func (l *life) checkSamples() {
	for counter := range l.added {
		receipt, _ := l.o.Receipt(counter)
		_, err := l.o.RefusedEntry(counter)
		kept := l.o.Has(counter) || err == nil || bytes.Equal(receipt, receiptOf(counter))
		l.require(kept || l.harmed[counter], "sample %d is lost", counter)
	}
	_, err := Peek(l.m)
	l.require(err == nil, "the backlog cannot be shown: %v", err)
}

// work does one ordinary thing, during which a write or the power may fail.
func (l *life) work() {
	failed := false
	l.m.fail = func(string, string) fault {
		if l.rng.IntN(40) > 0 {
			return none
		}
		failed = true
		return fault(1 + l.rng.IntN(2))
	}
	var err error
	switch choice := l.rng.IntN(10); {
	case choice < 6:
		err = l.measure()
		l.note("measure: %v", err)
	case choice < 9:
		err = l.deliver(1 + l.rng.IntN(3))
		l.note("deliver: %v", err)
	default:
		err = l.refuse()
		l.note("refuse: %v", err)
	}
	l.m.fail = nil

	full := l.m.disk.limited && errors.Is(err, ErrFull)
	l.require(err == nil || failed || full, "an error without a cause: %v", err)
	if failed || full {
		l.twice = false
	}
	if failed && l.m.disk.limited {
		l.reserved = false
	}
	if failed && l.rng.IntN(2) == 0 || l.rng.IntN(15) == 0 {
		l.note("power cut")
		l.m = l.m.crash(l.rng)
		l.restart()
	}
}

// fill lets another program fill the disk, and perhaps keep it full.
func (l *life) fill() {
	l.m.disk = disk{limited: true, free: l.rng.IntN(3), greedy: l.rng.IntN(2) == 0}
	l.note("disk %+v", l.m.disk)
}

// drain delivers the whole queue, which must work on a full disk too.
func (l *life) drain() {
	err := l.deliver(len(l.o.Pending()))
	l.note("drain: %v", err)
	if !l.reserved {
		return
	}
	l.require(err == nil, "the queue cannot be delivered: %v", err)
	for _, item := range l.o.Pending() {
		l.require(l.harmed[item.Counter], "sample %d stays in the queue", item.Counter)
	}
	if l.m.disk.limited && l.m.disk.greedy {
		l.covered["drained on a full disk"]++
	}
}

// damage harms one file while the meter is off. It harms the preferred kind of file, if there is such a file.
func (l *life) damage(preferred string) {
	l.m = l.m.crash(l.rng)
	byKind := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(l.m.names)) {
		byKind[l.kindOf(name)] = append(byKind[l.kindOf(name)], name)
	}
	kinds := slices.Sorted(maps.Keys(byKind))
	kind := kinds[l.rng.IntN(len(kinds))]
	if byKind[preferred] != nil {
		kind = preferred
	}
	name := byKind[kind][l.rng.IntN(len(byKind[kind]))]
	content := slices.Clone(l.m.names[name])
	how := harms[l.rng.IntN(len(harms))]
	if len(content) == 0 {
		how = "missing"
	}
	// Nothing shows that the only copy of something is missing, or whose directory has no sample and no identity.
	unowned := kind == "identity" && how == "flipped" && !l.twice
	stem := strings.TrimSuffix(name, path.Ext(name))
	halfRefusal := path.Dir(name) == "refused" && l.exists(stem+".sample") != l.exists(stem+".json")
	lastTrace := how == "missing" && (!l.twice || halfRefusal || kind == "damaged.sample")
	if lastTrace || unowned {
		l.restart()
		return
	}

	switch how {
	case "emptied":
		l.m.names[name] = nil
	case "truncated":
		l.m.names[name] = content[:l.rng.IntN(len(content))]
	case "flipped":
		content[l.rng.IntN(len(content))] ^= 1 << l.rng.IntN(8)
		l.m.names[name] = content
	case "missing":
		delete(l.m.names, name)
	}
	l.m.durable = maps.Clone(l.m.names)
	l.note("%s %s", name, how)
	l.covered[kind+" "+how]++
	var counter uint64
	if _, err := fmt.Sscanf(path.Base(name), "%d.", &counter); err == nil {
		l.harmed[counter] = true
	}
	if kind == "head" || kind == "standing" {
		l.harmed[l.newest().Counter] = true
	}
	l.reserved = l.reserved && !l.m.disk.limited
	if l.m.disk.limited {
		l.covered["damage on a full disk"]++
	}
	l.restart()
	l.twice = l.twice && !l.m.disk.limited
}

func (l *life) exists(name string) bool {
	_, ok := l.m.names[name]
	return ok
}

var harms = []string{"emptied", "truncated", "flipped", "missing"}

func (l *life) kindOf(name string) string {
	switch {
	case name == queueName(l.newest().Counter):
		return "newest sample"
	case strings.HasPrefix(name, "queue/"+linkPrefix):
		return "second copy"
	case strings.HasPrefix(name, "reserve"):
		return "reserve"
	case path.Dir(name) == ".":
		return name
	}
	return path.Dir(name) + path.Ext(name)
}

// loseSafeguards measures for a while, and leaves the meter off. The outbox then has neither the link's second copy nor
// the reserve, like one that a release before 0.7.0 stored.
func (l *life) loseSafeguards() {
	l.m.disk = disk{}
	l.restart()
	l.note("no second copy and no reserve")
	for range l.rng.IntN(4) {
		l.require(l.measure() == nil, "the meter does not measure although there is room")
		l.require(l.deliver(l.rng.IntN(3)) == nil, "the meter does not deliver although there is room")
	}
	if l.rng.IntN(2) == 0 { // only the head file then has the newest link
		l.note("queue delivered, receipts archived")
		l.require(l.deliver(len(l.o.Pending())) == nil, "the meter does not deliver although there is room")
		receipts, _ := l.o.Receipts()
		for _, item := range receipts {
			l.require(l.m.Remove(ReceiptName(item.Counter)) == nil, "receipt %d cannot be moved", item.Counter)
			delete(l.added, item.Counter)
		}
		l.require(l.m.SyncDir("receipts") == nil, "the archive is not durable")
	}
	for name := range maps.Clone(l.m.names) {
		if strings.HasSuffix(name, ".tmp") || strings.HasPrefix(name, "reserve") {
			l.require(l.m.Remove(name) == nil, "%s cannot be removed", name)
		}
	}
	l.twice = false
	l.reserved = false
}

func (l *life) step() {
	switch choice := l.rng.IntN(30); {
	case choice < 18:
		l.work()
	case choice < 20:
		l.fill()
	case choice < 22:
		l.drain()
	case choice < 24:
		l.note("room")
		l.m.disk = disk{}
		l.require(l.measure() == nil, "the meter does not measure although there is room")
	case choice < 28:
		l.damage("")
	case choice < 29:
		l.loseSafeguards()
		l.damage([]string{"head", "newest sample", ""}[l.rng.IntN(3)])
	default:
		l.loseSafeguards()
		l.fill()
		l.restart()
		l.covered["upgrade on a full disk"]++
	}
	l.checkSamples()
}

func TestModel(t *testing.T) {
	covered := map[string]int{}
	run := func(seed uint64) {
		for round := range uint64(50) {
			t.Run(fmt.Sprintf("seed %d round %d", seed, round), func(t *testing.T) {
				rng := rand.New(rand.NewPCG(seed, round))
				l := &life{world: newWorld(t), rng: rng, limit: rng.IntN(4), covered: covered, links: map[uint64]Head{},
					harmed: map[uint64]bool{}}
				l.restart()
				for range 80 {
					l.step()
				}
			})
		}
	}

	run(1)
	run(2612347312483128493)  // a failed move into the reserve, and then a power cut
	run(15403141821934974020) // a missing refused sample, no second copy, and then a damaged head
	run(13947535044336687530) // a missing sample, no second copy, and then a damaged standing file
	want := []string{"second copy missing", "link from the ledger", "remedy", "receipt deleted",
		"drained on a full disk", "damage on a full disk", "upgrade on a full disk"}
	for _, kind := range []string{"newest sample", "queue.sample", "head", "standing", "identity", "reserve",
		"receipts.receipt", "refused.sample", "refused.json"} {
		for _, how := range harms {
			want = append(want, kind+" "+how)
		}
	}
	for _, what := range want {
		if covered[what] == 0 {
			t.Errorf("the fixed seed does not cover %q", what)
		}
	}

	first := testseed.New(t)
	for i := range uint64(*seeds) {
		run(first + i)
	}
}
