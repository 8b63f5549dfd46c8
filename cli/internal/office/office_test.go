package office

import (
	"bytes"
	"context"
	"crypto"
	"errors"
	"html"
	"io"
	"log/slog"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

var (
	scratch     string
	stopNetwork = func() error { return nil }
	shared      = sync.OnceValues(startNetwork)
	users       = make(map[string]*testing.T) // the tests that have used the shared network, by name
)

// network returns the network that the tests share, one test at a time. Each test uses its own meters. When -count
// repeats a test, its meters are already registered, so the network is replaced.
func network(t *testing.T) *devnet.Network {
	t.Helper()
	if earlier, ok := users[t.Name()]; ok && earlier != t {
		stop := stopNetwork
		shared, stopNetwork = sync.OnceValues(startNetwork), func() error { return nil }
		clear(users)
		check(t, stop())
	}
	users[t.Name()] = t
	n, err := shared()
	check(t, err)
	return n
}

func startNetwork() (*devnet.Network, error) {
	dir, err := os.MkdirTemp(scratch, "")
	if err != nil {
		return nil, err
	}
	n, err := devnet.Create(filepath.Join(dir, "network"), devnet.DefaultShape(), time.Now())
	if err != nil {
		return nil, err
	}
	stop, err := n.Start(context.Background(), slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	stopNetwork = stop
	err = n.Prepare(context.Background())
	return n, err
}

func TestMain(m *testing.M) {
	var err error
	if scratch, err = os.MkdirTemp("", "lacre-office-test-"); err == nil {
		err = os.Setenv("XDG_CACHE_HOME", scratch)
	}
	if err == nil {
		m.Run()
		err = errors.Join(stopNetwork(), os.RemoveAll(scratch))
	}
	if err != nil {
		panic(err)
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// An examiner is a running office with a client that behaves like its browser.
type examiner struct {
	*Office
	t    *testing.T
	net  *devnet.Network // nil if the office has no running network
	seen bytes.Buffer    // every response, with its headers
}

// start runs an office on the shared network. Without keys, it has the notified body's.
func start(t *testing.T, inbox string, keys ...Key) *examiner {
	t.Helper()
	return startOn(t, network(t), inbox, keys...)
}

func startOn(t *testing.T, n *devnet.Network, inbox string, keys ...Key) *examiner {
	t.Helper()
	if len(keys) == 0 {
		key, err := KeyFile(n.KeyPath(devnet.NotifiedBody), true)
		check(t, err)
		keys = []Key{key}
	}
	target, command := new(base.Target), new(cobra.Command)
	target.Flags(command)
	check(t, command.ParseFlags([]string{"--network", n.Dir, "--timeout", "10m"}))
	c := Config{Desk: *target.Desk(nil), Inbox: inbox, Keys: keys, Drafted: func(*drafting.Draft) error { return nil },
		MeterKeys: func(string) (crypto.PublicKey, identity.SPKI, error) {
			key, err := statement.GenerateKey(filepath.Join(t.TempDir(), "key.pem"), statement.Ed25519)
			return key.Public(), identity.SPKI{}, err
		}}
	c.Trust = func(context.Context) (*trust.Bundle, error) { return new(base.TrustFlags).Required(target) }
	c.Desk.NetworkID = n.NetworkID
	c.Desk.Authority = drafting.Authority{Online: true, Founding: func() (*signers.Basis, bool, error) {
		basis, err := signers.FromDirectory(n.Dir)
		return basis, true, err
	}}
	o, err := Listen(t.Context(), "", c)
	check(t, err)
	ended := make(chan error)
	go func() { ended <- o.Serve(t.Context()) }()
	t.Cleanup(func() { check(t, <-ended) })
	return &examiner{Office: o, t: t, net: n}
}

func (e *examiner) origin() string { return "http://" + e.access.host }

// newRequest returns a request like the browser's: a GET without values, or else a POST. Values are NAME=VALUE, or
// NAME@FILE=CONTENT for a file.
func (e *examiner) newRequest(path string, values ...string) *http.Request {
	e.t.Helper()
	var body bytes.Buffer
	method, form := http.MethodGet, multipart.NewWriter(&body)
	if len(values) > 0 {
		method = http.MethodPost
		for _, v := range append(values, "csrf="+e.access.csrf) {
			name, value, _ := strings.Cut(v, "=")
			create := func() (io.Writer, error) { return form.CreateFormField(name) }
			if field, file, ok := strings.Cut(name, "@"); ok {
				create = func() (io.Writer, error) { return form.CreateFormFile(field, file) }
			}
			w, err := create()
			check(e.t, err)
			_, err = io.WriteString(w, value)
			check(e.t, err)
		}
		check(e.t, form.Close())
	}
	r, err := http.NewRequestWithContext(e.t.Context(), method, e.origin()+"/"+e.access.session+"/"+path, &body)
	check(e.t, err)
	r.Header.Set("Sec-Fetch-Site", "same-origin")
	if len(values) > 0 {
		r.Header.Set("Origin", e.origin())
		r.Header.Set("Content-Type", form.FormDataContentType())
	}
	return r
}

// An answer is a response after redirects. path is relative to the session.
type answer struct {
	status     int
	header     http.Header
	path, body string
}

func (e *examiner) send(r *http.Request) answer {
	e.t.Helper()
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(r)
	check(e.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(e.t, err)
	check(e.t, response.Header.Write(&e.seen))
	e.seen.WriteString(response.Request.URL.String())
	e.seen.Write(body)
	return answer{response.StatusCode, response.Header,
		strings.TrimPrefix(response.Request.URL.Path, "/"+e.access.session+"/"), string(body)}
}

// do sends a request, and demands that the answer contains a text.
func (e *examiner) do(want, path string, values ...string) answer {
	e.t.Helper()
	a := e.send(e.newRequest(path, values...))
	if !strings.Contains(html.UnescapeString(a.body), want) {
		e.t.Fatalf("%s: status %d, no %q in:\n%s", path, a.status, want, a.body)
	}
	if want == recorded {
		e.awaitReplicas()
	}
	return a
}

// awaitReplicas waits until the next page shows what was recorded, whichever replica the office reads.
func (e *examiner) awaitReplicas() {
	e.t.Helper()
	_, err := e.net.WaitCaughtUp(e.t.Context())
	check(e.t, err)
}

const recorded = "Recorded on the ledger"

// registration drafts the registration of a meter, and returns the review.
func (e *examiner) registration(id string, more ...string) answer {
	e.t.Helper()
	now := time.Now().UTC()
	return e.do("Review", "form/register", append(more, "meter="+id, "site=km 1", "seal=1", "rate=1000", "channels=2",
		"spacing=2000", delayField+"=0", "certificate=C/"+id, "from="+now.Format(time.DateOnly),
		"until="+now.AddDate(1, 0, 0).Format(time.DateOnly))...)
}

// firstInInbox opens the inbox's first entry.
func (e *examiner) firstInInbox() answer {
	e.t.Helper()
	return e.do("Review", regexp.MustCompile(`inbox/[0-9a-f]+`).FindString(e.do("waiting", "inbox").body))
}

// inboxFiles returns the paths of the statements in the inbox.
func (e *examiner) inboxFiles() []string {
	e.t.Helper()
	files, err := filepath.Glob(filepath.Join(e.Inbox, "*.*"))
	check(e.t, err)
	return files
}
