package record

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// The media types of administrative statements. Each identifies the message type of the payload.
const (
	TypeNetworkConfig     = "application/vnd.lacre.network-config.v1+protobuf"
	TypeNodeRegistration  = "application/vnd.lacre.node-registration.v1+protobuf"
	TypeNodeRevocation    = "application/vnd.lacre.node-revocation.v1+protobuf"
	TypeApproval          = "application/vnd.in-toto+json" // package approval
	TypeAlgorithmStatus   = "application/vnd.lacre.algorithm-status.v1+protobuf"
	TypeMeterRegistration = "application/vnd.lacre.meter-registration.v1+protobuf"
	TypeMeterStatus       = "application/vnd.lacre.meter-status.v1+protobuf"
	TypeMeterParameters   = "application/vnd.lacre.meter-parameters.v1+protobuf"
	TypeMeterKeyRollover  = "application/vnd.lacre.meter-key-rollover.v1+protobuf"
	TypeNationalTable     = "application/vnd.lacre.national-table.v1+protobuf"
	TypeCanaryCommitment  = "application/vnd.lacre.canary-commitment.v1+protobuf"
	TypeCanaryReveal      = "application/vnd.lacre.canary-reveal.v1+protobuf"
	TypeEvidenceErasure   = "application/vnd.lacre.evidence-erasure.v1+protobuf"
	TypeRawVectorExpiry   = "application/vnd.lacre.raw-vector-expiry.v1+protobuf"
	TypeCorrection        = "application/vnd.lacre.correction.v1+protobuf"
	TypeDoubt             = "application/vnd.lacre.doubt.v1+protobuf"
	// TypeMeterReverification was introduced in record version 5.
	TypeMeterReverification = "application/vnd.lacre.meter-reverification.v1+protobuf"
	// TypeResponsibility and TypeSurveillance were introduced in record version 6.
	TypeResponsibility = "application/vnd.lacre.responsibility.v1+protobuf"
	TypeSurveillance   = "application/vnd.lacre.surveillance.v1+protobuf"
	// TypeRecoveryLock is the signed declaration of a surviving replica (rule C8). It is embedded in a recovery and
	// is never a separate record.
	TypeRecoveryLock = "application/vnd.lacre.recovery-lock.v1+protobuf"
)

// SubjectNetwork is the subject of statements on the network (rule S4).
const SubjectNetwork = "network"

// SubjectRawVectors is the subject of decisions to expire raw vectors.
const SubjectRawVectors = "raw-vectors"

// SubjectNode returns the subject of statements on a node.
func SubjectNode(id string) string { return "node/" + id }

// SubjectAlgorithm returns the subject of statements on a module.
func SubjectAlgorithm(module digest.Digest) string { return "algorithm/" + module.String() }

// SubjectMeter returns the subject of statements on a meter.
func SubjectMeter(id string) string { return "meter/" + id }

// SubjectTable returns the subject of statements on a national table.
func SubjectTable(id string) string { return "table/" + id }

// SubjectCanary returns the subject of statements on a notified body's canary test.
func SubjectCanary(id string) string { return "canary/" + id }

// SubjectEvidence returns the subject of statements and events on a piece of evidence.
func SubjectEvidence(piece digest.Digest) string { return "evidence/" + piece.String() }

// SubjectCorrection returns the subject of corrections of statements on a meter.
func SubjectCorrection(meter string) string { return "correction/" + meter }

// SubjectDoubt returns the subject of doubts about a meter, a module or a statement. The argument is the subject of
// the thing in doubt.
func SubjectDoubt(about string) string { return "doubt/" + about }

// SubjectStatement returns the subject by which a doubt refers to a statement.
func SubjectStatement(statement digest.Digest) string { return "statement/" + statement.String() }

// SubjectResponsibility returns the subject of statements on who is responsible for a meter, a module or a table. The
// argument is the subject of that thing, a result of SubjectBody, or SubjectUnassigned.
func SubjectResponsibility(about string) string { return "responsibility/" + about }

// SubjectBody returns the subject by which a transfer refers to everything that a notified body is responsible for.
func SubjectBody(id string) string { return "body/" + id }

// SubjectUnassigned is the subject by which a transfer refers to everything that has no responsible body.
const SubjectUnassigned = "unassigned"

// SubjectSurveillance returns the subject of statements on a market surveillance authority.
func SubjectSurveillance(id string) string { return "surveillance/" + id }

// StatementDigest returns a statement's identity, which is the digest of its PAE (DSSE pre-authentication
// encoding). It does not cover the signatures.
func StatementDigest(payloadType string, payload []byte) digest.Digest {
	e := envelope.Envelope{PayloadType: payloadType, Payload: payload}
	return e.Digest()
}

// ToEnvelope returns the DSSE envelope of a statement leaf.
func ToEnvelope(m *recordv1.Envelope) *envelope.Envelope {
	e := &envelope.Envelope{PayloadType: m.GetPayloadType(), Payload: m.GetPayload()}
	for _, s := range m.GetSignatures() {
		e.Signatures = append(e.Signatures, envelope.Signature{KeyID: s.GetKeyId(), Sig: s.GetSignature()})
	}
	return e
}

// messages maps the payload type of each protobuf statement to a constructor.
//
// Ignores Approval: it is JSON.
var messages = map[string]func() proto.Message{
	TypeNetworkConfig:     func() proto.Message { return new(recordv1.NetworkConfig) },
	TypeNodeRegistration:  func() proto.Message { return new(recordv1.NodeRegistration) },
	TypeNodeRevocation:    func() proto.Message { return new(recordv1.NodeRevocation) },
	TypeAlgorithmStatus:   func() proto.Message { return new(recordv1.AlgorithmStatus) },
	TypeMeterRegistration: func() proto.Message { return new(recordv1.MeterRegistration) },
	TypeMeterStatus:       func() proto.Message { return new(recordv1.MeterStatus) },
	TypeMeterParameters:   func() proto.Message { return new(recordv1.MeterParameters) },
	TypeMeterKeyRollover:  func() proto.Message { return new(recordv1.MeterKeyRollover) },
	TypeNationalTable:     func() proto.Message { return new(recordv1.NationalTable) },
	TypeCanaryCommitment:  func() proto.Message { return new(recordv1.CanaryCommitment) },
	TypeCanaryReveal:      func() proto.Message { return new(recordv1.CanaryReveal) },
	TypeEvidenceErasure:   func() proto.Message { return new(recordv1.EvidenceErasure) },
	TypeRawVectorExpiry:   func() proto.Message { return new(recordv1.RawVectorExpiry) },
	TypeCorrection:        func() proto.Message { return new(recordv1.Correction) },
	TypeDoubt:             func() proto.Message { return new(recordv1.Doubt) },

	TypeMeterReverification: func() proto.Message { return new(recordv1.MeterReverification) },
	TypeResponsibility:      func() proto.Message { return new(recordv1.Responsibility) },
	TypeSurveillance:        func() proto.Message { return new(recordv1.Surveillance) },
}

// types maps the full name of a message to its payload type.
var types = func() map[protoreflect.FullName]string {
	m := make(map[protoreflect.FullName]string, len(messages))
	for payloadType, empty := range messages {
		m[empty().ProtoReflect().Descriptor().FullName()] = payloadType
	}
	return m
}()

// MessageTypes returns the payload types of all protobuf statements, in ascending order. The only other statement
// is the approval, which is JSON.
func MessageTypes() []string { return slices.Sorted(maps.Keys(messages)) }

// NewMessage returns an empty message for a payload type, or nil if no protobuf statement has that type.
func NewMessage(payloadType string) proto.Message {
	if empty, ok := messages[payloadType]; ok {
		return empty()
	}
	return nil
}

// TypeOf returns the payload type of a protobuf statement. It panics if m is not a statement.
func TypeOf(m proto.Message) string {
	name := m.ProtoReflect().Descriptor().FullName()
	if payloadType, ok := types[name]; ok {
		return payloadType
	}
	panic("record: " + string(name) + " is not a statement")
}
