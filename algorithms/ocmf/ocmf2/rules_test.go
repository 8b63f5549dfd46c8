package ocmf2_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// pageOf returns a payload. A reading is "REASON KWH [REGISTER [MEMBERS]]".
func pageOf(pagination string, readings ...string) string {
	for i, r := range readings {
		f := append(strings.Fields(r), "", "")
		if f[2] == "" {
			f[2] = "1-0:1.8.0"
		}
		readings[i] = fmt.Sprintf(`{%s"TM":"2026-01-05T10:00:00,000+0100 S","TX":%q,"RV":%s,"RI":%q,"RU":"kWh","ST":"G"}`,
			f[3], f[0], f[1], f[2])
	}
	return fmt.Sprintf(`{"PG":%q,"MS":"1","RD":[%s]}`, pagination, strings.Join(readings, ","))
}

func TestSessionRules(t *testing.T) {
	const raw, device, own = " 1-0:1.8.0 ", " 01-00:B1.08.00*FF", " 01-00:B3.08.00*FF"
	begin, end := pageOf("T1", "B 10"), pageOf("T3", "E 17")
	one := func(readings ...string) []string { return []string{pageOf("T1", readings...)} }
	for name, c := range map[string]struct {
		payloads []string
		code     uint32
		wh       int64
	}{
		"three pages":         {[]string{begin, pageOf("T2", "C 12"), end}, ocmf2.Valid, 7000},
		"a repeated begin":    {[]string{begin, pageOf("T2", "B 10", "E 12")}, ocmf2.Valid, 2000},
		"a missing page":      {[]string{begin, end}, ocmf2.MissingPage, 0},
		"a page twice":        {[]string{begin, pageOf("T1", "E 12")}, ocmf2.WrongOrder, 0},
		"a fiscal page":       {[]string{begin, pageOf("F2", "E 12")}, ocmf2.WrongOrder, 0},
		"another begin":       {[]string{begin, pageOf("T2", "B 12"), end}, ocmf2.TwoSessions, 0},
		"a page after an end": {[]string{begin, pageOf("T2", "E 12"), end}, ocmf2.TwoSessions, 0},
		"another meter": {[]string{begin, strings.Replace(pageOf("T2", "E 12"), `"1"`, `"2"`, 1)},
			ocmf2.TwoSessions, 0},
		"an exception":       {[]string{begin, pageOf("T2", "X 12"), end}, ocmf2.MeterError, 0},
		"unusable energy":    {[]string{begin, pageOf("T2", "C 12"+raw+`"EF":"E",`), end}, ocmf2.MeterError, 0},
		"unusable time":      {[]string{begin, pageOf("T2", "C 12"+raw+`"EF":"t",`), end}, ocmf2.Valid, 7000},
		"a peak in between":  {[]string{begin, pageOf("T2", "C 18"), end}, ocmf2.RegisterBackwards, 0},
		"an event":           {one("B 1"+raw+`"EI":4,`, "E 2"+raw+`"EI":5,`), ocmf2.MeterError, 0},
		"no end":             {one("B 1"), ocmf2.Incomplete, 0},
		"a fiscal reading":   {[]string{pageOf("F1", "B 1", "E 2")}, ocmf2.NoSession, 0},
		"exponents":          {one("B 15e-1", "E 0.2E+1"), ocmf2.Valid, 500},
		"a negative reading": {one("B -1", "E 2"), ocmf2.MalformedRecord, 0},
		"the limit":          {one("B 0", "E 10000"), ocmf2.Valid, 10_000_000},
		"past the limit":     {one("B 0", "E 10000.001"), ocmf2.ImplausibleEnergy, 0},
		"compensated":        {one("B 1", "E 9", "B 5"+device, "E 12"+device), ocmf2.Valid, 7000},
		"per session":        {one("B 1", "E 9", "B 0"+own, "E 7"+own), ocmf2.Valid, 7000},
		"export alone":       {one("B 1 1-0:2.8.0", "E 9 1-0:2.8.0"), ocmf2.Valid, 0},
		"one phase":          {one("B 1 1-0:21.8.0", "E 9 1-0:21.8.0"), ocmf2.UnknownRegister, 0},
		"one tariff":         {one("B 1 1-0:1.8.1", "E 9 1-0:1.8.1"), ocmf2.Valid, 8000},
		"two tariffs": {one("B 1 1-0:1.8.1", "E 9 1-0:1.8.1", "B 1 1-0:1.8.2", "E 2 1-0:1.8.2"),
			ocmf2.UnknownRegister, 0},
	} {
		r := ocmf2.Read(c.payloads...)
		if r.Code != c.code || r.Values[ocmf2.ValueEnergy] != 1000*c.wh {
			t.Errorf("%s: code %d, values %v; want code %d and %d Wh", name, r.Code, r.Values, c.code, c.wh)
		}
		if ocmf2.HasPages(r.Code) && r.Values[ocmf2.ValueLastPage] != int64(len(c.payloads)) {
			t.Errorf("%s: the result does not account for all pages: %v", name, r.Values)
		}
	}
}

func TestRegisterCodes(t *testing.T) {
	for text, want := range map[string]ocmf2.Register{
		"1-0:1.8.0": 0x0100010800FF, "0100010800FF": 0x0100010800FF, "01-00:01.08.00.FF": 0x0100010800FF,
		"1-0:1.8.0*255": 0x0100010800FF, "1-0:1.8.0*198": 0x0100010800C6, "1-b:1.8.e": 0x010B01080EFF,
		"1-0:152.8.0": 0x0100980800FF, "": ocmf2.Unnamed,
		"1.8.0": ocmf2.None, "1-0:1.8.256": ocmf2.None, "1-0:1.8.0*1.2": ocmf2.None, "1-0:1.8.": ocmf2.None,
	} {
		if got := ocmf2.RegisterOf(text); got != want {
			t.Errorf("%q is %012X, want %012X", text, got, want)
		}
	}
}
