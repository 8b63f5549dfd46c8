package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/kept"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/follower"
)

const (
	cacheMagic    = "lacre/replay-cache/v1\n"
	maxCacheBytes = 2 << 30
	// saveAfter is the minimum number of newly replayed blocks and statements for which the replay is
	// saved.
	saveAfter = 64
)

// replayed is a replay of a ledger's statements. Its saved form is as trustworthy as the directory that contains it.
type replayed struct {
	chain  *follower.Chain
	stated []statedBlock // the blocks with statements, ascending
	work   int           // number of blocks and statements replayed since loading
}

type statedBlock struct {
	ref        state.BlockRef
	statements []follower.Leaf
}

// replay implements Current when register proofs are unavailable. It continues a saved replay if there is a usable
// one.
func (r Replica) replay(ctx context.Context, networkID digest.Digest, chronicles []*Chronicle) (*follower.Snapshot,
	error) {
	var path string
	if r.Cache != "" {
		path = filepath.Join(r.Cache, networkID.String()+".replay")
	}
	l, err := loadReplay(path, networkID)
	if err == nil {
		err = r.extend(ctx, l, chronicles)
	}
	if l == nil || errors.Is(err, ErrRefuted) { // the file or the replica is wrong; a full replay shows which
		l = &replayed{chain: follower.NewChain(networkID)}
		err = r.extend(ctx, l, chronicles)
	}
	ledger := l.chain.Certified()
	if ledger == nil {
		return nil, cmp.Or(err, refuted("no block has a certificate"))
	}
	if err := state.CheckVersion(ledger); err != nil {
		return nil, err
	}
	l.stated = slices.DeleteFunc(l.stated, func(b statedBlock) bool { return b.ref.Height > ledger.Head().Height })
	if path != "" && l.work >= saveAfter && !errors.Is(err, ErrRefuted) { // an interrupted replay is saved too
		_ = l.save(path) // if saving fails, the next command only has more to replay
	}
	if err != nil {
		return nil, err
	}
	for _, c := range chronicles {
		if err := r.fill(ctx, c, l); err != nil {
			return nil, err
		}
	}
	return ledger, nil
}

// extend replays the blocks after l's last one. The replica must first resend that block, which ensures that the
// result is neither newer than this replica's ledger nor on a different branch.
func (r Replica) extend(ctx context.Context, l *replayed, chronicles []*Chronicle) error {
	request := &ledgerv1.StreamBlocksRequest{View: blocks.Statements, StopAtHead: true, Subtrees: true}
	unconfirmed := l.chain.Certified()
	if unconfirmed != nil {
		request.FromHeight = unconfirmed.Head().Height
	}
	for _, c := range chronicles {
		clear(c.blocks)
	}
	for served, err := range blocks.Bounded(blocks.Stream(ctx, r.Client, request)) {
		if err != nil {
			return err
		}
		leaves, err := blocks.Leaves(served)
		if err != nil {
			return refuted("%w", err)
		}
		if unconfirmed != nil {
			if record.HeaderDigest(leaves[len(leaves)-1].Record) != unconfirmed.Head().Header {
				break
			}
			unconfirmed = nil
			continue
		}
		ref, err := l.add(served, leaves)
		if err != nil {
			return err
		}
		for _, c := range chronicles {
			c.See(ref, nil) // lets the chronicle learn the block of its tracked record
		}
		if r.Progress != nil {
			r.Progress(ref.Height)
		}
	}
	if unconfirmed != nil {
		return refuted("the replica does not have block %d of the saved replay", request.GetFromHeight())
	}
	return nil
}

// add replays the next block, and remembers its statements.
func (l *replayed) add(served *blocks.Served, leaves []state.Leaf) (state.BlockRef, error) {
	err := l.chain.Add(served.GetHeight(), leaves, served.GetCertificate())
	if reason.Of(err) == reason.UnsupportedVersion {
		return state.BlockRef{}, fmt.Errorf("block %d: %w", served.GetHeight(), err)
	} else if err != nil {
		return state.BlockRef{}, refuted("block %d: %w", served.GetHeight(), err)
	}
	ref := l.chain.Newest().Head()
	b, index := statedBlock{ref: ref}, ref.FirstIndex
	for _, leaf := range leaves {
		if blocks.IsStatement(leaf.Record) {
			b.statements = append(b.statements, follower.Leaf{Index: index, Record: leaf.Record})
		}
		index += 1 << leaf.Level
	}
	l.work += 1 + len(b.statements)
	if len(b.statements) > 0 {
		l.stated = append(l.stated, b)
	}
	return ref, nil
}

// fill adds the replayed statements to a chronicle, along with the block of the record that the chronicle tracks.
func (r Replica) fill(ctx context.Context, c *Chronicle, l *replayed) error {
	for _, b := range l.stated {
		c.See(b.ref, b.statements)
	}
	ledger := l.chain.Certified()
	if _, ok := c.BlockOf(c.record); ok || c.record >= ledger.Head().Size {
		return nil
	}
	ref, err := blocks.At(r.Client, ledger.Head()).BlockOf(ctx, c.record)
	if err == nil {
		c.block(ref)
	}
	return err
}

// save replaces the file atomically, so concurrent commands read either the old or a new one.
func (l *replayed) save(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return errors.Join(durable.Sweep(path), durable.WriteFile(path, l.encode(), 0o600))
}

func (l *replayed) encode() []byte {
	w := kept.NewWriter(cacheMagic)
	w.Field(l.chain.Kept())
	w.Number(uint64(len(l.stated)))
	for _, b := range l.stated {
		w.Block(b.ref)
		w.Number(uint64(len(b.statements)))
		for _, s := range b.statements {
			w.Number(s.Index)
			w.Field(s.Record)
		}
	}
	return w.Bytes()
}

func loadReplay(path string, networkID digest.Digest) (*replayed, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxCacheBytes {
		return nil, kept.ErrForm
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return decodeReplay(b, networkID)
}

// decodeReplay reads what encode wrote. The statements must match the running digest of the last block (rule S6).
func decodeReplay(b []byte, networkID digest.Digest) (*replayed, error) {
	r, err := kept.Open(cacheMagic, b)
	if err != nil {
		return nil, err
	}
	l := new(replayed)
	if l.chain, err = follower.OpenChain(r.Field(), networkID); err != nil {
		return nil, err
	}
	var admin digest.Digest
	for range r.Count(kept.BlockSize(0)) {
		block := statedBlock{ref: r.Block()}
		for range r.Count(2) {
			s := follower.Leaf{Index: r.Number(), Record: r.Field()}
			block.statements, admin = append(block.statements, s), state.ChainAdmin(admin, s.Record)
		}
		l.stated = append(l.stated, block)
	}
	if admin != l.chain.Certified().Head().Admin {
		return nil, fmt.Errorf("%w: its statements do not match its last block", kept.ErrForm)
	}
	if err := r.End(); err != nil {
		return nil, err
	}
	return l, nil
}
