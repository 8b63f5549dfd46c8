package web

import (
	"errors"
	"io/fs"
	"net/http"
	"slices"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// challengedDay lists the meters whose measurements of one day are contested or corrected in the current ledger. A
// closed day's files never change, so they cannot show a later statement.
type challengedDay struct {
	Meters []challengedMeter `json:"meters"`
	// Unexamined lists the meters that were skipped because of maxExamined, although they have statements that may
	// concern the day.
	Unexamined []string `json:"unexamined"`
	AsOf       string   `json:"as_of"`
}

type challengedMeter struct {
	Meter   string   `json:"meter"`
	Periods []period `json:"periods"` // only those that are contested or corrected
}

// maxExamined bounds the work for one day: each meter takes two calls to a replica.
const maxExamined = 25

// challenged returns the challengedDay for the meters that measured on one UTC day.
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
	register, err := s.register(r.Context(), from)
	if err != nil {
		return nil, err
	}
	day := receipt.Span{From: from.UnixNano(), Until: from.AddDate(0, 0, 1).UnixNano()}
	examined := 0
	answer := challengedDay{Meters: []challengedMeter{}, Unexamined: []string{}}
	var ids []string
	for _, row := range summary.Meters {
		if row.Measured > 0 {
			ids = append(ids, row.Meter)
		}
	}
	if err := register.loadDoubts(r.Context()); err != nil {
		return nil, err
	}
	equivocations, err := s.equivocations(r.Context(), register.ledger)
	if err != nil {
		return nil, err
	}
	filter := objections.Filter{Doubts: register.doubts,
		Module: func(id digest.Digest) (*statev1.Algorithm, *approval.Approval, error) {
			of, err := register.moduleOf(id)
			if err != nil {
				return nil, nil, err
			}
			return of.value, of.terms, nil
		}}
	err = register.each(r.Context(), ids, func(m *registered) error {
		may, err := filter.MayObject(m.id, m.meter, day, false)
		if err != nil {
			return err
		}
		if !may && !equivocations.Has(m.id) {
			return nil
		}
		if examined++; examined > maxExamined {
			answer.Unexamined = append(answer.Unexamined, m.id)
			return nil
		}
		periods, err := s.challengedPeriods(r, register, m, day)
		if len(periods) > 0 {
			answer.Meters = append(answer.Meters, challengedMeter{m.id, periods})
		}
		return err
	})
	answer.AsOf = dateOf(r.Context())
	return answer, err
}

func (s *Server) challengedPeriods(r *http.Request, register *register, m *registered, day receipt.Span) ([]period,
	error) {
	stated, err := s.statementsOn(r.Context(), register.ledger, m)
	if err != nil {
		return nil, err
	}
	periods, err := s.periods(r.Context(), register.ledger, m, stated, day.From, day.Until)
	return slices.DeleteFunc(periods, func(p period) bool {
		return p.Assessment == nil || p.Assessment.Outcome == receipt.OutcomeUnchallenged
	}), err
}

// flagged returns the meters that the statistics flag on or after the newest closed day, each with the newest day on
// which it was flagged. It is empty if the daily files cannot be read; the statistics page reports that.
func (s *Server) flagged(meters []*listed) map[string]string {
	found := map[string]string{}
	if s.daily == nil {
		return found
	}
	files := daily.Open(s.daily)
	index, err := files.Index()
	if err != nil {
		return found
	}
	days, _ := newest(index, len(index.Provisional)+1) // the statistics page reports a malformed index
	for _, day := range days {
		outliers, err := files.Outliers(day)
		midnight, dayErr := daily.ParseDay(day)
		if err != nil || dayErr != nil {
			continue
		}
		for _, o := range outliers.Outliers {
			found[o.Meter] = day
		}
		if inspections, err := files.Inspections(day); err == nil { // an earlier release wrote no inspection files
			for _, f := range inspections.Flags {
				found[f.Meter] = day
			}
		}
		for _, m := range meters {
			if m.correctedFrom > midnight.UnixNano() {
				found[m.id] = day
			}
		}
	}
	return found
}
