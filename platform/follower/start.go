package follower

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

const (
	// maxBehind is the largest number of blocks that a follower replays instead of starting from a proof. Replaying
	// them takes about half a second.
	maxBehind = 4096
	// staleAfter is a limit on the age of a block. A follower that is replaying an older block counts as far behind.
	staleAfter = time.Minute
	// confirmPause is the wait before a replica is asked again for a block that it has not yet seen certified.
	confirmPause = 20 * time.Millisecond
)

// errSkipAgain ends a stream that is far behind, so that the follower tries again to start from a proof.
var errSkipAgain = errors.New("the follower is still far behind")

var errUnconfirmed = errors.New("too few replicas confirm the newest block")

// FetchOnDemand makes the follower hold only the small parts of the register once the network is at record version 5,
// and fetch other keys by proof at first use (see Snapshot.OnDemand). Call it before Run.
func (f *Follower) FetchOnDemand() { f.onDemand = true }

// newChain returns an empty chain of the kind that this follower keeps.
func (f *Follower) newChain() *chain {
	c := newChain(f.networkID, f.verifier)
	if f.onDemand {
		c.remote = newRemote(f.askAny, f.cached)
	}
	return c
}

// skip moves a chain that is empty or far behind to a replica's newest block, without reading the blocks in between.
// It returns true if the chain must replay many blocks after all, because the ledger does not commit to the register
// yet or too few replicas confirm that block.
func (f *Follower) skip(ctx context.Context, from *contact, c *chain) (behind bool, err error) {
	probing, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	newest, err := from.client.GetRegisterProof(probing, &ledgerv1.GetRegisterProofRequest{ProofOnly: true})
	switch {
	case errors.Is(noRegister(err), ErrNoRegister), reason.Of(err) == reason.NotCertified:
		return true, nil
	case err != nil:
		return false, err
	case c.certified != nil && newest.GetHeight() < c.next()+f.behind:
		return false, nil
	}
	next := f.newChain()
	err = next.start(ctx, from.client, f.startKeys(), func(s *Snapshot) error {
		if known := c.known(); known != nil {
			if err := continues(ctx, from.client, s, known); err != nil {
				return err
			}
		}
		if !f.confirmed(ctx, from, s) {
			return errUnconfirmed
		}
		return nil
	})
	switch {
	case errors.Is(err, errUnconfirmed):
		f.log.WarnContext(ctx, "too few replicas confirm the newest block: replaying the ledger instead", "from_height",
			c.next())
		return true, nil
	case reason.Of(err) == reason.UnsupportedVersion:
		return false, nil // the replay will stop at the same configuration, after checking its certificate
	case err != nil:
		return false, err
	}
	s := next.certified
	*c = *next
	c.nodesChanged = s.head.Height + 1 // any skipped block may have changed them
	f.log.InfoContext(ctx, "following the ledger from a proof of the register", "height", s.head.Height,
		"root", s.head.Root.String())
	f.publish(s)
	f.markCompared()
	f.keeper.offer(ctx, c)
	return false, nil
}

// withoutEvents is the whole register except the security events: the keys that a replay of the statements
// produces.
var withoutEvents = []state.KeyRange{{Until: eventKeys.From}, {From: eventKeys.Until}}

// startKeys returns the ranges of the register that the follower fetches at its start.
func (f *Follower) startKeys() []state.KeyRange {
	if !f.onDemand {
		return withoutEvents
	}
	ranges := slices.Clone(residentKeys)
	for _, c := range f.replicas.Load().list { // replicaAt must learn without a call that a configured key was replaced
		ranges = append(ranges, state.OneKey(state.PrefixTLS+string(c.spki[:])))
	}
	return ranges
}

// known returns the newest block that the chain verified earlier, or nil.
func (c *chain) known() *state.BlockRef {
	if c.reachedPin() {
		return &c.certified.head
	}
	return c.pin
}

// newestVerified returns the state at the block that known returns, or nil.
func (c *chain) newestVerified() *Snapshot {
	if c.reachedPin() {
		return c.certified
	}
	return c.pinned
}

// reachedPin reports whether the chain has a certified block that is not below its pin.
func (c *chain) reachedPin() bool {
	return c.certified != nil && (c.pin == nil || c.certified.head.Height >= c.pin.Height)
}

// continues verifies that the ledger of s contains a block that was verified earlier.
func continues(ctx context.Context, client ledgerv1.LedgerServiceClient, s *Snapshot, known *state.BlockRef) error {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	got, _, err := blocks.At(client, s.head).Block(ctx, known.Height)
	if err == nil && got != *known {
		return &refusedError{twoHistories(&got, known)}
	}
	return err
}

func twoHistories(served, known *state.BlockRef) error {
	return fmt.Errorf("block %d has header %s and root %s, but the saved state has a certified block with header %s "+
		"and root %s: there are two histories",
		served.Height, served.Header.Short(), served.Root.Short(), known.Header.Short(), known.Root.Short())
}

// confirmed reports whether F other replicas have the head of s among their recent blocks, where F is the number of
// replicas that might be faulty. At least one of these F+1 replicas is honest, so the head is neither old nor signed
// with the keys of replicas that have left. If fewer than 2F+1 replicas are configured, a majority of the configured
// replicas is enough.
func (f *Follower) confirmed(ctx context.Context, from *contact, s *Snapshot) bool {
	list := f.replicas.Load().list
	maxFaulty := max(tlog.MaxFaulty(len(s.config.Message.GetReplicas())), tlog.MaxFaulty(len(list)))
	missing := min(maxFaulty, (len(list)-1)/2)
	if missing == 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	answers := make(chan bool, len(list))
	for _, other := range list {
		go func() {
			// The last comparison follows the call, whose handshake may show that one replica has both addresses.
			answers <- other.spki != from.spki && f.confirms(ctx, other.client, s) && other.key() != from.key()
		}()
	}
	for range list {
		if <-answers {
			if missing--; missing == 0 {
				return true
			}
		}
	}
	return false
}

func (f *Follower) confirms(ctx context.Context, client ledgerv1.LedgerServiceClient, s *Snapshot) bool {
	for {
		response, err := client.GetRegisterProof(ctx, &ledgerv1.GetRegisterProofRequest{Height: &s.head.Height})
		if reason.Of(err) != reason.NotCertified {
			return err == nil && bytes.Equal(response.GetHeader().GetRecord(), s.leaf) &&
				response.GetCertifiedHeight() <= s.head.Height+f.behind
		}
		if sleep.For(ctx, confirmPause) != nil {
			return false
		}
	}
}
