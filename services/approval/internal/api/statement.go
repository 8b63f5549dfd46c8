package api

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/internal/dsse"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// maxTrials limits how many pairs of a signature and a key one call may have verified, because any caller can send
// signatures without a known key ID. It allows envelope.MaxSignatures signatures under twice as many keys.
const maxTrials = 2 * envelope.MaxSignatures * envelope.MaxSignatures

// statement is a caller's envelope, in any form that DSSE allows.
type statement struct {
	*envelope.Envelope
	unrecognised *reason.Error                // why the signatures could not be converted to the ledger's form, or nil
	outcome      *approvalv1.StatementOutcome // nil outside a batch
}

// parse checks everything about an envelope that needs no key.
func parse(file []byte) (*statement, error) {
	if len(file) > envelope.MaxEncoded {
		return nil, reason.New(reason.Malformed, "%v: %d bytes, at most %d", envelope.ErrMalformed, len(file),
			envelope.MaxEncoded)
	}
	signed, err := dsse.Parse(file)
	if err == nil {
		err = withoutAuthority(signed).Check()
	}
	if err != nil {
		return nil, reason.New(reason.Malformed, "%v", err)
	}
	slices.SortStableFunc(signed.Signatures, func(a, b envelope.Signature) int {
		return cmp.Compare(a.KeyID, b.KeyID)
	})
	return &statement{Envelope: signed}, nil
}

// withoutAuthority returns a well-formed envelope with the payload of e, and a signature that belongs to no key.
func withoutAuthority(e *envelope.Envelope) *envelope.Envelope {
	void := envelope.Signature{KeyID: digest.Zero.String(), Sig: make([]byte, signature.Size)}
	return &envelope.Envelope{PayloadType: e.PayloadType, Payload: e.Payload, Signatures: []envelope.Signature{void}}
}

// leaf returns the canonical record to submit. Even if the signatures have no canonical form, the ledger gives the
// answer: the statement may be recorded already, or have another fault that hides its signers.
func (st *statement) leaf() ([]byte, error) {
	if st.Check() != nil {
		return record.FromEnvelope(withoutAuthority(st.Envelope))
	}
	return record.FromEnvelope(st.Envelope)
}

// convert converts the signatures of third-party tools to the ledger's form. It neither verifies nor fetches anything
// for a statement whose signatures are in that form and name keys that the configuration allows.
func (s *Server) convert(ctx context.Context, statements []*statement) error {
	err := s.convertUnknown(ctx, statements)
	if slices.ContainsFunc(statements, func(st *statement) bool { return st.Check() != nil }) {
		return err
	}
	return nil // the ledger can judge well-formed envelopes even if this service cannot read its state
}

// convertUnknown converts the statements that name unknown keys. It fails if it cannot read the ledger's state.
func (s *Server) convertUnknown(ctx context.Context, statements []*statement) error {
	snapshot, err := s.ledger.Snapshot()
	if err != nil {
		return err
	}

	var others []*statement
	var ranges []state.KeyRange
	for _, st := range statements {
		if !st.names(configuredKeys(snapshot, st.Envelope)) {
			others = append(others, st)
			ranges = append(ranges, meterKeys(st.PayloadType, st.Payload)...)
		}
	}
	if len(others) == 0 {
		return nil
	}
	if err := snapshot.Load(ctx, ranges...); err != nil {
		return err
	}

	trials := maxTrials
	for _, st := range others {
		if err := ctx.Err(); err != nil {
			return err
		}
		keys, err := allowedKeys(snapshot, st.Envelope)
		if err != nil {
			return err
		}
		if !st.names(keys) {
			st.recognise(keys, &trials)
		}
	}
	return nil
}

// names reports whether every signature is in the ledger's form and has the ID of one of the keys.
func (st *statement) names(keys []signature.Key) bool {
	if st.Check() != nil {
		return false
	}
	for _, s := range st.Signatures {
		i := slices.IndexFunc(keys, func(key signature.Key) bool { return key.ID() == s.KeyID })
		if i < 0 || keys[i].Kind() == signature.P256 && !hasLowS(s.Sig) {
			return false
		}
	}
	return true
}

// hasLowS reports whether a P-256 signature is the one of its two equivalent forms that the ledger accepts.
func hasLowS(sig []byte) bool {
	low, err := signature.FromDER(signature.ToDER(sig))
	return err == nil && bytes.Equal(low, sig)
}

// recognise converts all signatures or none, and subtracts its work from trials. An envelope that is well formed
// without the conversion stays valid input, because the ledger may know a newer key than this service.
func (st *statement) recognise(keys []signature.Key, trials *int) {
	converted, why := convertSignatures(st.Envelope, keys, trials)
	switch {
	case why == nil:
		st.Signatures = converted
		dsse.SortSignatures(st.Envelope)
	case st.Check() != nil, why.Reason == reason.TooLarge:
		st.unrecognised = why
	}
}

// convertSignatures returns the signatures of e in the ledger's form. It stops at the first that no key made.
func convertSignatures(e *envelope.Envelope, keys []signature.Key, trials *int) ([]envelope.Signature, *reason.Error) {
	message := e.PAE()
	var converted []envelope.Signature
	for _, s := range e.Signatures {
		if *trials -= len(keys); *trials < 0 {
			return nil, reason.New(reason.TooLarge, "finding this call's signers needs over %d verifications: "+
				"submit fewer statements at a time, or use the ledger's key IDs", maxTrials)
		}
		recognised, ok := dsse.Recognise(message, s.Sig, keys)
		if !ok {
			return nil, reason.New(reason.NotAuthorised,
				"the signature with key ID %.80q matches no key that may sign this statement", s.KeyID)
		}
		converted = append(converted, recognised)
	}
	return converted, nil
}

// configuredKeys returns the keys that may sign e, as far as the configuration and the payload name them.
func configuredKeys(snapshot *follower.Snapshot, e *envelope.Envelope) []signature.Key {
	parties, _ := state.Parties(snapshot.Config(), unsigned(e)) // the ledger reports what is wrong with a statement
	return keysOf(parties)
}

// allowedKeys is like configuredKeys, but adds the keys that only the ledger's state names.
func allowedKeys(snapshot *follower.Snapshot, e *envelope.Envelope) ([]signature.Key, error) {
	configured, _ := state.Parties(snapshot.Config(), unsigned(e))
	recorded, recordedErr := state.PartiesIn(snapshot, unsigned(e))
	substitutes, substitutesErr := state.Substitutes(snapshot, snapshot.Config(), e)
	for _, err := range []error{recordedErr, substitutesErr} {
		if why := reason.Of(err); err != nil && (why == "" || why == reason.NotReady) { // not a refusal by the rules
			return nil, err
		}
	}
	return keysOf(slices.Concat(recorded, configured, substitutes)), nil
}

func unsigned(e *envelope.Envelope) *envelope.Envelope {
	return &envelope.Envelope{PayloadType: e.PayloadType, Payload: e.Payload}
}

// keysOf returns the distinct keys of the parties.
func keysOf(parties []state.Party) (keys []signature.Key) {
	for _, party := range parties {
		for _, key := range party.Keys {
			if !slices.Contains(keys, key) {
				keys = append(keys, key)
			}
		}
	}
	return keys
}
