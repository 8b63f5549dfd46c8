package tabular

import (
	"fmt"
	"strings"
	"testing"
)

// layouts maps texts to their rows, with bars between the cells.
var layouts = map[string]string{
	"Site:\tA\nLane:\t1\n\n     Date-Time Speed\n1/2/26 13:47:4  62,0\n": "Site:|A/Lane:|1/" +
		"Date-Time|Speed/1/2/26 13:47:4|62,0",
	"Time                 Speed (km/h)  Note\n-------------------  ----  ----\n2026-01-31 12:00:00  62\n" +
		"2026-01-31 12:00:05                wet road\n": "Time|Speed (km/h)|Note/2026-01-31 12:00:00|62/" +
		"2026-01-31 12:00:05||wet road",
	"no  Speed limit  Speed\n1   50           62\nTotal 1 vehicle\n": "no|Speed limit|Speed/1|50|62/Total 1 vehicle",
	"no speed\n 1    62\n\n 2    74\n100000 9\n":                     "no|speed/1|62/2|74/100000 9",
	"meter id\nnorth 1\nsouth-east 2\n":                              "meter id/north 1/south-east 2",
	"Site     A\nLane     1\nRun      2\n\nno,speed\n1,62\n":         "Site     A/Lane     1/Run      2/no|speed/1|62",
	"Report, January\nno;speed\n1;62,5\nSigned, A\n":                 "Report, January/no|speed/1|62,5/Signed, A",
}

func TestLayoutsOfText(t *testing.T) {
	for text, want := range layouts {
		rows, err := Texts(text, 100)
		var got []string
		for _, r := range rows {
			got = append(got, strings.Join(r.Cells, "|"))
		}
		if err != nil || strings.Join(got, "/") != want {
			t.Errorf("%q: got %q, %v; want %s", text, got, err, want)
		}
	}
}

func TestFootersAreReportedAndDataStays(t *testing.T) {
	const times, names = "time,speed\n2026-01-31 12:00,62\n", "file,speed\nslow,62\n"
	for text, want := range map[string]int{
		times + "Total,62\nMax. speed,62\nEnd of report\n": 3,
		times + "Média,62\nPrinted:,2026-01-31\n":          2,
		times + "(1 row)\n":                                1,
		times + "oops,74\n":                                0,
		times + ",74\n":                                    0,
		times + "2026-01-31 12:05 CET\n":                   0,
		times + "\"Mar 1, 2026 12:05\"\n":                  0,
		times + "no signal,#N/A\n":                         0,
		times + "Total,2026-01-31 12:05,74\n":              0,
		times + "Total,62\n2026-01-31 12:05,74\n":          0,
		names + "max,120\n":                                0,
		names + "fast\n":                                   0,
		names + "average car,50\nTotal,112\n":              1,
	} {
		rows, err := Texts(text, 100)
		if err != nil {
			t.Fatal(err)
		}
		body, remarks := CutFooter(rows, nil)
		if len(rows)-len(body) != want || len(remarks) != want ||
			want > 0 && !strings.HasPrefix(remarks[0], fmt.Sprintf("line %d is left out", len(body)+1)) {
			t.Errorf("%q: %d of %d rows stay, with %q; want a footer of %d", text, len(body), len(rows), remarks, want)
		}
	}
}

func TestOnlySettingsAreSetAside(t *testing.T) {
	for text, want := range map[string]string{
		"Length,3,Points,0,5\nUnits,V,,1,6\n,,,2,7\n": "[5 6 7]",
		"Rate,1000\n,5\n,6\n":                         `line 1, column 1: "Rate" is not a number`,
		",0,5\nSubtotal,0,5\n,1,6\n":                  `line 2, column 1: "Subtotal" is in a column that is empty`,
		"0,5,9\n1,6,9\n2,7\n":                         "line 3, column 3: the cell is empty",
	} {
		n, err := ReadNumbers(text, Options{MaxRows: 9, MaxColumns: 9})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(n.Columns[len(n.Columns)-1].Values)
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func FuzzTexts(f *testing.F) {
	for text := range layouts {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		rows, err := Paragraphs(text, 100)
		if body, remarks := CutFooter(rows, nil); err == nil && len(body)+len(remarks) != len(rows) {
			t.Errorf("%d rows became %d and %q", len(rows), len(body), remarks)
		}
	})
}
