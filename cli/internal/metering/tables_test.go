package metering

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// hourlyTable returns a table whose rows begin with the hours from 2026-01-20 00:00 UTC.
func hourlyTable(head string, rows ...string) string {
	for hour, row := range rows {
		head += fmt.Sprintf("\n2026-01-20T%02d:00Z;%s", hour, row)
	}
	return head
}

// numberedDay returns a table with 2 Wh in odd hours and 1 Wh in even ones.
func numberedDay(format string, hours int) string {
	text := "Dia;Hora;import Wh"
	for hour := 1; hour <= hours; hour++ {
		text += fmt.Sprintf("\n"+format+";%d", hour, 1+hour%2)
	}
	return text
}

// importHourly imports a table for an hourly meter. Flags are separated by spaces, and _ stands for a space in one.
func importHourly(text, flags string, messages io.Writer) ([][][]int16, error) {
	args := strings.Fields(flags)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "_", " ")
	}
	return hourlyImporter().Import(args, []byte(text), time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), messages)
}

// billable returns "intervals from start: import/export" for the samples that have no fault, in Wh.
func billable(vectors [][][]int16) string {
	var intervals int
	var imported, exported float64
	for _, vector := range vectors {
		sample, _ := interval.SampleOf(vector)
		for _, c := range sample.Intervals {
			if c.Status <= interval.PowerWasCut {
				intervals++
				imported += float64(c.Energy[interval.Import])
				exported += float64(c.Energy[interval.Export])
			}
		}
	}
	first, _ := interval.SampleOf(vectors[0])
	return fmt.Sprintf("%d from %s: %g/%g", intervals, first.Start().Format("02 15h"), imported/1000, exported/1000)
}

const (
	secondColumn  = "--import-column 2"
	ignoringThird = secondColumn + " --ignore-column 3"
	threeHours    = "3 from 20 00h: 18/0"
	twoHours      = "2 from 20 00h: 14/0"
)

func titled(head string) string { return hourlyTable(head, "9", "4", "5") }

func marked(heading, usual, second string) string {
	return hourlyTable("start;Wh;"+heading, "9;"+usual, "4;"+second, "5;"+usual)
}

// tableCases lists tables with their flags. If answer is set, the table is refused with a message that names that
// flag, and is read with it.
var tableCases = []struct{ text, flags, answer, want string }{
	// Units.
	{hourlyTable("start;import;Type", "9;Volume_W", "5;Volume_W"), secondColumn, "--energy power", twoHours},
	{titled("Point;Unité\nX;W\nstart;Valeur"), secondColumn, "--energy power", threeHours},
	{titled("Lastgang in W\nstart;import"), "", "--energy power", threeHours},
	{titled("# unit: kW\nstart;import"), "--energy-unit Wh", "--ignore-line 1", threeHours},
	{titled("Einheit;kWh\nstart;import Wh"), "", "--ignore-line 1", threeHours},
	{hourlyTable("start;import;Type", "9;Load (W)", "5;Load (W)"), secondColumn, "--energy power", twoHours},
	{marked("Kind", "Load (kW)", "Load (kW)"), secondColumn, "--ignore-column 3", threeHours},
	{titled("Limit (kW);6,9\nPrice in EUR/kWh\n12 W Main St;VA\nPlant of 5 kW\nstart;import"), "--energy-unit Wh", "",
		threeHours},
	{marked("Demand;Unit", "7;kW", "3;kW"), secondColumn, "--ignore-column 3", threeHours},
	{"end;import W\n2026-01-20T00:20Z;9\n2026-01-20T00:40Z;4\n2026-01-20T01:00Z;4", "--energy power", "",
		"1 from 20 00h: 5.667/0"},

	// Estimates and faults.
	{marked("Notes", "", "* This data was estimated"), secondColumn, "--skip-estimates", twoHours},
	{marked("Metodo_obtencion", "R", "E"), secondColumn, "--skip-estimates", twoHours},
	{marked("Tipo dato", "E", "S"), secondColumn, "--skip-estimates", twoHours},
	{marked("Status", "W", "E"), secondColumn, "--skip-estimates", twoHours},
	{marked("Art", "", "geschätzt"), secondColumn, "--skip-estimates", twoHours},
	{marked("Ersatzwert", "", "4"), secondColumn, "--skip-estimates", twoHours},
	{marked("isEstimated", "FALSE", "TRUE"), secondColumn, "--skip-estimates", twoHours},
	{marked("Measured", "yes", "no"), secondColumn, "--skip-estimates", twoHours},
	{marked("Kvalitet", "Målt", "Ikke målt"), secondColumn, "--skip-estimates", twoHours},
	{marked("Status", "Wert ist gültig", "Wert fraglich"), secondColumn, "--skip-estimates", twoHours},
	{marked("Art (VAL gemessen / EST geschätzt)", "VAL", "EST"), secondColumn, "--skip-estimates", twoHours},
	{marked("", "", "rechnerisch ermittelt"), secondColumn, "--skip-estimates", twoHours},
	{marked("Notes", "", "Estimated"), ignoringThird, "--skip-estimates", twoHours},
	{marked("Quality", "A", "E"), ignoringThird, "--skip-estimates", twoHours},
	{marked("Estimated", "no", "yes"), ignoringThird, "--skip-estimates", twoHours},
	{marked("Measured", "yes", "no"), ignoringThird, "--skip-estimates", twoHours},
	{marked("Quality", "", "E"), ignoringThird, "--skip-estimates", twoHours},
	{hourlyTable("start;Wh;Estimated", "9;0", "4;2", "5;no"), ignoringThird, "--skip-estimates", twoHours},
	{marked("Tipo dato", "E", "E"), secondColumn, "--measured-mark 3=E", threeHours},
	{marked("Estimated (Wh)", "7", "8"), secondColumn, "--ignore-column 3", threeHours},
	{marked("Gas", "", "Estimated"), ignoringThird, "", threeHours},
	{marked("status", "OK", "4"), secondColumn, "", twoHours},
	{marked("status", "0", "idle"), secondColumn, "--ignore-column 3", threeHours},
	{marked("Estimated Cost (p)", "1", "2"), secondColumn, "", threeHours},
	{marked("Quality", "Not estimated", "No error"), secondColumn, "", threeHours},
	{marked("Fuel", "E", "E"), secondColumn, "", threeHours},
	{titled("Estimated values\nstart;import Wh"), "", "--ignore-line 1", threeHours},
	{hourlyTable("time;import Wh;Quality", "1;A", "10;A", "99;E", "20;A", "25;A"), "--energy readings",
		"--skip-estimates", twoHours},

	// Meters and directions.
	{hourlyTable("start;Wh;Rate;Meter", "9;a;1", "5;a;1", "4;b;2"), "--import-column 2_where_3=*", "--meter-number 1",
		twoHours},
	{hourlyTable("start;Wh;Zählernummer", "9;007", "5;", "4;8"), secondColumn, "--meter-number 7", twoHours},
	{marked("Nº do medidor", "A1", "B2"), secondColumn, "--ignore-column 3", threeHours},
	{marked("Meter", "007", "7"), secondColumn, "", threeHours},
	{marked("Meter", "10,5", "11,5"), secondColumn, "--ignore-column 3", threeHours},
	{marked("Flow", "Import", "Export"), secondColumn, "--ignore-column 3", threeHours},
	{hourlyTable("start;Net Wh", "9", "-4", "5"), secondColumn, "--net", "3 from 20 00h: 14/4"},

	// Totals.
	{hourlyTable("start;Import T0 Wh;Import T1 Wh", "5;5", "2;2"), "", "--add-columns", twoHours},
	{hourlyTable("start;X Wh;Y Wh;Z Wh;Q Wh", "90;50;41;7", "30;10;20;1", "50;25;25;1"), "--import-column *",
		"--add-columns", "3 from 20 00h: 350/0"},
	{hourlyTable("start;L1 Wh;L2 Wh;L3 Wh", "5;3;2", "2;1;1"), "--import-column L*", "", twoHours},
	{hourlyTable("start;L1 Wh;L2 Wh;L3 Wh", "4;4;0", "3;3;0", "2;2;0", "1;1;0"), "--import-column L*", "",
		"4 from 20 00h: 20/0"},
	{hourlyTable("start;Import T0 Wh;Import T1 Wh;Import T2 Wh", "0;0;9", "0;0;5"), "", "", twoHours},

	// Times.
	{"date;from;to;import Wh\n2026-11-01;0:00;1:00;9\n2026-11-01;1:00;2:00;4\n2026-11-01;2:00;2:00;5",
		"--zone America/Chicago", "", "3 from 01 05h: 18/0"},
	{"day;start;Wh\n2026-01-20;2026-01-20T00:00Z;9\n;2026-01-20T01:00Z;5", "--time-column 2 --import-column 3", "",
		twoHours},
	{"start;import Wh\n2026-03-08 1:00;9\n2026-03-08 2:00;4\n2026-03-08 3:00;-\n2026-03-08 4:00;5",
		"--zone America/Chicago", "", "3 from 08 07h: 18/0"},
	{"start;import Wh\n2026-03-08 2:30;\n2026-03-08 3:00;9\n2026-03-08 3:30;5", "--zone America/Chicago", "",
		"1 from 08 08h: 14/0"},
	{"start;import Wh\nlauantai 24.1.2026 23:00;9\nsunnuntai 25.1.2026 0:00;5", "--zone UTC", "",
		"2 from 24 23h: 14/0"},
	{"end;import Wh\n2026-01-20 00:00;9\n2026-01-21 03:00;4\n2026-01-21 04:00;5", "--zone UTC", "--midnight closes",
		"3 from 20 23h: 18/0"},
	{"end;import Wh\n2026-01-20 23:00;9\n2026-01-20 00:00;4\n2026-01-21 01:00;5", "--zone UTC", "",
		"3 from 20 22h: 18/0"},
	{"end;import Wh\n2026-01-20 00:00;5\n2026-01-20 23:00;4\n2026-01-20 22:00;9", "--zone UTC", "",
		"3 from 20 21h: 18/0"},
	{"end;import Wh\n2026-01-20 00:00;9\n2026-01-21 01:00;5", "--zone UTC", "--midnight closes", "2 from 20 23h: 14/0"},
	{numberedDay("2025-10-26;%d", 25), "--zone Europe/Madrid", "--times numbered", "25 from 25 22h: 38/0"},
	{numberedDay("2025-10-26;%d:00", 25), "--zone Europe/Madrid --times end", "", "25 from 25 22h: 38/0"},
	{numberedDay("2026-03-29;%d:00", 23), "--zone Europe/Madrid --times end", "--times numbered",
		"23 from 28 23h: 35/0"},
	{numberedDay("2026-01-20;%d:00", 24), "--zone UTC --times start", "--times end", "24 from 20 00h: 36/0"},
	{titled("Times are the end of each interval\ntime;import Wh"), "--times start", "--ignore-line 1", threeHours},
	{"Zona horaria;Asia/Tokyo\nstart;import Wh\n2026-01-20 0:00;9\n2026-01-20 1:00;5", "--zone UTC", "--ignore-line 1",
		twoHours},

	// Forms of spreadsheets.
	{"From;Day;\"Import\n(K Wh)\"\n0:00;2026-01-20;0,009\n1:00;2026-01-20;0,005", "--zone UTC", "", twoHours},
	{hourlyTable("start;Net Wh", "9", "(4)", "5-"), secondColumn, "--net", "3 from 20 00h: 9/9"},

	// Numbers.
	{hourlyTable("start;import", "1.000.000", "1.000"), "", "--thousands", "2 from 20 00h: 1001/0"},
	{hourlyTable("start;import Wh", "1.234", "5"), "--thousands", "--decimal-comma", "2 from 20 00h: 1239/0"},
	{hourlyTable("start;import Wh", "1.234", "1.100"), "--decimal-comma", "--thousands", "2 from 20 00h: 2334/0"},
	{hourlyTable("start;import Wh", "1,234", "0.5"), "--decimal-point", "--thousands", "2 from 20 00h: 1234.5/0"},
	{hourlyTable("start;import", "2,000.5 Wh", "1,000 Wh"), "", "", "2 from 20 00h: 3000.5/0"},
	{hourlyTable("start;import kWh", "0.00899999999945", "-1.8e-12", "0.004999999888241291"), "", "",
		"3 from 20 00h: 14/0"},
	{hourlyTable("start;import Wh", "1.234,5", "0,5"), "", "", "2 from 20 00h: 1235/0"},
	{hourlyTable("start;import Wh", "9.000", "5.000"), "", "--decimal-point", twoHours},
}

func TestTablesAreReadOrNameTheirFlag(t *testing.T) {
	for _, c := range tableCases {
		if flag, _, _ := strings.Cut(c.answer, " "); flag != "" {
			_, err := importHourly(c.text, c.flags, io.Discard)
			if err == nil || !strings.Contains(err.Error(), flag) || strings.Contains(err.Error(), "%!") {
				t.Errorf("%q: got %v, want a refusal that names %s", c.text, err, flag)
			}
		}
		vectors, err := importHourly(c.text, c.flags+" "+c.answer, io.Discard)
		if err != nil {
			t.Errorf("%q: %v", c.text, err)
		} else if got := billable(vectors); got != c.want {
			t.Errorf("%q: got %s, want %s", c.text, got, c.want)
		}
	}
}

func TestUnusedContentIsReported(t *testing.T) {
	text := hourlyTable("Customer 7\n# by hand\nstart;Wh;Kind;Cost;Quality", "9;a;1;A", "5;a;1;A", "5;gas;1;A")
	var messages strings.Builder
	if _, err := importHourly(text, "--import-column 2_where_3=a", &messages); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Customer 7", "by hand", `4 "Cost"`, `with "gas"`} {
		if !strings.Contains(messages.String(), want) {
			t.Errorf("%q is missing from %s", want, &messages)
		}
	}
}

func TestIgnoringAColumnDismissesNoCode(t *testing.T) {
	table := filesOf(marked("Quality", "", "E"))
	runSteps(t,
		step{table, ignoringThird, `give --measured-mark "3=E" instead of --ignore-column`},
		step{table, secondColumn + " --measured-mark 3=E", threeHours})
}

func TestOtherFormatsAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"200,xxx,E1,E1,E1,,7,KWH,30,\n300,20260120,1,2":               "NEM12",
		strings.Repeat(titled("Site A\nstart;import")+"\n", 2):        "second table",
		"\ufeff100;NEM12;202601210000;A;B\r\n900":                     "NEM12",
		`<?xml version="1.0"?><feed xmlns:e="http://naesb.org/espi">`: "Green Button",
		"UNA:+.? 'UNB+UNOC:3+1+2'UNH+1+MSCONS:D:04B:UN:2.4'":          "MSCONS",
		"Bay,7,1999\r\n2,2A,0D\r\n":                                   "COMTRADE",
		"--- file type: CFG ---\n\x00":                                "COMTRADE",
	} {
		if _, err := importHourly(text, "", io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func FuzzTablesWithFlags(f *testing.F) {
	for _, c := range tableCases {
		f.Add(c.text, c.flags+" "+c.answer)
	}
	f.Fuzz(func(t *testing.T, text, flags string) {
		vectors, _ := importHourly(text, flags, io.Discard)
		var next uint32
		for _, vector := range vectors {
			sample, code := interval.SampleOf(vector)
			if code != interval.Valid || sample.StartMinute < next || sample.StartMinute%60 != 0 {
				t.Fatalf("%+v after minute %d has the code %d", sample, next, code)
			}
			next = sample.Next(60).StartMinute
		}
	})
}
