package receipt

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/internal/proven"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Contents holds the decoded parts of a bundle. A part is nil unless the step that checks it was verified.
type Contents struct {
	Receipt      *Receipt
	Config       *recordv1.NetworkConfig
	Registration *recordv1.MeterRegistration
	Parameters   *claim.Parameters // parameters in force at the capture time
	History      *MeterHistory
	Lives        *Lives // histories of the meter and the module; set if the history was verified
	// KnownBlock is the header of the newest block that the meter knew at the capture.
	KnownBlock *recordv1.BlockHeader
	LastBlock  *recordv1.BlockHeader // of the checkpoint's last block
	Approval   *approval.Approval
	Endorsers  []*recordv1.NodeRegistration // in the order of the endorsements
	RawVector  []byte
	Module     []byte
	Table      *recordv1.NationalTable // in force at the capture; also nil if no table applies

	// Register is the part of the register that the register proof shows, or nil without a usable proof.
	Register *state.Register
	// RegisterError describes a problem that the register proof revealed. If Register is set, it names the statements
	// that are missing from the bundle. If Register is nil, it explains why the proof is unusable. It is nil if the
	// proof shows that the bundle is complete, or if the proof was not examined.
	RegisterError error

	everTabled bool // some version of the meter's parameters names a national table
}

// open verifies an item's inclusion in the checkpoint's tree and returns its record.
func open(p *recordv1.ProvenRecord, what string, c tlog.Checkpoint) (*recordv1.Record, error) {
	if p == nil {
		return nil, lack("the bundle has no %s", what)
	}
	return proven.Open(p, what, c)
}

// openEnvelope is like open for an administrative statement.
func openEnvelope(p *recordv1.ProvenRecord, what string, c tlog.Checkpoint) (*envelope.Envelope, error) {
	r, err := open(p, what, c)
	if err != nil {
		return nil, err
	}
	if r.GetStatement() == nil {
		return nil, fmt.Errorf("%s: record %d is a %T, not a statement", what, p.GetIndex(), r.GetBody())
	}
	return record.ToEnvelope(r.GetStatement()), nil
}

// openStatement is like openEnvelope for a statement of one payload type.
func openStatement(p *recordv1.ProvenRecord, what, payloadType string, c tlog.Checkpoint) (*envelope.Envelope, error) {
	e, err := openEnvelope(p, what, c)
	if err != nil {
		return nil, err
	}
	if e.PayloadType != payloadType {
		return nil, fmt.Errorf("%s: record %d is of type %q, want %q", what, p.GetIndex(), e.PayloadType, payloadType)
	}
	return e, nil
}

// openMessage is like openStatement for a protobuf statement, decoded into m.
func openMessage(p *recordv1.ProvenRecord, what string, m proto.Message,
	c tlog.Checkpoint) (*envelope.Envelope, error) {
	e, err := openStatement(p, what, record.TypeOf(m), c)
	if err != nil {
		return nil, err
	}
	if err := wire.Decode(e.Payload, m); err != nil {
		if later := state.CheckNamedVersion(e.Payload); e.PayloadType == record.TypeNetworkConfig && later != nil {
			return nil, lack("%s: %v", what, later)
		}
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return e, nil
}

// checkHeader checks that a statement has the expected network and subject.
func checkHeader(h *recordv1.StatementHeader, network digest.Digest, subject string) error {
	if got := h.GetSubject(); got != subject {
		return fmt.Errorf("statement on %q, want %q", got, subject)
	}
	if got, err := digest.FromBytes(h.GetNetworkId()); err != nil || got != network {
		return fmt.Errorf("the statement is for network %x, but the measurement is for %s", h.GetNetworkId(), network)
	}
	return nil
}

// sameDigest checks an item's digest against the one that the certified leaf names.
func sameDigest(what string, got, want digest.Digest) error {
	if got != want {
		return fmt.Errorf("%s has digest %s, the measurement names %s", what, got, want)
	}
	return nil
}
