package api

import (
	"context"
	"math"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// Read access to measurements (docs/architecture.md, "Who may read what"): for each kind of instrument, the
// certified configuration states whether its measurements are public. If they are not, these callers may read them:
//
//	observers, authorities, replicas   every measurement with its raw vector
//	gateways                           every record, without raw vectors: they report status to meters, and keep
//	                                   the evidence that records name
//	a meter                            its own measurements
//	the holder of a notice code        that measurement
//
// Everything else on the ledger is public.

const remedy = "provide the measurement's notice code, or connect as an observer listed in the network's configuration"

// readers returns the certified configuration, which decides read access.
func (s *Server) readers() (*state.Config, error) {
	return state.CertifiedConfig(s.Store, s.Collector.Newest().Block.Size)
}

// readsAll reports whether a caller may read every record, and every raw vector if rawVectors is set.
func readsAll(caller identity.Peer, rawVectors bool) bool {
	switch caller.Role {
	case identity.RoleObserver, identity.RoleAuthority, identity.RoleReplica:
		return true
	case identity.RoleGateway:
		return !rawVectors
	}
	return false
}

// admitAll returns an error unless the caller may read every record, and every raw vector if rawVectors is set.
func (s *Server) admitAll(caller identity.Peer, rawVectors bool) error {
	if readsAll(caller, rawVectors) {
		return nil
	}
	config, err := s.readers()
	if err != nil || !config.Restricted() {
		return err
	}
	return reason.New(reason.PermissionDenied, "only observers may read all measurements of this network, and the "+
		"caller is %s: use the TLS key of an observer that the configuration names, or ask for one measurement with its "+
		"notice code", describeCaller(caller))
}

// Entries returns an error unless the holder of a TLS key may read the leaves in tiles. hasKey is false for a caller
// without a key.
func (s *Server) Entries(registry identity.Registry, spki identity.SPKI, hasKey bool) error {
	caller := identity.Peer{Role: identity.RolePublic}
	if hasKey {
		if known, ok := registry.Role(spki); ok {
			caller = known
		}
	}
	return s.admitAll(caller, false)
}

// Restricted reports whether some measurements are not public.
func (s *Server) Restricted() bool {
	config, err := s.readers()
	return err != nil || config.Restricted()
}

// admit returns an error unless the caller may read one leaf, and its raw vector if rawVector is set. The check value
// comes from a notice code, and is empty if there is no code.
func (s *Server) admit(ctx context.Context, leaf, check []byte, rawVector bool) error {
	caller := rpcserver.PeerFrom(ctx)
	if readsAll(caller, rawVector) {
		return nil
	}
	config, err := s.readers()
	if err != nil || !config.Restricted() {
		return err
	}
	r, err := record.Parse(leaf)
	if err != nil {
		return err
	}
	if event := r.GetSecurityEvent(); event != nil {
		return admitEvent(event)
	}
	m := r.GetMeasurement()
	if m == nil {
		return nil
	}
	measured, err := sample.Parse(m.GetHeader())
	if err != nil {
		return err
	}
	if caller.Role == identity.RoleMeter && caller.ID == measured.MeterID {
		return nil
	}
	if len(check) > 0 {
		if notice.CheckOf(m.GetSignature()).Matches(check) {
			return nil
		}
		return reason.New(reason.PermissionDenied,
			"the notice code does not match counter %d of meter %s: compare each character with the notice", measured.Counter,
			measured.MeterID)
	}
	c, err := claim.Parse(m.GetClaim())
	if err != nil {
		return err
	}
	return s.admitInstrument(config, c.Algorithm, caller)
}

// admitMeter returns an error unless the caller may read a meter's measurements. It runs before any lookup, because
// the existence of a measurement at some time would reveal as much as the measurement.
func (s *Server) admitMeter(ctx context.Context, id string, meter *statev1.Meter) error {
	caller := rpcserver.PeerFrom(ctx)
	if caller.ReadsMeter(id) {
		return nil
	}
	config, err := s.readers()
	if err != nil || !config.Restricted() {
		return err
	}
	newest, err := state.ParametersAt(meter, math.MaxInt64)
	if err != nil {
		return err
	}
	return s.admitInstrument(config, newest.Algorithm, caller)
}

func (s *Server) admitInstrument(config *state.Config, module digest.Digest, caller identity.Peer) error {
	instrument, err := state.Instrument(s.Store, module)
	if err != nil || config.Audience(instrument) == recordv1.Audience_AUDIENCE_EVERYBODY {
		return err
	}
	return reason.New(reason.PermissionDenied, "measurements of %q are visible only to the parties concerned, and the "+
		"caller is %s; %s", instrument, describeCaller(caller), remedy)
}

// admitEvent denies public access to an event that holds signed samples as evidence.
func admitEvent(event *recordv1.SecurityEvent) error {
	report := new(recordv1.EventReport)
	if err := record.Decode(event.GetReport(), record.MaxBytes, report); err != nil {
		return err
	}
	if len(report.GetEvidence()) == 0 {
		return nil
	}
	return reason.New(reason.PermissionDenied, "the event contains signed samples of %s, which only observers may read",
		report.GetSubject())
}

func describeCaller(caller identity.Peer) string {
	if caller.Role == identity.RolePublic {
		return "not registered"
	}
	return string(caller.Role) + " " + caller.ID
}
