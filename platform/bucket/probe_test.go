package bucket_test

import (
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/bucket/buckettest"
)

// A store that cannot be used says why, and what helps; credentials are never repeated.
func TestProbeNamesTheCause(t *testing.T) {
	server := buckettest.New(t)
	server.Make("plates", buckettest.Never, 0)
	server.Make("versions", buckettest.Enabled, 0)
	server.Make("locked", buckettest.Enabled, 30)
	for name, c := range map[string]struct {
		bucket string
		server func(*buckettest.Server)
		env    [2]string // a variable and its value
		want   error
		says   string
	}{
		"no bucket":            {bucket: "nothing", want: bucket.ErrNoBucket, says: "create the bucket"},
		"no permission at all": {bucket: "plates", server: deny("s3:PutObject"), says: "s3:PutObject"},
		"may not read":         {bucket: "plates", server: deny("s3:GetObject"), says: "cannot be read"},
		"may not list":         {bucket: "plates", server: deny("s3:ListBucket"), says: "s3:ListBucket"},
		"may not delete": {bucket: "plates", server: deny("s3:DeleteObject", "s3:DeleteObjectVersion"),
			want: bucket.ErrRetained, says: "s3:DeleteObject"},
		"may not see versions": {bucket: "versions", server: deny("s3:ListBucketVersions"), want: bucket.ErrRetained,
			says: "s3:ListBucketVersions"},
		"object lock": {bucket: "locked", want: bucket.ErrRetained, says: "30 DAYS"},
		"object lock, unseen": {bucket: "locked", server: deny("s3:GetBucketObjectLockConfiguration"),
			want: bucket.ErrRetained, says: "object lock"},
		"other bytes": {bucket: "plates", server: func(s *buckettest.Server) { s.Damages = true },
			says: "changes the data"},
		"unknown key": {bucket: "plates", env: [2]string{"AWS_ACCESS_KEY_ID", "ANOTHER"},
			says: "give credentials"},
		"wrong secret": {bucket: "plates", env: [2]string{"AWS_SECRET_ACCESS_KEY", "hunter2"},
			says: "give credentials"},
		"no credentials": {bucket: "plates", env: [2]string{"AWS_ACCESS_KEY_ID", ""}, want: bucket.ErrCredentials,
			says: "AWS_SECRET_ACCESS_KEY"},
		"unknown authority": {bucket: "plates", env: [2]string{"AWS_CA_BUNDLE", ""}, says: "SSL_CERT_FILE"},
	} {
		t.Run(name, func(t *testing.T) {
			server.Set(func(s *buckettest.Server) { s.Denies, s.Damages = nil, false })
			if c.server != nil {
				server.Set(c.server)
			}
			if c.env[0] != "" {
				t.Setenv(c.env[0], c.env[1])
			}
			err := bucket.Probe(t.Context(), open(t, server.Location(c.bucket)), true)
			if err == nil || c.want != nil && !errors.Is(err, c.want) {
				t.Fatalf("%v, want %v", err, c.want)
			}
			if !strings.Contains(err.Error(), c.says) || !strings.Contains(err.Error(), ". Remedy: ") {
				t.Errorf("%v, want %q and a remedy in it", err, c.says)
			}
			for _, secret := range []string{"hunter2", "a secret", buckettest.AccessKey, "region=eu"} {
				if strings.Contains(err.Error(), secret) {
					t.Errorf("%q is repeated: %v", secret, err)
				}
			}
		})
	}
}

// So does a directory that cannot be made, when the service starts, and when it is only looked at.
func TestNoDirectoryCanBeMadeBelowAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "plate.jpg")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	below := filepath.Join(file, "evidence")
	_, err := bucket.Open(below)
	for when, err := range map[string]error{"opened": err, "looked at": bucket.Examine(t.Context(), below, true)} {
		if err == nil || !strings.Contains(err.Error(), ". Remedy: correct the path") {
			t.Errorf("%s: %v, want a remedy that speaks of the path", when, err)
		}
	}
}

// A private authority is trusted when SSL_CERT_FILE names its certificate.
func TestPrivateAuthority(t *testing.T) {
	server := buckettest.New(t)
	server.Make("plates", buckettest.Never, 0)
	// A process reads the system's authorities once: were this one among them, every later test would trust it.
	if _, err := x509.SystemCertPool(); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", os.Getenv("AWS_CA_BUNDLE"))
	t.Setenv("AWS_CA_BUNDLE", "")
	if err := bucket.Probe(t.Context(), open(t, server.Location("plates")), true); err != nil {
		t.Error(err)
	}
}

// Where nobody promised to erase, a bucket that holds its objects is as good as another.
func TestStoreThatRetainsMayKeep(t *testing.T) {
	server := buckettest.New(t)
	server.Make("locked", buckettest.Enabled, 30)
	if err := bucket.Probe(t.Context(), open(t, server.Location("locked")), false); err != nil {
		t.Error(err)
	}
}

// A directory that went away, or into which nothing can be written, is no store.
func TestProbeOfADirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "mounted")
	t.Setenv("TMPDIR", filepath.Join(dir, "none")) // where the system keeps temporary files may be another disk
	s := open(t, "file://"+dir)
	if err := bucket.Probe(t.Context(), s, true); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	if err := bucket.Probe(t.Context(), s, true); !errors.Is(err, bucket.ErrNoBucket) ||
		!strings.Contains(err.Error(), "mount") {
		t.Errorf("a directory that is not mounted: %v", err)
	}
	for what, err := range map[string]error{
		"has": func() error { _, err := s.Has(t.Context(), "x"); return err }(), "erase": s.Erase(t.Context(), "x"),
		"read": func() error { _, err := s.Open(t.Context(), "x", 0, 1); return err }(),
	} {
		if !errors.Is(err, bucket.ErrNoBucket) || errors.Is(err, bucket.ErrAbsent) {
			t.Errorf("%s: an object of a directory that is not mounted: %v", what, err)
		}
	}
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := bucket.Open(dir); err == nil || !strings.Contains(err.Error(), "must be a directory") {
		t.Errorf("a file: %v", err)
	}
}
