package web

import (
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// challengedDay lists the meters whose measurements of one day are contested or corrected by today's ledger. A closed
// day's files never change, so they cannot show a later statement.
type challengedDay struct {
	Meters []challengedMeter `json:"meters"`
	// Unexamined are the meters beyond maxExamined that have statements that may concern the day.
	Unexamined []string `json:"unexamined"`
}

type challengedMeter struct {
	Meter   string   `json:"meter"`
	Periods []period `json:"periods"` // only those that are contested or corrected
}

// maxExamined bounds the work for one day: each meter takes two calls to a replica.
const maxExamined = 25

// challenged answers for the meters that measured on one UTC day.
func (s *Server) challenged(r *http.Request) (any, error) {
	from, err := daily.ParseDay(r.PathValue("day"))
	if err != nil {
		return nil, reason.New(reason.Malformed, "%.60s", err.Error())
	}
	summary, err := new(daily.Summary), fs.ErrNotExist
	if s.daily != nil {
		summary, err = daily.Open(s.daily).Summary(r.PathValue("day"))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, reason.New(reason.NotFound, "there are no daily files for %s", r.PathValue("day"))
	}
	if err != nil {
		return nil, reason.New(reason.NotReady, "the daily files cannot be read: %v", err)
	}
	register, err := s.register(from)
	if err != nil {
		return nil, err
	}
	day := &statev1.Span{FromUnixNano: from.UnixNano(), UntilUnixNano: from.AddDate(0, 0, 1).UnixNano()}
	examined := 0
	answer := challengedDay{Meters: []challengedMeter{}, Unexamined: []string{}}
	for _, row := range summary.Meters {
		if row.Measured == 0 {
			continue
		}
		m, err := register.find(row.Meter)
		if err != nil {
			return nil, err
		}
		if may, err := register.mayBeChallenged(m, day); err != nil {
			return nil, err
		} else if !may {
			continue
		}
		if examined++; examined > maxExamined {
			answer.Unexamined = append(answer.Unexamined, m.id)
			continue
		}
		periods, err := s.challengedPeriods(r, register, m, day)
		if err != nil {
			return nil, err
		}
		if len(periods) > 0 {
			answer.Meters = append(answer.Meters, challengedMeter{m.id, periods})
		}
	}
	return answer, nil
}

func (s *Server) challengedPeriods(r *http.Request, register *register, m *registered, day *statev1.Span) ([]period,
	error) {
	stated, err := s.statementsOn(r.Context(), register.ledger, m)
	if err != nil {
		return nil, err
	}
	periods, err := s.periods(r.Context(), register.ledger, m, stated, day.GetFromUnixNano(), day.GetUntilUnixNano())
	return slices.DeleteFunc(periods, func(p period) bool {
		return p.Assessment == nil || p.Assessment.Outcome == receipt.OutcomeUnchallenged
	}), err
}

// mayBeChallenged is a filter that needs no replica. It reports false only if no statement can concern the meter's
// captures in the span.
func (r *register) mayBeChallenged(m *registered, span *statev1.Span) (bool, error) {
	from, last := span.GetFromUnixNano(), span.GetUntilUnixNano()-1
	overlaps := func(s *statev1.Span) bool {
		return s.GetFromUnixNano() <= last && (s.GetUntilUnixNano() == 0 || s.GetUntilUnixNano() > from)
	}
	coversAll := func(s *statev1.Span) bool { return s.GetFromUnixNano() <= from && s.GetUntilUnixNano() > last }
	later := func(v *statev1.Reverification) bool { return v.GetFromUnixNano() > from }
	changed := len(m.meter.GetStatements()) > 1 || m.meter.GetLastCorrection() != nil
	if changed && (state.MeterStandingAt(m.meter, last) != state.MeterInService ||
		!slices.ContainsFunc(m.meter.GetVerifications(), coversAll) ||
		slices.ContainsFunc(m.meter.GetSuspensions(), overlaps) ||
		slices.ContainsFunc(m.meter.GetReverifications(), later)) {
		return true, nil
	}
	if m.meter.GetLastCorrection() != nil && len(m.meter.GetParameters()) > 0 {
		return true, nil // the state does not record which parameters a correction names
	}
	versions, err := parametersDuring(m.meter, from, last+1)
	if err != nil {
		return false, err
	}
	subjects := []string{record.SubjectMeter(m.id)}
	for _, p := range versions {
		of, err := r.moduleOf(p.Algorithm)
		if err != nil {
			return false, err
		}
		if of.value.GetLast().GetSequence() > 1 && (state.AlgorithmStanding(of.value, of.terms, from) != state.InForce ||
			state.AlgorithmStanding(of.value, of.terms, last) != state.InForce ||
			slices.ContainsFunc(of.value.GetSuspensions(), overlaps)) {
			return true, nil
		}
		subjects = append(subjects, record.SubjectAlgorithm(p.Algorithm))
	}
	// The state does not list a meter's verifications by digest, so a doubt about any statement is taken to concern a
	// meter that has more than its registration.
	subjects = append(subjects, record.SubjectStatement(digest.Digest(m.meter.GetRegistration())))
	if changed {
		subjects = append(subjects, r.doubtedStatements()...)
	}
	for _, about := range subjects {
		doubts, err := state.GetDoubts(r.ledger, about)
		if err != nil || slices.ContainsFunc(doubts.GetSpans(), overlaps) {
			return err == nil, err
		}
	}
	return false, nil
}

// doubtedStatements returns the subjects of all statements about which there is or was a doubt.
func (r *register) doubtedStatements() []string {
	if r.doubts == nil {
		r.doubts = []string{}
		for _, id := range r.ledger.IDs(state.DoubtKey("statement/")) {
			r.doubts = append(r.doubts, "statement/"+id)
		}
	}
	return r.doubts
}

// mayBeCorrectedSince reports whether a meter has a correction, and parameters that replaced others after a time.
func mayBeCorrectedSince(meter *statev1.Meter, since time.Time) bool {
	return meter.GetLastCorrection() != nil && slices.ContainsFunc(meter.GetParameters(), func(v *statev1.Version) bool {
		return v.GetFromUnixNano() > since.UnixNano()
	})
}

// flagged returns the meters that the statistics flag on their newest closed day or later, each with the newest such
// day. It is empty if the daily files cannot be read; the statistics page reports that.
func (s *Server) flagged(meters []*registered) map[string]string {
	found := map[string]string{}
	if s.daily == nil {
		return found
	}
	files := daily.Open(s.daily)
	index, err := files.Index()
	if err != nil {
		return found
	}
	for _, day := range newest(index, len(index.Provisional)+1) {
		outliers, err := files.Outliers(day)
		midnight, dayErr := daily.ParseDay(day)
		if err != nil || dayErr != nil {
			continue
		}
		for _, o := range outliers.Outliers {
			found[o.Meter] = day
		}
		for _, m := range meters {
			if mayBeCorrectedSince(m.meter, midnight) {
				found[m.id] = day
			}
		}
	}
	return found
}
