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

func (s surveillance) check(st *link) error {
	id, keys, threshold := s.GetAuthorityId(), s.GetKeys(), s.GetThreshold()
	if err := record.CheckID(id); err != nil {
		return err
	}
	if err := st.wantSubject(record.SubjectSurveillance(id)); err != nil {
		return err
	}
	if n := len(keys); n > MaxBodyKeys || threshold > uint32(n) || n > 0 && threshold == 0 {
		return invalid("authority %s has %d keys, %d of which must sign: want at most %d keys and a threshold from 1 to "+
			"their number", id, n, threshold, MaxBodyKeys)
	}
	for i, key := range keys {
		if i > 0 && bytes.Compare(keys[i-1], key) >= 0 {
			return invalid("authority %s: its keys are not distinct and in ascending order", id)
		}
		if err := checkKey("key of authority "+id, key, signature.Ed25519, signature.P256); err != nil {
			return err
		}
	}
	var bodies ascending
	for _, body := range s.GetNotifiedBodies() {
		if err := bodies.take(body); err != nil {
			return err
		}
	}
	return checkText("reason", s.GetReason(), MaxReason)
}

func (s surveillance) authority(_ *reader, config *Config) ([]signers, error) {
	groups := []signers{majority(config.Message)}
	for _, key := range s.GetKeys()[:min(len(s.GetKeys()), MaxBodyKeys+1)] { // check refuses more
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
	all, err := b.oversight(b.config)
	if err != nil {
		return err
	}
	authorities, err := b.authorities()
	if err != nil {
		return err
	}
	all = proto.CloneOf(all)
	if i := slices.IndexFunc(authorities, func(a *recordv1.Surveillance) bool {
		return a.GetAuthorityId() == s.GetAuthorityId()
	}); i >= 0 {
		all.Surveillance = slices.Delete(all.Surveillance, i, i+1)
	} else if len(s.GetKeys()) == 0 {
		return invalid("authority %s has no permission that could end", s.GetAuthorityId())
	}
	if len(s.GetKeys()) > 0 {
		all.Surveillance = append(all.Surveillance, st.envelope.Payload)
	}
	if len(all.Surveillance) > maxAuthorities {
		return invalid("%d authorities may already suspend, which is the limit; end a permission first", maxAuthorities)
	}
	b.putMessage(keyOversight, all)
	b.putMessage(PrefixAssignment+st.subject, &statev1.Assignment{Last: ref})
	return nil
}

// checkSubstitutable refuses substitutes under a network's first configuration. For a measurement under that
// configuration, released verifiers call a statement forged unless one of its notified bodies signed.
func checkSubstitutable(config *Config) error {
	if config.Message.GetHeader().GetSequence() > 1 {
		return nil
	}
	return invalid("under the founding configuration, verifiers accept only notified bodies as signers; record a second "+
		"configuration first, which need not change anything (lacre network change draft --record-version %d)",
		config.Message.GetRecordVersion())
}

// SurveillanceAuthorities returns the permission of each market surveillance authority that may suspend.
func SurveillanceAuthorities(view View) ([]*recordv1.Surveillance, error) {
	return lookup(view).authorities()
}

func (r *reader) authorities() (list []*recordv1.Surveillance, err error) {
	all, err := message[statev1.Oversight](r, keyOversight)
	for _, payload := range all.GetSurveillance() {
		s := new(recordv1.Surveillance)
		if err := proto.Unmarshal(payload, s); err != nil {
			return nil, corrupt("market surveillance authority: %w", err)
		}
		list = append(list, s)
	}
	return list, err
}

// surveyors returns the authorities as substitutes for a status, which they may sign only if it suspends.
func (r *reader) surveyors(config *Config, subject string, suspends bool) (list []substitute, err error) {
	authorities, err := r.authorities()
	if err != nil || len(authorities) == 0 {
		return nil, err
	}
	body, err := r.responsible(config, subject)
	for _, a := range authorities {
		s := substitute{signers: signers{who: "market surveillance authority " + a.GetAuthorityId(),
			sets: []keySet{bodyKeys(&recordv1.NotifiedBody{Keys: a.GetKeys(), Threshold: a.GetThreshold()})}}}
		if scope := a.GetNotifiedBodies(); len(scope) > 0 && !slices.Contains(scope, body) {
			s.refusal = reason.New(reason.NotAuthorised, "%s oversees only the notified bodies %v, but %s is responsible "+
				"for %.80s", s.who, scope, cmp.Or(body, "no body"), subject)
		} else if !suspends {
			s.refusal = reason.New(reason.NotAuthorised, "%s can only begin a suspension; %s decides everything else "+
				"about %.80s", s.who, cmp.Or(body, "a notified body"), subject)
		}
		list = append(list, s)
	}
	return list, err
}

func (m meterStatus) substitutes(r *reader, config *Config) ([]substitute, error) {
	return r.surveyors(config, record.SubjectMeter(m.GetMeterId()),
		m.GetAction() == recordv1.MeterAction_METER_ACTION_SUSPEND)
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
	postpones := Covers(spans, math.MaxInt64) && spans[len(spans)-1].GetFromUnixNano() < a.GetEffectiveAtUnixNano()
	return r.surveyors(config, record.SubjectAlgorithm(module),
		a.GetAction() == recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND && !postpones)
}
