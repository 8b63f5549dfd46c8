package workbook

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
)

// numberedRows formats each row number up to n.
func numberedRows(n int, format string) string {
	var rows strings.Builder
	for i := range n {
		fmt.Fprintf(&rows, format, i+1)
	}
	return rows.String()
}

func TestAWorkbookCostsWhatItsSizeSuggests(t *testing.T) {
	ods := func(rows string) map[string]string { return map[string]string{"content.xml": string(openSheet(rows))} }
	edited := func(rows, part, old, replacement string) map[string]string {
		parts := sheetML(rows)
		parts[part] = strings.Replace(parts[part], old, replacement, 1)
		return parts
	}
	sharing := func(text, rows string) map[string]string { return edited(rows, "xl/sharedStrings.xml", "Meter", text) }
	long := strings.Repeat("a b ", 8000)
	const (
		shared   = `<row><c t="s"><v>0</v></c></row>`
		ordinary = `<row><c><v>471</v></c><c s="1"><v>46082</v></c><c r="Z1" t="s"><v>0</v></c></row>`
		repeated = "repeat too much text"
	)
	unusedUnit := sharing(strings.Repeat("1", 1<<20), strings.Repeat(`<row><c s="3" t="s"><v>0</v></c></row>`, 100))
	unusedUnit["xl/styles.xml"] = strings.Replace(unusedUnit["xl/styles.xml"], `"00000"`, `"0\m"`, 1)
	manyParts := sheetML("")
	for i := range maxParts {
		manyParts[fmt.Sprintf("%d/", i)] = ""
	}

	for _, c := range []struct {
		name  string
		parts map[string]string
		want  string
	}{
		{"a large sheet with a note in each row", sharing(long[:300], strings.Repeat(ordinary, 30_000)), ""},
		{"a sparse sheet", sheetML(numberedRows(25_000,
			`<row r="%[1]d"><c r="A%[1]d"><v>%[1]d</v></c><c r="AX%[1]d" t="s"><v>0</v></c></row>`)), ""},
		{"repeated rows", ods(`<table-row number-rows-repeated="9999"><c><p>` + long + `</p></c></table-row>`), repeated},
		{"repeated columns", ods(`<table-row><c number-columns-repeated="999"><p>` + long + `</p></c></table-row>`),
			repeated},
		{"shared text", sharing(long, strings.Repeat(shared, 9999)), repeated},
		{"shared text that a fault drops", unusedUnit, repeated},
		{"merged text", sharing(long, shared+strings.Repeat(`<row><c/><c><v>1</v></c></row>`, 9999)+
			`<mergeCell ref="A1:A9999"/>`), repeated},
		{"distant cells", sheetML(strings.Repeat(`<row><c r="ALL1"><v>1</v></c></row>`, 4000)), "unused columns"},
		{"a huge tag", ods(`<a` + strings.Repeat(` a=""`, 2<<20) + `/>`), "a tag or a text has more than"},
		{"many attributes", ods(`<a` + strings.Repeat(` a=""`, maxAttributes+1) + `/>`), "attributes"},
		{"a long name", ods(`<` + strings.Repeat("a", 1<<20) + `>`), "closed by"},
		{"a long format", edited("", "xl/styles.xml", "00000", strings.Repeat("#", 9999)), "a number format has"},
		{"one part for two sheets", edited("", "xl/workbook.xml", `state="hidden" r:id="rId9"`, `r:id="rId1"`), "twice"},
		{"many parts", manyParts, "parts, want at most"},
	} {
		t.Run(c.name, func(t *testing.T) {
			file := archive(t, c.parts)
			unpacked := 0
			for _, part := range c.parts {
				unpacked += len(part)
			}
			testmemory.Check(t, max(unpacked, len(file)), c.want, func() error {
				_, err := ReadLeniently(file, 100_000)
				return err
			})
		})
	}
	if _, err := Read(make([]byte, MaxFileBytes+1), 1); err == nil || !strings.Contains(err.Error(), "at most 32 MiB") {
		t.Errorf("a file beyond the limit: %v", err)
	}
}
