package charging

import (
	"crypto/elliptic"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/internal/station/account"
)

// Values of the fields TX and ST of a reading.
const (
	readingBegin    = "B"
	readingCharging = "C"
	readingEnd      = "E"

	statusGood  = "G"
	statusError = "X"
)

// version1Measurement returns the measurement of records for version 1.0.0 of the module. That version reads two
// records and their first energy register. If this would not give the result correct, which is that of version 2, the
// module gets an extract instead.
func version1Measurement(records []*Record, correct *account.Entry) Measurement {
	m := Measurement{Records: records, Session: correct.IsSession(), Why: driverIn(records)}
	if m.Why == "" && m.Session {
		firstAndLast := slices.Compact([]*Record{records[0], records[len(records)-1]})
		signed := joinRecords(firstAndLast, (*Record).text)
		unsigned := joinRecords(firstAndLast, func(r *Record) string { return ocmf.Extract(r.Payload) })
		result := measure(unsigned)
		if len(signed) <= ocmf.MaxText && version1Agrees(result, correct) {
			m.Text = signed
			m.Result = result
			m.Result.Values[ocmf.ValueSignatures] = int64(len(firstAndLast))
			return m
		}
		if correct.IsValid() {
			m.Why = "module ocmf 1.0.0 would misread it; version 2.0.0 reads it correctly"
		}
	}
	if m.Why != "" {
		m.Sealed = joinRecords(records, (*Record).text)
	}
	if m.Session {
		m.Text = sessionExtract(correct)
	} else {
		m.Text = fillerExtract(correct.FirstPage(), correct.LastPage(), correct)
	}
	m.Result = measure(m.Text)
	return m
}

// version1Agrees reports whether a result of version 1.0.0 matches the correct one. Of a refusal, only the code, the
// time of the begin and the pages must match.
func version1Agrees(result abi.Output, correct *account.Entry) bool {
	if result.Code != correct.Code {
		return false
	}
	if correct.IsValid() {
		return slices.Equal(result.Values[:ocmf.ValueSignatures], correct.Values[:ocmf2.ValueSignatures])
	}
	return result.Values[ocmf.ValueBegunAt] == correct.BegunAt() &&
		result.Values[ocmf.ValueFirstPage] == correct.FirstPage() &&
		result.Values[ocmf.ValueLastPage] == correct.LastPage()
}

// sessionExtract returns an extract for which version 1.0.0 gives the correct result or, failing that, its closest
// refusal code.
func sessionExtract(correct *account.Entry) string {
	register := correct.Import()
	value := wattHours(register.End)
	status := statusGood
	visiblyBackwards := correct.Code == ocmf2.RegisterBackwards && register.End < register.Begin
	if correct.Code == ocmf2.MeterError {
		status = statusError
	} else if !correct.IsValid() && !visiblyBackwards {
		value = "null" // the two readings do not show the fault, so an unreadable value causes the refusal
	}
	end := readingJSON(readingEnd, correct.EndedAt(), value, status)
	return version1Extract(correct.FirstPage(), correct.LastPage(), correct, end)
}

// fillerExtract returns an extract that only accounts for pages, and repeats the begin reading of e. Version 1.0.0
// refuses it as INCOMPLETE.
func fillerExtract(firstPage, lastPage int64, e *account.Entry) string {
	repeated := readingJSON(readingCharging, e.BegunAt(), wattHours(e.Import().Begin), statusGood)
	return version1Extract(firstPage, lastPage, e, repeated)
}

// version1Extract returns an extract with the begin reading of e on firstPage, and lastReading on lastPage.
func version1Extract(firstPage, lastPage int64, e *account.Entry, lastReading string) string {
	payload := func(page int64, readings ...string) string {
		return ocmf.Extract(fmt.Sprintf(`{"PG":"T%d","RD":[%s]}`, page, strings.Join(readings, ",")))
	}
	begin := readingJSON(readingBegin, e.BegunAt(), wattHours(e.Import().Begin), statusGood)
	if firstPage == lastPage {
		return payload(firstPage, begin, lastReading)
	}
	return payload(firstPage, begin) + payload(lastPage, lastReading)
}

func readingJSON(reason string, atUnix int64, value, status string) string {
	at := time.Unix(atUnix, 0).UTC().Format("2006-01-02T15:04:05,000-0700")
	//nolint:gocritic // JSON is not quoted as Go is.
	return fmt.Sprintf(`{"TM":"%s","TX":"%s","RV":%s,"RU":"Wh","EF":"","ST":"%s"}`, at, reason, value, status)
}

func wattHours(mWh int64) string { return fmt.Sprintf("%d.%03d", mWh/1000, mWh%1000) }

// joinRecords returns the texts of records, one to a line.
func joinRecords(records []*Record, text func(*Record) string) string {
	var b strings.Builder
	for _, r := range records {
		b.WriteString(text(r) + "\n")
	}
	return b.String()
}

// measure returns the result of version 1.0.0 for a text without signatures.
func measure(text string) abi.Output {
	refused := abi.Output{Code: ocmf.MalformedRecord, Values: make([]int64, ocmf.ValueCount)}
	samples, err := ocmf.Samples(text)
	if err != nil {
		return refused
	}
	var x, y [32]byte // the module requires a point of the curve, even if it checks no signature
	curve := elliptic.P256().Params()
	input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: ocmf.SampleRateMillihertz, Samples: samples,
		Parameters: ocmf.Parameters(curve.Gx.FillBytes(x[:]), curve.Gy.FillBytes(y[:]))})
	if err != nil {
		return refused
	}
	out, err := abi.DecodeOutput(ocmf.Measure(input))
	if err != nil {
		return refused
	}
	return out
}
