package follower

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/outcome"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

func TestSubmit(t *testing.T) {
	l := populated(t)
	refuse := func(why reason.Reason) func(context.Context, *ledgerv1.SubmitRequest) error {
		return func(context.Context, *ledgerv1.SubmitRequest) error { return reason.New(why, "") }
	}
	for _, c := range []struct {
		name      string
		configure func(r *ledgertest.Replica)
		want      reason.Reason // of the answer; "" if the second replica takes it
	}{
		{"not the leader", func(r *ledgertest.Replica) { r.OnSubmit = refuse(reason.NotLeader) }, ""},
		{"not ready", func(r *ledgertest.Replica) { r.OnSubmit = refuse(reason.NotReady) }, ""},
		{"damaged", func(r *ledgertest.Replica) { r.OnSubmit = refuse(reason.DataLoss) }, ""},
		{"an internal error", func(r *ledgertest.Replica) {
			r.OnSubmit = func(context.Context, *ledgerv1.SubmitRequest) error { return errors.New("out of luck") }
		}, ""},
		{"an answer without outcomes", func(r *ledgertest.Replica) {
			r.OnSubmit = refuse(reason.NotReady)
			r.OnAnswer = func(a *ledgerv1.SubmitResponse) error { a.Outcomes = nil; return nil }
		}, ""},
		{"overloaded", func(r *ledgertest.Replica) { r.OnSubmit = refuse(reason.Overloaded) }, reason.Overloaded},
		{"malformed", func(r *ledgertest.Replica) { r.OnSubmit = refuse(reason.Malformed) }, reason.Malformed},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := open(t, l, l.Serve(t, "first", c.configure), l.Serve(t, "second"))
			var leaf []byte
			l.Do(func(n *statetest.Network) {
				m := n.MeterRegistration("meter-"+digest.Plain([]byte(c.name)).String()[:8], statetest.Key(c.name))
				leaf = n.Sign(m, statetest.Body())
			})
			response, err := f.Submit(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{leaf}})
			if reason.Of(err) != c.want {
				t.Fatalf("got %v, want %q", err, c.want)
			}
			if c.want == "" && !response.GetOutcomes()[0].GetAccepted() {
				t.Errorf("refused: %v", response)
			}
		})
	}
	all := open(t, l, l.Serve(t, "a", func(r *ledgertest.Replica) { r.OnSubmit = refuse(reason.NotLeader) }),
		l.Serve(t, "b", func(r *ledgertest.Replica) {
			r.OnAnswer = func(a *ledgerv1.SubmitResponse) error { a.Outcomes = nil; return nil }
		}))
	if _, err := all.Submit(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{{1}}}); err == nil ||
		rpcerror.IsPermanent(err) {
		t.Errorf("no replica can tell: %v", err)
	}
}

// gone has a replica owe each answer, and not say how it is, until it is back. A call that asks how it is ends once a
// submission has arrived, as it ends after f.ping where a machine is gone.
func gone(r *ledgertest.Replica, asked *atomic.Int32, back *atomic.Bool) {
	heard := make(chan struct{})
	r.OnStatus = func(ctx context.Context) error {
		if back.Load() {
			return nil
		}
		select {
		case <-heard:
			return context.DeadlineExceeded
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	r.OnSubmit = func(ctx context.Context, _ *ledgerv1.SubmitRequest) error {
		if asked.Add(1) == 1 {
			close(heard)
		}
		if back.Load() {
			return nil
		}
		<-ctx.Done()
		return ctx.Err()
	}
}

// A machine that is gone ends no connection: it owes the answer, and does not say
// how it is. It is not waited for; the next submission goes past it.
func TestSubmitPassesAReplicaThatIsGone(t *testing.T) {
	l := populated(t)
	var asked atomic.Int32
	first := l.Serve(t, "first", func(r *ledgertest.Replica) { gone(r, &asked, new(atomic.Bool)) })
	f := open(t, l, first, l.Serve(t, "second"))
	f.doubt = time.Millisecond
	for _, name := range []string{"one", "two"} {
		var leaf []byte
		l.Do(func(n *statetest.Network) {
			leaf = n.Sign(n.MeterRegistration("meter-"+name, statetest.Key(name)), statetest.Body())
		})
		response, err := f.Submit(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{leaf}})
		if err != nil || !response.GetOutcomes()[0].GetAccepted() {
			t.Fatalf("%s: %v, %v", name, response, err)
		}
	}
	if n := asked.Load(); n != 1 {
		t.Errorf("the replica that is gone was asked %d times, want once", n)
	}
}

// Over BFT every replica takes submissions in, and one that lies can swallow them and say that it is well.
func TestSubmitAsksAnotherReplicaWhereEachTakesSubmissions(t *testing.T) {
	l := ledgertest.New(t, statetest.Options{RecordVersion: 4, Ordering: recordv1.Ordering_ORDERING_BFT})
	l.Do(func(n *statetest.Network) { n.Approve() })
	var asked atomic.Int32
	heard := make(chan struct{}) // closed when it has swallowed one: before that, nobody else answers
	swallows := l.Serve(t, "first", func(r *ledgertest.Replica) {
		r.OnSubmit = func(ctx context.Context, _ *ledgerv1.SubmitRequest) error {
			if asked.Add(1) == 1 {
				close(heard)
			}
			<-ctx.Done()
			return ctx.Err()
		}
	})
	honest := func(r *ledgertest.Replica) {
		r.OnSubmit = func(ctx context.Context, _ *ledgerv1.SubmitRequest) error {
			select {
			case <-heard:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	// Of four one may lie, so two must answer.
	f := open(t, l, swallows, l.Serve(t, "second", honest), l.Serve(t, "third", honest))
	f.late = time.Millisecond
	start(t, f.Run)
	if _, err := f.Wait(within(t), l.Height()); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"one", "two"} {
		var leaf []byte
		l.Do(func(n *statetest.Network) {
			leaf = n.Sign(n.MeterRegistration("meter-"+name, statetest.Key(name)), statetest.Body())
		})
		response, err := f.Submit(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{leaf}})
		if err != nil || !response.GetOutcomes()[0].GetAccepted() {
			t.Fatalf("%s: %v, %v", name, response, err)
		}
		f.late = time.Hour // from now on nobody is asked because an answer is slow
	}
	if n := asked.Load(); n != 1 {
		t.Errorf("the replica that swallows submissions was asked %d times, want once", n)
	}
}

// ordered is a follower of four replicas, the first of which are changed, and a good statement.
func ordered(t *testing.T, by recordv1.Ordering, changes ...func(*ledgertest.Replica)) (f *Follower,
	l *ledgertest.Ledger, leaf []byte) {
	t.Helper()
	l = ledgertest.New(t, statetest.Options{RecordVersion: 4, Ordering: by})
	replicas := make([]*ledgertest.Replica, 4)
	for i := range replicas {
		replicas[i] = l.Serve(t, fmt.Sprintf("replica-%d", i), changes[min(i, len(changes)):min(i+1, len(changes))]...)
	}
	f = open(t, l, replicas...)
	start(t, f.Run)
	if _, err := f.Wait(within(t), l.Height()); err != nil {
		t.Fatal(err)
	}
	l.Do(func(n *statetest.Network) {
		n.Approve()
		leaf = n.Sign(n.MeterRegistration("meter-01", statetest.Key("meter-01")), statetest.Body())
	})
	return f, l, leaf
}

// An answer is one replica's word: who can tell that it is a lie has the next one asked. Over Raft the leader alone
// takes submissions in, and only a refusal, and what others say to it, is judged.
func TestSubmitAsksAnotherReplicaWhenAnAnswerIsDoubted(t *testing.T) {
	for _, c := range []struct {
		ordering recordv1.Ordering
		lies     bool
		want     int // answers that are judged
	}{
		{recordv1.Ordering_ORDERING_BFT, true, 2}, {recordv1.Ordering_ORDERING_BFT, false, 1},
		{recordv1.Ordering_ORDERING_UNSPECIFIED, true, 2}, {recordv1.Ordering_ORDERING_UNSPECIFIED, false, 0},
	} {
		f, _, leaf := ordered(t, c.ordering, func(r *ledgertest.Replica) {
			r.OnAnswer = func(a *ledgerv1.SubmitResponse) error {
				if c.lies {
					a.Outcomes[0] = &ledgerv1.RecordOutcome{Reason: string(reason.BadSignature)}
				}
				return nil
			}
		})
		judged := 0
		response, err := f.SubmitChecked(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{leaf}},
			func(_ string, a *ledgerv1.SubmitResponse, maxFaulty int) error {
				if judged++; maxFaulty != 1 {
					t.Errorf("%d of four may lie, want 1", maxFaulty)
				}
				if a.GetOutcomes()[0].GetReason() == string(reason.BadSignature) {
					return errors.New("the signature is good")
				}
				return nil
			})
		if err != nil || judged != c.want || !outcome.Stands(response.GetOutcomes()[0]) {
			t.Errorf("%+v: %d answers were judged; %v, %v", c, judged, response, err)
		}
	}
}

// Whom the leader refuses hears more than one other replica, if that one cannot tell.
func TestSubmitGoesOnWhenOneReplicaCannotConfirmARefusal(t *testing.T) {
	f, _, leaf := ordered(t, recordv1.Ordering_ORDERING_UNSPECIFIED, func(*ledgertest.Replica) {},
		func(r *ledgertest.Replica) {
			r.OnSubmit = func(context.Context, *ledgerv1.SubmitRequest) error { return reason.New(reason.NotCertified, "") }
		})
	response, err := f.Submit(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{leaf[1:]}})
	if err != nil || outcome.Stands(response.GetOutcomes()[0]) {
		t.Errorf("a bad statement: %v, %v", response, err)
	}
}

// Over Raft, too, a good statement is not refused because one replica says so, nor is a bad one recorded.
func TestSubmitBelievesNoSingleRefusalOverRaft(t *testing.T) {
	f, _, leaf := ordered(t, recordv1.Ordering_ORDERING_UNSPECIFIED, func(r *ledgertest.Replica) {
		r.OnAnswer = func(a *ledgerv1.SubmitResponse) error {
			a.Outcomes[0] = &ledgerv1.RecordOutcome{Reason: string(reason.BadSignature)}
			return nil
		}
	}, func(r *ledgertest.Replica) {
		r.OnAnswer = func(a *ledgerv1.SubmitResponse) error {
			if !outcome.Stands(a.GetOutcomes()[0]) {
				a.Outcomes[0] = &ledgerv1.RecordOutcome{Accepted: true, Index: 3}
			}
			return nil
		}
	})
	for _, c := range []struct {
		leaf []byte
		good bool
	}{{leaf, true}, {leaf[1:], false}} {
		response, err := f.Submit(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{c.leaf}})
		if o := response.GetOutcomes(); err != nil || outcome.Stands(o[0]) != c.good ||
			o[0].GetReason() == string(reason.BadSignature) {
			t.Errorf("a good statement, %v: %v, %v", c.good, response, err)
		}
	}
}

// A statement, a heartbeat or an event has no receipt: over BFT it is recorded, or refused, once two of four say so.
func TestSubmitBelievesNoSingleReplicaOverBFT(t *testing.T) {
	for name, lie := range map[string]func(*ledgerv1.SubmitResponse){
		"recorded elsewhere": func(a *ledgerv1.SubmitResponse) {
			a.Outcomes[0] = &ledgerv1.RecordOutcome{Accepted: true, Index: 3}
		},
		"refused": func(a *ledgerv1.SubmitResponse) {
			a.Outcomes[0] = &ledgerv1.RecordOutcome{Reason: string(reason.BadSignature)}
		},
		"recorded in a block that never comes": func(a *ledgerv1.SubmitResponse) { a.CertifiedHeight = math.MaxUint64 },
	} {
		f, l, leaf := ordered(t, recordv1.Ordering_ORDERING_BFT, func(r *ledgertest.Replica) {
			r.OnAnswer = func(a *ledgerv1.SubmitResponse) error { lie(a); return nil }
		})
		f.replicas.Load().list[3].unreachable.Store(true) // fewer are asked, and as many may lie
		response, err := f.Submit(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{leaf}})
		if o := response.GetOutcomes(); err != nil || !outcome.Stands(o[0]) || o[0].GetIndex() <= 3 ||
			response.GetCertifiedHeight() > l.Height() {
			t.Errorf("a replica says %s of a good statement: %v, %v", name, response, err)
		}
	}
}

// Replicas must agree on every statement of a request, not only on the first.
func TestSubmitBelievesNoSingleReplicaAboutSeveralStatements(t *testing.T) {
	for _, engine := range []recordv1.Ordering{recordv1.Ordering_ORDERING_UNSPECIFIED, recordv1.Ordering_ORDERING_BFT} {
		for name, lie := range map[string]func(*ledgerv1.SubmitResponse){
			"refuses one": func(a *ledgerv1.SubmitResponse) {
				a.Outcomes[1] = &ledgerv1.RecordOutcome{Reason: string(reason.BadSignature)}
			},
			"omits one": func(a *ledgerv1.SubmitResponse) { a.Outcomes = a.Outcomes[:1] },
		} {
			f, l, leaf := ordered(t, engine, func(r *ledgertest.Replica) {
				r.OnAnswer = func(a *ledgerv1.SubmitResponse) error { lie(a); return nil }
			})
			before := l.Height()
			response, err := f.Submit(within(t), &ledgerv1.SubmitRequest{Statements: [][]byte{leaf[1:], leaf}})
			if o := response.GetOutcomes(); err != nil || len(o) != 2 || outcome.Stands(o[0]) || !outcome.Stands(o[1]) ||
				l.Height() != before+1 {
				t.Errorf("%v, a replica %s: %v, %v, in %d blocks", engine, name, response, err, l.Height()-before)
			}
		}
	}
}

// Of four replicas one may lie, also where fewer are configured. Only a single one has to be believed, which is said.
func TestAsManyMayLieWhereFewerAreConfigured(t *testing.T) {
	l := ledgertest.New(t, statetest.Options{})
	var replicas []*ledgertest.Replica
	for configured, maxFaulty := range []int{0, 1, 1, 1} {
		replicas = append(replicas, l.Serve(t, fmt.Sprintf("replica-%d", configured)))
		f := open(t, l, replicas...)
		var log bytes.Buffer
		f.log = slog.New(slog.NewTextHandler(&log, nil))
		stop := start(t, f.Run)
		if err := f.CatchUp(within(t)); err != nil {
			t.Fatal(err)
		}
		stop()
		if got := f.maxFaulty(len(replicas)); got != maxFaulty {
			t.Errorf("%d of %d replicas may lie, want %d", got, len(replicas), maxFaulty)
		}
		if warned := strings.Contains(log.String(), "too few replicas"); warned != (len(replicas) < 3) {
			t.Errorf("with %d replicas the log says %q", len(replicas), log.String())
		}
	}
}

// Where only one can answer nothing is known, and whoever asked may ask again.
func TestSubmitWantsMoreThanOneAnswerOverBFT(t *testing.T) {
	broken := func(r *ledgertest.Replica) {
		r.OnSubmit = func(context.Context, *ledgerv1.SubmitRequest) error { return errors.New("out of luck") }
	}
	f, _, leaf := ordered(t, recordv1.Ordering_ORDERING_BFT, slices.Repeat([]func(*ledgertest.Replica){broken}, 3)...)
	response, err := f.Submit(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{leaf}})
	if reason.Of(err) != reason.NotCertified {
		t.Errorf("%v, %v", response, err)
	}
}

// An election lasts longer than one submission. Whoever submits again does not wait
// for the old leader's machine each time: it is asked again only once it says how it
// is.
func TestSubmitRemembersWhoIsGone(t *testing.T) {
	l := populated(t)
	var asked atomic.Int32
	var back, elected atomic.Bool
	first := l.Serve(t, "first", func(r *ledgertest.Replica) { gone(r, &asked, &back) })
	second := l.Serve(t, "second", func(r *ledgertest.Replica) {
		r.OnSubmit = func(context.Context, *ledgerv1.SubmitRequest) error {
			if elected.Load() {
				return nil
			}
			return reason.New(reason.NotLeader, "an election is on")
		}
	})
	f := open(t, l, first, second)
	f.doubt = time.Millisecond
	ctx := within(t)
	submit := func(name string) error {
		var leaf []byte
		l.Do(func(n *statetest.Network) {
			leaf = n.Sign(n.MeterRegistration("meter-"+name, statetest.Key(name)), statetest.Body())
		})
		_, err := f.Submit(ctx, &ledgerv1.SubmitRequest{Records: [][]byte{leaf}})
		return err
	}
	for range 3 {
		if err := submit("one"); err == nil {
			t.Fatal("a submission was taken while an election was on")
		}
	}
	elected.Store(true)
	if err := submit("one"); err != nil || asked.Load() != 1 {
		t.Errorf("%v; the replica that is gone was asked %d times, want once", err, asked.Load())
	}
	back.Store(true)
	elected.Store(false)
	submissions := 0 // the replica is found again while they come
	testwait.Until(t, "the replica that is back is asked again", func() error {
		submissions++
		err := submit(fmt.Sprint(submissions))
		if ctx.Err() != nil {
			return testwait.Final(err)
		}
		return err
	})
}

// While an election is on, and the old leader's machine is gone, nobody can tell:
// whoever submits is told so, and asks again.
func TestSubmitEndsWhenTheRestCannotTell(t *testing.T) {
	l := populated(t)
	over := make(chan struct{}) // a machine that is gone does not even say that it took too long
	defer close(over)
	silent := func(context.Context) error { <-over; return nil }
	mute := func(r *ledgertest.Replica) {
		r.OnStatus = silent
		r.OnSubmit = func(ctx context.Context, _ *ledgerv1.SubmitRequest) error { return silent(ctx) }
	}
	electing := func(r *ledgertest.Replica) {
		r.OnSubmit = func(context.Context, *ledgerv1.SubmitRequest) error {
			return reason.New(reason.NotLeader, "an election is on")
		}
	}
	for name, order := range map[string][]func(*ledgertest.Replica){
		"first": {mute, electing, electing}, "in the middle": {electing, mute, electing}, "last": {electing, electing, mute},
	} {
		var replicas []*ledgertest.Replica
		for i, configure := range order {
			replicas = append(replicas, l.Serve(t, fmt.Sprintf("%s-%d", name, i), configure))
		}
		f := open(t, l, replicas...)
		f.doubt, f.ping = time.Millisecond, pingTimeout
		if name == "last" {
			// the others have said that nobody leads: it is not even waited for whether it says how it is
			f.patience, f.ping = time.Hour, time.Hour
		}
		ctx := within(t)
		response, err := f.Submit(ctx, &ledgerv1.SubmitRequest{Records: [][]byte{{1}}})
		if err == nil || ctx.Err() != nil || rpcerror.IsPermanent(err) || !errors.Is(err, errGone) {
			t.Errorf("gone %s: %v, %v", name, response, err)
		}
	}
}

// A server that returns this error must not turn it into INTERNAL.
func TestSubmitToAStalledReplicaIsRetryable(t *testing.T) {
	l := populated(t)
	stall := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	replica := l.Serve(t, "stalled", func(r *ledgertest.Replica) {
		r.OnStatus = stall
		r.OnSubmit = func(ctx context.Context, _ *ledgerv1.SubmitRequest) error { return stall(ctx) }
	})
	for name, c := range map[string]struct{ doubt, patience time.Duration }{
		"the probe times out":      {time.Millisecond, time.Hour},
		"the submission times out": {time.Hour, time.Millisecond},
	} {
		f := open(t, l, replica)
		f.doubt, f.ping, f.patience = c.doubt, time.Millisecond, c.patience
		_, err := f.Submit(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{{1}}})
		err = rpcerror.FromStatus(rpcerror.ToStatus(err))
		if reason.Of(err) != reason.NotCertified || rpcerror.Delay(err) == 0 ||
			!strings.Contains(err.Error(), replica.Address) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A replica that is slow and says that it is well gets the submission alone.
func TestSubmitWaitsForAReplicaThatIsBusy(t *testing.T) {
	l := populated(t)
	pings := make(chan struct{}, 1)
	first := l.Serve(t, "first", func(r *ledgertest.Replica) {
		r.OnStatus = func(ctx context.Context) error {
			select {
			case pings <- struct{}{}:
			case <-ctx.Done():
			}
			return nil
		}
		r.OnSubmit = func(ctx context.Context, _ *ledgerv1.SubmitRequest) error {
			for range 5 { // it is asked again and again
				select {
				case <-pings:
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			return nil
		}
	})
	second := l.Serve(t, "second", func(r *ledgertest.Replica) {
		r.OnSubmit = func(context.Context, *ledgerv1.SubmitRequest) error {
			t.Error("a busy replica's submission is handed to another")
			return nil
		}
	})
	f := open(t, l, first, second)
	f.doubt = time.Millisecond
	var leaf []byte
	l.Do(func(n *statetest.Network) {
		leaf = n.Sign(n.MeterRegistration("meter-slow", statetest.Key("slow")), statetest.Body())
	})
	if response, err := f.Submit(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{leaf}}); err != nil ||
		!response.GetOutcomes()[0].GetAccepted() {
		t.Errorf("%v, %v", response, err)
	}
}

// On slow disks, every replica answers only after the next one has been asked.
func TestSubmitTakesALateAnswer(t *testing.T) {
	l := populated(t)
	secondAsked := make(chan struct{})
	first := l.Serve(t, "first", func(r *ledgertest.Replica) {
		r.OnSubmit = func(ctx context.Context, _ *ledgerv1.SubmitRequest) error {
			select {
			case <-secondAsked:
			case <-ctx.Done():
			}
			return ctx.Err()
		}
	})
	second := l.Serve(t, "second", func(r *ledgertest.Replica) {
		r.OnSubmit = func(ctx context.Context, _ *ledgerv1.SubmitRequest) error {
			close(secondAsked)
			<-ctx.Done()
			return ctx.Err()
		}
	})
	f := open(t, l, first, second)
	f.patience = 2 * time.Second
	f.doubt = time.Hour
	var leaf []byte
	l.Do(func(n *statetest.Network) {
		leaf = n.Sign(n.MeterRegistration("meter-late", statetest.Key("late")), statetest.Body())
	})
	if response, err := f.Submit(within(t), &ledgerv1.SubmitRequest{Records: [][]byte{leaf}}); err != nil ||
		!response.GetOutcomes()[0].GetAccepted() {
		t.Errorf("%v, %v", response, err)
	}
}
