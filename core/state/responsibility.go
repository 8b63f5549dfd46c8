package state

import (
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// responsibility is a body's claim to a subject, or a transfer by the organisations (rule S13). It is not in the chain
// of the meter or module, where released verifiers would call it forged.
type responsibility struct{ *recordv1.Responsibility }

func (responsibility) since() uint32 { return ResponsibleSince }

// isClaim reports whether t is a claim, which comes with the subject's first statement, rather than a transfer.
func (t responsibility) isClaim() bool { return t.GetFirst() != nil }

func (t responsibility) check(st *link) error {
	if !assignable(t.GetAbout()) {
		return reason.New(reason.Malformed, "%.80q is not meter/ID, algorithm/HEX, table/ID, body/ID or unassigned",
			t.GetAbout())
	}
	if err := st.wantSubject(record.SubjectResponsibility(t.GetAbout())); err != nil {
		return err
	}
	if err := record.CheckID(t.GetNotifiedBody()); err != nil {
		return err
	}
	switch {
	case t.GetAbout() == record.SubjectBody(t.GetNotifiedBody()):
		return invalid("the subjects of notified body %s cannot be transferred to itself", t.GetNotifiedBody())
	case t.isClaim():
		if _, err := t.firstStatement(); err != nil {
			return err
		}
	case t.GetHeight() != 0:
		return reason.New(reason.Malformed, "the statement has a height but no proof")
	}
	return checkText("reason", t.GetReason(), MaxReason)
}

// firstStatement returns the statement on which a claim is based.
func (t responsibility) firstStatement() (*statement, error) {
	r, err := record.Parse(t.GetFirst().GetRecord())
	if err != nil {
		return nil, err
	}
	st, err := parseStatement(record.ToEnvelope(r.GetStatement()))
	if err != nil {
		return nil, err
	}
	if st.subject != t.GetAbout() || st.sequence != 1 {
		return nil, invalid("a claim needs the first statement on %s, but has statement %d on %.80q",
			t.GetAbout(), st.sequence, st.subject)
	}
	return st, nil
}

func (t responsibility) authority(_ *reader, config *Config) ([]signers, error) {
	if t.isClaim() {
		return bodySigns(config, t.GetNotifiedBody())
	}
	return []signers{majority(config.Message)}, nil
}

func (t responsibility) apply(b *Block, _ *statement, ref *statev1.StatementRef) error {
	about := t.GetAbout()
	to := t.GetNotifiedBody()
	if b.config.NotifiedBody(to) == nil {
		return invalid("%s is not a notified body of the network; add it to the configuration first", to)
	}
	if err := b.exists(about); err != nil { // accepts any table, which can be assigned before it exists
		return err
	}
	from, isBody := strings.CutPrefix(about, record.SubjectBody(""))
	var err error
	switch {
	case t.isClaim():
		err = t.checkClaim(b)
	case isBody:
		err = b.handOver(from, to, ref)
	case about == record.SubjectUnassigned:
		err = b.handOver("", to, ref)
	}
	if err != nil {
		return err
	}
	// A handover gets an Assignment too, because the next statement on the same subject links to Last.
	b.putMessage(PrefixAssignment+about, &statev1.Assignment{Last: ref, NotifiedBody: to, Index: ref.GetIndex()})
	return nil
}

// checkClaim checks that the subject has no responsible body, and that its first statement entitles the claiming body.
// It needs that statement with an inclusion proof, because the digest in the state omits the signatures.
func (t responsibility) checkClaim(b *Block) error {
	current, err := b.responsible(b.config, t.GetAbout())
	if err != nil {
		return err
	}
	if current != "" {
		return reason.New(reason.NotAuthorised,
			"notified body %s is already responsible for %s; only the organisations can change that",
			current, t.GetAbout())
	}
	if err := b.proveLeaf(t.GetFirst(), t.GetHeight()); err != nil {
		return err
	}
	first, err := t.firstStatement()
	if err != nil {
		return err
	}
	entitled, err := b.claimant(b.config, first)
	if err != nil {
		return err
	}
	if entitled == "" {
		return reason.New(reason.NotAuthorised,
			"the keys that signed the first statement on %s are not known to be one body's; "+
				"the organisations must assign it (lacre responsibility transfer)", t.GetAbout())
	}
	if entitled != t.GetNotifiedBody() {
		return reason.New(reason.NotAuthorised,
			"the first statement on %s entitles notified body %s to claim it, not %s",
			t.GetAbout(), entitled, t.GetNotifiedBody())
	}
	return nil
}

// Claimant returns the notified body that may claim a subject without a responsible body, given the subject's first
// statement as recorded. That is the statement's signer, or the body to which all of the signer's subjects were
// transferred. The result is empty if the signing keys are not known to belong to one body.
func Claimant(view View, config *Config, first *envelope.Envelope) (string, error) {
	st, err := parseStatement(first)
	if err != nil {
		return "", err
	}
	return newReader(view).claimant(config, st)
}

func (r *reader) claimant(config *Config, first *statement) (string, error) {
	oversight, err := r.oversight(config)
	if err != nil {
		return "", err
	}
	if a, ok := first.body.(algorithmApproval); ok {
		return successorOf(oversight, a.NotifiedBody, 0), nil
	}
	var author string
	for _, s := range first.envelope.Signatures {
		owner, err := r.keyOwner(config, s.KeyID)
		if err != nil {
			return "", err
		}
		severalBodies := author != "" && owner != author
		if owner == "" || severalBodies {
			return "", nil
		}
		author = owner
	}
	return successorOf(oversight, author, 0), nil
}

// keyOwner returns the notified body that has or had a key, or "" if that is unknown.
func (r *reader) keyOwner(config *Config, keyID string) (string, error) {
	for _, n := range config.Message.GetNotifiedBodies() {
		if slices.ContainsFunc(bodyKeys(n).keys, func(key signature.Key) bool { return key.ID() == keyID }) {
			return n.GetId(), nil
		}
	}
	owner, err := r.raw(PrefixBodyKey + keyID)
	return string(owner), err
}
