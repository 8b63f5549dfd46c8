package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"go.etcd.io/bbolt"
)

func recordOptions(c Cold) Options {
	o := small()
	o.SegmentBytes, o.Cold = 60_000, c
	return o
}

// certify stores a certificate of a realistic size for a block.
func certify(t testing.TB, s *Store, m *maker, height uint64) {
	t.Helper()
	must(t, s.PutCertificates([]Certificate{{Height: height, Note: m.bytes(700)}}))
}

// recordStore returns a packed store with about seven tiles. Its blocks are of many sizes, one spans a whole tile, and
// every third lacks a certificate.
func recordStore(t *testing.T, c Cold) (s *Store, m *maker, dir string) {
	t.Helper()
	return recordStoreWith(t, recordOptions(c))
}

func recordStoreWith(t *testing.T, o Options) (s *Store, m *maker, dir string) {
	t.Helper()
	dir = t.TempDir()
	s, m = mustOpen(t, dir, o), newMaker(t, 44)
	m.config = m.bytes(32)
	for i := range uint64(50) {
		count := m.random.IntN(50)
		if i == 22 {
			count = 520
		}
		must(t, s.Commit(m.batch(m.block(count, 130, 40))))
		if i%3 != 2 {
			certify(t, s, m, i)
		}
	}
	packAll(t, s)
	return s, m, dir
}

func moveRecords(t testing.TB, s *Store) {
	t.Helper()
	for done := true; done; {
		var err error
		done, err = s.MoveRecords(t.Context(), 0, nil)
		must(t, err)
	}
}

// dumpSpans is like dump, for the reads of ranges.
func dumpSpans(t *testing.T, s *Store) string {
	t.Helper()
	var out strings.Builder
	head, _ := s.Head()
	must(t, s.Records(3, head.Size-3, func(index uint64, leaf []byte) error {
		fmt.Fprintln(&out, index, tlog.LeafHash(leaf))
		return nil
	}))
	for _, level := range []uint{0, 3, 8} {
		nodes := make([]digest.Digest, head.Size>>level)
		must(t, s.Nodes(level, 0, nodes))
		fmt.Fprintln(&out, nodes)
	}
	for height := range head.Height + 1 {
		c, ok, err := s.CertificateFrom(height)
		must(t, err)
		leaves, err := s.Leaves(height)
		must(t, err)
		fmt.Fprintln(&out, c.Height, tlog.LeafHash(c.Note), ok, tlog.LeafHash(bytes.Join(leaves, nil)))
	}
	return out.String()
}

func TestMovedRecordsAreReadAsBefore(t *testing.T) {
	c := newShelf()
	s, m, dir := recordStore(t, c)
	want, before := mustDump(t, s)+dumpSpans(t, s), mustVerify(t, s)
	if done, err := s.MoveRecords(t.Context(), time.Nanosecond, nil); done || err != nil {
		t.Fatalf("moved before their time: %v %v", done, err)
	}
	moveRecords(t, s)
	moveAll(t, s) // raw vectors can follow their records
	if s.ColdRecords() < 4*tileLeaves || s.ColdRecordSegments() < 2 || s.ColdSegments() < 2 {
		t.Fatalf("moved %+v, and the raw vectors of %d segments", s.tip.moved, s.ColdSegments())
	}
	for n := range s.ColdRecordSegments() {
		if _, err := os.Stat(packedPath(dir, n+1, kindRecord)); !missing(err) {
			t.Errorf("segment %d still has its records: %v", n+1, err)
		}
	}
	check := func(s *Store) {
		t.Helper()
		if mustDump(t, s)+dumpSpans(t, s) != want {
			t.Fatal("the store answers differently")
		}
		r := mustVerify(t, s)
		if r.ColdRecords != s.ColdRecords() || r.Cold == 0 || r.Records != before.Records || r.Blocks != before.Blocks ||
			r.RawVectors != before.RawVectors || r.Bytes != before.Bytes {
			t.Fatalf("verified %+v, before %+v", r, before)
		}
	}
	check(s)
	objects, err := s.coldObjects(&s.tip)
	must(t, err)
	for _, o := range objects {
		if int64(len(c.objects[o.Name])) != o.Bytes || len(objects) != len(c.objects) {
			t.Errorf("%+v is one of %d objects, cold storage has %d", o, len(objects), len(c.objects))
		}
	}
	backup := t.TempDir()
	if copied := copyTo(t, s, backup, Held{}); copied.ColdRecords != s.ColdRecordSegments() {
		t.Errorf("copied %+v", copied)
	}
	must(t, s.Close())
	o := recordOptions(c)
	for _, open := range []func(string, Options) (*Store, error){OpenReadOnly, OpenDamaged, Open} {
		s, err := open(backup, o)
		must(t, err)
		check(s)
		must(t, s.Close())
	}

	// Starting, committing and the reads that the transition makes do not touch cold storage.
	asked := c.asked
	o.SkipCold, o.DeferHistoryCheck = true, true
	s = mustOpen(t, dir, o)
	must(t, s.CheckIndex(t.Context()))
	must(t, s.KeepQuiet(7))
	must(t, s.Commit(m.batch(m.block(3, 130, 40))))
	_, err = s.Range()
	must(t, err)
	_, err = s.Record(0) // the genesis configuration
	must(t, err)
	for height := range uint64(50) {
		_, _, err := s.Block(height)
		must(t, err)
	}
	must(t, s.Scan(nil, nil, func(_, _ []byte) bool { return true }))
	if r := mustVerify(t, s); r.SkippedRecords < s.ColdRecords() || r.ColdRecords != 0 || c.asked != asked {
		t.Errorf("verified %+v, cold storage was asked %d times", r, c.asked-asked)
	}
	if got, err := decodeTip(s.tip.encode()[sealBytes:]); err != nil || got.quiet != 7 || got.moved != s.tip.moved {
		t.Errorf("the tip decodes as %+v, %v", got, err)
	}
	// Earlier programs refuse any version above quietVersion (TestALaterStoreIsRefusedAndLeftAlone).
	must(t, s.KeepQuiet(0))
	if version := s.tip.encode()[sealBytes]; version <= quietVersion {
		t.Errorf("the store has version %d", version)
	}
}

// Raw vectors expire in the same way whether or not their records have moved.
func TestRawVectorsOfMovedRecordsExpire(t *testing.T) {
	testtier.Integration(t)
	const below = 10
	var dumps [2]string
	for i := range dumps {
		o := recordOptions(newShelf())
		o.SegmentBytes = 15_000
		s, m, _ := recordStoreWith(t, o)
		whole := rawVectors(t, s)
		if i == 1 {
			moveRecords(t, s)
		}
		must(t, s.Commit(m.batch(decide(m, below))))
		dropped, gone := dropAll(t, s), uint64(0)
		for index := range whole {
			if _, err := s.RawVector(index); reason.Of(err) == reason.RawVectorExpired {
				gone++
			} else {
				must(t, err)
			}
		}
		r := mustVerify(t, s)
		if dropped == 0 || gone == 0 || r.Expired.RawVectors != gone || r.Expired.To >= below {
			t.Fatalf("%d segments and %d raw vectors were dropped, verified %+v", dropped, gone, r)
		}
		dumps[i] = fmt.Sprint(dropped, r.Expired, s.PrunedBelow())
		for height := range uint64(below + 1) {
			stored, err := s.Load(height)
			must(t, err)
			dumps[i] += fmt.Sprint(stored.RawVectors)
		}
	}
	if dumps[0] != dumps[1] {
		t.Error("other raw vectors expired after the records had moved")
	}
}

// A receipt needs the record, the first certificate that covers it, and the path to that certificate's root.
func TestAReceiptNeedsAtMostTwoReadsOfColdStorage(t *testing.T) {
	c := newShelf()
	s, _, _ := recordStore(t, c)
	moveRecords(t, s)
	most := 0
	for index := uint64(0); index < s.ColdRecords(); index += 5 {
		s.tiles = coldTiles{}
		s.tiles.init()
		c.asked = 0
		height, err := s.HeightOf(index)
		must(t, err)
		certificate, _, err := s.CertificateFrom(height)
		must(t, err)
		block, _, err := s.Block(certificate.Height)
		must(t, err)
		leaf, err := s.Record(index)
		must(t, err)
		path, err := tlog.InclusionProof(s, index, block.Size)
		must(t, err)
		must(t, tlog.VerifyInclusion(tlog.LeafHash(leaf), index, block.Size, path, block.Root))
		most = max(most, c.asked)
	}
	if most != 2 {
		t.Errorf("a receipt took up to %d reads, want 2", most)
	}
}

// Reading every old record must not leave every record in memory. The test scales the limits down to its small store.
func TestCachesOfOldRecordsAreBounded(t *testing.T) {
	testtier.Integration(t)
	const scale = 128
	s, m := mustOpen(t, t.TempDir(), recordOptions(newShelf())), newMaker(t, 46)
	m.config = m.bytes(32)
	history(t, s, m, 40, 128, false)
	s.tiles.cache.Limit /= scale
	s.packed.groups.Limit /= scale
	s.packed.index.Limit /= indexesKept / 4
	readAll := func() {
		for index := range uint64(40 * 128) {
			_, err := s.Record(index)
			must(t, err)
		}
	}
	check := func(name string, held, limit int) {
		t.Helper()
		if held == 0 || held > limit {
			t.Errorf("the cache of %s holds %d, want 1 to %d", name, held, limit)
		}
	}

	readAll()
	var groups, tiles int
	for _, group := range s.packed.groups.All() {
		groups += len(group.content)
	}
	check("groups", groups, groupsKeptBytes/scale)
	check("indexes", s.packed.index.Len(), 4)

	moveRecords(t, s)
	readAll()
	for _, tile := range s.tiles.cache.All() {
		tiles += tile.bytes
	}
	check("tiles", tiles, tilesKeptBytes/scale)
	if got := s.ColdCacheBytes(); got < tiles || got > tilesKeptBytes/scale {
		t.Errorf("ColdCacheBytes() = %d, want %d to %d", got, tiles, tilesKeptBytes/scale)
	}
}

// hanging is cold storage whose requests wait until they are released.
type hanging struct {
	Cold
	waiting, release chan struct{}
}

func (h hanging) Range(context.Context, string, int64, int64) ([]byte, error) {
	h.waiting <- struct{}{}
	<-h.release
	return nil, io.ErrClosedPipe
}

func (h hanging) Put(ctx context.Context, name string, _ io.Reader, _ int64) error {
	_, err := h.Range(ctx, name, 0, 0)
	return err
}

// While every kind of request hangs, commits continue, even those that remap store.db, and the store closes.
func TestHangingColdStorageBlocksNoCommit(t *testing.T) {
	c := newShelf()
	s, m, _ := recordStore(t, c)
	for s.ColdRecords() < 3*tileLeaves {
		_, err := s.MoveRecords(t.Context(), 0, nil)
		must(t, err)
	}
	h := hanging{c, make(chan struct{}), make(chan struct{})}
	s.options.Cold = h
	const index = tileLeaves + 9
	height, err := s.HeightOf(index)
	must(t, err)
	var readers sync.WaitGroup
	for i, read := range []func() error{
		func() error { _, err := s.Record(index); return err },
		func() error { _, err := s.RawVector(index); return err },
		func() error { _, err := s.LeafHash(index); return err },
		func() error { _, err := s.Load(height); return err },
		func() error { _, _, err := s.CertificateFrom(height); return err },
		func() error { _, err := s.CosignatureAt(height); return err },
		func() error { return s.Nodes(0, index, make([]digest.Digest, 2)) },
	} {
		readers.Go(func() {
			if err := read(); reason.Of(err) != reason.NotReady {
				t.Errorf("read %d: %v", i, err)
			}
		})
		<-h.waiting
	}
	for range 12 {
		must(t, s.Commit(m.batch(m.block(100, 130, 40))))
		certify(t, s, m, m.prev.Height)
	}
	packAll(t, s)
	readers.Go(func() {
		if _, err := s.MoveRecords(t.Context(), 0, nil); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("move: %v", err)
		}
	})
	<-h.waiting
	b := m.block(1, 130, 40)
	b.Writes = []state.Write{{Key: []byte("large"), Value: m.bytes(4 << 20)}}
	must(t, s.Commit(m.batch(b)))
	must(t, s.Close())
	close(h.release)
	readers.Wait()
	if d := s.DamagedRecords(); len(d) > 0 {
		t.Errorf("no answer counts as damage: %v", d)
	}
}

// Each step of a move fails: the upload, the read back, the transaction and the removal.
func TestMovingRecordsBrokenAtEachStep(t *testing.T) {
	testtier.Integration(t)
	s, _, sound := recordStore(t, newShelf())
	want := mustDump(t, s)
	must(t, s.Close())
	resume := func(what, dir string, c *shelf, moved bool) {
		t.Helper()
		s := mustOpen(t, dir, recordOptions(c))
		_, err := os.Stat(packedPath(dir, 1, kindRecord))
		if moved != missing(err) || moved != (s.ColdRecords() > 0) {
			t.Fatalf("%s: %d records moved, the file: %v", what, s.ColdRecords(), err)
		}
		mustVerify(t, s)
		moveRecords(t, s)
		objects, err := s.coldObjects(&s.tip)
		must(t, err)
		if mustDump(t, s) != want || len(objects) != len(c.objects) {
			t.Fatalf("%s: the store answers differently, or uses %d of %d objects", what, len(objects), len(c.objects))
		}
		must(t, s.Close())
	}
	for what, fail := range map[string]func(c *shelf){
		"lost":      func(c *shelf) { c.put = func(func()) error { return errBroken } },
		"persisted": func(c *shelf) { c.put = func(store func()) error { store(); return errBroken } },
		"nothing":   func(c *shelf) { c.put = func(func()) error { return nil } },
		"altered":   func(c *shelf) { c.answer = func(_ string, b []byte) ([]byte, error) { b[9] ^= 1; return b, nil } },
	} {
		c, dir := newShelf(), copyDir(t, sound)
		fail(c)
		s := mustOpen(t, dir, recordOptions(c))
		if done, err := s.MoveRecords(t.Context(), 0, nil); done || err == nil || errors.As(err, new(*DataLossError)) {
			t.Fatalf("%s: %v %v", what, done, err)
		}
		must(t, s.Close())
		c.put, c.answer = nil, nil
		resume(what, dir, c, false)
	}
	for at, step := range []string{"bbolt", "remove"} {
		for _, how := range []breakage{lost, persisted} {
			c, dir, d := newShelf(), copyDir(t, sound), newBreakingDisk(at+1, how)
			s := mustOpen(t, dir, recordOptions(c))
			s.options.disk = d
			if _, err := s.MoveRecords(t.Context(), 0, nil); !errors.Is(err, errBroken) || d.what != step {
				t.Fatalf("%s %s: %s failed with %v", step, how, d.what, err)
			}
			must(t, s.Close())
			d.cutPower(t, false)
			resume(step+" "+how.String(), dir, c, step == "remove" || how == persisted)
		}
	}
	c, dir := newShelf(), copyDir(t, sound)
	s = mustOpen(t, dir, recordOptions(c))
	patch(t, packedPath(dir, 1, kindRecord), 40, []byte{0xff, 0xfe})
	if _, err := s.MoveRecords(t.Context(), 0, nil); !errors.As(err, new(*DataLossError)) || len(c.objects) > 0 {
		t.Fatalf("damaged records were moved: %v", err)
	}
}

// fetchFrom is a Fetch that tries a lying replica, and then the given one unless it is nil.
func fetchFrom(honest, source *Store) Fetch {
	return func(_ context.Context, from func() uint64, to uint64, take func(uint64, [][]byte, []byte) error) (err error) {
		for i, peer := range []*Store{source, honest} {
			if peer == nil {
				break
			}
			err = nil
			for height := from(); height <= to && err == nil; height++ {
				leaves, _ := peer.Leaves(height)
				certificate, _ := peer.Certificate(height)
				if i == 0 {
					leaves = slices.Repeat([][]byte{[]byte("forged")}, len(leaves))
				}
				err = take(height, leaves, certificate)
			}
		}
		return err
	}
}

func TestDamagedObjectsOfRecordsAreReportedAndRepaired(t *testing.T) {
	testtier.Integration(t)
	peer, _, _ := recordStore(t, nil)
	want := dumpSpans(t, peer)
	for what, damage := range map[string]func(c *shelf, name string){
		"missing": func(c *shelf, name string) { delete(c.objects, name) },
		"cut":     func(c *shelf, name string) { c.objects[name] = c.objects[name][:len(c.objects[name])-1] },
		"altered": func(c *shelf, name string) { c.objects[name][len(c.objects[name])-99] ^= 4 },
	} {
		c := newShelf()
		s, m, dir := recordStore(t, c)
		moveRecords(t, s)
		row, err := s.tileRow(3)
		must(t, err)
		name := row.object.name()
		damage(c, name)
		report, err := s.Verify(t.Context(), nil)
		must(t, err)
		if p := report.Problems; len(p) != 1 || p[0].File != c.Where(name) || p[0].Height == None ||
			report.Blocks != 50 {
			t.Fatalf("%s: verified %d blocks, %v", what, report.Blocks, p)
		}
		index := uint64(report.Problems[0].Index)
		if _, err := s.Record(index); reason.Of(err) != reason.NotReady || errors.As(err, new(*DataLossError)) {
			t.Fatalf("%s: a replica reads %v", what, err)
		}
		<-s.FoundDamage()
		must(t, s.Commit(m.batch())) // the store still works
		must(t, s.Close())
		s, err = OpenDamaged(dir, recordOptions(c))
		must(t, err)
		if _, err := s.Record(index); !errors.As(err, new(*DataLossError)) {
			t.Fatalf("%s: an auditor reads %v", what, err)
		}
		must(t, s.Close())

		found := func() ColdDamage {
			t.Helper()
			s = mustOpen(t, dir, recordOptions(c))
			_, err := s.CheckCold(t.Context(), &ColdPlace{Tile: index >> tileLevel})
			if reason.Of(err) != reason.NotReady || len(s.DamagedRecords()) != 1 {
				t.Fatalf("%s: the probe finds %v", what, err)
			}
			return s.DamagedRecords()[0]
		}
		d, before := found(), maps.Clone(c.objects)
		if _, err := s.RepairRecords(t.Context(), d, fetchFrom(nil, peer)); err == nil || len(c.objects) != len(before) {
			t.Fatalf("%s: repaired with forged records: %v", what, err)
		}
		s.options.disk = newBreakingDisk(1, lost) // a crash between the upload and the transaction
		if _, err := s.RepairRecords(t.Context(), d, fetchFrom(peer, peer)); !errors.Is(err, errBroken) {
			t.Fatalf("%s: %v", what, err)
		}
		must(t, s.Close())
		d = found()
		if n, err := s.RepairRecords(t.Context(), d, fetchFrom(peer, peer)); err != nil || n == 0 ||
			len(s.DamagedRecords()) > 0 {
			t.Fatalf("%s: rebuilt %d tiles: %v", what, n, err)
		}
		delete(c.objects, name)
		if mustVerify(t, s); dumpSpans(t, s) != want {
			t.Fatalf("%s: the repaired store answers differently", what)
		}
	}
}

// history commits blocks of measurements as a ledger of 64 meters does, with the state that grows: counter pages, an
// endorsement set and a root of the register for each block. It packs and moves as it goes if move is set.
func history(t testing.TB, s *Store, m *maker, blocks, perBlock int, move bool) {
	t.Helper()
	const meters = 64
	for range blocks {
		b := m.block(perBlock, 130, 8)
		m.leaves = nil
		values := map[string][]byte{
			state.PrefixSet + string(m.bytes(32)):                     m.bytes(8),
			state.PrefixTree + "r\x00" + string(number(b.Ref.Height)): m.bytes(100),
		}
		for i := range uint64(perBlock) {
			n := b.Ref.Height*uint64(perBlock) + i
			values[state.PageKey(fmt.Sprintf("meter-%07d", n%meters), n/meters)] = m.bytes(3 + 4*state.CountersPerPage)
		}
		b.Writes, b.Cosignature = inOrder(values), m.bytes(260)
		must(t, s.Commit(m.batch(b)))
		certify(t, s, m, b.Ref.Height)
		if packAll(t, s); move {
			moveRecords(t, s)
		}
	}
}

// localBytes returns the size of the files of records, and of the pages of store.db up to the last one ever used.
func localBytes(t testing.TB, s *Store) int64 {
	t.Helper()
	u, err := s.Usage(t.Context())
	must(t, err)
	size := u.Packed.RecordBytes
	must(t, view(s.db, func(tx *bbolt.Tx) error {
		size += tx.Size()
		return nil
	}))
	return size
}

// countedFile counts the bytes read.
type countedFile struct {
	io.ReaderAt
	bytes int
}

func (f *countedFile) ReadAt(b []byte, offset int64) (int, error) {
	f.bytes += len(b)
	return f.ReaderAt.ReadAt(b, offset)
}

// The pages that moves free are reused, so the disk grows by a few bytes for each measurement. The check at a start
// reads almost none of them.
func TestOldMeasurementsTakeLittleDiskAndStartTime(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	const perBlock, early, more = 64, 150, 750
	o := recordOptions(newShelf())
	o.SegmentBytes, o.MapBytes = 200_000, 1<<26
	s, m := mustOpen(t, t.TempDir(), o), newMaker(t, 45)
	m.config = m.bytes(32)
	read := func(quick *quickWalk) int {
		content, err := os.ReadFile(s.db.Path())
		must(t, err)
		f := &countedFile{ReaderAt: bytes.NewReader(content)}
		must(t, checkPagesFrom(f, false, quick))
		return f.bytes
	}
	history(t, s, m, early, perBlock, true)
	size, quick, whole := localBytes(t, s), read(new(quickWalk)), read(nil)
	history(t, s, m, more, perBlock, true)
	each := float64(localBytes(t, s)-size) / (more * perBlock)
	quick, whole = read(new(quickWalk))-quick, read(nil)-whole
	t.Logf("%.1f local bytes for each measurement; a start reads %d more bytes of %d more", each, quick, whole)
	if each > 30 || quick > whole/4 {
		t.Error("want at most 30 bytes, and a quarter")
	}
}

// BenchmarkOldMeasurement reports the local bytes that each old measurement keeps, for several block sizes.
func BenchmarkOldMeasurement(b *testing.B) {
	for _, perBlock := range []int{8, 16, 64, 512} {
		b.Run(fmt.Sprintf("block=%d", perBlock), func(b *testing.B) {
			o := recordOptions(newShelf())
			o.SegmentBytes, o.MapBytes = 200_000, 1<<28
			s, m := mustOpen(b, b.TempDir(), o), newMaker(b, 45)
			m.config = m.bytes(32)
			history(b, s, m, 20_000/perBlock, perBlock, true)
			size, blocks := localBytes(b, s), b.N*(100_000/perBlock)
			history(b, s, m, blocks, perBlock, true)
			b.ReportMetric(float64(localBytes(b, s)-size)/float64(blocks*perBlock), "B/measurement")
		})
	}
}

// A store with a long history shrinks at the first start after that history has moved. Damage in the pages that a
// start skips is found afterwards, and damage in the list of free pages is still found at once.
func TestMigratedStoreShrinksAndIsStillChecked(t *testing.T) {
	dir, o := t.TempDir(), recordOptions(nil)
	o.SegmentBytes, o.MapBytes = 200_000, 1<<26
	s, m := mustOpen(t, dir, o), newMaker(t, 46)
	m.config = m.bytes(32)
	history(t, s, m, 200, 64, false)
	want, before := mustVerify(t, s), localBytes(t, s)
	must(t, s.Close())
	o.Cold, o.DeferHistoryCheck, o.compactBytes = newShelf(), true, 1
	s = mustOpen(t, dir, o)
	moveRecords(t, s)
	must(t, s.Close())
	path := filepath.Join(dir, dbName)
	uncompacted := copyDir(t, dir)
	must(t, os.WriteFile(path+".compact", []byte("left by a crash"), 0o600))
	s = mustOpen(t, dir, o)
	if after, got := localBytes(t, s), mustVerify(t, s); after > before/3 || got.Bytes != want.Bytes || !s.unchecked {
		t.Fatalf("%d bytes became %d, verified %+v, want %+v", before, after, got, want)
	}
	history(t, s, m, 2, 64, true)
	must(t, s.CheckIndex(t.Context()))
	ref, _, err := s.Block(90)
	must(t, err)
	must(t, s.Close())

	content, err := os.ReadFile(path)
	must(t, err)
	patch(t, path, int64(bytes.Index(content, ref.Header[:])), []byte{^ref.Header[0]})
	s = mustOpen(t, dir, o)
	_, _, err = s.Block(90)
	if !errors.As(err, new(*DataLossError)) || !errors.As(s.CheckIndex(t.Context()), new(*DataLossError)) {
		t.Errorf("a damaged row was not found: %v", err)
	}

	content, err = os.ReadFile(filepath.Join(uncompacted, dbName))
	must(t, err)
	meta, err := readMetaFrom(bytes.NewReader(content))
	must(t, err)
	for bit := range 8 * 64 {
		at := int(meta.freelist*meta.pageSize) + boltPageHeader + bit/8
		content[at] ^= 1 << (bit % 8)
		if checkPagesFrom(bytes.NewReader(content), false, new(quickWalk)) == nil {
			t.Fatalf("bit %d of the list of free pages was flipped unnoticed", bit)
		}
		content[at] ^= 1 << (bit % 8)
	}
}

func FuzzDecodeTile(f *testing.F) {
	tile := &coldTile{leaves: slices.Repeat([][]byte{{1, 2}}, tileLeaves)}
	f.Add(tile.encode())
	tile.blocks = []signedBlock{{height: 300, certificate: []byte("note")}, {height: 301, cosignature: []byte("line")}}
	f.Add(tile.encode())
	f.Fuzz(func(t *testing.T, content []byte) {
		tile, err := decodeTile(content)
		if err != nil {
			return
		}
		again, err := decodeTile(tile.encode())
		if err != nil || again.hash() != tile.hash() || !bytes.Equal(again.encode(), tile.encode()) {
			t.Fatalf("the tile does not survive encoding: %v", err)
		}
	})
}

func FuzzDecodeColdRows(f *testing.F) {
	f.Add(uint64(1), (&tileRow{stored: 9, nodes: make([]digest.Digest, 2)}).encode()[sealBytes:])
	f.Add(uint64(2), encodeColdBlock(&blockValue{ref: state.BlockRef{Size: 3}, cold: &coldBlock{}})[sealBytes:])
	f.Fuzz(func(t *testing.T, key uint64, v []byte) {
		if row, err := decodeTileRow(key, v); err == nil && !bytes.Equal(row.encode()[sealBytes:], v) {
			t.Fatal("the row of a tile does not survive encoding")
		}
		if b, err := decodeColdBlock(key, v); err == nil && !bytes.Equal(encodeColdBlock(&b)[sealBytes:], v) {
			t.Fatal("the row of a block does not survive encoding")
		}
	})
}
