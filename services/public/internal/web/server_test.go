package web

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/admin/admintest"
)

func TestEveryAnswerHasThePolicy(t *testing.T) {
	s := newSite(t, nil)
	for path, status := range map[string]int{
		"/": 200, "/ledger/": 200, "/ledger": 301, "/shared/dom.js": 200, "/api/ledger": 200, "/api/trust": 200,
		"/api/checkpoint": 200, "/absent": 404, "/api/absent": 404, "/shared/": 404, "/pages.go": 404, "/tsconfig.json": 404,
		"/daily/index.json": 200,
	} {
		response := s.ask(path)
		if response.StatusCode != status {
			t.Errorf("%s: %s, want %d", path, response.Status, status)
		}
		for name, want := range map[string]string{"Content-Security-Policy": "default-src 'none'",
			"Referrer-Policy": "no-referrer", "X-Content-Type-Options": "nosniff"} {
			if got := response.Header.Get(name); !strings.Contains(got, want) {
				t.Errorf("%s: %s is %q, want %q in it", path, name, got, want)
			}
		}
		if cookie := response.Header.Get("Set-Cookie"); cookie != "" {
			t.Errorf("%s sets a cookie: %s", path, cookie)
		}
	}
	post := func(r *http.Request) { r.Method = http.MethodPost }
	if response := s.ask("/ledger/", post); response.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("POST of a page: %s", response.Status)
	}
}

// A browser that has the bytes gets none again, in either form; the forms have different tags.
func TestUnchangedBytesAreNotSentAgain(t *testing.T) {
	s := newSite(t, nil)
	packed := func(r *http.Request) { r.Header.Set("Accept-Encoding", "br, gzip;q=0.8") }
	for _, path := range []string{"/shared/shell.css", "/api/trust"} {
		plain, small := s.ask(path), s.ask(path, packed)
		if small.Header.Get("Content-Encoding") != "gzip" || plain.Header.Get("Content-Encoding") != "" {
			t.Fatalf("%s: encodings %q and %q", path, plain.Header.Get("Content-Encoding"),
				small.Header.Get("Content-Encoding"))
		}
		reader, err := gzip.NewReader(small.Body)
		if err != nil {
			t.Fatal(err)
		}
		unpacked, err := io.ReadAll(reader)
		if err != nil {
			t.Fatal(err)
		}
		whole, err := io.ReadAll(plain.Body)
		if err != nil || !bytes.Equal(unpacked, whole) {
			t.Errorf("%s: %d bytes unpacked, %d plain, %v", path, len(unpacked), len(whole), err)
		}
		if plain.Header.Get("ETag") == small.Header.Get("ETag") || strings.HasPrefix(plain.Header.Get("ETag"), "W/") {
			t.Errorf("%s: tags %s and %s", path, plain.Header.Get("ETag"), small.Header.Get("ETag"))
		}
		again := s.ask(path, packed, func(r *http.Request) { r.Header.Set("If-None-Match", small.Header.Get("ETag")) })
		if body, _ := io.ReadAll(again.Body); again.StatusCode != http.StatusNotModified || len(body) > 0 {
			t.Errorf("%s again: %s with %d bytes", path, again.Status, len(body))
		}
	}
	refuses := s.ask("/shared/shell.css", func(r *http.Request) { r.Header.Set("Accept-Encoding", "gzip;q=0") })
	if refuses.Header.Get("Content-Encoding") != "" {
		t.Error("a browser that refuses gzip gets it")
	}
}

// However many ask at once, a replica is asked once.
func TestVisitorsShareAnAnswer(t *testing.T) {
	s := newSite(t, nil)
	var mu sync.Mutex
	asked := 0
	arrived := make(chan struct{})
	handler := s.answers(time.Minute, func(*http.Request) (any, error) {
		mu.Lock()
		defer mu.Unlock()
		asked++
		<-arrived
		return "answer", nil
	})
	var visitors sync.WaitGroup
	for range 100 {
		visitors.Go(func() {
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/x", nil))
			if w.Code != http.StatusOK || w.Body.String() != `"answer"` {
				t.Errorf("%d %s", w.Code, w.Body)
			}
		})
	}
	close(arrived)
	visitors.Wait()
	if asked != 1 {
		t.Errorf("%d questions for 100 visitors", asked)
	}
}

func TestTheCacheIgnoresWhatARouteDoesNotUse(t *testing.T) {
	s := newSite(t, nil)
	asked := 0
	find := func(r *http.Request) (any, error) {
		asked++
		return fmt.Sprint(asked, " ", r.PathValue("id"), " ", r.URL.Query()), nil
	}
	mux := http.NewServeMux()
	mux.Handle("GET /x/{id}", s.answers(time.Hour, find, "a", "b"))
	mux.Handle("GET /x/{id}/y", s.answers(time.Hour, find))
	for _, c := range []struct{ target, want string }{
		{"/x/m?c=1", "1 m map[]"},
		{"/x/m", "1 m map[]"},
		{"/%78/%6d?", "1 m map[]"},
		{"/x/m?a=1&b=2", "2 m map[a:[1] b:[2]]"},
		{"/x/m?c=3&b=%32&a=1&a=4", "2 m map[a:[1] b:[2]]"},
		{"/x/m?a=", "3 m map[a:[]]"},
		{"/x/m%3Fa=", "4 m?a= map[]"},
		{"/x/m%2Fy", "5 m/y map[]"},
		{"/x/m/y?a=1", "6 m map[]"},
	} {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, c.target, nil))
		if got := strings.Trim(w.Body.String(), `"`); got != c.want {
			t.Errorf("%s: got %q, want %q", c.target, got, c.want)
		}
	}
}

func TestKeptAnswersAreBounded(t *testing.T) {
	f := newFresh()
	ask := func() *kept { return &kept{body: &body{plain: make([]byte, 1<<20)}, status: http.StatusOK} }
	for i := range 100 {
		f.get(fmt.Sprint(i), time.Minute, ask)
	}
	if f.bytes > maxKeptBytes || f.bytes != len(f.byPath)<<20 || len(f.byPath) < 2 {
		t.Errorf("%d answers of %d bytes are kept", len(f.byPath), f.bytes)
	}
	for i := range 3 * maxKept {
		f.get(fmt.Sprint("small", i), time.Minute, func() *kept { return &kept{body: &body{}, status: http.StatusOK} })
	}
	if len(f.byPath) > maxKept {
		t.Errorf("%d answers are kept", len(f.byPath))
	}
}

// A refusal tells its reason; any other error may name addresses inside, and tells nothing.
func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		err    error
		status int
		said   refused
	}{
		{reason.New(reason.NotFound, "no meter x"), 404, refused{"NOT_FOUND", "no meter x"}},
		{reason.New(reason.PermissionDenied, "not yours"), 403, refused{"PERMISSION_DENIED", "not yours"}},
		{reason.New(reason.Malformed, "no number"), 400, refused{"MALFORMED", "no number"}},
		{reason.New(reason.Overloaded, "replica at 10.0.0.1"), 503, refused{"OVERLOADED", ""}},
		{errors.New("dial tcp 10.0.0.1:7401"), 503, refused{}},
	} {
		if status, said := refusal(c.err); status != c.status || said != c.said {
			t.Errorf("%v: %d %+v, want %d %+v", c.err, status, said, c.status, c.said)
		}
	}
}

func direct(remote string) netip.Prefix { return visitor(&http.Request{RemoteAddr: remote}, false) }

func TestVisitorsBehindAProxy(t *testing.T) {
	for _, c := range []struct {
		remote    string
		proxy     bool
		forwarded []string
		want      string // empty if unknown
	}{
		{"192.0.2.1:5", false, []string{"198.51.100.7"}, "192.0.2.1/32"},
		{"192.0.2.1:5", true, nil, ""},
		{"192.0.2.1:5", true, []string{"unknown"}, ""},
		{"192.0.2.1:5", true, []string{"198.51.100.7"}, "198.51.100.7/32"},
		{"192.0.2.1:5", true, []string{"203.0.113.9, 198.51.100.7:80"}, "198.51.100.7/32"},
		{"192.0.2.1:5", true, []string{"203.0.113.9", "2001:db8::1"}, "2001:db8::/64"},
		{"127.0.0.1:5", false, []string{"::ffff:198.51.100.7"}, "198.51.100.7/32"},
	} {
		got := visitor(&http.Request{RemoteAddr: c.remote, Header: http.Header{"X-Forwarded-For": c.forwarded}}, c.proxy)
		if want, _ := netip.ParsePrefix(c.want); got != want {
			t.Errorf("%+v: the visitor is %v", c, got)
		}
	}
}

// A download resumes only if the file is still the same.
func TestDownloadsResume(t *testing.T) {
	content := bytes.Repeat([]byte("0123456789"), pieceBytes)
	b := archive(content)
	for _, c := range []struct {
		ranges, tag string
		want        []byte
	}{
		{"bytes=70001-", `"` + b.tag + `"`, content[70001:]},
		{"bytes=70001-", `"another"`, content},
		{"bytes=0-1,5-", "", content},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		r.Header.Set("Range", c.ranges)
		r.Header.Set("If-Range", c.tag)
		b.serve(w, r, "no-cache")
		if !bytes.Equal(w.Body.Bytes(), c.want) || w.Header().Get("Content-Length") != fmt.Sprint(len(c.want)) {
			t.Errorf("%s if %s: status %d with %d bytes, want %d", c.ranges, c.tag, w.Code, w.Body.Len(), len(c.want))
		}
	}
}

// One address cannot take all places, and a place that is given back is free.
func TestVisitsAreBounded(t *testing.T) {
	v := newVisits()
	var leaves []func()
	for range maxVisitsOne {
		leave, welcome := v.enter(direct("[2001:db8::1]:1000"))
		if !welcome {
			t.Fatal("an early visitor is turned away")
		}
		leaves = append(leaves, leave)
	}
	if _, welcome := v.enter(direct("[2001:db8::2]:1000")); welcome {
		t.Error("the same network gets more places")
	}
	for _, other := range []string{"[2001:db8:0:1::1]:1000", "192.0.2.1:5"} {
		if _, welcome := v.enter(direct(other)); !welcome {
			t.Errorf("%s is turned away", other)
		}
	}
	leaves[0]()
	if _, welcome := v.enter(direct("[2001:db8::2]:1000")); !welcome {
		t.Error("a free place is not given")
	}
	v = newVisits()
	for range maxVisits {
		if _, welcome := v.enter(direct("127.0.0.1:80")); !welcome {
			t.Fatal("a web server on this machine is turned away early")
		}
	}
	if _, welcome := v.enter(direct("192.0.2.1:5")); welcome {
		t.Error("there is no bound on all")
	}
}

func TestDailyFiles(t *testing.T) {
	s := newSite(t, nil)
	caching := s.ask("/daily/days/2026-12-24/summary.json").Header.Get("Cache-Control")
	if !strings.Contains(caching, "immutable") {
		t.Errorf("a closed day is cached with %q", caching)
	}
	if caching := s.ask("/daily/index.json").Header.Get("Cache-Control"); strings.Contains(caching, "immutable") {
		t.Errorf("the index is cached with %q", caching)
	}
	for _, path := range []string{"/daily/.secret.json", "/daily/%2e%2e/index.json", "/daily/days",
		"/daily/days/2026-12-25/summary.json"} {
		if status := s.ask(path).StatusCode; status == http.StatusOK {
			t.Errorf("%s is served", path)
		}
	}
	got := get[computed](s, "/api/computed")
	want := []daily.Computed{{Organisation: "a", Measurements: 4}, {Organisation: "b", Measurements: 5}}
	if !slices.Equal(got.Computed, want) || got.From != "2026-12-23T00:00:00Z" || got.Until != "2026-12-24T00:00:00Z" {
		t.Errorf("computed: %+v", got)
	}
}

func TestMetricsAreDocumented(t *testing.T) {
	registry := admin.NewRegistry()
	newCounted(registry)
	admintest.Documented(t, registry, "lacre_public_", "../../../../docs/reference/metrics.md")
}
