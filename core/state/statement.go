package state

import (
	"bytes"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// statement is a decoded administrative record.
type statement struct {
	*link
	body   statementBody
	proofs [][]byte // came with a canary reveal; see ParseProven
}

// statementBody is one kind of statement. Errors are *reason.Error, or failures
// to read the state.
type statementBody interface {
	// authority returns the groups whose signatures are required. The config argument is nil before genesis. It is
	// called before the statement's content has been checked.
	authority(r *reader, config *Config) ([]signers, error)
	// check makes the checks that need no state. It validates keys, which is expensive, so it runs after the
	// signatures are verified.
	check(st *link) error
	// apply checks the statement against the state, and writes only if it accepts the statement.
	apply(b *Block, st *statement, ref *statev1.StatementRef) error
}

// bodyOf returns the rules for the content that readLink returned.
func bodyOf(content any) statementBody {
	// Default for MeterStatus, MeterParameters, MeterKeyRollover, MeterReverification, Correction: see meterBodyOf.
	switch m := content.(type) {
	case *approval.Approval:
		return algorithmApproval{m}
	case *recordv1.NetworkConfig:
		return networkConfig{m}
	case *recordv1.NodeRegistration:
		return nodeRegistration{m}
	case *recordv1.NodeRevocation:
		return nodeRevocation{m}
	case *recordv1.AlgorithmStatus:
		return algorithmStatus{m}
	case *recordv1.MeterRegistration:
		return meterRegistration{m}
	case *recordv1.NationalTable:
		return nationalTable{m}
	case *recordv1.CanaryCommitment:
		return canaryCommitment{m}
	case *recordv1.CanaryReveal:
		return canaryReveal{m}
	case *recordv1.EvidenceErasure:
		return evidenceErasure{m}
	case *recordv1.RawVectorExpiry:
		return rawVectorExpiry{m}
	case *recordv1.Doubt:
		return doubt{m}
	case *recordv1.Responsibility:
		return responsibility{m}
	case *recordv1.Surveillance:
		return surveillance{m}
	}
	body, _ := meterBodyOf(content).(statementBody) // every other statement changes a registered meter
	return body
}

// The type assertion in bodyOf succeeds for every statement that changes a registered meter.
//
// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, NationalTable, Doubt:
// bodyOf has cases for them.
var _ = []statementBody{meterStatus{}, meterParameters{}, meterKeyRollover{}, meterReverification{}, correction{}}

func parseStatement(e *envelope.Envelope) (*statement, error) {
	st, content, err := readLink(e)
	if err != nil {
		return nil, err
	}
	return &statement{link: st, body: bodyOf(content)}, nil
}

// CheckStatement makes the checks on an unsigned protobuf statement that need no state: the form of its header, its
// subject, its keys and its bounds. For a configuration it also checks the quorum arithmetic of rule C6. It panics
// if m is not a statement.
func CheckStatement(m proto.Message) error {
	st, err := unsigned(m)
	if err != nil {
		return err
	}
	return st.body.check(st.link)
}

// unsigned decodes a draft statement, which has no signatures.
func unsigned(m proto.Message) (*statement, error) {
	payload, err := wire.Encode(m)
	if err != nil {
		return nil, err
	}
	into, _ := record.NewMessage(record.TypeOf(m)).(headed) // TypeOf panics unless m is a statement
	st := &statement{link: new(link), body: bodyOf(into)}
	err = st.decode(payload, into)
	return st, err
}

// config returns the statement's configuration, or nil if it is another kind of statement.
func (st *statement) config() *recordv1.NetworkConfig {
	if c, ok := st.body.(networkConfig); ok {
		return c.NetworkConfig
	}
	return nil
}

// submitStatement accepts or refuses one administrative record (rule S4).
func (b *Block) submitStatement(it *item) (Outcome, error) {
	st := it.statement
	if err := b.judgeStatement(st, st.ref(b.nextIndex())); err != nil {
		return settle(err)
	}
	index := b.append(it.bytes, it.hash)
	b.admin = ChainAdmin(b.admin, it.bytes)
	return Outcome{Accepted: true, Index: index}, nil
}

func (b *Block) judgeStatement(st *statement, ref *statev1.StatementRef) error {
	if err := st.checkForm(b.recordVersion(st)); err != nil {
		return err
	}
	last, err := b.lastStatement(st.subject)
	if err != nil {
		return err
	}
	if last != nil && bytes.Equal(last.GetDigest(), st.digest[:]) {
		return &earlierError{reason.New(reason.Duplicate, "statement %s is already leaf %d", st.digest.Short(),
			last.GetIndex()), last.GetIndex()}
	}
	if b.config == nil && st.config() == nil {
		return reason.New(reason.WrongPlace, "a ledger begins with its network configuration, but this statement is %q",
			st.envelope.PayloadType)
	}
	if b.config != nil && st.network != b.config.NetworkID {
		return reason.New(reason.WrongNetwork, "statement is for network %s, but this network is %s", st.network.Short(),
			b.config.NetworkID.Short())
	}
	if next := last.GetSequence() + 1; st.sequence != next || !bytes.Equal(st.predecessor[:], orZero(last.GetDigest())) {
		return reason.New(reason.OutOfSequence, "got statement %d on %s after %s, but the next is %d after %s",
			st.sequence, st.subject, st.predecessor.Short(), next, shortOf(last.GetDigest()))
	}
	groups, err := st.signers(b.reader, b.config, st.envelope)
	if err != nil {
		return err
	}
	needed, err := b.authorise(st.envelope, groups)
	if err != nil {
		return err
	}
	if err := st.checkValues(b.recordVersion(st)); err != nil {
		return err
	}
	if err := st.body.check(st.link); err != nil {
		return err
	}
	if err := proven(st.envelope, groups, needed); err != nil {
		return err
	}
	return b.applyStatement(st, ref)
}

// applyStatement applies a statement whose signatures and form have been checked. It writes only if it accepts it.
func (b *Block) applyStatement(st *statement, ref *statev1.StatementRef) error {
	if !b.config.assignsBodies() {
		return st.body.apply(b, st, ref)
	}
	if err := b.checkHorizon(st); err != nil {
		return err
	}
	body, keys, err := b.newAssignments(st)
	if err != nil {
		return err
	}
	if err := st.body.apply(b, st, ref); err != nil {
		return err
	}
	for _, key := range keys {
		b.putMessage(key, &statev1.Assignment{NotifiedBody: body, Index: ref.GetIndex()})
	}
	return nil
}

// earlierError refuses a record that repeats an earlier leaf.
type earlierError struct {
	refusal *reason.Error
	index   uint64 // index of the earlier leaf
}

func (e *earlierError) Error() string { return e.refusal.Error() }

// Unwrap returns the underlying *reason.Error.
func (e *earlierError) Unwrap() error { return e.refusal }

func (e *earlierError) outcome() Outcome {
	o := refusal(e.refusal)
	o.Index = e.index
	return o
}

// checkKey checks a tagged key that a statement registers (rule B3).
func checkKey(what string, tagged []byte, kinds ...signature.Kind) error {
	key, err := signature.ParseKey(tagged)
	if err != nil {
		return reason.New(reason.Malformed, "%s: %v", what, err)
	}
	if !slices.Contains(kinds, key.Kind()) {
		return reason.New(reason.WeakKey, "%s is of kind %v, want one of %v", what, key.Kind(), kinds)
	}
	if err := signature.CheckKey(key); err != nil {
		return reason.New(reason.WeakKey, "%s: %v", what, err)
	}
	return nil
}

// takeKey checks that a key has no owner other than the given subject, because one key under two names would count
// twice. A key that has been used is never released.
func (r *reader) takeKey(stateKey, what, subject string) error {
	owner, err := r.raw(stateKey)
	if err != nil {
		return err
	}
	if owner != nil && string(owner) != subject {
		return reason.New(reason.KeyInUse, "%s is already used by %s", what, owner)
	}
	return nil
}

func signedByKey(tagged []byte) string {
	d := digest.Of(digest.PublicKey, tagged)
	return PrefixSignedBy + string(d[:])
}

func checkSPKI(spki []byte) error {
	if len(spki) != digest.Size {
		return reason.New(reason.Malformed, "tls_spki has %d bytes, want %d", len(spki), digest.Size)
	}
	return nil
}

// orZero returns the stored digest, or the zero digest if the argument is empty.
func orZero(stored []byte) []byte {
	if len(stored) == 0 {
		return digest.Zero[:]
	}
	return stored
}

func itoa(n int) string { return strconv.Itoa(n) }
