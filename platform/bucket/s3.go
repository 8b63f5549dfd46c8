package bucket

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

const (
	// partBytes is how much of an upload is held in memory and sent at a time. Larger objects use multipart
	// uploads.
	partBytes = 8 << 20
	// eraseRounds limits the attempts to erase an object that another writer keeps storing.
	eraseRounds = 8
	// onlyVersion is the version id of an object in an unversioned bucket.
	onlyVersion = "null"
)

// s3 stores each object under the key prefix + name.
type s3 struct {
	client *minio.Client
	core   minio.Core
	bucket string
	prefix string // prefix of the object keys
	sse    encrypt.ServerSide
	http   *http.Transport

	attempts int // for each request
}

// Put implements Store. It sends the bytes unframed, with their MD5 in a header, because some stores keep the framing
// of a transfer with signed chunks or trailers inside the object.
func (s *s3) Put(ctx context.Context, name string, from io.Reader, size int64) error {
	options := minio.PutObjectOptions{
		ContentType: "application/octet-stream", ServerSideEncryption: s.sse,
		PartSize: partBytes, NumThreads: 1, SendContentMd5: true, DisableContentSha256: true,
	}
	source := &exactly{from: from, size: size}
	sum := sha256.New()
	_, err := s.client.PutObject(ctx, s.bucket, s.prefix+name, io.TeeReader(source, sum), size, options)
	if answerOf(err).Code == minio.NoSuchUpload && source.read == size && s.hasDigest(ctx, name, sum.Sum(nil)) {
		return nil // the reply to the upload's completion was lost, and the store refused to complete it twice
	}
	return failure(err)
}

// hasDigest reports whether an object is readable and has the given SHA-256.
func (s *s3) hasDigest(ctx context.Context, name string, want []byte) bool {
	r, err := s.Open(ctx, name, 0, -1)
	if err != nil {
		return false
	}
	defer r.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, r)
	return err == nil && bytes.Equal(sum.Sum(nil), want)
}

// Open implements Store.
func (s *s3) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if length == 0 {
		return http.NoBody, nil
	}
	body, info, _, err := s.get(ctx, name, offset, length)
	if answerOf(err).StatusCode == http.StatusRequestedRangeNotSatisfiable { // the object ends before offset
		return http.NoBody, nil
	}
	if err != nil {
		return nil, failure(err)
	}
	end := offset + info.Size
	if info.Size < 0 { // in a reply without a length, a dropped connection can look like the end
		whole, err := s.client.StatObject(ctx, s.bucket, s.prefix+name, minio.StatObjectOptions{})
		if err == nil && whole.Size < 0 {
			err = errors.New("the store does not report the object's size")
		}
		if err != nil {
			return nil, errors.Join(failure(err), body.Close())
		}
		end = whole.Size
	}
	if length > 0 {
		end = min(end, offset+length)
	}
	return &download{ctx: ctx, store: s, name: name, etag: info.ETag, offset: offset, end: end, body: body}, nil
}

// get requests length bytes of an object from an offset. A negative length requests the rest.
func (s *s3) get(ctx context.Context, name string, offset, length int64,
) (io.ReadCloser, minio.ObjectInfo, http.Header, error) {
	var options minio.GetObjectOptions
	var err error
	switch {
	case length > 0:
		err = options.SetRange(offset, offset+length-1)
	case offset > 0:
		err = options.SetRange(offset, 0)
	}
	if err != nil {
		return nil, minio.ObjectInfo{}, nil, err
	}
	return s.core.GetObject(ctx, s.bucket, s.prefix+name, options)
}

// Has implements Store.
func (s *s3) Has(ctx context.Context, name string) (bool, error) {
	_, err := s.client.StatObject(ctx, s.bucket, s.prefix+name, minio.StatObjectOptions{})
	if err = failure(err); errors.Is(err, ErrAbsent) {
		return false, nil
	}
	return err == nil, err
}

// List implements Store.
func (s *s3) List(ctx context.Context, visit func(name string, size int64, at time.Time)) error {
	for o := range s.client.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix}) {
		if o.Err != nil {
			return failure(o.Err)
		}
		if name := o.Key[min(len(s.prefix), len(o.Key)):]; name != "" && name[len(name)-1] != '/' {
			visit(name, o.Size, o.LastModified)
		}
	}
	return ctx.Err() // cancellation ends the listing without an error
}

// Erase implements Store. It removes the versions that the bucket lists, regardless of the bucket's current
// settings, because a bucket with suspended versioning still has its older versions.
func (s *s3) Erase(ctx context.Context, name string) error {
	key := s.prefix + name
	for range eraseRounds {
		erased, err := s.eraseVersions(ctx, key)
		current, statErr := s.client.StatObject(ctx, s.bucket, key, minio.StatObjectOptions{})
		absent := errors.Is(failure(statErr), ErrAbsent)
		switch {
		case err != nil && (errors.Is(err, ErrRetained) || !hasNoVersions(err)):
			return err
		case statErr != nil && !absent:
			return failure(statErr)
		case err != nil && (current.VersionID != "" || current.IsDeleteMarker):
			return fmt.Errorf("%w: its versions cannot be listed: %w", ErrRetained, err)
		case absent && erased == 0:
			return nil
		case !absent: // the bucket has no versions, or the object was stored again
			if err := s.client.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{}); err != nil {
				return failure(err)
			}
		}
	}
	return fmt.Errorf("%w: it is still there after %d attempts", ErrRetained, eraseRounds)
}

// eraseVersions removes every version and delete marker of a key that the bucket lists.
func (s *s3) eraseVersions(ctx context.Context, key string) (erased int, err error) {
	var versions []minio.ObjectInfo // list all before removing any: some stores lose their place in the list
	options := minio.ListObjectsOptions{Prefix: key, WithVersions: true, Recursive: true}
	for v := range s.client.ListObjectsIter(ctx, s.bucket, options) {
		if v.Err != nil {
			return 0, listingFailure(v.Err)
		}
		if v.Key == key {
			versions = append(versions, v)
		}
	}
	for _, v := range versions {
		err := s.client.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{VersionID: v.VersionID})
		if err != nil && v.VersionID == onlyVersion && v.IsLatest && !v.IsDeleteMarker {
			// In an unversioned bucket, the permission to delete objects is enough. In a versioned one this only
			// hides the object, and the next round finds the version again.
			err = s.client.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{})
		}
		if answerOf(err).StatusCode == http.StatusForbidden {
			return 0,
				fmt.Errorf("%w: version %s cannot be deleted: %w", ErrRetained, printable(v.VersionID), failure(err))
		}
		if err != nil {
			return 0, failure(err)
		}
	}
	return len(versions), ctx.Err()
}

// A listingError reports that a store does not list versions as Amazon S3 does. It matches ErrRetained, because
// versions that cannot be listed cannot be erased.
type listingError struct{ element string }

func (e *listingError) Error() string {
	return fmt.Sprintf("the store is not compatible: its list of versions has the element %.40q, which that of "+
		"Amazon S3 lacks, so older versions cannot be found and erased", e.element)
}

func (e *listingError) Unwrap() error { return ErrRetained }

// listingFailure is like failure for an error from listing versions.
func listingFailure(err error) error {
	const prefix = "unrecognized option:" //nolint:misspell // the client's words; it has no type for this error.
	if element, unknown := strings.CutPrefix(err.Error(), prefix); unknown {
		return &listingError{element}
	}
	return failure(err)
}

// hasNoVersions reports whether err means that the store does not support or does not allow listing versions. The
// object's own metadata then shows whether it has versions.
func hasNoVersions(err error) bool {
	answer := answerOf(err)
	switch answer.StatusCode {
	case http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return true
	case http.StatusBadRequest:
		return answer.Code == "InvalidArgument" || answer.Code == "InvalidRequest"
	}
	return false
}

// retention returns an error if the bucket's settings show that objects cannot be erased.
func (s *s3) retention(ctx context.Context) error {
	_, mode, validity, unit, err := s.client.GetObjectLockConfig(ctx, s.bucket)
	if err != nil || mode == nil || validity == nil || unit == nil {
		return nil //nolint:nilerr // if the setting is absent or unreadable, erasing a probe object decides.
	}
	return fmt.Errorf("%w: its object lock retains every new object for %d %s (%s)",
		ErrRetained, *validity, *unit, *mode)
}

// Tidy implements Store. It leaves the parts of interrupted uploads alone, because other processes may be uploading
// to the bucket. A lifecycle rule of the bucket aborts old uploads.
func (s *s3) Tidy(func(string) bool) error { return nil }

// Reachable implements Store.
func (s *s3) Reachable(ctx context.Context) error {
	there, err := s.client.BucketExists(ctx, s.bucket)
	if err == nil && !there {
		return ErrNoBucket
	}
	return failure(err)
}

// Where implements Store.
func (s *s3) Where(name string) string { return "s3://" + s.bucket + "/" + s.prefix + name }

// Close implements Store.
func (s *s3) Close() error {
	s.http.CloseIdleConnections()
	return nil
}

// response is a store's error response, formatted on one line.
type response struct{ minio.ErrorResponse }

func (r response) Error() string {
	return printable(fmt.Sprintf("%s (%s)", r.Message, r.Code))
}

func (r response) Unwrap() error { return r.ErrorResponse }

// answerOf returns the store's error response in err, or the zero value if there is none.
func answerOf(err error) (r minio.ErrorResponse) {
	errors.As(err, &r)
	return r
}

// failure maps a client error to this package's errors.
func failure(err error) error {
	r := answerOf(err)
	switch r.Code {
	case "":
		ended := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
		if ended && !errors.As(err, new(*sourceError)) {
			return interrupted(err)
		}
		return err
	case minio.NoSuchKey, minio.NoSuchVersion:
		return fmt.Errorf("%w: %w", ErrAbsent, response{r})
	case minio.NoSuchBucket:
		return fmt.Errorf("%w: %w", ErrNoBucket, response{r})
	}
	return response{r}
}
