package charging

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

// Pages holds the pagination and register readings of a session on the ledger.
type Pages struct {
	First, Last int64 // page numbers of the session's first and last records
	Begin, End  int64 // register readings, in mWh
	Refused     bool  // the module returned no energy, so the register readings are ignored
}

func (s *Session) pages() Pages {
	v := s.Result.Values
	return Pages{First: v[ocmf.ValueFirstPage], Last: v[ocmf.ValueLastPage], Begin: v[ocmf.ValueRegisterBegin],
		End: v[ocmf.ValueRegisterEnd], Refused: s.Result.Code != ocmf.Valid}
}

// Plan describes how a station's records will be imported.
type Plan struct {
	Import []*Session // to be measured, in the order of their pages
	Known  int        // sessions that the ledger has
	Left   []string   // what cannot be imported, and why
	Gaps   []string   // pages missing between the ledger's sessions and the new ones
}

// NewPlan compares a station's records with its sessions on the ledger. It omits records in which the register
// decreases or the pages do not increase by one.
//
// NewPlan supports only version 1.0.0 of the module, and omits all sessions after a restart of the page counter or
// of the register. Ledger.Plan has neither limit.
func NewPlan(records []*Record, key *Key, have []Pages) (*Plan, error) {
	p := new(Plan)
	var good []*Record
	for _, c := range checkAll(records, key) {
		switch r := c.Record; {
		case c.Verdict != receipt.Verified:
			p.leaveOut(r, "%s: %s", c.headline(), c.Why)
		case c.key.Point().Curve != curve.P256:
			p.leaveOut(r, "its key uses the curve %s, but module ocmf 1.0.0 checks only P-256", c.key.Curve)
		case pageNumber(r) < 0:
			p.leaveOut(r, "page %q does not belong to a transaction", r.member("PG"))
		default:
			good = append(good, r)
		}
	}
	if stations := byStation(good); len(stations) > 1 {
		return nil, fmt.Errorf("these records come from at least two stations, %s and %s: import each station into a "+
			"separate meter", stations[0][0].Station(), stations[1][0].Station())
	}
	slices.SortStableFunc(good, func(a, b *Record) int { return cmp.Compare(pageNumber(a), pageNumber(b)) })
	sessions, alone := Sessions(good)
	for _, r := range alone {
		p.leaveOut(r, "page T%d: another page of its session is missing", pageNumber(r))
	}
	have = slices.Clone(have)
	slices.SortFunc(have, byPage)
	for _, s := range sessions {
		have = p.place(s, have)
	}
	for i := 1; i < len(have); i++ {
		from := have[i-1].Last + 1
		to := have[i].First - 1
		if from == to {
			p.Gaps = append(p.Gaps, fmt.Sprintf("T%d", from))
		} else if from < to {
			p.Gaps = append(p.Gaps, fmt.Sprintf("T%d to T%d", from, to))
		}
	}
	return p, nil
}

// byStation splits records by the station that they name, and keeps their order.
func byStation(records []*Record) (lists [][]*Record) {
	at := map[Station]int{}
	for _, r := range records {
		station := r.Station()
		i, known := at[station]
		if !known {
			i = len(lists)
			at[station] = i
			lists = append(lists, nil)
		}
		lists[i] = append(lists[i], r)
	}
	return lists
}

func byPage(a, b Pages) int { return cmp.Compare(a.First, b.First) }

func (p *Plan) leaveOut(r *Record, format string, args ...any) {
	p.Left = append(p.Left, r.Place+": "+fmt.Sprintf(format, args...))
}

// pageNumber returns a record's page number, or -1 if it is not a transaction page.
func pageNumber(r *Record) int64 { return ocmf.Page(ocmf.Member(r.Payload, "PG")) }

// place inserts a session among those on the ledger, if it is consistent with them.
func (p *Plan) place(s *Session, have []Pages) []Pages {
	own := s.pages()
	r := s.Records[0]
	at, known := slices.BinarySearchFunc(have, own, byPage)
	kwh := func(n int64) string { return approval.Field{Unit: "Wh", Scale: -3}.Value(n).Readable() }
	overlapsPrevious := at > 0 && have[at-1].Last >= own.First
	overlapsNext := at < len(have) && have[at].First <= own.Last
	switch {
	case known && have[at] == own:
		p.Known++
		return have
	case known || overlapsPrevious || overlapsNext:
		p.leaveOut(r,
			"page %s is already used by another session of this station: was the station's page counter reset?",
			s.Pages())
		return have
	}
	counted := func(p Pages) bool { return !p.Refused }
	if !own.Refused {
		if i := lastIndex(have[:at], counted); i >= 0 && have[i].End > own.Begin {
			p.leaveOut(r, "the register runs backwards: page T%d ended at %s, but page T%d begins at %s. "+
				"If the station's meter was replaced, register the new meter",
				have[i].Last, kwh(have[i].End), own.First, kwh(own.Begin))
			return have
		}
		if i := slices.IndexFunc(have[at:], counted); i >= 0 && own.End > have[at+i].Begin {
			p.leaveOut(r, "the register runs backwards: page T%d ends at %s, but page T%d on the ledger began at %s",
				own.Last, kwh(own.End), have[at+i].First, kwh(have[at+i].Begin))
			return have
		}
	}
	p.Import = append(p.Import, s)
	return slices.Insert(have, at, own)
}

func lastIndex(list []Pages, wanted func(Pages) bool) int {
	for i, p := range slices.Backward(list) {
		if wanted(p) {
			return i
		}
	}
	return -1
}

// ErrNoExtract reported a refused session that had no extract.
//
// Deprecated: Every session has an extract, and no function returns this error.
var ErrNoExtract = errors.New("it names its driver, and numbers alone do not show why it gives no energy")

// Recording returns the session as version 1.0.0 of the module takes it. If a record may name its driver, or that
// version would misread the session, the text is an extract of numbers alone, and the second result holds the signed
// records, which must be kept as sealed evidence.
func (s *Session) Recording() (text string, sealed string, err error) {
	result := resultOf(s.Records)
	correct := entryOf(&result)
	if len(s.Records) == 0 || !correct.HasPages() {
		return "", "", errors.New(Refusal(correct.Code))
	}
	m := version1Measurement(s.Records, &correct)
	return m.Text, m.Sealed, nil
}

// PagesOf reads a certified result of the module.
func PagesOf(result abi.Output) Pages {
	if len(result.Values) < ocmf.ValueCount {
		return Pages{Refused: true}
	}
	return (&Session{Result: result}).pages()
}
