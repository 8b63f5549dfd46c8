package tabular

import (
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
		{"wide comments", func() string { return rows("#"+commas+"x", 10_000) }, "unused columns", "unused columns"},
		{"many columns", func() string { return rows(strings.Repeat("1,", 899)+"1", 10_000) },
			"line 1: 900 columns", "unused columns"},
		{"empty cells", func() string { return rows(commas, 12_000) }, "no row of numbers", ""},
		{"empty cells between", func() string { return rows("1"+commas+"1", 10_000) }, "unused columns", "unused columns"},
		{"one row on many lines", func() string { return `"` + rows(`"`+commas+`"`, 10_000) + `"` },
			"line 1: a quotation mark opens", "line 1: a quotation mark opens"},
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

func TestAnErrorQuotesLittleOfTheFile(t *testing.T) {
	err := &Error{Line: 7, Reason: strings.Repeat("é", MaxLineBytes) + " is unknown"}
	if text := err.Error(); len(text) > 2100 || !strings.HasSuffix(text, "é is unknown") {
		t.Errorf("the error has %d bytes: %.100s", len(text), text)
	}
}
