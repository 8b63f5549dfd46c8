package web

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/services/public/internal/onefile"
	"github.com/lacre-metrology/lacre/services/public/page"
	"github.com/lacre-metrology/lacre/services/public/pages"
)

// routesVerifier serves the in-browser verifier, and the single-file page that embeds it.
func (s *Server) routesVerifier(mux *http.ServeMux) {
	serve := func(pattern string, files fs.FS, name string, as func([]byte) (*body, error)) {
		read := sync.OnceValues(func() (*body, error) {
			content, err := fs.ReadFile(files, name)
			if err != nil {
				return nil, err
			}
			return as(content)
		})
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			found, err := read()
			if err != nil {
				s.log.ErrorContext(r.Context(), "the verifier cannot be read", "error", err)
				http.Error(w, "the verifier is not available on this server", http.StatusInternalServerError)
				return
			}
			found.serve(w, r, "public, no-cache")
		})
	}
	serve("GET /check/verifier.wasm", s.verifier, page.Program, unpacked)
	// Browsers decode a Content-Encoding before a script sees the bytes, so a script can resume a download only if
	// the file is served as a plain gzip archive.
	gzipped := func(packed []byte) (*body, error) { return archive(packed), nil }
	script := func(text []byte) (*body, error) { return newBody(contentType(page.Glue), text), nil }
	serve("GET /check/verifier.wasm.gz", s.verifier, page.Program, gzipped)
	serve("GET /check/wasm_exec.js", s.verifier, page.Glue, script)
	bills := onefile.WithProgram(s.verifier, onefile.Bill)
	serve("GET /check/bill.wasm", bills, onefile.Bill, unpacked)
	serve("GET /check/bill.wasm.gz", bills, onefile.Bill, gzipped)
	// The page for charging records runs its own program with the same loader, which asks for these names.
	// The check page loads that program too, but only to verify time stamps.
	program := onefile.WithProgram(s.verifier, onefile.Charging)
	serve("GET /charging/verifier.wasm", program, onefile.Charging, unpacked)
	serve("GET /charging/verifier.wasm.gz", program, onefile.Charging, gzipped)
	serve("GET /charging/wasm_exec.js", program, page.Glue, script)
	serve("GET /charging/worker.js", pages.Files, "check/worker.js", script)
	mux.Handle("GET /check.html", s.answers(time.Minute, func(r *http.Request) (any, error) {
		content, err := s.checkPage(r.Context())
		return &file{contentType: "text/html; charset=utf-8", name: "check.html", content: content}, err
	}))
	// Organisations that run the same release for the same network serve the same digest.
	mux.Handle("GET /check.html.sha256", s.answers(time.Minute, func(r *http.Request) (any, error) {
		content, err := s.checkPage(r.Context())
		return &file{contentType: "text/plain; charset=utf-8", name: "check.html.sha256",
			content: fmt.Appendf(nil, "%x  check.html\n", sha256.Sum256(content))}, err
	}))
}

// checkPage returns the single-file page, with the network's trust bundle.
func (s *Server) checkPage(ctx context.Context) ([]byte, error) {
	history, err := s.history(ctx)
	if err != nil {
		return nil, err
	}
	return onefile.Check(s.verifier, history.Trust.Bytes())
}

// unpacked returns a body for a WebAssembly program that is already compressed with gzip.
func unpacked(packed []byte) (*body, error) {
	reader, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, fmt.Errorf("unpack: %w", err)
	}
	plain, err := io.ReadAll(reader)
	if err != nil {
		return nil, fmt.Errorf("unpack: %w", err)
	}
	return &body{contentType: "application/wasm", plain: plain, small: packed, tag: tagOf(plain)}, nil
}

// archive returns a body that serves a gzip file as it is, for lacre.download in pages/shared/download.js.
func archive(packed []byte) *body {
	return &body{contentType: "application/gzip", plain: packed, tag: tagOf(packed)}
}
