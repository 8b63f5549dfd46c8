package web

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// statementsOn returns all statements on a meter, including corrections and doubts, in ledger order. They come from
// a replica, which cannot forge or omit any: the followed ledger has the newest statement of each chain, and each
// statement names its predecessor.
func (s *Server) statementsOn(ctx context.Context, ledger *follower.Snapshot, m *registered) ([]receipt.Stated, error) {
	return s.listStatements(ctx, record.SubjectMeter(m.id), func(list []receipt.Stated) ([]receipt.Stated, error) {
		return whole(ledger, m.id, list)
	})
}

// statementsOnModule is like statementsOn for a module and the doubts about it.
func (s *Server) statementsOnModule(ctx context.Context, ledger *follower.Snapshot,
	module digest.Digest) ([]receipt.Stated, error) {
	return s.listStatements(ctx, record.SubjectAlgorithm(module), func(list []receipt.Stated) ([]receipt.Stated, error) {
		return wholeModule(ledger, module, list)
	})
}

// listStatements asks replicas for the statements on a subject until the callback accepts an answer.
func (s *Server) listStatements(ctx context.Context, subject string,
	check func([]receipt.Stated) ([]receipt.Stated, error)) (list []receipt.Stated, err error) {
	err = s.ask(ctx, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
		request := &ledgerv1.ListStatementsRequest{Subject: subject, WithMarks: true}
		list = nil
		for {
			page, err := replica.ListStatements(ctx, request)
			if err != nil {
				return err
			}
			for _, listed := range page.GetStatements() {
				r, err := record.Parse(listed.GetRecord().GetRecord())
				if err != nil || r.GetStatement() == nil {
					return reason.New(reason.DataLoss, "a replica returned a record that is not a statement")
				}
				list = append(list, receipt.Stated{Index: listed.GetRecord().GetIndex(),
					BlockTimeUnixNano: listed.GetBlockTimeUnixNano(), Envelope: record.ToEnvelope(r.GetStatement())})
			}
			if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
				list, err = check(list)
				return err
			}
		}
	})
	return list, err
}

// whole checks the chains of statements against the newest statements in the followed ledger, and drops any statements
// that are newer than those.
func whole(ledger *follower.Snapshot, meter string, list []receipt.Stated) ([]receipt.Stated, error) {
	return wholeChains(ledger, list, record.SubjectMeter(meter), record.SubjectCorrection(meter),
		record.SubjectDoubt(record.SubjectMeter(meter)))
}

// wholeModule is like whole for a module. The result has the doubts last.
func wholeModule(ledger *follower.Snapshot, module digest.Digest, list []receipt.Stated) ([]receipt.Stated, error) {
	subject := record.SubjectAlgorithm(module)
	next, newest, err := state.NextStatement(ledger, subject)
	if err != nil {
		return nil, err
	}
	var value *statev1.Algorithm
	var known, doubts []receipt.Stated
	for _, st := range list {
		if st.Envelope.PayloadType == record.TypeDoubt {
			doubts = append(doubts, st)
		} else if uint64(len(known)) < next-1 { // the replica may be ahead
			// also checks the links between statements
			if value, err = state.AlgorithmAfter(value, st.Envelope, st.Index); err != nil {
				return nil, reason.New(reason.DataLoss, "record %d: %v", st.Index, err)
			}
			known = append(known, st)
		}
	}
	if !bytes.Equal(value.GetLast().GetDigest(), newest[:]) {
		return nil, reason.New(reason.DataLoss, "a replica's statements on %s are not the %d certified ones", subject,
			next-1)
	}
	doubts, err = wholeChains(ledger, doubts, record.SubjectDoubt(subject))
	return append(known, doubts...), err
}

// wholeChains checks that the given list has every certified statement on the wanted subjects, and on the doubts about
// each statement on the first subject.
func wholeChains(ledger *follower.Snapshot, list []receipt.Stated, wanted ...string) (known []receipt.Stated,
	err error) {
	type place struct {
		sequence uint64
		digest   digest.Digest
	}
	newest := map[string]place{} // newest known statement, by subject
	ends := func(subject string) (place, error) {
		next, last, err := state.NextStatement(ledger, subject)
		return place{next - 1, last}, err
	}
	for _, st := range list {
		m, err := receipt.DecodeOnMeter(st.Envelope)
		if err != nil {
			return nil, reason.New(reason.DataLoss, "record %d: %v", st.Index, err)
		}
		h := m.GetHeader()
		subject, before := h.GetSubject(), newest[h.GetSubject()]
		end, err := ends(subject)
		if err != nil {
			return nil, err
		}
		if h.GetSequence() > end.sequence {
			continue // the replica is ahead
		}
		if h.GetSequence() != before.sequence+1 || h.GetSequence() > 1 &&
			!bytes.Equal(h.GetPredecessor(), before.digest[:]) {
			return nil, reason.New(reason.DataLoss, "record %d does not follow the statement before it on %s", st.Index,
				subject)
		}
		newest[subject] = place{h.GetSequence(), st.Envelope.Digest()}
		if subject == wanted[0] {
			wanted = append(wanted, record.SubjectDoubt(record.SubjectStatement(st.Envelope.Digest())))
		}
		known = append(known, st)
	}
	for _, subject := range wanted {
		if end, err := ends(subject); err != nil || newest[subject] != end {
			return nil, reason.New(reason.DataLoss, "a replica returned %d statements on %s, but %d are certified",
				newest[subject].sequence, subject, end.sequence)
		}
	}
	return known, nil
}

// statementFacts describes a statement for display on a page.
type statementFacts struct {
	Index    string `json:"index"`
	Recorded string `json:"recorded"`
	Digest   string `json:"digest"`
	// Kind is registration, parameters, rollover, resealed, correction, doubt, or an action such as suspend.
	Kind string `json:"kind"`
	// LastIntact is when a broken seal was last seen intact, if the report states that.
	LastIntact string `json:"last_intact,omitempty"`
	Signers    []hand `json:"signers"`
	Effective  string `json:"effective,omitempty"`
	Until      string `json:"until,omitempty"`
	Reason     string `json:"reason,omitempty"` // free text written by the signer
	// Certificate is the certificate of a verification, which is valid from Effective until Until.
	Certificate string   `json:"certificate,omitempty"`
	Counter     string   `json:"first_counter,omitempty"` // first counter of a new key
	Changes     []change `json:"changes,omitempty"`
	Corrects    string   `json:"corrects,omitempty"`     // index of the statement that this one corrects
	CorrectedBy string   `json:"corrected_by,omitempty"` // index of the newest correction
}

// hand identifies a signer and the key used.
type hand struct {
	NotifiedBody string `json:"notified_body,omitempty"` // empty for the meter's own key
	Authority    string `json:"surveillance_authority,omitempty"`
	Organisation string `json:"organisation,omitempty"`
	Key          string `json:"key"`
}

// change is a value that a statement set. From is empty if there was no earlier value.
type change struct {
	What string `json:"what"` // site, laneNumber, coordinates, seal, module, rate, table or parameter
	Name string `json:"name,omitempty"`
	From string `json:"from,omitempty"`
	To   string `json:"to"`
}

// teller converts the statements on a meter to statementFacts.
type teller struct {
	register     *register
	meter        *registered
	history      *governance.History
	registration *recordv1.MeterRegistration
	before       *claim.Parameters
}

func (t *teller) tell(stated []receipt.Stated, page *meterPage) ([]statementFacts, error) {
	authorities, err := state.SurveillanceAuthorities(t.register.ledger)
	if err != nil {
		return nil, err
	}
	list := make([]statementFacts, 0, len(stated))
	for _, st := range stated {
		m, err := receipt.DecodeOnMeter(st.Envelope)
		if err != nil {
			return nil, err
		}
		facts := statementFacts{Index: strconv.FormatUint(st.Index, 10), Recorded: moment(st.BlockTimeUnixNano),
			Digest: st.Envelope.Digest().String(), Signers: t.signers(st, authorities)}
		if err := t.fill(&facts, m, st.Envelope.Digest()); err != nil {
			return nil, err
		}
		if facts.Corrects != "" {
			for i := range list {
				if list[i].Index == facts.Corrects {
					list[i].CorrectedBy = facts.Index
				}
			}
		}
		list = append(list, facts)
	}
	page.Model, page.Approval = t.registration.GetModel(), t.registration.GetTypeApproval()
	return list, nil
}

func (t *teller) fill(facts *statementFacts, statement receipt.StatementOnMeter, is digest.Digest) (err error) {
	verified := func(v *recordv1.Verification) {
		if v != nil {
			facts.Certificate = v.GetCertificate()
			facts.Effective, facts.Until = moment(v.GetValidFromUnixNano()), moment(v.GetValidUntilUnixNano())
		}
	}
	var next *claim.Parameters
	// Ignores governance, modules, canaries, retention, oversight, NationalTable:
	// receipt.DecodeOnMeter never returns them.
	switch m := statement.(type) {
	case *recordv1.MeterRegistration:
		facts.Kind, t.registration = "registration", m
		verified(m.GetVerification())
		next, err = claim.FirstParameters(m, is)
	case *recordv1.MeterParameters:
		facts.Kind = "parameters"
		facts.Reason = m.GetReason()
		facts.Effective = moment(m.GetEffectiveAtUnixNano())
		next, err = claim.LaterParameters(t.registration, m, is)
	case *recordv1.MeterStatus:
		facts.Kind = strings.ToLower(strings.TrimPrefix(m.GetAction().String(), "METER_ACTION_"))
		facts.Reason, facts.Effective = m.GetReason(), moment(m.GetEffectiveAtUnixNano())
		if m.GetAction() == recordv1.MeterAction_METER_ACTION_SEAL_BROKEN {
			facts.LastIntact, facts.Effective = facts.Effective, ""
		}
		verified(m.GetVerification())
	case *recordv1.MeterReverification:
		facts.Kind, facts.Reason = "resealed", m.GetReason()
		verified(m.GetVerification())
		if len(m.GetKey()) > 0 {
			facts.Counter = strconv.FormatUint(m.GetFirstCounter(), 10)
		}
		resealed := *t.before // the registration comes first
		resealed.Seal, next = m.GetSeal(), &resealed
	case *recordv1.MeterKeyRollover:
		facts.Kind, facts.Counter = "rollover", strconv.FormatUint(m.GetFirstCounter(), 10)
	case *recordv1.Correction:
		facts.Kind, facts.Reason = "correction", m.GetReason()
		facts.Corrects = strconv.FormatUint(m.GetCorrected().GetIndex(), 10)
		verified(m.GetVerification())
	case *recordv1.Doubt:
		facts.Kind, facts.Reason = "doubt", m.GetReason()
		if spans := m.GetSpans(); len(spans) > 0 {
			facts.Effective, facts.Until = moment(spans[0].GetFromUnixNano()), moment(spans[len(spans)-1].GetUntilUnixNano())
		} else {
			facts.Kind = "doubt_lifted"
		}
	}
	if err != nil || next == nil {
		return err
	}
	facts.Changes, err = t.changes(next)
	t.before = next
	return err
}

// changes compares parameters with the previous version.
func (t *teller) changes(next *claim.Parameters) ([]change, error) {
	var old []change
	var err error
	if t.before != nil {
		if old, err = t.given(t.before); err != nil {
			return nil, err
		}
	}
	all, err := t.given(next)
	if err != nil {
		return nil, err
	}
	changed := []change{}
	for _, c := range all {
		if at := slices.IndexFunc(old, func(o change) bool { return o.What == c.What && o.Name == c.Name }); at >= 0 {
			c.From = old[at].To
		}
		if c.From != c.To {
			changed = append(changed, c)
		}
	}
	return changed, nil
}

// given lists all values in a version of the parameters. It omits the site if that may be a private home.
func (t *teller) given(p *claim.Parameters) ([]change, error) {
	of, err := t.register.moduleOf(p.Algorithm)
	if err != nil {
		return nil, err
	}
	list := []change{{What: "seal", To: p.Seal}, {What: "module", To: of.terms.ModuleName + " " + of.terms.ModuleVersion},
		{What: "rate", To: approval.ShortDecimal(int64(p.SampleRateMillihertz), -3) + " Hz"}}
	if p.NationalTable != "" {
		list = append(list, change{What: "table", To: p.NationalTable})
	}
	if site := (&registered{parameters: p, hidden: t.meter.hidden}).place(); site != nil {
		list = append(list, change{What: "site", To: site.Name})
		if site.Lane != 0 {
			list = append(list, change{What: "laneNumber", To: strconv.FormatUint(uint64(site.Lane), 10)})
		}
		if site.Latitude != "" {
			list = append(list, change{What: "coordinates",
				To: site.Latitude.String() + "°, " + site.Longitude.String() + "°"})
		}
	}
	for _, q := range quantities(of.terms, p.Values) {
		list = append(list, change{What: "parameter", Name: q.Name, To: q.Text})
	}
	return list, nil
}

// signers identifies a statement's signers by the current and former keys of the notified bodies and organisations,
// and by the current keys of the authorities. An invalid signature is not attributed to any of them.
func (t *teller) signers(st receipt.Stated, authorities []*recordv1.Surveillance) []hand {
	// Default for MeterRegistration, MeterParameters, MeterKeyRollover, MeterReverification, Correction:
	// no organisation or authority may sign them.
	// Ignores governance, modules, canaries, retention, oversight, NationalTable: not in a meter's history.
	hands := []hand{}
	for _, s := range st.Envelope.Signatures {
		signed := hand{Key: s.KeyID}
		made := func(tagged []byte) bool {
			key, err := signature.ParseKey(tagged)
			return err == nil && key.ID() == s.KeyID && st.Envelope.Verify(signature.Direct{}, key) == nil
		}
		for _, c := range t.history.Configurations {
			for _, body := range c.Message.GetNotifiedBodies() {
				if slices.ContainsFunc(body.GetKeys(), made) {
					signed.NotifiedBody = body.GetId()
				}
			}
			for _, o := range c.Message.GetOrganisations() {
				if st.Envelope.PayloadType == record.TypeDoubt && made(o.GetRootKey()) {
					signed.Organisation = o.GetId()
				}
			}
		}
		for _, a := range authorities {
			if st.Envelope.PayloadType == record.TypeMeterStatus && slices.ContainsFunc(a.GetKeys(), made) {
				signed.Authority = a.GetAuthorityId()
			}
		}
		hands = append(hands, signed)
	}
	return hands
}
