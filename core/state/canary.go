package state

import (
	"bytes"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// A canary tests the endorsers with raw vectors whose results are known only to a notified body. The vectors come
// from a meter that looks like any other. The body commits to the results before the first sample, so it cannot
// adjust them afterwards. Later it opens the commitment, and the transition checks the body's verdicts against the
// ledger.

// canaryCommitment starts a canary test.
type canaryCommitment struct{ *recordv1.CanaryCommitment }

func (c canaryCommitment) check(st *link) error {
	if err := record.CheckID(c.GetCanaryId()); err != nil {
		return err
	}
	if err := st.wantSubject(record.SubjectCanary(c.GetCanaryId())); err != nil {
		return err
	}
	if st.sequence != 1 {
		return reason.New(reason.InvalidStatement,
			"the commitment to canary %s is statement %d; it must be the first statement and cannot change", c.GetCanaryId(),
			st.sequence)
	}
	_, err := record.Digest32("commitment", c.GetCommitment())
	return err
}

func (c canaryCommitment) authority(_ *reader, config *Config) ([]signers, error) {
	return bodySigns(config, c.GetNotifiedBody())
}

func (c canaryCommitment) apply(b *Block, _ *statement, ref *statev1.StatementRef) error {
	b.putMessage(CanaryKey(c.GetCanaryId()), &statev1.Canary{
		Last: ref, NotifiedBody: c.GetNotifiedBody(), Commitment: c.GetCommitment(), CommitmentIndex: ref.GetIndex(),
	})
	return nil
}

// canaryReveal opens a commitment.
type canaryReveal struct{ *recordv1.CanaryReveal }

func (c canaryReveal) check(st *link) error {
	if err := record.CheckID(c.GetCanaryId()); err != nil {
		return err
	}
	if err := st.wantSubject(record.SubjectCanary(c.GetCanaryId())); err != nil {
		return err
	}
	if st.sequence != 2 {
		return reason.New(reason.InvalidStatement,
			"the reveal of canary %s is statement %d; it must be the second statement and cannot be repeated", c.GetCanaryId(),
			st.sequence)
	}
	e, err := ParseCanaryExpectation(c.GetExpectation())
	if err != nil {
		return err
	}
	if len(c.GetVerdicts()) != len(e.GetVectors()) {
		return reason.New(reason.InvalidStatement, "%d verdicts on %d vectors", len(c.GetVerdicts()), len(e.GetVectors()))
	}
	return nil
}

// authority requires the notified body that the statement names, so that the configuration alone determines the
// signers. The apply method checks that the same body made the commitment.
func (c canaryReveal) authority(_ *reader, config *Config) ([]signers, error) {
	return bodySigns(config, c.GetNotifiedBody())
}

func (c canaryReveal) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	old, err := message[statev1.Canary](b.reader, CanaryKey(c.GetCanaryId()))
	if err != nil {
		return err
	}
	if c.GetNotifiedBody() != old.GetNotifiedBody() {
		return reason.New(reason.NotAuthorised, "notified body %.80q cannot reveal canary %s, to which %s committed",
			c.GetNotifiedBody(), c.GetCanaryId(), old.GetNotifiedBody())
	}
	if got := CanaryCommitment(c.GetExpectation()); !bytes.Equal(got[:], old.GetCommitment()) {
		return reason.New(reason.DigestMismatch, "the expectation has the digest %s, canary %s committed to %s", got.Short(),
			c.GetCanaryId(), shortOf(old.GetCommitment()))
	}
	e, err := ParseCanaryExpectation(c.GetExpectation())
	if err != nil {
		return err
	}
	if err := c.checkMeters(b, e); err != nil {
		return err
	}
	if !b.administrative { // a follower cannot see the results; replicas and auditors checked them
		r := &revealing{vectors: e.GetVectors(), verdicts: c.GetVerdicts(), committed: old.GetCommitmentIndex()}
		if err := b.checkVerdicts(r, st.proofs); err != nil {
			return err
		}
	}
	b.putMessage(CanaryKey(c.GetCanaryId()), &statev1.Canary{
		Last: ref, NotifiedBody: old.GetNotifiedBody(), Commitment: old.GetCommitment(),
		CommitmentIndex: old.GetCommitmentIndex(),
	})
	return nil
}

// checkMeters refuses to declare the signals of another body's meter a test, which would void their values (rule S13).
// A meter that is not registered could become another body's.
func (c canaryReveal) checkMeters(b *Block, e *recordv1.CanaryExpectation) error {
	if !b.config.assignsBodies() {
		return nil
	}
	for _, v := range e.GetVectors() {
		subject := record.SubjectMeter(v.GetMeterId())
		err := b.mayDecide(b.config, c.GetNotifiedBody(), subject)
		if err == nil && soleBody(b.config.Message) == "" {
			err = b.exists(subject)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// judgeCanary compares a vector with the ledger. A measurement recorded before the commitment proves nothing, so the
// statement is refused in that case.
func (h *history) judgeCanary(v *recordv1.CanaryVector, committed uint64) (recordv1.CanaryVerdict, error) {
	index, ok, err := h.indexOf(v.GetMeterId(), v.GetCounter())
	if err != nil {
		return 0, err
	}
	if !ok {
		return recordv1.CanaryVerdict_CANARY_VERDICT_MISSING, nil
	}
	if index <= committed {
		return 0, reason.New(reason.InvalidStatement, "counter %d of meter %s is leaf %d, before the commitment in leaf %d",
			v.GetCounter(), v.GetMeterId(), index, committed)
	}
	m, s, err := h.measurementAt(v.GetMeterId(), v.GetCounter(), index)
	if err != nil {
		return 0, err
	}
	c, err := claim.Parse(m.GetClaim())
	if err != nil {
		return 0, corrupt("leaf %d: %w", index, err)
	}
	if !bytes.Equal(s.RawDigest[:], v.GetRawDigest()) || !bytes.Equal(c.Result, v.GetResult()) {
		return recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH, nil
	}
	return recordv1.CanaryVerdict_CANARY_VERDICT_MATCH, nil
}

// CanaryCommitment returns the digest by which a notified body commits to the exact bytes of a CanaryExpectation.
func CanaryCommitment(expectation []byte) digest.Digest { return digest.Of(digest.Canary, expectation) }
