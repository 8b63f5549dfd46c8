package meter

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"
)

// clean is a small recording: three decimals, a sign, a value above 1,000.
var clean = [][]float64{
	{0, 0.5}, {0.25, 1}, {1234.5, 0.5}, {1100.75, 420.125}, {-0.5, 980}, {0, 0.25}, {0.25, 0}, {0.5, 0.5}, {0, 0.75},
	{0.25, 0.25},
}

// written is the clean recording in another form. Row writes one row; i counts from 0.
func written(head string, row func(i int, a, b string) string) string {
	var b strings.Builder
	b.WriteString(head)
	for i, v := range clean {
		b.WriteString(row(i, fmt.Sprint(v[0]), fmt.Sprint(v[1])))
	}
	return b.String()
}

func with(format string) func(int, string, string) string {
	return func(_ int, a, b string) string { return fmt.Sprintf(format, a, b) }
}

func comma(s string) string { return strings.ReplaceAll(s, ".", ",") }

func wide(s string, order binary.AppendByteOrder) string {
	var b []byte
	for _, u := range utf16.Encode([]rune("\uFEFF" + s)) {
		b = order.AppendUint16(b, u)
	}
	return string(b)
}

// timed puts a time before each row.
func timed(head, separator string, at func(i int) string) string {
	return written(head, func(i int, a, b string) string { return at(i) + separator + a + separator + b + "\n" })
}

func each(format string, step float64) func(int) string {
	return func(i int) string { return fmt.Sprintf(format, float64(i)*step) }
}

// Whatever form a recording is saved in, its samples are the same.
func TestRecordingsAsPeopleSaveThem(t *testing.T) {
	plain := written("loop 1,loop 2\n", with("%s,%s\n"))
	want, err := ImportCSV(strings.NewReader(plain), ImportOptions{})
	if err != nil || len(want) != 2 || len(want[0]) != len(clean) {
		t.Fatalf("%v, %v", want, err)
	}
	semicolons := written("loop 1;loop 2\n", with("%s;%s\n"))
	tabs := written("loop 1\tloop 2\n", with("%s\t%s\n"))
	for name, text := range map[string]string{
		"without a header":                  written("", with("%s,%s\n")),
		"byte-order mark":                   "\uFEFF" + plain,
		"byte-order mark and comment":       "\uFEFF# lane 1, \"north\"\n" + plain,
		"Windows line ends":                 strings.ReplaceAll(plain, "\n", "\r\n"),
		"old Mac line ends":                 strings.ReplaceAll(plain, "\n", "\r"),
		"line ends of two systems":          strings.Replace(plain, "\n", "\r\n", 3),
		"line ends written twice":           strings.ReplaceAll(plain, "\n", "\r\r\n"),
		"no last line end":                  strings.TrimSuffix(plain, "\n"),
		"UTF-16, little-endian":             wide(strings.ReplaceAll(tabs, "\n", "\r\n"), binary.LittleEndian),
		"UTF-16, big-endian":                wide(plain, binary.BigEndian),
		"remarks":                           written("a,b,Remarks,Note\n", with("%s,%s,all well,ok\n")),
		"remarks first, semicolons":         comma(written("note;a;b\n", with("ok;%s;%s\n"))),
		"a rate with a space":               "Sample rate,1 000\n" + plain,
		"times with their unit":             timed("t,a,b\n", ",", each("%.3f s", .001)),
		"times with their unit, semicolons": comma(timed("", ";", each("%.1fms", 1))),
		"semicolons":                        semicolons,
		"tabs":                              tabs,
		"bars":                              written("loop 1|loop 2\n", with("%s|%s\n")),
		"spaces":                            written("", with("  %s   %s \n")),
		"a space after each comma":          written("loop 1, loop 2\n", with("%s, %s\n")),
		"decimal commas, semicolons":        comma(semicolons),
		"decimal commas, tabs":              comma(tabs),
		"decimal commas, spaces":            comma(written("", with("%s %s\n"))),
		"decimal commas, quoted":            comma(written("\"loop 1\";\"loop 2\"\n", with("\"%s\";\"%s\"\n"))),
		"decimal commas in commas": written("loop 1,loop 2\n", func(_ int, a, b string) string {
			return `"` + comma(a) +
				`","` + comma(b) + "\"\n"
		}),
		"quoted":                     written("\"loop 1\",\"loop 2\"\n", with("\"%s\",\"%s\"\n")),
		"the separator said":         "sep=;\n" + semicolons,
		"the separator said, quoted": "\"sep=;\"\r\n" + semicolons,
		"typographic minus":          strings.ReplaceAll(plain, "-", "−"),
		"exponents":                  strings.ReplaceAll(plain, "1234.5", "1.2345E+03"),
		"titles":                     "Recording of 2026-03-01,\nOperator,Town of A\nRate,1000\n\n" + plain,
		"titles beside many columns": "Lane 1;;\nstart;12:00;\nloop 1;loop 2;\n" + written("", with("%s;%s;\n")),
		"units":                      written("loop 1,loop 2\nµH,µH\n", with("%s,%s\n")),
		"a header of two lines":      written("\"loop 1\n(µH)\",\"loop 2\n(µH)\"\n", with("%s,%s\n")),
		"numbered columns": written("0,1\n", func(_ int, a, b string) string {
			return pandas(a) + "," +
				pandas(b) + "\n"
		}),
		"numbered columns and rows": written(",0,1\n", func(i int, a, b string) string {
			return fmt.Sprintf("%d,%s,%s\n",
				i, a, b)
		}),
		"a month in Polish, and a sixtieth second": written("time,a,b\n", func(i int, a, b string) string {
			return fmt.Sprintf("26 gru 2026 12:00:%06.3f,%s,%s\n", 59.995+float64(i)/1000, a, b)
		}),
		"a sum below":                plain + "mean,12\nmax,1234.5\nEnd of data\n",
		"comments":                   "# one, two\n" + plain + "# end\n",
		"comments among the numbers": strings.Replace(plain, "980", "980\n# the vehicle leaves", 1),
		"empty lines":                "\n" + strings.Replace(plain, "\n", "\n\n   \n", 1) + "\n\n",
		"an empty line beside times": strings.Replace(timed("t,a,b\n", ",", each("%v", 1)), "\n5,", "\n\n5,", 1),
		"empty rows below":           written("loop 1,loop 2\n", with("%s,%s\n")) + ",\n,\n",
		"empty columns":              written(",loop 1,,loop 2,,\n", with(",%s,,%s,,\n")),
		"ragged empty ends":          written("loop 1,loop 2,,,\n", with("%s,%s,\n")),
		"seconds":                    timed("time (s),loop 1,loop 2\n", ",", each("%.3f", .001)),
		"seconds, no header":         timed("", ",", each("%.3f", .001)),
		"seconds, full precision":    timed("", ",", each("%v", .001)),
		"seconds after start": timed("t,a,b\n", ",", func(i int) string {
			return fmt.Sprintf("%.3f",
				17.042+float64(i)/1000)
		}),
		"seconds since 1970": timed("timestamp;a;b\n", ";", func(i int) string {
			return fmt.Sprintf("%.3f",
				1_767_225_600+float64(i)/1000)
		}),
		"milliseconds": timed("Zeit [ms];a;b\n", ";", each("%v", 1)),
		"microseconds": timed("", "\t", each("%v", 1000)),
		"minutes": timed("t [min];a;b\n", ";", func(i int) string {
			return fmt.Sprintf("%.8f",
				float64(i)/60_000)
		}),
		"row numbers":           timed("no.,a,b\n", ",", func(i int) string { return fmt.Sprint(i + 1) }),
		"a unit below the time": timed("time,a,b\ns,mV,mV\n", ",", each("%g", .001)),
		"times of day": timed("a,b,c\n", ",", func(i int) string {
			return fmt.Sprintf("12:59:59.%03d",
				990+i)
		}),
		"dates with times": timed("", ";", func(i int) string {
			return fmt.Sprintf("01/03/2026 23:59:59.%03d",
				900+i)
		}),
		"RFC 3339": timed("", ",", func(i int) string {
			return fmt.Sprintf("2026-03-01T12:00:00.%03dZ",
				i)
		}),
		"whole seconds of the day": timed("", ",", func(int) string { return "1 Mar 2026 12:00:00 PM" }),
		"date, then time": timed("", "\t", func(i int) string {
			return fmt.Sprintf("2026-03-01\t00:00.%03d",
				i)
		}),
		"midnight": timed("", ",", func(i int) string {
			return [2]string{"23:59:59.99",
				"00:00:00.00"}[i/5] + fmt.Sprint((i+5)%10)
		}),
	} {
		got, err := ReadRecording(strings.NewReader(text), ImportOptions{RateHz: 1000})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if !reflect.DeepEqual(got.Channels, want) {
			t.Errorf("%s: %v, want %v", name, got.Channels, want)
		}
		again, err := ImportCSV(strings.NewReader(text), ImportOptions{})
		if err != nil || !reflect.DeepEqual(again, want) {
			t.Errorf("%s, the rate unknown: %v, %v", name, again, err)
		}
	}
}

// Only times that differ from row to row show that no row is missing.
func TestCoarseTimesAreRemarkedOn(t *testing.T) {
	whole := func(int) string { return "12:00:00" }
	fine := func(i int) string { return fmt.Sprintf("12:00:00.%03d", i) }
	for text, want := range map[string]bool{
		timed("", ",", whole): true,
		timed("", ",", fine):  false,
		timed("", ",", func(i int) string { return "2026-03-01," + fine(i) }): false,
	} {
		got, err := ReadRecording(strings.NewReader(text), ImportOptions{RateHz: 1000})
		if err != nil || strings.Contains(strings.Join(got.Remarks, "\n"), "a missing row cannot be detected") != want {
			t.Errorf("%.30q: %+v, %v", text, got, err)
		}
	}
	text := strings.Replace(timed("", ",", whole), "\n", "\n\n", 1)
	if got, err := ReadRecording(strings.NewReader(text), ImportOptions{RateHz: 1000}); err == nil ||
		!strings.Contains(err.Error(), "line 2: it is empty") {
		t.Errorf("an empty line: %+v, %v", got, err)
	}
}

// A channel that changes by even steps is kept, or the file is refused. It is never dropped as times.
func TestAGuessOfTimesNeverCostsAChannel(t *testing.T) {
	file := func(head, format string, step float64) string {
		var b strings.Builder
		for i := range 60 {
			fmt.Fprintf(&b, format, i*i%7, 20+math.Floor(float64(i)*step))
		}
		return head + b.String()
	}
	const second, first = "%[1]v,%[2]v\n", "%[2]v,%[1]v\n"
	none, both := ImportOptions{TimeColumns: []int{}}, ImportOptions{Scales: []float64{1, 1}}
	for name, c := range map[string]struct {
		text     string
		options  ImportOptions
		channels int // 0: refused with ErrTimeColumn
	}{
		"a slow rise":               {file("pulses,temperature\n", second, 0.3), ImportOptions{}, 2},
		"a slow rise without names": {file("", second, 0.3), ImportOptions{}, 2},
		"T with a unit":             {file("pulses,T (°C)\n", second, 0.3), ImportOptions{}, 2},
		"T above a unit":            {file("pulses,T\ncount,K\n", second, 0.3), ImportOptions{}, 2},
		"steps of row numbers":      {file("pulses,temperature\n", second, 1), ImportOptions{}, 0},
		"a rise in the first":       {file("temperature,pulses\n", first, 0.3), ImportOptions{}, 0},
		"a scale for each":          {file("temperature,pulses\n", first, 1), both, 2},
		"no times, by option":       {file("time,pulses\n", first, 1), none, 2},
		"times, by option":          {file("pulses,czas\n", second, 1), ImportOptions{TimeColumns: []int{2}}, 1},
		"an instrument's signals":   {file("loop,czas\n", second, 1), ImportOptions{NoRamps: true}, 1},
		"row numbers":               {file("Sample No.,pulses\n", first, 1), ImportOptions{}, 1},
		"a bare T that falls":       {file("pulses,T\n", second, -1), ImportOptions{}, 0},
	} {
		c.options.RateHz = 10
		got, err := ReadRecording(strings.NewReader(c.text), c.options)
		if c.channels == 0 && !errors.Is(err, ErrTimeColumn) ||
			c.channels > 0 && (err != nil || len(got.Channels) != c.channels) {
			t.Errorf("%s: %+v, %v; want %d channels", name, got, err, c.channels)
		}
	}
	for _, columns := range [][]int{{3}, {1}} {
		text := file("pulses,time\n", second, 1)
		if _, err := ReadRecording(strings.NewReader(text), ImportOptions{RateHz: 10, TimeColumns: columns}); err == nil {
			t.Errorf("column %d is accepted as times", columns[0])
		}
	}
}

// pandas writes floating-point numbers always with a decimal point.
func pandas(number string) string {
	if strings.Contains(number, ".") {
		return number
	}
	return number + ".0"
}

func repeated(n int, format string, of func(i int) any) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, of(i))
	}
	return b.String()
}

// What cannot be read for certain is refused, with line and cause.
func TestRecordingsThatAreRefused(t *testing.T) {
	plain := written("loop 1,loop 2\n", with("%s,%s\n"))
	spoil := func(with string) string { return strings.Replace(plain, "0.25,1\n", with+"\n", 1) }
	for _, c := range []struct{ name, text, want string }{
		{"an old code page", "a,b\n\xb5H,\xb5H\n1,2\n", `^line 2: the text is not in UTF-8.*"CSV UTF-8"`},
		{"only times", "time (s)\n0.000\n0.001\n0.002\n", "number of channels beside the times: 0"},
		{"only times, with their unit", "0 ms\n1 ms\n2 ms\n", "number of channels beside the times: 0"},
		{"times in two units", "t,a\n0 s,1\n1 ms,2\n2 s,1\n", `^line 3, column 1: "1 ms"`},
		{"an error among remarks", "a,b,note\n1,2,ok\n1,2,#N/A\n1,2,ok\n", `^line 2, column 3`},
		{"error value", spoil("#N/A,1"), `^line 3, column 1: "#N/A" is not a number`},
		{"error value, quoted", spoil(`"#N/A",1`), `^line 3, column 1: "#N/A" is not a number`},
		{"error values alone", spoil("#DIV/0!,#DIV/0!"), `^line 3, column 1: "#DIV/0!"`},
		{"error value in another column", spoil("0.25,#NV"), `^line 3, column 2: "#NV"`},
		{"error value in the first row", "loop 1,loop 2\n#N/A,0.5\n1,2\n", `^line 2, column 1: "#N/A"`},
		{"error values in the first row", "loop 1,loop 2\n#WERT!,#WERT!\n1,2\n", `^line 2, column `},
		{"error value, semicolons", "a;b\n1;2\n#N/D;3\n4;5\n", `^line 3, column 1: "#N/D"`},
		{"error value beside a time", "t,a,b\n0,1,2\n1,#N/A,3\n", `^line 3, column 2: "#N/A"`},
		{"a comment with further cells", spoil("# lost,1"), `^line 3, column 1: "# lost" is not a number`},
		{"a word for what is not finite", spoil("NaN,1"), `^line 3, column 1: "NaN"`},
		{"a unit", spoil("0.25 V,1"), `^line 3, column 1: "0.25 V"`},
		{"units everywhere", "a,b\n0.1 V,0.2 V\n0.2 V,0.3 V\n", `^line 2, column 1: "0.1 V"`},
		{"a negative number in brackets", spoil("(0.25),1"), `^line 3, column 1`},
		{"wide digits", spoil("０.25,1"), `^line 3, column 1`},
		{"an empty cell", spoil(",1"), "^line 3, column 1: the cell is empty"},
		{"an empty first cell", "a,b\n,1\n1,2\n", "^line 2, column 1: the cell is empty"},
		{"an empty row", spoil(","), "^line 3: the cells are empty, and numbers follow"},
		{"an empty line", spoil(""), "^line 3: it is empty, and numbers follow"},
		{"an empty line more", spoil("0.25,1\n "), "^line 4: it is empty, and numbers follow"},
		{"an empty line after the first row alone", strings.Replace(plain, "0.25,1", "\n0.25,1", 1), "^line 3: it is empty"},
		{"a missing cell", spoil("0.25"), "^line 3, column 2: the cell is empty"},
		{"one cell too many", spoil("0.25,1,7"), `^line 3, column 3: "7" is in a column that is empty in line 2`},
		{"a sum among the rows", spoil("mean,12"), `^line 3, column 1: "mean"`},
		{"a damaged last row", plain + "lost,12\n", `^line 12, column 1: "lost"`},
		{"an open quotation mark", "a,b\n1,2\n3,\"4\n5,6\n7,8\n9,10\n", "^line 3: a quotation mark opens"},
		{"thousands commas", spoil(`"1,234.5",1`), `^line 3, column 1: "1,234.5"`},
		{"thousands commas or decimal commas", "a;b\n1,234;1,235\n1,236;1,237\n",
			`^line 2, column 1: "1,234" has a decimal comma, or a thousands separator`},
		{"thousands points or decimal points", "a;b\n980;990\n1.020;990\n",
			`^line 3, column 1: "1.020" has a decimal point, or a thousands separator`},
		{"two decimal marks", "a;b\n0.5;0.25\n0,5;0.5\n",
			`^line 3, column 1: "0,5" has a decimal comma, but the number in line 2`},
		{"decimal commas in one channel", "loop 1\n0,10\n0,20\n0,30\n", `^line 2: "0,10" seems to have decimal commas`},
		{"decimal commas in two channels", "loop 1,loop 2\n0,10,0,10\n0,20,1,20\n",
			`^line 2: "0,10,0,10" seems to have decimal commas`},
		{"decimal commas, no header", "1,95\n2,05\n2,15\n", `^line 1: "1,95" seems`},
		{"times alone", "12:00:00,12:00:01\n12:00:01,12:00:02\n", "no row of numbers"},
		{"a sample lost", timed("time,a,b\n", ",", func(i int) string { return fmt.Sprint(i + i/5) }),
			"^line 7, column 1: the time is 2 after"},
		{"a sample lost, no header", timed("", ",", func(i int) string { return fmt.Sprint(float64(i+i/5) / 1000) }),
			"^line 6, column 1: the time is 0.002 after"},
		{"a sample lost, times of day", timed("", ",", func(i int) string { return fmt.Sprintf("12:00:00.%03d", i+i/5) }),
			"^line 6, column 1: the time is 0.002 after"},
		{"a sample twice", timed("t,a,b\n", ",", func(i int) string { return fmt.Sprint(i - i/5) }),
			"^line 7, column 1: the time is 0 after"},
		{"newest first", timed("", ",", func(i int) string { return fmt.Sprint(9 - i) }),
			"^line 2, column 1: the times are -1 apart"},
		{"another rate", timed("t,a,b\n", ",", each("%.4f", .0005)),
			"^line 3, column 1: the times are 0.0005 apart: .* 0.001 s, 1 ms, 1000 µs"},
		{"another rate, times of day", timed("", ",", func(i int) string { return fmt.Sprintf("12:00:00.%03d", 2*i) }),
			"^line 2, column 1: the times are 0.002 apart"},
		{"numbers alone in the header", "101,102\n" + repeated(12, "%v,12000\n", func(i int) any { return 12000 + i%2 }),
			`^line 1: "101, 102" differs greatly from`},
		{"the same with points", "1.0,2.0\n" + repeated(12, "%v.5,0.25\n", func(i int) any { return 12000 + i%2 }),
			`^line 1: "1.0, 2.0" differs greatly from`},
		{"numbered columns with points", "1.0,2.0\n" + repeated(12, "%v,0.25\n",
			func(i int) any { return 0.25 * float64(i%2) }), `^line 1: "1.0, 2.0" differs greatly from`},
		{"a workbook", "PK\x03\x04....xl/workbook.xml", "Excel workbook"},
		{"UTF-16 without a mark", wide(plain, binary.LittleEndian)[2:], "UTF-16 without"},
		{"NUL", spoil("0.25,\x00"), "NUL"},
		{"no line ends", strings.Repeat("1,2,", 1<<15), "^line 1: it has more than 65536 bytes"},
		{"no line ends, short", strings.Repeat("1,2,", 100), "^line 1: "},
		{"many columns", strings.Repeat(strings.Repeat("1,", 2000)+"\n", 3), "^line 1: it has 2001 cells"},
		{"a long line", plain + strings.Repeat("1,2,", 1<<15) + "\n", "^line 12: it has more than 65536 bytes"},
		{"empty", "", "the file is empty"},
		{"a header alone", "loop 1,loop 2\n", "no row of numbers"},
	} {
		got, err := ReadRecording(strings.NewReader(c.text), ImportOptions{RateHz: 1000})
		if err == nil || !regexp.MustCompile(c.want).MatchString(err.Error()) {
			t.Errorf("%s: %v, %v; want %s", c.name, got, err, c.want)
		}
	}
}

func TestUnitsAndSpacesDoNotHideAnotherRate(t *testing.T) {
	for _, text := range []string{"t,a\n0 s,1\n1 s,5\n2 s,2\n", "Sample rate,1 000 000\na,b\n1,2\n2,1\n"} {
		_, err := ReadRecording(strings.NewReader(text), ImportOptions{RateHz: 1000})
		if err == nil || !strings.Contains(err.Error(), "the file states a rate of 1") {
			t.Errorf("%q: got %v, want a refusal of the rate", text, err)
		}
	}
}

func TestASingleColumnIsAChannelUnlessItHasTimes(t *testing.T) {
	for _, text := range []string{"pulses\n1\n2\n3\n", "T\n21\n20\n22\n", "T (°C)\n20\n21\n22\n"} {
		if got, err := ImportCSV(strings.NewReader(text), ImportOptions{Scale: 1}); err != nil || len(got) != 1 {
			t.Errorf("%q: got %v and %v, want one channel", text, got, err)
		}
	}
}
