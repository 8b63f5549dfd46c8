package metering

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

// hoursOf returns a table of one date with the given heading of its times. Each row has as many Wh as its hour.
func hoursOf(date, heading string, first, last int) string {
	text := "Date;" + heading + ";import Wh"
	for hour := first; hour <= last; hour++ {
		text += fmt.Sprintf("\n%s;%02d:00;%[2]d", date, hour)
	}
	return text
}

const (
	longDay  = "2024-10-27" // in Madrid, it begins on the 26th at 22:00 UTC
	shortDay = "2024-03-31" // in Madrid, it begins on the 30th at 23:00 UTC
	inMadrid = "--zone Europe/Madrid --energy amounts"
)

// markReadings returns both readings of a table from marked, whose second row has the given mark.
func markReadings(mark string) map[string]string {
	return map[string]string{"--measured-mark 3=" + mark: threeHours, "--skip-mark 3=" + mark: twoHours}
}

// twoReadings lists tables that are refused with their flags, and what each answer that the refusal names gives.
var twoReadings = []struct {
	text, flags string
	readings    map[string]string
}{
	// Marks.
	{marked("Quality", "measured", "X"), secondColumn + " --skip-estimates", markReadings("X")},
	{marked("Quality", "A", "manual"), secondColumn, markReadings("manual")},
	{marked("Quality", "", "N"), secondColumn, markReadings("N")},
	{marked("Quality", "OK", "67"), secondColumn, markReadings("67")},
	{marked("Quality", "220", "67"), secondColumn + " --measured-mark Quality=220", markReadings("67")},
	{marked("Quality", "Valid", "Not validated"), secondColumn, markReadings("Not_validated")},
	{marked("Source", "Actual", "Customer"), secondColumn, markReadings("Customer")},
	{marked("Measured", "yes", "partly"), secondColumn, markReadings("partly")},
	{marked("status", "0", "idle"), secondColumn, markReadings("idle")},
	{marked("Quality", "A", "Z"), secondColumn, map[string]string{"--ignore-column 3": threeHours}},
	{marked("Quality", "manual", "manual"), secondColumn, map[string]string{"--measured-mark 3=manual": threeHours}},
	{marked("Quality", "SLP", "SLP"), secondColumn, map[string]string{"--measured-mark 3=SLP": threeHours}},
	{marked("Quality", "0", "0"), secondColumn, map[string]string{"--measured-mark 3=0": threeHours}},
	{marked("Quality", "67", "67"), secondColumn, map[string]string{"--measured-mark 3=67": threeHours}},
	{"# Z is an estimate\n" + marked("Quality", "Z", "Z"), secondColumn,
		map[string]string{"--measured-mark 3=Z": threeHours}},
	{hourlyTable("time;import Wh;Quality", "1;A", "10;A", "15;X", "20;A", "25;A"), "--energy readings",
		map[string]string{"--measured-mark 3=X": "4 from 20 00h: 24/0", "--skip-mark 3=X": twoHours}},
	{"# Rows with a Z are estimated\n" + marked("Key", "", "Z"), secondColumn,
		map[string]string{"--ignore-line 1": threeHours, "--skip-mark Key=Z": twoHours}},

	// Meters.
	{hourlyTable("start;Wh;Equipment", "9;31774820", "5;31774820", "4;34019257"), secondColumn,
		map[string]string{"--meter-number 31774820": twoHours, "--ignore-column 3": threeHours}},

	// Columns of numbers.
	{marked("Mins", "60", "20"), secondColumn,
		map[string]string{"--length-column 3=min": twoHours, "--ignore-column 3": threeHours}},
	{marked("Code", "1", "1"), secondColumn, map[string]string{"--measured-mark 3=1": threeHours}},
	{hourlyTable("start;Import L1 Wh;Import L2", "9;10000", "5;20000"), secondColumn,
		map[string]string{"--ignore-column 3": twoHours}},

	// Totals.
	{hourlyTable("start;House Wh;Kitchen Wh;Garage Wh", "5;3;2", "3;2;1"), "--import-column *",
		map[string]string{"--add-columns": "2 from 20 00h: 16/0"}},
	{hourlyTable("start;Import T1 Wh;Import T2 Wh;Import T3 Wh", "5;3;2", "3;2;1"), "",
		map[string]string{"--add-columns": "2 from 20 00h: 16/0", "--import-column 2": "2 from 20 00h: 8/0"}},
	{hourlyTable("time;Import T0 Wh;Import T1 Wh;Import T2 Wh", "5;3;2", "5;3;2"), "--energy readings",
		map[string]string{"--import-column 2": "1 from 20 00h: 0/0"}},

	// Counted hours.
	{hoursOf(longDay, "End", 1, 24), inMadrid + " --times end",
		map[string]string{"--times numbered": "24 from 26 22h: 300/0", "--clock local": "23 from 26 22h: 298/0"}},
	{hoursOf(longDay, "End", 18, 20), inMadrid,
		map[string]string{"--times numbered": "3 from 27 15h: 57/0", "--clock local": "3 from 27 16h: 57/0"}},
	{hoursOf(shortDay, "End", 21, 23), inMadrid,
		map[string]string{"--times numbered": "3 from 31 19h: 66/0", "--clock local": "3 from 31 18h: 66/0"}},
	{hoursOf(shortDay, "End", 3, 4) + "\n" + shortDay + ";01:00;1", inMadrid,
		map[string]string{"--times numbered": "3 from 30 23h: 8/0", "--clock local": "3 from 30 23h: 8/0"}},
	{hoursOf(longDay, "End", 22, 23) + "\n2024-10-28;00:00;1", inMadrid,
		map[string]string{"--clock counted": "3 from 27 19h: 46/0", "--clock local": "3 from 27 20h: 46/0"}},
	{hoursOf(longDay, "Start", 18, 20), inMadrid,
		map[string]string{"--clock counted": "3 from 27 16h: 57/0", "--clock local": "3 from 27 17h: 57/0"}},
	{hoursOf(shortDay, "Start", 0, 22), inMadrid, map[string]string{"--clock counted": "23 from 30 23h: 253/0"}},
	{hoursOf(longDay, "Time", 18, 20), "--zone Europe/Madrid --energy readings",
		map[string]string{"--clock counted": "2 from 27 16h: 2/0", "--clock local": "2 from 27 17h: 2/0"}},
	{"Date;Period;import Wh\n" + longDay + ";23:00-24:00;9\n" + longDay + ";24:00-25:00;5", inMadrid,
		map[string]string{"--clock counted": "2 from 27 21h: 14/0"}},

	// Other times.
	{hoursOf("2026-01-20", "End", 0, 23), inMadrid,
		map[string]string{"--midnight opens": "24 from 19 22h: 276/0", "--midnight closes": "24 from 19 23h: 276/0"}},
	{"Date;Period;import Wh\n2026-01-20;1;9\n2026-01-20;2;5", "--zone UTC --times numbered",
		map[string]string{"--numbered-minutes 60": twoHours}},
}

func TestEachNamedFlagGivesItsReading(t *testing.T) {
	for _, c := range twoReadings {
		_, refusal := importHourly(c.text, c.flags, io.Discard)
		if refusal == nil || strings.Contains(refusal.Error(), "%!") {
			t.Errorf("%q: got %v, want a refusal", c.text, refusal)
			continue
		}
		message := strings.NewReplacer(`"`, "", "COLUMN=MARK", "Key=Z").Replace(refusal.Error())
		for answer, want := range c.readings {
			if !strings.Contains(message, strings.ReplaceAll(answer, "_", " ")) {
				t.Errorf("%q: the refusal does not name %s: %v", c.text, answer, refusal)
			}
			vectors, err := importHourly(c.text, c.flags+" "+answer, io.Discard)
			if err != nil {
				t.Errorf("%q with %s: %v", c.text, answer, err)
			} else if got := billable(vectors); got != want {
				t.Errorf("%q with %s: got %s, want %s", c.text, answer, got, want)
			}
		}
	}
}

func TestTablesWithOneReadingNeedNoAnswer(t *testing.T) {
	const periods = "from;to;import Wh\n"
	for _, c := range []struct{ text, flags, want string }{
		{marked("Measured", "yes", "yes"), secondColumn, threeHours},
		{marked("remarks", "measured", "new fuse"), secondColumn, threeHours},
		{hourlyTable("start;Wh;Quality", "9;A", "5;A", ";X"), secondColumn, twoHours},
		{hourlyTable("start;Wh;Quality", "9;A", "5;A", "4;X"), "--import-column 2_where_3=A", twoHours},
		{hourlyTable("start;House Wh;Kitchen Wh;Garage Wh", "9;0;0", "5;0;0"), "--import-column *", twoHours},
		{hourlyTable("start;import Wh;Reactive (varh)", "9;10000", "5;20000"), secondColumn, twoHours},

		{hoursOf(longDay, "Start", 0, 1), inMadrid, "2 from 26 22h: 1/0"},
		{hoursOf(longDay, "End", 1, 2) + "\n" + longDay + ";02:00;7\n" + longDay + ";03:00;3", inMadrid,
			"4 from 26 22h: 13/0"},
		{hoursOf(longDay, "End", 23, 25), inMadrid, "3 from 27 20h: 72/0"},
		{hoursOf(longDay, "End", 18, 20), "--zone UTC --energy amounts", "3 from 27 17h: 57/0"},
		{hoursOf(shortDay, "End", 22, 24), inMadrid, "3 from 31 19h: 69/0"},
		{hoursOf(shortDay, "End", 22, 23) + "\n2024-04-01;00:00;1", inMadrid, "3 from 31 19h: 46/0"},
		{hoursOf(shortDay, "Start", 0, 1) + "\n" + shortDay + ";03:00;3", inMadrid, "3 from 30 23h: 4/0"},
		{"end;import Wh\n" + longDay + " 6:00 PM;9\n" + longDay + " 7:00 PM;5", inMadrid, "2 from 27 16h: 14/0"},
		{"end;import Wh\n" + longDay + "T18:00+01:00;9\n" + longDay + "T19:00+01:00;5", inMadrid,
			"2 from 27 16h: 14/0"},
		{"end;import Wh\n" + longDay + " 18:00+01;9\n" + longDay + " 19:00;5", inMadrid, "2 from 27 16h: 14/0"},
		{periods + shortDay + " 01:00;03:00;9\n" + shortDay + " 04:00;05:00;5", inMadrid, "2 from 31 00h: 14/0"},
		{periods + longDay + " 02:00;02:00;9\n" + longDay + " 02:00;03:00;4\n" + longDay + " 03:00;04:00;5", inMadrid,
			"3 from 27 00h: 18/0"},
		{"Date;Hour;import Wh\n2026-01-20;1;9\n2026-01-20;2;5", "--zone UTC --times numbered", twoHours},
		{"Date;Period;import Wh;Length\n2026-01-20;1;9;PT1H\n2026-01-20;2;5;PT1H", "--zone UTC --times numbered",
			twoHours},
	} {
		vectors, err := importHourly(c.text, c.flags, io.Discard)
		if err != nil {
			t.Errorf("%q: %v", c.text, err)
		} else if got := billable(vectors); got != c.want {
			t.Errorf("%q: got %s, want %s", c.text, got, c.want)
		}
	}
}

func TestWrongOrMissingAnswersAreRefused(t *testing.T) {
	quality := marked("Quality", "A", "E")
	for _, c := range []struct{ text, flags, want string }{
		{quality, secondColumn + " --measured-mark 3=E", "estimates are never signed"},
		{quality, secondColumn + " --measured-mark 3=X --skip-mark 3=X", "leave out one"},
		{quality, secondColumn + " --skip-mark E", "want a column and a mark"},
		{quality, secondColumn + " --skip-mark 2=4", "give the column of the marks"},
		{quality, secondColumn + " --skip-mark Kind=E", "no such column"},
		{hoursOf(longDay, "End", 1, 25), inMadrid + " --clock local", "leave out --clock"},
		{hoursOf(shortDay, "End", 1, 23), inMadrid + " --clock local", "does not exist"},
		{hoursOf(shortDay, "Start", 22, 23), inMadrid + " --clock counted", "has 23 hours"},
		{"time;import Wh\n2026-01-20 00:00;5\n2026-01-20 23:00;9", "--zone UTC", "--times end"},
		{numberedDay("2026-01-20;%d", 2), "--zone UTC --times numbered --numbered-minutes 15",
			"interval_length=15 min"},
	} {
		if _, err := importHourly(c.text, c.flags, io.Discard); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q with %s: got %v, want %q", c.text, c.flags, err, c.want)
		}
	}
}
