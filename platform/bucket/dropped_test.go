package bucket_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/bucket/buckettest"
)

// drops are the points at which a connection can end. Each function applies one to the chosen requests.
var drops = map[string]func(s *buckettest.Server, chosen func(string) bool){
	"before the action": func(s *buckettest.Server, chosen func(string) bool) {
		s.Loses = chosen
		s.Forgets = true
	},
	"before the header": func(s *buckettest.Server, chosen func(string) bool) { s.Loses = chosen },
	"in the body":       func(s *buckettest.Server, chosen func(string) bool) { s.Cuts = chosen },
}

const digits = "0123456789"

// storeOfDigits returns a store with three objects, which makes the given number of attempts for each request.
func storeOfDigits(t *testing.T, attempts string) (*buckettest.Server, bucket.Store) {
	t.Helper()
	server := buckettest.New(t)
	t.Setenv("AWS_MAX_ATTEMPTS", attempts)
	server.Make("plates", buckettest.Enabled, 0)
	for _, name := range []string{"a", "b", "c"} {
		server.Keep("plates", name, []byte(digits))
	}
	return server, open(t, server.Location("plates"))
}

// operations returns uses of a storeOfDigits, each of which checks its result.
func operations(t *testing.T, s bucket.Store) map[string]func() error {
	reads := func(offset, length int64, want string) error {
		got, err := read(t.Context(), s, "a", offset, length)
		if err == nil && string(got) != want {
			t.Errorf("read %q, want %q", got, want)
		}
		return err
	}
	uploads := func(size int64) error {
		return s.Put(t.Context(), "b", bytes.NewReader(make([]byte, size)), size)
	}
	return map[string]func() error{
		"read":              func() error { return reads(0, -1, digits) },
		"read a range":      func() error { return reads(2, 5, "23456") },
		"read past the end": func() error { return reads(6, 100, "6789") },
		"upload":            func() error { return uploads(10) },
		"upload in parts":   func() error { return uploads(8<<20 + 1) },
		"probe and erase":   func() error { return bucket.Probe(t.Context(), s, true) },
		"list": func() error {
			names := ""
			err := s.List(t.Context(), func(name string, _ int64, _ time.Time) { names += name })
			if err == nil && names != "abc" {
				t.Errorf("listed %q", names)
			}
			return err
		},
	}
}

// everyOther chooses the first request, the third, and so on.
func everyOther() func(string) bool {
	chosen := false
	return func(string) bool {
		chosen = !chosen
		return chosen
	}
}

func TestDroppedConnectionIsRetried(t *testing.T) {
	for point, drop := range drops {
		server, s := storeOfDigits(t, "3")
		for name, operation := range operations(t, s) {
			server.Set(func(s *buckettest.Server) { drop(s, everyOther()) })
			if err := operation(); err != nil {
				t.Errorf("%s, dropped %s: %v", name, point, err)
			}
		}
	}
}

func TestDroppedConnectionIsNeverTheEndOfAnObject(t *testing.T) {
	for point, drop := range drops {
		server, s := storeOfDigits(t, "1")
		server.Set(func(s *buckettest.Server) { drop(s, func(string) bool { return true }) })
		uses := operations(t, s)
		delete(uses, "probe and erase") // it would leave its object in the list
		for name, operation := range uses {
			err := operation()
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, bucket.ErrAbsent) {
				t.Errorf("%s, dropped %s: %v", name, point, err)
			}
		}
	}
}

func TestDownloadWithoutALengthIsResumed(t *testing.T) {
	server, s := storeOfDigits(t, "3")
	requests := 0
	server.Set(func(s *buckettest.Server) {
		s.Unframed = true
		s.Cuts = func(string) bool {
			requests++
			return requests == 1
		}
	})
	if err := operations(t, s)["read"](); err != nil {
		t.Error(err)
	}
}

func TestDownloadDoesNotMixVersions(t *testing.T) {
	server, s := storeOfDigits(t, "3")
	server.Set(func(s *buckettest.Server) { s.Cuts = everyOther() })
	r, err := s.Open(t.Context(), "a", 0, -1)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	server.Keep("plates", "a", []byte("abcdefghij"))
	for range 2 { // the error must survive a caller that only peeks
		if got, err := io.ReadAll(r); err == nil {
			t.Errorf("read %q without an error", got)
		}
	}
}
