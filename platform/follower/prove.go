package follower

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// ErrNoRegister reports that a replica cannot prove the register, because the block is of a record version before 5.
// In that case the state is available only by a replay from the genesis block.
var ErrNoRegister = errors.New("the replica has no proof of the register")

// errOtherConfiguration reports that a replica's newest block and its list of configurations do not match.
var errOtherConfiguration = errors.New("its newest block does not name its newest configuration")

// refuted marks an answer that does not verify.
func refuted(err error) error { return fmt.Errorf("%w: %w", blocks.ErrRefuted, err) }

// noRegister wraps the error of GetRegisterProof in ErrNoRegister if the caller should fall back on a replay.
func noRegister(err error) error {
	if reason.Of(rpcerror.FromStatus(err)) == reason.UnsupportedVersion {
		return fmt.Errorf("%w: %s", ErrNoRegister, err.Error()) // drop the reason code, which would tell the user to upgrade
	}
	return err
}

// Prove returns the state at a replica's newest certified block without reading any other block. It verifies the
// configurations, starting at the network's genesis. It then verifies the block's certificate against the last
// configuration, and the register against the block's header. The replica can serve an old block, but it cannot alter
// or withhold anything as of that block.
//
// The snapshot fetches on demand from the same replica (see Snapshot.OnDemand), so the client must stay open.
func Prove(ctx context.Context, client ledgerv1.LedgerServiceClient, networkID digest.Digest) (*Snapshot, error) {
	c := newChain(networkID, signature.Direct{})
	c.remote = newRemote(only(client), 0)
	if err := c.start(ctx, client, residentKeys, func(*Snapshot) error { return nil }); err != nil {
		return nil, err
	}
	return c.certified, nil
}

// start positions an empty chain at a replica's newest certified block, and fetches the given ranges of the register.
// Before fetching them, it calls the callback with a snapshot that has only the verified head, header and
// configuration.
func (c *chain) start(ctx context.Context, client ledgerv1.LedgerServiceClient, ranges []state.KeyRange,
	accept func(*Snapshot) error) error {
	err := c.tryStart(ctx, client, ranges, accept)
	if errors.Is(err, errOtherConfiguration) { // a configuration may have been certified between the two answers
		err = c.tryStart(ctx, client, ranges, accept)
	}
	return err
}

func (c *chain) tryStart(ctx context.Context, client ledgerv1.LedgerServiceClient, ranges []state.KeyRange,
	accept func(*Snapshot) error) error {
	response, history, err := askNewest(ctx, client, ranges)
	if err != nil {
		return err
	}
	verified, err := governance.VerifyFrom(history, c.networkID)
	if reason.Of(err) == reason.UnsupportedVersion {
		return err
	}
	if err != nil {
		return refuted(err)
	}
	s := &Snapshot{memory: c.memory, remote: c.remote, config: verified.InForce()}
	if err := c.openHead(s, response); err != nil {
		return refuted(err)
	}
	if err := accept(s); err != nil {
		return err
	}
	if err := s.fill(ctx, client, response.GetProof(), ranges, c.networkID); err != nil {
		return err
	}
	if err := state.CheckVersion(s); err != nil {
		return err
	}
	c.ahead = s
	if _, err := c.settle(response.GetCertificate()); err != nil {
		return refuted(err)
	}
	return nil
}

// askNewest asks for the newest block and for the configurations in one round trip.
func askNewest(ctx context.Context, client ledgerv1.LedgerServiceClient,
	ranges []state.KeyRange) (*ledgerv1.GetRegisterProofResponse, *recordv1.ConfigurationHistory, error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	var history *recordv1.ConfigurationHistory
	var asking errgroup.Group
	asking.Go(func() (err error) {
		history, err = Configurations(ctx, client)
		return err
	})
	response, err := client.GetRegisterProof(ctx, &ledgerv1.GetRegisterProofRequest{Ranges: rangesOf(ranges)})
	if err != nil {
		cancel()
		_ = asking.Wait() // the first error is the cause
		return nil, nil, noRegister(err)
	}
	err = asking.Wait()
	return response, history, err
}

// openHead verifies that a header is the last leaf of a tree that the quorum of s.config certified, and makes it the
// head of s. That quorum comes from the verified configurations, never from the state that the replica serves.
func (c *chain) openHead(s *Snapshot, response *ledgerv1.GetRegisterProofResponse) error {
	config := s.config
	certificate, err := tlog.ParseCertificate(response.GetCertificate())
	if err != nil {
		return err
	}
	proven := response.GetHeader()
	if s.header, err = parseHeader(proven.GetRecord()); err != nil {
		return err
	}
	if s.head, c.aheadTree, err = blocks.Last(proven, certificate.Checkpoint); err != nil {
		return err
	}
	if s.head.Config != config.Digest {
		return errOtherConfiguration
	}
	var before *recordv1.NetworkConfig
	if config.Index == s.head.FirstIndex { // the configuration is in this block (rule C6)
		before = config.Previous
	}
	quorum, err := state.ChangeQuorum(c.networkID, before, config.Message)
	if err != nil {
		return err
	}
	s.refs = []state.BlockRef{s.head}
	s.leaf = proven.GetRecord()
	c.path = nil
	for _, hash := range proven.GetProof() {
		c.path = append(c.path, digest.Digest(hash)) // blocks.Last checked the length
	}
	return quorum.Check(c.verifier, certificate)
}

func parseHeader(leaf []byte) (*recordv1.BlockHeader, error) {
	r, err := record.Parse(leaf)
	if err == nil && r.GetBlockHeader() == nil {
		err = fmt.Errorf("got a %T, want a block header", r.GetBody())
	}
	return r.GetBlockHeader(), err
}

// fill sets the values of s to the given ranges of the register. The head and header of s must already be set. The
// given byte slice is the replica's proof for the beginning of the ranges.
func (s *Snapshot) fill(ctx context.Context, client ledgerv1.LedgerServiceClient, first []byte, ranges []state.KeyRange,
	networkID digest.Digest) error {
	proof, err := state.OpenRegister(s.header, first)
	if err != nil {
		return refuted(err)
	}
	s.values = map[string][]byte{}
	keep := func(keys state.KeyRange, proof *state.Register) {
		_ = proof.Each(keys, func(key string, value []byte) error { // cannot fail, because the proof covers these keys
			s.values[key] = value
			return nil
		})
	}
	if err := only(client).fetch(ctx, s.header, covered(proof, ranges, keep), keep); err != nil {
		return err
	}
	if s.config, err = state.GetConfig(s); err != nil {
		return err
	}
	if s.config == nil || s.config.Digest != s.head.Config || s.config.NetworkID != networkID {
		return refuted(fmt.Errorf("the register does not have the configuration that block %d names", s.head.Height))
	}
	for _, id := range s.IDs(state.PrefixNode) { // a node's TLS key is recognised without a call to a replica
		node, err := state.GetNode(s, id)
		if err != nil {
			return err
		}
		s.values[state.PrefixTLS+string(node.GetTlsSpki())] = []byte(record.SubjectNode(id))
	}
	return nil
}

// At returns the state after an earlier block of the same ledger. It requires a snapshot that fetches on demand, and
// the result also fetches on demand. The result has no Certificate, because the certificate of s covers it. The error
// wraps ErrNoRegister if that block does not commit to the register.
func (s *Snapshot) At(ctx context.Context, height uint64) (*Snapshot, error) {
	if height == s.head.Height {
		return s, nil
	}
	if s.remote == nil {
		return nil, fmt.Errorf("%w: the state at block %d comes from a replay", ErrNoRegister, s.head.Height)
	}
	then := &Snapshot{memory: s.memory, remote: newRemote(s.remote.ask, 0)}
	err := s.remote.ask(ctx, func(client ledgerv1.LedgerServiceClient) (err error) {
		if then.head, _, err = blocks.At(client, s.head).Block(ctx, height); err != nil {
			return err
		}
		response, err := client.GetRegisterProof(ctx, &ledgerv1.GetRegisterProofRequest{Height: &height,
			Ranges: rangesOf(residentKeys)})
		if err != nil {
			return noRegister(err)
		}
		then.leaf, then.refs = response.GetHeader().GetRecord(), []state.BlockRef{then.head}
		if then.header, err = parseHeader(then.leaf); err != nil || record.HeaderDigest(then.leaf) != then.head.Header {
			return refuted(fmt.Errorf("it sent another header for block %d", height))
		}
		return then.fill(ctx, client, response.GetProof(), residentKeys, s.config.NetworkID)
	})
	if err != nil {
		return nil, err
	}
	return then, nil
}

// residentKeys are the ranges that every snapshot holds.
var residentKeys = state.ResidentRanges()

// isResident reports whether every snapshot holds all of a range.
func isResident(keys state.KeyRange) bool {
	return slices.ContainsFunc(residentKeys, func(r state.KeyRange) bool {
		return r.Contains(keys.From) && keys.Until != "" && keys.Until <= r.Until
	})
}

// staysResident reports whether a snapshot that fetches on demand holds an entry.
func staysResident(key string, value []byte) bool {
	return isResident(state.OneKey(key)) ||
		ownerKeys.Contains(key) && bytes.HasPrefix(value, []byte(record.SubjectNode("")))
}
