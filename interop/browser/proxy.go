package browser

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
)

// proxy forwards a browser's requests for one host and refuses all others. It records the requests.
type proxy struct {
	host     string // the site's host; empty for a local file, which must make no requests
	server   *httptest.Server
	nowhere  *httptest.Server // refuses everything without recording it
	received atomic.Int64
	mu       sync.Mutex // guards the lists
	asked    []string
	refused  []string
}

func newProxy(t testing.TB, address string) *proxy {
	t.Helper()
	site, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	p := &proxy{host: site.Host}
	p.server = httptest.NewServer(p)
	t.Cleanup(p.server.Close)
	p.nowhere = httptest.NewServer(http.HandlerFunc(refuse))
	t.Cleanup(p.nowhere.Close)
	return p
}

func refuse(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "no test reaches another host", http.StatusForbidden)
}

func (p *proxy) requests() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.asked)
}

func (p *proxy) foreign() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.refused)
}

// ServeHTTP answers one request to the proxy.
func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ours := r.Method != http.MethodConnect && r.URL.Host == p.host
	p.mu.Lock()
	if ours {
		p.asked = append(p.asked, r.URL.String())
	} else {
		p.refused = append(p.refused, r.Method+" "+r.URL.String())
	}
	p.mu.Unlock()
	if !ours {
		refuse(w, r)
		return
	}
	// The server closes r.Body when the response begins. If the transport had not yet read that body's end, it would
	// then drop its connection and cut the response short.
	if r.Body != http.NoBody {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	r.RequestURI = ""
	r.Header.Del("Proxy-Connection")
	// a separate transport forwards compressed responses unchanged, and uses no other proxy
	answer, err := (&http.Transport{DisableCompression: true, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer answer.Body.Close()
	for name, values := range answer.Header {
		w.Header()[name] = values
	}
	w.WriteHeader(answer.StatusCode)
	n, _ := io.Copy(w, answer.Body)
	p.received.Add(n)
}
