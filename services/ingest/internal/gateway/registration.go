package gateway

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// catchUpTimeout is how long Registration waits for a block that is certified, but has not reached the gateway yet.
const catchUpTimeout = 500 * time.Millisecond

// Registration proves a meter's entry in the register, or its absence. The register is public, so a caller with an
// unknown TLS key gets an answer too, and can find out why it is refused. All such callers share one rate limit.
func (g *Gateway) Registration(ctx context.Context, caller identity.Peer,
	request *ingestv1.GetRegistrationRequest) (*ingestv1.GetRegistrationResponse, error) {
	if err := g.limits.take(Source{ID: caller.ID}, ""); err != nil {
		return nil, err
	}
	snapshot, err := g.caughtUp(ctx)
	if err != nil {
		return nil, err
	}
	if version := snapshot.Config().Message.GetRecordVersion(); version < state.RegisterSince {
		return nil, reason.New(reason.UnsupportedVersion, "proving a registration needs record version %d, but the "+
			"network has %d", state.RegisterSince, version)
	}
	response := &ingestv1.GetRegistrationResponse{MeterId: request.GetMeterId(),
		Admitted: caller.Role == identity.RoleMeter || caller.Role == identity.RoleGateway}
	if response.GetMeterId() == "" {
		if response.MeterId, err = meterWithKey(snapshot, caller.SPKI); err != nil {
			return nil, err
		}
	}
	keys, err := registrationKeys(snapshot, response.GetMeterId(), request.GetAtUnixNano())
	if err != nil {
		return nil, err
	}
	if response.Head, err = snapshot.HeadProof(); err != nil {
		return nil, err
	}
	if response.RegisterProof, err = g.proveKeys(ctx, response.GetHead(), keys); err != nil {
		return nil, reason.New(reason.NotReady, "no replica can currently prove the registration: %v", err)
	}
	return response, nil
}

// caughtUp returns a snapshot that has the statements that were recorded just before the call, if that is possible
// within catchUpTimeout. Otherwise it returns the current snapshot.
func (g *Gateway) caughtUp(ctx context.Context) (*follower.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	replicas := g.ledger.Replicas()
	_ = g.provers.Try(ctx, len(replicas), func(i int) (string, error) {
		newest, err := replicas[i].GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
		if err == nil {
			_, err = g.ledger.Wait(ctx, newest.GetHeight())
		}
		return "", err
	})
	return g.ledger.Snapshot()
}

// meterWithKey returns the id of the meter that has, or had, a TLS key.
func meterWithKey(view state.View, key identity.SPKI) (string, error) {
	subject, err := state.TLSSubject(view, key[:])
	if err != nil {
		return "", err
	}
	id, isMeter := strings.CutPrefix(subject, record.SubjectMeter(""))
	if !isMeter {
		return "", reason.New(reason.PermissionDenied, "no meter is registered with the TLS key %x "+
			"(a proxy that terminates TLS would hide the meter's own key)", key[:])
	}
	return id, nil
}

// registrationKeys returns the register's keys for a meter and for its module at a capture time, in ascending order.
func registrationKeys(view state.View, id string, atUnixNano int64) ([]string, error) {
	if err := record.CheckID(id); err != nil {
		return nil, err
	}
	meter, err := state.GetMeter(view, id)
	if err != nil || meter == nil {
		return []string{state.MeterKey(id)}, err
	}
	parameters, err := state.ParametersAt(meter, atUnixNano)
	if err != nil {
		return nil, err
	}
	return []string{state.AlgorithmKey(parameters.Algorithm), state.MeterKey(id)}, nil
}

// proveKeys returns the first valid proof of the keys that a replica gives for the header that head proves.
func (g *Gateway) proveKeys(ctx context.Context, head []byte, keys []string) (proof []byte, err error) {
	parsed, err := tlog.ParseProof(head)
	if err != nil {
		return nil, err
	}
	leaf, err := record.Parse(parsed.Extra)
	if err != nil {
		return nil, err
	}
	replicas := g.ledger.Replicas()
	err = g.provers.Try(ctx, len(replicas), func(i int) (_ string, err error) {
		proof, err = registerProof(ctx, replicas[i], leaf.GetBlockHeader(), keys)
		return fmt.Sprint("replica ", i+1), err
	})
	return proof, err
}

func registerProof(ctx context.Context, replica ledgerv1.LedgerServiceClient, header *recordv1.BlockHeader,
	keys []string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, placeTimeout)
	defer cancel()
	request := &ledgerv1.GetRegisterProofRequest{Height: new(header.GetHeight()), ProofOnly: true}
	for _, key := range keys {
		one := state.OneKey(key)
		request.Ranges = append(request.Ranges, &ledgerv1.KeyRange{From: []byte(one.From), Until: []byte(one.Until)})
	}
	response, err := replica.GetRegisterProof(ctx, request)
	if err != nil {
		return nil, err
	}
	register, err := state.OpenRegister(header, response.GetProof())
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if _, err := register.Get([]byte(key)); err != nil {
			return nil, err
		}
	}
	return response.GetProof(), nil
}
