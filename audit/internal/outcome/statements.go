package outcome

import (
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Subjects returns the prefixes of the subjects that an assessment depends on.
func Subjects() []string {
	return []string{record.SubjectMeter(""), history.AllModules, record.SubjectCorrection(""), record.SubjectDoubt("")}
}

// life holds the statements on one meter or module.
type life struct {
	chain   []receipt.Stated
	marks   []receipt.Stated // corrections and doubts
	indexes []uint64         // of chain and marks, ascending
	times   []int64          // capture times at which an assessment may change, ascending
}

// Statements are a ledger's statements on meters and modules. The zero value is empty.
type Statements struct {
	all     []receipt.Stated
	meters  map[string]*life
	modules map[digest.Digest]*life
	about   map[string]*life // by each subject that a doubt can be about
}

// Of returns the Statements of a list that is in the order of the ledger.
func Of(list []receipt.Stated) (s Statements, err error) {
	for _, st := range list {
		if err := s.Add(st); err != nil {
			return s, err
		}
	}
	return s, nil
}

// Below returns the statements that Add kept among the first records of the log, in order.
func (s *Statements) Below(size uint64) []receipt.Stated {
	end := len(s.all)
	for end > 0 && s.all[end-1].Index >= size {
		end--
	}
	return s.all[:end]
}

// Truncate forgets the statements that are not among the first records of the log.
func (s *Statements) Truncate(size uint64) (err error) {
	if below := s.Below(size); len(below) < len(s.all) {
		*s, err = Of(below)
	}
	return err
}

// Add takes the next statement of a ledger. It ignores statements on other subjects, and those that are not newer than
// the last one.
func (s *Statements) Add(st receipt.Stated) error {
	if n := len(s.all); n > 0 && st.Index <= s.all[n-1].Index {
		return nil
	}
	if s.about == nil {
		s.meters, s.modules, s.about = map[string]*life{}, map[digest.Digest]*life{}, map[string]*life{}
	}
	l, times, err := s.place(st)
	if err != nil {
		return fmt.Errorf("record %d: %w", st.Index, err)
	}
	if l == nil {
		return nil
	}
	s.all, l.indexes = append(s.all, st), append(l.indexes, st.Index)
	if kind := st.Envelope.PayloadType; kind == record.TypeCorrection || kind == record.TypeDoubt {
		l.marks = append(l.marks, st)
	} else {
		l.chain = append(l.chain, st)
	}
	l.times = append(l.times, times...)
	slices.Sort(l.times)
	l.times = slices.Compact(l.times)
	return nil
}

// place returns the life that a statement belongs to, if any, and the capture times that the statement names.
func (s *Statements) place(st receipt.Stated) (*life, []int64, error) {
	e := st.Envelope
	switch e.PayloadType {
	case record.TypeApproval:
		terms, err := approval.ParseAccepted(e.Payload)
		if err != nil {
			return nil, nil, err
		}
		if s.modules[terms.Module] == nil {
			l := new(life)
			s.modules[terms.Module], s.about[record.SubjectAlgorithm(terms.Module)] = l, l
		}
		second := int64(time.Second)
		return s.modules[terms.Module], []int64{terms.NotBeforeUnix * second, terms.NotAfterUnix * second}, nil
	case record.TypeAlgorithmStatus:
		m := new(recordv1.AlgorithmStatus)
		if err := record.Decode(e.Payload, record.MaxBytes, m); err != nil {
			return nil, nil, err
		}
		subject, err := state.SubjectOf(e)
		return s.about[subject], []int64{m.GetEffectiveAtUnixNano()}, err
	case record.TypeDoubt:
		m := new(recordv1.Doubt)
		err := record.Decode(e.Payload, record.MaxBytes, m)
		var times []int64
		for _, span := range m.GetSpans() {
			times = append(times, span.GetFromUnixNano(), span.GetUntilUnixNano())
		}
		return s.about[m.GetAbout()], times, err
	case record.TypeMeterRegistration, record.TypeMeterStatus, record.TypeMeterParameters, record.TypeMeterKeyRollover,
		record.TypeMeterReverification, record.TypeCorrection:
		return s.placeOnMeter(st)
	}
	return nil, nil, nil
}

func (s *Statements) placeOnMeter(st receipt.Stated) (l *life, times []int64, err error) {
	message, err := receipt.DecodeOnMeter(st.Envelope)
	if err != nil {
		return nil, nil, err
	}
	if m, ok := message.(interface{ GetMeterId() string }); ok {
		if l = s.meters[m.GetMeterId()]; l == nil {
			l = new(life)
			s.meters[m.GetMeterId()], s.about[record.SubjectMeter(m.GetMeterId())] = l, l
		}
		s.about[record.SubjectStatement(st.Envelope.Digest())] = l
	}
	if m, ok := message.(interface{ GetEffectiveAtUnixNano() int64 }); ok {
		// A broken seal contests the captures after the time that it names, not from that time.
		times = append(times, m.GetEffectiveAtUnixNano(), m.GetEffectiveAtUnixNano()+1)
	}
	if m, ok := message.(interface{ GetVerification() *recordv1.Verification }); ok {
		times = append(times, m.GetVerification().GetValidFromUnixNano(), m.GetVerification().GetValidUntilUnixNano())
	}
	return l, times, nil
}

// Site returns the site of a meter's parameters, as corrected.
func (s *Statements) Site(meter string, p *claim.Parameters) (*recordv1.Site, error) {
	l := s.meters[meter]
	if l == nil {
		return p.Site, nil
	}
	site, err := receipt.CorrectedSite(&receipt.Measurement{Claim: &claim.Claim{Registration: p.Statement}}, l.chain,
		l.marks)
	if site == nil {
		site = p.Site
	}
	return site, err
}
