package state

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// MaxReason bounds the human-readable text of a statement, in bytes.
const MaxReason = 256

// link is a statement's identity and its position in the chain of its subject (rule S4).
type link struct {
	envelope    *envelope.Envelope
	digest      digest.Digest
	network     digest.Digest // zero only in a first configuration
	subject     string
	sequence    uint64
	predecessor digest.Digest // zero only in the first statement on a subject
}

// ref returns the reference that the state keeps for the statement, which is the leaf at index.
func (st *link) ref(index uint64) *statev1.StatementRef {
	return &statev1.StatementRef{Sequence: st.sequence, Digest: st.digest.Bytes(), Index: index}
}

// headed is a message with a statement header.
type headed interface {
	proto.Message
	GetHeader() *recordv1.StatementHeader
}

// readLink decodes a statement. The content is an *approval.Approval or a protobuf message.
func readLink(e *envelope.Envelope) (st *link, content any, err error) {
	if err := e.Check(); err != nil {
		return nil, nil, reason.New(reason.Malformed, "%v", err)
	}
	st = &link{envelope: e, digest: e.Digest()}
	if e.PayloadType == record.TypeApproval {
		a, err := approval.Parse(e.Payload)
		if err != nil {
			return nil, nil, err
		}
		st.network = a.NetworkID
		st.subject = a.Subject()
		st.sequence = a.Sequence
		st.predecessor = a.Predecessor
		return st, a, nil
	}
	m, ok := record.NewMessage(e.PayloadType).(headed)
	if !ok {
		return nil, nil, reason.New(reason.Malformed, "no statement has the type %q", e.PayloadType)
	}
	err = st.decode(e.Payload, m)
	return st, m, err
}

// decode decodes a protobuf statement into m, and reads its position from its header.
func (st *link) decode(payload []byte, m headed) error {
	if err := record.Decode(payload, record.MaxBytes, m); err != nil {
		return err
	}
	h := m.GetHeader()
	st.subject, st.sequence = h.GetSubject(), h.GetSequence()
	if st.sequence == 0 {
		return reason.New(reason.Malformed, "statement on %.80q has no sequence number; sequences begin at 1", st.subject)
	}
	if (st.sequence == 1) != (len(h.GetPredecessor()) == 0) {
		return reason.New(reason.Malformed, "statement %d on %.80q with a predecessor of %d bytes; every statement except "+
			"the first needs a predecessor",
			st.sequence, st.subject, len(h.GetPredecessor()))
	}
	var err error
	if st.sequence > 1 {
		if st.predecessor, err = record.Digest32("predecessor", h.GetPredecessor()); err != nil {
			return err
		}
	}
	if _, isConfig := m.(*recordv1.NetworkConfig); isConfig && st.sequence == 1 {
		if len(h.GetNetworkId()) != 0 {
			return reason.New(reason.Malformed, "a genesis configuration founds its network and cannot name it")
		}
		return nil
	}
	st.network, err = record.Digest32("network_id", h.GetNetworkId())
	return err
}

// wantSubject checks that the statement's header has the given subject.
func (st *link) wantSubject(subject string) error {
	if st.subject != subject {
		return reason.New(reason.Malformed, "statement has the subject %.80q, but its content is about %q",
			st.subject, subject)
	}
	return nil
}

// follows checks that the statement is the next in its subject's chain (rule S4).
func (st *link) follows(last *statev1.StatementRef) error {
	predecessor := digest.Zero
	if last != nil {
		predecessor = digest.Digest(last.GetDigest())
	}
	if want := last.GetSequence() + 1; st.sequence != want || st.predecessor != predecessor {
		return reason.New(reason.OutOfSequence, "got statement %d on %s after %s, but the next is %d after %s",
			st.sequence, st.subject, st.predecessor.Short(), want, predecessor.Short())
	}
	return nil
}

func checkText(what, text string, limit int) error {
	if len(text) > limit {
		return reason.New(reason.TooLarge, "%s has %d bytes, the limit is %d", what, len(text), limit)
	}
	return nil
}

// SubjectOf returns the subject of a statement. The error is a *reason.Error if e is not a statement.
func SubjectOf(e *envelope.Envelope) (string, error) {
	st, _, err := readLink(asDraft(e))
	if err != nil {
		if e.PayloadType == record.TypeNetworkConfig {
			err = cmp.Or(CheckNamedVersion(e.Payload), err)
		}
		return "", err
	}
	return st.subject, nil
}

// asDraft replaces the signatures with a dummy, because an envelope without signatures is malformed. Parsing does not
// verify it.
func asDraft(e *envelope.Envelope) *envelope.Envelope {
	dummy := envelope.Signature{KeyID: digest.Zero.String(), Sig: make([]byte, signature.Size)}
	return &envelope.Envelope{PayloadType: e.PayloadType, Payload: e.Payload, Signatures: []envelope.Signature{dummy}}
}

// ChainAdmin extends the running digest of administrative records (rule S6) by one statement leaf. The running digest
// starts as the zero digest.
func ChainAdmin(running digest.Digest, leaf []byte) digest.Digest {
	added := record.Digest(leaf)
	return digest.Of(digest.AdminChain, running[:], added[:])
}

// NextStatement returns the sequence number and predecessor that the next statement on a subject must carry (rule
// S4). They are 1 and the zero digest if the subject has no statement yet. The error is a *reason.Error if the
// string is not a subject.
func NextStatement(view View, subject string) (sequence uint64, predecessor digest.Digest, err error) {
	last, err := LastStatement(view, subject)
	if err != nil || last == nil {
		return 1, digest.Zero, err
	}
	predecessor, err = digest.FromBytes(last.GetDigest())
	if err != nil {
		return 0, digest.Zero, corrupt("newest statement on %s: %w", subject, err)
	}
	return last.GetSequence() + 1, predecessor, nil
}

// LastStatement returns the newest statement on a subject, or nil if there is none. The error is a *reason.Error if
// the string is not a subject.
func LastStatement(view View, subject string) (*statev1.StatementRef, error) {
	key, value, err := chainOf(subject)
	if err != nil {
		return nil, err
	}
	if _, err := load(view, key, value); err != nil {
		return nil, err
	}
	return newestIn(value, subject), nil
}

// chained is a state value that records the newest statement on its subject.
type chained interface {
	proto.Message
	GetLast() *statev1.StatementRef
}

// newestIn returns the newest statement on a subject, given the state value that chainOf names.
func newestIn(value chained, subject string) *statev1.StatementRef {
	if meter, ok := value.(*statev1.Meter); ok && strings.HasPrefix(subject, record.SubjectCorrection("")) {
		return meter.GetLastCorrection()
	}
	return value.GetLast()
}

// chainOf returns the key of the state value that records the newest statement on a subject, and an empty value of
// that type.
func chainOf(subject string) (key string, empty chained, err error) {
	kind, id, _ := strings.Cut(subject, "/")
	switch {
	case subject == record.SubjectNetwork:
		return KeyConfig, new(statev1.Config), nil
	case subject == record.SubjectRawVectors:
		return KeyExpiry, new(statev1.RawExpiry), nil
	case kind == "node" && record.CheckID(id) == nil:
		return NodeKey(id), new(statev1.Node), nil
	case (kind == "meter" || kind == "correction") && record.CheckID(id) == nil:
		return MeterKey(id), new(statev1.Meter), nil
	case kind == "table" && record.CheckID(id) == nil:
		return TableKey(id), new(statev1.Table), nil
	case kind == "canary" && record.CheckID(id) == nil:
		return CanaryKey(id), new(statev1.Canary), nil
	case kind == "doubt" && checkAbout(id) == nil:
		return DoubtKey(id), new(statev1.Doubts), nil
	case kind == "responsibility" && assignable(id):
		return PrefixAssignment + id, new(statev1.Assignment), nil
	case kind == "surveillance" && record.CheckID(id) == nil:
		return PrefixAssignment + subject, new(statev1.Assignment), nil
	case kind == "algorithm":
		if module, err := digest.Parse(id); err == nil {
			return AlgorithmKey(module), new(statev1.Algorithm), nil
		}
	case kind == "evidence":
		if piece, err := digest.Parse(id); err == nil {
			return EvidenceKey(piece), new(statev1.ErasedEvidence), nil
		}
	}
	return "", nil, reason.New(reason.Malformed, "%.80q is not network, raw-vectors, node/ID, algorithm/HEX, meter/ID, "+
		"table/ID, evidence/HEX, canary/ID, correction/ID, doubt/SUBJECT, responsibility/SUBJECT or surveillance/ID",
		subject)
}

// checkAbout checks that its argument is the subject of a meter, a module or a statement.
func checkAbout(about string) error {
	kind, id, _ := strings.Cut(about, "/")
	switch kind {
	case "meter":
		return record.CheckID(id)
	case "algorithm", "statement":
		if _, err := digest.Parse(id); err == nil {
			return nil
		}
	}
	return reason.New(reason.Malformed, "%.80q is not meter/ID, algorithm/HEX or statement/HEX", about)
}

// assignable reports whether a Responsibility statement can be about its argument.
func assignable(about string) bool {
	kind, id, _ := strings.Cut(about, "/")
	if kind == "table" || kind == "body" {
		return record.CheckID(id) == nil
	}
	return about == record.SubjectUnassigned || kind != "statement" && checkAbout(about) == nil
}
