package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// agree waits until the replicas that the callback returns have certified the same newest block, and compares their
// reports of it.
func (n *network) agree(ctx context.Context, whom func() []string) (height uint64, err error) {
	clients, closing, err := n.connect()
	if err != nil {
		return 0, err
	}
	defer closing()
	last := errors.New("no replica answered")
	for {
		said := make(map[string]*ledgerv1.GetStatusResponse)
		good := whom()
		for _, id := range good {
			status, err := statusOf(ctx, clients[id])
			if err == nil {
				said[id] = status
			} else if ctx.Err() == nil { // otherwise the error would hide an earlier one that has the cause
				last = fmt.Errorf("%s: %w", id, err)
			}
		}
		if len(said) == len(good) {
			height, err := same(said)
			if err == nil {
				return height, nil
			}
			last = err
			if errors.Is(err, errFork) {
				return 0, err
			}
		}
		if err := devnet.Pause(ctx, 100*time.Millisecond); err != nil {
			return 0, fmt.Errorf("the replicas do not agree: %w", last)
		}
	}
}

var errFork = errors.New("FORK")

// same compares the replicas' newest certified blocks.
func same(said map[string]*ledgerv1.GetStatusResponse) (height uint64, err error) {
	first := ""
	for id, s := range said {
		if first == "" {
			first, height = id, s.GetCertifiedHeight()
			continue
		}
		o := said[first]
		if s.GetCertifiedHeight() == o.GetCertifiedHeight() && (!bytes.Equal(s.GetHeader(), o.GetHeader()) ||
			s.GetTreeSize() != o.GetTreeSize()) {
			return 0, fmt.Errorf("%w: block %d has size %d and header %x at %s, size %d and header %x at %s",
				errFork, height, s.GetTreeSize(), s.GetHeader(), id, o.GetTreeSize(), o.GetHeader(), first)
		}
		if s.GetCertifiedHeight() != height || s.GetAppliedHeight() != o.GetAppliedHeight() {
			err = fmt.Errorf("%s has certified block %d and applied %d, %s %d and %d", id, s.GetCertifiedHeight(),
				s.GetAppliedHeight(), first, o.GetCertifiedHeight(), o.GetAppliedHeight())
		}
	}
	for id, s := range said {
		if s.GetAppliedHeight() != s.GetCertifiedHeight() {
			return 0,
				fmt.Errorf("%s has applied block %d and certified %d", id, s.GetAppliedHeight(), s.GetCertifiedHeight())
		}
	}
	return height, err
}

// ledgerFound is the content of the replicas' disks.
type ledgerFound struct {
	blocks       uint64
	measurements map[slot]digest.Digest
	places       map[slot]uint64 // index of the leaf
}

// inspect reads and compares the stopped replicas' disks. It rehashes every byte, and checks that all blocks are
// identical, that no counter appears twice, and that no two certificates of the same size have different roots. If
// certified is true, it ignores blocks above a disk's newest certificate, because after a recovery by root keys a lost
// replica may have different ones.
func (n *network) inspect(ctx context.Context, good []string, certified bool) (_ *ledgerFound, _ []string, err error) {
	var problems []string
	report := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	archives := make(map[string]*datadir.Archive)
	defer func() {
		for _, a := range archives {
			_ = a.Close() // only read from
		}
	}()
	for _, id := range good {
		a, err := n.archive(id)
		if err != nil {
			report("the disk of %s: %v", id, err)
			continue
		}
		archives[id] = a
		r, err := a.Verify(ctx, nil)
		if err != nil {
			return nil, nil, err
		}
		for _, p := range r.Problems {
			report("the disk of %s: %s", id, p)
		}
	}
	f := &ledgerFound{measurements: make(map[slot]digest.Digest), places: make(map[slot]uint64)}
	counts := make(map[string]uint64) // number of blocks, by replica
	for id, a := range archives {
		if counts[id] = a.Blocks(); certified {
			if counts[id], err = certifiedBlocks(a); err != nil {
				report("%s: %v", id, err)
			}
		}
		f.blocks = max(f.blocks, counts[id])
	}
	roots := make(map[uint64]tlog.Checkpoint) // by size
	index := uint64(0)
	for height := range f.blocks {
		var leaves [][]byte
		of := ""
		for _, id := range good {
			a := archives[id]
			if a == nil || height >= counts[id] {
				continue // this replica is behind, which agree checks
			}
			b, err := a.Block(height)
			if err != nil {
				report("block %d at %s: %v", height, id, err)
				continue
			}
			if leaves == nil {
				leaves, of = b.Leaves, id
			} else if !slices.EqualFunc(leaves, b.Leaves, bytes.Equal) {
				report("FORK: block %d differs between %s and %s", height, id, of)
			}
			if len(b.Certificate) == 0 {
				continue
			}
			certificate, err := tlog.ParseCertificate(b.Certificate)
			if err != nil {
				report("the certificate of block %d at %s: %v", height, id, err)
				continue
			}
			c := certificate.Checkpoint
			if old, ok := roots[c.Size]; ok && old != c {
				report("FORK: two certificates of size %d, roots %s and %s", c.Size, old.Root, c.Root)
			}
			roots[c.Size] = c
		}
		for _, leaf := range leaves {
			if err := f.add(leaf, index); err != nil {
				report("block %d: %v", height, err)
			}
			index++
		}
	}
	return f, problems, nil
}

// certifiedBlocks returns the number of blocks on a disk up to its newest certificate.
func certifiedBlocks(a *datadir.Archive) (uint64, error) {
	for height := a.Blocks(); height > 0; height-- {
		b, err := a.Block(height - 1)
		if err != nil {
			return 0, fmt.Errorf("block %d: %w", height-1, err)
		}
		if len(b.Certificate) > 0 {
			return height, nil
		}
	}
	return 0, nil
}

// add records a leaf. It returns an error for a second leaf with the same counter.
func (f *ledgerFound) add(leaf []byte, index uint64) error {
	r, err := record.Parse(leaf)
	if err != nil {
		return fmt.Errorf("record %d: %w", index, err)
	}
	if r.GetMeasurement() == nil {
		return nil
	}
	header, err := sample.Parse(r.GetMeasurement().GetHeader())
	if err != nil {
		return fmt.Errorf("record %d: %w", index, err)
	}
	s := slot{meter: header.MeterID, counter: header.Counter}
	if at, twice := f.places[s]; twice {
		return fmt.Errorf("%s counter %d is record %d and record %d", s.meter, s.counter, at, index)
	}
	f.measurements[s], f.places[s] = header.Digest, index
	return nil
}

// lost reports the acknowledged samples that are missing from the ledger or differ there.
func (f *ledgerFound) lost(acks []acknowledged) []string {
	var problems []string
	for _, a := range acks {
		switch got, ok := f.measurements[a.slot]; {
		case !ok:
			problems = append(problems,
				fmt.Sprintf("LOST: %s counter %d has a receipt and is not on the ledger", a.meter, a.counter))
		case got != a.sample:
			problems = append(problems,
				fmt.Sprintf("ALTERED: %s counter %d is sample %s on the ledger, but the receipt is for %s", a.meter,
					a.counter, got, a.sample))
		}
	}
	return problems
}
