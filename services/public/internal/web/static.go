package web

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// static serves embedded files. Each has a strong ETag of its bytes, and is compressed for clients that accept
// gzip.
type static map[string]func() *body // by path without the leading slash

// newStatic reads the files. Each is compressed when it is first requested.
func newStatic(files fs.FS) (static, error) {
	s := static{}
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		s[name] = sync.OnceValue(func() *body { return newBody(contentType(name), content) })
		return nil
	})
	return s, err
}

func contentType(name string) string {
	switch path.Ext(name) {
	case ".js":
		return "text/javascript; charset=utf-8" // the system's MIME table may differ
	case ".wasm":
		return "application/wasm"
	default:
		return mime.TypeByExtension(path.Ext(name))
	}
}

func (s static) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/")
	if name == "" || strings.HasSuffix(name, "/") {
		name += "index.html"
	}
	file, found := s[name]
	if !found {
		if _, folder := s[name+"/index.html"]; folder {
			// The location is relative, so that it also works behind a proxy that serves the site under another
			// path.
			w.Header().Set("Location", path.Base(name)+"/")
			w.WriteHeader(http.StatusMovedPermanently)
			return
		}
		http.Error(w, "page not found", http.StatusNotFound)
		return
	}
	file().serve(w, r, "public, no-cache") // browsers cache it and revalidate by ETag
}

// escapedLink matches a link to the check page in which a scanner has escaped the # before the notice code.
var escapedLink = regexp.MustCompile(`^/+check.*%(25)*23`)

// serveEscapedLink sends a page that moves the notice code back into the fragment; a redirect would repeat the code.
// The script is inline because the server does not know the path under which a proxy serves the site.
func serveEscapedLink(w http.ResponseWriter, r *http.Request) {
	const script = `location.replace(location.origin + (location.pathname + location.search).replace(` +
		`/%(?:25)*(2[36f]|3[df])/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16))))`
	sum := sha256.Sum256([]byte(script))
	w.Header().Set("Content-Security-Policy", strings.Replace(policy, "'self' 'wasm-unsafe-eval'",
		"'sha256-"+base64.StdEncoding.EncodeToString(sum[:])+"'", 1))
	newBody("text/html; charset=utf-8", []byte(`<!doctype html><title>Lacre</title><link rel="icon" href="data:,">`+
		"<script>"+script+"</script>")).serve(w, r, "no-store") // a cache's key would have the code
}

// body holds a response's bytes, plain and compressed, with their ETag.
type body struct {
	contentType  string
	plain, small []byte
	tag          string
}

// worthPacking is the minimum size at which compression saves a packet.
const worthPacking = 1 << 10

// tagOf returns the ETag of content, without quotation marks.
func tagOf(content []byte) string {
	sum := sha256.Sum256(content)
	return base64.RawURLEncoding.EncodeToString(sum[:16])
}

func newBody(contentType string, content []byte) *body {
	b := &body{contentType: contentType, plain: content, tag: tagOf(content)}
	if len(content) < worthPacking {
		return b
	}
	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	if _, err := writer.Write(content); err == nil && writer.Close() == nil && packed.Len() < len(content) {
		b.small = packed.Bytes()
	}
	return b
}

// serve sends the encoding that the client accepts. It answers conditional requests and requests for one range.
func (b *body) serve(w http.ResponseWriter, r *http.Request, caching string) {
	content, tag := b.plain, `"`+b.tag+`"`
	if b.small != nil {
		w.Header().Add("Vary", "Accept-Encoding")
		if takesGzip(r.Header.Get("Accept-Encoding")) {
			content, tag = b.small, `"`+b.tag+`-gzip"`
			w.Header().Set("Content-Encoding", "gzip")
		}
	}
	w.Header().Set("Cache-Control", caching)
	w.Header().Set("Content-Type", b.contentType)
	w.Header().Set("ETag", tag)
	w.Header().Set("Content-Length", strconv.Itoa(len(content))) // ServeContent omits it for encoded bodies
	if strings.Contains(r.Header.Get("Range"), ",") {
		r.Header.Del("Range") // resuming a download needs one range; several would only load the server
	}
	http.ServeContent(patientWriter{w}, r, "", time.Time{}, bytes.NewReader(content))
}

// A client must accept each piece of a body (pieceBytes) within pieceTimeout. The whole body has no time limit.
const (
	pieceBytes   = 32 << 10
	pieceTimeout = 2 * time.Minute
)

// patientWriter extends the write deadline while the client makes progress.
type patientWriter struct{ http.ResponseWriter }

func (w patientWriter) Write(p []byte) (written int, err error) {
	for piece := range slices.Chunk(p, pieceBytes) {
		// If the deadline cannot be set, the server's write timeout applies.
		_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(pieceTimeout))
		n, err := w.ResponseWriter.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// takesGzip reports whether an Accept-Encoding header lists gzip with a non-zero weight.
func takesGzip(accepts string) bool {
	for part := range strings.SplitSeq(accepts, ",") {
		name, weight, _ := strings.Cut(strings.ReplaceAll(part, " ", ""), ";")
		if strings.EqualFold(name, "gzip") {
			return strings.Trim(strings.TrimPrefix(strings.ToLower(weight), "q="), "0.") != "" || weight == ""
		}
	}
	return false
}
