package workbook

import (
	"strings"
	"testing"
)

// tools/arm.sh also runs this test where an int has 32 bits.
func TestPositionsDoNotOverflow(t *testing.T) {
	const text = `<table:table-cell office:value-type="string"><text:p>x</text:p></table:table-cell>`
	emptyRows := strings.Repeat(`<table:table-row table:number-rows-repeated="16777216"/>`, 256)
	emptyCells := strings.Repeat(`<table:table-cell table:number-columns-repeated="16777216"/>`, 256)
	const hugeRepeat = `<table:table-cell table:number-columns-repeated="99999999999999999999"/>`
	document := func(rowsBefore, cellsBefore string) map[string]string {
		rows := rowsBefore + `<table:table-row>` + cellsBefore + text + `</table:table-row>`
		return map[string]string{"content.xml": string(openSheet(rows))}
	}
	for name, parts := range map[string]map[string]string{
		"repeated rows":    document(emptyRows, ""),
		"repeated columns": document("", emptyCells),
		"huge repeat":      document("", hugeRepeat),
		"numbered row":     sheetML(`<row r="9223372036854775807"/><row><c><v>1</v></c></row>`),
	} {
		_, err := Read(archive(t, parts), 10)
		if err == nil || !strings.Contains(err.Error(), "want at most") {
			t.Errorf("%s: got %v, want an error that names the limit", name, err)
		}
	}
}
