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
)

// oldMeasurement returns the measurement of records for version 1.0.0 of the module. That version reads two records
// and their first energy register. If this would give a wrong result, the module gets an extract of the correct
// result instead.
func oldMeasurement(records []*Record, right *ocmf2.Result) Measurement {
	v, own := &right.Values, entryOf(right)
	m := Measurement{Records: records, Session: own.IsSession(), Why: driverIn(records)}
	if m.Why == "" && m.Session {
		ends := slices.Compact([]*Record{records[0], records[len(records)-1]})
		text := joined(ends, (*Record).text)
		result := measure(joined(ends, func(r *Record) string { return ocmf.Extract(r.Payload) }))
		from := ocmf.ValueEnergy
		if right.Code != ocmf2.Valid {
			from = ocmf.ValueFirstPage
		}
		if len(text) <= ocmf.MaxText && result.Code == right.Code &&
			result.Values[ocmf.ValueBegunAt] == v[ocmf2.ValueBegunAt] &&
			slices.Equal(result.Values[from:ocmf.ValueSignatures], v[from:ocmf2.ValueSignatures]) {
			m.Text, m.Result = text, result
			m.Result.Values[ocmf.ValueSignatures] = int64(len(ends))
			return m
		}
		if right.Code == ocmf2.Valid {
			m.Why = "module ocmf 1.0.0 would misread it; version 2.0.0 reads it correctly"
		}
	}
	if m.Why != "" {
		m.Sealed = joined(records, (*Record).text)
	}
	if m.Text = filler(own.FirstPage(), own.LastPage(), v); m.Session {
		m.Text = oldExtract(right)
	}
	m.Result = measure(m.Text)
	return m
}

// oldExtract returns an extract for which version 1.0.0 gives the correct result or, failing that, its closest refusal
// code.
func oldExtract(right *ocmf2.Result) string {
	v := &right.Values
	number, status := wattHours(v[ocmf2.ValueRegisterEnd]), "G"
	switch {
	case right.Code == ocmf2.MeterError:
		status = "X"
	case right.Code == ocmf2.Valid:
	case right.Code != ocmf2.RegisterBackwards || v[ocmf2.ValueRegisterEnd] >= v[ocmf2.ValueRegisterBegin]:
		number = "null"
	}
	return oldPages(v[ocmf2.ValueFirstPage], v[ocmf2.ValueLastPage], v,
		oldReading("E", v[ocmf2.ValueEndedAt], number, status))
}

// filler returns an extract that only accounts for pages. Version 1.0.0 refuses it as INCOMPLETE.
func filler(first, last int64, v *[ocmf2.ValueCount]int64) string {
	return oldPages(first, last, v, oldReading("C", v[ocmf2.ValueBegunAt], wattHours(v[ocmf2.ValueRegisterBegin]), "G"))
}

// oldPages returns an extract with the begin in v on the first page, and another reading on the last.
func oldPages(first, last int64, v *[ocmf2.ValueCount]int64, end string) string {
	payload := func(page int64, readings ...string) string {
		return ocmf.Extract(fmt.Sprintf(`{"PG":"T%d","RD":[%s]}`, page, strings.Join(readings, ",")))
	}
	begin := oldReading("B", v[ocmf2.ValueBegunAt], wattHours(v[ocmf2.ValueRegisterBegin]), "G")
	if first == last {
		return payload(first, begin, end)
	}
	return payload(first, begin) + payload(last, end)
}

func oldReading(reason string, at int64, number, status string) string {
	//nolint:gocritic // JSON is not quoted as Go is.
	return fmt.Sprintf(`{"TM":"%s","TX":"%s","RV":%s,"RU":"Wh","EF":"","ST":"%s"}`,
		strings.Replace(time.Unix(at, 0).UTC().Format("2006-01-02T15:04:05.000-0700"), ".", ",", 1), reason, number, status)
}

func wattHours(mWh int64) string { return fmt.Sprintf("%d.%03d", mWh/1000, mWh%1000) }

// joined returns the texts of records, one to a line.
func joined(records []*Record, text func(*Record) string) string {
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
