package evidence_test

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/lacre-metrology/lacre/core/digest"
	sealing "github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/bucket/buckettest"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ingest/internal/evidence"
)

func seal(t *testing.T, content []byte) (sealed []byte, piece digest.Digest, recipient []byte) {
	t.Helper()
	seed := digest.Plain([]byte("authority"))
	key, err := ecdh.X25519().NewPrivateKey(seed[:])
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	p, err := sealing.Seal(&out, key.PublicKey().Bytes(), sealing.Context{MeterID: "meter-01", MediaType: "image/jpeg"},
		bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	return out.Bytes(), p.Digest, key.PublicKey().Bytes()
}

// The store is the same in a directory and behind the S3 protocol.
func TestStore(t *testing.T) {
	server := buckettest.New(t)
	server.Make("plates", buckettest.Never, 0)
	server.Make("versions", buckettest.Enabled, 0)
	for name, where := range map[string]string{
		"directory": t.TempDir(), "file": "file://" + t.TempDir(), "s3": server.Location("plates"),
		"versions": server.Location("versions", "prefix", "gateway/"),
	} {
		t.Run(name, func(t *testing.T) { testStore(t, openStore(t, where)) })
	}
}

func openStore(t *testing.T, where string) *evidence.Store {
	t.Helper()
	s, err := evidence.OpenStore(t.Context(), where, digest.Zero, slog.New(slog.DiscardHandler))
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

func testStore(t *testing.T, s *evidence.Store) {
	ctx := t.Context()
	small, smallPiece, recipient := seal(t, []byte("a plate"))
	large, largePiece, _ := seal(t, bytes.Repeat([]byte("plate "), 3<<20)) // 18 MiB: several parts of an upload
	wantAbsent := func(what string, piece digest.Digest) {
		t.Helper()
		if there, err := s.Has(ctx, piece); there || err != nil {
			t.Errorf("%s: it is there: %v, %v", what, there, err)
		}
		if _, err := s.Read(ctx, piece); reason.Of(err) != reason.NotFound {
			t.Errorf("%s: read: %v", what, err)
		}
		if _, err := s.Recipient(ctx, piece); reason.Of(err) != reason.NotFound {
			t.Errorf("%s: recipient: %v", what, err)
		}
	}
	broken := errors.New("the line is cut")
	for name, c := range map[string]struct {
		size int64
		body io.Reader
		want error
	}{
		"less than announced": {int64(len(large)) + 1, bytes.NewReader(large), reason.New(reason.DigestMismatch, "")},
		"more than announced": {int64(len(large)) - 1, bytes.NewReader(large), reason.New(reason.TooLarge, "")},
		"other bytes":         {int64(len(small)), bytes.NewReader(small), reason.New(reason.DigestMismatch, "")},
		"cut off": {int64(len(large)),
			io.MultiReader(bytes.NewReader(large[:12<<20]), iotest.ErrReader(broken)), broken},
	} {
		if err := s.Put(ctx, largePiece, c.size, c.body); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		wantAbsent(name, largePiece)
	}
	for piece, sealed := range map[digest.Digest][]byte{smallPiece: small, largePiece: large} {
		for range 2 { // the same again changes nothing
			if err := s.Put(ctx, piece, int64(len(sealed)), bytes.NewReader(sealed)); err != nil {
				t.Fatal(err)
			}
		}
		r, err := s.Read(ctx, piece)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, sealed) {
			t.Errorf("read %d bytes of %d: %v", len(got), len(sealed), err)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		if got, err := s.Recipient(ctx, piece); err != nil || !bytes.Equal(got, recipient) {
			t.Errorf("recipient %x (%v)", got, err)
		}
	}
	for range 2 { // what is not there is none to remove
		if err := s.Erase(ctx, smallPiece); err != nil {
			t.Error(err)
		}
		wantAbsent("erased", smallPiece)
	}
	if there, err := s.Has(ctx, largePiece); !there || err != nil {
		t.Errorf("the other piece is gone: %v", err)
	}
}

// A store that changes what it keeps keeps nothing: the meter is told, and no damaged
// piece stays.
func TestDamagedPieceIsNotKept(t *testing.T) {
	server := buckettest.New(t)
	server.Make("plates", buckettest.Enabled, 0)
	s := openStore(t, server.Location("plates"))
	sealed, piece, _ := seal(t, []byte("a plate"))
	server.Set(func(s *buckettest.Server) { s.Damages = true })
	if err := s.Put(t.Context(), piece, int64(len(sealed)),
		bytes.NewReader(sealed)); reason.Of(err) != reason.DataLoss {
		t.Errorf("a store that damages a piece: %v", err)
	}
	if left := server.Versions("plates", piece.String()); len(left) > 0 {
		t.Errorf("%d damaged versions are left", len(left))
	}
}

// Stores that keep the frames of a transfer inside the object are served with bare
// bytes. What the build of release 0.1.0 left in them, testdata has a piece of it, is
// read as the meter sent it.
func TestStoreThatKeepsFrames(t *testing.T) {
	server := buckettest.New(t)
	server.Set(func(s *buckettest.Server) { s.KeepsFrames = true })
	server.Make("plates", buckettest.Never, 0)
	s := openStore(t, server.Location("plates"))
	testStore(t, s)
	sealed, bare, _ := seal(t, []byte("another plate"))
	if err := s.Put(t.Context(), bare, int64(len(sealed)), bytes.NewReader(sealed)); err != nil {
		t.Fatal(err)
	}
	if got := server.Versions("plates", bare.String()); len(got) != 1 || !bytes.Equal(got[0], sealed) {
		t.Errorf("it keeps %q, want the sealed bytes alone", got)
	}

	const name = "4f63d178b7a170ab5042d71ec0838e8cd7c3acb67a6d5a0aba8b159867b5dff3"
	framed, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	piece, err := digest.Parse(name)
	if err != nil {
		t.Fatal(err)
	}
	server.Keep("plates", name, framed)
	r, err := s.Read(t.Context(), piece)
	if err != nil {
		t.Fatal(err)
	}
	if got, _, err := sealing.Judge(r); got != piece || err != nil {
		t.Errorf("read as %s (%v)", got, err)
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
	_, _, recipient := seal(t, []byte("x"))
	if got, err := s.Recipient(t.Context(), piece); !bytes.Equal(got, recipient) || err != nil {
		t.Errorf("sealed to %x (%v)", got, err)
	}
}

// A store that cannot be used says why when the gateway starts; credentials in its URL
// are not repeated.
func TestUnusableStore(t *testing.T) {
	server := buckettest.New(t)
	server.Make("plates", buckettest.Never, 0)
	server.Make("locked", buckettest.Enabled, 30)
	refused := func(where string, wants ...string) {
		t.Helper()
		s, err := evidence.OpenStore(context.WithoutCancel(t.Context()), where, digest.Zero,
			slog.New(slog.DiscardHandler))
		if err == nil {
			t.Errorf("%s opened: %v", where, s.Close())
			return
		}
		for _, want := range append(wants, "evidence store ") {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q in it", where, err, want)
			}
		}
		if strings.Contains(err.Error(), "region=eu") {
			t.Errorf("the URL's query is repeated: %v", err)
		}
	}
	refused(server.Location("nothing"), "s3://nothing: ", "create the bucket")
	refused(server.Location("locked"), "object lock", "Remedy: ")
	refused("nosuch://bucket?region=eu-central-1", "not a supported store")
	server.Close()
	refused(server.Location("plates"), "this machine reaches the store")
}

// A gateway of another network is refused, and what lies in the store stays: its
// collector would find no record that names it.
func TestEvidenceOfAnotherNetworkIsLeftAlone(t *testing.T) {
	dir := t.TempDir()
	sealed, piece, _ := seal(t, []byte("a plate"))
	s := openStore(t, dir)
	if err := s.Put(t.Context(), piece, int64(len(sealed)), bytes.NewReader(sealed)); err != nil {
		t.Fatal(err)
	}
	upload := filepath.Join(dir, piece.String()+".1.tmp") // that is under way
	if err := os.WriteFile(upload, []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := evidence.OpenStore(t.Context(), dir, digest.Plain([]byte("another")), slog.New(slog.DiscardHandler))
	if !errors.As(err, new(*durable.ForeignError)) || !strings.Contains(err.Error(), "evidence.store") {
		t.Errorf("opened for another network: %v", err)
	}
	if _, err := os.Stat(upload); err != nil {
		t.Errorf("an upload that was under way: %v", err)
	}
	if there, err := s.Has(t.Context(), piece); !there || err != nil {
		t.Errorf("the piece is gone: %v", err)
	}
}
