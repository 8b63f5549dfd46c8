package charging

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/internal/station/account"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

// Checked is one record with its verdict.
type Checked struct {
	*Record `json:"-"`

	Place   string          `json:"place"`
	Verdict receipt.Verdict `json:"verdict"`
	Why     string          `json:"why"`
	Remedy  string          `json:"remedy,omitempty"`
	Page    string          `json:"page,omitempty"`
	Station Station         `json:"station"`
	KeyFrom string          `json:"keyFrom,omitempty"` // source of the key: the file or the caller
	// OtherStation reports that the caller's key did not sign the record, but the key that came with it did.
	OtherStation bool   `json:"otherStation,omitempty"`
	Warning      string `json:"warning,omitempty"` // about a weak curve

	key *Key // the key that was tried
}

// Energy is the content of a session whose signatures are valid. It is only a claim unless its records are verified.
type Energy struct {
	Station  Station `json:"station"`
	Pages    string  `json:"pages"`
	WattHour string  `json:"energyWh,omitempty"` // exact value; absent after a refusal
	Refused  string  `json:"refused,omitempty"`  // why there is no energy value
	Begin    string  `json:"registerBeginWh,omitempty"`
	End      string  `json:"registerEndWh,omitempty"`
	Register string  `json:"register,omitempty"` // OBIS identifier
	BegunAt  string  `json:"begunAt,omitempty"`  // RFC 3339, by the station's clock
	EndedAt  string  `json:"endedAt,omitempty"`
	// The reliability of these times, according to the record.
	BegunClock string `json:"begunClock,omitempty"`
	EndedClock string `json:"endedClock,omitempty"`
	NamesBy    string `json:"driverNamedBy,omitempty"` // which field names a driver, or might

	// PerSession reports that Register restarts with each session. Compensated reports that it excludes the cable's
	// loss.
	PerSession  bool `json:"perSession,omitempty"`
	Compensated bool `json:"lossCompensated,omitempty"`
	// The energy that the vehicle fed back, if the records have a register for it. It is not part of WattHour.
	ExportWattHour string `json:"exportEnergyWh,omitempty"`
	ExportRegister string `json:"exportRegister,omitempty"`
	// Remarks are errors that the station reports, but that leave the energy usable.
	Remarks []string `json:"remarks,omitempty"`

	values [ocmf2.ValueCount]int64
}

// Report is the result of checking a file.
type Report struct {
	Verdict  receipt.Verdict `json:"verdict"`
	Records  []Checked       `json:"records"`
	Sessions []Energy        `json:"sessions"`
	Alone    []string        `json:"incomplete,omitempty"` // genuine records of sessions that lack a page
	// Other lists ordinary genuine records that add no energy: fiscal readings and repetitions.
	Other []string `json:"other,omitempty"`
}

// Verify checks all records with the station's key, which the caller must have from another source than the records.
// If key is nil, it uses the key that came with each record. That can refute a record, but never verify it, because a
// forger includes a key too.
func Verify(records []*Record, key *Key) *Report {
	report := VerifySignatures(records, key)
	if key != nil {
		return report
	}
	for i := range report.Records {
		if c := &report.Records[i]; c.Verdict == receipt.Verified {
			c.Verdict = receipt.Undecidable
			c.Why = "it is signed with the key that came with it, which a forger could have included"
			c.Remedy = keyRemedy
		}
	}
	if report.Verdict == receipt.Verified {
		report.Verdict = receipt.Undecidable
	}
	return report
}

// VerifySignatures is like Verify, but also accepts the key that came with a record. The caller must find out whose
// key that is.
func VerifySignatures(records []*Record, key *Key) *Report {
	report := &Report{Verdict: receipt.Verified, Records: checkAll(records, key)}
	var signers []string
	genuine := map[string][]*Record{}
	for _, c := range report.Records {
		switch {
		case c.Verdict == receipt.Verified:
			signer := string(c.key.Point().Bytes())
			if genuine[signer] == nil {
				signers = append(signers, signer)
			}
			genuine[signer] = append(genuine[signer], c.Record)
		case c.Verdict == receipt.Refuted:
			report.Verdict = receipt.Refuted
		case report.Verdict == receipt.Verified:
			report.Verdict = receipt.Undecidable
		}
	}
	for _, signer := range signers {
		report.add(genuine[signer])
	}
	return report
}

// add lists the sessions among the genuine records of one key, in the order of the file.
func (r *Report) add(records []*Record) {
	pages, unnumbered := pagesOf(records)
	for _, record := range unnumbered {
		r.Alone = append(r.Alone, record.Place+": "+Refusal(ocmf2.MalformedRecord))
	}
	runs := groupPages(pages, new(account.SessionStarts)).runs
	var sessions []*run
	var latest account.Entry // the most recent session
	for i, one := range runs {
		own := one.entry()
		where := fmt.Sprintf("%s, page %s: ", one.first().record.Place, own.Pages())
		switch {
		case own.Repeats(&latest):
			r.Other = append(r.Other, where+"it repeats session "+latest.Pages())
		case one.isWhole():
			sessions = append(sessions, one)
			latest = own
		case own.Code == ocmf2.NoSession && (own.IsFiscal() || latest.LastPage()+1 == own.FirstPage()):
			r.Other = append(r.Other, where+"a reading outside any session")
		default:
			r.Alone = append(r.Alone, where+describeIncomplete(one, runs[i+1:]))
		}
	}
	slices.SortStableFunc(sessions, func(a, b *run) int { return cmp.Compare(a.first().index, b.first().index) })
	for _, s := range sessions {
		r.Sessions = append(r.Sessions, s.energy())
	}
}

// describeIncomplete explains why r is not a session. The runs in later have the same or higher page numbers.
func describeIncomplete(r *run, later []*run) string {
	entry := r.entry()
	text := "no session has both its start and its end in these records"
	if len(later) > 0 && !r.last().ends {
		next := later[0].first()
		mayContinue := !next.begins && !next.IsFiscal()
		if mayContinue && next.FirstPage() > entry.LastPage()+1 {
			text += fmt.Sprintf("; the pages between T%d and T%d are missing", entry.LastPage(), next.FirstPage())
		}
	}
	if entry.Code == ocmf2.MeterError {
		text += "; " + Refusal(entry.Code)
	}
	return text
}

const (
	keyRemedy = "ask the operator for the station's public key, or read it from the station's label, and give it " +
		"with --public-key"
	curveRemedy  = "ask the station's maker for a program that checks this signature"
	otherStation = "from another station"
)

// checkAll checks records. A record that verifies only under its own key is treated as coming from another station,
// unless the given key verifies another record of the station that it names.
func checkAll(records []*Record, key *Key) []Checked {
	var list []Checked
	verifiedStations := map[Station]bool{}
	for _, r := range records {
		c := check(r, key)
		list = append(list, c)
		if c.Verdict == receipt.Verified {
			verifiedStations[c.Station] = true
		}
	}
	if key == nil {
		return list
	}
	for i := range list {
		c := &list[i]
		if verifiedStations[c.Station] {
			continue
		}
		cameWithOtherKey := c.Key != nil && !key.same(c.Key)
		if !cameWithOtherKey || check(c.Record, nil).Verdict != receipt.Verified {
			continue
		}
		c.OtherStation = true
		c.Remedy = ""
		if c.Verdict == receipt.Refuted { // otherwise Why names the two curves
			c.Why = "this station's key did not sign it"
		}
		c.Why += fmt.Sprintf(
			"; it names %s, and is signed with the key that came with it, which may belong to a forger", c.Station)
	}
	return list
}

// headline returns the verdict in a driver's words.
func (c *Checked) headline() string {
	if c.OtherStation {
		return otherStation
	}
	return words[c.Verdict]
}

// check returns the verdict on r under key or, if key is nil, under the key that came with r.
func check(r *Record, key *Key) Checked {
	c := Checked{Record: r, Place: r.Place, Page: r.member("PG"), Station: r.Station(), KeyFrom: "caller"}
	unknown := func(remedy, format string, args ...any) Checked {
		c.Why = fmt.Sprintf(format, args...)
		c.Remedy = remedy
		return c
	}
	var keyErr error
	if key == nil {
		key = r.Key
		keyErr = r.KeyFault
		c.KeyFrom = "file"
	}
	c.key = key
	named := curve.ByAlgorithm(r.Algorithm)
	switch {
	case keyErr != nil:
		return unknown(keyRemedy, "%v", keyErr)
	case named == nil:
		return unknown(curveRemedy, "it is signed with the algorithm %s, which OCMF does not define", r.Algorithm)
	case key == nil:
		c.KeyFrom = ""
		return unknown(keyRemedy, "no public key came with the record")
	case key.Point() == nil:
		return unknown(curveRemedy, "its key uses the curve %s, which OCMF does not define", key.Curve)
	case r.Algorithm != "" && named != key.Point().Curve:
		return unknown(keyRemedy, "it is signed with the curve %s, but its key uses the curve %s",
			named.Name, key.Curve)
	}
	if !r.signedBy(key.Point()) {
		if !key.Point().Curve.Fits([]byte(r.signature)) {
			return unknown("copy the record again; if that does not help, "+curveRemedy,
				"its signature cannot be checked: it is neither DER nor raw r and s for the curve %s", key.Curve)
		}
		c.Verdict = receipt.Refuted
		c.Why = "the holder of this key did not sign this: the record was changed, " +
			"or the key belongs to another station"
		return c
	}
	c.Verdict = receipt.Verified
	c.Why = "the holder of the key signed exactly this"
	c.Warning = key.Point().Curve.Warning()
	return c
}

// energy describes a whole session.
func (r *run) energy() Energy {
	own := r.entry()
	v := &own.Values
	e := Energy{Station: r.first().record.Station(), Pages: own.Pages(), values: *v,
		Register: r.identifier(own.Import().Code)}
	for _, p := range r.pages {
		if e.NamesBy == "" {
			e.NamesBy = p.record.Names()
		}
	}
	if n := v[ocmf2.ValueAssignmentError]; n != 0 {
		e.Remarks = append(e.Remarks, "the station reports "+ocmf2.AssignmentErrors[n-1]+
			" for the driver's identification: the session may be assigned to the wrong person")
	}
	if v[ocmf2.ValueTimeError] != 0 {
		e.Remarks = append(e.Remarks,
			"a time is marked as unusable, is unreadable or runs backwards: do not bill by time")
	}
	if own.Code != ocmf2.Valid {
		e.Refused = Refusal(own.Code)
		return e
	}
	wh := func(mWh int64) string { return approval.Decimal(mWh, -3) }
	register := own.Import()
	e.WattHour = wh(own.ImportEnergy())
	e.Begin = wh(register.Begin)
	e.End = wh(register.End)
	e.PerSession = register.Code.PerSession()
	e.Compensated = register.Code.Compensated()
	if own.Export().Present() {
		e.ExportWattHour = wh(own.ExportEnergy())
		e.ExportRegister = r.identifier(own.Export().Code)
	}
	describeClock := func(state int64) string {
		switch {
		case v[ocmf2.ValueTimeError] != 0:
			return "the session's times are not usable"
		case state == 0:
			return Clock("")
		}
		return Clock(" " + ocmf2.ClockStates[state-1:state])
	}
	e.BegunAt = time.Unix(own.BegunAt(), 0).UTC().Format(time.RFC3339)
	e.EndedAt = time.Unix(own.EndedAt(), 0).UTC().Format(time.RFC3339)
	e.BegunClock = describeClock(v[ocmf2.ValueBegunClock])
	e.EndedClock = describeClock(v[ocmf2.ValueEndedClock])
	return e
}

// identifier returns a register's code as the station writes it, or "".
func (r *run) identifier(code ocmf2.Register) string {
	for _, reading := range ocmf.Readings(r.first().record.Payload) {
		if code != ocmf2.None && ocmf2.RegisterOf(reading.Identifier) == code {
			return reading.Identifier
		}
	}
	return ""
}

// Refusal returns the name and the meaning of a result code of either module version.
func Refusal(code uint32) string {
	for _, r := range ocmf2.Schema().Refusals {
		if r.Code == code {
			return r.Name + ": " + r.Description
		}
	}
	return fmt.Sprintf("code %d", code)
}
