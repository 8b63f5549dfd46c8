package cold_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/bucket/buckettest"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/internal/cold"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

func open(t *testing.T, location string) *cold.Bucket {
	t.Helper()
	b, err := cold.Open(t.Context(), location)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	return b
}

// Objects are whole or absent, and read in parts, in a directory and behind the
// S3 protocol.
func TestBucket(t *testing.T) {
	server := buckettest.New(t)
	server.Make("vectors", buckettest.Enabled, 0)
	for name, where := range map[string]string{"directory": t.TempDir() + "/cold", "file": "file://" + t.TempDir() +
		"/cold", "s3": server.Location("vectors", "prefix", "replica-01/")} {
		t.Run(name, func(t *testing.T) {
			b, ctx := open(t, where), t.Context()
			if err := b.Check(ctx, true); err != nil {
				t.Fatal(err)
			}
			content := bytes.Repeat([]byte("0123456789"), 700_000) // more than one part of an upload
			broken := errors.New("the line is cut")
			for what, from := range map[string]io.Reader{
				"cut off":   io.MultiReader(bytes.NewReader(content[:6<<20]), iotest.ErrReader(broken)),
				"too short": bytes.NewReader(content[:100]),
			} {
				if err := b.Put(ctx, "1.raw", from, int64(len(content))); err == nil {
					t.Errorf("%s is stored", what)
				}
				if got, err := b.Range(ctx, "1.raw", 0, 10); !errors.Is(err, storage.ErrAbsent) {
					t.Errorf("%s: %q is there (%v)", what, got, err)
				}
			}
			for range 2 {
				if err := b.Put(ctx, "1.raw", bytes.NewReader(content), int64(len(content))); err != nil {
					t.Fatal(err)
				}
			}
			for _, r := range [][2]int64{{0, 10}, {7, 1 << 20}, {int64(len(content)) - 3, 3}, {int64(len(content)) - 3, 10}} {
				got, err := b.Range(ctx, "1.raw", r[0], r[1])
				if want := content[r[0]:min(r[0]+r[1], int64(len(content)))]; err != nil || !bytes.Equal(got, want) {
					t.Errorf("bytes from %d: %d are read, want %d (%v)", r[0], len(got), len(want), err)
				}
			}
			if _, err := b.Range(ctx, "2.raw", 0, 1); !errors.Is(err, storage.ErrAbsent) {
				t.Errorf("another object: %v", err)
			}
			for range 2 { // also what is not there
				if err := b.Delete(ctx, "1.raw"); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := b.Range(ctx, "1.raw", 0, 1); !errors.Is(err, storage.ErrAbsent) {
				t.Errorf("a deleted object: %v", err)
			}
			if got := b.Where("1.raw"); !strings.HasSuffix(got, "/1.raw") || strings.Contains(got, "region") {
				t.Errorf("it is said to be at %s", got)
			}
		})
	}
}

// A bucket that is away, that is not there, or whose directory is not mounted has
// lost nothing; its URL's query is not repeated.
func TestBucketThatIsAwayHasLostNothing(t *testing.T) {
	server := buckettest.New(t)
	server.Make("vectors", buckettest.Never, 0)
	dir := t.TempDir() + "/cold"
	unmounted := open(t, dir)
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	away := func(b *cold.Bucket, check bool) {
		t.Helper()
		ctx := context.WithoutCancel(t.Context())
		if _, err := b.Range(ctx, "1.raw", 0, 1); err == nil || errors.Is(err, storage.ErrAbsent) {
			t.Errorf("an object there: %v", err)
		}
		if err := b.Delete(ctx, "1.raw"); err == nil {
			t.Error("an object of a bucket that is away counts as deleted")
		}
		if err := b.Check(ctx, false); check && (err == nil || !strings.Contains(err.Error(), "Remedy: ") ||
			strings.Contains(err.Error(), "region=eu")) {
			t.Errorf("the bucket: %v", err)
		}
	}
	away(unmounted, true)
	away(open(t, server.Location("nothing")), true)
	b := open(t, server.Location("vectors"))
	server.Close()
	away(b, false)
	if _, err := cold.Open(t.Context(), "nosuch://bucket"); err == nil || !strings.Contains(err.Error(), "Remedy: ") {
		t.Errorf("a strange URL: %v", err)
	}
}

// A bucket that holds its objects is refused where expired ones are to be deleted, and
// good where none are.
func TestBucketThatRetains(t *testing.T) {
	server := buckettest.New(t)
	server.Make("vectors", buckettest.Enabled, 30)
	b := open(t, server.Location("vectors"))
	if err := b.Check(t.Context(), true); !errors.Is(err, bucket.ErrRetained) {
		t.Errorf("objects are to be deleted: %v", err)
	}
	if err := b.Check(t.Context(), false); err != nil {
		t.Errorf("objects stay: %v", err)
	}
}

// Once a replica has moved objects, a store without its claim is unreachable, unless it has those objects.
func TestStoreWithoutTheClaimIsUnreachable(t *testing.T) {
	server := buckettest.New(t)
	server.Make("vectors", buckettest.Never, 0)
	for name, where := range map[string]string{"directory": t.TempDir(), "s3": server.Location("vectors")} {
		t.Run(name, func(t *testing.T) {
			b, direct, ctx := open(t, where), open(t, where), t.Context()
			b.SetOwner("a")
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			moved := func() ([]string, error) { return []string{"0.records", "1.raw"}, nil }
			unreachable := func() {
				t.Helper()
				_, read := b.Range(ctx, "1.raw", 0, 1)
				for what, err := range map[string]error{"Claim": b.Claim(ctx, moved), "Range": read,
					"Put": b.Put(ctx, "2.raw", strings.NewReader("x"), 1), "Delete": b.Delete(ctx, "1.raw")} {
					if !errors.Is(err, cold.ErrUnclaimed) || errors.Is(err, storage.ErrAbsent) {
						t.Errorf("%s: %v, want %v", what, err, cold.ErrUnclaimed)
					}
				}
			}
			unreachable()

			must(direct.Put(ctx, "1.raw", strings.NewReader("x"), 1)) // as an early release left the store
			must(b.Claim(ctx, moved))
			must(b.Delete(ctx, "1.raw"))
			if _, err := b.Range(ctx, "1.raw", 0, 1); !errors.Is(err, storage.ErrAbsent) {
				t.Errorf("a deleted object in a claimed store: %v", err)
			}

			must(direct.Delete(ctx, durable.ClaimName)) // unmounted while the replica runs
			unreachable()

			must(b.Claim(ctx, func() ([]string, error) { return nil, nil })) // nothing has moved yet
			direct.SetOwner("b")
			if err := direct.Claim(ctx, moved); !errors.As(err, new(*durable.ForeignError)) {
				t.Errorf("another replica's claim: %v", err)
			}
		})
	}
}

// The store takes a short result without an error for damage.
func TestDroppedConnectionIsNotAShortObject(t *testing.T) {
	server := buckettest.New(t)
	server.Make("vectors", buckettest.Never, 0)
	server.Keep("vectors", "1.raw", []byte("0123456789"))
	b := open(t, server.Location("vectors"))
	server.Set(func(s *buckettest.Server) { s.Cuts = func(string) bool { return true } })
	if got, err := b.Range(t.Context(), "1.raw", 0, 10); err == nil || errors.Is(err, storage.ErrAbsent) {
		t.Errorf("over a failing connection: %q, %v", got, err)
	}
	if unreadable, _ := b.Retry(t.Context()); unreadable != 1 {
		t.Errorf("%d objects are unreadable, want 1", unreadable)
	}
	server.Set(func(s *buckettest.Server) { s.Cuts = nil })
	server.Keep("vectors", "1.raw", []byte("01234"))
	if got, err := b.Range(t.Context(), "1.raw", 0, 10); err != nil || string(got) != "01234" {
		t.Errorf("a truncated object: %q, %v", got, err)
	}
}
