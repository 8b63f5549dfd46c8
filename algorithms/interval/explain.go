package interval

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

// Explain lists the counts of an input, and shows the conversion of their sum for each direction. result is the
// module's output for this input. Explain returns nil if the input has no intervals to list.
func Explain(input []byte, result abi.Output) *instrument.Explanation {
	in, err := abi.DecodeInput(input)
	if err != nil || !InRange(in.Parameters) || len(result.Values) != ValueCount {
		return nil
	}
	s, code := SampleOf(in.Samples)
	if code != Valid {
		return nil
	}
	p := in.Parameters
	var text strings.Builder
	var sums [2]uint64
	for _, c := range s.Intervals {
		sums[Import] += uint64(c.Energy[Import])
		sums[Export] += uint64(c.Energy[Export])
	}
	width := func(d int) int { return len(strconv.FormatUint(sums[d], 10)) } // narrow enough for a phone
	for i, c := range s.Intervals {
		at := s.Start().Add(time.Duration(int64(i)*p[ParameterLength]) * time.Minute)
		fmt.Fprintf(&text, "%s %*d %*d %d\n", at.Format("15:04"), width(Import), c.Energy[Import], width(Export),
			c.Energy[Export], c.Status)
	}
	e := &instrument.Explanation{Text: s.Start().Format(time.DateOnly) + "\n" + text.String(), Title: instrument.Words{
		"en":    "What the meter counted: start of each interval (UTC), import, export and status",
		"pt-BR": "O que o medidor contou: início de cada intervalo (UTC), consumo, injeção e estado",
	}}
	if result.Code != Valid {
		return e
	}
	for d, names := range [2][2]string{{"Import", "Consumo"}, {"Export", "Injeção"}} {
		const sum = "{counts} ÷ {constant} × {factor} = {energy}"
		e.ByHand = append(e.ByHand, instrument.Sum{
			Says: instrument.Words{
				"en":    names[0] + ": the counts, divided by the meter constant, times the calibration factor: " + sum,
				"pt-BR": names[1] + ": os pulsos, divididos pela constante do medidor, vezes o fator de calibração: " + sum,
			},
			Quantities: map[string]instrument.Quantity{
				"counts":   {Text: strconv.FormatUint(sums[d], 10), Unit: "imp"},
				"constant": {Text: strconv.FormatInt(p[ParameterConstant], 10), Unit: "imp/kWh"},
				"factor":   {Text: millionths(1_000_000 + p[ParameterCorrection])},
				"energy":   {Text: millionths(result.Values[ValueImport+2*d]), Unit: "kWh"},
			},
		})
	}
	return e
}

// millionths formats n / 1,000,000 exactly, for n >= 0.
func millionths(n int64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%06d", n/1_000_000, n%1_000_000), "0"), ".")
}
