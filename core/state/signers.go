package state

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
)

// signers is a group whose signature is required. Enough keys from any one of its sets must sign.
type signers struct {
	who  string // describes the group in messages
	sets []keySet
	// proof is set if the statement names this key and the signature only proves possession. Other problems with
	// the key are reported first.
	proof bool
	// missing, if set, is the error message for too few signatures. It is for cases in which the default message,
	// built from the who field, would not explain the problem.
	missing string
	// responsible and authority are the ids that a Party reports.
	responsible, authority string
}

// keySet is a set of keys, of which atLeast must sign.
type keySet struct {
	keys    []signature.Key
	atLeast int
}

// signatures counts the keys of the set from which the envelope lists a signature. It does not verify them.
func (s keySet) signatures(e *envelope.Envelope) (have int) {
	for _, key := range s.keys {
		if !key.IsZero() && signedBy(e, key) {
			have++
		}
	}
	return have
}

// signed reports whether the envelope lists signatures from enough keys.
func (s keySet) signed(e *envelope.Envelope) bool { return s.signatures(e) >= s.atLeast }

// oneOf returns a group that any one of the keys satisfies.
func oneOf(who string, keys ...signature.Key) signers {
	return signers{who: who, sets: []keySet{{keys: keys, atLeast: 1}}}
}

// proofOfPossession returns the group for a proof of possession of a key that the statement names.
func proofOfPossession(who string, tagged []byte) signers {
	g := oneOf(who, storedKey(tagged).ForStatements())
	g.proof = true
	return g
}

// A substitute is a group that may sign a statement in place of the notified bodies (rule S13).
type substitute struct {
	signers
	refusal error // if set, why the group may not sign this particular statement
}

// substitutable is implemented by a statement body that can have substitutes.
type substitutable interface {
	substitutes(r *reader, config *Config) ([]substitute, error)
}

func (st *statement) substitutes(r *reader, config *Config) ([]substitute, error) {
	if body, ok := st.body.(substitutable); ok && config.assignsBodies() {
		return body.substitutes(r, config)
	}
	return nil, nil
}

// signers returns the groups that must sign the statement. They are its authority, unless that has not signed e and
// all signatures of e are from one substitute.
func (st *statement) signers(r *reader, config *Config, e *envelope.Envelope) ([]signers, error) {
	groups, refused := st.body.authority(r, config)
	if refused != nil && reason.Of(refused) != reason.NotAuthorised {
		return nil, refused
	}
	substitutes, err := st.substitutes(r, config)
	if err != nil {
		return nil, err
	}
	incomplete := func(g signers) bool { return partyOf(g, e).Missing > 0 }
	for _, s := range substitutes {
		if n := s.sets[0].signatures(e); n > 0 && n == len(e.Signatures) &&
			(refused != nil || slices.ContainsFunc(groups, incomplete)) {
			groups, refused = []signers{s.signers}, s.refusal
		}
	}
	return groups, refused
}

// The proven method checks that each key named in the statement has signed the statement, in addition to the other
// required signatures. The authorise method has already verified the signatures.
func proven(e *envelope.Envelope, groups []signers, needed int) error {
	proofs := 0
	for _, g := range groups {
		if !g.proof {
			continue
		}
		if proofs++; !signedBy(e, g.sets[0].keys[0]) {
			return reason.New(reason.NotAuthorised,
				"%s has not signed: each key that a statement names must sign it, as proof that its owner holds it", g.who)
		}
	}
	if proofs > 0 && len(e.Signatures) < proofs+needed {
		return reason.New(reason.NotAuthorised,
			"%d signatures; it must be signed by %s and by each key that is named, with different keys",
			len(e.Signatures), describe(groups))
	}
	return nil
}

// authorise checks that every signature is valid and comes from a key in one of the groups, that each group has
// enough signatures, and that no key counts for two groups. It returns the number of signatures needed. Proofs of
// possession are checked by the proven method.
func (b *Block) authorise(e *envelope.Envelope, groups []signers) (needed int, err error) {
	signed, ring := make([][]int, len(groups)), newKeyring(groups)
	for g := range groups {
		signed[g] = make([]int, len(groups[g].sets))
	}
	for _, s := range e.Signatures {
		k, ok := ring[s.KeyID]
		if !ok {
			return 0, reason.New(reason.NotAuthorised, "key %.8s.. is not allowed to sign this; it must be signed by %s",
				s.KeyID, describe(groups))
		}
		if !b.verifier.Verify(k.key.Kind(), k.key, e.PAE(), s.Sig) {
			return 0, reason.New(reason.BadSignature, "the signature of %v does not verify%s", k.key,
				signature.Hint(k.key.Kind(), s.Sig))
		}
		for _, p := range k.places {
			signed[p.group][p.set]++
		}
	}
	for g := range groups {
		// least is the lowest threshold that a set has met; most is the highest signature count in any set
		least, most := 0, 0
		for i, set := range groups[g].sets {
			most = max(most, signed[g][i])
			if signed[g][i] >= set.atLeast && (least == 0 || set.atLeast < least) {
				least = set.atLeast
			}
		}
		if groups[g].proof {
			continue
		}
		if least == 0 && groups[g].missing != "" {
			return 0, reason.New(reason.NotAuthorised, "%s", groups[g].missing)
		}
		if least == 0 && !groups[g].optional() {
			return 0, reason.New(reason.NotAuthorised, "%d signatures of %s; it must be signed by %s", most, groups[g].who,
				describe(groups))
		}
		needed += least
	}
	if len(e.Signatures) < needed {
		return 0, reason.New(reason.NotAuthorised, "%d signatures; it must be signed by %s, with different keys",
			len(e.Signatures),
			describe(groups))
	}
	return needed, nil
}

// keyring maps a key id to a key that is allowed to sign a statement and to the groups that contain the key.
type keyring map[string]ringKey

type ringKey struct {
	key    signature.Key
	places []place // without duplicates
}

// place identifies one set within one group.
type place struct{ group, set int }

func newKeyring(groups []signers) keyring {
	ring := make(keyring)
	for g := range groups {
		for i, set := range groups[g].sets {
			for _, key := range set.keys {
				if key.IsZero() {
					continue
				}
				k, here := ring[key.ID()], place{g, i}
				if !slices.Contains(k.places, here) {
					ring[key.ID()] = ringKey{key: key, places: append(k.places, here)}
				}
			}
		}
	}
	return ring
}

// optional reports whether the group may sign but is not required to.
func (s *signers) optional() bool {
	return len(s.sets) > 0 && !slices.ContainsFunc(s.sets, func(set keySet) bool { return set.atLeast > 0 })
}

func describe(groups []signers) string {
	text := ""
	for _, g := range groups {
		if g.proof || g.optional() {
			continue
		}
		if text != "" {
			text += " and "
		}
		for j, set := range g.sets {
			if j == 0 || set.atLeast != g.sets[j-1].atLeast {
				if j > 0 {
					text += " or "
				}
				text += itoa(set.atLeast)
			}
		}
		text += " of " + g.who
	}
	return text
}
