package ocmf2

import (
	"encoding/binary"
	"math/big"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

// Explain shows the text of an input and the subtraction for each direction. result is the output of either module
// version for this input. Explain returns nil for a malformed input or a failed execution.
func Explain(input []byte, result abi.Output) *instrument.Explanation {
	v := result.Values
	if result.Code == MalformedInput || len(v) <= ValueSignatures || len(input) < abi.InputSize(0, 0, 0) {
		return nil
	}
	header := min(uint64(binary.LittleEndian.Uint32(input[4:])), uint64(len(input)))
	e := &instrument.Explanation{
		Title: instrument.Words{"en": "What the charging station signed", "pt-BR": "O que a estação de recarga assinou"},
		Text:  strings.TrimRight(string(input[header:]), "\x00"),
	}
	if strings.HasPrefix(e.Text, extractMark) {
		e.Title = instrument.Words{"en": "What the importer submitted", "pt-BR": "O que o importador enviou"}
	} else if result.Code == Valid && v[ValueSignatures] == 0 { // an extract of version 1.0.0
		e.Title = instrument.Words{"en": "What the charging station recorded", "pt-BR": "O que a estação de recarga registrou"}
	}
	if result.Code != Valid {
		return e
	}
	subtraction := func(english, portuguese string, begin, end, energy int) {
		const sum = ": {end} − {begin} = {energy}"
		e.ByHand = append(e.ByHand, instrument.Sum{
			Says: instrument.Words{
				"en":    english + " showed {begin} at the beginning and {end} at the end" + sum,
				"pt-BR": portuguese + " mostrava {begin} no início e {end} no fim" + sum,
			},
			Quantities: map[string]instrument.Quantity{"begin": kilowattHours(v[begin]), "end": kilowattHours(v[end]),
				"energy": kilowattHours(v[energy])},
		})
	}
	if len(v) < ValueCount || v[ValueRegister] != 0 {
		subtraction("The station's register", "O registrador da estação", ValueRegisterBegin, ValueRegisterEnd, ValueEnergy)
	}
	if len(v) == ValueCount && v[ValueExportRegister] != 0 {
		subtraction("The register of exported energy", "O registrador de energia injetada", ValueExportBegin, ValueExportEnd,
			ValueExportEnergy)
	}
	return e
}

// kilowattHours formats milliwatt-hours exactly, without trailing zeros after the first decimal.
func kilowattHours(number int64) instrument.Quantity {
	text := strings.TrimRight(big.NewRat(number, 1_000_000).FloatString(6), "0")
	if strings.HasSuffix(text, ".") {
		text += "0"
	}
	return instrument.Quantity{Text: text, Unit: "kWh"}
}
