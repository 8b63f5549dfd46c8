package netdir

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// serviceNames maps roles to the service names used in health checks.
var serviceNames = map[recordv1.Role]string{
	recordv1.Role_ROLE_REPLICA:  "lacre.ledger.v1.LedgerService",
	recordv1.Role_ROLE_ENDORSER: "lacre.compute.v1.ComputeService",
	recordv1.Role_ROLE_GATEWAY:  "lacre.ingest.v1.IngestService",
	recordv1.Role_ROLE_APPROVAL: "lacre.approval.v1.ApprovalService",
}

// WaitReady waits until all nodes, or all named nodes, report that they are ready.
func (n *Network) WaitReady(ctx context.Context, ids ...string) error {
	nodes := n.Nodes
	if len(ids) > 0 {
		nodes = nil
	}
	for _, id := range ids {
		node, err := n.Node(id)
		if err != nil {
			return err
		}
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		if err := n.waitReady(ctx, node); err != nil {
			return fmt.Errorf("node %s at %s is not ready: %w", node.ID, node.Address, err)
		}
	}
	return nil
}

func (n *Network) waitReady(ctx context.Context, node Node) error {
	connection, err := n.Dial(node.ID, nil)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // a health check has nothing to lose.
	client := healthv1.NewHealthClient(connection)
	last := errors.New("no answer")
	for {
		response, err := client.Check(ctx, &healthv1.HealthCheckRequest{Service: serviceNames[node.Role]})
		if err == nil && response.GetStatus() == healthv1.HealthCheckResponse_SERVING {
			return nil
		}
		switch {
		case err == nil:
			last = fmt.Errorf("it last answered %v", response.GetStatus())
		case ctx.Err() == nil: // otherwise the error only reports that the wait ended
			last = err
		}
		if sleep.For(ctx, 10*time.Millisecond) != nil {
			return fmt.Errorf("%w: %w", ctx.Err(), last)
		}
	}
}

// LacksError reports that a node is serving but degraded: a replica is not signing yet, or a gateway reaches too few
// endorsers.
type LacksError struct{ What string }

func (e *LacksError) Error() string { return e.What }

// WaitAble waits until all nodes, or all named nodes, are ready and not degraded: each replica signs, and each
// gateway reaches enough endorsers. Only then is it safe to restart the next machine. If a node is ready but
// degraded, the error is a *LacksError. For builds that do not report degradation, readiness is enough.
func (n *Network) WaitAble(ctx context.Context, ids ...string) error {
	if err := n.WaitReady(ctx, ids...); err != nil {
		return err
	}
	for _, node := range n.Nodes {
		if len(ids) > 0 && !slices.Contains(ids, node.ID) {
			continue
		}
		for _, lacks := range map[recordv1.Role][]string{
			recordv1.Role_ROLE_REPLICA: {rpcserver.Certification, rpcserver.Cosigning, rpcserver.Ordering},
			recordv1.Role_ROLE_GATEWAY: {rpcserver.Endorsers, rpcserver.Certification},
		}[node.Role] {
			if err := n.waitAble(ctx, node, lacks); err != nil {
				return err
			}
		}
	}
	return nil
}

func (n *Network) waitAble(ctx context.Context, node Node, lacks string) error {
	connection, err := n.Dial(node.ID, nil)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // a health check has nothing to lose.
	why := errors.New("no answer")
	for {
		response, err := healthv1.NewHealthClient(connection).Check(ctx, &healthv1.HealthCheckRequest{Service: lacks})
		if status.Code(err) == codes.NotFound || response.GetStatus() == healthv1.HealthCheckResponse_SERVING {
			return nil
		}
		if err == nil {
			err = lacking(ctx, node, lacks, connection)
		}
		if ctx.Err() == nil && status.Code(err) != codes.DeadlineExceeded { // otherwise the wait has just ended
			why = err
		}
		if sleep.For(ctx, 250*time.Millisecond) != nil {
			return fmt.Errorf("%w: %w", ctx.Err(), why)
		}
	}
}

// lacking describes how a serving node is degraded.
func lacking(ctx context.Context, node Node, lacks string, connection *grpc.ClientConn) error {
	switch lacks {
	case rpcserver.Endorsers:
		return &LacksError{node.ID + " reaches too few endorsers"}
	case rpcserver.Ordering:
		return &LacksError{node.ID + " and a quorum of replicas cannot connect to each other's ordering ports"}
	case rpcserver.Certification:
		return &LacksError{node.ID + " sees nothing certified"}
	}
	s, err := ledgerv1.NewLedgerServiceClient(connection).GetStatus(ctx, &ledgerv1.GetStatusRequest{})
	if err != nil {
		return err
	}
	return &LacksError{health.Replica{ID: node.ID, Answers: true, SignsFrom: s.GetSignsFrom(),
		Certified: s.GetCertifiedHeight()}.String()}
}
