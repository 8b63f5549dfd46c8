package batch

import (
	"crypto"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
)

func read(text string, wanted, ignore []string, all map[string]string) ([]*line, error) {
	t, err := ParseTable(text)
	if err != nil {
		return nil, err
	}
	return t.read(wanted, ignore, all)
}

var wanted = []string{"meter", "seal", "spacing", "channel_spacing"}

func TestTablesAsOfficesKeepThem(t *testing.T) {
	for name, text := range map[string]string{
		"plain":                  "meter,seal,spacing\na,1,2500\nb,2,2600\n",
		"titles and names":       "Our meters,,\n\n Instrument ;Seal No.;Loop spacing (mm)\r\na;1;2500\r\nb;2;2600\r\n",
		"columns turned":         "SPACING [mm]\tSeal\tMeter ID\n2500\t1\ta\n2600\t2\tb",
		"capitals and blanks":    "METER,SEAL,SPACING (MM)\na,1,2500\n\u00a0b\u00a0,2,2600\n",
		"a column is left out":   "meter,Remarks,seal,spacing\na,x,1,2500\nb,,2,2600\n",
		"what holds for all":     "meter,seal,spacing\na,1,\nb,2,2600\n",
		"a row of units":         "meter,seal,spacing\n,-,[mm]\na,1,2500\nb,2,2600\n",
		"spaces in numbers":      "meter;seal;spacing\na;1;2 500\nb;2;2\u202f600\n",
		"an empty row, no names": "meter,seal,spacing,\na,1,2500,\n,,,\nb,2,2600,\n",
	} {
		lines, err := read(text, wanted, []string{"remarks"}, map[string]string{"spacing": "2500"})
		if err != nil || len(lines) != 2 {
			t.Errorf("%s: %d lines, %v", name, len(lines), err)
			continue
		}
		if l := lines[1]; l.text("meter") != "b" || l.text("seal") != "2" || l.quantity("spacing", "mm") != "2600 mm" ||
			lines[0].quantity("spacing", "mm") != "2500 mm" {
			t.Errorf("%s: %+v", name, l.cells)
		}
	}
}

func TestTablesSayAllThatIsWrong(t *testing.T) {
	_, err := read("meter,seel,seal,seal no\na,1,2,3,4\n", wanted, nil, nil)
	var faults FaultsError
	if !errors.As(err, &faults) || len(faults) != 3 {
		t.Fatal(err)
	}
	for _, want := range []string{`line 1, column 2: unknown column "seel"`, "column 4: \"seal no\" is a second column",
		"line 2, column 5: \"4\" is in a column without a name"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in %v", want, err)
		}
	}
	for text, want := range map[string]string{"a,b\n1,2\n": "the table has no header line",
		"meter,seal\na,S\x8bo Jo\x8bo\n": "line 2: the text is not in UTF-8",
		"meter,spacing (mm)\n,m\na,2\n":  `the unit is "m" here, but "mm" in the heading`,
		"meter,seal\n":                   "no data after its header"} {
		if _, err := read(text, wanted, nil, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestNumbersThatCanBeTwoAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"2500": "2500 mm", "2,5 m": "2.5 m", "2.5": "2.5 mm", "2.500": "", "2,500": "", "2.500 m": "", "0.125": "0.125 mm",
		"−2.500": "", "-2.500": "",
		"2,010.5": "2.010.5 mm", "2.000E+03": "2.000E+03 mm", "2.500 eV": "", // refused later, as they stand
	} {
		var faults FaultsError
		l := &line{row: 1, cells: map[string]cell{"spacing": {text: text, column: 1}}, faults: &faults}
		if got := l.quantity("spacing", "mm"); got != want || (want == "") != (len(faults) == 1) {
			t.Errorf("%q is %q with %v, want %q", text, got, faults, want)
		}
	}
}

// A program that took a seal's number for a quantity wrote another number.
func TestNumbersOfSealsAreNoQuantities(t *testing.T) {
	for text, want := range map[string]string{"4711": "", "4711.0": "write 4711", "12.5": "", "B-4711.0": ""} {
		var faults FaultsError
		l := &line{row: 1, cells: map[string]cell{"seal": {text: text, column: 1}}, faults: &faults}
		if got := l.seal(); got != text || (want == "") != (len(faults) == 0) ||
			want != "" && !strings.Contains(faults.Error(), want) {
			t.Errorf("%q is %q with %v, want %q", text, got, faults, want)
		}
	}
}

func TestARowOfUnitsAppliesAndHidesNoMeter(t *testing.T) {
	const text = "meter,spacing,from\n,m,dd/mm/yyyy\na,2,01/02/2026\n"
	lines, err := read(text, []string{"meter", "spacing", "from"}, nil, nil)
	if err != nil || len(lines) != 1 {
		t.Fatalf("got %d lines and %v", len(lines), err)
	}
	if l := lines[0]; l.quantity("spacing", "mm") != "2 m" || !strings.HasPrefix(l.text("from"), "2026-02-01") {
		t.Errorf("got %+v", l.cells)
	}
	for _, row := range []string{",abc,mm", ",,2500", "b,,mm"} {
		if lines, err := read("meter,seal,spacing\n"+row+"\na,1,2\n", wanted, nil, nil); len(lines) != 2 {
			t.Errorf("%q: got %d lines and %v, want 2 lines", row, len(lines), err)
		}
	}
}

func TestRoundedIdentifiersAreRefusedInEveryColumn(t *testing.T) {
	quantities := []string{"rate", "channels", "spacing", "latitude", "longitude", "lane"}
	times := []string{"from", "until", "at"}
	for column := range names {
		if slices.Contains(times, column) {
			continue
		}
		for _, number := range []string{"2,02612E+17", "2.02612e+17", "2E+17"} {
			text := "meter;" + column + "\na;" + number
			if column == "meter" {
				text = "meter;seal\n" + number + ";1"
			}
			_, err := read(text, []string{"meter", "seal", column}, nil, nil)
			refused := err != nil && strings.Contains(err.Error(), "has lost digits")
			if refused == slices.Contains(quantities, column) {
				t.Errorf("%q: got %v", text, err)
			}
		}
	}
}

// Whatever is read, each line has a number of its own and no cell outside the columns.
func FuzzTable(f *testing.F) {
	f.Add("Title\nmeter;seal;spacing (mm)\nBR-1;4711;2,5\n")
	f.Add("meter,x\n\"a\",\n")
	f.Fuzz(func(t *testing.T, text string) {
		lines, err := read(text, wanted, nil, map[string]string{"seal": "1"})
		if err != nil {
			return
		}
		last := 0
		for _, l := range lines {
			if l.row <= last || l.text("seal") == "" {
				t.Fatalf("line %d after %d: %+v", l.row, last, l.cells)
			}
			last = l.row
			for name := range l.cells {
				if l.has(name) {
					l.quantity(name, "mm")
				}
			}
		}
	})
}

func TestNoTLSKeyOverridesAGeneratedOne(t *testing.T) {
	generated := func(string) (crypto.PublicKey, identity.SPKI, error) { return nil, identity.SPKI{1}, nil }
	for text, want := range map[string]identity.SPKI{"": {1}, "none": {}} {
		l := &line{row: 1, cells: map[string]cell{"tls-spki": {text: text, column: 1}}, faults: new(FaultsError)}
		var m statement.Meter
		if !l.keys(&m, generated) || m.TLS != want {
			t.Errorf("%q gives the TLS key %x, want %x", text, m.TLS, want)
		}
	}
}
