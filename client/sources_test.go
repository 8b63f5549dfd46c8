package client

// This file tests every reading method of Client against every kind of bad replica.

import (
	"context"
	"crypto"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// A row calls a method, and returns the part of its answer that a bad replica could change.
type row struct {
	history bool // the answer does not need a recent replica
	call    func(ctx context.Context, c *Client, s *scene) (any, error)
}

// readNoLedger lists the methods that have no row.
var readNoLedger = []string{"AsOf", "Close", "Trust"}

var rows = map[string]row{
	"Meters": {call: func(ctx context.Context, c *Client, _ *scene) (any, error) { return c.Meters(ctx) }},
	"Place":  {call: func(ctx context.Context, c *Client, _ *scene) (any, error) { return c.Place(ctx, "meter/a") }},
	"Modules": {call: func(ctx context.Context, c *Client, _ *scene) (any, error) {
		modules, err := c.Modules(ctx)
		return len(modules), err
	}},
	"Statements": {call: func(ctx context.Context, c *Client, _ *scene) (any, error) {
		list, err := c.Statements(ctx, "meter/a")
		return len(list), err
	}},
	"Install": {call: func(ctx context.Context, c *Client, _ *scene) (any, error) {
		err := c.Install(ctx, laterModule) // there is no endorser, so it fails at the latest after it has read the ledger
		if reason.Of(err) == reason.UnknownAlgorithm || strings.Contains(err.Error(), "no Endorsers") {
			return reason.Of(err), nil
		}
		return nil, err
	}},
	"Measurements": {call: func(ctx context.Context, c *Client, _ *scene) (any, error) {
		return outcomes(c.Measurements(ctx, "a", time.Time{}, time.Time{}), 0)
	}},
	"Follow": {call: func(ctx context.Context, c *Client, _ *scene) (any, error) {
		return outcomes(c.Follow(ctx, "a", ""), 2)
	}},
	"FollowAll": {call: func(ctx context.Context, c *Client, _ *scene) (any, error) {
		return outcomes(c.FollowAll(ctx, ""), 2)
	}},
	"Measurement": {call: func(ctx context.Context, c *Client, _ *scene) (any, error) {
		m, err := c.Measurement(ctx, "a", 2)
		if err != nil {
			return nil, err
		}
		return []any{m.Assessment.Outcome, m.Assessment.Also}, nil
	}},
	"CatchUp": {call: func(ctx context.Context, c *Client, _ *scene) (any, error) {
		one, err := outcomes(c.CatchUp(ctx, "a", ""), 0)
		if err != nil {
			return nil, err
		}
		all, err := outcomes(c.CatchUp(ctx, AllMeters, ""), 0)
		return []any{one, all}, err
	}},
	"Now": {call: func(ctx context.Context, c *Client, _ *scene) (any, error) {
		one, err := c.Now(ctx, "a")
		if err != nil {
			return nil, err
		}
		all, err := c.Now(ctx, AllMeters)
		return []Cursor{one, all}, err
	}},
	"Receipt": {history: true, call: func(ctx context.Context, c *Client, _ *scene) (any, error) {
		file, err := c.Receipt(ctx, "b", 1)
		return len(file) > 0, err
	}},
	"Bundle": {history: true, call: func(ctx context.Context, c *Client, _ *scene) (any, error) {
		file, err := c.Bundle(ctx, "a", 1)
		bundle, _ := receipt.ParseBundle(file)
		return len(bundle.GetHistory()), err
	}},
	"Verify": {history: true, call: func(ctx context.Context, c *Client, s *scene) (any, error) {
		r, err := c.Verify(ctx, s.receipt)
		return r != nil, err
	}},
	"Submit": {history: true, call: func(ctx context.Context, c *Client, s *scene) (any, error) {
		return c.Submit(ctx, s.statement)
	}},
}

// outcomes returns the outcomes of the first measurements of a sequence, or of all if limit is 0.
func outcomes(all iter.Seq2[*Measurement, error], limit int) (list []string, _ error) {
	for m, err := range all {
		if err != nil {
			return nil, err
		}
		list = append(list, fmt.Sprint(m.Meter, m.Counter, m.Assessment.Outcome, m.Assessment.Also))
		if len(list) == limit {
			break
		}
	}
	return list, nil
}

func TestEveryMethodHasARow(t *testing.T) {
	t.Parallel()
	for method := range reflect.TypeFor[*Client]().Methods() {
		if _, ok := rows[method.Name]; !ok && !slices.Contains(readNoLedger, method.Name) {
			t.Errorf("add Client.%s to rows, or to readNoLedger", method.Name)
		}
	}
}

// A fault is a kind of bad replica.
type fault struct {
	name       string
	recent     bool // its certificate has today's date
	recovery   bool // it has missed a recovery
	replaced   bool // it has missed the replacement of its keys
	withholds  bool // it has every block, but omits the reveals
	unprovable bool // only another replica can reveal the fault, within Config.MaxAge
}

var faults = []fault{
	{name: "cut off"},
	{name: "behind", recent: true, unprovable: true},
	{name: "replaced keys", recent: true, replaced: true},
	{name: "before a recovery", recovery: true},
	{name: "withholding reveals", recent: true, withholds: true},
}

var laterModule = []byte("a later module")

// A scene has a sound ledger and a bad one. Both have counters 1 and 2 of meter "a", of which the second is a canary.
// Only the sound one has counter 3, the report of a broken seal, and laterModule.
type scene struct {
	*world
	fault
	sound, bad *ledgertest.Ledger
	receipt    []byte             // of counter 1 of meter "b"; a recovery drops it
	statement  *envelope.Envelope // a recovery drops it
}

func newScene(t *testing.T, f fault) *scene {
	w := newWorld(t, statetest.Options{})
	w.config.MaxAge = 0
	w.config.ApprovalServices = w.config.Replicas[:1]
	s := &scene{world: w, fault: f}
	captures := w.capture("a", 2)
	w.do(func(n *statetest.Network) {
		w.certifyForBundle(n, captures[0])
		recordCanary(n, "test", captures[1])
	})
	recoverLedger := w.backUp()
	w.do(func(n *statetest.Network) {
		s.receipt = (&receipttest.Network{Network: n}).Receipt(n.AcceptCaptures(w.meters["b"].Capture()))
		leaf := n.Sign(n.BrokenSeal("b", 1), statetest.Body())
		w.replicas[0].recorded.Store(n.Accept(leaf))
		r, _ := record.Parse(leaf)
		s.statement = record.ToEnvelope(r.GetStatement())
	})
	s.bad = w.ledger.Backup(w)

	if f.recovery {
		recoverLedger()
	}
	if f.replaced {
		w.replaceReplicas()
	}
	w.certify(w.capture("a", 1)...)
	w.do(func(n *statetest.Network) {
		n.Accept(n.Sign(n.BrokenSeal("a", 1), statetest.Body()))
		n.ApproveAnother(string(laterModule))
	})
	s.sound = w.ledger
	if f.withholds {
		s.bad = w.ledger.Backup(w)
	}
	for _, r := range w.replicas {
		r.rawVectors.Store(true)
	}
	return s
}

// certifyForBundle records a capture with a claim that matches its raw vector, as a whole bundle needs.
func (w *world) certifyForBundle(n *statetest.Network, c *statetest.Capture) {
	meter, err := state.GetMeter(n.Store, c.Sample.MeterID)
	w.must(err)
	parameters, err := state.ParametersAt(meter, c.Sample.CapturedAtUnixNano)
	w.must(err)
	input, err := claim.Input(parameters, c.Sample, c.Raw)
	w.must(err)
	batch := n.Batch(c)
	batch.Claims[0].Input = claim.InputDigest(input)
	n.Submit(batch.Records(), batch.Raw)
}

// replaceReplicas records a configuration with other replicas, and a block that only they certify.
func (w *world) replaceReplicas() {
	var joining []statetest.Replica
	w.do(func(n *statetest.Network) {
		for _, old := range n.Replicas {
			r := statetest.NewReplica("new-"+old.ID, old.Organisation)
			n.Accept(n.Sign(n.Registration(r.Node, 1, digest.Zero), statetest.Root(r.Organisation), r.Key))
			joining = append(joining, r)
		}
	})
	w.do(func(n *statetest.Network) {
		config, err := state.GetConfig(n.Store)
		w.must(err)
		next := config.Message
		next.Header = n.Header(record.SubjectNetwork)
		var signers []crypto.Signer
		for i, r := range joining {
			next.Replicas[i] = r.Message()
			signers = append(signers, statetest.Root(r.Organisation), r.Cosigner, r.Log)
		}
		n.Accept(n.Sign(next, signers...))
		n.Config = next
		n.Replicas = slices.Concat(n.Replicas, joining)
	})
	w.do(func(n *statetest.Network) {
		n.Register("after-the-change")
		n.Replicas = joining
	})
}

// setBad makes the first replicas bad, and the others sound.
func (s *scene) setBad(count int) {
	for i, r := range s.replicas {
		isBad := i < count
		source := s.sound
		if isBad {
			source = s.bad
		}
		r.ledger.Become(s, source)
		r.withholdsReveals.Store(isBad && s.withholds)
		if !isBad || s.recent {
			r.ledger.Do(func(n *statetest.Network) { n.NowUnix = time.Now().Unix() })
		}
	}
}

const refused = "refused"

// answer calls a row's method on a client, and closes the client.
func (s *scene) answer(ctx context.Context, r row, c *Client) (string, error) {
	defer c.Close()
	c.config.Timeout = 1 // each replica is asked once
	result, err := r.call(ctx, c, s)
	if err != nil {
		return refused, err
	}
	return fmt.Sprint(result), nil
}

func TestNoBadReplicaChangesAnAnswer(t *testing.T) {
	t.Parallel()
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, f)
			for method, r := range rows {
				s.check(method, r)
			}
		})
	}
}

func (s *scene) check(method string, r row) {
	s.setBad(0)
	reference := s.open()
	want, err := s.answer(s.patience(), r, reference)
	if dropped := s.recovery && r.history && method != "Bundle"; err != nil && !dropped {
		s.Errorf("%s fails on sound replicas: %v", method, err)
	}
	compare := func(situation string, c *Client) {
		if got, err := s.answer(s.patience(), r, c); got != want {
			s.Errorf("%s, %s: got %s (%v), want %s", method, situation, got, err, want)
		}
	}

	s.setBad(1)
	compare("listed first", s.open())
	if !s.recent {
		s.setBad(len(s.replicas))
		c := s.open()
		s.setBad(1)
		compare("since the client was opened", c)
	}
	if !s.unprovable {
		s.checkAlone(method, r, reference.Trust().Bytes(), want)
	}
}

// checkAlone checks a client that has today's trust bundle, and reaches only bad replicas.
func (s *scene) checkAlone(method string, r row, trustBundle []byte, want string) {
	s.setBad(len(s.replicas))
	config := s.config
	config.TrustFile = filepath.Join(s.TempDir(), "trust")
	s.must(os.WriteFile(config.TrustFile, trustBundle, 0o600))
	got := refused
	c, err := Open(s.Context(), config)
	if err == nil {
		ctx := s.patience()
		if strings.HasPrefix(method, "Follow") { // it waits for a sound replica
			var cancel func()
			ctx, cancel = context.WithTimeout(ctx, time.Second)
			defer cancel()
		}
		got, err = s.answer(ctx, r, c)
	}

	stopped := !s.recent && !s.recovery // the network may have stopped as a whole
	switch {
	case stopped && r.history:
		if err != nil {
			s.Errorf("%s, alone: history is not readable: %v", method, err)
		}
	case got != refused && got != want:
		s.Errorf("%s, alone: got %s, want %s or a refusal", method, got, want)
	}
}
