package bucket_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/bucket/buckettest"
)

// deny refuses some actions.
func deny(actions ...string) func(*buckettest.Server) {
	return func(s *buckettest.Server) {
		s.Denies = func(action string) bool { return strings.Contains(strings.Join(actions, " ")+" ", action+" ") }
	}
}

// An erased object is gone with every version that the bucket has of it, whenever its versions began or ended.
func TestEveryVersionIsErased(t *testing.T) {
	server := buckettest.New(t)
	for name, states := range map[string][]buckettest.Versioning{
		"always": {buckettest.Enabled, buckettest.Enabled, buckettest.Enabled, buckettest.Enabled,
			buckettest.Enabled},
		"begun late": {buckettest.Never, buckettest.Enabled},
		"suspended":  {buckettest.Enabled, buckettest.Enabled, buckettest.Suspended},
		"unused yet": {buckettest.Suspended},
	} {
		server.Make("plates", buckettest.Never, 0)
		s := open(t, server.Location("plates"))
		for _, state := range states {
			server.Version("plates", state)
			put(t, s, "piece", []byte(name))
		}
		put(t, s, "piece-2", []byte("x"))
		if err := s.Erase(t.Context(), "piece"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if left := server.Versions("plates", "piece"); len(left) > 0 {
			t.Errorf("%s: %q can still be read", name, left)
		}
		if left := server.Versions("plates", "piece-2"); len(left) != 1 {
			t.Errorf("%s: the neighbour has %d versions", name, len(left))
		}
	}
}

// An object that somebody's program deleted before, which hid it behind a marker, is erased as any other.
func TestHiddenVersionsAreErased(t *testing.T) {
	server := buckettest.New(t)
	server.Make("plates", buckettest.Enabled, 0)
	s := open(t, server.Location("plates"))
	put(t, s, "piece", []byte("x"))
	server.Set(deny("s3:ListBucketVersions", "s3:DeleteObjectVersion"))
	if err := s.Erase(t.Context(), "piece"); !errors.Is(err, bucket.ErrRetained) {
		t.Errorf("without the permission to see versions: %v", err)
	}
	server.Set(deny("s3:DeleteObjectVersion"))
	if err := s.Erase(t.Context(), "piece"); !errors.Is(err, bucket.ErrRetained) {
		t.Errorf("without the permission to delete versions: %v", err)
	}
	server.Set(deny())
	if err := s.Erase(t.Context(), "piece"); err != nil {
		t.Error(err)
	}
	if left := server.Versions("plates", "piece"); len(left) > 0 {
		t.Errorf("%d versions are left", len(left))
	}
}

// The server behind the proxy keeps versions, and the proxy lists them in other forms than Amazon's.
func TestAnIncompatibleListOfVersionsIsNamed(t *testing.T) {
	server := buckettest.New(t)
	server.Make("plates", buckettest.Enabled, 0)
	for element, listing := range map[string]string{
		"Marker":           `<Name>plates</Name><Marker/><Version><Key>piece</Key><Generation>1</Generation></Version>`,
		"GenerationMarker": `<Name>plates</Name><KeyMarker/><GenerationMarker/><IsTruncated>false</IsTruncated>`,
		"Contents":         `<Name>plates</Name><Contents><Key>piece</Key></Contents>`,
	} {
		s := open(t, server.Location("plates", "endpoint", listingProxy(t, server, listing)))
		put(t, s, "piece", []byte("x"))
		if err := s.Erase(t.Context(), "piece"); !errors.Is(err, bucket.ErrRetained) {
			t.Errorf("%s: Erase returned %v, want ErrRetained", element, err)
		}
		err := bucket.Probe(t.Context(), s, true)
		for _, want := range []string{"list of versions", strconv.Quote(element), "ListObjectVersions"} {
			if !errors.Is(err, bucket.ErrRetained) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: Probe returned %v, want ErrRetained with %s", element, err, want)
			}
		}
		if err := bucket.Probe(t.Context(), s, false); err != nil {
			t.Errorf("%s: without erasure, Probe returned %v", element, err)
		}
	}
}

// listingProxy returns the URL of a proxy for server that answers each request for versions with listing.
func listingProxy(t *testing.T, server *buckettest.Server, listing string) string {
	t.Helper()
	_, query, _ := strings.Cut(server.Location("plates"), "?")
	parameters, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	endpoint, err := url.Parse(parameters.Get("endpoint"))
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(endpoint)
	front := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("versions") {
			io.WriteString(w, "<ListBucketResult>"+listing+"</ListBucketResult>")
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	proxy.Transport = front.Client().Transport // all test servers have the same certificate
	return front.URL
}

// A bucket without versions needs no permission that is about them.
func TestBucketWithoutVersionsNeedsFewPermissions(t *testing.T) {
	server := buckettest.New(t)
	for _, denied := range [][]string{
		{"s3:ListBucketVersions", "s3:DeleteObjectVersion", "s3:GetBucketObjectLockConfiguration"},
		{"s3:DeleteObjectVersion"},
	} {
		server.Make("plates", buckettest.Never, 0)
		server.Set(deny(denied...))
		s := open(t, server.Location("plates"))
		if err := bucket.Probe(t.Context(), s, true); err != nil {
			t.Errorf("without %q: %v", denied, err)
		}
		put(t, s, "piece", []byte("x"))
		if err := s.Erase(t.Context(), "piece"); err != nil || len(server.Versions("plates", "piece")) > 0 {
			t.Errorf("without %q: erase: %v", denied, err)
		}
	}
}

// Each request breaks twice: before it was served, and after, with its reply lost. Nothing is erased in part and
// called erased; the same again mends it.
func TestErasureBrokenAtEachRequest(t *testing.T) {
	server := buckettest.New(t)
	for _, action := range []string{"s3:ListBucketVersions", "s3:DeleteObjectVersion", "s3:GetObject"} {
		for _, persists := range []bool{false, true} {
			server.Make("plates", buckettest.Enabled, 0)
			s := open(t, server.Location("plates"))
			put(t, s, "piece", []byte("1"))
			put(t, s, "piece", []byte("2"))
			server.Set(func(s *buckettest.Server) {
				s.Loses = func(a string) bool { return a == action }
				s.Forgets = !persists
			})
			if err := s.Erase(t.Context(), "piece"); err == nil {
				t.Errorf("%s, done %v: a lost reply is taken for an erasure", action, persists)
			}
			server.Set(func(s *buckettest.Server) { s.Loses = nil })
			if err := s.Erase(t.Context(), "piece"); err != nil || len(server.Versions("plates", "piece")) > 0 {
				t.Errorf("%s, done %v: the same again: %v", action, persists, err)
			}
		}
	}
}

// An upload whose reply is lost is an error, though the object is there; the same again succeeds.
func TestUploadWhoseReplyIsLost(t *testing.T) {
	server := buckettest.New(t)
	for _, size := range []int{10, 9 << 20} {
		for _, persists := range []bool{false, true} {
			server.Make("plates", buckettest.Never, 0)
			s, content := open(t, server.Location("plates")), bytes.Repeat([]byte{7}, size)
			server.Set(func(s *buckettest.Server) {
				s.Loses = func(a string) bool { return a == "s3:PutObject" }
				s.Forgets = !persists
			})
			if err := s.Put(t.Context(), "piece", bytes.NewReader(content), int64(size)); err == nil {
				t.Errorf("%d bytes, kept %v: a lost reply is taken for success", size, persists)
			}
			server.Set(func(s *buckettest.Server) { s.Loses = nil })
			put(t, s, "piece", content)
			if got := server.Versions("plates", "piece"); len(got) != 1 || !bytes.Equal(got[0], content) {
				t.Errorf("%d bytes, kept %v: %d versions are there", size, persists, len(got))
			}
		}
	}
}
