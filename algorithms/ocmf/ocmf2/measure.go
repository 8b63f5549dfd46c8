// Package ocmf2 is version 2 of the legally relevant software for charging records. Measure is the Go twin of the
// module in C: both return the same bytes for every input.
//
// A recording is one of:
//   - up to MaxPages signed records with consecutive pages, each as Signed writes it;
//   - an extract, as Extract writes it: the numbers alone, of records that only the importer has checked.
//
// Source: Open Charge Metering Format 1.4 (OCMF), SAFE e.V.,
// https://github.com/SAFE-eV/OCMF-Open-Charge-Metering-Format, OCMF-en.md.
//
// Invariants:
//   - All arithmetic is on integers, and no input makes it overflow.
//   - Every page from the begin to the end is checked, and an error in any of them voids the session.
//   - A recording never yields the energy of more than one session.
//
// Known holes: an extract has no signature; the value signatures_checked is then 0. The module sees one recording at a
// time, so it cannot detect pages that were combined across a restart of the page counter. The importer and the bill
// check that (package audit/internal/station/account).
package ocmf2

import (
	"crypto/sha256"
	"encoding/binary"
	"math/big"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/internal/twin"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/internal/scan"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

const extractMark = "EXTRACT"

// Measure implements the module's measure(): it maps exact input bytes (package abi) to result bytes. It does not
// retain or modify input.
func Measure(input []byte) []byte {
	var s session
	code := MalformedInput
	parameters := make([]int64, curve.ParameterCount)
	if t, ok := scan.Input(input, parameters, MaxText); ok {
		if key, err := curve.FromParameters(parameters); err == nil {
			code = s.run(t, key)
		}
	}
	return twin.Output(code, s.value[:])
}

// track follows one register through a session.
type track struct {
	register         Register
	begun, ended     bool
	first, last      int64 // mWh; the begin and end readings, if present
	highest          int64
	firstAt, lastAt  int64 // times in the form that moment() returns
	firstClock       int64
	lastClock        int64
	backwards, twice bool // a reading was too low; a second begin or end differed from the first
}

// session is the state of one call.
type session struct {
	value        [ValueCount]int64
	pages        int64
	fault        uint32 // the first error that voids the session
	begun, ended bool   // whether any reading began the session, and whether any ended it
	gateway      string // serial numbers in the first record
	meter        string
	events       string // the event counter EI of formats before 0.5
	tracks       [maxRegisters]track
	used         int // number of tracks in use
}

func (s *session) run(t scan.Text, key *curve.Key) uint32 {
	if i := t.Past(0, extractMark); i > 0 {
		return s.extract(t, i)
	}
	for i := 0; i == 0 || i < len(t); {
		if s.pages == MaxPages {
			return s.reject(TooManyPages)
		}
		from := t.Past(i, "OCMF|")
		to := from
		for to < len(t) && t[to] != '|' {
			to++
		}
		digits, size := t.Past(to, `|{"SD":"`), 2*key.Curve.Size
		end := t.Past(digits+2*size, `"}`)
		if from == 0 || digits == 0 || end == 0 {
			return s.reject(MalformedRecord)
		}
		r, ss := number(t[digits:digits+size]), number(t[digits+size:digits+2*size])
		if r == nil || ss == nil || !key.Verify(sha256.Sum256([]byte(t[from:to])), r, ss) {
			return s.reject(BadSignature)
		}
		s.value[ValueSignatures]++
		if code := s.page(t[from:to]); code != Valid {
			return s.reject(code)
		}
		i = t.PastSpace(end)
	}
	return s.conclude()
}

// number parses half of a signature. It returns nil unless all digits are hexadecimal.
func number(digits scan.Text) *big.Int {
	for i := range len(digits) {
		if hexDigit(digits[i]) < 0 {
			return nil
		}
	}
	n, _ := new(big.Int).SetString(string(digits), 16)
	return n
}

// reject clears the values of a recording that is not a run of genuine, consecutive pages.
func (s *session) reject(code uint32) uint32 {
	s.value = [ValueCount]int64{}
	return code
}

// void records an error that voids the session. The remaining pages are still read.
func (s *session) void(code uint32) {
	if s.fault == Valid {
		s.fault = code
	}
}

// page reads one payload. It returns an error only if the payload is not the next page.
func (s *session) page(t scan.Text) uint32 {
	v := &s.value
	object := t.Object()
	pagination := t.In(t.Member(object, "PG", scan.Span{}))
	if object.From == 0 || pagination == "" || pagination[0] != 'T' && pagination[0] != 'F' {
		return MalformedRecord
	}
	page, fiscal := whole(pagination[1:]), int64(0)
	if pagination[0] == 'F' {
		fiscal = 1
	}
	gateway, meter := t.In(t.Member(object, "GS", scan.Span{})), t.In(t.Member(object, "MS", scan.Span{}))
	switch {
	case page < 0:
		return MalformedRecord
	case s.pages == 0:
		v[ValueFirstPage] = page
		v[ValueFiscal] = fiscal
		s.gateway = gateway
		s.meter = meter
		if meter != "" {
			hash := sha256.Sum256([]byte(meter))
			v[ValueMeter] = int64(binary.BigEndian.Uint64(hash[:]) >> 8)
		}
	case fiscal != v[ValueFiscal], page <= v[ValueLastPage]:
		return WrongOrder
	case page != v[ValueLastPage]+1:
		return MissingPage
	}
	v[ValueLastPage] = page
	level := t.In(t.Member(object, "IL", scan.Span{}))
	for i, name := range AssignmentErrors {
		if level == name {
			v[ValueAssignmentError] = int64(i) + 1
		}
	}
	begun, ended := s.begun, s.ended
	s.readings(t, t.Member(object, "RD", scan.Span{}), &standardNames)
	if ended || s.pages > 0 && !begun && s.begun || gateway != s.gateway || meter != s.meter {
		s.void(TwoSessions)
	}
	s.pages++
	return Valid
}

// standardNames are the members of a reading.
var standardNames = names{"TM", "TX", "RV", "RI", "RU", "EF", "ST", "EI"}

// names lists the members of a reading, in the order of the constants below.
type names [8]string

// Indices into names.
const (
	readingTime = iota
	readingReason
	readingNumber
	readingRegister
	readingUnit
	readingErrors
	readingStatus
	readingEvents
)

// readings reads the array RD. A reading inherits the members that it omits from the one before it.
func (s *session) readings(t scan.Text, list scan.Span, members *names) {
	if list.To <= list.From || t.At(list.From) != '[' {
		s.void(MalformedRecord)
		return
	}
	var now [len(names{})]scan.Span
	for i := list.From + 1; ; {
		end := t.ElementEnd(i, list.To)
		open := t.Past(t.PastSpace(i), "{")
		if open == 0 {
			s.void(MalformedRecord)
			return
		}
		for at, name := range members {
			now[at] = t.Member(scan.Span{From: open, To: end}, name, now[at])
		}
		s.reading(t, &now)
		if end >= list.To || t.At(end) != ',' {
			return
		}
		i = end + 1
	}
}

func (s *session) reading(t scan.Text, now *[len(names{})]scan.Span) {
	reason := t.In(now[readingReason])
	errors := t.In(now[readingErrors])
	events := t.In(now[readingEvents])
	transaction := s.value[ValueFiscal] == 0
	begins := transaction && reason == "B"
	ends := transaction && len(reason) == 1 && strings.ContainsAny(reason, "ELRAP")
	s.begun, s.ended = s.begun || begins, s.ended || ends
	if s.events == "" {
		s.events = events
	}
	if reason == "X" || strings.Contains(errors, "E") || t.In(now[readingStatus]) != "G" ||
		events != "" && events != s.events {
		s.void(MeterError)
	}
	at, state := moment(t.In(now[readingTime])), clock(t.In(now[readingTime]))
	if at < 0 || strings.Contains(errors, "t") {
		s.value[ValueTimeError], at = 1, max(at, 0)
	}
	if s.used == 0 { // the times of a session without a known register
		if s.value[ValueBegunAt] == 0 {
			s.value[ValueBegunAt], s.value[ValueBegunClock] = at, state
		}
		s.value[ValueEndedAt], s.value[ValueEndedClock] = at, state
	}
	unit, places := t.In(now[readingUnit]), int64(3)
	if unit == "kWh" {
		places = 6
	} else if unit != "Wh" {
		return // a duration or a resistance
	}
	register := obis(t.In(now[readingRegister]))
	if register.properties() == 0 {
		return
	}
	i := 0
	for i < s.used && s.tracks[i].register != register {
		i++
	}
	counted := decimal(t.In(now[readingNumber]), places)
	if counted < 0 || i == maxRegisters {
		s.void(MalformedRecord)
		return
	}
	k := &s.tracks[i]
	if i == s.used {
		*k = track{register: register, begun: begins, first: counted, firstAt: at, firstClock: state}
		s.used++
	}
	switch {
	case begins && (!k.begun || counted != k.first || at != k.firstAt), ends && k.ended && counted != k.last:
		k.twice = true
	case k.ended: // a reading after the end does not count
	default:
		k.highest = max(k.highest, counted)
		k.backwards = k.backwards || counted < k.first || ends && counted < k.highest
		k.ended = ends
		k.last = counted
		k.lastAt = at
		k.lastClock = state
	}
}

// choose returns the best register that has a property in the first mask and none in the second, or nil. A register
// with both a begin and an end reading ranks above all others.
func (s *session) choose(wanted, unwanted int64) *track {
	var best *track
	highest := 0
	for i := range s.used {
		k := &s.tracks[i]
		rank, properties := k.register.rank(), k.register.properties()
		if k.begun && k.ended {
			rank += 16
		}
		if properties&wanted != 0 && properties&unwanted == 0 && rank > highest {
			best, highest = k, rank
		}
	}
	return best
}

// report stores the readings and the code of a register at the given indices of the values.
func (s *session) report(k *track, begin, end, register int) {
	if k == nil {
		return
	}
	if s.begun && s.ended && (!k.begun || !k.ended) {
		if register != ValueRegister {
			return // only the import register is required at both ends
		}
		s.void(Incomplete)
	}
	s.value[begin] = k.first
	s.value[end] = k.last
	s.value[register] = int64(k.register)
	if k.twice {
		s.void(TwoSessions)
	}
	if k.backwards {
		s.void(RegisterBackwards)
	}
	for i := range s.used { // the register of one tariff is not the whole energy if that of another tariff moved
		other := &s.tracks[i]
		if k.register.tariff() != 0 && other != k && other.register|0xFF00 == k.register|0xFF00 &&
			other.last != other.first {
			s.void(UnknownRegister)
		}
	}
}

// conclude chooses the registers after the last page.
func (s *session) conclude() uint32 {
	v := &s.value
	imported, exported := s.choose(imports, 0), s.choose(exports, 0)
	s.report(imported, ValueRegisterBegin, ValueRegisterEnd, ValueRegister)
	s.report(exported, ValueExportBegin, ValueExportEnd, ValueExportRegister)
	s.report(s.choose(imports, perSession), ValueTotalBegin, ValueTotalEnd, ValueTotalRegister)
	timed := imported
	if timed == nil {
		timed = exported
	}
	if timed != nil {
		v[ValueBegunAt], v[ValueBegunClock] = timed.firstAt, timed.firstClock
		v[ValueEndedAt], v[ValueEndedClock] = timed.lastAt, timed.lastClock
	}
	if v[ValueEndedAt] < v[ValueBegunAt] {
		v[ValueTimeError] = 1
	}
	switch {
	case s.fault != Valid:
		return s.fault
	case !s.begun && !s.ended:
		return NoSession
	case !s.begun || !s.ended:
		return Incomplete
	}
	return s.subtract()
}

// subtract computes the energies of a session that has no other error.
func (s *session) subtract() uint32 {
	v := &s.value
	imported, exported := v[ValueRegisterEnd]-v[ValueRegisterBegin], v[ValueExportEnd]-v[ValueExportBegin]
	total := v[ValueTotalEnd] - v[ValueTotalBegin]
	switch {
	case v[ValueRegister] == 0 && v[ValueExportRegister] == 0:
		return UnknownRegister
	case imported < 0 || exported < 0 || total < 0:
		return RegisterBackwards
	case imported > MaxEnergy || exported > MaxEnergy || total > MaxEnergy:
		return ImplausibleEnergy
	}
	v[ValueEnergy], v[ValueExportEnergy] = imported, exported
	return Valid
}

// inExtract reports whether an extract includes the value with the given index. The module computes the others.
func inExtract(value int) bool {
	return value != ValueEnergy && value != ValueExportEnergy && value != ValueSignatures
}

// extract reads the numbers that start at i: the importer's result code and the values, each after one space.
func (s *session) extract(t scan.Text, i int) uint32 {
	var code int64
	for at := -1; at < ValueCount; at++ {
		if at >= 0 && !inExtract(at) {
			continue
		}
		from := t.Past(i, " ")
		for i = from; from > 0 && isDigit(t.At(i)); {
			i++
		}
		n := whole(t.In(scan.Span{From: from, To: i}))
		if n < 0 {
			return s.reject(MalformedRecord)
		}
		if at < 0 {
			code = n
		} else {
			s.value[at] = n
		}
	}
	v := &s.value
	switch {
	case i != len(t), code > int64(ImplausibleEnergy), !HasPages(uint32(code)), v[ValueLastPage] < v[ValueFirstPage],
		v[ValueFiscal] > 1, v[ValueFiscal] == 1 && code == int64(Valid):
		return s.reject(MalformedRecord)
	case code != int64(Valid):
		return uint32(code)
	}
	return s.subtract()
}

// HasPages reports whether a result with this code can describe a run of genuine, consecutive pages.
func HasPages(code uint32) bool {
	return code <= ImplausibleEnergy && code != MalformedInput && code != BadSignature && code != WrongOrder &&
		code != MissingPage && code != TooManyPages
}
