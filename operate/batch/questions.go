package batch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// certified holds the facts that a notified body certifies about one meter.
type certified struct {
	meter, certificate string
	site, seal         string
}

// certifiedBy returns what a statement certifies, or nil if it certifies nothing.
func certifiedBy(m proto.Message, before *Before) *certified {
	// Ignores Correction: it amends an earlier verification.
	// Ignores governance, modules, canaries, retention, oversight, MeterParameters, MeterKeyRollover, NationalTable,
	// Doubt: they have no verification.
	switch m := m.(type) {
	case *recordv1.MeterRegistration:
		return &certified{m.GetMeterId(), m.GetVerification().GetCertificate(), m.GetSite().GetName(), m.GetSeal()}
	case *recordv1.MeterReverification:
		c := &certified{meter: m.GetMeterId(), certificate: m.GetVerification().GetCertificate(), seal: m.GetSeal()}
		if before != nil {
			c.site = before.Site
		}
		return c
	case *recordv1.MeterStatus:
		if m.GetVerification() == nil {
			return nil
		}
		c := &certified{meter: m.GetMeterId(), certificate: m.GetVerification().GetCertificate()}
		if before != nil {
			c.site, c.seal = before.Site, before.Seal
		}
		return c
	}
	return nil
}

// Questions returns questions about likely mistakes in the statements. The values in noCertificate are
// placeholders, such as "simulated", that any number of meters may use as their certificate.
func (b Batch) Questions(known *Known, now time.Time, noCertificate ...string) ([]statement.Question, error) {
	var questions []statement.Question
	first := make(map[string]string) // first meter seen with each certificate
	recorded := known.certificates()
	schemas := remembered(known.Schemas(statement.BuiltIn))
	for i, e := range b {
		if e.PayloadType == record.TypeApproval {
			terms, err := approval.Parse(e.Payload)
			if err != nil {
				return nil, err
			}
			v := &recordv1.Verification{ValidFromUnixNano: now.UnixNano() - 1, ValidUntilUnixNano: terms.NotAfterUnix * 1e9}
			if doubts := statement.DoubtfulVerification(v, now); len(doubts) > 0 {
				questions = append(questions, statement.Question{Answer: statement.OddDates, About: terms.Subject(),
					Text: "is the end of the approval right? " + strings.Join(doubts, "; ")})
			}
			continue
		}
		m, err := statement.Decode(e)
		if err != nil {
			return nil, err
		}
		before, err := known.before(i, m)
		if err != nil {
			return nil, err
		}
		asked := append(statement.OddTimes(m, now), known.OddParameters(m, schemas)...)
		asked = append(asked, oddTLSKey(m)...)
		asked = append(asked, oddPosition(m)...)
		if c := certifiedBy(m, before); c != nil && c.certificate != "" && !slices.Contains(noCertificate, c.certificate) {
			asked = append(asked, c.seen()...)
			asked = append(asked, c.shared(first, recorded)...)
		}
		subject, err := state.SubjectOf(e)
		if err != nil {
			return nil, err
		}
		for _, q := range asked {
			q.About = subject
			questions = append(questions, q)
		}
	}
	return questions, nil
}

// OddParameters is like [statement.OddParameters], but takes a meter's number of channels from the ledger if it can.
func (k *Known) OddParameters(m proto.Message, schemas statement.Schemas) []statement.Question {
	p, ok := m.(*recordv1.MeterParameters)
	if !ok || k == nil || k.Ledger == nil {
		return statement.OddParameters(m, schemas)
	}
	meter, err := state.GetMeter(k.Ledger, p.GetMeterId())
	if err != nil || meter == nil {
		return statement.OddParameters(m, schemas)
	}
	registered, err := state.ParametersAt(meter, 0)
	if err != nil {
		return statement.OddParameters(m, schemas)
	}
	whole := &recordv1.MeterRegistration{Algorithm: p.GetAlgorithm(), Channels: registered.Channels,
		Parameters: p.GetParameters(), SampleRateMillihertz: p.GetSampleRateMillihertz()}
	return statement.OddParameters(whole, schemas)
}

// seen returns a question if the signer cannot see the instrument's site or seal.
func (c *certified) seen() []statement.Question {
	var missing []string
	if c.site == "" {
		missing = append(missing, "site")
	}
	if c.seal == "" {
		missing = append(missing, "seal")
	}
	if len(missing) == 0 {
		return nil
	}
	return []statement.Question{{Answer: statement.Unseen, Text: fmt.Sprintf("certificate %q is for an instrument "+
		"whose %s is not known here: have you seen the certificate yourself?",
		c.certificate, strings.Join(missing, " and "))}}
}

// oddPosition returns a question if a statement gives a meter only one of its two coordinates.
func oddPosition(m proto.Message) []statement.Question {
	sited, ok := m.(interface{ GetSite() *recordv1.Site })
	if !ok {
		return nil
	}
	hasLatitude := sited.GetSite().GetLatitudeE7() != 0
	hasLongitude := sited.GetSite().GetLongitudeE7() != 0
	if hasLatitude == hasLongitude {
		return nil
	}
	return []statement.Question{{Answer: statement.OddNumbers,
		Text: "one of the site's coordinates is 0: is the meter really on the equator or the prime meridian?"}}
}

// MetersOf returns the meters that statements are about, and the verification certificates that they give, except
// those in noCertificate. Known.Meters needs only the meters that have one of these ids or certificates.
func MetersOf(messages []proto.Message, noCertificate ...string) (ids, certificates []string) {
	for _, m := range messages {
		if about, ok := m.(interface{ GetMeterId() string }); ok && record.CheckID(about.GetMeterId()) == nil {
			ids = append(ids, about.GetMeterId())
		}
		if c := certifiedBy(m, nil); c != nil && c.certificate != "" && !slices.Contains(noCertificate, c.certificate) {
			certificates = append(certificates, c.certificate)
		}
	}
	return ids, certificates
}

// Messages returns the statements that are valid protobuf messages. An approval is not one.
func (b Batch) Messages() (messages []proto.Message) {
	for _, e := range b {
		if m, err := statement.Decode(e); err == nil {
			messages = append(messages, m)
		}
	}
	return messages
}

// certificates returns the listed meters by certificate number, in ascending order.
func (k *Known) certificates() map[string][]string {
	if k == nil {
		return nil
	}
	meters := make(map[string][]string)
	for _, id := range slices.Sorted(maps.Keys(k.Meters)) {
		number := record.FoldCertificate(k.Meters[id].GetVerification().GetCertificate())
		meters[number] = append(meters[number], id)
	}
	return meters
}

// shared returns a question if another meter has the same certificate.
func (c *certified) shared(first map[string]string, recorded map[string][]string) []statement.Question {
	number := record.FoldCertificate(c.certificate)
	other, where := first[number], "in this file"
	first[number] = cmp.Or(other, c.meter)
	if at := slices.IndexFunc(recorded[number], func(id string) bool { return id != c.meter }); other == "" && at >= 0 {
		other, where = recorded[number][at], "on the ledger"
	}
	if other == "" {
		return nil
	}
	return []statement.Question{{Answer: statement.SharedCertificate, Text: fmt.Sprintf("certificate %q is also given "+
		"for meter %s %s: does it cover both meters?", c.certificate, other, where)}}
}
