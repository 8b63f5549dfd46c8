package state

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// maxAuthorities bounds the market surveillance authorities that may suspend at one time.
const maxAuthorities = 64

// surveillance grants or ends a market surveillance authority's permission to suspend (rule S13). The authority signs
// an ordinary status, which every released verifier understands. The responsible body ends the suspension.
type surveillance struct{ *recordv1.Surveillance }

func (surveillance) since() uint32 { return ResponsibleSince }

// grants reports whether s grants a permission. A statement without keys ends one.
func (s surveillance) grants() bool { return len(s.GetKeys()) > 0 }

func (s surveillance) check(st *link) error {
	id := s.GetAuthorityId()
	if err := record.CheckID(id); err != nil {
		return err
	}
	if err := st.wantSubject(record.SubjectSurveillance(id)); err != nil {
		return err
	}
	if err := s.checkKeys(); err != nil {
		return err
	}
	var bodies ascending
	for _, body := range s.GetNotifiedBodies() {
		if err := bodies.take(body); err != nil {
			return err
		}
	}
	return checkText("reason", s.GetReason(), MaxReason)
}

func (s surveillance) checkKeys() error {
	id := s.GetAuthorityId()
	keys := s.GetKeys()
	threshold := s.GetThreshold()
	unreachable := threshold > uint32(len(keys))
	needsNoSignature := s.grants() && threshold == 0
	if len(keys) > MaxBodyKeys || unreachable || needsNoSignature {
		return invalid("authority %s has %d keys, %d of which must sign: "+
			"want at most %d keys and a threshold from 1 to their number", id, len(keys), threshold, MaxBodyKeys)
	}
	for i, key := range keys {
		if i > 0 && bytes.Compare(keys[i-1], key) >= 0 {
			return invalid("authority %s: its keys are not distinct and in ascending order", id)
		}
		if err := checkKey("key of authority "+id, key, signature.Ed25519, signature.P256); err != nil {
			return err
		}
	}
	return nil
}

// authority returns who must sign s: a majority of the root keys, and each key that s registers.
func (s surveillance) authority(_ *reader, config *Config) ([]signers, error) {
	groups := []signers{majority(config.Message)}
	// check has not run yet, and will refuse too many keys. Until then, bound the work that they cause.
	count := min(len(s.GetKeys()), MaxBodyKeys+1)
	for _, key := range s.GetKeys()[:count] {
		groups = append(groups, proofOfPossession("a key of the market surveillance authority", key))
	}
	return groups, nil
}

func (s surveillance) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	if err := checkSubstitutable(b.config); err != nil {
		return err
	}
	for _, id := range s.GetNotifiedBodies() {
		if b.config.NotifiedBody(id) == nil {
			return invalid("%s is not a notified body of the network", id)
		}
	}
	oversight, err := b.oversight(b.config)
	if err != nil {
		return err
	}
	authorities, err := b.authorities()
	if err != nil {
		return err
	}
	earlier := slices.IndexFunc(authorities, func(a *recordv1.Surveillance) bool {
		return a.GetAuthorityId() == s.GetAuthorityId()
	})
	if earlier < 0 && !s.grants() {
		return invalid("authority %s has no permission that could end", s.GetAuthorityId())
	}

	oversight = proto.CloneOf(oversight)
	if earlier >= 0 {
		oversight.Surveillance = slices.Delete(oversight.Surveillance, earlier, earlier+1)
	}
	if s.grants() {
		oversight.Surveillance = append(oversight.Surveillance, st.envelope.Payload)
	}
	if len(oversight.Surveillance) > maxAuthorities {
		return invalid("%d authorities may already suspend, which is the limit; end a permission first", maxAuthorities)
	}
	b.putMessage(keyOversight, oversight)
	b.putMessage(PrefixAssignment+st.subject, &statev1.Assignment{Last: ref}) // for the next statement to link to
	return nil
}

// checkSubstitutable refuses substitutes under a network's first configuration. For a measurement under that
// configuration, released verifiers call a statement forged unless one of its notified bodies signed.
func checkSubstitutable(config *Config) error {
	if config.Message.GetHeader().GetSequence() > 1 {
		return nil
	}
	return invalid("under the founding configuration, verifiers accept only notified bodies as signers; "+
		"record a second configuration first, which need not change anything "+
		"(lacre network change draft --record-version %d)", config.Message.GetRecordVersion())
}

// SurveillanceAuthorities returns the permission of each market surveillance authority that may suspend.
func SurveillanceAuthorities(view View) ([]*recordv1.Surveillance, error) {
	return lookup(view).authorities()
}

// authorities decodes the permissions in Oversight.Surveillance, and keeps their order.
func (r *reader) authorities() ([]*recordv1.Surveillance, error) {
	oversight, err := message[statev1.Oversight](r, keyOversight)
	if err != nil {
		return nil, err
	}
	var list []*recordv1.Surveillance
	for _, payload := range oversight.GetSurveillance() {
		s := new(recordv1.Surveillance)
		if err := proto.Unmarshal(payload, s); err != nil {
			return nil, corrupt("market surveillance authority: %w", err)
		}
		list = append(list, s)
	}
	return list, nil
}

// authoritySubstitutes returns every authority as a substitute signer of a status on subject. An authority may sign
// only if it oversees the responsible body and suspends is set; otherwise its substitute has the refusal.
func (r *reader) authoritySubstitutes(config *Config, subject string, suspends bool) ([]substitute, error) {
	authorities, err := r.authorities()
	if err != nil || len(authorities) == 0 {
		return nil, err
	}
	// An authority that oversees all bodies does not depend on this lookup, so the list is returned even with an error.
	body, lookupErr := r.responsible(config, subject)
	var list []substitute
	for _, a := range authorities {
		who := "market surveillance authority " + a.GetAuthorityId()
		keys := bodyKeys(&recordv1.NotifiedBody{Keys: a.GetKeys(), Threshold: a.GetThreshold()})
		s := substitute{signers: signers{who: who, sets: []keySet{keys}, authority: a.GetAuthorityId()}}

		scope := a.GetNotifiedBodies()
		overseesBody := len(scope) == 0 || slices.Contains(scope, body)
		switch {
		case !overseesBody:
			s.refusal = reason.New(reason.NotAuthorised,
				"%s oversees only the notified bodies %v, but %s is responsible for %.80s",
				who, scope, cmp.Or(body, "no body"), subject)
		case !suspends:
			s.refusal = reason.New(reason.NotAuthorised,
				"%s can only begin a suspension; %s decides everything else about %.80s",
				who, cmp.Or(body, "a notified body"), subject)
		}
		list = append(list, s)
	}
	return list, lookupErr
}

func (m meterStatus) substitutes(r *reader, config *Config) ([]substitute, error) {
	suspends := m.GetAction() == recordv1.MeterAction_METER_ACTION_SUSPEND
	return r.authoritySubstitutes(config, record.SubjectMeter(m.GetMeterId()), suspends)
}

// substitutes does not let an authority postpone a planned suspension by replacing it.
func (a algorithmStatus) substitutes(r *reader, config *Config) ([]substitute, error) {
	var module digest.Digest
	copy(module[:], a.GetAlgorithm()) // check refuses another length
	old, err := message[statev1.Algorithm](r, AlgorithmKey(module))
	if err != nil {
		return nil, err
	}
	spans := old.GetSuspensions()
	lastIsOpenEnded := Covers(spans, math.MaxInt64)
	postpones := lastIsOpenEnded && spans[len(spans)-1].GetFromUnixNano() < a.GetEffectiveAtUnixNano()
	suspends := a.GetAction() == recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND && !postpones
	return r.authoritySubstitutes(config, record.SubjectAlgorithm(module), suspends)
}
