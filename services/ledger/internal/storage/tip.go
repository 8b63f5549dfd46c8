package storage

import (
	"encoding/binary"
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"go.etcd.io/bbolt"
)

// tip describes the newest commit. It is a single value with everything that exists once per ledger. Every
// transaction writes it, so nothing in it can lag behind the blocks.
type tip struct {
	blocks      uint64     // number of blocks; the newest has height blocks-1
	size        uint64     // number of leaves
	end         position   // where the next frame goes
	applied     uint64     // applied index of the ordering log (rule R4)
	entries     uint64     // number of entry digests kept
	stateKeys   uint64     // number of state keys, counted to detect a key hidden by a damaged page
	packed      uint32     // segments up to this number are packed
	cold        uint32     // raw vectors of segments up to this number are in cold storage
	dropped     uint32     // raw vectors of segments up to this number expired and were dropped
	erased      uint32     // cold storage has no objects for segments up to this number
	lacking     uint64     // number of raw vectors that expired before their blocks were fetched
	pages       uint64     // how many of stateKeys are in tablePages
	changes     uint32     // number of values in tableChanges
	templates   uint64     // number of values in tableTemplates
	prunedBelow uint64     // raw vectors of lower heights may be absent, if an expiry decision covers them
	quiet       uint64     // this replica signs nothing below this height (rule C7); 0 if there is no such promise
	base        uint64     // height of the first stored block; 0 unless the store began with a snapshot (base.go)
	moved       coldExtent // the records in cold storage
	lock        Lock       // checkpoint that was last signed (rule C1)
	cosignature []byte     // the newest exact signature lines over lock
}

// certificateTip counts certificates. It is separate from tip because certificates are written in separate
// transactions.
type certificateTip struct {
	count  uint64
	newest uint64 // height of the newest certificate; meaningless while count is 0
}

var (
	keyTip          = []byte("tip")
	keyCertificates = []byte("certificates")
)

const (
	// tipVersion is the version of the whole store: the format of its tables and segments, and the meaning of the
	// state's values. A program that changes either must raise it, so that an older program does not start on the
	// directory.
	//
	// Version 1 has no packed segments, version 2 no segments in cold storage, and version 3 no dropped segments;
	// they also lack the corresponding fields. Version 4 keeps all pages of counters in tableState, and version 5
	// keeps all state in the state tables.
	tipVersion = 6
	// quietVersion is version 6 plus a promise not to sign (rule C7). A program that is unaware of the promise
	// would break it, so it must not start on the store. When the promise ends, the store returns to version 6, so
	// an upgrade can still be rolled back.
	quietVersion = 7
	// movedVersion is version 7 plus records in cold storage; the promise may be 0. A store has this version only once
	// records have moved.
	movedVersion    = 8
	tipFixedBytes   = 1 + 8 + 8 + 4 + 8 + 8 + 8 + 8 + 8 + 8 + 8 + digest.Size // size in version 1
	certificateTipN = 16
)

func (t *tip) encode() []byte {
	if t.base > 0 {
		return t.encodePartial()
	}
	if t.templates > 0 {
		return t.encodeWithTemplates()
	}
	version := byte(tipVersion)
	if t.quiet > 0 {
		version = quietVersion
	}
	if t.moved.tiles > 0 {
		version = movedVersion
	}
	b := newSealBuffer(tipFixedBytes + laterFields(version) + len(t.cosignature))
	b = append(b, version)
	b = binary.BigEndian.AppendUint64(b, t.blocks)
	b = binary.BigEndian.AppendUint64(b, t.size)
	b = binary.BigEndian.AppendUint32(b, t.end.segment)
	b = binary.BigEndian.AppendUint64(b, uint64(t.end.offset))
	for _, n := range []uint64{t.applied, t.entries, t.stateKeys, t.prunedBelow, t.lock.Height, t.lock.Size} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	b = append(b, t.lock.Root[:]...)
	b = binary.BigEndian.AppendUint32(b, t.packed)
	b = binary.BigEndian.AppendUint32(b, t.cold)
	b = binary.BigEndian.AppendUint32(b, t.dropped)
	b = binary.BigEndian.AppendUint32(b, t.erased)
	b = binary.BigEndian.AppendUint64(b, t.lacking)
	b = binary.BigEndian.AppendUint64(b, t.pages)
	b = binary.BigEndian.AppendUint32(b, t.changes)
	if version >= quietVersion {
		b = binary.BigEndian.AppendUint64(b, t.quiet)
	}
	if version >= movedVersion {
		b = t.moved.append(b)
	}
	return append(b, t.cosignature...)
}

// laterFields returns the size of the fields that a version has in addition to those of version 1.
func laterFields(version byte) int {
	return [movedVersion + 1]int{0, 0, 4, 8, 24, 32, 36, 44, 44 + coldExtentBytes}[version]
}

func decodeTip(b []byte) (tip, error) {
	if len(b) > 0 && b[0] == partialVersion {
		return decodePartialTip(b)
	}
	if len(b) > 0 && b[0] == templatesVersion {
		return decodeTipWithTemplates(b)
	}
	var t tip
	if len(b) > 0 && b[0] > movedVersion {
		return t, reason.New(reason.UnsupportedVersion, "the store is of version %d; this binary knows %d", b[0],
			movedVersion)
	}
	fixed := tipFixedBytes
	if len(b) > 0 {
		fixed += laterFields(b[0])
	}
	if len(b) < fixed {
		return t, tableMeta.damage(keyTip, fmt.Sprintf("the value has %d bytes, want at least %d", len(b), fixed))
	}
	if b[0] == 0 {
		return t, tableMeta.damage(keyTip, fmt.Sprintf("the value has version %d, this program reads 1 to %d", b[0],
			movedVersion))
	}
	r := b[1:]
	next := func() uint64 {
		n := binary.BigEndian.Uint64(r)
		r = r[8:]
		return n
	}
	t.blocks, t.size = next(), next()
	t.end.segment = binary.BigEndian.Uint32(r)
	r = r[4:]
	t.end.offset = int64(next())
	t.applied = next()
	t.entries = next()
	t.stateKeys = next()
	t.prunedBelow = next()
	t.lock.Height, t.lock.Size = next(), next()
	copy(t.lock.Root[:], r)
	r = r[digest.Size:]
	if b[0] > 1 {
		t.packed = binary.BigEndian.Uint32(r)
		r = r[4:]
	}
	if b[0] > 2 {
		t.cold = binary.BigEndian.Uint32(r)
		r = r[4:]
	}
	if b[0] > 3 {
		t.dropped, t.erased = binary.BigEndian.Uint32(r), binary.BigEndian.Uint32(r[4:])
		t.lacking = binary.BigEndian.Uint64(r[8:])
		r = r[16:]
	}
	if b[0] > 4 {
		t.pages = next()
	}
	if b[0] > 5 {
		t.changes = binary.BigEndian.Uint32(r)
		r = r[4:]
	}
	if b[0] == quietVersion {
		if t.quiet = next(); t.quiet == 0 {
			return t, tableMeta.damage(keyTip, fmt.Sprintf("the value has version %d without the height up to which the replica must not sign",
				quietVersion))
		}
	}
	if b[0] == movedVersion {
		t.quiet = next()
		t.moved = decodeColdExtent(r)
		r = r[coldExtentBytes:]
		if t.moved.tiles == 0 {
			return t, tableMeta.damage(keyTip, fmt.Sprintf("the value has version %d without records in cold storage",
				movedVersion))
		}
	}
	if len(r) > 0 {
		t.cosignature = clone(r)
	}
	if t.prunedBelow != 0 && b[0] < 4 {
		return t, tableMeta.damage(keyTip, fmt.Sprintf("the value marks raw vectors below height %d as expired, but the "+
			"program that wrote it does not delete raw vectors", t.prunedBelow))
	}
	return t, nil
}

func readTip(tx *bbolt.Tx) (tip, error) {
	b, err := tableMeta.get(tx, keyTip)
	if err != nil {
		return tip{}, err
	}
	if b == nil {
		return tip{}, tableMeta.damage(keyTip, "the value is missing")
	}
	return decodeTip(b)
}

func (t *tip) write(tx *bbolt.Tx) error {
	b, err := tableMeta.in(tx)
	if err != nil {
		return err
	}
	return tableMeta.put(b, keyTip, t.encode())
}

func readCertificateTip(tx *bbolt.Tx) (certificateTip, error) {
	b, err := tableMeta.get(tx, keyCertificates)
	if err != nil {
		return certificateTip{}, err
	}
	if len(b) != certificateTipN {
		return certificateTip{}, tableMeta.damage(keyCertificates, fmt.Sprintf("the value has %d bytes, want %d", len(b),
			certificateTipN))
	}
	return decodeCertificateTip(b), nil
}

func decodeCertificateTip(b []byte) certificateTip {
	return certificateTip{count: binary.BigEndian.Uint64(b), newest: binary.BigEndian.Uint64(b[8:])}
}

func (c certificateTip) write(tx *bbolt.Tx) error {
	b, err := tableMeta.in(tx)
	if err != nil {
		return err
	}
	value := binary.BigEndian.AppendUint64(newSealBuffer(certificateTipN), c.count)
	return tableMeta.put(b, keyCertificates, binary.BigEndian.AppendUint64(value, c.newest))
}
