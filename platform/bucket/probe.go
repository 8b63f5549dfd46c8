package bucket

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

const (
	// probeWithin is how long a store may take for a probe.
	probeWithin = 30 * time.Second
	// probeName is the name prefix of probe objects.
	probeName = "lacre-probe-"
	probeSize = 1000
)

// Probe writes an object, reads it back and erases it, so that an unusable store is detected at startup. The error
// names the cause and its remedy. Set erases if the caller promises to erase what it stores. Probe then returns
// ErrRetained for a store that retains objects, and does so before writing if the store's settings reveal the
// retention. If that argument is false, the probe object may be left behind.
func Probe(ctx context.Context, s Store, erases bool) error {
	ctx, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	if bucket, isS3 := s.(*s3); isS3 && erases {
		if err := bucket.retention(ctx); err != nil {
			return unusable("it cannot erase", err)
		}
	}
	name, content := probeName+strings.ToLower(rand.Text()), bytes.Repeat([]byte("a probe\r\n0\r\n"), probeSize/12)
	if err := s.Put(ctx, name, bytes.NewReader(content), int64(len(content))); err != nil {
		return unusable("a test object cannot be written", err)
	}
	back, err := read(ctx, s, name)
	switch {
	case err != nil:
		err = unusable("a test object was written but cannot be read", err)
	case !bytes.Equal(back, content):
		err = &Unusable{
			What:   "a test object was read back with different content",
			Cause:  fmt.Errorf("%d bytes were written, %d were read", len(content), len(back)),
			Remedy: "use another store; this one, or a proxy in front of it, changes the data",
		}
	}
	erasing, stop := context.WithTimeout(context.WithoutCancel(ctx), probeWithin)
	defer stop()
	if erased := s.Erase(erasing, name); err != nil || !erases {
		return err
	} else if erased != nil {
		return unusable("a test object was written but cannot be erased", erased)
	}
	if _, err := read(ctx, s, name); !errors.Is(err, ErrAbsent) {
		if err == nil {
			err = ErrRetained
		}
		return unusable("an erased test object is still there", err)
	}
	return nil
}

func read(ctx context.Context, s Store, name string) ([]byte, error) {
	r, err := s.Open(ctx, name, 0, -1)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(io.LimitReader(r, 2*probeSize))
	return content, errors.Join(err, r.Close())
}

// Full reports whether err means that a store is out of space.
func Full(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// Unusable is an error that describes what a store cannot do, the cause and the remedy.
type Unusable struct {
	What   string
	Cause  error
	Remedy string
}

func (u *Unusable) Error() string {
	return remedy.Text(fmt.Sprintf("%s: %v", u.What, u.Cause), u.Remedy)
}

func (u *Unusable) Unwrap() error { return u.Cause }

func unusable(what string, cause error) error {
	return &Unusable{What: what, Cause: cause, Remedy: remedyFor(cause)}
}

func remedyFor(err error) string {
	var (
		authority x509.UnknownAuthorityError
		name      *net.DNSError
		path      *fs.PathError
		answer    = answerOf(err)
	)
	switch {
	case errors.As(err, new(*listingError)):
		return "use a directory, or a store that implements ListObjectVersions as Amazon S3 does; " +
			"Google Cloud Storage, for one, has its own form"
	case errors.Is(err, ErrRetained):
		return "use a bucket without a default object lock retention, " +
			"and permit s3:ListBucketVersions, s3:DeleteObject and s3:DeleteObjectVersion"
	case errors.Is(err, ErrNoBucket):
		return "create the bucket, or correct its name and region; mount the directory if it is on another disk"
	case errors.Is(err, ErrCredentials):
		return "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, name a profile of ~/.aws/credentials, " +
			"or attach an IAM role to the AWS instance"
	case errors.As(err, &authority):
		return "name the file with your authority's certificate (PEM) in SSL_CERT_FILE"
	case errors.As(err, &name):
		return "correct the endpoint; a store that has no host name for each bucket needs use_path_style=true"
	case Full(err):
		return "free some space in it"
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return "make the user that runs this program the owner of the directory (mode 0700), on a writable file system"
	case answer.StatusCode == http.StatusForbidden || answer.StatusCode == http.StatusUnauthorized:
		return "give credentials that may list, read, write and delete in it " +
			"(s3:ListBucket, s3:GetObject, s3:PutObject, s3:DeleteObject)"
	case answer.StatusCode == http.StatusMovedPermanently || answer.Code == minio.AuthorizationHeaderMalformed:
		return "name the bucket's region in the URL (region=R)"
	case errors.As(err, &path):
		return "correct the path, or mount the disk that contains it"
	}
	return "check that this machine reaches the store, and that its URL is right: " +
		"s3://BUCKET?region=R&endpoint=URL&use_path_style=true"
}
