// Package ocmf is the legally relevant software for charging records: the module in C (c/ocmf.c, compiled to
// ocmf.wasm) and its twin in Go, which give the same bytes for every input; and code to read, create and compare such
// records.
//
// A charging station signs its register readings at the beginning and the end of a session. The recording of a
// session is that text, as Text writes it; the station's public key is among the meter's parameters. The module
// checks that the station signed the text, and extracts the energy, register, times and pagination.
//
// Source: Open Charge Metering Format 1.4 (OCMF), SAFE e.V.,
// https://github.com/SAFE-eV/OCMF-Open-Charge-Metering-Format, OCMF-en.md.
//
// Invariants:
//   - Integers only, no overflow for any input: the result is the same everywhere.
//   - A session is either refused as a whole, with a specific code, or counted in full.
//   - A recording never identifies a driver (Session.Text): a record that identifies one is reduced to an extract.
//
// Known holes: an extract has no signature, so only its importer has verified the original signature. The result's
// count of checked signatures shows this. The key belongs to the station, and a record cannot reveal misuse of the
// key by the station's owner.
package ocmf

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"math/big"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/internal/twin"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/internal/scan"
)

// MaxText is the longest text of a session, in bytes.
const MaxText = 2 * 32768

// Measure implements the module's measure(): it maps exact input bytes (package abi) to result bytes. It does not
// retain or modify input.
func Measure(input []byte) []byte {
	var s session
	code := MalformedInput
	parameters := make([]int64, ParameterCount)
	if t, ok := scan.Input(input, parameters, MaxText); ok {
		key := append(make([]byte, 0, 65), 4)
		for _, word := range parameters {
			key = binary.BigEndian.AppendUint64(key, uint64(word))
		}
		s.text = t
		var err error
		if s.key, err = ecdsa.ParseUncompressedPublicKey(elliptic.P256(), key); err == nil {
			code = s.run()
		}
	}
	return twin.Output(code, s.value[:])
}

// session is the state of one call.
type session struct {
	text         scan.Text
	key          *ecdsa.PublicKey
	value        [ValueCount]int64
	begun, ended bool
	identifier   string // identifier of the register in use, which is the first energy register
}

func (s *session) run() uint32 {
	i := 0
	for records := 0; records < 2 && !s.ended; records++ {
		var code uint32
		if i, code = s.record(i); code != Valid {
			return code
		}
		if i >= len(s.text) {
			break
		}
	}
	v := &s.value
	switch {
	case i < len(s.text):
		return MalformedRecord
	case !s.begun || !s.ended:
		return Incomplete
	}
	if v[ValueEnergy] = v[ValueRegisterEnd] - v[ValueRegisterBegin]; v[ValueEnergy] < 0 {
		return RegisterBackwards
	}
	return Valid
}

// record reads the record that begins at i, and returns the index that follows it, with a result code.
func (s *session) record(i int) (int, uint32) {
	from := s.text.Past(i, "OCMF|")
	if from == 0 {
		return i, MalformedRecord
	}
	to := len(s.text)
	if pipe := strings.IndexByte(string(s.text[from:]), '|'); pipe >= 0 {
		to = from + pipe
	}
	signature, end := s.text.Past(to, `|{"SD":"`), s.text.Past(to, "|{}")
	if signature > 0 {
		end = s.text.Past(signature+128, `"}`)
	}
	if end == 0 {
		return i, MalformedRecord
	}
	i = s.text.PastSpace(end)
	if signature > 0 {
		hash := sha256.Sum256([]byte(s.text[from:to]))
		digits := s.text[signature : signature+128]
		if !ecdsa.Verify(s.key, hash[:], hexadecimal(digits[:64]), hexadecimal(digits[64:])) {
			return i, BadSignature
		}
		s.value[ValueSignatures]++
	}
	object := scan.Span{From: s.text.Past(s.text.PastSpace(from), "{"), To: to}
	count := Page(s.text.In(s.text.Member(object, "PG", scan.Span{})))
	if object.From == 0 || count < 0 {
		return i, MalformedRecord
	}
	if s.begun && s.value[ValueLastPage] >= count {
		return i, WrongOrder
	}
	if !s.begun {
		s.value[ValueFirstPage] = count
	}
	s.value[ValueLastPage] = count
	return i, each(s.text, object, s.take)
}

// Page returns the number in a record's pagination, or -1 if it is not a transaction page.
func Page(pagination string) int64 {
	if !strings.HasPrefix(pagination, "T") {
		return -1
	}
	return decimal(pagination[1:], 0)
}

// hexadecimal parses digits as a number. Invalid input counts as 0, which is never a valid signature.
func hexadecimal(digits scan.Text) *big.Int {
	clean := []byte(digits)
	for i, c := range clean {
		if _, err := hex.DecodeString("0" + string(c)); err != nil {
			clean[i] = '0'
		}
	}
	n, _ := new(big.Int).SetString(string(clean), 16)
	return n
}

// names lists the JSON member names of a reading, in the order in which the type reading stores them.
var names = [...]string{"TM", "TX", "RV", "RI", "RU", "EF", "ST"}

// reading is one of a record's readings. Its members are in the same order as in the list of member names (names).
type reading [len(names)]scan.Span

const (
	readingTime = iota
	readingReason
	readingNumber
	readingIdentifier
	readingUnit
	readingErrors
	readingStatus
)

// each calls take for every reading in a payload's list, until take refuses a reading. A reading inherits the
// members that it omits from the previous one.
func each(t scan.Text, payload scan.Span, take func(*reading) uint32) uint32 {
	list := t.Member(payload, "RD", scan.Span{})
	if t.At(list.From) != '[' {
		return MalformedRecord
	}
	var now reading
	for i := list.From + 1; i < list.To; {
		end := t.ElementEnd(i, list.To)
		open := t.Past(t.PastSpace(i), "{")
		if open == 0 {
			return MalformedRecord
		}
		for at, name := range names {
			now[at] = t.Member(scan.Span{From: open, To: end}, name, now[at])
		}
		if code := take(&now); code != Valid {
			return code
		}
		if t.At(end) != ',' {
			break
		}
		i = end + 1
	}
	return Valid
}

func (s *session) take(now *reading) uint32 {
	field := func(at int) string { return s.text.In(now[at]) }
	places, energy := map[string]int{"kWh": 6, "Wh": 3}[field(readingUnit)]
	reason := field(readingReason)
	begins, ends := reason == "B" && !s.begun, isEnd(reason)
	switch {
	case !energy:
		return Valid // not an energy reading; for example, a duration
	case !begins && (!s.begun || s.ended || field(readingIdentifier) != s.identifier):
		return Valid
	case strings.Contains(field(readingErrors), "E"), reason == "X", field(readingStatus) != "G":
		return MeterError
	}
	counted, time := decimal(field(readingNumber), places), moment(field(readingTime))
	if counted < 0 || time < 0 {
		return MalformedRecord
	}
	if begins {
		s.begun, s.identifier = true, field(readingIdentifier)
		s.value[ValueRegisterBegin], s.value[ValueBegunAt] = counted, time
	} else if ends {
		s.ended = true
		s.value[ValueRegisterEnd], s.value[ValueEndedAt] = counted, time
	}
	return Valid
}
