package feeder

import (
	"bytes"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/backoff"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/platform/durable"
)

func TestWitnessesCosignEachCheckpoint(t *testing.T) {
	n := newNetwork(t, 5)
	f := n.open(n.config)
	for range 3 {
		r := n.feed(f)
		for _, w := range r.Witnesses {
			if w.Cosigned.IsZero() || w.Problem != "" {
				t.Errorf("%+v", w)
			}
		}
		if got := n.published(f); got != n.ledger.checkpoint() {
			t.Errorf("published %+v, want %+v", got, n.ledger.checkpoint())
		}
		n.ledger.grow(300)
	}
	// Nothing is new: the witnesses say so with a later time stamp.
	first := n.feed(f)
	if second := n.feed(f); !second.Witnesses[0].Cosigned.After(first.Witnesses[0].Cosigned) {
		t.Errorf("cosigned at %v, then at %v", first.Witnesses[0].Cosigned, second.Witnesses[0].Cosigned)
	}
	if strings.Contains(n.logged.String(), "WARN") {
		t.Error(n.logged.String())
	}
}

// One replica shows a ledger of its own: with too few signatures, with a proof that does not fit, or as a longer one.
func TestALiarGetsNothingSigned(t *testing.T) {
	n := newNetwork(t, 5)
	f := n.open(n.config)
	n.feed(f)
	forged := newLedger(t, "forged", 900)
	n.replicas[0].certificate = func() *tlog.Certificate { return forged.certify(2) }
	n.replicas[0].proofOf = forged
	n.ledger.grow(10)
	n.feed(f)
	for _, w := range n.witnesses {
		if w.Newest != n.ledger.checkpoint() {
			t.Errorf("%s cosigned %+v", w.Key.Name, w.Newest)
		}
	}
	if !strings.Contains(n.logged.String(), "replica=replica-0") {
		t.Error("nobody is told which replica lies")
	}
}

// More replicas lie than the network bears: they certified a second ledger.
func TestACertifiedForkIsNotSigned(t *testing.T) {
	n := newNetwork(t, 5)
	f := n.open(n.config)
	n.feed(f)
	before := n.witnesses[0].Requests

	n.ledger.grow(5)
	other := newLedger(t, "other", 10)
	n.replicas[2].ledger = other
	fork := (*ForkError)(nil)
	if r, err := f.Feed(t.Context()); r != nil || !errors.As(err, &fork) ||
		fork.A.Checkpoint.Root == fork.B.Checkpoint.Root {
		t.Errorf("two ledgers of one size: %v, %v", r, err)
	}
	if n.witnesses[0].Requests != before {
		t.Error("a witness was asked")
	}

	// Later all replicas that answer have the second ledger.
	other.grow(10)
	for _, c := range n.replicas {
		c.ledger = other
	}
	r, err := f.Feed(t.Context())
	if err == nil || !strings.Contains(err.Error(), "nothing was signed") || r.Size != 5 {
		t.Errorf("a ledger that does not extend what was signed: %+v, %v", r, err)
	}
	for _, w := range n.witnesses {
		if w.Newest.Size != 5 {
			t.Errorf("%s cosigned %+v", w.Key.Name, w.Newest)
		}
	}
}

// What was signed is on disk before a witness sees it.
func TestTheStateIsOnDiskBeforeTheSignatureLeaves(t *testing.T) {
	n := newNetwork(t, 5)
	seen := 0
	n.config.HTTP = &http.Client{Transport: trip(func(r *http.Request) (*http.Response, error) {
		body, err := r.GetBody()
		if err != nil {
			t.Fatal(err)
		}
		var sent bytes.Buffer
		if _, err := sent.ReadFrom(body); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(n.config.Dir, signedFile))
		if err != nil {
			t.Error(err)
		}
		_, signed, err := witness.Cut(text)
		if err != nil || !strings.Contains(sent.String(), signed.Feeder.Line()) {
			t.Errorf("on disk is %q (%v), sent is %q", text, err, sent.String())
		}
		seen++
		return nil, errDown
	})}
	n.config.Policy.URLs = map[string]string{"a": "https://a.example"} // one, so that they do not come at once
	f := n.open(n.config)
	if r, err := f.Feed(t.Context()); err != nil || r.Reached || seen != 1 {
		t.Errorf("%+v, %v, asked %d times", r, err, seen)
	}
}

type trip func(*http.Request) (*http.Response, error)

func (f trip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestAfterARestart(t *testing.T) {
	n := newNetwork(t, 5)
	f := n.open(n.config)
	if _, err := Open(n.config); !errors.As(err, new(*durable.LockedError)) {
		t.Errorf("a second feeder in the same directory: %v", err)
	}
	n.feed(f)
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	n.ledger.grow(7)
	f = n.open(n.config)
	if got := n.published(f); got.Size != 5 {
		t.Errorf("before its first round it serves %+v", got)
	}
	n.feed(f)
	if strings.Contains(n.logged.String(), "WARN") {
		t.Error(n.logged.String())
	}

	// A state that cannot be read is not taken for none.
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(n.config.Dir, signedFile)
	if err := os.WriteFile(path, []byte("torn"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(n.config); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("a torn state: %v", err)
	}
}

// An old copy of the directory, and two feeders with one key, go on with the same ledger, and it is told.
func TestAnOldCopyAndASecondFeeder(t *testing.T) {
	n := newNetwork(t, 5)
	first := n.open(n.config)
	n.feed(first)
	second := n.config
	second.Dir = t.TempDir()
	if err := os.CopyFS(second.Dir, os.DirFS(n.config.Dir)); err != nil {
		t.Fatal(err)
	}
	n.ledger.grow(20)
	n.feed(first)
	n.ledger.grow(20)
	other := n.open(second)
	n.feed(other)
	if !strings.Contains(n.logged.String(), "another feeder uses the same key") {
		t.Errorf("nobody is told:\n%s", n.logged.String())
	}
	n.ledger.grow(20)
	n.feed(first)
	n.feed(other)
	n.feed(first)

	// The replicas that answer are behind what the witnesses know.
	behind := newLedger(t, "record", 45)
	for _, c := range n.replicas {
		c.ledger = behind
	}
	third := n.config
	third.Dir = t.TempDir()
	f := n.open(third)
	if r, err := f.Feed(t.Context()); err != nil || r.Reached || !strings.Contains(r.String(), "already cosigned 65 records") {
		t.Errorf("%v, %v", r, err)
	}
}

// A witness that has another tree is reported, and keeps the others from nothing.
func TestAWitnessWithAnotherLedger(t *testing.T) {
	for name, size := range map[string]int{"smaller": 4, "of the same size": 9, "older protocol": 9} {
		t.Run(name, func(t *testing.T) {
			n := newNetwork(t, 9)
			n.older = name == "older protocol"
			n.witnesses[1].Newest = newLedger(t, "forged", size).checkpoint()
			r := n.feed(n.open(n.config))
			if w := r.Witnesses[1]; !w.Conflict || !w.Cosigned.IsZero() || !strings.Contains(w.Problem, "different ledger") {
				t.Errorf("%+v", w)
			}
			if r.Witnesses[0].Conflict || r.Witnesses[2].Conflict {
				t.Errorf("%+v", r.Witnesses)
			}
		})
	}
}

func TestAFailingWitnessIsAskedLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 5)
		f := n.open(n.config)
		n.witnesses[2].Refuse = http.StatusForbidden
		begun := time.Now()
		for time.Since(begun) < time.Hour {
			n.feed(f)
			<-time.After(10 * time.Second)
		}
		if good, bad := n.witnesses[0].Requests, n.witnesses[2].Requests; good != 360 || bad < 6 || bad > 24 {
			t.Errorf("in an hour the good witness was asked %d times, the failing one %d times", good, bad)
		}
		if r := n.feed(f); !strings.Contains(r.Witnesses[2].Problem, "lacre witness key") {
			t.Errorf("the remedy is missing: %+v", r.Witnesses[2])
		}
		n.witnesses[2].Refuse = 0
		<-time.After(backoff.Max)
		if r := n.feed(f); r.Witnesses[2].Cosigned.IsZero() || r.Witnesses[2].Problem != "" {
			t.Errorf("it works again: %+v", r.Witnesses[2])
		}
	})
}

func TestTooFewWitnessesPublishNothing(t *testing.T) {
	n := newNetwork(t, 5)
	f := n.open(n.config)
	n.feed(f)
	n.witnesses[0].Refuse, n.witnesses[1].Refuse = http.StatusInternalServerError, http.StatusInternalServerError
	n.ledger.grow(5)
	if r, err := f.Feed(t.Context()); err != nil || r.Reached {
		t.Errorf("%v, %v", r, err)
	}
	if got := n.published(f); got.Size != 5 {
		t.Errorf("published is %+v, want what enough witnesses cosigned", got)
	}
}

func TestWhatCannotFeedIsRefused(t *testing.T) {
	n := newNetwork(t, 1)
	for want, spoil := range map[string]func(*Config){
		"lacre witness key": func(c *Config) { c.Key = key("another") },
		"has a URL":         func(c *Config) { c.Policy = &witness.Policy{Policy: c.Policy.Policy} },
	} {
		c := n.config
		spoil(&c)
		if _, err := Open(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want it to say %q", err, want)
		}
	}
	for _, c := range n.replicas {
		c.down = true
	}
	if r, err := n.open(n.config).Feed(t.Context()); r != nil || !errors.Is(err, errDown) {
		t.Errorf("without replicas: %v, %v", r, err)
	}
}
