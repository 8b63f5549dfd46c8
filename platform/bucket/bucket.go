// Package bucket stores whole objects in a directory, or in a bucket of an S3-compatible store.
//
// Source: POSIX.1-2024 rename() and fsync(); the S3 API reference (PutObject, ListObjectVersions, DeleteObject) and
// "Retaining multiple versions of objects with S3 Versioning"; github.com/minio/minio-go/v7.
//
// Invariants:
//   - an object is stored completely or not at all;
//   - a dropped connection is retried, and never looks like the end or the absence of an object;
//   - erasing an object removes all its versions;
//   - no error contains credentials or the query of a store's URL;
//   - no metadata service is asked for credentials, unless the environment names it or the machine runs on Amazon
//     EC2.
//
// A known hole: only a store's operator vouches that it keeps what it confirmed. A caller should read an object
// back before it deletes the only other copy.
package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"time"
	"unicode"

	"github.com/lacre-metrology/lacre/internal/text/redact"
)

// Store stores objects under names that contain no "/". It is safe for concurrent use.
type Store interface {
	// Put stores size bytes read from the reader. If the reader yields fewer or more bytes, or fails, nothing is
	// stored. After any other error the outcome is unknown: the store may have kept the object although its reply
	// was lost.
	Put(ctx context.Context, name string, from io.Reader, size int64) error
	// Open reads length bytes from an offset, or fewer if the object ends first. A negative length reads to the
	// end. Open returns ErrAbsent if there is no such object.
	Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error)
	// Has reports whether the object exists. It does not check the content.
	Has(ctx context.Context, name string) (bool, error)
	// List visits the objects in no particular order, with their sizes and the times when they were stored.
	List(ctx context.Context, visit func(name string, size int64, at time.Time)) error
	// Erase removes an object and all its versions, so that none can be read afterwards. It does nothing if there
	// is no such object.
	Erase(ctx context.Context, name string) error
	// Tidy removes the remains of uploads that a crash interrupted, for the objects whose names the filter accepts.
	// Only the single process that writes those objects may call it, and only before it starts writing.
	Tidy(own func(name string) bool) error
	// Reachable checks that the store exists, and returns ErrNoBucket if it does not.
	Reachable(ctx context.Context) error
	// Where returns an object's location, for an operator who has to find it. For "" it returns the store's
	// location.
	Where(name string) string
	// Close releases connections.
	Close() error
}

var (
	// ErrAbsent reports that a store has no object with the given name.
	ErrAbsent = errors.New("there is no such object")
	// ErrNoBucket reports that the directory or bucket does not exist.
	ErrNoBucket = errors.New("there is no such store")
	// ErrRetained reports that a store retains versions that should have been erased.
	ErrRetained = errors.New("it keeps erased objects")
	// ErrCredentials reports that no credentials were found.
	ErrCredentials = errors.New("no credentials were found")
)

// Open opens a directory, creating it if needed, or the store at a URL (docs/reference/stores.md lists the
// parameters). It sends no request; use Probe to check that the store works.
func Open(location string) (Store, error) {
	s, err := find(location)
	if d, isDirectory := s.(*directory); isDirectory && err == nil {
		if err = makeDirectory(d.dir, d.mode); err != nil {
			err = unusable("its directory cannot be created", err)
		}
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// OpenExisting is like Open but does not create a directory. Requests fail with ErrNoBucket while it is missing.
func OpenExisting(location string) (Store, error) { return find(location) }

// Examine probes the store at a location without creating anything permanent. It returns fs.ErrNotExist for a
// missing directory, which a service would create.
func Examine(ctx context.Context, location string, erases bool) error {
	s, err := find(location)
	if err != nil {
		return err
	}
	return errors.Join(Probe(ctx, s, erases), s.Close())
}

// find parses a location. It changes nothing.
func find(location string) (Store, error) {
	if !strings.Contains(location, "://") {
		return findDirectory(location, "", dirMode)
	}
	u, err := url.Parse(location)
	if err != nil {
		return nil, fmt.Errorf("the URL of a store cannot be read: %w", redact.Error(err))
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil { // the error would quote part of the query
		return nil, errors.New("the parameters of a store's URL cannot be read: write % as %25 and ; as %3B")
	}
	if query.Get("key") != "" {
		return nil, errors.New(`"key" would use one object for everything; remove it from the URL`)
	}
	prefix := query.Get("prefix")
	query.Del("prefix")
	query.Del("key")
	// gocloud.dev, which used to parse these URLs, accepts "blob+s3" and "blob+bucket+s3" for "s3".
	scheme := strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(u.Scheme), "blob+"), "bucket+")
	switch scheme {
	case "file":
		return findFileURL(u, query, prefix)
	case "s3":
		return openS3(u.Host, query, prefix)
	}
	return nil, fmt.Errorf("%s:// is not a supported store; use a directory, file:// or s3://",
		printable(u.Scheme))
}

// Shown returns a location without the parts that may be secret: the user and the query.
func Shown(location string) string {
	if !strings.Contains(location, "://") {
		return location
	}
	scheme, rest, _ := strings.Cut(location, "://")
	rest, _, _ = strings.Cut(rest, "?")
	host, path, isPath := strings.Cut(rest, "/")
	host = host[strings.LastIndexByte(host, '@')+1:]
	if isPath {
		host += "/" + path
	}
	return strings.TrimSuffix(scheme+"://"+host, "/")
}

// escape encodes a prefix as gocloud.dev encoded object names: characters that stores reject become __0x<hex>__. The
// callback reports whether a character must be encoded, given the text before it.
func escape(prefix string, escaped func(before string, c rune) bool) string {
	var b strings.Builder
	for i, c := range prefix {
		if escaped(prefix[:i], c) || looksEscaped(prefix[i:]) {
			fmt.Fprintf(&b, "__%#x__", c)
		} else {
			b.WriteRune(c)
		}
	}
	return b.String()
}

// looksEscaped reports whether text begins with an escape sequence.
func looksEscaped(text string) bool {
	digits, isEscape := strings.CutPrefix(text, "__0x")
	digits, _, ends := strings.Cut(digits, "__")
	return isEscape && ends && digits != "" && strings.Trim(digits, "0123456789abcdefABCDEF") == ""
}

// exactly is a reader that yields exactly size bytes, or fails before it returns the last byte. A store that counts
// bytes therefore never mistakes a part for the whole.
type exactly struct {
	from io.Reader
	size int64
	read int64
}

func (e *exactly) Read(p []byte) (int, error) {
	if e.read == e.size {
		return 0, io.EOF
	}
	n, err := e.from.Read(p[:min(int64(len(p)), e.size-e.read)])
	e.read += int64(n)
	if err == nil && e.read == e.size {
		var more [1]byte
		if _, err = io.ReadFull(e.from, more[:]); err == nil {
			return 0, fmt.Errorf("received more than the %d bytes to be stored", e.size)
		}
	}
	switch {
	case errors.Is(err, io.EOF) && e.read < e.size:
		return 0, fmt.Errorf("received %d bytes, expected %d", e.read, e.size)
	case errors.Is(err, io.EOF):
		return n, nil
	case err != nil:
		return 0, &sourceError{err}
	}
	return n, nil
}

// sourceError wraps an error from the source reader, so that it is never mistaken for the end of the data.
type sourceError struct{ error }

func (e *sourceError) Unwrap() error { return e.error }

// printable returns untrusted text on one line, without control characters.
func printable(text string) string {
	const maxRunes = 300
	runes := []rune(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsGraphic(r) }), " "))
	if len(runes) > maxRunes {
		return string(runes[:maxRunes]) + ".."
	}
	return string(runes)
}

// absolute returns the absolute form of a path, for messages.
func absolute(path string) string {
	if a, err := filepath.Abs(path); err == nil {
		return a
	}
	return path
}
