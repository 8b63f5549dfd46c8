package web

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"

	"golang.org/x/text/unicode/norm"

	_ "github.com/lacre-metrology/lacre/algorithms/builtin" // fills the registry of instruments
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// registered is a meter's state for a capture at a given time, according to the certified statements.
type registered struct {
	id         string
	meter      *statev1.Meter
	parameters *claim.Parameters
	module     *module
	standing   state.MeterStanding
	hidden     bool // the meter may reveal information about one household, so its place is not shown
	corrected  bool // the parameters in force were wrong; set by register.correct
}

// module is the software that computes a meter's results.
type module struct {
	value    *statev1.Algorithm
	terms    *approval.Approval
	standing state.Standing
	text     string // the name, normalised for searching
	hidden   bool   // see registered.hidden
}

// register looks up meters in one snapshot, for captures at a single time.
type register struct {
	ledger     *follower.Snapshot
	atUnixNano int64
	modules    map[digest.Digest]*module
	doubts     map[string]*statev1.Doubts // all doubts by subject; nil unless loadDoubts was called
	// statementsOn is Server.statementsOn.
	statementsOn func(context.Context, *follower.Snapshot, *registered) ([]receipt.Stated, error)
}

func (s *Server) register(ctx context.Context, at time.Time) (*register, error) {
	snapshot, err := s.snapshot(ctx)
	return &register{ledger: snapshot, atUnixNano: at.UnixNano(), modules: map[digest.Digest]*module{},
		statementsOn: s.statementsOn}, err
}

func (r *register) find(id string) (*registered, error) { return r.findIn(r.ledger, id) }

// findIn is like find but reads the meter's value from a view.
func (r *register) findIn(view state.View, id string) (*registered, error) {
	if err := record.CheckID(id); err != nil {
		return nil, err
	}
	enrolled, err := state.GetEnrolled(view, id)
	if err != nil {
		return nil, err
	}
	if enrolled == nil {
		return nil, reason.New(reason.NotFound, "meter %s is not registered", id)
	}
	m := &registered{id: id, meter: enrolled.Meter, standing: state.MeterStandingAt(enrolled.Meter, r.atUnixNano)}
	if m.parameters, err = state.GetParameters(view, enrolled, r.atUnixNano); err != nil {
		return nil, err
	}
	if m.module, err = r.moduleOf(m.parameters.Algorithm); err != nil {
		return nil, err
	}
	m.hidden = m.module.hidden
	return m, nil
}

// correct applies the meter's corrections to its parameters. The state does not have them, so it asks a replica.
func (r *register) correct(ctx context.Context, m *registered) error {
	if m.meter.GetLastCorrection() == nil {
		return nil
	}
	stated, err := r.statementsOn(ctx, r.ledger, m)
	if err != nil {
		return err
	}
	m.parameters, m.corrected, err = objections.AsCorrected(m.parameters, stated)
	return err
}

func (r *register) moduleOf(algorithm digest.Digest) (*module, error) {
	if known := r.modules[algorithm]; known != nil {
		return known, nil
	}
	value, err := state.GetAlgorithm(r.ledger, algorithm)
	if err != nil {
		return nil, err
	}
	terms, err := approval.ParseAccepted(value.GetApprovalPayload())
	if err != nil {
		return nil, err
	}
	public := r.ledger.Config().Audience(terms.ModuleName) == recordv1.Audience_AUDIENCE_EVERYBODY
	m := &module{value: value, terms: terms, standing: state.AlgorithmStanding(value, terms, r.atUnixNano),
		text: plain(terms.ModuleName), hidden: instrument.MayStandAtHome(algorithm, public)}
	r.modules[algorithm] = m
	return m, nil
}

// verifiedUntil returns the end of the verification that covers the register's time, or else of the newest earlier
// one. It returns 0 if there is none.
func (r *register) verifiedUntil(m *registered) int64 {
	for _, span := range slices.Backward(m.meter.GetVerifications()) {
		if span.GetFromUnixNano() <= r.atUnixNano {
			return span.GetUntilUnixNano()
		}
	}
	return 0
}

// doubted reports whether a notified body doubts captures at the register's time because of the meter, its module
// or its parameters.
func (r *register) doubted(m *listed) (bool, error) {
	if r.doubts != nil && len(r.doubts) == 0 {
		return false, nil
	}
	for _, about := range []string{record.SubjectMeter(m.id), record.SubjectAlgorithm(m.algorithm.Value()),
		record.SubjectStatement(m.parameters)} {
		doubts, err := r.doubtsAbout(about)
		if err != nil || state.Covers(doubts.GetSpans(), r.atUnixNano) {
			return err == nil, err
		}
	}
	return false, nil
}

func (r *register) doubtsAbout(subject string) (*statev1.Doubts, error) {
	if r.doubts != nil {
		return r.doubts[subject], nil
	}
	return state.GetDoubts(r.ledger, subject)
}

// place is a meter's location. Latitude and longitude are in decimal degrees north and east, and are omitted if
// none were given.
type place struct {
	Name      string      `json:"name"`
	Lane      uint32      `json:"lane,omitempty"`
	Latitude  json.Number `json:"latitude,omitempty"`
	Longitude json.Number `json:"longitude,omitempty"`
}

func (m *registered) place() *place {
	site := m.parameters.Site
	if m.hidden || site == nil {
		return nil
	}
	p := &place{Name: site.GetName(), Lane: site.GetLane()}
	if north, east := site.GetLatitudeE7(), site.GetLongitudeE7(); north != 0 || east != 0 {
		p.Latitude = json.Number(approval.ShortDecimal(int64(north), -7))
		p.Longitude = json.Number(approval.ShortDecimal(int64(east), -7))
	}
	return p
}

// matches reports whether a meter matches every search word, ignoring case and accents.
// The meter must come from the listing that returned r, which has therefore read its module.
func (r *register) matches(m *listed, words []string) bool {
	return !slices.ContainsFunc(words, func(word string) bool {
		return !strings.Contains(m.text, word) && !strings.Contains(r.modules[m.algorithm.Value()].text, word)
	})
}

// plain normalises text for comparison: "São José" becomes "sao jose".
func plain(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return unicode.ToLower(r)
	}, norm.NFKD.String(text))
}

// signs asks one replica when the meters last measured, because the statements do not record that.
func (s *Server) signs(ctx context.Context, ids []string) (map[string]*ledgerv1.ListedMeter, error) {
	signs := map[string]*ledgerv1.ListedMeter{}
	if len(ids) == 0 {
		return signs, nil
	}
	err := s.ask(ctx, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
		answer, err := replica.ListMeters(ctx, &ledgerv1.ListMetersRequest{MeterIds: ids, PageSize: uint32(len(ids))})
		for _, m := range answer.GetMeters() {
			signs[m.GetMeterId()] = m
		}
		return err
	})
	return signs, err
}

// moment formats a time for a page. It returns "" if there is no time, and for the end of a span that never ends.
func moment(unixNano int64) string {
	if unixNano == 0 || unixNano == math.MaxInt64 {
		return ""
	}
	return time.Unix(0, unixNano).UTC().Format(time.RFC3339)
}

// light is a traffic-light status. The constants are in order from best to worst.
type light string

const (
	good  light = "good"
	doubt light = "doubt"
	bad   light = "bad"
)

// worse compares two lights. The result is positive if a is worse than b.
func worse(a, b light) int {
	order := map[light]int{good: 0, doubt: 1, bad: 2}
	return cmp.Compare(order[a], order[b])
}

// soon is how long before its expiry a verification is shown as expiring.
const soon = 30 * 24 * time.Hour

// judgement is the status of a meter's captures at the register's time.
type judgement struct {
	Light    light `json:"light"`
	Doubted  bool  `json:"doubted,omitempty"`   // a notified body doubts captures of that time
	EndsSoon bool  `json:"ends_soon,omitempty"` // the covering verification expires soon
	// Corrected reports that the parameters of that time were wrong, and are shown as corrected.
	Corrected bool `json:"corrected,omitempty"`
	// StandsOut is the newest day on which the statistics flag the meter, if that day is recent.
	StandsOut string `json:"stands_out,omitempty"`
}

// flag records the day on which the statistics flag the meter, and turns a green light amber. day is empty if the
// meter is not flagged.
func (v *judgement) flag(day string) {
	v.StandsOut = day
	if day != "" && v.Light == good {
		v.Light = doubt
	}
}

// judge returns green if the meter's captures are valid, amber if the meter needs attention, and red if its
// captures are not valid.
func (r *register) judge(m *listed) (judgement, error) {
	module, err := r.moduleOf(m.algorithm.Value())
	if err != nil {
		return judgement{}, err
	}
	doubted, err := r.doubted(m)
	v := judgement{Light: good, Doubted: doubted, Corrected: m.corrected}
	if m.standing != state.MeterInService || module.standing != state.InForce {
		v.Light = bad
		return v, err
	}
	if v.EndsSoon = m.verifiedUntil < r.atUnixNano+soon.Nanoseconds(); v.EndsSoon || doubted {
		v.Light = doubt
	}
	return v, err
}
