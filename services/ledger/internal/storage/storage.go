// Package storage keeps one replica's ledger on disk: the bytes of records and raw vectors, the Merkle tree, the
// state, the replica's lock and its position in the ordering log.
//
// Source: architecture, "Storage", rules C1, C2, R2, R4; RFC 6962 section 2.1 for the tree; the bbolt file format
// (go.etcd.io/bbolt v1.5.0, internal/common).
//
//	dir/LOCK             held by the one process that may write
//	dir/store.db         bbolt: everything but the bytes of leaves and raw vectors
//	dir/segments/*.seg   frames of bytes, append only (segment.go)
//	dir/segments/*.rec   records of a full segment, in compressed groups (packedfile.go)
//	dir/segments/*.raw   raw vectors of a full segment
//
// Invariants:
//   - A block's frames are fsynced before the single bbolt transaction that commits the block. So everything that
//     bbolt refers to is on disk, and a crash leaves all of a batch or none of it.
//   - The same transaction writes the state, the lock, the cosignature, the applied index and the entry digests, so
//     none of them is ever ahead of another.
//   - Segment bytes below the committed tail never change. Bytes above it belong to no block, and Open removes
//     them. A full segment is packed once, as a whole: two files with the same items replace its frames, and a
//     transaction records which form is valid (pack.go).
//   - Every value in bbolt has a CRC-32C over table, key and value. Every frame has one over length, kind, leaf
//     index and bytes. Reads check them and so detect accidental damage. Verify also detects whatever digests can
//     reveal.
//   - Each page of counters is in one of two tables. The newest pages of all meters are kept together
//     (counterpages.go).
//   - The state changes of the newest blocks may be stored separately until they are merged into the state tables
//     (changes.go, deferred.go). The values of meters may be compressed (templates.go).
//   - Raw vectors of the oldest packed segments may be in cold storage (cold.go).
//   - The oldest records may be in cold storage, with their hashes and certificates (coldtile.go, coldmove.go). The
//     state, block references, upper tree nodes and configurations stay, so a commit never reads cold storage.
//   - An absent raw vector is recorded as absent, and an expiry decision in the state covers its block (expire.go).
//     Any other absence is damage.
//   - A write fails if store.db or the newest segment was deleted or replaced (files.go).
//   - Damage is reported (DataLossError), and never served. Only objects of records are repaired (coldrepair.go).
//
// Known holes:
//  1. An attacker who can write the files can also compute checksums. A state value that was replaced together with
//     its checksum is detected only by replaying the records, which an audit does and Verify does not.
//  2. A disk that acknowledges flushes without performing them, or an old copy of the whole directory, is
//     consistent but stale. Rule C7 therefore consults the other replicas.
//  3. When bbolt's own fsync fails, the kernel may return pages that are not on disk. The store refuses further
//     writes, and the operator should distrust the disk.
package storage

import (
	"io/fs"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/platform/durable"
	"go.etcd.io/bbolt"
)

// Options configures a store. The zero value is suitable for a replica.
type Options struct {
	// SegmentBytes is the size at which a segment file is full; 0 means 64 MiB.
	SegmentBytes int64
	// CacheBytes bounds the leaves and hashes of recent blocks kept in memory; 0 means 8 MiB, a few seconds' worth.
	// The default is small because the garbage collector lets the heap grow to five times the live data. The newest
	// block is always kept.
	CacheBytes int64
	// MapBytes is the minimum address space reserved for store.db; 0 means defaultMapBytes. A commit that outgrows it
	// waits for all readers, then maps a larger one.
	MapBytes int
	// CopyPatience is how long a commit waits for a backup's copy of store.db before the copy is aborted and
	// restarted; 0 means 2 s.
	CopyPatience time.Duration
	// Holder is written into the lock file, to identify the holder to other processes.
	Holder string

	// Cold stores the raw vectors and records of old segments. If it is nil, only local ones can be read.
	Cold Cold
	// ColdTimeout bounds one request to Cold; 0 means 30 s.
	ColdTimeout time.Duration
	// SkipCold makes Verify skip raw vectors in cold storage, and blocks that have records there.
	SkipCold bool
	// DeferHistoryCheck makes Open skip the rows that describe old history, if records are in cold storage. The caller
	// must then run CheckIndex.
	DeferHistoryCheck bool

	// disk performs the writes. Tests override it to inject faults.
	disk disk
	// damaged allows opening a store.db that has damaged values; see OpenDamaged.
	damaged bool
	// writable is set by Open.
	writable bool
	// compactBytes overrides defaultCompactBytes in tests.
	compactBytes uint64
}

const (
	defaultCacheBytes = 8 << 20
	defaultMapBytes   = min(4<<30, math.MaxInt/8+1) // 256 MiB on a 32-bit system
	// defaultCopyWait is far below the time limit of a commit (rule R3: 10 s).
	defaultCopyWait = 2 * time.Second

	// entriesKept is the number of applied indices whose entry digests are kept (rule R2). It exceeds the number of
	// entries that the ordering log itself keeps.
	entriesKept = 16384
	// maxCosignatureBytes bounds a replica's own signature lines.
	maxCosignatureBytes = 4096
	// memoryBytes bounds the cache of decoded state values. It is enough for about 30,000 meters, whose decoded
	// values take about 100 MiB.
	memoryBytes = 16 << 20
)

var (
	_ state.Remembering = (*Store)(nil)
	_ tlog.Nodes        = (*Store)(nil)
)

// Store is one replica's ledger on disk. All methods are safe for concurrent use. Writes are serialised, and reads
// see what was committed when they began.
//
// A Store consists of the layers maintenance, writer and reader, each of which uses only those below it. Store itself
// opens, checks, copies and closes them.
type Store struct {
	maintenance
	lock   *durable.Lock // nil if the store is read-only
	copies sync.Mutex    // allows only one copy of store.db at a time; see Store.copying

	unchecked bool // Open skipped pages of store.db; see CheckIndex
}

// maintenance packs full segments, and moves and drops their raw vectors, concurrently with commits.
type maintenance struct {
	writer
	packing sync.RWMutex // held by Pack; read-locked by Backup to keep the files in place
	moving  sync.RWMutex // held by MoveRecords; read-locked by Verify to keep the index in place
}

// writer performs commits. Every change to the store goes through its update method.
type writer struct {
	reader
	copying atomic.Pointer[dbCopying] // a copy of store.db that a commit must not wait for
	full    chan struct{}             // signals a full segment or an expiry; capacity 1
	flushed atomic.Pointer[time.Time] // see Flushed

	writing sync.Mutex // guards the rest: held by each write, and by Close
	tail    *tail      // the open segment; nil if the store is read-only
	tip     tip        // what the newest transaction committed
	failed  error      // error of the first failed write
	closed  bool

	dbOpened    fs.FileInfo // identifies store.db
	transaction int         // id of the newest transaction of store.db

	sweepFrom []byte // the state key at which the next sweep begins (deferred.go)
}

// reader reads committed data, and never waits for a write.
type reader struct {
	dir     string
	options Options
	db      *bbolt.DB

	recent   atomic.Pointer[recent] // replaced as a whole by the writer
	base     base
	packed   packed
	tiles    coldTiles
	hot      hot
	memory   *state.Memory // decoded state values
	staleErr error         // set by OpenDamaged if state changes are unreadable: any value may be stale
}
