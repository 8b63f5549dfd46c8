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

	_ "github.com/lacre-metrology/lacre/algorithms/all" // the registry below
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// registered is a meter as it stands for a capture at one time, by the certified statements.
type registered struct {
	id         string
	meter      *statev1.Meter
	parameters *claim.Parameters
	module     *module
	standing   state.MeterStanding
	hidden     bool // it may tell of one household, so its place is not shown
}

// module is the software that computes a meter's results.
type module struct {
	value    *statev1.Algorithm
	terms    *approval.Approval
	standing state.Standing
}

// register looks meters up in one snapshot, for captures at one time.
type register struct {
	ledger     *follower.Snapshot
	atUnixNano int64
	modules    map[digest.Digest]*module
	doubts     []string // see doubtedStatements
}

func (s *Server) register(at time.Time) (*register, error) {
	snapshot, err := s.ledger.Snapshot()
	return &register{ledger: snapshot, atUnixNano: at.UnixNano(), modules: map[digest.Digest]*module{}}, err
}

// all are the meters by id.
func (r *register) all() ([]*registered, error) {
	var ids []string
	r.ledger.Keys(state.PrefixMeter, func(key string) { ids = append(ids, strings.TrimPrefix(key, state.PrefixMeter)) })
	slices.Sort(ids)
	list := make([]*registered, len(ids))
	for i, id := range ids {
		var err error
		if list[i], err = r.find(id); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func (r *register) find(id string) (*registered, error) {
	if err := record.CheckID(id); err != nil {
		return nil, err
	}
	enrolled, err := state.GetEnrolled(r.ledger, id)
	if err != nil {
		return nil, err
	}
	if enrolled == nil {
		return nil, reason.New(reason.NotFound, "meter %s is not registered", id)
	}
	m := &registered{id: id, meter: enrolled.Meter, standing: state.MeterStandingAt(enrolled.Meter, r.atUnixNano)}
	if m.parameters, err = state.GetParameters(r.ledger, enrolled, r.atUnixNano); err != nil {
		return nil, err
	}
	if m.module, err = r.moduleOf(m.parameters.Algorithm); err != nil {
		return nil, err
	}
	audience := r.ledger.Config().Audience(m.module.terms.ModuleName)
	m.hidden = instrument.MayStandAtHome(m.parameters.Algorithm, audience == recordv1.Audience_AUDIENCE_EVERYBODY)
	return m, nil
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
	m := &module{value: value, terms: terms, standing: state.AlgorithmStanding(value, terms, r.atUnixNano)}
	r.modules[algorithm] = m
	return m, nil
}

// verifiedUntil is the end of the verification that covers the time of the register, or of the newest before it; 0 for
// none.
func (r *register) verifiedUntil(m *registered) int64 {
	for _, span := range slices.Backward(m.meter.GetVerifications()) {
		if span.GetFromUnixNano() <= r.atUnixNano {
			return span.GetUntilUnixNano()
		}
	}
	return 0
}

// doubted says whether a notified body doubts captures of that time because of the meter, its module or its
// parameters.
func (r *register) doubted(m *registered) (bool, error) {
	for _, about := range []string{record.SubjectMeter(m.id), record.SubjectAlgorithm(m.parameters.Algorithm),
		record.SubjectStatement(m.parameters.Statement)} {
		doubts, err := state.GetDoubts(r.ledger, about)
		if err != nil || state.Covers(doubts.GetSpans(), r.atUnixNano) {
			return err == nil, err
		}
	}
	return false, nil
}

// place is where a meter stands. Latitude and longitude are decimal degrees north and east; absent where nobody gave
// them.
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

// matches says whether a meter has every word that somebody looks for, without regard to capitals and accents.
func (m *registered) matches(words []string) bool {
	if len(words) == 0 {
		return true
	}
	text := m.id + "\n" + m.module.terms.ModuleName + "\n" + m.parameters.Seal
	if p := m.place(); p != nil {
		text += "\n" + p.Name
	}
	text = plain(text)
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}

// plain is a text for comparing: "São José" is "sao jose".
func plain(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return unicode.ToLower(r)
	}, norm.NFKD.String(text))
}

// signs are what one replica tells of meters beside what was stated: when they measured last.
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

// moment is a time for a page; empty for none. A span that never ends has none either.
func moment(unixNano int64) string {
	if unixNano == 0 || unixNano == math.MaxInt64 {
		return ""
	}
	return time.Unix(0, unixNano).UTC().Format(time.RFC3339)
}

// light is a state in one of three colours, the worst last.
type light string

const (
	good  light = "good"
	doubt light = "doubt"
	bad   light = "bad"
)

// worse orders lights.
func worse(a, b light) int {
	order := map[light]int{good: 0, doubt: 1, bad: 2}
	return cmp.Compare(order[a], order[b])
}

// soon is how long before its end a verification is shown as ending.
const soon = 30 * 24 * time.Hour

// judgement is what a capture of a meter is worth at the time of the register.
type judgement struct {
	Light    light `json:"light"`
	Doubted  bool  `json:"doubted,omitempty"`   // a notified body doubts captures of that time
	EndsSoon bool  `json:"ends_soon,omitempty"` // the verification that covers it
	// StandsOut is the newest day on which the statistics flag the meter, if that is a recent one.
	StandsOut string `json:"stands_out,omitempty"`
}

// flag turns a green light amber if the statistics flag the meter on a day, which is empty if they do not.
func (v *judgement) flag(day string) {
	if v.StandsOut = day; day != "" && v.Light == good {
		v.Light = doubt
	}
}

// judge is green for a meter whose captures count, amber where somebody should look, and red where they do not count.
func (r *register) judge(m *registered) (judgement, error) {
	doubted, err := r.doubted(m)
	v := judgement{Light: good, Doubted: doubted}
	if m.standing != state.MeterInService || m.module.standing != state.InForce {
		v.Light = bad
		return v, err
	}
	if v.EndsSoon = r.verifiedUntil(m) < r.atUnixNano+soon.Nanoseconds(); v.EndsSoon || doubted {
		v.Light = doubt
	}
	return v, err
}
