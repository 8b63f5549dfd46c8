package trie

import "slices"

// Each calls the callback for the revealed entries in r, in key order, until the callback returns an error.
func (p *Proven) Each(r Range, visit func(key string, value []byte) error) error {
	at, _ := slices.BinarySearch(p.keys, r.From)
	for ; at < len(p.keys) && r.endsAfter(p.keys[at]); at++ {
		if err := visit(p.keys[at], p.values[at]); err != nil {
			return err
		}
	}
	return nil
}

// Missing returns the part of r that starts at the first key that the proof does not cover. It returns ok == false if
// the proof covers all of r.
func (p *Proven) Missing(r Range) (rest Range, ok bool) {
	hidden, ok := firstOverlap(p.hidden, r)
	if !ok || !r.endsAfter(r.From) {
		return Range{}, false
	}
	return Range{max(r.From, hidden.From), r.Until}, true
}
