package metering

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// hoursFrom is like hourlyTable for rows that begin at the given hour.
func hoursFrom(hour int, head string, rows ...string) string {
	for i, row := range rows {
		head += fmt.Sprintf("\n2026-01-20T%02d:00Z;%s", hour+i, row)
	}
	return head
}

func newHourlyImporter() *Importer {
	parameters := interval.TypicalParameters()
	parameters[interval.ParameterLength] = 60
	return NewImporter(parameters)
}

// hourlyImporter returns a meter which remembers that it has no export.
func hourlyImporter() *Importer {
	im := newHourlyImporter()
	im.signed.noEnergy = "export"
	return im
}

// sendFiles is like importHourly for several files, which are named a.csv, b.csv and so on.
func sendFiles(im *Importer, files []File, flags string, messages io.Writer) ([][][]int16, error) {
	args := strings.Fields(flags)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "_", " ")
	}
	return im.ImportFiles(args, files, time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), messages)
}

func filesOf(texts ...string) (files []File) {
	for i, text := range texts {
		files = append(files, File{Name: fmt.Sprintf("data/%c.csv", 'a'+i), Content: []byte(text)})
	}
	return files
}

const (
	importHead = "start;import Wh"
	exportHead = "start;export Wh"
	bothHead   = "start;import Wh;export Wh"
	byHeading  = "--import-column Bezug --export-column Einspeisung"
	byRegister = "--import-column 3_where_2=Afname --export-column 3_where_2=Injectie"
	byFile     = "--import-column 2_where_file=a.csv --export-column 2_where_file=data/b*"
	joinedSum  = "3 from 20 00h: 18/6"
)

var (
	importFile = titled(importHead)
	exportFile = exported(exportHead)
)

func exported(head string) string { return hourlyTable(head, "3", "2", "1") }

// directionCases is like tableCases for the files of one command.
var directionCases = []struct {
	name                string
	files               []File
	flags, answer, want string
}{
	{"usual headings", filesOf(importFile, exportFile), "", "", joinedSum},
	{"each flag matches one file", filesOf(titled("start;Bezug Wh"), exported("start;Einspeisung Wh")),
		"", byHeading, joinedSum},
	{"only one file needs a flag", filesOf(importFile, exported("start;Einspeisung Wh")),
		"", "--export-column Einspeisung", joinedSum},
	{"rows name the direction", filesOf(hourlyTable("start;Register;Wh", "Afname;9", "Afname;5"),
		hourlyTable("start;Register;Wh", "Injectie;3", "Injectie;1")), byRegister, "", "2 from 20 00h: 14/4"},
	{"identical headings", filesOf(titled("start;Wh"), exported("start;Wh")), "", byFile, joinedSum},
	{"other units and times", filesOf(importFile, hoursFrom(1, "end;export kWh", "0.003", "0.002", "0.001")),
		"--decimal-point", "", joinedSum},
	{"several periods that overlap", filesOf(hourlyTable(importHead, "9", "4"), hoursFrom(1, importHead, "4", "5"),
		hourlyTable(exportHead, "3"), hoursFrom(1, exportHead, "2", "1")), "--energy amounts", "", joinedSum},
	{"different periods", filesOf(importFile, hoursFrom(1, exportHead, "2", "1", "7")), "", "", "2 from 20 01h: 9/3"},
	{"readings", filesOf(hourlyTable("time;import Wh", "10", "19", "23", "28"),
		hourlyTable("time;export Wh", "50", "53", "55", "56")), "", "--energy readings", joinedSum},
	{"an estimate of export", filesOf(importFile, hourlyTable(exportHead+";Quality", "3;A", "2;E", "1;A")),
		"", "--skip-estimates", "2 from 20 00h: 14/4"},
	{"a fault in the export", filesOf(importFile, hourlyTable(exportHead+";status", "3;0", "2;4", "1;0")),
		"", "", "2 from 20 00h: 14/4"},
	{"a sound row replaces a fault", filesOf(importFile, hourlyTable(exportHead+";status", "3;0", "7;4", "1;0"),
		exportFile), "", "", joinedSum},
	{"two metering points", filesOf(titled("EAN: 541448001\n"+importHead), exported("EAN: 541448002\n"+exportHead)),
		"", "--renumbered", joinedSum},

	{"export alone", filesOf(exportFile), "--one-direction", "--export-column 2", "3 from 20 00h: 0/6"},
	{"a column of export is left out", filesOf(hourlyTable(bothHead, "9;0", "5;2")),
		secondColumn, "--one-direction", twoHours},
	{"a column without export is left out", filesOf(hourlyTable(bothHead, "9;0", "5;0")), secondColumn, "", twoHours},
	{"rows of export are left out", filesOf(hourlyTable("start;Register;Wh", "Afname;9", "Afname;5", "Injectie;1")),
		"--import-column 3_where_2=Afname", "--one-direction", twoHours},

	{"empty is zero", filesOf(hourlyTable(bothHead, "9;", "4;2", "5;1")), "", "--empty-cells zero",
		"3 from 20 00h: 18/3"},
	{"empty is a gap", filesOf(hourlyTable(bothHead, "9;", "4;2", "5;1")), "", "--empty-cells gap",
		"2 from 20 01h: 9/3"},
	{"empty import", filesOf(hourlyTable(bothHead, "9;3", ";2", "5;1")), "", "--empty-cells zero",
		"3 from 20 00h: 14/6"},
	{"empty in another file", filesOf(importFile, hourlyTable(exportHead, "3", "1", "")), "", "--empty-cells zero",
		"3 from 20 00h: 18/4"},
	{"a gap in another file", filesOf(importFile, hourlyTable(exportHead, "3", "1", "")), "", "--empty-cells gap",
		"2 from 20 00h: 13/4"},
	{"sparse values", filesOf(importFile, hourlyTable(exportHead, "3", "", "1")), "", "--empty-cells zero",
		"3 from 20 00h: 18/4"},
	{"a file of empty cells", filesOf(importFile, hourlyTable(exportHead, "", "", "")), "", "--empty-cells zero",
		threeHours},
	{"an empty row is a gap", filesOf(hourlyTable(bothHead, "9;3", "4;2", ";")), "", "", "2 from 20 00h: 13/5"},
	{"an empty row is zero", filesOf(hourlyTable(bothHead, "9;3", "4;2", ";")), "--empty-cells zero", "",
		"3 from 20 00h: 13/5"},
	{"unknown values are never zero", filesOf(hourlyTable(bothHead, "9;", "4;NaN", "5;-")), "--empty-cells zero",
		"", "1 from 20 00h: 9/0"},
	{"an empty estimate is never zero", filesOf(hourlyTable(bothHead+";Quality", "9;3;A", "5;;A", ";;E")),
		"--empty-cells zero --energy amounts", "", "2 from 20 00h: 14/3"},
	{"an empty cell keeps its status", filesOf(hourlyTable(importHead+";status", "9;0", "5;0", ";4")),
		"--empty-cells zero", "", twoHours},
	{"an empty reading is a gap", filesOf(hourlyTable("time;import Wh;export Wh", "1;1", "10;4", "14;")),
		"--energy readings", "", "1 from 20 00h: 9/3"},
}

func TestDirectionsAreReadOrNameTheirFlag(t *testing.T) {
	for _, c := range directionCases {
		reversed := slices.Clone(c.files)
		slices.Reverse(reversed)
		for _, files := range [][]File{c.files, reversed} {
			if flag, _, _ := strings.Cut(c.answer, " "); flag != "" {
				_, err := sendFiles(hourlyImporter(), files, c.flags, io.Discard)
				if text := fmt.Sprint(err); !strings.Contains(text, flag) || strings.Contains(text, "%!") {
					t.Errorf("%s: got %v, want a refusal that names %s", c.name, err, flag)
				}
			}
			vectors, err := sendFiles(hourlyImporter(), files, c.flags+" "+c.answer, io.Discard)
			if err != nil {
				t.Errorf("%s: %v", c.name, err)
			} else if got := billable(vectors); got != c.want {
				t.Errorf("%s: got %s, want %s", c.name, got, c.want)
			}
		}
	}
}

func TestFilesThatCannotBeJoinedAreRefused(t *testing.T) {
	const registers = ";import_register"
	unnamed := filesOf(titled("start;Wh"), exported("start;Wh"))
	exportWithRegister := hourlyTable("start;export;export_register", "3;0", "2;3")
	for _, c := range []struct {
		files       []File
		flags, want string
	}{
		{unnamed, secondColumn, "where file="},
		{unnamed, secondColumn + " --export-column 2", "where file="},
		{unnamed, byFile + " --export-column 1_where_file=c.csv", "matches none of the files"},
		{filesOf(importFile, exportFile), "--export-column 2", "both are read as export"},
		{filesOf(importFile, exportFile), "--net", "leave out --net"},
		{filesOf(exportFile, exportFile), "", "no import"},
		{filesOf(importFile, importFile), "--export-column Einspeisung", "no such column"},
		{filesOf(importFile, hoursFrom(5, exportHead, "2", "1")), "", "no interval has both"},
		{filesOf(importFile, exportFile, titled(exportHead)), "", "differ in the export"},
		{filesOf(importFile, hoursFrom(5, bothHead, "9;2", "5;1")), "", "b.csv has export"},
		{filesOf(titled("Meter: 111111\n"+importHead), exported("Meter: 222222\n"+exportHead)), "", "meter changes"},
		{filesOf(importFile, exportWithRegister), "", "column of registers"},
		{filesOf(hourlyTable("start;import"+registers, "9;100"), hoursFrom(1, "start;import"+registers, "4;500"),
			exportWithRegister), "", "leads to [109 3]"},
		{filesOf(hourlyTable("time;import Wh", "1", "", "9")), "--energy readings --empty-cells zero", "never zero"},
		{filesOf(hourlyTable(importHead, "1", "", "5", "", "9")), "--empty-cells zero", "--energy readings"},
	} {
		_, err := sendFiles(hourlyImporter(), c.files, c.flags, io.Discard)
		if err == nil || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%q with %q: got %v, want %q", c.files, c.flags, err, c.want)
		}
	}
}

func TestJoinedFilesKeepTheirRegisters(t *testing.T) {
	files := filesOf(hourlyTable("start;import;import_register", "9;100", "4;109"),
		hoursFrom(1, "start;export;export_register", "2;70", "1;72"))
	vectors, err := sendFiles(hourlyImporter(), files, "", io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := interval.SampleOf(vectors[0]); got.Registers != [2]uint64{109, 70} {
		t.Errorf("got the registers %d, want [109 70]", got.Registers)
	}
}

func TestAMissingDirectionIsConfirmedBeforeItIsSigned(t *testing.T) {
	type command struct {
		files       []File
		flags, said string
		samples     int
	}
	later := hoursFrom(3, importHead, "9", "4")
	for name, commands := range map[string][]command{
		"import first": {
			{filesOf(importFile), "", "if it has none, give --one-direction", 0},
			{filesOf(importFile), "--one-direction", "the export is signed as zero", 1},
			{filesOf(exportFile), "--export-column 2", "already signed with an export of zero", 0},
			{filesOf(importFile, exportFile), "", "when a file of import is sent alone", 0},
			{filesOf(hoursFrom(3, exportHead, "2", "1")), "--export-column 2", "has signed import before", 0},
			{filesOf(later), "", "as --one-direction has confirmed", 1},
			{filesOf(hoursFrom(5, bothHead, "9;2", "4;1")), "", "", 1},
			{filesOf(hoursFrom(7, importHead, "9", "4")), "", "has signed export before", 0},
		},
		"export first": {
			{filesOf(exportFile), "--export-column 2", "if it has none, give --one-direction", 0},
			{filesOf(exportFile), "--export-column 2 --one-direction", "the import is signed as zero", 1},
			{filesOf(importFile), "", "already signed with an import of zero", 0},
		},
		"both first": {
			{filesOf(importFile, exportFile), "", "", 1},
			{filesOf(importFile), "", "nothing is new", 0},
			{filesOf(later), "", "--one-direction", 0},
			{filesOf(later), "--one-direction", "signed as zero", 1},
			{filesOf(hoursFrom(5, importHead, "9", "4")), "", "has signed export before", 0},
		},
		"the rest follows": {
			{filesOf(importFile, hourlyTable(exportHead, "3", "2")), "", "the export is missing for 1 of", 1},
			{filesOf(importFile, exportFile), "", "1 of its 3 intervals are new", 1},
		},
	} {
		im := newHourlyImporter()
		for i, c := range commands {
			var messages strings.Builder
			vectors, err := sendFiles(im, c.files, c.flags, &messages)
			said := messages.String() + fmt.Sprint(err)
			if len(vectors) != c.samples || !strings.Contains(said, c.said) || strings.Contains(said, "%!") {
				t.Errorf("%s, command %d: got %d samples and %q, want %d and %q", name, i+1, len(vectors), said,
					c.samples, c.said)
			}
		}
	}
}
