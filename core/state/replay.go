package state

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// ReplayError names the first leaf of a block that the transition does not
// reproduce.
type ReplayError struct {
	Height uint64
	Leaf   int    // in the block, from 0
	Index  uint64 // in the log
	Detail string // both sides
}

func (e *ReplayError) Error() string {
	return fmt.Sprintf("block %d, leaf %d (record %d of the log) is not what the transition makes: %s", e.Height, e.Leaf,
		e.Index, e.Detail)
}

// replaying is a block that is rebuilt from its leaves.
type replaying struct {
	*Block
	header *recordv1.BlockHeader
	leaf   []byte // the header's exact bytes
}

func (r *replaying) differs(leaf int, format string, args ...any) error {
	return &ReplayError{Height: r.height, Leaf: leaf, Index: r.head.Size + uint64(leaf), Detail: fmt.Sprintf(format,
		args...)}
}

// Replay rebuilds the block after head from its leaves, the header last, and
// compares; without a block before it (the zero head) that is the genesis block. raw describes the raw vector of a
// measurement leaf; ok is false where it was erased, and then its digest is taken on the header's word. The
// error is a *ReplayError, an error of Begin, or a failure to read the view.
func Replay(view View, head BlockRef, opts Options, leaves [][]byte,
	raw func(leaf int) (v RawVector, ok bool)) (*Sealed, error) {
	if head.Size == 0 {
		return ReplayGenesis(leaves, opts)
	}
	var first []byte
	if len(leaves) > 0 {
		first = leaves[0]
	}
	r, err := beginReplay(view, head, opts, first, leaves[max(0, len(leaves)-1):])
	if err != nil {
		return nil, err
	}
	return r.records(leaves[:len(leaves)-1], raw)
}

// ReplayGenesis rebuilds a genesis block from its leaves, the header last. What
// it founds is as good as the leaves: pin the network id or the checkpoint.
func ReplayGenesis(leaves [][]byte, opts Options) (*Sealed, error) {
	header, leaf, err := headerOf(leaves[max(0, len(leaves)-1):])
	if err != nil {
		return nil, err
	}
	b := newGenesis(header.GetBlockTimeUnixNano(), opts)
	r := &replaying{Block: b, header: header, leaf: leaf}
	sealed, err := r.records(leaves[:len(leaves)-1], nil)
	if err != nil {
		return nil, cmp.Or(checkFounding(leaves), err)
	}
	return sealed, b.checkFounded()
}

func headerOf(last [][]byte) (*recordv1.BlockHeader, []byte, error) {
	if len(last) == 0 {
		return nil, nil, fmt.Errorf("a block has at least its header, this one has no leaf")
	}
	r, err := record.Parse(last[0])
	if err != nil {
		return nil, nil, fmt.Errorf("last leaf of a block: %w", err)
	}
	header := r.GetBlockHeader()
	if header == nil {
		return nil, nil, fmt.Errorf("last leaf of a block is a %T, not its header", r.GetBody())
	}
	return header, last[0], nil
}

func beginReplay(view View, head BlockRef, opts Options, first []byte, last [][]byte) (*replaying, error) {
	header, leaf, err := headerOf(last)
	if err != nil {
		return nil, err
	}
	if recoveryOf(first) != nil {
		b, err := BeginRecovery(view, head, opts)
		if err != nil {
			return nil, fmt.Errorf("block %d: %w", head.Height+1, err)
		}
		return &replaying{Block: b, header: header, leaf: leaf}, nil
	}
	b, err := Begin(view, head, opts, header.GetCertifiedHeight(), header.GetCertificate())
	if err != nil {
		return nil, fmt.Errorf("block %d: %w", head.Height+1, err)
	}
	return &replaying{Block: b, header: header, leaf: leaf}, nil
}

// records submits the leaves again, grouped as they must have been. Where the verifier
// can, their signatures are checked together first: alone, each takes as long as all else.
func (r *replaying) records(leaves [][]byte, raw func(leaf int) (RawVector, bool)) (*Sealed, error) {
	submissions := regroup(leaves, raw)
	if verifier, ok := r.verifier.(signature.Batching); ok {
		checks, err := r.Checks(submissions...)
		if err != nil {
			return nil, err
		}
		r.verifier = verifier.Ahead(checks)
	}
	leaf := 0
	for _, s := range submissions {
		outcomes, err := r.Submit(s)
		if err != nil {
			return nil, err
		}
		for _, o := range outcomes {
			if want := r.head.Size + uint64(leaf); !o.Accepted || o.Index != want {
				return nil, r.differs(leaf, "it is refused with %s (%s)", o.Reason, o.Detail)
			}
			leaf++
		}
	}
	sealed, err := r.Seal()
	if err != nil {
		return nil, err
	}
	return sealed, r.compare(sealed.Header, sealed.Records[len(leaves)])
}

// regroup makes the submissions that leaves came in: an endorsement set with the
// measurements behind it, or one record.
func regroup(leaves [][]byte, raw func(leaf int) (RawVector, bool)) []*Submission {
	var submissions []*Submission
	var set *Submission // that measurements may follow
	for i, leaf := range leaves {
		it := parseItem(leaf)
		if set == nil || it.measurement == nil {
			submissions, set = append(submissions, &Submission{}), nil
		}
		s := submissions[len(submissions)-1]
		s.items = append(s.items, it)
		switch {
		case it.set != nil:
			set = s
		case set != nil:
			v := RawVector{Digest: it.measurement.Sample.RawDigest}
			if raw != nil {
				if known, ok := raw(i); ok {
					v = known
				}
			}
			s.raw = append(s.raw, v)
		}
	}
	for _, s := range submissions {
		s.checkShape()
	}
	return submissions
}

// compare says where the header differs.
func (r *replaying) compare(made *recordv1.BlockHeader, leaf []byte) error {
	if bytes.Equal(leaf, r.leaf) {
		return nil
	}
	given, at := r.header, int(made.GetRecordCount())
	for _, f := range []struct {
		name      string
		have, got any
	}{
		{"version", given.GetVersion(), made.GetVersion()},
		{"height", given.GetHeight(), made.GetHeight()},
		{"previous", shortOf(given.GetPrevious()), shortOf(made.GetPrevious())},
		{"first_index", given.GetFirstIndex(), made.GetFirstIndex()},
		{"record_count", given.GetRecordCount(), made.GetRecordCount()},
		{"block_time_unix_nano", given.GetBlockTimeUnixNano(), made.GetBlockTimeUnixNano()},
		{"config", shortOf(given.GetConfig()), shortOf(made.GetConfig())},
		{"writes", shortOf(given.GetWrites()), shortOf(made.GetWrites())},
		{"admin", shortOf(given.GetAdmin()), shortOf(made.GetAdmin())},
		{"certified_height", given.GetCertifiedHeight(), made.GetCertifiedHeight()},
	} {
		if f.have != f.got {
			return r.differs(at, "header has %s %v, it follows %v", f.name, f.have, f.got)
		}
	}
	return r.differs(at, "header differs in its digests or certificate")
}
