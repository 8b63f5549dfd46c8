package feeder

import (
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
)

// Handler serves what is in PublicDir: /checkpoint, /witnesses and /timestamps/NAME. It also serves /metrics.
func (f *Feeder) Handler() http.Handler {
	mux := http.NewServeMux()
	serve := func(path string, content func() []byte) {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			body := content()
			header := w.Header()
			header.Set("Content-Type", "text/plain; charset=utf-8")
			header.Set("X-Content-Type-Options", "nosniff")
			header.Set("Access-Control-Allow-Origin", "*") // for verifiers in browsers
			header.Set("Cache-Control", "no-cache")
			if body == nil {
				http.Error(w, "no checkpoint was cosigned by enough witnesses yet", http.StatusNotFound)
				return
			}
			_, _ = w.Write(body) // the client is gone if this fails
		})
	}
	serve("/"+CheckpointFile, func() []byte {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.published
	})
	if f.Policy != nil {
		serve("/"+PolicyFile, f.Policy.Text)
	}
	serve("/metrics", func() []byte {
		if f.stamps == nil {
			return []byte{} // empty, but not missing
		}
		return f.stamps.Metrics()
	})
	stamps := os.DirFS(filepath.Join(f.Dir, PublicDir, TimestampsDir))
	mux.HandleFunc("GET /"+TimestampsDir+"/{name}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "*")
		w.Header().Set("Cache-Control", "no-cache")
		if name := r.PathValue("name"); fs.ValidPath(name) && name[0] != '.' { // not a temporary file
			http.ServeFileFS(w, r, stamps, name) //nolint:gosec // a valid path cannot leave the folder.
		} else {
			http.NotFound(w, r)
		}
	})
	return mux
}
