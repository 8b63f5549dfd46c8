package doctor

import (
	"context"
	"encoding/hex"
	"slices"
	"sync"

	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/endorsing"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// attend asks replicas for their newest checkpoint, endorsers which modules they hold, and gateways whether they reach
// enough endorsers, all at the same time.
func (x *examination) attend(ctx context.Context, contacts []*contact) {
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
		if c.connection == nil || c.door.dial != nil { // the port's check says why
			continue
		}
		switch c.Role {
		case recordv1.Role_ROLE_ENDORSER:
			asking.Go(func() {
				response, err := computev1.NewComputeServiceClient(c.connection).ListAlgorithms(ctx,
					&computev1.ListAlgorithmsRequest{})
				if err == nil {
					c.modules = append(make([]*computev1.LoadedAlgorithm, 0, 1), response.GetAlgorithms()...)
				}
			})
		case recordv1.Role_ROLE_GATEWAY:
			asking.Go(func() {
				response, err := healthv1.NewHealthClient(c.connection).Check(ctx,
					&healthv1.HealthCheckRequest{Service: rpcserver.Endorsers})
				c.short = err == nil && response.GetStatus() == healthv1.HealthCheckResponse_NOT_SERVING
			})
		}
	}
	asking.Wait()
}

// holds says whether an endorser that answered has a module.
func (c *contact) holds(algorithm string) bool {
	return slices.ContainsFunc(c.modules,
		func(m *computev1.LoadedAlgorithm) bool { return hex.EncodeToString(m.GetAlgorithm()) == algorithm })
}

// measuring answers whether the network can measure, and adds an item for each cause that no other check names.
func (x *examination) measuring(contacts, replicas []*contact, snapshot *follower.Snapshot) {
	n := health.Network{Leaderless: x.answered > 0}
	config := configOf(snapshot, replicas)
	n.Quorum = int(config.GetQuorum())
	for _, r := range config.GetReplicas() {
		at := slices.IndexFunc(x.standings, func(s Replica) bool { return s.ID == r.GetNodeId() })
		if at < 0 {
			n.Replicas = append(n.Replicas, health.Replica{ID: r.GetNodeId(), Signs: false})
			continue
		}
		s := x.standings[at]
		n.Replicas = append(n.Replicas, health.Replica{ID: s.ID, Answers: s.Answers, Signs: s.Signs, SignsFrom: s.quietBelow,
			Certified: s.CertifiedHeight})
	}
	for _, c := range replicas {
		n.Leaderless = n.Leaderless && c.status.GetLeader() == ""
	}
	n.Diverged = diverged(replicas)
	for _, c := range contacts {
		if c.Role == recordv1.Role_ROLE_GATEWAY {
			n.Gateways = append(n.Gateways, health.Gateway{ID: c.ID, Answers: c.door.dial == nil && c.door.handshake == nil,
				Short: c.short})
		}
	}
	if snapshot != nil {
		var err error
		if n.Approvals, err = endorsing.Approvals(x.ledger, x.Now()); err != nil {
			x.add(networkNode, "approvals", Fail, "run `lacre audit`", "%v", err)
		}
		for i := range n.Approvals {
			attended(&n.Approvals[i], contacts)
		}
	}
	x.answer, x.approvals = health.Judge(n), n.Approvals
	for _, c := range x.answer.Causes {
		if c.Part != "certification" && c.Found != health.NothingApproved { // "cosigners" and "algorithms" name these
			level := Warn
			if c.Stops {
				level = Fail
			}
			x.add(networkNode, c.Part, level, c.Remedy, "%s", c.Found)
		}
	}
}

// configOf is the configuration in force; without the ledger the replicas that one of them names, with the usual
// quorum.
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

// attended says of each endorser of an approval how it was found.
func attended(a *endorsing.Approval, contacts []*contact) {
	for i := range a.Endorsers {
		e := &a.Endorsers[i]
		at := slices.IndexFunc(contacts, func(c *contact) bool { return c.ID == e.ID })
		switch {
		case at < 0:
		case contacts[at].modules == nil:
			e.Standing = endorsing.Silent
		case !contacts[at].holds(a.Algorithm):
			e.Standing = endorsing.Lacks
		default:
			e.Standing = endorsing.Endorses
		}
	}
	a.Count()
}

// diverged says that most replicas see nothing certified. Where enough sign, they do not sign the same.
func diverged(replicas []*contact) bool {
	answered, still := 0, 0
	for _, c := range replicas {
		if c.status != nil {
			answered++
			if c.status.GetStandsStill() {
				still++
			}
		}
	}
	return 2*still > answered
}

// told says whether the answer names a problem already.
func (r *Report) told(i Item) bool {
	part := map[string]string{"cosigner": "certification", "cosigners": "certification", "modules": "endorsement",
		"algorithms": "approval"}[i.Check]
	if i.Check == "ready" && i.Remedy == seeAnswer {
		return len(r.Answer.Causes) > 0
	}
	if part == "" {
		part = i.Check
	}
	return slices.ContainsFunc(r.Answer.Causes, func(c health.Cause) bool { return c.Part == part })
}
