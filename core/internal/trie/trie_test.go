package trie

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/testseed"
)

// versions is a trie with all its versions, beside the plain map of each.
type versions struct {
	chunks [][][]byte
	roots  []Ref
	maps   []map[string]string

	layout   Layout    // of the next version
	branches *Branches // may be nil
	reads    int       // calls of Chunk
}

func (v *versions) Chunk(version, position uint64) ([]byte, error) {
	v.reads++
	if version >= uint64(len(v.chunks)) || position >= uint64(len(v.chunks[version])) {
		return nil, nil
	}
	return v.chunks[version][position], nil
}

func (v *versions) set(t testing.TB, values map[string]string) Ref {
	t.Helper()
	var root Ref
	all := map[string]string{}
	if n := len(v.roots); n > 0 {
		root, all = v.roots[n-1], maps.Clone(v.maps[n-1])
	}
	maps.Copy(all, values)
	var entries []Entry
	for _, key := range slices.Sorted(maps.Keys(values)) {
		entries = append(entries, Entry{key, ValueDigest([]byte(values[key]))})
	}
	root, chunks, err := Update(v, root, uint64(len(v.roots)), entries, v.layout)
	if err != nil {
		t.Fatal(err)
	}
	v.chunks, v.roots, v.maps = append(v.chunks, chunks), append(v.roots, root), append(v.maps, all)
	return root
}

func (v *versions) prove(version, maxBytes int, ranges ...Range) ([]byte, error) {
	return Prove(nil, v, v.branches, v.roots[version], ranges, maxBytes, func(e Entry) ([]byte, error) {
		return []byte(v.maps[version][e.Key]), nil
	})
}

func (v *versions) open(t testing.TB, version, maxBytes int, ranges ...Range) (*Proven, []byte) {
	t.Helper()
	proof, err := v.prove(version, maxBytes, ranges...)
	if err != nil {
		t.Fatal(err)
	}
	proven, err := Open(proof)
	if err != nil || proven.Root != v.roots[version].Hash {
		t.Fatalf("the proof of %q does not verify: %v", ranges, err)
	}
	return proven, proof
}

// randomKey returns short keys over few bytes, so that many are prefixes of others.
func randomKey(r *rand.Rand) string {
	key := make([]byte, 1+r.IntN(4))
	for i := range key {
		key[i] = []byte{0, 1, 'a', 'b', 0x80, 0xff}[r.IntN(6)]
	}
	return string(key)
}

func randomVersions(t testing.TB, r *rand.Rand) *versions {
	t.Helper()
	v := new(versions)
	for range 30 {
		values := map[string]string{}
		for range 1 + r.IntN(40) {
			values[randomKey(r)] = fmt.Sprint(r.Int())
		}
		v.layout = Layout(r.IntN(2))
		v.set(t, values)
	}
	return v
}

func TestTheRootDependsOnlyOnTheEntries(t *testing.T) {
	v := randomVersions(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	for i, all := range v.maps {
		if got, want := v.roots[i].Hash, new(versions).set(t, all).Hash; got != want {
			t.Fatalf("version %d has root %s, the same entries set at once give %s", i, got, want)
		}
	}
}

func TestCachedBranchesSaveReadsAndChangeNoProof(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	plain := randomVersions(t, r)
	plain.reads = 0
	cached := *plain
	cached.branches = new(Branches)
	for range 1000 {
		version, key := r.IntN(len(plain.roots)), only(randomKey(r))
		_, want := plain.open(t, version, 1<<20, key)
		if _, got := cached.open(t, version, 1<<20, key); !bytes.Equal(got, want) {
			t.Fatalf("version %d: the proof of %q is %x with the cache, and %x without", version, key.From, got, want)
		}
	}
	if cached.reads >= plain.reads {
		t.Errorf("read %d chunks with the cache, and %d without", cached.reads, plain.reads)
	}
}

func TestProofsAgreeWithEveryVersion(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	v := randomVersions(t, r)
	for version, all := range v.maps {
		asked := []Range{only(randomKey(r)), {randomKey(r), randomKey(r)}, {randomKey(r), randomKey(r)}}
		proven, _ := v.open(t, version, 1<<20, asked...)
		for range 200 {
			key := randomKey(r)
			value, ok := proven.Get(key)
			if ok && string(value) != all[key] {
				t.Fatalf("version %d: %q is proven to be %q, want %q", version, key, value, all[key])
			}
			if !ok && slices.ContainsFunc(asked, func(r Range) bool { return r.Contains(key) }) {
				t.Fatalf("version %d: the proof of %q does not cover %q", version, asked, key)
			}
		}
	}
}

func TestATruncatedProofIsContinued(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	v := randomVersions(t, r)
	last := len(v.maps) - 1
	for _, maxBytes := range []int{0, 1000} {
		got, pages := map[string]string{}, 0
		for rest, more := (Range{}), true; more; pages++ {
			proven, _ := v.open(t, last, maxBytes, rest)
			from := rest.From
			if rest, more = proven.Missing(rest); more && rest.From <= from {
				t.Fatalf("no progress from %q", from)
			}
			if err := proven.Each(Range{from, rest.From}, func(key string, value []byte) error {
				got[key] = string(value)
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		if pages < 2 || !maps.Equal(got, v.maps[last]) {
			t.Errorf("%d pages of %d bytes have %d of %d entries", pages, maxBytes, len(got), len(v.maps[last]))
		}
	}
}

func TestNoBitOfAProofCanChange(t *testing.T) {
	v := new(versions)
	root := v.set(t, map[string]string{"a": "1", "ab": "2", "b": "3", "m/1": "4", "m/2": "5", "z": "6"})
	_, proof := v.open(t, 0, 1<<20, only("ab"), only("m/3"))
	for bit := range 8 * len(proof) {
		altered := bytes.Clone(proof)
		altered[bit/8] ^= 1 << (bit % 8)
		if proven, err := Open(altered); err == nil && proven.Root == root.Hash {
			t.Fatalf("the proof verifies with bit %d flipped", bit)
		}
	}
}

func TestCostIsLogarithmic(t *testing.T) {
	values := map[string]string{}
	for i := range 100_000 {
		values["m/"+digest.Plain(fmt.Append(nil, i)).String()[:12]] = "value"
	}
	v := new(versions)
	v.set(t, values)
	v.set(t, map[string]string{"m/5": "new"})
	if written := len(slices.Concat(v.chunks[1]...)); written > 3000 {
		t.Errorf("one entry among 100,000 wrote %d bytes", written)
	}
	if _, proof := v.open(t, 1, 1<<20, only("m/a1b2c3")); len(proof) > 1500 {
		t.Errorf("the proof of one key among 100,000 has %d bytes", len(proof))
	}
}

func TestADamagedChunkIsAnError(t *testing.T) {
	v := new(versions)
	v.set(t, map[string]string{"a": "1", "b": "2", "c": "3"})
	chunk := v.chunks[0][0]
	v.chunks[0][0] = chunk[:len(chunk)-1]
	if _, err := v.prove(0, 1<<20, Range{}); err == nil {
		t.Error("a truncated chunk gave a proof")
	}
	v.chunks[0][0] = chunk
	chunk[5] ^= 1 // in the digest of the first value
	if _, err := v.prove(0, 1<<20, Range{}); err == nil {
		t.Error("an altered chunk gave a proof")
	}
}

// Both layouts give the same proofs, over many chunks and along chains that are longer than maxNear.
func TestTheCompactLayoutIsSmallerAndChangesNoProof(t *testing.T) {
	plain, compact := &versions{layout: Plain}, &versions{layout: Compact}
	for version := range 40 {
		values := map[string]string{}
		for i := range 1 + 1000*(version%2) {
			values["y/"+string(digest.Plain(fmt.Append(nil, version, i)).Bytes())] = "value"
		}
		plain.set(t, values)
		compact.set(t, values)
		_, want := plain.open(t, version, 1<<30, Range{})
		if _, got := compact.open(t, version, 1<<30, Range{}); !bytes.Equal(got, want) {
			t.Fatalf("version %d has different proofs in the two layouts", version)
		}
	}
	size := func(v *versions) int { return len(slices.Concat(slices.Concat(v.chunks...)...)) }
	if 4*size(compact) > 3*size(plain) {
		t.Errorf("the compact layout takes %d bytes, and the plain one %d", size(compact), size(plain))
	}
}

// FuzzChunk checks that an altered chunk gives the right proof or none.
func FuzzChunk(f *testing.F) {
	v := &versions{layout: Compact}
	v.set(f, map[string]string{"a": "1", "b": "2", "c": "3", "m": "4"})
	v.set(f, map[string]string{"ab": "5"})
	_, want := v.open(f, 1, 1<<20, Range{})
	chunk := v.chunks[1][0]
	for i := range chunk {
		f.Add(slices.Replace(slices.Clone(chunk), i, i+1, 0)) // includes branches that are their own children
	}
	f.Fuzz(func(t *testing.T, chunk []byte) {
		v.chunks[1][0] = chunk
		if got, err := v.prove(1, 1<<20, Range{}); err == nil && !bytes.Equal(got, want) {
			t.Fatalf("the proof is %x, want %x", got, want)
		}
	})
}

func FuzzOpen(f *testing.F) {
	v := randomVersions(f, rand.New(rand.NewPCG(1, 2)))
	for _, r := range []Range{{}, only("a"), {"a", "b"}} {
		_, proof := v.open(f, 0, 1<<20, r)
		f.Add(proof, "a")
	}
	f.Fuzz(func(t *testing.T, proof []byte, key string) {
		proven, err := Open(proof)
		if err != nil {
			return
		}
		if !slices.IsSorted(proven.keys) {
			t.Fatalf("keys out of order: %q", proven.keys)
		}
		if value, ok := proven.Get(key); ok && proven.Root == v.roots[0].Hash && string(value) != v.maps[0][key] {
			t.Fatalf("%q is proven to be %q, want %q", key, value, v.maps[0][key])
		}
	})
}
