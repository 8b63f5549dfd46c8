package tabular

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
)

func TestATableCostsWhatItsSizeSuggests(t *testing.T) {
	rows := func(cells string, n int) string { return strings.Repeat(cells+"\n", n) }
	commas := strings.Repeat(",", 899)
	for _, c := range []struct {
		name           string
		text           func() string
		numbers, texts string // in the error of ReadNumbers and of Paragraphs; empty for none
	}{
		{"a large table", func() string { return rows("0.25,1.5,-3.75", 100_000) }, "", ""},
		{"padded rows", func() string { return rows("0.25,1.5"+commas, 12_000) }, "", ""},
		{"comments", func() string { return rows("#", 3_000_000) }, "100000 comments", "100000 rows"},
		{"wide comments", func() string { return rows("#"+commas+"x", 10_000) }, "no row of numbers", ""},
		{"many columns", func() string { return rows(strings.Repeat("1,", 899)+"1", 10_000) },
			"line 1: 900 columns", ""},
		{"a sparse table", func() string { return rows("1"+commas[:49]+"2.5", 100_000) }, "", ""},
		{"many settings", func() string { return rows("1,2.5"+strings.Repeat(",,a", 400), 1000) + "1,2.5" },
			"texts are beside the numbers", ""},
		{"empty cells", func() string { return rows(commas, 12_000) }, "no row of numbers", ""},
		{"empty cells between", func() string { return rows("1"+commas+"1", 10_000) }, "", ""},
		{"one row on many lines", func() string { return `"` + rows(`"`+commas+`"`, 10_000) + `"` },
			"line 1: a quotation mark is not", "line 1: a quotation mark is not"},
		{"empty lines", func() string { return rows("", maxLines+1) }, "lines", "lines"},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := c.text()
			testmemory.Check(t, len(text), c.numbers, func() error {
				_, err := ReadNumbers(text, Options{MaxRows: 100_000, MaxColumns: 20})
				return err
			})
			testmemory.Check(t, len(text), c.texts, func() error {
				_, err := Paragraphs(text, 100_000)
				return err
			})
		})
	}
}

func TestALargeTableIsReadLikeASmallOne(t *testing.T) {
	for _, c := range []struct{ header, row, inch string }{
		{"meter  site\n", "m-1    km 12\n", "m-2    3\" pipe\n"},
		{"meter,seal\n", "m-1,=\"0471\"\n", "m-2,3\" pipe\n"},
	} {
		for _, n := range []int{3, maxRowBytes / 10} {
			body := strings.Repeat(c.row, n)
			if rows, err := Texts(c.header+body, n+1); err != nil || len(rows) != n+1 || len(rows[n].Cells) != 2 {
				t.Errorf("%d rows of %q: got %d, %v", n, c.row, len(rows), err)
			}
			_, err := Texts(c.header+c.row+c.inch+body, n+3)
			at, ok := errors.AsType[*Error](err)
			if !ok || at.Line != 3 || !strings.Contains(at.Reason, "quote the cell and double the mark") {
				t.Errorf("an inch mark above %d rows of %q: %v", n, c.row, err)
			}
		}
	}
}

// Rows below maxHead are kept without their trailing empty cells.
func TestARowMeansTheSameAboveAndBelowTheHead(t *testing.T) {
	read := func(above int, row, below string) string {
		text := "a,b,c,,\n" + strings.Repeat("1.5,2.5,3.5,,\n", above) + row + "\n" + below
		n, err := ReadNumbers(text, Options{MaxRows: 2 * maxHead, MaxColumns: 3})
		if at, ok := errors.AsType[*Error](err); ok {
			return fmt.Sprint(at.Line-above, at.Column, at.Reason)
		} else if err != nil {
			t.Fatal(err)
		}
		result := fmt.Sprint(len(n.Remarks), len(n.Notes))
		for _, c := range n.Columns {
			result += fmt.Sprint(c.Values[above:])
		}
		return result
	}
	for _, first := range []string{"", "4.5", "Total", "a note", "#"} {
		for _, rest := range []string{",", ",5.5"} {
			for _, end := range []string{"", ",,,", ",6.5,,", ",6.5,,x,", ",,7.5,"} {
				for _, below := range []string{"", "1.5,2.5,3.5,,\n"} {
					row := first + rest + end
					if early, late := read(5, row, below), read(maxHead+5, row, below); early != late {
						t.Errorf("%q above %q: first %s, later %s", row, below, early, late)
					}
				}
			}
		}
	}
}

func TestAnErrorQuotesLittleOfTheFile(t *testing.T) {
	err := &Error{Line: 7, Reason: strings.Repeat("é", MaxLineBytes) + " is unknown"}
	if text := err.Error(); len(text) > 2100 || !strings.HasSuffix(text, "é is unknown") {
		t.Errorf("the error has %d bytes: %.100s", len(text), text)
	}
}
