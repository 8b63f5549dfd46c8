package meter

import (
	"context"
	"encoding/hex"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/core/reason"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// expired is a context whose deadline has passed: who waits with it hears at once why there is no answer.
func expired(t *testing.T) context.Context {
	ctx, cancel := context.WithDeadline(t.Context(), time.Unix(0, 0))
	t.Cleanup(cancel)
	return ctx
}

// checkBlocked wants an error of waiting to name the gateway's refusal beside the deadline.
func checkBlocked(t *testing.T, err error, endpoint string, why reason.Reason, words ...string) {
	t.Helper()
	var gateway *GatewayError
	if !errors.Is(err, context.DeadlineExceeded) || !errors.As(err, &gateway) || gateway.Endpoint != endpoint ||
		reason.Of(err) != why {
		t.Errorf("%v: want a deadline, the gateway %s and the reason %q", err, endpoint, why)
		return
	}
	for _, word := range words {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("%v: does not say %q", err, word)
		}
	}
}

// Who is refused hears it once as an alarm, and from whatever waits; the sample goes as soon as the gateway admits it.
func TestARefusedMeterIsToldWhy(t *testing.T) {
	for _, why := range []reason.Reason{reason.PermissionDenied, reason.KeyEnded} {
		t.Run(string(why), func(t *testing.T) {
			n := newNotary(t)
			g := startGateway(t, n)
			var admitted atomic.Bool
			refusals := make(chan struct{}, 4)
			g.admit = func() error {
				if admitted.Load() {
					return nil
				}
				select {
				case refusals <- struct{}{}:
				default:
				}
				return reason.New(why, "the caller's key 01020304.. is not registered")
			}
			raised := newAlarms()
			c := configOf(t, n, g)
			c.OnAlarm = raised.take
			m := openMeter(t, c)
			raised.await(t, AlarmGateway, 1)
			ticket := recordAll(t, m, 1)[0]
			checkBlocked(t, second(m.Wait(expired(t), ticket)), g.address, why, "01020304..", admissions[why])
			checkBlocked(t, m.Flush(expired(t)), g.address, why)
			for range 2 * cap(refusals) {
				<-refusals
			}
			if got := raised.of(AlarmGateway); len(got) != 1 || got[0].Endpoint != g.address || reason.Of(got[0].Err) != why {
				t.Errorf("alarms %v, want one of %s", got, why)
			}
			admitted.Store(true)
			if _, err := m.Wait(t.Context(), ticket); err != nil {
				t.Errorf("after the gateway admitted the meter: %v", err)
			}
		})
	}
}

func second[T any](_ T, err error) error { return err }

// A gateway of another network would refuse the samples for ever, and they would leave the queue.
func TestAGatewayOfAnotherNetworkGetsNoSample(t *testing.T) {
	ours := newNotary(t)
	for _, known := range []bool{true, false} { // whether that network knows the meter's key too
		var theirs *notary
		t.Run("another", func(t *testing.T) { theirs = newNotary(t) }) // its name makes the network's id
		g := startGateway(t, theirs)
		g.admit = func() error {
			if known {
				return nil
			}
			return reason.New(reason.PermissionDenied, "the caller's key 01020304.. is not registered")
		}
		raised := newAlarms()
		c := configOf(t, ours, g)
		c.KnownBlock = KnownBlock{Height: 0, Header: blockOf(0), CertifiedAt: time.Unix(1_700_000_000, 0)}
		c.OnAlarm = raised.take
		m := openMeter(t, c)
		raised.await(t, AlarmGateway, 1)
		ticket, err := m.Record(t.Context(), capture(1))
		must(t, err)
		checkBlocked(t, second(m.Wait(expired(t), ticket)), g.address, reason.WrongNetwork, theirs.origin, ours.origin)
		if s := m.Stats(); s.RefusedStored != 0 || g.requests(1) != 0 {
			t.Errorf("%d samples were refused, and %d sent", s.RefusedStored, g.requests(1))
		}
	}
}

// What ends a connection before a gateway says anything is named too: also to the meter that never reached one.
func TestAConnectionThatIsRefusedSaysWhy(t *testing.T) {
	n := newNotary(t)
	g := startGateway(t, n)
	strict, err := identity.Generate(filepath.Join(t.TempDir(), "tls.pem"))
	must(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(strict.MutualTLS(identity.Pin())))) // nobody
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	key := filepath.Join(t.TempDir(), "tls.pem")
	_, err = identity.Generate(key)
	must(t, err)
	own := strict.SPKI()
	for name, c := range map[string]struct {
		address, pin string
		words        []string
	}{
		"another key":           {g.address, strings.Repeat("ab", 32), []string{"another TLS key", "lacre node list"}},
		"certificate not taken": {listener.Addr().String(), hex.EncodeToString(own[:]), []string{"bad certificate", "registered"}},
	} {
		t.Run(name, func(t *testing.T) {
			raised := newAlarms()
			config := configOf(t, n)
			config.Endpoints, config.OnAlarm = []string{c.address}, raised.take
			config.TLS, err = TLS(key, c.pin)
			must(t, err)
			m := openMeter(t, config)
			raised.await(t, AlarmGateway, 1)
			_, err := m.Record(expired(t), capture(1))
			if !errors.Is(err, ErrNoKnownBlock) {
				t.Errorf("%v, want ErrNoKnownBlock", err)
			}
			checkBlocked(t, err, c.address, "", c.words...)
		})
	}
}

// deadlines reports whether each stream of samples has a deadline.
type deadlines struct {
	ingestv1.UnimplementedIngestServiceServer
	has chan bool
}

func (d deadlines) SubmitStream(stream ingestv1.IngestService_SubmitStreamServer) error {
	_, has := stream.Context().Deadline()
	select {
	case d.has <- has:
	case <-stream.Context().Done():
	}
	return nil
}

// A gateway that knew the deadline could end the stream first, which would look like a refusal.
func TestAGatewayDoesNotLearnTheMetersDeadline(t *testing.T) {
	node, err := identity.Generate(filepath.Join(t.TempDir(), "tls.pem"))
	must(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	server, gateway := grpc.NewServer(grpc.Creds(credentials.NewTLS(node.ServerTLS()))), deadlines{has: make(chan bool)}
	ingestv1.RegisterIngestServiceServer(server, gateway)
	go server.Serve(listener)
	defer server.Stop()

	ctx, cancel := context.WithTimeout(t.Context(), testwait.Patience)
	defer cancel()
	config := configOf(t, newNotary(t))
	config.Endpoints, config.TLS = []string{listener.Addr().String()}, node.ClientTLS(identity.Pin(node.SPKI()))
	m, err := Open(ctx, config)
	must(t, err)
	defer m.Close()
	select {
	case has := <-gateway.has:
		if has {
			t.Error("the stream has a deadline")
		}
	case <-ctx.Done():
		t.Fatal("the meter opens no stream")
	}
}

// A proxy that terminates TLS shows its own key to the meter, or hides the meter's key from the gateway.
func TestErrorsNameAProxyThatTerminatesTLS(t *testing.T) {
	for _, err := range []error{
		&cause.Connection{Address: "gateway:7421", Step: cause.Shaking, Err: identity.ErrUnexpectedPeer},
		reason.New(reason.PermissionDenied, "the caller presented no certificate"), // from an earlier release
	} {
		_, remedy := (&GatewayError{Endpoint: "gateway:7421", Err: err}).Explain()
		if !strings.Contains(remedy, "proxy") || !strings.Contains(remedy, "terminates TLS") {
			t.Errorf("the remedy for %v is %q", err, remedy)
		}
	}
}
