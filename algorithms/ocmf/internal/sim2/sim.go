// Package sim2 generates recordings with known true values for version 2 of the charging module, on any curve.
package sim2

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	station "github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

// Text signs payloads and returns them as the module takes them.
func Text(key *curve.Simulated, payloads ...string) string {
	var b strings.Builder
	for _, payload := range payloads {
		b.WriteString(ocmf2.Signed(payload, key.Curve.Raw(key.Sign(sha256.Sum256([]byte(payload))))))
	}
	return b.String()
}

// Options describe a simulated session.
type Options struct {
	WattHours int64
	Pages     int    // 0 means one to three; a fault may need more
	Long      bool   // fill the recording with periodic readings
	Driver    bool   // the records name a driver, so the recording is an extract
	Fault     string // one of Faults, or ""
}

// fault is a defect in a session's records, and the refusal that it must cause.
type fault struct {
	name  string
	code  uint32
	pages int // minimum number of pages that the defect needs
	// One of these applies the defect: to the session, to its payloads before signing, or to the signed text.
	session  func(*station.Session)
	payloads func([]string) []string
	text     func(string, *rand.Rand) string
}

// replace returns a defect that replaces text in one page, or in all if page is -1.
func replace(page int, oldNew ...string) func([]string) []string {
	return func(payloads []string) []string {
		for i := range payloads {
			if page < 0 || i == page {
				payloads[i] = strings.NewReplacer(oldNew...).Replace(payloads[i])
			}
		}
		return payloads
	}
}

var faults = []fault{
	{name: "changed-reading", code: ocmf2.BadSignature, text: func(text string, _ *rand.Rand) string {
		return strings.Replace(text, `"RV":1`, `"RV":0`, 1)
	}},
	{name: "changed-signature", code: ocmf2.BadSignature, text: func(text string, rng *rand.Rand) string {
		at, digit := len(text)-len(`"}`)-1-rng.IntN(96), "0" // the shortest signature has 96 digits
		if text[at] == '0' {
			digit = "1"
		}
		return text[:at] + digit + text[at+1:]
	}},
	{name: "meter-error", code: ocmf2.MeterError, session: func(s *station.Session) { s.Status = "T" }},
	{name: "register-backwards", code: ocmf2.RegisterBackwards, session: func(s *station.Session) { s.End = s.Begin - 1 }},
	{name: "no-end", code: ocmf2.Incomplete, session: func(s *station.Session) { s.NoEnd = true }},
	{name: "cut", code: ocmf2.MalformedRecord, text: func(text string, rng *rand.Rand) string {
		return text[:len(text)-1-rng.IntN(100)]
	}},
	{name: "wrong-order", code: ocmf2.WrongOrder, pages: 2,
		payloads: func(p []string) []string { return append(p[:1:1], p...) }},
	{name: "missing-page", code: ocmf2.MissingPage, pages: 3,
		payloads: func(p []string) []string { return slices.Delete(p, 1, 2) }},
	{name: "error-in-between", code: ocmf2.MeterError, pages: 3, payloads: replace(1, `"EF":""`, `"EF":"E"`)},
	{name: "too-many-pages", code: ocmf2.TooManyPages, pages: ocmf2.MaxPages + 1},
	{name: "two-sessions", code: ocmf2.TwoSessions, pages: 3, payloads: replace(1, `"TX":"C"`, `"TX":"E"`)},
	{name: "fiscal", code: ocmf2.NoSession, payloads: replace(-1, `"PG":"T`, `"PG":"F`)},
	{name: "unknown-register", code: ocmf2.UnknownRegister, payloads: replace(-1, "1-0:1.8.0", "1-0:3.8.0")},
	{name: "spike", code: ocmf2.ImplausibleEnergy, session: func(s *station.Session) { s.End = 1<<32 - 1 }},
}

// Faults returns the names of the faults. They include those of version 1.0.0.
func Faults() []string {
	names := make([]string, len(faults))
	for i, f := range faults {
		names[i] = f.name
	}
	return names
}

// Recording returns a random session signed by key, and the code that the module must return for it. The importer
// makes no extract of forged records or of broken pagination, so those faults ignore o.Driver.
func Recording(key *curve.Simulated, o Options, rng *rand.Rand) (text string, code uint32, err error) {
	var f fault
	if at := slices.Index(Faults(), o.Fault); at >= 0 {
		f = faults[at]
	} else if o.Fault != "" {
		return "", 0, fmt.Errorf("%q is not a fault of a charging record; want one of %s", o.Fault,
			strings.Join(Faults(), ", "))
	}
	if o.Pages == 0 {
		o.Pages = 1 + rng.IntN(3)
	}
	pages := max(o.Pages, f.pages)
	begin := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(rng.Int64N(365*24*3600)) * time.Second)
	s := station.Session{Station: station.Station, Page: 1 + rng.Int64N(1_000_000), Begin: 1_000_000 + rng.Int64N(900_000),
		BegunAt: begin, EndedAt: begin.Add(time.Duration(60+rng.IntN(40_000)) * time.Second),
		Separate: pages > 1, Middle: max(0, pages-2)}
	s.End = s.Begin + o.WattHours
	if o.Long {
		s.Between = 450
	}
	if o.Driver && f.text == nil && ocmf2.HasPages(f.code) {
		s.Driver = "04A2B6C1"
	}
	if f.session != nil {
		f.session(&s)
	}
	payloads := s.Payloads()
	if f.payloads != nil {
		payloads = f.payloads(payloads)
	}
	if s.Driver != "" {
		result := ocmf2.Read(payloads...)
		return result.Extract(), f.code, nil
	}
	if text = Text(key, payloads...); f.text != nil {
		text = f.text(text, rng)
	}
	return text, f.code, nil
}
