package history

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/lacre-metrology/lacre/core/kept"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// cached returns a ledger below record version 5, and the file in which a replay of it is saved.
func cached(t testing.TB, version uint32) (*eventful, string) {
	e := newEventful(t, version)
	e.age(saveAfter / 4)
	r, _ := e.connect(t)
	r.Cache = filepath.Join(t.TempDir(), "lacre")
	must(r.Current(t.Context(), e.id))(t)
	return e, filepath.Join(r.Cache, e.id.String()+".replay")
}

// streamed checks that the cache does not change an answer, and returns the number of blocks that the answer took.
func (e *eventful) streamed(t *testing.T, path string) int {
	t.Helper()
	r, m := e.connect(t)
	want := must(e.today(t.Context(), r))(t)
	r.Cache, m.blocks = filepath.Dir(path), 0
	same(t, "the answer with a cache", must(e.today(t.Context(), r))(t), want)
	return m.blocks
}

func TestAReplayResumesFromTheCache(t *testing.T) {
	e, path := cached(t, 4)
	if n := e.streamed(t, path); n != 1 {
		t.Errorf("%d blocks were streamed, want only the last saved one", n)
	}
	e.Do(func(n *statetest.Network) { n.Accept(n.Sign(n.Doubt("meter/m-1"), statetest.Body())) })
	if n := e.streamed(t, path); n != 2 {
		t.Errorf("%d blocks were streamed, want the last saved one and the new one", n)
	}
	if info := must(os.Stat(path))(t); info.Mode().Perm() != 0o600 {
		t.Errorf("the file has mode %v", info.Mode())
	}
}

func TestAnUnusableCacheIsIgnored(t *testing.T) {
	e, path := cached(t, 4)
	good := must(os.ReadFile(path))(t)
	_, foreign := cached(t, 3)
	damaged := bytes.Clone(good)
	damaged[len(damaged)/2] ^= 1
	incomplete := must(decodeReplay(good, e.id))(t)
	incomplete.stated = incomplete.stated[1:]
	for name, content := range map[string][]byte{"empty": nil, "cut": good[:len(good)/2], "damaged": damaged,
		"foreign": must(os.ReadFile(foreign))(t), "incomplete": incomplete.encode()} {
		must(0, os.WriteFile(path, content, 0o600))(t)
		if n := e.streamed(t, path); n != int(e.Height())+1 {
			t.Errorf("%s: %d blocks were streamed, want all %d", name, n, e.Height()+1)
		}
		if !bytes.Equal(must(os.ReadFile(path))(t), good) {
			t.Errorf("%s: the file was not replaced", name)
		}
	}
	e.streamed(t, filepath.Join(path, "below a file", "file")) // neither readable nor writable

	// Other histories of the same network: one that ends earlier, and one that differs.
	other := newEventful(t, 4)
	other.streamed(t, path)
	other.Do(func(n *statetest.Network) { n.Register("only-here") })
	other.age(saveAfter / 2)
	must(0, os.WriteFile(path, good, 0o600))(t)
	if n := other.streamed(t, path); n <= int(other.Height()) {
		t.Errorf("%d blocks of another history were streamed, want all %d", n, other.Height()+1)
	}
}

func TestAnInterruptedReplayIsSavedAndAForgedOneIsNot(t *testing.T) {
	e := newEventful(t, 4)
	e.age(saveAfter / 2)
	dir, last := t.TempDir(), e.Height()
	fail := func(change func(*ledgerv1.StreamBlocksResponse) error) error {
		r, _ := e.connect(t, func(r *ledgertest.Replica) {
			r.OnBlock = func(b *ledgerv1.StreamBlocksResponse) error {
				if b.GetHeight() == last {
					return change(b)
				}
				return nil
			}
		})
		r.Cache = dir
		_, err := r.Current(t.Context(), e.id)
		return err
	}
	withhold := func(b *ledgerv1.StreamBlocksResponse) error { b.Leaves = b.Leaves[1:]; return nil }
	if err := fail(withhold); !errors.Is(err, ErrRefuted) || len(must(os.ReadDir(dir))(t)) > 0 {
		t.Errorf("a withheld statement: %v", err)
	}
	if err := fail(func(*ledgerv1.StreamBlocksResponse) error { return errors.New("gone") }); err == nil ||
		errors.Is(err, ErrRefuted) {
		t.Errorf("a broken stream: %v", err)
	}
	if err := fail(withhold); !errors.Is(err, ErrRefuted) {
		t.Errorf("a withheld statement after the saved blocks: %v", err)
	}
	if n := e.streamed(t, filepath.Join(dir, "file")); n != 2 {
		t.Errorf("%d blocks were streamed after the interruption, want 2", n)
	}
}

func TestCommandsShareTheCache(t *testing.T) {
	e := newEventful(t, 4)
	e.age(saveAfter / 4)
	r, _ := e.connect(t)
	want := must(e.today(t.Context(), r))(t)
	r.Cache = t.TempDir()
	var commands sync.WaitGroup
	for range 4 {
		commands.Go(func() {
			got, err := e.today(t.Context(), r)
			if err != nil {
				t.Error(err)
			}
			same(t, "a concurrent answer", got, want)
		})
	}
	commands.Wait()
	if n := e.streamed(t, filepath.Join(r.Cache, "file")); n != 1 {
		t.Errorf("%d blocks were streamed afterwards, want 1", n)
	}
}

// FuzzReplayCache decodes files with a valid checksum. Whatever is accepted must have every statement.
func FuzzReplayCache(f *testing.F) {
	e, path := cached(f, 4)
	saved := must(loadReplay(path, e.id))(f)
	whole := saved.encode()
	w := kept.NewWriter(cacheMagic)
	w.Field(saved.chain.Kept())
	prefix := w.Bytes()
	prefix = prefix[:len(prefix)-32]
	f.Add(whole[len(prefix) : len(whole)-32])
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, statements []byte) {
		l, err := decodeReplay(kept.NewWriter(string(prefix)+string(statements)).Bytes(), e.id)
		if err != nil {
			return
		}
		count := func(l *replayed) (n int) {
			for _, b := range l.stated {
				n += len(b.statements)
			}
			return n
		}
		if count(l) != count(saved) {
			t.Errorf("%d statements were accepted, want %d", count(l), count(saved))
		}
	})
}
