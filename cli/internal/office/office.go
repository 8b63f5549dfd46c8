// Package office is the web application of "lacre office", in which a notified body drafts, reviews and signs
// statements on the examiner's own computer.
//
// The office makes no decisions itself: package drafting decides what may be drafted and signed. The pages are
// rendered on the server and work without scripts. A row of the table in forms.go describes each task, and review.go
// contains the only code that signs.
//
// Source: docs/adr/0043-who-may-use-the-office.md.
//
// Invariants:
//   - Only the browser that used the entry link can read a page or submit a form (access.go).
//   - On Linux, only the examiner's user id can connect (peer_linux.go).
//   - A signature covers the statements that the review page showed, which are held in memory.
//   - The fingerprint of a statement from the inbox is not shown until the signer has typed it.
//   - A report from the inbox is sent only as a download, and only if it has the digest that a statement names.
//   - A key is opened for one signature. Neither it nor its passphrase is stored, logged or sent to the browser.
package office

import (
	"context"
	"crypto"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/review/attestation"
	"github.com/lacre-metrology/lacre/internal/system/memlimit"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/operate/register"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// Config connects an office to its network, its inbox and its keys.
type Config struct {
	// Desk is copied for each request. Its Authority must be online, and its NetworkID must be set.
	Desk     drafting.Desk
	Name     string // the network's name
	Inbox    string // a directory
	Keys     []Key
	KeyNames map[string]string // "NAME (key DIGITS..)" by key id; never from the inbox
	// AnyUser accepts the connections of every local user. Otherwise Refused, if set, is called for the first
	// connection that is refused.
	AnyUser bool
	Refused func(error)
	// Zone is the zone in which times are typed and shown. If it is nil, they are in UTC.
	Zone *time.Location
	// Defaults are the initial values of form fields, by name.
	Defaults map[string]string
	// Trust returns the trust bundle with which measurements are verified.
	Trust func(context.Context) (*trust.Bundle, error)
	// MeterKeys returns a meter's keys if a form or a table does not provide them.
	MeterKeys func(meter string) (crypto.PublicKey, identity.SPKI, error)
	// Examiner checks the enrolments of meters.
	Examiner attestation.Examiner
	// Drafted is called with each draft about meters.
	Drafted func(*drafting.Draft) error
	// Recordings compares recordings with a table. flags are those of "lacre module run", as NAME=VALUE.
	Recordings func(ctx context.Context, table *comparison.Table, module string, files, flags []string,
		o comparison.Options) (*comparison.Report, error)
}

// An Office serves one examiner.
type Office struct {
	Config
	listener net.Listener
	access   access
	language atomic.Pointer[language] // nil until the first page
	register register.Cache

	reviews   shelf[*review]
	results   shelf[*result]
	documents shelf[*document]
	// confirmed contains the digests of the statements that this office drafted, or whose fingerprint its user typed.
	confirmed sync.Map
}

// maxConnections bounds the open connections. A browser uses six.
const maxConnections = 64

// Listen opens an office at a loopback address. If address is empty, it chooses one at random.
func Listen(ctx context.Context, address string, c Config) (*Office, error) {
	if err := os.MkdirAll(c.Inbox, 0o750); err != nil {
		return nil, fmt.Errorf("inbox: %w", err)
	}
	listener, err := listen(ctx, new(net.ListenConfig), address)
	if err != nil {
		return nil, err
	}
	own := listener
	if !c.AnyUser {
		var first sync.Once // so that another user cannot flood the terminal
		own, err = onlyUser(listener, os.Geteuid(), func(err error) {
			if c.Refused != nil {
				first.Do(func() { c.Refused(err) })
			}
		})
		if err != nil {
			return nil, errors.Join(err, listener.Close())
		}
	}
	// The limit is applied last, so that refused connections do not count.
	return &Office{Config: c, listener: netutil.LimitListener(own, maxConnections), access: access{
		host: listener.Addr().String(), entry: rand.Text(), session: rand.Text(), csrf: rand.Text(),
		proof: rand.Text()}}, nil
}

// Link returns the address that opens the office. It is a secret, and works once.
func (o *Office) Link() string { return "http://" + o.access.host + entryPath + o.access.entry }

// reloadEvery is how often the register is reloaded, to pick up changes that no statement causes, such as an expiry.
const reloadEvery = 5 * time.Minute

// Serve answers requests until ctx ends.
func (o *Office) Serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var background sync.WaitGroup
	defer background.Wait()
	defer cancel()
	server := &http.Server{Handler: o.guard(o.routes()), MaxHeaderBytes: 64 << 10,
		ReadHeaderTimeout: time.Minute, ReadTimeout: 5 * time.Minute, IdleTimeout: time.Minute,
		DisableGeneralOptionsHandler: true, // it would answer without the guard
		BaseContext:                  func(net.Listener) context.Context { return ctx }}
	background.Go(func() {
		defer server.Close() //nolint:errcheck // Serve reports why it ended.
		for ctx.Err() == nil {
			//nolint:errcheck // the register's page tries again, and shows the error.
			o.Desk.Network.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
				return o.register.Reload(ctx, client, time.Now())
			})
			_ = sleep.For(ctx, reloadEvery) // the loop ends with ctx
		}
	})
	if err := server.Serve(o.listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (o *Office) routes() http.Handler {
	mux := http.NewServeMux()
	for pattern, handle := range map[string]func(*request) error{
		"GET /{$}":           o.showRegister,
		"GET /export/{name}": o.export,
		"GET /meter/{id}":    o.showMeter,
		"GET /approvals":     o.showApprovals,
		"GET /tasks":         showTasks,
		"GET /form/{name}":   o.showForm,
		"POST /form/{name}":  o.submitForm,
		"GET /result/{id}":   o.showResult,
		"GET /document/{id}": o.sendDocument,
		"GET /inbox":         o.showInbox,
		"GET /inbox/{id}":    o.openInbox,
		"GET /review/{id}":   o.showReview,
		"POST /review/{id}":  o.act,
		"GET /proof":         func(r *request) error { return r.send("text/plain", []byte(o.access.proof)) },
		"GET /office.css":    sendStyle,
		"GET /":              func(*request) error { return errGone },

		"GET /form/" + correctParameters: o.showCorrectParameters,
		"GET /review/{id}/{digest}":      o.sendReport,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { o.handle(w, r, handle) })
	}
	return mux
}

func (o *Office) isConfirmed(d digest.Digest) bool {
	_, ok := o.confirmed.Load(d)
	return ok
}

// These limits apply separately to the reviews, the results and the documents in memory.
const (
	shelfSize  = 32
	shelfBytes = 256 << 20
)

// A shelf stores the newest values under random ids. It always keeps the last value, even if that value alone exceeds
// shelfBytes. The values must not change.
type shelf[T interface{ sizeBytes() int }] struct {
	mu     sync.Mutex
	ids    []string // oldest first
	values map[string]T
	bytes  int // total size of the values
}

func (s *shelf[T]) put(value T) (id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.values == nil {
		s.values = make(map[string]T)
	}
	s.bytes += value.sizeBytes()
	for len(s.ids) == shelfSize || len(s.ids) > 0 && s.bytes > memlimit.Cache(shelfBytes) {
		s.bytes -= s.values[s.ids[0]].sizeBytes()
		delete(s.values, s.ids[0])
		s.ids = s.ids[1:]
	}
	id = rand.Text()
	s.ids, s.values[id] = append(s.ids, id), value
	return id
}

func (s *shelf[T]) get(id string) (T, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	value, ok := s.values[id]
	if !ok {
		return value, errGone
	}
	return value, nil
}
