package intervalfile

import (
	"fmt"
	"regexp"

	"github.com/lacre-metrology/lacre/platform/userfile"
)

// FormatBytes is how much of a file's beginning CheckFormat examines.
const FormatBytes = 8 << 10

const exportIntervals = `convert it to CSV with one row for each interval, under a header such as ` +
	`"start,import (kWh),quality", and keep its marks for estimates`

// otherFormats lists the formats of metering data that are recognised but not read.
var otherFormats = []struct {
	name    string
	pattern *regexp.Regexp
	remedy  string
}{
	{"NEM12", regexp.MustCompile(`(?im)^"?100"?[,;\t] *"?NEM12\b|^200[,;\t].*\s+300[,;\t]\d{8}[,;\t]`),
		exportIntervals},
	{"NEM13", regexp.MustCompile(`(?im)^"?100"?[,;\t] *"?NEM13\b`), "ask for interval data as CSV"},
	{"Green Button XML", regexp.MustCompile(`(?is)^\s*<.*(?:naesb\.org/espi|IntervalBlock|GreenButton)`),
		exportIntervals},
	{"MSCONS (EDIFACT)", regexp.MustCompile(`(?s)^\s*UN[ABH].*\WMSCONS\W`), exportIntervals},
	// A combined file names its sections. A configuration file counts its channels in the second line.
	{"COMTRADE", regexp.MustCompile(`(?i)^\s*--- *file type: *CFG|^.*\s+\d+ *, *\d+A *, *\d+D\b`),
		"export the waveform as CSV with one column for each channel, in volts and amperes, for a waveform meter"},
}

// CheckFormat returns an error that names the format if a file begins like metering data that is not a table.
func CheckFormat(file []byte) error {
	head := file[:min(len(file), FormatBytes)]
	if text, err := userfile.Text(head); err == nil { // a combined COMTRADE file may continue in binary
		head = text
	}
	for _, format := range otherFormats {
		if format.pattern.Match(head) {
			return fmt.Errorf("this is %s, which lacre does not read: %s", format.name, format.remedy)
		}
	}
	return nil
}
