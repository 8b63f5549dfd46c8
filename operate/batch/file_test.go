package batch

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/operate/register"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/workbook"
)

func TestWorkbooksGiveTheRightValueOrItsCause(t *testing.T) {
	all := []string{"meter", "site", "seal", "spacing", "rate", "certificate", "from", "until", "public-key"}
	for _, c := range []struct {
		file, ignore string
		want         string // the last line's site and spacing, or a part of the error
	}{
		{"unit-in-format.xlsx", "", "Main Street km 1|2.5 m"},
		{"merged-site.xlsx", "", "Main Street km 1|2500 mm"},
		{"backslash.xlsx", "", "|2500 mm"},
		{"error-in-ignored-column.xlsx", "Photo", "Main Street km 1|2500 mm"},
		{"formula-placeholder.xlsx", "", "line 2, column 2: the formula has no result"},
		{"formula-without-result.ods", "", "line 2, column 3: the formula has no result"},
		{"formula-without-result.ods", "rate", "A|2500 mm"},
	} {
		table, _, err := ReadTable(filepath.Join("testdata", c.file), "")
		if err != nil {
			t.Fatal(err)
		}
		var got string
		if lines, err := table.read(all, strings.Fields(c.ignore), map[string]string{"rate": "1000"}); err != nil {
			got = err.Error()
		} else {
			last := lines[len(lines)-1]
			got = last.text("site") + "|" + last.quantity("spacing", "mm")
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.file, got, c.want)
		}
	}
}

func TestOnlyUsedCellsMustHaveAValue(t *testing.T) {
	const head = "meter,seal,Remarks\n"
	for text, want := range map[string]string{
		"a,1,#N/A\n":           "",
		"a,1,\"two\nlines\"\n": "",
		"a,1,\n,,a footnote\n": "",
		"a,#N/A,\n":            `line 2, column 2: "#N/A" is a spreadsheet error`,
		"a,\"1\nb,2\",\n":      "line 2, column 2: \"1\\nb,2\" spans several lines",
	} {
		lines, err := read(head+text, wanted, []string{"remarks"}, nil)
		if want == "" && (err != nil || len(lines) != 1) ||
			want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %d lines, %v; want %q", text, len(lines), err, want)
		}
	}
	row := func(number int, cells ...workbook.Cell) workbook.Row {
		return workbook.Row{Number: number, Cells: cells}
	}
	meter, covered := workbook.Cell{Text: "Meter"}, workbook.Cell{Covered: true}
	_, err := fromSheet(&workbook.Sheet{Rows: []workbook.Row{
		row(1, meter, workbook.Cell{Text: "Installation"}, covered),
		row(2, meter, workbook.Cell{Text: "Seal"}, workbook.Cell{Text: "Spacing"}),
		row(3, workbook.Cell{Text: "a"}, workbook.Cell{Text: "4711"}, covered),
	}}).read(wanted, nil, map[string]string{"spacing": "2500"})
	if want := "1 fault, so no statement was drafted:\n  line 3, column 3: the cell is merged"; err == nil ||
		!strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestAListOfMetersIsATable(t *testing.T) {
	module := typeapproval.Module{Name: "speed", Version: "2.0.0", Digest: digest.Plain(speed.Module()),
		Schema: approval.SchemaOf(speed.Schema())}
	other := typeapproval.Module{Name: "speed", Version: "3.0.0", Digest: digest.Plain(nil)}
	d := &Drafting{Change: Parameters, Modules: []typeapproval.Module{module, other}}
	columns, err := d.columns()
	if err != nil {
		t.Fatal(err)
	}
	numbers := speed.DefaultParameters(2125)
	m := register.Meter{Meter: "a", Site: "-north", Module: "speed 2.0.0", Algorithm: module.Digest.String()}
	for _, v := range approval.Values(module.Schema.Parameters, numbers) {
		m.Parameters = append(m.Parameters, v.Name+": "+v.Readable())
	}
	listing := (&register.Register{Meters: []register.Meter{m}}).CSV()
	for edit, want := range map[[2]string]string{
		{"", ""}:                       "",
		{"2.125 m", "2.500 mm"}:        "is ambiguous",
		{"min_speed", "slowest"}:       "is not NAME: VALUE",
		{"speed 2.0.0", "speed 3.0.0"}: "is not the digest of speed 3.0.0",
	} {
		lines, err := read(strings.Replace(listing, edit[0], edit[1], 1), columns, nil, nil)
		if len(lines) != 1 {
			t.Fatalf("%q: %d lines, %v", edit, len(lines), err)
		}
		l := lines[0]
		chosen, _ := d.module(l, "")
		values := l.values(&module.Schema, nil)
		switch faults := *l.faults; {
		case want != "" && !strings.Contains(faults.Error(), want), want == "" && len(faults) > 0:
			t.Errorf("%q: %v, want %q", edit, faults, want)
		case want == "" && (chosen.Digest != module.Digest || !slices.Equal(values, numbers) || l.text("site") != m.Site):
			t.Errorf("got module %s, parameters %v and site %q", chosen.Digest, values, l.text("site"))
		}
	}
}
