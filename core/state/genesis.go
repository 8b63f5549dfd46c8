package state

import (
	"cmp"
	"fmt"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
)

// Genesis builds block 0 of a new ledger from statements. The first is the network's configuration, signed by a
// majority of its own organisations. The other statements must register at least the replicas in that configuration.
// The network id is the configuration's statement digest. The founders choose the block time, in nanoseconds since
// 1970; no certificate vouches for it. The caller must seal the block without submitting more records.
//
// An error reports which record was refused and why. It has reason.UnsupportedVersion if the configuration names a
// record version that this code does not know.
func Genesis(records [][]byte, blockTimeUnixNano int64, opts Options) (*Block, error) {
	b := newGenesis(blockTimeUnixNano, opts)
	for i, leaf := range records {
		outcomes, err := b.Submit(ParseSubmission([][]byte{leaf}, nil))
		if err != nil {
			return nil, err
		}
		if o := outcomes[0]; !o.Accepted {
			return nil, cmp.Or(checkFounding(records),
				fmt.Errorf("genesis record %d: %w", i, &reason.Error{Reason: o.Reason, Detail: o.Detail}))
		}
	}
	if err := b.checkFounded(); err != nil {
		return nil, err
	}
	return b, nil
}

func newGenesis(blockTimeUnixNano int64, opts Options) *Block {
	b := newBlock(nothing{}, opts)
	b.founding = true
	b.blockTimeUnixNano = blockTimeUnixNano
	return b
}

// checkFounded checks that the records so far are enough to found a network.
func (b *Block) checkFounded() error {
	if b.config == nil {
		return fmt.Errorf("genesis: %w", reason.New(reason.WrongPlace, "a ledger begins with its network configuration"))
	}
	if b.blockTimeUnixNano <= 0 {
		return fmt.Errorf("genesis: %w", reason.New(reason.InvalidStatement, "block time of %d ns, want one after 1970",
			b.blockTimeUnixNano))
	}
	if err := b.checkReplicasRegistered(&succession{Config: b.config}); err != nil {
		return fmt.Errorf("genesis: %w", err)
	}
	return nil
}

// The type nothing is the empty view before genesis.
type nothing struct{}

func (nothing) Get([]byte) ([]byte, error)           { return nil, nil }
func (nothing) Block(uint64) (BlockRef, bool, error) { return BlockRef{}, false, nil }
func (nothing) Record(index uint64) ([]byte, error) {
	return nil, fmt.Errorf("leaf %d of an empty ledger", index)
}

// checkFounding applies CheckNamedVersion to the configuration of a refused genesis block.
func checkFounding(leaves [][]byte) error {
	if len(leaves) == 0 {
		return nil
	}
	if r, err := record.Parse(leaves[0]); err == nil && r.GetStatement().GetPayloadType() == record.TypeNetworkConfig {
		return CheckNamedVersion(r.GetStatement().GetPayload())
	}
	return nil
}
