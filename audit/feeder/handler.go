package feeder

import (
	"io/fs"
	"net/http"
	"os"
	"strings"
)

// Handler serves what is in PublicDir: /checkpoint, /witnesses and /timestamps/NAME. It also serves /metrics.
func (f *Feeder) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /"+CheckpointFile, f.serveCheckpoint)
	if f.Policy != nil {
		mux.HandleFunc("GET /"+PolicyFile, f.servePolicy)
	}
	mux.HandleFunc("GET /metrics", f.serveMetrics)
	mux.HandleFunc("GET /"+TimestampsDir+"/{name}", f.serveStampFile)
	return mux
}

func (f *Feeder) serveCheckpoint(w http.ResponseWriter, _ *http.Request) {
	f.mu.Lock()
	published := f.published
	f.mu.Unlock()
	if published == nil {
		setPublicHeaders(w)
		http.Error(w, "no checkpoint was cosigned by enough witnesses yet", http.StatusNotFound)
		return
	}
	writeText(w, published)
}

func (f *Feeder) servePolicy(w http.ResponseWriter, _ *http.Request) {
	writeText(w, f.Policy.Text())
}

func (f *Feeder) serveMetrics(w http.ResponseWriter, _ *http.Request) {
	if f.stamps == nil {
		writeText(w, nil) // all metrics are about time stamps, but a scrape should still succeed
		return
	}
	text, err := f.stamps.Metrics()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	writeText(w, text)
}

func (f *Feeder) serveStampFile(w http.ResponseWriter, r *http.Request) {
	setPublicHeaders(w)
	name := r.PathValue("name")
	isTemporary := strings.HasPrefix(name, ".")
	if isTemporary || !fs.ValidPath(name) {
		http.NotFound(w, r)
		return
	}
	http.ServeFileFS(w, r, os.DirFS(f.stampsPath()), name) //nolint:gosec // a valid path cannot leave the folder.
}

func writeText(w http.ResponseWriter, text []byte) {
	setPublicHeaders(w)
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = w.Write(text) // the client is gone if this fails
}

func setPublicHeaders(w http.ResponseWriter) {
	w.Header().Set("Access-Control-Allow-Origin", "*") // for verifiers in browsers
	w.Header().Set("Cache-Control", "no-cache")
}
