package doctor

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"sync"

	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/endorsing"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// followingServices has the gRPC service that a node of each role serves once it follows the ledger.
var followingServices = map[recordv1.Role]string{
	recordv1.Role_ROLE_ENDORSER: computev1.ComputeService_ServiceDesc.ServiceName,
	recordv1.Role_ROLE_GATEWAY:  ingestv1.IngestService_ServiceDesc.ServiceName,
	recordv1.Role_ROLE_APPROVAL: approvalv1.ApprovalService_ServiceDesc.ServiceName,
}

// queryServices queries all nodes concurrently. It asks replicas for their newest checkpoint and endorsers for their
// modules. It asks gateways whether they reach enough endorsers and replicas, and how many meters are stuck. It asks
// all nodes but the replicas whether they are ready.
func (x *examination) queryServices(ctx context.Context, contacts []*contact) {
	ctx, cancel := context.WithTimeout(ctx, x.Timeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, c := range contacts {
		if c.status != nil {
			asking.Go(func() {
				c.newest, c.noNewest = ledgerv1.NewLedgerServiceClient(c.connection).GetCheckpoint(ctx,
					&ledgerv1.GetCheckpointRequest{})
			})
		}
		if c.connection == nil || c.probed.dial != nil { // the port check reports the cause
			continue
		}
		if service, ok := followingServices[c.Role]; ok {
			asking.Go(func() { c.notReady = c.reportsNotServing(ctx, service) })
		}
		switch c.Role {
		case recordv1.Role_ROLE_ENDORSER:
			asking.Go(func() {
				response, err := computev1.NewComputeServiceClient(c.connection).ListAlgorithms(ctx,
					&computev1.ListAlgorithmsRequest{})
				if err == nil {
					c.modules = append(make([]*computev1.LoadedAlgorithm, 0, 1), response.GetAlgorithms()...)
				}
				c.callErr = err
				errors.As(err, &c.blocked)
			})
		case recordv1.Role_ROLE_GATEWAY:
			asking.Go(func() { c.short = c.reportsNotServing(ctx, rpcserver.Endorsers) })
			asking.Go(func() { c.cutOff = c.reportsNotServing(ctx, rpcserver.Certification) })
			asking.Go(func() {
				response, err := ingestv1.NewIngestServiceClient(c.connection).GetHead(ctx,
					&ingestv1.GetHeadRequest{WithDelivery: true})
				c.delivery = response.GetDelivery()
				c.head = parseHead(response.GetProof())
				c.callErr = err
				errors.As(err, &c.blocked)
			})
		}
	}
	asking.Wait()
}

// reportsNotServing reports whether the node answers that a service is not available. Other checks report a node that
// does not answer.
func (c *contact) reportsNotServing(ctx context.Context, service string) bool {
	response, _ := healthv1.NewHealthClient(c.connection).Check(ctx, &healthv1.HealthCheckRequest{Service: service})
	return response.GetStatus() == healthv1.HealthCheckResponse_NOT_SERVING
}

// holds reports whether an endorser that answered has a module.
func (c *contact) holds(algorithm string) bool {
	return slices.ContainsFunc(c.modules,
		func(m *computev1.LoadedAlgorithm) bool { return hex.EncodeToString(m.GetAlgorithm()) == algorithm })
}

// measuring determines whether the network can measure, and adds an item for each cause that no other check
// reports.
func (x *examination) measuring(ctx context.Context, contacts, replicas []*contact, snapshot *follower.Snapshot) {
	n := health.Network{Quorum: x.reports.quorum, Leaderless: x.answered > 0, Electing: x.reports.electing(),
		Diverged: x.reports.standsStill(), Obstacles: make(map[string]health.Obstacle), Installation: x.Installation}
	for id, o := range x.obstacles {
		n.Obstacles[id] = o.Obstacle
	}
	for _, id := range x.reports.replicas {
		n.Replicas = append(n.Replicas, x.reports.judge(id))
	}
	for _, c := range replicas {
		n.Leaderless = n.Leaderless && c.status.GetLeader() == ""
	}
	recovery := x.lastRecovery()
	heldBack := make(map[string]uint64)
	for _, c := range contacts {
		if c.Role != recordv1.Role_ROLE_GATEWAY {
			continue
		}
		heldBack[c.ID] = max(heldBack[c.ID], c.delivery.GetHeldBack())
		answers := c.hasPinnedKey() && c.probed.handshake == nil && (c.obstacle == nil || c.obstacle.certain)
		g := health.Gateway{ID: c.ID, Answers: answers, Short: c.short,
			CutOff: c.cutOff, Active: c.delivery.GetActive(), Stuck: c.delivery.GetStuck(),
			FollowsRecovery: c.head.follows(x.history, recovery)}
		// A gateway on this machine is queried at two addresses.
		at := slices.IndexFunc(n.Gateways, func(other health.Gateway) bool { return other.ID == g.ID })
		if at < 0 {
			n.Gateways = append(n.Gateways, g)
		} else if !n.Gateways[at].Answers {
			n.Gateways[at] = g
		}
	}
	// A machine that knows no gateway could never confirm a recovery, so there a later configuration settles it.
	n.Recovered = recovery > 0 && (len(n.Gateways) > 0 || recovery == snapshot.Config().Index)
	for _, g := range n.Gateways {
		if found, remedy := x.Installation.StuckMeters(g); found != "" {
			x.add(g.ID, "delivery", Warn, remedy, "%s", found)
		}
		if meters := heldBack[g.ID]; meters > 0 {
			x.add(g.ID, "shares", Warn, "its log names the meters ("+
				x.Installation.Log(recordv1.Role_ROLE_GATEWAY, g.ID)+"); docs/operate/incidents.md#a-meter-is-held-back",
				"%s holds back %d of its meters for sending too much, or samples that are costly or dated in the "+
					"future", g.ID, meters)
		}
	}
	if snapshot != nil {
		var err error
		if n.Approvals, err = endorsing.Approvals(x.ledger, x.Now()); err != nil {
			x.add(networkNode, "approvals", Fail, "run `lacre audit`", "%v", err)
		}
		for i := range n.Approvals {
			setEndorserStandings(&n.Approvals[i], contacts)
		}
	}
	x.answer, x.approvals = health.Judge(n), n.Approvals
	if v := x.answer.Verdict; snapshot != nil && v != health.Yes && v != health.Fragile {
		x.weigh(ctx, n, contacts, snapshot)
	} else if c := x.answer.Causes; snapshot == nil && len(c) > 0 && c[0].Found == health.NothingApproved {
		x.answer.Verdict, x.answer.Causes = health.Unknown, c[1:] // the approvals could not be read
	}
	for _, c := range x.answer.Causes {
		// The checks "cosigners", "delivery" and "algorithms" report the remaining causes.
		if c.Part != "certification" && c.Part != "delivery" && c.Found != health.NothingApproved {
			level := Warn
			if c.Stops {
				level = Fail
			}
			x.add(networkNode, c.Part, level, c.Remedy, "%s", c.Found)
		}
	}
}

// configOf returns the configuration in force. If the ledger is unavailable, it builds one from the
// cosigners that a replica lists, with the default quorum.
func configOf(snapshot *follower.Snapshot, replicas []*contact) *recordv1.NetworkConfig {
	if snapshot != nil {
		return snapshot.Config().Message
	}
	for _, c := range replicas {
		if heard := c.status.GetCosigners(); len(heard) > 0 {
			config := &recordv1.NetworkConfig{Quorum: founding.DefaultQuorum(len(heard))}
			for _, h := range heard {
				config.Replicas = append(config.Replicas, &recordv1.Replica{NodeId: h.GetNodeId()})
			}
			return config
		}
	}
	return nil
}

// setEndorserStandings sets the standing of each endorser of an approval from its response.
func setEndorserStandings(a *endorsing.Approval, contacts []*contact) {
	for i := range a.Endorsers {
		e := &a.Endorsers[i]
		at := slices.IndexFunc(contacts, func(c *contact) bool { return c.ID == e.ID })
		switch {
		case at < 0:
		case contacts[at].modules == nil:
			e.Standing = endorsing.Silent
		case contacts[at].obstacle != nil:
			e.Standing = endorsing.Unusable
		case !contacts[at].holds(a.Algorithm):
			e.Standing = endorsing.Lacks
		default:
			e.Standing = endorsing.Endorses
		}
	}
	a.Count()
}

// told reports whether r.Answer already covers an item's problem.
func (r *Report) told(i Item) bool {
	part := map[string]string{"cosigner": "certification", "cosigners": "certification", "modules": "endorsement",
		"algorithms": "approval"}[i.Check]
	if i.Consequence {
		return true
	}
	part = cmp.Or(part, i.Check)
	return slices.ContainsFunc(r.Answer.Causes, func(c health.Cause) bool { return c.Part == part })
}
