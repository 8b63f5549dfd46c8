package events

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/internal/oversight"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// The kinds of event that come from statements rather than node reports. They
// change who may act in the network. Statements in the genesis block are not
// listed.
const (
	NodeRegistered = "NODE_REGISTERED" // also for a new TLS key
	NodeRevoked    = "NODE_REVOKED"
	Configuration  = "CONFIGURATION"

	Responsibility = "RESPONSIBILITY" // a claim or a transfer
	Surveillance   = "SURVEILLANCE"   // a market surveillance authority's permission
)

// chronicle returns an empty chronicle for the statements that can be among the requested events.
func (o *Options) chronicle() *history.Chronicle {
	subjects := []string{history.AllNodes, record.SubjectNetwork, record.SubjectSurveillance("")}
	if len(o.Kinds) == 0 || slices.Contains(o.Kinds, Responsibility) { // this reads an entry for each meter
		subjects = append(subjects, record.SubjectResponsibility(""))
	}
	return history.NewChronicle(history.NoRecord, subjects...)
}

// administrative converts a statement to an event with its kind, subject, organisation and detail. ok is false if the
// statement does not change who may act. If the statement is a configuration, the caller must also pass the preceding
// one.
func administrative(payloadType string, payload []byte, view state.View,
	previous *recordv1.NetworkConfig) (e Event, ok bool, err error) {
	// Ignores modules, meters, canaries, retention, NationalTable, Correction, Doubt:
	// they do not change who may act in the network.
	switch payloadType {
	case record.TypeResponsibility:
		e, err = overseeing(Responsibility, &envelope.Envelope{PayloadType: payloadType, Payload: payload})
		return e, err == nil, err
	case record.TypeSurveillance:
		e, err = overseeing(Surveillance, &envelope.Envelope{PayloadType: payloadType, Payload: payload})
		return e, err == nil, err
	case record.TypeNodeRegistration:
		n := new(recordv1.NodeRegistration)
		if err := record.Decode(payload, record.MaxBytes, n); err != nil {
			return e, false, err
		}
		what := strings.ToLower(strings.TrimPrefix(n.GetRole().String(), "ROLE_")) + " of " + n.GetOrganisation()
		if n.GetHeader().GetSequence() > 1 {
			what += ", with another TLS key or registered again"
		}
		return Event{Kind: NodeRegistered, Organisation: n.GetOrganisation(), Subject: record.SubjectNode(n.GetNodeId()),
			Detail: what}, true, nil
	case record.TypeNodeRevocation:
		n := new(recordv1.NodeRevocation)
		if err := record.Decode(payload, record.MaxBytes, n); err != nil {
			return e, false, err
		}
		node, err := state.GetNode(view, n.GetNodeId())
		if err != nil {
			return e, false, err
		}
		return Event{Kind: NodeRevoked, Organisation: node.GetOrganisation(), Subject: record.SubjectNode(n.GetNodeId()),
			Detail: "of " + node.GetOrganisation() + ": " + n.GetReason()}, true, nil
	case record.TypeNetworkConfig:
		next := new(recordv1.NetworkConfig)
		if err := record.Decode(payload, record.MaxBytes, next); err != nil {
			return e, false, err
		}
		parts := []string{fmt.Sprintf("number %d", next.GetHeader().GetSequence())}
		before, after := state.Config{Message: previous}, state.Config{Message: next}
		for _, id := range state.NewRootKeys(previous, next) {
			if before.Organisation(id) == nil {
				parts = append(parts, id+" joined or returned")
			} else {
				parts = append(parts, "the root key of "+id+" is new")
			}
		}
		for _, o := range previous.GetOrganisations() {
			if after.Organisation(o.GetId()) == nil {
				parts = append(parts, o.GetId()+" left")
			}
		}
		for _, change := range []struct {
			of, in *recordv1.NetworkConfig
			said   string
		}{{next, previous, "may read every measurement"}, {previous, next, "is no longer an observer"}} {
			for _, o := range change.of.GetObservers() {
				same := func(other *recordv1.Observer) bool { return proto.Equal(o, other) }
				if !slices.ContainsFunc(change.in.GetObservers(), same) {
					parts = append(parts, fmt.Sprintf("%s (TLS key %x) %s", o.GetId(), o.GetTlsSpki()[:min(8, len(o.GetTlsSpki()))],
						change.said))
				}
			}
		}
		if kept := next.GetKeptNodes(); len(kept) > 0 {
			parts = append(parts, plural.Phrase(len(kept), "node was kept", "nodes were kept"))
		}
		return Event{Kind: Configuration, Subject: record.SubjectNetwork, Detail: strings.Join(parts, "; ")}, true, nil
	}
	return e, false, nil
}

// overseeing converts a statement on who may decide about meters, modules or tables to an event of the given kind.
func overseeing(kind string, statement *envelope.Envelope) (Event, error) {
	subject, err := state.SubjectOf(statement)
	if err != nil {
		return Event{}, err
	}
	detail, err := oversight.Say(statement)
	return Event{Kind: kind, Subject: subject, Detail: detail}, err
}
