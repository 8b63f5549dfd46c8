// Package buckettest provides an in-memory S3 server for tests, served over TLS on loopback.
//
// Source: the S3 API reference; "Signature Version 4" and "Versioning" of its user guide.
//
// It checks signatures, MD5 and permissions, keeps versions and delete markers as the guide describes, returns
// lists in short pages, and injects faults on request.
package buckettest

import (
	"encoding/pem"
	"encoding/xml"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// The keys that the server knows; New puts them in the environment.
const (
	AccessKey = "AKIDEXAMPLE"
	SecretKey = "a secret that no message may repeat"
)

// Versioning is what a bucket does with an object that is replaced or deleted.
type Versioning int

// The states of a bucket.
const (
	Never     Versioning = iota // the bucket keeps no versions
	Enabled                     // it keeps every version
	Suspended                   // it keeps its existing versions, plus one more
)

// Server serves buckets. Use Set to change its settings while it runs.
type Server struct {
	// KeepsFrames makes the server store the framing of a chunked transfer as part of the object.
	KeepsFrames bool
	// Damages makes the server corrupt one byte of what it stores.
	Damages bool
	// Denies reports whether to refuse an action, such as "s3:DeleteObjectVersion".
	Denies func(action string) bool
	// Loses reports whether to close the connection after performing an action, so that the reply is lost. With
	// Forgets, the connection is closed before the action.
	Loses   func(action string) bool
	Forgets bool
	// Cuts reports whether to close the connection in the middle of the body of the reply to an action.
	Cuts func(action string) bool
	// Unframed makes a reply that is cut declare no length, so that the cut looks like its end.
	Unframed bool
	// Path is the endpoint's path, such as "/storage/s3", or "" for none.
	Path string

	http    *httptest.Server
	mu      sync.Mutex // guards all fields
	buckets map[string]*bucket
	serial  int
}

type bucket struct {
	versioning Versioning
	heldDays   int // retention period of the object lock
	objects    map[string][]version
	uploads    map[string]map[int][]byte
}

type version struct {
	id      string
	marker  bool
	content []byte
	at      time.Time
}

// New starts a server that runs until the test ends. It sets the keys and the certificate authority in the
// environment, and disables the metadata service.
func New(t testing.TB) *Server {
	t.Helper()
	s := &Server{buckets: map[string]*bucket{}}
	s.http = httptest.NewUnstartedServer(http.HandlerFunc(s.serve))
	s.http.Config.ErrorLog = log.New(io.Discard, "", 0) // errors from clients that do not trust the certificate
	s.http.StartTLS()
	t.Cleanup(s.http.Close)
	authority := filepath.Join(t.TempDir(), "authority.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.http.Certificate().Raw})
	if err := os.WriteFile(authority, certificate, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": AccessKey, "AWS_SECRET_ACCESS_KEY": SecretKey, "AWS_SESSION_TOKEN": "", "AWS_PROFILE": "",
		"AWS_CA_BUNDLE": authority, "AWS_MAX_ATTEMPTS": "1", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": authority + ".none", "AWS_SHARED_CREDENTIALS_FILE": authority + ".none",
		"AWS_REGION": "", "AWS_DEFAULT_REGION": "", "AWS_ENDPOINT_URL": "", "AWS_ENDPOINT_URL_S3": "",
		"AWS_WEB_IDENTITY_TOKEN_FILE": "", "AWS_ROLE_ARN": "",
	} {
		t.Setenv(name, value)
	}
	return s
}

// Close stops the server before the test ends.
func (s *Server) Close() { s.http.Close() }

// Set changes settings while the server serves.
func (s *Server) Set(change func(*Server)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(s)
}

// Make creates a bucket whose object lock retains new objects for heldDays days; 0 means no lock.
func (s *Server) Make(name string, versioning Versioning, heldDays int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.buckets[name] = &bucket{
		versioning: versioning, heldDays: heldDays,
		objects: map[string][]version{}, uploads: map[string]map[int][]byte{},
	}
}

// Version changes a bucket's versioning state.
func (s *Server) Version(name string, versioning Versioning) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.buckets[name].versioning = versioning
}

// Keep puts an object directly into a bucket, as if another program had stored it.
func (s *Server) Keep(bucket, key string, content []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.put(s.buckets[bucket], key, version{content: content})
}

// Versions returns the contents of all versions of a key, the newest last. A delete marker is nil.
func (s *Server) Versions(bucket, key string) (contents [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range s.buckets[bucket].objects[key] {
		contents = append(contents, v.content)
	}
	return contents
}

// Uploads returns the number of a bucket's multipart uploads that were neither completed nor aborted.
func (s *Server) Uploads(bucket string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.buckets[bucket].uploads)
}

// Location returns the URL of a bucket, with additional parameters given as name, value pairs.
func (s *Server) Location(bucket string, parameters ...string) string {
	query := url.Values{"region": {"eu-central-1"}, "endpoint": {s.http.URL + s.Path}, "use_path_style": {"true"}}
	for i := 0; i < len(parameters); i += 2 {
		query.Set(parameters[i], parameters[i+1])
	}
	return "s3://" + bucket + "?" + query.Encode()
}

// refusal is an S3 error response.
type refusal struct {
	XMLName xml.Name `xml:"Error"`
	Code    string
	Message string
	status  int
}

func refuse(status int, code, format string, a ...any) *refusal {
	return &refusal{status: status, Code: code, Message: fmt.Sprintf(format, a...)}
}

var (
	denied    = refuse(http.StatusForbidden, "AccessDenied", "Access Denied")
	noKey     = refuse(http.StatusNotFound, "NoSuchKey", "The specified key does not exist.")
	noVersion = refuse(http.StatusNotFound, "NoSuchVersion", "The specified version does not exist.")
)

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the request was cut off: store nothing
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	path, below := strings.CutPrefix(r.URL.Path, s.Path)
	name, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	action := actionOf(r, key)
	loses := s.Loses != nil && s.Loses(action)
	if loses && s.Forgets {
		panic(http.ErrAbortHandler)
	}
	if s.Cuts != nil && s.Cuts(action) {
		whole := httptest.NewRecorder()
		defer s.sendHalf(w, whole)
		w = whole
	}
	answer := s.answer(w, r, action, name, key, body, below)
	if loses {
		panic(http.ErrAbortHandler)
	}
	if answer != nil {
		w.Header().Set("Content-Type", "application/xml")
		w.WriteHeader(answer.status)
		if r.Method != http.MethodHead {
			write(w, answer)
		}
	}
}

// sendHalf sends a reply's header and half of its body. Package http then closes the connection.
func (s *Server) sendHalf(w http.ResponseWriter, reply *httptest.ResponseRecorder) {
	maps.Copy(w.Header(), reply.Header())
	body := reply.Body.Bytes()
	if s.Unframed {
		w.Header().Del("Content-Length")
		w.Header().Set("Transfer-Encoding", "identity")
	} else if len(body) > 0 {
		w.Header().Set("Content-Length", strconv.Itoa(len(body))) //nolint:gosec // only one branch runs.
	}
	w.WriteHeader(reply.Code)
	_, _ = w.Write(body[:len(body)/2]) // an error means that the client has disconnected
}

func (s *Server) answer(w http.ResponseWriter, r *http.Request, action, name, key string, body []byte, below bool,
) *refusal {
	if !below {
		return refuse(http.StatusNotFound, "NotFound", "no store is at %s", r.URL.Path)
	}
	if refused := authorise(r); refused != nil {
		return refused
	}
	if s.Denies != nil && s.Denies(action) {
		return denied
	}
	b := s.buckets[name]
	if b == nil {
		return refuse(http.StatusNotFound, "NoSuchBucket", "The specified bucket does not exist")
	}
	if key == "" {
		return s.ofBucket(w, r, b, action)
	}
	return s.ofObject(w, r, b, action, key, body)
}

func actionOf(r *http.Request, key string) string {
	query := r.URL.Query()
	switch {
	case key == "" && query.Has("versions"):
		return "s3:ListBucketVersions"
	case key == "" && query.Has("object-lock"):
		return "s3:GetBucketObjectLockConfiguration"
	case key == "":
		return "s3:ListBucket"
	case r.Method == http.MethodDelete && query.Has("uploadId"):
		return "s3:AbortMultipartUpload"
	case r.Method == http.MethodDelete && query.Has("versionId"):
		return "s3:DeleteObjectVersion"
	case r.Method == http.MethodDelete:
		return "s3:DeleteObject"
	case r.Method == http.MethodPut || r.Method == http.MethodPost:
		return "s3:PutObject"
	}
	return "s3:GetObject"
}

func write(w io.Writer, answer any) {
	text, err := xml.Marshal(answer)
	if err != nil {
		panic(err)
	}
	_, _ = w.Write(append([]byte(xml.Header), text...)) // an error means that the client has disconnected
}
