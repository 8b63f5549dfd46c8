package tabular

import (
	"math"
	"reflect"
	"strings"
	"testing"
)

// Package meter reads recordings in all their forms with ReadNumbers; here is what a
// table says beyond its samples.
func TestColumnsTellWhatStandsAboveThem(t *testing.T) {
	n, err := ReadNumbers("Operator,Town of A,\n,,\ntime,loop 1,loop 2\ns,µH,µH\n12:00:00.25,1.5,-2e3\n1:00:00 PM,15,1\n",
		Options{MaxRows: 2, MaxColumns: 3})
	want := &Numbers{Lines: []int{5, 6}, Columns: []Column{
		{Number: 1, Names: []string{"s", "time"}, Clock: true, Values: []float64{43_200.25, 46_800}, Fraction: 2},
		{Number: 2, Names: []string{"µH", "loop 1"}, Values: []float64{1.5, 15}, Fraction: 1, Digits: 2},
		{Number: 3, Names: []string{"µH", "loop 2"}, Values: []float64{-2000, 1}, Digits: 1},
	}, Notes: []Row{{Line: 1, Cells: []string{"Operator", "Town of A", ""}}, {Line: 2, Cells: []string{"", "", ""}},
		{Line: 3, Cells: []string{"time", "loop 1", "loop 2"}}, {Line: 4, Cells: []string{"s", "µH", "µH"}}}}
	if err != nil || !reflect.DeepEqual(n, want) {
		t.Errorf("%+v, %v; want %+v", n, err, want)
	}
}

func TestNumbersKeepToTheirBounds(t *testing.T) {
	for text, want := range map[string]string{
		"1,2\n1,2\n1,2\n":                        "line 3: more than 2 rows",
		"1,2,3,4\n":                              "line 1: 4 columns, want at most 3",
		strings.Repeat("a\n", 3000) + "1,2\n":    "rows",
		strings.Repeat("#\n", 3000) + "1,2\n":    "comments",
		strings.Repeat("1", MaxLineBytes+1):      "line 1: it has more than",
		"1,1e999\n":                              "line 1, column 2: \"1e999\" is too large",
		"1\n2\n":                                 "",
		"total,1\n":                              `line 1, column 1: "total" is not a number`,
		"12:00,1\nnoon,2\n":                      "line 2, column 1: \"noon\" is not a time",
		"1;2\n3,5;4\n":                           "",
		"sep=\t\n1.5\t2\n":                       "",
		"\"a\n\n\nb\",c\n1,2\n":                  "",
		"a,b\n1,2\n" + strings.Repeat(",\n", 99): "",
	} {
		if n, err := ReadNumbers(text, Options{MaxRows: 2, MaxColumns: 3}); (err == nil) != (want == "") || err != nil &&
			!strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %+v, %v; want %q", text, n, err, want)
		}
	}
}

func TestTexts(t *testing.T) {
	want := [][]string{{"m1", "Town of A"}, {"m2", "Town, County; State"}}
	for name, text := range map[string]string{
		"commas":              "m1,Town of A\nm2,\"Town, County; State\"\n",
		"semicolons":          "m1;Town of A\nm2;\"Town, County; State\"\n",
		"tabs":                "m1\tTown of A\nm2\tTown, County; State\n",
		"forced to text":      "=\"m1\";Town of A\n=\"m2\";\"Town, County; State\"\n",
		"the separator said":  "sep=|\nm1|Town of A\nm2|Town, County; State\n",
		"Windows, empty rows": "m1, Town of A ,\r\n,\r\n\r\n\"m2\",\"Town, County; State\",\r\n,,",
	} {
		rows, err := Texts(text, 100)
		if err != nil || len(rows) != 2 || !reflect.DeepEqual([][]string{rows[0].Cells, rows[1].Cells}, want) {
			t.Errorf("%s: %v, %v", name, rows, err)
		}
	}
	for text, want := range map[string]string{
		"a,b\nc;d\n":                 `line 2: ';' comes first here, and ',' in line 1`,
		"a,b\nc,\"d\ne\"\n":          `line 2, column 2: "d\ne" spans several lines`,
		"a,b\nc,\"d\ne,f\n":          "line 2: a quotation mark opens",
		"a,b\nc,d 1\"\n":             "line 2: a quotation mark is inside",
		strings.Repeat("a,b\n", 101): "line 101: more than 100 rows",
		strings.Repeat("a,b", 1<<16): "line 1: it has more than",
	} {
		if rows, err := Texts(text, 100); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, %v; want %s", text, rows, err, want)
		}
	}
}

func FuzzReadNumbers(f *testing.F) {
	for _, text := range []string{
		"a,b\n1,2\n", "1;2,5\n\n3;4,5\n", "sep=\t\n1\t2\n", "# x\n#N/A,1\n2,3\n", ",0,1\n0,5.0,6.0\n1,7.0,8.0\n",
		"0,1\n9,9\n9,8\n9,9\n",
		"2026-03-01 12:00:00.001,1,2\n", "1 Mar 2026,1:00 PM,2,3\n", "\"1,5\",\"2,5\"\n", "  1   2 \n", "1,2\n,\n3,4\n",
		"−1|2e-3\n", "a\n0,10\n",
	} {
		f.Add(text, "", false)
		f.Add(text, ";", true)
	}
	f.Fuzz(func(t *testing.T, text, separator string, decimalComma bool) {
		o := Options{DecimalComma: decimalComma, MaxRows: 50, MaxColumns: 5}
		for _, r := range separator {
			o.Separator = r
		}
		n, err := ReadNumbers(text, o)
		if err != nil {
			return
		}
		if len(n.Columns) < 1 || len(n.Columns) > 5 || len(n.Lines) < 1 || len(n.Lines) > 50 {
			t.Fatalf("%d columns, %d rows", len(n.Columns), len(n.Lines))
		}
		for i := 1; i < len(n.Lines); i++ {
			if n.Lines[i] <= n.Lines[i-1] {
				t.Fatalf("lines %v", n.Lines)
			}
		}
		for _, c := range n.Columns {
			if len(c.Values) != len(n.Lines) {
				t.Fatalf("column %d has %d values in %d rows", c.Number, len(c.Values), len(n.Lines))
			}
			for _, v := range c.Values {
				if math.IsNaN(v) || math.IsInf(v, 0) {
					t.Fatalf("column %d has %v", c.Number, v)
				}
			}
		}
	})
}
