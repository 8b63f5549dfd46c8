package history

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/audit/internal/oversight"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Meter holds a meter's status for a given capture time, and every statement on the
// meter.
type Meter struct {
	Meter           string           `json:"meter"`
	Standing        string           `json:"standing"` // status for a capture at the time At
	At              string           `json:"at"`
	CertifiedHeight uint64           `json:"certified_height"`
	AsOf            string           `json:"as_of"`                 // time of the certified block
	Module          string           `json:"module,omitempty"`      // module in force at the time At
	ModuleStanding  string           `json:"module_standing"`       // status of the module's approval at the time At
	Parameters      []approval.Value `json:"parameters"`            // the module's parameters at the time At, as corrected
	Corrected       bool             `json:"corrected,omitempty"`   // those in force at the time At were wrong
	Certificate     string           `json:"certificate,omitempty"` // verification that covers the time At
	VerifiedUntil   string           `json:"verified_until,omitempty"`
	Statements      []MeterStatement `json:"statements"`
}

// MeterStatement is one statement on a meter.
type MeterStatement struct {
	Number    uint64   `json:"number"`            // position in the chain of Subject if set, otherwise of the meter
	Subject   string   `json:"subject,omitempty"` // set for a correction or a doubt
	Index     uint64   `json:"index"`
	BlockTime string   `json:"block_time,omitempty"` // RFC 3339
	IssuedAt  string   `json:"issued_at"`            // the signer's clock
	Signers   []string `json:"signers"`              // organisation, or the key's id
	SignedBy  []Hand   `json:"signed_by"`            // like Signers, but with each signer's key
	Effect    string   `json:"effect"`
	Statement string   `json:"statement"` // digest
	// Report is the SHA-256 of the report that the statement's verification names, if any.
	Report string `json:"report,omitempty"`
}

// Hand identifies a signer and its key.
type Hand struct {
	NotifiedBody string `json:"notified_body,omitempty"` // current or former owner of the key
	Key          string `json:"key"`                     // key id; "lacre key uses" lists what else it signed
	// Substitute names the organisation or the market surveillance authority that owns the key (rule S13). It is empty
	// for a key that an authority no longer has.
	Substitute string `json:"substitute,omitempty"`
}

// String formats the signer for display.
func (h Hand) String() string {
	key := h.Key[:min(8, len(h.Key))] + ".."
	if h.Substitute != "" {
		return fmt.Sprintf("%s (key %s)", h.Substitute, key)
	}
	if h.NotifiedBody == "" {
		return "key " + key
	}
	return fmt.Sprintf("notified body %s (key %s)", h.NotifiedBody, key)
}

// by formats the signers for display.
func (m *MeterStatement) by() string {
	hands := make([]string, len(m.SignedBy))
	for i, h := range m.SignedBy {
		hands[i] = h.String()
	}
	return strings.Join(hands, " and ")
}

// OfMeter returns a meter's status for a capture at the given time. The list must hold all statements on the meter in
// the snapshot. The optional network statements identify keys that have since been removed.
func OfMeter(ledger *follower.Snapshot, id string, stated []receipt.Stated, unixNano int64,
	network ...receipt.Stated) (*Meter, error) {
	meter, err := state.GetMeter(ledger, id)
	if err != nil {
		return nil, err
	}
	head := ledger.Head()
	shown := &Meter{
		Meter: id, Standing: string(state.MeterStandingAt(meter, unixNano)), At: notation.Moment(unixNano),
		CertifiedHeight: head.Height, AsOf: notation.Moment(head.BlockTimeUnixNano),
	}
	parameters, err := state.ParametersAt(meter, unixNano)
	if err != nil {
		return nil, err
	}
	if parameters, shown.Corrected, err = objections.AsCorrected(parameters, stated); err != nil {
		return nil, err
	}
	algorithm, err := state.GetAlgorithm(ledger, parameters.Algorithm)
	if err != nil {
		return nil, err
	}
	terms, err := approval.ParseAccepted(algorithm.GetApprovalPayload())
	if err != nil {
		return nil, err
	}
	shown.Module = parameters.Algorithm.String()
	shown.Parameters = approval.Values(terms.Schema.Parameters, parameters.Values)
	shown.ModuleStanding = string(state.AlgorithmStanding(algorithm, terms, unixNano))
	if v, err := receipt.CertificateAt(stated, unixNano); err != nil {
		return nil, err
	} else if v != nil {
		shown.Certificate, shown.VerifiedUntil = v.GetCertificate(), notation.Moment(v.GetValidUntilUnixNano())
	}
	shown.Statements, err = OnMeter(ledger, stated, network...)
	return shown, err
}

// OnMeter describes statements on a meter and identifies their signers. The optional network statements are used to
// identify keys that have since been removed.
func OnMeter(ledger *follower.Snapshot, stated []receipt.Stated, network ...receipt.Stated) ([]MeterStatement, error) {
	owners, err := ownersOf(ledger, network)
	if err != nil {
		return nil, err
	}
	var list []MeterStatement
	for _, st := range stated {
		m, err := receipt.DecodeOnMeter(st.Envelope)
		if err != nil {
			return nil, fmt.Errorf("record %d: %w", st.Index, err)
		}
		subject := m.GetHeader().GetSubject()
		if strings.HasPrefix(subject, "meter/") {
			subject = ""
		}
		entry := MeterStatement{
			Subject: subject, Number: m.GetHeader().GetSequence(), Index: st.Index,
			BlockTime: notation.Moment(st.BlockTimeUnixNano),
			IssuedAt:  notation.Moment(m.GetHeader().GetIssuedAtUnixNano()),
			Effect:    receipt.SayMeter(m),
			Statement: st.Envelope.Digest().String(),
		}
		if holder, ok := m.(interface{ GetVerification() *recordv1.Verification }); ok {
			if _, report := record.SplitCertificate(holder.GetVerification().GetCertificate()); !report.IsZero() {
				entry.Report = report.String()
			}
		}
		for _, s := range st.Envelope.Signatures {
			hand := cmp.Or(owners[s.KeyID], Hand{Key: s.KeyID})
			who := cmp.Or(hand.Substitute, hand.String())
			if hand.NotifiedBody != "" {
				who = "notified body " + hand.NotifiedBody
			}
			entry.Signers, entry.SignedBy = append(entry.Signers, who), append(entry.SignedBy, hand)
		}
		list = append(list, entry)
	}
	return list, nil
}

// ownersOf maps key ids to their owners. It knows the current and former keys of notified bodies and organisations,
// and the current keys of market surveillance authorities.
func ownersOf(ledger *follower.Snapshot, network []receipt.Stated) (map[string]Hand, error) {
	owners := map[string]Hand{}
	own := func(owner Hand, keys ...[]byte) {
		for _, tagged := range keys {
			if key, err := signature.ParseKey(tagged); err == nil && (owner.Substitute == "" || owners[key.ID()].Key == "") {
				owner.Key = key.ID()
				owners[owner.Key] = owner
			}
		}
	}
	configurations := []*recordv1.NetworkConfig{ledger.Config().Message}
	for _, st := range network {
		c := new(recordv1.NetworkConfig)
		if err := record.Decode(st.Envelope.Payload, record.MaxBytes, c); err != nil {
			return nil, fmt.Errorf("record %d: %w", st.Index, err)
		}
		configurations = append(configurations, c)
	}
	for _, c := range configurations {
		for _, n := range c.GetNotifiedBodies() {
			own(Hand{NotifiedBody: n.GetId()}, n.GetKeys()...)
		}
		for _, o := range c.GetOrganisations() {
			own(Hand{Substitute: "organisation " + o.GetId()}, o.GetRootKey())
		}
	}
	if configurations[0].GetRecordVersion() < state.ResponsibleSince {
		return owners, nil
	}
	authorities, err := state.SurveillanceAuthorities(ledger)
	for _, a := range authorities {
		own(Hand{Substitute: oversight.Authority(a)}, a.GetKeys()...)
	}
	return owners, err
}

func (s *Meter) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "meter %s: %s for a capture at %s, as of block %d of %s\n", s.Meter, s.Standing, s.At,
		s.CertifiedHeight, s.AsOf)
	fmt.Fprintf(&b, "module %s: %s for that capture\n", s.Module, s.ModuleStanding)
	if s.Corrected {
		b.WriteString("the parameters in force for that capture were wrong, and are shown as corrected\n")
	}
	for _, v := range s.Parameters {
		fmt.Fprintf(&b, "  %s: %s\n", v.Name, v.Readable())
	}
	if s.Certificate != "" {
		fmt.Fprintf(&b, "verification %s: valid until %s\n", s.Certificate, s.VerifiedUntil)
	}
	for _, st := range s.Statements {
		number := fmt.Sprintf("%3d", st.Number)
		if st.Subject != "" { // numbered in a different chain
			number = "  -"
		}
		fmt.Fprintf(&b, "%s  record %d, block of %s, by %s\n     %s\n", number, st.Index, st.BlockTime, st.by(), st.Effect)
	}
	return b.String()
}
