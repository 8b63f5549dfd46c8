package metering

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// A step is one command for a meter.
type step struct {
	files []File
	flags string
	want  string // what is signed, or else a part of the refusal
}

// runSteps runs the commands for a new meter, and returns their remarks.
func runSteps(t *testing.T, steps ...step) string {
	t.Helper()
	importer := hourlyImporter()
	var messages strings.Builder
	for i, s := range steps {
		vectors, err := sendFiles(importer, s.files, s.flags, &messages)
		if err == nil && billable(vectors) != s.want {
			t.Errorf("command %d, %q with %q: got %s, want %q", i+1, s.files, s.flags, billable(vectors), s.want)
		}
		if err != nil && (!strings.Contains(err.Error(), s.want) || strings.Contains(err.Error(), "%!")) {
			t.Errorf("command %d, %q with %q: got %v, want %q", i+1, s.files, s.flags, err, s.want)
		}
	}
	return messages.String()
}

const laterHours = "2 from 20 03h: 14/0"

func laterImport(title string) string { return hoursFrom(3, title+"\n"+importHead, "9", "5") }

func laterExport(title string) string { return hoursFrom(3, title+"\n"+exportHead, "3", "1") }

func TestIgnoringDoesNotHideAMeterNumber(t *testing.T) {
	first := step{filesOf(titled("Meter: 111111\n" + importHead)), "", threeHours}
	const doubt = ". Some values may be estimated."
	for _, s := range []step{
		{filesOf(laterImport("Load profile of meter 222222" + doubt)), "--ignore-line 1", changes},
		{filesOf(laterImport("Load profile of meter 222222" + doubt)), "--ignore-line 1 --renumbered", laterHours},
		{filesOf(laterImport("Load profile of meter 111111" + doubt)), "--ignore-line 1", laterHours},
		{filesOf(laterImport("Meter;Note\n222222;estimated")), "--ignore-line 2", changes},
		{filesOf(laterImport("Meter;Estimated\n222222;some")), "--ignore-line 1", changes},
		{filesOf(laterImport("Estimated values"), laterExport("Meter: 222222")), "--ignore-line 1", changes},
		{filesOf(hoursFrom(3, importHead+";Quality", "9;G", "5;H"),
			hoursFrom(3, exportHead+";Meter number", "3;222222", "1;222222")), "--ignore-column 3", changes},
		{filesOf(hoursFrom(3, importHead+";Meter", "9;7", "5;8")), "--ignore-column 3", laterHours},
	} {
		runSteps(t, first, s)
	}
}

func TestRenumberedConfirmsOneChange(t *testing.T) {
	own := titled("MPAN: 1111111111111\nMeter: 111111\n" + importHead)
	export := hourlyTable("MPAN: 2222222222222\n"+exportHead, "3", "2", "1", "3", "1")
	foreign := laterImport("MPAN: 9999999999999\nMeter: 999999")
	said := runSteps(t,
		step{filesOf(own, export, foreign), confirmed, `"9999999999999"`},
		step{filesOf(own, export), confirmed, joinedSum})
	if !regexp.MustCompile(`b.csv: --renumbered.*"2222222222222"`).MatchString(said) {
		t.Errorf("the accepted number is missing from %q", said)
	}

	// Several files may have the confirmed number, even if it is the former one.
	runSteps(t,
		step{filesOf(hoursFrom(1, "Meter: B2\n"+importHead, "9", "4", "5")), "", "3 from 20 01h: 18/0"},
		step{filesOf(hourlyTable("Meter: A1\n"+importHead, "14"), hourlyTable("Meter: A1\n"+importHead, "14", "9")),
			confirmed + " --energy amounts", "1 from 20 00h: 14/0"})
}

func TestAMeteringPointKeepsItsDirection(t *testing.T) {
	const a, b = "MPAN: 1111111111111", "MPAN: 2222222222222"
	const laterSum = "2 from 20 03h: 14/4"
	swapped := filesOf(laterImport(b), laterExport(a))
	twoPoints := step{filesOf(titled(a+"\n"+importHead), exported(b+"\n"+exportHead)), confirmed, joinedSum}
	runSteps(t, twoPoints,
		step{swapped, "", "but is now read only as"},
		step{filesOf(laterImport(a), laterExport(b)), "", laterSum})
	runSteps(t, twoPoints, step{swapped, confirmed, laterSum})

	// One point may have both directions.
	runSteps(t,
		step{filesOf(titled(a + "\n" + importHead)), "", threeHours},
		step{filesOf(laterExport(a), laterImport(a)), "", laterSum})
}

func TestAMarkThatNoRowHasDoesNotExplainATitle(t *testing.T) {
	files := filesOf(hourlyTable("Rows marked * are estimated\nstart;Wh;Src;Note", "9;;", "4;;*", "5;;"))
	runSteps(t,
		step{files, secondColumn + " --skip-mark 3=*", "line 1 says"},
		step{files, secondColumn + " --measured-mark 3=A", "line 1 says"},
		step{files, secondColumn + " --skip-mark 4=*", twoHours})
}

func TestAnEmptyCellIsZeroOnlyWithAMeasuredMark(t *testing.T) {
	const asZero = "--empty-cells zero"
	empty := func(mark string) []File {
		return filesOf(importFile, hourlyTable(exportHead+";Quality", "3;"+mark, ";"+mark, "1;"+mark))
	}
	for _, s := range []step{
		{empty("ND"), asZero, "unknown mark"},
		{empty("N/A"), asZero, "unknown mark"},
		{empty("ND"), asZero + " --measured-mark Quality=ND", "3 from 20 00h: 18/4"},
		{empty("Actual"), asZero, "3 from 20 00h: 18/4"},
		{filesOf(hourlyTable(importHead+";Quality", "9;A", ";Gap", "5;A")), asZero, twoHours},
		{filesOf(marked("Quality", "Rejected", "Rejected")), secondColumn, "not measured"},
	} {
		runSteps(t, s)
	}
}

var advisedFlag = regexp.MustCompile(`(--(?:ignore-\w+|\w+-mark)) (?:"([^"]+)"|(\d+))`)

// The user follows the advice for one flag until the files are read.
func TestAdvisedFlagsApplyOnlyToTheirFile(t *testing.T) {
	marks := hourlyTable(importHead+";Quality", "9;A", "4;Q", "5;A")
	energyInThird := hourlyTable("start;remarks;export Wh", ";3", ";2", ";1")
	for _, c := range []struct {
		files      []File
		flag, want string
		refusals   int
	}{
		{filesOf(marks, exportFile), "--measured-mark", joinedSum, 1},
		{filesOf(marks, exportFile), "--skip-mark", "2 from 20 00h: 14/4", 1},
		{filesOf(marks, exportFile), "--ignore-column", joinedSum, 1},
		{filesOf(marks, energyInThird), "--measured-mark", joinedSum, 1},
		{filesOf(marks, energyInThird), "--ignore-column", joinedSum, 1},
		{filesOf(titled("Estimated values\n"+importHead), exportFile), "--ignore-line", joinedSum, 1},
		{filesOf(titled("Unit: kWh\n"+importHead), exportFile), "--ignore-line", joinedSum, 1},
		{filesOf(titled("15 min\n"+importHead), exportFile), "--ignore-line", joinedSum, 1},
		{filesOf(titled("Unit: kWh\n"+importHead), exported("Estimated values\n"+exportHead)), "--ignore-line",
			joinedSum, 2},
	} {
		var args []string
		now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
		vectors, err := hourlyImporter().ImportFiles(args, c.files, now, io.Discard)
		for range c.refusals {
			advice := advisedFlag.FindAllStringSubmatch(fmt.Sprint(err), -1)
			i := slices.IndexFunc(advice, func(m []string) bool { return m[1] == c.flag })
			if i < 0 {
				t.Fatalf("%q with %q: got %v, want a refusal that names %s", c.files, args, err, c.flag)
			}
			args = append(args, c.flag, advice[i][2]+advice[i][3])
			vectors, err = hourlyImporter().ImportFiles(args, c.files, now, io.Discard)
		}
		if err != nil {
			t.Errorf("%q with %q: %v", c.files, args, err)
		} else if got := billable(vectors); got != c.want {
			t.Errorf("%q with %q: got %s, want %s", c.files, args, got, c.want)
		}
	}
}

func TestANamedColumnOrLineMustSuitSomeFile(t *testing.T) {
	files := filesOf(hourlyTable(importHead+";Quality", "9;A", "4;Q", "5;A"), exportFile)
	const answer = "--measured-mark Quality=Q"
	for _, s := range []step{
		{files, answer, joinedSum},
		{files, "--ignore-column Quality", joinedSum},
		{files, answer + " --skip-mark Kind=X", "matches none of the files"},
		{files, answer + " --ignore-column Kind", "matches none of the files"},
		{files, answer + " --ignore-line 1_where_file=c.csv", "matches none of the files"},
		{filesOf(titled("Estimated values\n"+importHead), exportFile), "--ignore-line 1", "seems to be the header"},
		{files, answer + " --ignore-line first", "want the number of a line"},
		{filesOf(importFile), "--skip-mark 3=X_where_file=c.csv", "matches none of the files"},
	} {
		runSteps(t, s)
	}
}
