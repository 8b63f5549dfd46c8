package indexer

import (
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/kept"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// keptMagic identifies the format of Day.Kept: a day, the last closed day plus 1, the chain before the first block
// that may have measurements of the day, and the statements up to that block. Earlier versions lack some of
// those, and are ignored.
const keptMagic = "lacre/indexer-state/v4\n"

// keep encodes the current state, from which reading can resume at day.
func (r *run) keep(day int64) []byte {
	w := kept.NewWriter(keptMagic)
	w.Number(uint64(day))
	w.Number(uint64(r.closed + 1))
	w.Field(r.chain.Kept())
	size := uint64(0)
	if certified := r.chain.Certified(); certified != nil {
		size = certified.Head().Size
	}
	known := r.known.Below(size)
	w.Number(uint64(len(known)))
	for _, st := range known { // an assessment needs no signatures
		w.Number(st.Index)
		w.Number(uint64(st.BlockTimeUnixNano))
		w.Field([]byte(st.Envelope.PayloadType))
		w.Field(st.Envelope.Payload)
		w.Field([]byte(r.signers[st.Index]))
	}
	return w.Bytes()
}

// resume restores the saved state, or returns nil if it is invalid or too new for the requested days. An unusable
// state only costs time, because the ledger is then read from the beginning.
func (r *run) resume() *follower.Chain {
	k, err := kept.Open(keptMagic, r.Kept)
	if err != nil {
		return nil
	}
	day := int64(k.Number())
	closed := int64(k.Number()) - 1
	chain := k.Field()
	signers := map[uint64]string{}
	var all []receipt.Stated
	for range k.Count(5) { // each of the five fields takes at least a byte
		all = append(all, receipt.Stated{Index: k.Number(), BlockTimeUnixNano: int64(k.Number()),
			Envelope: &envelope.Envelope{PayloadType: string(k.Field()), Payload: k.Field()}})
		signers[all[len(all)-1].Index] = string(k.Field())
	}
	if k.End() != nil || day > r.from || len(chain) == 0 {
		return nil
	}
	c, err := follower.OpenChain(chain, r.network)
	if err != nil {
		return nil
	}
	known, err := objections.Of(all)
	if err != nil {
		return nil
	}
	r.closed = closed
	r.signers = signers
	r.known = known
	return c
}
