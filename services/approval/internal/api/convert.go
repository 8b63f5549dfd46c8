package api

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/formats/dsse"
	"github.com/lacre-metrology/lacre/platform/follower"
)

const (
	// maxTrials limits the verifications of one call, because any caller can send signatures without a known key ID.
	// A verification hashes the payload, so it counts once more for every bytesPerTrial of the payload.
	maxTrials     = 8192
	bytesPerTrial = 8 << 10
	// proofWait limits how long a call waits for keys of the register, because its other statements wait too.
	proofWait = 3 * time.Second
)

// convert converts the signatures of third-party tools to the ledger's form. It never fails a call: the ledger judges
// each statement, whether or not it was converted.
func (s *Server) convert(ctx context.Context, statements []*statement) {
	snapshot, err := s.ledger.Snapshot()
	if err != nil {
		postpone(statements, err)
		return
	}

	// The configuration and the payload name the signers of most statements, which therefore need no proof.
	search := signerSearch{trials: maxTrials}
	var rest []*statement
	for _, st := range statements {
		parties, _ := state.Parties(snapshot.Config(), st.unsigned()) // the ledger reports a faulty statement
		search.convert(st, keysOf(parties))
		if st.unconverted != nil && !st.namesBody(snapshot.Config()) {
			rest = append(rest, st)
		}
	}
	search.convertWithState(ctx, snapshot, rest)
}

// postpone notes that the statements may be valid although they could not be converted now.
func postpone(statements []*statement, err error) {
	for _, st := range statements {
		st.unconverted = reason.New(reason.NotReady, "cannot look up the signers now: %v", err)
	}
}

// namesBody reports whether the envelope is well formed and has the key ID of a notified body. Its signers then use
// the ledger's key IDs, so a rollover from the commands needs no proof of the meter's old key.
func (st *statement) namesBody(config *state.Config) bool {
	for _, body := range config.Message.GetNotifiedBodies() {
		for _, tagged := range body.GetKeys() {
			if key, err := signature.ParseKey(tagged); err == nil && st.names(key) {
				return st.Check() == nil
			}
		}
	}
	return false
}

// names reports whether a signature has the ID of the key.
func (st *statement) names(key signature.Key) bool {
	id := key.ID()
	return slices.ContainsFunc(st.Signatures, func(s envelope.Signature) bool { return s.KeyID == id })
}

func (st *statement) unsigned() *envelope.Envelope {
	return &envelope.Envelope{PayloadType: st.PayloadType, Payload: st.Payload}
}

// signerSearch finds the keys that made the signatures of one call.
type signerSearch struct {
	trials int           // how many of maxTrials are left
	last   signature.Key // the newest signer found; it is tried first, because a batch usually has one signer
}

// convertWithState converts statements whose signers only the ledger's state names.
func (s *signerSearch) convertWithState(ctx context.Context, snapshot *follower.Snapshot, statements []*statement) {
	ctx, cancel := context.WithTimeout(ctx, proofWait)
	defer cancel()
	var ranges []state.KeyRange
	for _, st := range statements {
		ranges = append(ranges, meterKeys(st.PayloadType, st.Payload)...)
	}
	if err := snapshot.Load(ctx, ranges...); err != nil {
		postpone(statements, err)
		return
	}

	for i, st := range statements {
		keys, err := recordedKeys(snapshot, st)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			postpone(statements[i:], err)
			return
		}
		s.convert(st, keys)
	}
}

// recordedKeys returns the keys that may sign a statement according to the ledger's state. It fails only if it cannot
// read that state.
func recordedKeys(snapshot *follower.Snapshot, st *statement) ([]signature.Key, error) {
	parties, partiesErr := state.PartiesIn(snapshot, st.unsigned())
	substitutes, substitutesErr := state.Substitutes(snapshot, snapshot.Config(), st.unsigned())
	for _, err := range []error{partiesErr, substitutesErr} {
		if why := reason.Of(err); err != nil && (why == "" || why == reason.NotReady) { // not a refusal by the rules
			return nil, err
		}
	}
	return keysOf(slices.Concat(parties, substitutes)), nil
}

func keysOf(parties []state.Party) (keys []signature.Key) {
	for _, party := range parties {
		keys = append(keys, party.Keys...)
	}
	return keys
}

// convert converts all signatures of a statement, or none and sets st.unconverted. It verifies nothing if the
// signatures are well formed and have the IDs of the keys.
func (s *signerSearch) convert(st *statement, keys []signature.Key) {
	st.unconverted = nil
	named := make(map[signature.Key]bool)
	for _, key := range keys {
		if st.names(key) {
			named[key] = true
		}
	}
	if st.Check() == nil && len(named) == len(st.Signatures) {
		return
	}

	converted, message := st.unsigned(), st.PAE()
	for _, foreign := range st.Signatures {
		recognised, why := s.recognise(message, foreign, keys)
		if why != nil {
			st.unconverted = why
			return
		}
		converted.Signatures = append(converted.Signatures, recognised)
	}
	dsse.SortSignatures(converted)

	leaf, err := record.FromEnvelope(converted)
	if err != nil {
		st.unconverted = asRefusal(err)
		return
	}
	st.Envelope = converted
	st.leaf = leaf
}

// recognise returns a signature in the ledger's form, if one of the keys made it over message.
func (s *signerSearch) recognise(message []byte, foreign envelope.Signature,
	keys []signature.Key) (envelope.Signature, *reason.Error) {
	if i := slices.Index(keys, s.last); i > 0 {
		keys[0], keys[i] = keys[i], keys[0]
	}
	for i, key := range keys {
		if s.trials -= 1 + len(message)/bytesPerTrial; s.trials < 0 {
			return envelope.Signature{}, reason.New(reason.TooLarge, "finding the signers needs too many "+
				"verifications: submit fewer statements at a time, or use the ledger's key IDs and encoding")
		}
		if recognised, ok := dsse.Recognise(message, foreign.Sig, keys[i:i+1]); ok {
			s.last = key
			return recognised, nil
		}
	}
	return envelope.Signature{}, reason.New(reason.NotAuthorised,
		"the signature with key ID %.80q matches no key that may sign this statement", foreign.KeyID)
}
