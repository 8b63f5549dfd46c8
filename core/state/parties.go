package state

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Party is a person or organisation whose signatures a statement needs.
type Party struct {
	Who     string
	Keys    []signature.Key // keys that are allowed to sign; includes the keys of all bodies if any one body is enough
	Signed  int             // number of signatures present; of several bodies, the one closest to its threshold counts
	Missing int             // signatures still needed before the ledger counts the party as having signed

	Responsible string `json:"-"` // its id, if the party is the body that is responsible for the subject (rule S13)
	Authority   string `json:"-"` // its id, if the party is a market surveillance authority that may sign instead
}

// Parties returns who must sign a statement under a configuration, and who has signed. Every signature present must
// be from a key that is allowed to sign, and must verify. Nothing else is checked.
//
// Some signers are known only from the ledger's state, such as the old key of a rollover. Parties refuses such
// statements with the same reason that the ledger would give if its state were empty. It does not know which
// notified body is responsible (rule S13), and allows any. The error is a *reason.Error.
func Parties(config *Config, e *envelope.Envelope) ([]Party, error) {
	return parties(newReader(nothing{}), config, e)
}

// PartiesIn is like Parties but uses a view and its configuration in force, so it also finds the signers that are
// known only from the state.
func PartiesIn(view View, e *envelope.Envelope) ([]Party, error) {
	r := newReader(view)
	config, err := r.loadConfig()
	if err != nil {
		return nil, err
	}
	if config == nil {
		return nil, reason.New(reason.NotReady, "no configuration is in force yet")
	}
	return parties(r, config, e)
}

// Substitutes returns the parties of which any one may sign a statement in place of those that Parties returns: the
// organisations for a statement that lifts a doubt, and market surveillance authorities for a suspension (rule S13).
// Once a substitute has begun to sign, Parties returns that party. The view may be nil; authorities are then unknown.
func Substitutes(view View, config *Config, e *envelope.Envelope) (list []Party, err error) {
	st, err := parseStatement(asDraft(e))
	if err != nil {
		return nil, err
	}
	if view == nil {
		view = nothing{}
	}
	substitutes, err := st.substitutes(newReader(view), config)
	for _, s := range substitutes {
		if s.refusal == nil {
			list = append(list, partyOf(s.signers, e))
		}
	}
	return list, err
}

func parties(r *reader, config *Config, e *envelope.Envelope) ([]Party, error) {
	st, err := parseStatement(asDraft(e))
	if err != nil {
		return nil, err
	}
	if (st.config() == nil || st.sequence > 1) && st.network != config.NetworkID {
		return nil, reason.New(reason.WrongNetwork, "statement is for network %s, but the configuration is for %s",
			st.network.Short(), config.NetworkID.Short())
	}
	groups, err := st.signers(r, config, e)
	if err != nil {
		return nil, err
	}
	if err := checkSigned(e, groups); err != nil {
		return nil, err
	}
	list := make([]Party, len(groups))
	for i, group := range groups {
		list[i] = partyOf(group, e)
	}
	return list, nil
}

// checkSigned checks that each signature is from a key in one of the groups and verifies.
func checkSigned(e *envelope.Envelope, groups []signers) error {
	ring := newKeyring(groups)
	for _, s := range e.Signatures {
		k, ok := ring[s.KeyID]
		if !ok {
			return reason.New(reason.NotAuthorised, "key %.8s.. is not allowed to sign this; it must be signed by %s",
				s.KeyID, describe(groups))
		}
		if !signature.Verify(k.key.Kind(), k.key, e.PAE(), s.Sig) {
			return reason.New(reason.BadSignature, "the signature of %v does not verify%s", k.key,
				signature.Hint(k.key.Kind(), s.Sig))
		}
	}
	return nil
}

func partyOf(group signers, e *envelope.Envelope) Party {
	p := Party{Who: group.who, Missing: -1, Responsible: group.responsible, Authority: group.authority}
	for _, set := range group.sets {
		have := set.signatures(e)
		p.Keys = append(p.Keys, set.keys...)
		if missing := max(0, set.atLeast-have); p.Missing < 0 || missing < p.Missing {
			p.Missing, p.Signed = missing, have
		}
	}
	p.Missing = max(p.Missing, 0)
	return p
}

func signedBy(e *envelope.Envelope, key signature.Key) bool {
	id := key.ID()
	return slices.ContainsFunc(e.Signatures, func(s envelope.Signature) bool { return s.KeyID == id })
}

// GenesisConfig builds the genesis block as every replica does and returns its configuration.
func GenesisConfig(genesis *recordv1.Genesis) (*Config, error) {
	b, err := Genesis(genesis.GetRecords(), genesis.GetBlockTimeUnixNano(), Options{})
	if err != nil {
		return nil, err
	}
	return b.config, nil
}
