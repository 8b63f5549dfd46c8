package workbook

import (
	"strings"
	"testing"
	"time"
)

func TestShownDecimalsOfSecondsAreKept(t *testing.T) {
	const clock = (10*3600 + 51*60 + 48.7) / 86_400
	for code, want := range map[string]string{"hh:mm:ss.0": "10:51:48.7", "hh:mm:ss": "10:51:49"} {
		if got := parseFormat(code).show(clock, time.Time{}).Text; got != want {
			t.Errorf("%s: got %s, want %s", code, got, want)
		}
	}
	for shown, want := range map[string]bool{"26.12.26 10:51:48,7": true, "26.12.26 10:51:48": false, "26.12.26": false} {
		sheet := openSheet(`<table:table-row><table:table-cell office:value-type="date" ` +
			`office:date-value="2026-12-26T10:51:48.7"><text:p>` + shown + `</text:p></table:table-cell></table:table-row>`)
		got := only(t, archive(t, map[string]string{"content.xml": string(sheet)}))
		if strings.Contains(got, "48.7") != want {
			t.Errorf("shown as %s: got %s", shown, got)
		}
	}
}
