package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/services/mirror"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

// childVariable makes the test binary run as lacre-mirror with the configuration that it names.
const childVariable = "LACRE_MIRROR_CONFIG"

func TestMain(m *testing.M) {
	if path := os.Getenv(childVariable); path != "" {
		os.Exit(Main([]string{"-config", path})) //nolint:forbidigo // this process is the program.
	}
	m.Run()
}

const second, hour, day = statetest.Second, 3600, 86_400

// world is a ledger with an approved module named speed and a national table, and the configuration of its mirror.
type world struct {
	*ledgertest.Ledger
	tb     testing.TB
	db     *dbtest.Database
	config mirror.Config
	meters map[string]*statetest.Meter
}

// dumpedVersion is the record version of the ledgers from which the databases in testdata were written.
const dumpedVersion = 5

func newWorld(tb testing.TB, db *dbtest.Database, o statetest.Options) *world {
	tb.Helper()
	w := &world{Ledger: ledgertest.New(tb, o), tb: tb, db: db, meters: map[string]*statetest.Meter{},
		config: mirror.Config{Database: db.Config, Trust: filepath.Join(tb.TempDir(), "trust")}}
	w.Do(func(n *statetest.Network) {
		policy, err := state.PolicyOf(n.Config, n.ID)
		w.must(err)
		bundle, err := trust.New(trust.Epoch{Policy: policy})
		w.must(err)
		w.must(os.WriteFile(w.config.Trust, bundle.Bytes(), 0o600))
		w.config.Ledger.NetworkID = n.ID.String()
		approve(n, "speed", nil)
		n.Accept(n.Sign(n.Table("br"), statetest.Body()))
		n.NowUnix += 60
	})
	w.serve("honest")
	return w
}

func (w *world) must(err error) {
	w.tb.Helper()
	if err != nil {
		w.tb.Fatal(err)
	}
}

// serve starts a replica, and makes it the first that the mirror asks.
func (w *world) serve(name string, configure ...func(*ledgertest.Replica)) *ledgertest.Replica {
	r := w.Serve(w.tb, name, configure...)
	w.config.Ledger.Replicas = slices.Insert(w.config.Ledger.Replicas, 0, follower.Endpoint{Address: r.Address,
		SPKI: r.SPKI})
	return r
}

// register adds meters under the table at a site.
func (w *world) register(site string, ids ...string) {
	w.Do(func(n *statetest.Network) {
		for _, id := range ids {
			w.meters[id] = register(n, id, site, "br")
		}
	})
}

func register(n *statetest.Network, id, site, table string) *statetest.Meter {
	key := statetest.Key("meter/" + id)
	m := n.MeterRegistration(id, key)
	m.Site.Name, m.NationalTable = site, table
	n.Accept(n.Sign(m, statetest.Body()))
	return &statetest.Meter{Network: n, ID: id, Key: key, Counter: 1}
}

// passage is a capture and its result.
type passage struct {
	*statetest.Capture
	code   uint32
	values []int64
}

// submit records passages in one block, and returns the records of those that the ledger accepted.
func submit(n *statetest.Network, passages ...passage) (records []uint64) {
	var captures []*statetest.Capture
	for _, p := range passages {
		captures = append(captures, p.Capture)
	}
	b := n.Batch(captures...)
	for i, p := range passages {
		b.Claims[i].Result = statetest.Result(p.code, p.values...)
		if n.NowUnix*second-p.Sample.CapturedAtUnixNano > n.Config.GetLimits().GetLatenessBoundNano() {
			b.Measurements[i].Disposition = recordv1.Disposition_DISPOSITION_LATE
		}
	}
	for _, o := range n.Submit(b.Records(), b.Raw)[1:] {
		if o.Accepted {
			records = append(records, o.Index)
		}
	}
	return records
}

// pass lets a vehicle pass each meter after some seconds, and returns the records.
func (w *world) pass(after, kmh int64, ids ...string) (records []uint64) {
	w.tb.Helper()
	w.Do(func(n *statetest.Network) {
		n.NowUnix += after
		var passages []passage
		for _, id := range ids {
			passages = append(passages, passage{w.meters[id].Capture(), abi.CodeValid, []int64{kmh * 1000, 4200, 1}})
		}
		records = submit(n, passages...)
	})
	if len(records) != len(ids) {
		w.tb.Fatalf("the ledger took %d of %d measurements", len(records), len(ids))
	}
	return records
}

// breakSeal reports a broken seal that was last seen intact some seconds ago, and returns the statement's record.
func (w *world) breakSeal(id string, ago int64) (index uint64) {
	w.Do(func(n *statetest.Network) {
		index = n.Accept(n.Sign(n.BrokenSeal(id, (n.NowUnix-ago)*second), statetest.Body()))
	})
	return index
}

func capturedAt(unixNano int64) func(*sample.Header) {
	return func(h *sample.Header) { h.CapturedAtUnixNano = unixNano }
}

// running is a mirror in this process.
type running struct {
	*Service
	w     *world
	ended chan struct{}
	err   error
	stop  func()
}

func (w *world) start(adjust ...func(*Service)) *running {
	w.tb.Helper()
	s, err := New(w.config, slog.New(slog.NewTextHandler(w.tb.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})))
	w.must(err)
	for _, f := range adjust {
		f(s)
	}
	ctx, cancel := context.WithCancel(context.Background())
	r := &running{Service: s, w: w, ended: make(chan struct{})}
	go func() {
		defer close(r.ended)
		r.err = s.Run(ctx)
	}()
	r.stop = sync.OnceFunc(func() {
		cancel()
		<-r.ended
	})
	w.tb.Cleanup(r.stop)
	return r
}

// want is like testwait.Want, but the state is final if the mirror has ended.
func (r *running) want(ok bool, format string, args ...any) error {
	state := testwait.Want(ok, format, args...)
	select {
	case <-r.ended:
		if state != nil {
			return testwait.Final(errors.Join(fmt.Errorf("%w; the mirror has ended", state), r.err))
		}
	default:
	}
	return state
}

// sync waits until the database has the whole ledger.
func (r *running) sync() *running {
	r.w.tb.Helper()
	testwait.Until(r.w.tb, "the mirror has caught up", func() error {
		select {
		case <-r.ended:
			return testwait.Final(errors.Join(errors.New("the mirror has ended"), r.err))
		default:
		}
		at, want := r.position.Load(), r.w.Height()+1
		if at == nil {
			return fmt.Errorf("it has no position, and reports %q", r.why())
		}
		if at.Blocks != want {
			return fmt.Errorf("it has %d blocks, want %d, and reports %q", at.Blocks, want, r.why())
		}
		return nil
	})
	return r
}

// refuses waits for the mirror to end with an error that contains a text.
func (r *running) refuses(text string) {
	r.w.tb.Helper()
	select {
	case <-r.ended:
	case <-time.After(testwait.Patience):
	}
	if r.stop(); r.err == nil || !strings.Contains(r.err.Error(), text) {
		r.w.tb.Fatalf("the mirror ended with %v, want %q", r.err, text)
	}
}

// says waits until a reason for not being ready contains a text.
func (r *running) says(text string) {
	r.w.tb.Helper()
	testwait.Until(r.w.tb, "the mirror reports "+text, func() error {
		why := r.why()
		return r.want(strings.Contains(strings.Join(why, "\n"), text), "it reports %q", why)
	})
}

// process is a mirror in a separate process.
type process struct {
	*exec.Cmd
	w     *world
	ended chan struct{}
}

// spawn starts a mirror in a separate process.
func (w *world) spawn() *process {
	w.tb.Helper()
	text, err := config.Example(&w.config)
	w.must(err)
	path := filepath.Join(w.tb.TempDir(), "config.yaml")
	w.must(os.WriteFile(path, text, 0o600))
	own, err := os.Executable()
	w.must(err)
	c := exec.CommandContext(w.tb.Context(), own)
	c.Env = append(os.Environ(), childVariable+"="+path)
	if _, test := w.tb.(*testing.T); test {
		c.Stderr = w.tb.Output()
	}
	w.must(c.Start())
	p := &process{Cmd: c, w: w, ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		_ = c.Wait() // ProcessState has the result
	}()
	w.tb.Cleanup(func() { <-p.ended })
	return p
}

// stores waits until the database has more than n blocks.
func (p *process) stores(n uint64) {
	p.w.tb.Helper()
	testwait.Until(p.w.tb, "the process has written", func() error {
		select {
		case <-p.ended:
			return testwait.Final(fmt.Errorf("it has ended with %v at %d blocks", p.ProcessState, p.w.blocks()))
		default:
		}
		got := p.w.blocks()
		return testwait.Want(got > n, "the database has %d blocks, want more than %d", got, n)
	})
}

// kill kills the process and waits for it to end.
func (p *process) kill() {
	p.w.tb.Helper()
	p.w.must(p.Process.Kill())
	<-p.ended
}

// blocks returns the number of blocks in the database, which is 0 until it has a schema.
func (w *world) blocks() (n uint64) {
	_ = w.db.QueryRow("SELECT blocks FROM mirror").Scan(&n)
	return n
}

// recorded returns the records of the measurements in the first blocks of the ledger.
func (w *world) recorded(blocks uint64) (records []string) {
	w.Do(func(n *statetest.Network) {
		for i, leaf := range n.Store.Leaves {
			if blocks > 0 && uint64(i) < n.Store.Blocks[blocks-1].Size && record.Kind(leaf) == record.KindMeasurement {
				records = append(records, fmt.Sprint(i))
			}
		}
	})
	return records
}

// wantAll checks that rows and feed have exactly the measurements of the ledger.
func (w *world) wantAll() {
	w.tb.Helper()
	want := w.recorded(w.Height() + 1)
	w.db.Want("SELECT record FROM measurements ORDER BY record", want...)
	w.db.Want("SELECT cursor FROM changes WHERE kind = 'measurement' ORDER BY cursor", want...)
}

func lines(records ...uint64) (texts []string) {
	for _, r := range records {
		texts = append(texts, fmt.Sprint(r))
	}
	return texts
}

// approve approves the network's module under a name. values replace the usual ones unless they are nil.
func approve(n *statetest.Network, name string, values []approval.Field) {
	terms := n.Terms()
	if terms.ModuleName = name; values != nil {
		terms.Schema.Values = values
	}
	n.Accept(n.SignApproval(terms, statetest.Body(), statetest.Maker()))
	value, err := state.GetAlgorithm(n.Store, n.Algorithm)
	if err != nil {
		n.TB.Fatal(err)
	}
	n.Approval = digest.Digest(value.GetApproval())
}

// another approves one more module, and returns a view of the network that uses it.
func another(n *statetest.Network, name string, values []approval.Field) *statetest.Network {
	other := *n
	other.Algorithm = digest.Plain(fmt.Append(nil, name, values))
	approve(&other, name, values)
	return &other
}

func knowing(b state.BlockRef) func(*sample.Header) {
	return func(h *sample.Header) { h.KnownHeight, h.KnownBlock = b.Height, b.Header }
}

// envelopeAt returns the statement at an index, or nil if that record is not a statement.
func envelopeAt(n *statetest.Network, index uint64) *envelope.Envelope {
	if !blocks.IsStatement(n.Store.Leaves[index]) {
		return nil
	}
	r, err := record.Parse(n.Store.Leaves[index])
	if err != nil {
		n.TB.Fatal(err)
	}
	return record.ToEnvelope(r.GetStatement())
}
