package objections

import (
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/kept"
	"github.com/lacre-metrology/lacre/core/receipt"
)

const (
	progressMagic = "lacre/equivocations/v1\n"
	// saveAfter is the minimum number of newly read events for which a Tracker saves its progress.
	saveAfter = 64
)

// A Cache stores a Tracker's progress, which is then as trustworthy as the storage. A failure only costs time.
type Cache interface {
	// Load returns what Save stored last, or nil.
	Load() []byte
	// Save replaces the content.
	Save(content []byte)
}

func (p *progress) encode() []byte {
	w := kept.NewWriter(progressMagic)
	w.Field(p.config.Bytes())
	early := uint64(0)
	if p.early {
		early = 1
	}
	w.Number(early)
	w.Number(p.size)
	w.Number(uint64(len(p.proven.byMeter)))
	for meter, list := range p.proven.byMeter {
		w.Field([]byte(meter))
		w.Number(uint64(len(list)))
		for _, e := range list {
			w.Number(e.Index)
			w.Number(uint64(e.BlockTimeUnixNano))
			w.Number(e.Counter)
		}
	}
	w.Number(uint64(len(p.withheld)))
	for _, e := range p.withheld {
		w.Number(e.index)
		w.Field(e.hash.Bytes())
	}
	return w.Bytes()
}

// loadProgress returns the progress that a cache has for a configuration, or the zero value. cache may be nil.
func loadProgress(cache Cache, config digest.Digest) progress {
	if cache == nil {
		return progress{}
	}
	r, err := kept.Open(progressMagic, cache.Load())
	if err != nil {
		return progress{}
	}
	if saved, err := digest.FromBytes(r.Field()); err != nil || saved != config {
		return progress{}
	}
	p := progress{config: config}
	p.early = r.Number() == 1
	p.size = r.Number()
	for range r.Count(2) {
		meter := string(r.Field())
		for range r.Count(3) {
			p.proven.Add(meter, receipt.Equivocation{Index: r.Number(), BlockTimeUnixNano: int64(r.Number()),
				Counter: r.Number()})
		}
	}
	for range r.Count(2) {
		index := r.Number()
		hash, err := digest.FromBytes(r.Field())
		if err != nil {
			return progress{}
		}
		p.withheld = append(p.withheld, registered{index, hash})
	}
	if r.End() != nil {
		return progress{}
	}
	return p
}
