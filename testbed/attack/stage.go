package attack

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/trust"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// stage is a running network with an approved module, and the keys and connections available to an attacker. It is
// not safe for concurrent use.
type stage struct {
	of        *instrument.Instrument // the instrument that the meters use
	network   *devnet.Network
	networkID digest.Digest
	trust     *trust.Bundle
	approvals approvalv1.ApprovalServiceClient
	ledger    ledgerv1.LedgerServiceClient // the first replica, called anonymously
	gateway   ingestv1.IngestServiceClient // called anonymously
	module    digest.Digest
	approval  *envelope.Envelope // the module's approval in force

	connections map[string]*grpc.ClientConn // by node and caller
	stop        func() error                // stops the network and closes the connections; idempotent
}

// startStage founds a network in dir, starts it, and records an approval of the module under a policy that requires
// two of three endorsing organisations.
func startStage(ctx context.Context, of *instrument.Instrument, dir string) (s *stage, err error) {
	s = &stage{of: of, module: of.Current().Digest}
	if s.network, _, err = devnet.LoadOrCreate(dir, time.Now()); err != nil {
		return nil, err
	}
	if err := s.start(ctx); err != nil {
		return nil, err
	}
	if err := s.approve(ctx); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

// start runs the network and connects to it.
func (s *stage) start(ctx context.Context) (err error) {
	end, err := s.network.Start(ctx, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	connections := make(map[string]*grpc.ClientConn)
	stop := sync.OnceValue(func() error {
		var failures []error
		for _, c := range connections {
			failures = append(failures, c.Close())
		}
		return errors.Join(append(failures, end())...)
	})
	s.connections, s.stop = connections, stop
	defer func() {
		if err != nil {
			err = errors.Join(err, stop())
		}
	}()
	if s.trust, err = change.ReadTrust(s.network.TrustPath()); err != nil {
		return err
	}
	if s.networkID, err = digest.Parse(s.network.NetworkID); err != nil {
		return err
	}
	approvals, errApprovals := s.dial(devnet.Approval, nil)
	replica, errReplica := s.dial(s.replica().ID, nil)
	gateway, errGateway := s.dial(devnet.Gateway, nil)
	if err := errors.Join(errApprovals, errReplica, errGateway); err != nil {
		return err
	}
	s.approvals = approvalv1.NewApprovalServiceClient(approvals)
	s.ledger, s.gateway = ledgerv1.NewLedgerServiceClient(replica), ingestv1.NewIngestServiceClient(gateway)
	return nil
}

// dial connects to a node. The stage owns the connection.
func (s *stage) dial(node string, as *identity.Node) (*grpc.ClientConn, error) {
	name := node
	if as != nil {
		name += fmt.Sprintf(" as %x", as.SPKI())
	}
	if c := s.connections[name]; c != nil {
		return c, nil
	}
	connection, err := s.network.Dial(node, as)
	if err == nil {
		s.connections[name] = connection
	}
	return connection, err
}

// node connects to a node with another node's identity, or anonymously if caller is "".
func (s *stage) node(node, caller string) (*grpc.ClientConn, error) {
	var own *identity.Node
	if caller != "" {
		var err error
		if own, err = s.network.NodeIdentity(caller); err != nil {
			return nil, err
		}
	}
	return s.dial(node, own)
}

func (s *stage) replica() devnet.Node { return s.network.ByRole(recordv1.Role_ROLE_REPLICA)[0] }

func (s *stage) endorsers() []devnet.Node { return s.network.ByRole(recordv1.Role_ROLE_ENDORSER) }

// key returns an offline key of the network.
func (s *stage) key(owner string) (crypto.Signer, error) {
	return statement.ReadKey(s.network.KeyPath(owner))
}

// terms drafts the next approval of the module in its chain.
func (s *stage) terms(ctx context.Context) (*approval.Approval, error) {
	return s.network.Terms(ctx, s.approvals, s.of.Current(), 2,
		digest.Plain([]byte("no type test: a network to attack")))
}

func (s *stage) approve(ctx context.Context) error {
	terms, err := s.terms(ctx)
	if err != nil {
		return err
	}
	if s.approval, _, err = s.network.Approve(ctx, s.approvals, terms); err != nil {
		return err
	}
	return s.network.Install(ctx, s.network.Endorsers(), s.of.Current().Bytes())
}

// state submits the next statement on a subject, signed with the key of the given owner.
func (s *stage) state(ctx context.Context, subject string, draft func(*recordv1.StatementHeader) proto.Message,
	owner string) (*envelope.Envelope, error) {
	key, err := s.key(owner)
	if err != nil {
		return nil, err
	}
	return s.stateWith(ctx, subject, draft, key)
}

// stateWith is like state() but takes the signers directly.
func (s *stage) stateWith(ctx context.Context, subject string, draft func(*recordv1.StatementHeader) proto.Message,
	signers ...crypto.Signer) (*envelope.Envelope, error) {
	place, err := statement.PlaceOf(ctx, s.approvals, subject)
	if err != nil {
		return nil, err
	}
	signed, err := record.NewStatement(draft(place.Header(subject, time.Now())), signers...)
	if err != nil {
		return nil, err
	}
	answer, err := statement.Submit(ctx, s.approvals, signed)
	if err != nil {
		return nil, err
	}
	return signed, s.known(ctx, answer.GetCertifiedHeight())
}

// known waits until the replica and the gateway in use have seen a certified block.
func (s *stage) known(ctx context.Context, height uint64) error {
	for {
		status, err := s.ledger.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
		if err != nil {
			return err
		}
		seen, _, err := s.head(ctx)
		if err != nil {
			return err
		}
		if min(seen, status.GetCertifiedHeight()) >= height {
			return nil
		}
		if err := devnet.Pause(ctx, retryAfter); err != nil {
			return err
		}
	}
}

// wantRefusal checks for the refusal that most attacks must meet, and returns what it observed.
func wantRefusal(err error, want reason.Reason) (string, error) {
	if err == nil {
		return "", succeeded("it was not refused, want %s", want)
	}
	if got := reason.Of(err); got != want {
		if got == "" {
			return "", err
		}
		return "", succeeded("it was refused with %v, but for another reason: want %s", err, want)
	}
	return err.Error(), nil
}

// patience is the timeout for expected events. It is generous, for busy machines.
const patience = 3 * time.Minute

// await waits for a security event on the ledger.
func (s *stage) await(ctx context.Context, what string,
	wanted func(*recordv1.EventReport) bool) (*recordv1.EventReport, error) {
	event, err := devnet.AwaitEvent(ctx, s.ledger, wanted)
	if err == nil && event == nil {
		err = succeeded("%s is not on the ledger", what)
	}
	return event, err
}
