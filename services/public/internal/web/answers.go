package web

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/system/memlimit"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// answers returns a handler that responds with the result of the callback, encoded as JSON. A *file is sent unchanged,
// and a *reason.Error is reported with its reason. A response is cached for the given duration, and is shared by all
// clients. If the duration is 0, neither the server nor the browser caches it.
//
// The callback and the cache see only the named parameters of the query, so other parameters cannot cause a miss.
func (s *Server) answers(lasts time.Duration, find func(*http.Request) (any, error), parameters ...string) *route {
	return &route{server: s, lasts: lasts, find: find, parameters: parameters}
}

// route is the handler that answers returns.
type route struct {
	server     *Server
	lasts      time.Duration
	find       func(*http.Request) (any, error)
	parameters []string
}

func (h *route) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s := h.server
	used := h.usedPart(r.URL)
	ask := func(ctx context.Context) *kept {
		ctx, cancel := context.WithTimeout(ctx, answerTimeout)
		defer cancel()
		request := r.WithContext(ctx)
		request.URL = used
		return s.answer(request, h.find)
	}
	if h.lasts == 0 {
		s.counted.answers.WithLabelValues("ledger").Inc()
		ask(r.Context()).serve(w, r, "no-store")
		return
	}

	from := "cache"
	// Two routes can have the same unescaped path, such as /api/meters/a%2Fdays and /api/meters/a/days.
	answer := s.fresh.get(r.Pattern+" "+used.RequestURI(), h.lasts, func() *kept {
		from = "ledger"
		// All waiting requests share the result, so the lookup must continue if the first one is cancelled.
		return ask(context.WithoutCancel(r.Context()))
	})
	s.counted.answers.WithLabelValues(from).Inc()
	answer.serve(w, r, maxAge(h.lasts))
}

// usedPart returns the path and the first value of each of the route's parameters, in one spelling and order.
func (h *route) usedPart(u *url.URL) *url.URL {
	given := u.Query()
	used := url.Values{}
	for _, name := range h.parameters {
		if given.Has(name) {
			used.Set(name, given.Get(name))
		}
	}
	return &url.URL{Path: u.Path, RawQuery: used.Encode()}
}

func maxAge(lasts time.Duration) string {
	return "public, max-age=" + strconv.Itoa(int(lasts.Seconds()))
}

// answerTimeout bounds the time to produce a response, including all calls to replicas.
const answerTimeout = 15 * time.Second

// kept is a cacheable response: a result or a refusal.
type kept struct {
	*body
	status int
	name   string // file name for saving; "" if there is none
	closed bool   // the content never changes
	asOf   string // "" unless it was read from the ledger
	until  time.Time
}

// file is a response that is sent as is, rather than encoded as JSON.
type file struct {
	contentType, name string
	content           []byte
	closed            bool // the content never changes
}

func (k *kept) serve(w http.ResponseWriter, r *http.Request, caching string) {
	if k.asOf != "" {
		w.Header().Set(asOfHeader, k.asOf)
	}
	if k.status == http.StatusOK {
		if k.name != "" {
			w.Header().Set("Content-Disposition", `inline; filename="`+k.name+`"`)
		}
		if k.closed {
			caching = maxAge(yearLong) + ", immutable"
		}
		k.body.serve(w, r, caching)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", k.contentType)
	if k.status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "5")
	}
	w.WriteHeader(k.status)
	_, _ = w.Write(k.plain) //nolint:gosec // JSON with nosniff; a write error cannot be reported.
}

func (s *Server) answer(r *http.Request, find func(*http.Request) (any, error)) *kept {
	r = r.WithContext(withBasis(r.Context()))
	found, err := find(r)
	asOf := dateOf(r.Context())
	status := http.StatusOK
	if err != nil {
		status, found = refusal(err)
		if status == http.StatusServiceUnavailable {
			s.log.WarnContext(r.Context(), "no node responded", "error", err)
		}
	}
	if f, is := found.(*file); is {
		return &kept{body: newBody(f.contentType, f.content), status: status, name: f.name, closed: f.closed, asOf: asOf}
	}
	text, err := json.Marshal(found)
	if err != nil {
		s.log.ErrorContext(r.Context(), "cannot encode a response as JSON", "error", err)
		return &kept{body: newBody("application/json", []byte("{}")), status: http.StatusInternalServerError}
	}
	return &kept{body: newBody("application/json", escape.JSON(text)), status: status, asOf: asOf}
}

// refused is the body of an error response.
type refused struct {
	Reason string `json:"reason"` // a code from docs/reference/errors.md
	Detail string `json:"detail"`
}

// refusal converts an error to an HTTP status and a response body. Only the text of a refusal is sent to the
// client, because other errors contain addresses.
func refusal(err error) (int, refused) {
	why := reason.Of(err)
	status := http.StatusBadRequest
	switch why {
	case "", reason.Overloaded, reason.NotReady, reason.NotCertified, reason.NotLeader, reason.DataLoss:
		return http.StatusServiceUnavailable, refused{Reason: string(why)}
	case reason.NotFound, reason.UnknownMeter:
		status = http.StatusNotFound
	case reason.PermissionDenied:
		status = http.StatusForbidden
	}
	said := refused{Reason: string(why)}
	if refusal, ok := errors.AsType[*reason.Error](err); ok {
		said.Detail = refusal.Detail
	}
	return status, said
}

// fresh caches responses until they expire. It holds at most maxKept responses and maxKeptBytes in total.
type fresh struct {
	asking singleflight.Group
	mu     sync.Mutex // guards the rest
	byPath map[string]*kept
	bytes  int
}

const (
	maxKept      = 2000
	maxKeptBytes = 32 << 20
)

func newFresh() *fresh { return &fresh{byPath: map[string]*kept{}} }

// get returns the cached response for a path. On a miss it calls the callback, once for all concurrent requests.
func (f *fresh) get(path string, lasts time.Duration, ask func() *kept) *kept {
	if k := f.find(path); k != nil {
		return k
	}
	found, _, _ := f.asking.Do(path, func() (any, error) {
		if k := f.find(path); k != nil { // another request has just filled the cache
			return k, nil
		}
		k := ask()
		if k.status != http.StatusServiceUnavailable && k.status != http.StatusInternalServerError {
			k.until = time.Now().Add(lasts)
			f.keep(path, k)
		}
		return k, nil
	})
	return found.(*kept) //nolint:errcheck,forcetypeassert // the function above returns nothing else.
}

func (f *fresh) find(path string) *kept {
	f.mu.Lock()
	defer f.mu.Unlock()
	if k := f.byPath[path]; k != nil && time.Now().Before(k.until) {
		return k
	}
	return nil
}

func (f *fresh) keep(path string, k *kept) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.drop(path)
	if len(f.byPath) >= maxKept || f.bytes+k.size() > memlimit.Cache(maxKeptBytes) {
		for old, other := range f.byPath { // evict stale entries first, then arbitrary ones
			if time.Now().After(other.until) {
				f.drop(old)
			}
		}
		for old := range f.byPath {
			if len(f.byPath) < maxKept && f.bytes+k.size() <= memlimit.Cache(maxKeptBytes) {
				break
			}
			f.drop(old)
		}
	}
	f.byPath[path] = k
	f.bytes += k.size()
}

func (f *fresh) drop(path string) {
	if k := f.byPath[path]; k != nil {
		f.bytes -= k.size()
		delete(f.byPath, path)
	}
}

func (k *kept) size() int { return len(k.plain) + len(k.small) }
