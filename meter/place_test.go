package meter

import (
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/sample"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// chained wants every counter up to last on the ledger, one sample each, in one chain.
func chained(t *testing.T, n *notary, m *Meter, last uint64) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.double) > 0 {
		t.Errorf("equivocations: %v", n.double)
	}
	previous := digest.Zero
	for counter := uint64(1); counter <= last; counter++ {
		leaf, ok := n.leafOf[link{m.config.MeterID, counter}]
		if !ok {
			t.Errorf("counter %d is not on the ledger", counter)
			continue
		}
		text, err := n.prove(leaf)
		must(t, err)
		r, err := m.verifier.measured(text)
		must(t, err)
		if r.Sample.Previous != previous {
			t.Errorf("counter %d follows %s, want %s", counter, r.Sample.Previous.Short(), previous.Short())
		}
		previous = r.Sample.Digest
	}
	if got := n.newest[m.config.MeterID]; got != last {
		t.Errorf("the newest counter is %d, want %d", got, last)
	}
}

// copyOf keeps a directory as a backup does.
func copyOf(t *testing.T, dir string) string {
	t.Helper()
	backup := t.TempDir() + "/backup"
	must(t, os.CopyFS(backup, os.DirFS(dir)))
	return backup
}

// A meter whose outbox was lost, or came from a backup, goes on behind what the ledger
// has, in the same chain; what it recorded before it could ask is not lost.
func TestS3_OldStateGoesOnBehindTheLedger(t *testing.T) {
	for _, c := range []struct {
		name    string
		backup  int // after so many samples; none of it is left when it is below 0
		waiting int // of them without an answer then
		offline int // recorded before a gateway is reached
	}{
		{"nothing is left", -1, 0, 0},
		{"nothing is left, and it records offline", -1, 0, 3},
		{"a backup", 2, 0, 0},
		{"a backup with samples that waited", 1, 3, 0},
		{"a backup, and it records offline", 2, 0, 2},
		{"a backup with samples that waited, and it records offline", 1, 2, 9},
		{"the same directory", 7, 0, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNotary(t)
			config := configOf(t, n, startGateway(t, n))
			config.KnownBlock = KnownBlock{Header: blockOf(0), CertifiedAt: time.Unix(1_700_000_000, 0), BlockTime: blockTime}
			offline := config
			offline.Endpoints = []string{deadAddress}
			m := openMeter(t, config)
			recorded := 0
			if c.backup > 0 {
				recorded = c.backup
				recordAll(t, m, c.backup)
				must(t, m.Flush(t.Context()))
			}
			must(t, m.Close())
			if c.waiting > 0 {
				m = openMeter(t, offline)
				recordAll(t, m, c.waiting)
				recorded += c.waiting
				must(t, m.Close())
			}
			backup := t.TempDir()
			if c.backup > 0 {
				backup = copyOf(t, config.Dir)
			}
			m = openMeter(t, config)
			recordAll(t, m, 7-recorded)
			must(t, m.Flush(t.Context()))
			must(t, m.Close())

			config.Dir, offline.Dir = backup, backup
			raised := newAlarms()
			config.OnAlarm, offline.OnAlarm = raised.take, raised.take
			m = openMeter(t, offline)
			for i := range c.offline {
				_, err := m.Record(t.Context(), capture(100+i))
				must(t, err)
			}
			if got := raised.of(AlarmState); len(got) != min(c.offline, 1) {
				t.Errorf("offline: %v, want one alarm that says what the meter does", got)
			}
			must(t, m.Close())
			m = openMeter(t, config)
			last, err := m.Record(t.Context(), capture(200))
			must(t, err)
			must(t, m.Flush(t.Context()))
			want := uint64(7 + c.offline + 1)
			if last.Counter != want {
				t.Errorf("the last counter is %d, want %d", last.Counter, want)
			}
			chained(t, n, m, want)
			if got := m.Stats(); got.Pending != 0 || got.RefusedStored != 0 {
				t.Errorf("stats %+v", got)
			}
		})
	}
}

// A backup that was copied over the newer directory leaves newer receipts beside an older
// chain. They tell where it went on, without a gateway.
func TestS3_NewerReceiptsBesideAnOldChain(t *testing.T) {
	n := newNotary(t)
	c := configOf(t, n, startGateway(t, n))
	m := openMeter(t, c)
	recordAll(t, m, 2)
	must(t, m.Flush(t.Context()))
	must(t, m.Close())
	head, err := os.ReadFile(c.Dir + "/head")
	must(t, err)
	m = openMeter(t, c)
	recordAll(t, m, 3)
	must(t, m.Flush(t.Context()))
	must(t, m.Close())
	must(t, os.WriteFile(c.Dir+"/head", head, 0o600))

	offline := c
	offline.Endpoints = []string{deadAddress}
	m = openMeter(t, offline)
	if ticket := recordAll(t, m, 1)[0]; ticket.Counter != 6 {
		t.Errorf("counter %d, want 6", ticket.Counter)
	}
	must(t, m.Close())
	m = openMeter(t, c)
	must(t, m.Flush(t.Context()))
	chained(t, n, m, 6)
}

// The newest heartbeat names samples that nobody delivered: they were signed, so their
// counters are used.
func TestS3_HeartbeatNamesLostCounters(t *testing.T) {
	n := newNotary(t)
	c := configOf(t, n, startGateway(t, n))
	m := openMeter(t, c)
	recordAll(t, m, 2)
	must(t, m.Flush(t.Context()))
	must(t, m.Close())
	lost := digest.Of(digest.Sample, []byte("lost"))
	leaf, err := heartbeat.Sign(c.Signer, &heartbeat.Heartbeat{
		NetworkID: n.genesis, MeterID: c.MeterID, NewestCounter: 5, NewestSample: lost,
		AtUnixNano: captureTime.UnixNano(), ClockSync: 1, KnownBlock: blockOf(0),
	})
	must(t, err)
	n.mu.Lock()
	n.pulse[c.MeterID] = n.append(leaf)
	err = n.seal()
	n.mu.Unlock()
	must(t, err)
	c.Dir = t.TempDir()
	m = openMeter(t, c)
	ticket, err := m.Record(t.Context(), capture(100))
	must(t, err)
	must(t, m.Flush(t.Context()))
	_, samples, _ := stored(t, m, n)
	if ticket.Counter != 6 || samples[0].Previous != lost {
		t.Errorf("counter %d follows %s, want 6 after %s", ticket.Counter, samples[0].Previous.Short(), lost.Short())
	}
}

// A gateway can prove what the ledger has, and no more: it can neither make a meter skip
// counters nor get from it what it signed in doubt.
func TestN2_GatewayCannotMakeUpAPlace(t *testing.T) {
	n := newNotary(t)
	other := sampleRequest(t, n, 1000)
	foreign, err := n.receipt(other)
	must(t, err)
	for name, lie := range map[string]func(p *ingestv1.MeterPlace){
		"another meter's":  func(p *ingestv1.MeterPlace) { p.Proofs = [][]byte{foreign} },
		"an altered proof": func(p *ingestv1.MeterPlace) { p.Proofs[0][len(p.Proofs[0])-20] ^= 1 },
		"rubbish":          func(p *ingestv1.MeterPlace) { p.Proofs = [][]byte{[]byte("counter 1000")} },
		"an empty proof":   func(p *ingestv1.MeterPlace) { p.Proofs = [][]byte{nil} },
	} {
		t.Run(name, func(t *testing.T) {
			n := n
			liar, second := startGateway(t, n), startGateway(t, n)
			c := configOf(t, n, second)
			c.MeterID = "m-" + strings.ReplaceAll(name, " ", "-")
			c.MeterID = strings.ReplaceAll(c.MeterID, "'", "")
			m := openMeter(t, c)
			recordAll(t, m, 3)
			must(t, m.Flush(t.Context()))
			must(t, m.Close())

			liar.place = func(r *ingestv1.GetHeadRequest) (*ingestv1.MeterPlace, error) {
				p, err := n.place(r)
				lie(p)
				return p, err
			}
			signer := c.Signer
			raised := newAlarms()
			both := configOf(t, n, liar, second)
			both.MeterID, both.Signer, both.OnAlarm = c.MeterID, signer, raised.take
			both.KnownBlock = KnownBlock{Header: blockOf(0), CertifiedAt: time.Unix(1_700_000_000, 0), BlockTime: blockTime}
			impatient := hasty
			impatient.progress, impatient.start = 100*time.Millisecond, time.Millisecond
			m = openMeter(t, both, impatient)
			raised.await(t, AlarmBadReceipt, 1)
			recordAll(t, m, 1)
			must(t, m.Flush(t.Context())) // the other gateway says where it stands
			chained(t, n, m, 4)
			if got := liar.requests(1); got != 0 {
				t.Errorf("the liar got counter 1 %d times", got)
			}
		})
	}
}

// One replica that lies does not stop a meter: what verifies counts.
func TestPlaceTakesTheNewestThatVerifies(t *testing.T) {
	n := newNotary(t)
	g := startGateway(t, n)
	c := configOf(t, n, g)
	m := openMeter(t, c)
	recordAll(t, m, 3)
	must(t, m.Flush(t.Context()))
	g.mu.Lock()
	p, err := n.place(&ingestv1.GetHeadRequest{MeterId: c.MeterID})
	must(t, err)
	behind, err := n.place(&ingestv1.GetHeadRequest{MeterId: c.MeterID, Counter: 1})
	g.mu.Unlock()
	must(t, err)
	newest, err := m.verifier.place(c.MeterID, [][]byte{[]byte("rubbish"), behind.GetProofs()[0], p.GetProofs()[0]})
	if err != nil || newest != m.box.Head() {
		t.Errorf("%+v, %v; want %+v", newest, err, m.box.Head())
	}
	if none, err := m.verifier.place(c.MeterID, nil); err != nil || none != (outbox.Head{}) {
		t.Errorf("without proofs: %+v, %v", none, err)
	}
}

// A meter sends its samples even if its TLS key may not read its position.
func TestAMeterSendsWithoutItsPosition(t *testing.T) {
	n := newNotary(t)
	g := startGateway(t, n)
	g.secret = true
	m := openMeter(t, configOf(t, n, g))
	recordAll(t, m, 3)
	_, err := m.Record(t.Context(), at(networkTime.Add(time.Hour))) // nobody says that it is early
	must(t, err)
	must(t, m.Flush(t.Context()))
	chained(t, n, m, 4)
}

// The process ended while it signed captures anew: the next one goes on, and none is
// there twice.
func TestSigningAnewGoesOnAfterACrash(t *testing.T) {
	for _, c := range []struct {
		name      string
		withdrawn uint64 // the lowest counter that was
		wentOn    bool   // the chain's new head was stored
		signed    int    // so many captures were signed anew
	}{
		{"nothing was done", 5, false, 0},
		{"one was withdrawn", 4, false, 0},
		{"all but one were withdrawn", 2, false, 0},
		{"all were withdrawn", 1, false, 0},
		{"the head was stored", 1, true, 0},
		{"one was signed", 1, true, 1},
		{"all were signed", 1, true, 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNotary(t)
			config := configOf(t, n, startGateway(t, n))
			config.KnownBlock = KnownBlock{Header: blockOf(0), CertifiedAt: time.Unix(1_700_000_000, 0), BlockTime: blockTime}
			m := openMeter(t, config)
			recordAll(t, m, 2)
			must(t, m.Flush(t.Context()))
			newest := m.box.Head()
			must(t, m.Close())

			offline := config
			offline.Dir, offline.Endpoints = t.TempDir(), []string{deadAddress}
			m = openMeter(t, offline)
			for i := range 4 {
				_, err := m.Record(t.Context(), capture(10+i))
				must(t, err)
			}
			must(t, m.withdraw(c.withdrawn))
			if c.wentOn {
				must(t, m.box.GoOn(newest))
			}
			names, err := m.box.Withdrawn()
			must(t, err)
			for _, name := range names[:c.signed] {
				old, err := m.box.ReadWithdrawn(name)
				must(t, err)
				header := old.Sample.Header
				header.Counter, header.Previous = m.box.Head().Counter+1, m.box.Head().Digest
				s, sig, err := sample.Sign(config.Signer, &header)
				must(t, err)
				// And the old one is still there.
				must(t, m.box.Add(&outbox.Entry{Sample: s, Signature: sig, RawVector: old.RawVector}))
			}
			must(t, m.Close())

			config.Dir = offline.Dir
			m = openMeter(t, config)
			last, err := m.Record(t.Context(), capture(20))
			must(t, err)
			must(t, m.Flush(t.Context()))
			if last.Counter != 7 {
				t.Errorf("the next counter is %d, want 7", last.Counter)
			}
			chained(t, n, m, 7)
			if names, err := m.box.Withdrawn(); err != nil || len(names) > 0 {
				t.Errorf("%v are left, %v", names, err)
			}
		})
	}
}

// Who waits for a sample gets the receipt of its capture, whatever its counter became.
func TestTicketsFollowWhatIsSignedAnew(t *testing.T) {
	n := newNotary(t)
	g := startGateway(t, n)
	var held atomic.Bool
	reached := make(chan struct{})
	g.head = func() (*ingestv1.GetHeadResponse, error) {
		if held.Load() {
			<-reached
		}
		return n.head()
	}
	config := configOf(t, n, g)
	config.KnownBlock = KnownBlock{Header: blockOf(0), CertifiedAt: time.Unix(1_700_000_000, 0), BlockTime: blockTime}
	m := openMeter(t, config)
	recordAll(t, m, 3)
	must(t, m.Flush(t.Context()))
	must(t, m.Close())

	held.Store(true)
	config.Dir = t.TempDir()
	hurried := hasty
	hurried.start = time.Millisecond
	m = openMeter(t, config, hurried)
	var tickets []Ticket
	for i := range 5 {
		ticket, err := m.Record(t.Context(), capture(10+i))
		must(t, err)
		tickets = append(tickets, ticket)
	}
	close(reached)
	for i, ticket := range tickets {
		r, err := m.Wait(t.Context(), ticket)
		if want := uint64(4 + i); err != nil || r.Counter != want {
			t.Errorf("counter %d became %d, %v; want %d", ticket.Counter, r.Counter, err, want)
		}
	}
	must(t, m.Flush(t.Context()))
	chained(t, n, m, 8)
}

// What cannot be stored is asked and stored again; nothing is sent before.
func TestPlaceIsAskedAgainAfterAFailure(t *testing.T) {
	n := newNotary(t)
	g := startGateway(t, n)
	calls := 0
	g.place = func(r *ingestv1.GetHeadRequest) (*ingestv1.MeterPlace, error) {
		switch calls++; calls {
		case 1:
			return nil, errors.New("no replica answers")
		case 2:
			return &ingestv1.MeterPlace{}, nil // nobody can tell
		}
		return n.place(r)
	}
	m := openMeter(t, configOf(t, n, g))
	recordAll(t, m, 2)
	must(t, m.Flush(t.Context()))
	chained(t, n, m, 2)
}
