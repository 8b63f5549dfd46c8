package meter

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/reach"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// GatewayError reports why a gateway accepts no samples from this meter: the gateway refuses the meter, is not the
// intended gateway, or cannot be reached. It unwraps to a *reason.Error if the gateway gave a reason:
// PERMISSION_DENIED for a TLS key that the ledger does not know, KEY_ENDED for a key that is no longer valid,
// WRONG_NETWORK for a gateway of another network.
type GatewayError struct {
	Endpoint string
	Err      error
}

func (e *GatewayError) Error() string {
	what, remedy := e.Explain()
	if remedy == "" {
		return what
	}
	return what + "; " + remedy
}

// Explain returns what happened and a remedy. The remedy is "" if none is known.
func (e *GatewayError) Explain() (what, remedy string) {
	if errors.Is(e.Err, errFork) {
		return fmt.Sprintf("gateway %s serves another ledger: %v", e.Endpoint, errForkCause), forkRemedy
	}
	if errors.As(e.Err, new(unverifiedError)) {
		return fmt.Sprintf("gateway %s answers, but the meter cannot verify the answer: %v", e.Endpoint, e.Err),
			"run \"lacre trust update\" with the meter's trust bundle: if that succeeds, the gateway is at fault"
	}
	if why, known := cause.Of(e.Err); known {
		return fmt.Sprintf("gateway %s cannot be reached: %s", e.Endpoint, why.What), why.Remedy
	}
	if errors.Is(e.Err, errSilent) {
		return fmt.Sprintf("gateway %s stopped answering", e.Endpoint),
			"the meter reconnects and keeps its samples; if this repeats, check the link and the gateway"
	}
	return fmt.Sprintf("gateway %s rejects samples from this meter: %v", e.Endpoint, e.Err), admissions[reason.Of(e.Err)]
}

// Unwrap returns the gateway's refusal, or the reason why it cannot be reached.
func (e *GatewayError) Unwrap() error { return e.Err }

// admissions maps each reason for which a gateway refuses a meter to a remedy.
var admissions = map[reason.Reason]string{
	reason.PermissionDenied: "have the meter registered with its current TLS key, or use the registered key; " +
		"if a proxy terminates TLS in front of the gateway, have it pass TLS through",
	reason.KeyEnded: "use the newer key, or ask the notified body why the meter's key is no longer registered; " +
		"recorded samples are kept",
	reason.WrongNetwork: "use a gateway of the meter's own network",
}

// isPersistent reports whether the error that ended a session will persist until an operator acts.
func isPersistent(err error) bool {
	if found, known := cause.Of(err); known {
		return found.Lasting
	}
	return refuses(err) || reason.Of(err) == reason.WrongNetwork
}

// refuses reports whether a session ended because the gateway accepts no samples from this meter.
func refuses(err error) bool {
	var answer *rpcerror.Error
	return errors.As(err, &answer) && (answer.Code == codes.PermissionDenied || answer.Code == codes.Unimplemented)
}

// checkNetwork returns an error if the gateway belongs to another network, whose ledger would never accept the meter's
// samples.
func (v *verifier) checkNetwork(head *ingestv1.GetHeadResponse) error {
	proof, err := tlog.ParseProof(head.GetProof())
	if err != nil {
		return nil //nolint:nilerr // a proof that cannot be read says nothing of a network; learn raises the alarm.
	}
	if there, here := proof.Certificate.Checkpoint.Origin, v.trust.Load().Origin(); there != here {
		return reason.New(reason.WrongNetwork, "it belongs to the network %s, and the meter's trust bundle is about %s",
			there, here)
	}
	return nil
}

// refusedBecause refines the error that ended a session. A gateway that does not know the meter may belong to
// another network.
func (s *sender) refusedBecause(ctx context.Context, client ingestv1.IngestServiceClient, endpoint string,
	err error) error {
	if reason.Of(err) != reason.PermissionDenied {
		return err
	}
	ctx, done := context.WithTimeout(ctx, s.timing.answer)
	defer done()
	if head, asked := client.GetHead(ctx, &ingestv1.GetHeadRequest{}); asked == nil {
		if other := s.meter.verifier.checkNetwork(head); other != nil {
			return other
		}
		s.learn(head, endpoint) // lets a new meter start recording
	}
	return err
}

// connecting records the network path to a gateway.
func (s *sender) connecting(path *reach.Path) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.path = path
}

// reached records that the current gateway answers. A gateway reports a meter's position to any caller, even a meter
// that it refuses. An earlier refusal is therefore cleared only when the gateway answers a sample.
func (s *sender) reached() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.blocked != nil && (s.blocked.Endpoint != s.endpoint || !refuses(s.blocked.Err)) {
		s.blocked = nil
	}
}

// served records an answer to a sample, and allows the alarm for that gateway to be raised again.
func (s *sender) served(endpoint string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocked = nil
	delete(s.alarmed, endpoint)
}

// disconnected records the end of a session. It raises an alarm if the gateway fell silent or the error needs an
// operator. The same alarm is not raised twice in a row for a gateway.
func (s *sender) disconnected(ctx context.Context, endpoint string, err error) {
	s.mu.Lock()
	s.endpoint = ""
	s.last = err
	s.path = nil
	if ctx.Err() != nil { // the meter ended the session
		s.mu.Unlock()
		return
	}
	s.blocked = &GatewayError{Endpoint: endpoint, Err: err}
	raise := *s.blocked
	text := raise.Error()
	due := (isPersistent(err) || errors.Is(err, errSilent)) && s.alarmed[endpoint] != text
	if due {
		s.alarmed[endpoint] = text
	}
	s.mu.Unlock()
	if due {
		s.meter.alarm(Alarm{Kind: AlarmGateway, Endpoint: endpoint, Err: &raise})
	}
}

// The method takes the context error that ended a wait for a gateway. It adds the reason why no gateway is
// answering, if that is known.
func (s *sender) without(ended error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	why := s.blocked
	responsive := why == nil || s.endpoint != "" || errors.Is(why.Err, errNoProgress)
	if answered := s.meter.obstacle.current(); answered != nil && responsive {
		why = answered
	}
	if why == nil && s.path != nil {
		if on := s.path.Blocked(); on != nil {
			why = &GatewayError{Endpoint: s.path.Address(), Err: on}
		}
	}
	if why == nil {
		return ended
	}
	return fmt.Errorf("%w (%w)", why, ended)
}
