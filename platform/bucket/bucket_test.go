package bucket_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/bucket/buckettest"
)

func open(t *testing.T, location string) bucket.Store {
	t.Helper()
	s, err := bucket.Open(location)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func put(t *testing.T, s bucket.Store, name string, content []byte) {
	t.Helper()
	if err := s.Put(t.Context(), name, bytes.NewReader(content), int64(len(content))); err != nil {
		t.Fatal(err)
	}
}

func read(ctx context.Context, s bucket.Store, name string, offset, length int64) ([]byte, error) {
	r, err := s.Open(ctx, name, offset, length)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(r)
	return content, errors.Join(err, r.Close())
}

func list(t *testing.T, s bucket.Store) (names []string) {
	t.Helper()
	err := s.List(t.Context(), func(name string, _ int64, at time.Time) {
		if at.IsZero() {
			t.Errorf("%s was stored at no time", name)
		}
		names = append(names, name)
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	return names
}

// Every kind of store keeps objects whole or not at all, gives them in parts, lists them, and erases them for ever.
func TestStore(t *testing.T) {
	server := buckettest.New(t)
	server.Make("plain", buckettest.Never, 0)
	server.Make("versions", buckettest.Enabled, 0)
	server.Make("suspended", buckettest.Suspended, 0)
	for name, location := range map[string]string{
		"directory": filepath.Join(t.TempDir(), "a", "b"), "file": "file://" + t.TempDir() + "?prefix=gateway-1/a",
		"plain": server.Location("plain"), "versions": server.Location("versions", "prefix", "gateway-1/"),
		"suspended": server.Location("suspended"),
	} {
		t.Run(name, func(t *testing.T) { testStore(t, open(t, location)) })
	}
	if n := server.Uploads("plain") + server.Uploads("versions") + server.Uploads("suspended"); n > 0 {
		t.Errorf("%d uploads that broke were not aborted", n)
	}
}

func testStore(t *testing.T, s bucket.Store) {
	ctx := t.Context()
	if err := bucket.Probe(ctx, s, true); err != nil {
		t.Fatal(err)
	}
	if names := list(t, s); len(names) > 0 {
		t.Errorf("after a probe there are %q", names)
	}
	content := bytes.Repeat([]byte("0123456789"), 900_000) // two parts of an upload
	broken := errors.New("the line is cut")
	size := int64(len(content))
	for what, from := range map[string]io.Reader{
		"cut off":        io.MultiReader(bytes.NewReader(content[:size-10]), iotest.ErrReader(broken)),
		"cut at its end": io.MultiReader(bytes.NewReader(content), iotest.ErrReader(broken)),
		"cut as if over": io.MultiReader(bytes.NewReader(content[:100]), iotest.ErrReader(io.ErrUnexpectedEOF)),
		"too short":      bytes.NewReader(content[:size-1]),
		"too long":       io.MultiReader(bytes.NewReader(content), strings.NewReader("x")),
	} {
		if err := s.Put(ctx, "1.raw", from, size); err == nil || what == "cut at its end" && !errors.Is(err, broken) {
			t.Errorf("%s: %v", what, err)
		}
		if _, err := read(ctx, s, "1.raw", 0, -1); !errors.Is(err, bucket.ErrAbsent) {
			t.Errorf("%s: something is there: %v", what, err)
		}
	}
	put(t, s, "1.raw", []byte("an older one"))
	put(t, s, "1.raw", content)
	put(t, s, "1.raw.more", []byte("x"))
	put(t, s, "2.raw", nil)
	if got, want := list(t, s), []string{"1.raw", "1.raw.more", "2.raw"}; !slices.Equal(got, want) {
		t.Errorf("there are %q, want %q", got, want)
	}
	for _, r := range [][2]int64{
		{0, -1}, {5, -1}, {0, 10}, {7, 1 << 20}, {size - 3, 3}, {size - 3, 10}, {size + 5, 10}, {3, 0},
	} {
		want := content[min(r[0], size):]
		if r[1] >= 0 {
			want = want[:min(r[1], int64(len(want)))]
		}
		if got, err := read(ctx, s, "1.raw", r[0], r[1]); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes from %d: %d are read, want %d (%v)", r[1], r[0], len(got), len(want), err)
		}
	}
	for range 2 { // also what is not there
		if err := s.Erase(ctx, "1.raw"); err != nil {
			t.Fatal(err)
		}
		if there, err := s.Has(ctx, "1.raw"); there || err != nil {
			t.Errorf("an erased object is there: %v, %v", there, err)
		}
		if _, err := read(ctx, s, "1.raw", 0, 1); !errors.Is(err, bucket.ErrAbsent) {
			t.Errorf("an erased object: %v", err)
		}
	}
	if there, err := s.Has(ctx, "1.raw.more"); !there || err != nil {
		t.Errorf("the neighbour of an erased object is there: %v, %v", there, err)
	}
	if got := s.Where("1.raw"); !strings.HasSuffix(got, "1.raw") || strings.Contains(got, "region") {
		t.Errorf("it is said to be at %s", got)
	}
}

// The names and files that the build of release 0.1.0 wrote, through gocloud.dev, are found, and erased whole.
func TestObjectsOfGocloudAreFound(t *testing.T) {
	const name = "9e666c5598934e336f86a9e2f993960563c8ac914778b752e56f456de4c7f374"
	server := buckettest.New(t)
	for prefix, at := range map[string]struct{ file, key string }{
		"":            {name, name},
		"gateway-1/a": {"gateway-1/a" + name, "gateway-1/a" + name},
		"a/../b//\x01__0x2f__/": {
			"a/..__0x2f__b/__0x2f____0x1____0x5f___0x2f__/" + name, "a/..__0x2f__b//__0x1____0x5f___0x2f__/" + name,
		},
		"Behörde Süd/Nr. 5 + 6 %/": {"Behörde Süd/Nr. 5 + 6 %/" + name, "Behörde Süd/Nr. 5 + 6 %/" + name},
	} {
		dir := t.TempDir()
		file := filepath.Join(dir, at.file)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		for path, content := range map[string]string{
			file: "a piece", file +
				".attrs": `{"user.content_type":"application/octet-stream","md5":"ROMQJByQ2DQ89+5HmVsjew=="}`,
		} {
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		server.Make("plates", buckettest.Never, 0)
		server.Keep("plates", at.key, []byte("a piece"))
		server.Keep("plates", "somebody else's", []byte("x"))
		query := strings.NewReplacer("%", "%25", "+", "%2B", "\x01", "%01", " ", "%20").Replace(prefix)
		for _, location := range []string{
			"file://" + dir + "?metadata=&create_dir=1&prefix=" + query, server.Location("plates", "prefix", prefix),
		} {
			s := open(t, location)
			if got := list(t, s); !slices.Contains(got, name) || prefix != "" && len(got) > 1 {
				t.Errorf("%s: there are %q", location, got)
			}
			if got, err := read(t.Context(), s, name, 0, -1); string(got) != "a piece" || err != nil {
				t.Errorf("%s: read %q, %v", location, got, err)
			}
			if err := s.Erase(t.Context(), name); err != nil {
				t.Errorf("%s: %v", location, err)
			}
		}
		if left, err := os.ReadDir(filepath.Dir(file)); len(left) > 0 || err != nil {
			t.Errorf("%q: %v is left (%v)", prefix, left, err)
		}
		if left := server.Versions("plates", at.key); len(left) > 0 {
			t.Errorf("%q: %d versions are left", prefix, len(left))
		}
	}
}

// What an upload left that a crash ended goes when its owner asks; other files stay.
func TestTidy(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"1.raw.18a3.tmp", "1.raw", "notes.tmp", "2.raw.5.tmp"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := open(t, dir)
	if err := s.Tidy(func(name string) bool { return name == "1.raw" }); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var left []string
	for _, f := range files {
		left = append(left, f.Name())
	}
	if want := []string{"1.raw", "2.raw.5.tmp", "notes.tmp"}; !slices.Equal(left, want) {
		t.Errorf("%q are left, want %q", left, want)
	}
	if got := list(t, s); !slices.Equal(got, []string{"1.raw"}) {
		t.Errorf("it lists %q", got)
	}
}
