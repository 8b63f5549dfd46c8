package tariff

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

// These files have the shapes of real schemes. The hours vary between suppliers.
const (
	branca = header + `
ponta,mon-fri,18:00,21:00
intermediário,mon-fri,17:00,18:00
intermediário,mon-fri,21:00,22:00
fora de ponta,mon-fri,22:00,17:00
fora de ponta,sat sun holiday,00:00,24:00
holiday,2026-05-01,,
holiday,2026-12-25,,
`
	spanish = header + `
P1,mon-fri,10:00,14:00
P1,mon-fri,18:00,22:00
P2,mon-fri,8:00,10:00
P2,mon-fri,14:00,18:00
P2,mon-fri,22:00,0:00
P3,mon-fri,0:00,8:00
P3,sat-sun holidays
holiday,2026-01-06
`
	german = header + `
HT,mon-fri,06:00,22:00
NT,mon-fri,22:00,06:00
HT,sat,06:00,13:00
NT,sat,13:00,06:00
NT,sun,,
`
	economy7 = header + `
night,all,12:30 AM,7:30 AM
day,all,7:30 AM,12:30 AM
`
)

func mustParse(t *testing.T, file string) *Schedule {
	t.Helper()
	s, err := Parse([]byte(file))
	if err != nil {
		t.Fatalf("%v, in:\n%.500s", err, file)
	}
	return s
}

func TestRealSchemes(t *testing.T) {
	for _, c := range []struct{ file, at, period, until string }{
		{branca, "2026-12-24 17:59:59", "intermediário", "Thu 18:00"},
		{branca, "2026-12-24 18:00:00", "ponta", "Thu 21:00"},
		{branca, "2026-12-24 22:00:00", "fora de ponta", "Mon 17:00"},
		{spanish, "2026-01-05 22:00:00", "P2", "Tue 00:00"},
		{spanish, "2026-01-06 11:00:00", "P3", "Wed 08:00"},
		{german, "2026-01-02 22:00:00", "NT", "Sat 06:00"},
		{german, "2026-01-03 13:00:00", "NT", "Mon 06:00"},
		{economy7, "2026-01-04 07:30:00", "day", "Mon 00:30"},
	} {
		s := mustParse(t, c.file)
		at, _ := time.Parse(time.DateTime, c.at)
		period, boundary := Find(s, at, at.AddDate(0, 0, 7))
		if s.names[period] != c.period || boundary.Format("Mon 15:04") != c.until {
			t.Errorf("%s: %s until %v, want %s until %s", c.at, s.names[period], boundary, c.period, c.until)
		}
	}
}

func TestRulesNeverCrossMidnight(t *testing.T) {
	const week = "[mon tue wed thu fri sat sun]"
	want := "[{night " + week + " 00:30 07:30} {day " + week + " 00:00 00:30} {day " + week + " 07:30 24:00}]"
	if got := fmt.Sprint(mustParse(t, economy7).Rules()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAFileAsPeopleSaveItHasTheSameMeaning(t *testing.T) {
	var files []string
	for _, variant := range userfiletest.Texts([]byte(branca)) {
		files = append(files, string(variant.Bytes))
	}
	for _, replacements := range [][]string{
		{",", ";", "sat sun ", "Saturday, Sunday, "},
		{",", "\t"},
		{header, header + ",Remarks", "12-25,,", "12-25,,,Natal"},
		{":00", ":00:00"},
		{"18:00", "6:00 PM", "24:00", "12:00:00 AM"},
		{"mon-fri", "Mon – Fri"},
		{"2026-05-01", "01.05.2026", "2026-12-25", "25.12.2026"},
		{"2026-05-01", "5/1/2026", "2026-12-25", "12/25/2026"},
		{header, "Tarifa branca,,,\n,,,\nPeriod,Day,Start,End"},
		{"\nholiday", "\n# a \"comment; with signs\nholiday"},
	} {
		files = append(files, strings.NewReplacer(replacements...).Replace(branca))
	}
	want := mustParse(t, branca).String()
	for _, file := range files {
		if got := mustParse(t, file).String(); got != want {
			t.Errorf("%q was read as:\n%s", file, got)
		}
	}
}

func numberedLines(format string, count int) string {
	var out strings.Builder
	for i := range count {
		fmt.Fprintf(&out, format+"\n", i)
	}
	return out.String()
}

func TestRefusalsHaveACauseAndARemedy(t *testing.T) {
	const head = header + "\n"
	for _, c := range []struct{ file, want string }{
		{"", "no header"},
		{head, `no line has "mon"`},
		{header + ",price\na,all,,,0.30", `line 1: the column "price" is unknown`},
		{header + ",to\n", `two columns mean "until"`},
		{"name,from,until\n", `"days" is missing`},
		{"holiday,2026-12-25\n" + economy7, "line 1: a holiday is above the header"},
		{head + "a,all,,,0.30", `line 2, column 5: "0.30" has no heading`},
		{head + "a,all\nb,tue,18:00,21:00", "lines 2 and 3 both cover tue from 18:00 until 21:00"},
		{head + "a,all,1:00,24:00", "mon from 00:00 until 01:00, before line 2"},
		{head + "a,all,0:00,23:59", `"until" is exclusive`},
		{head + "a,all,0:00,6:00\nb,all,7:00,0:00", "from 06:00 until 07:00, between lines 2 and 3"},
		{head + "a,mon-fri,22:00,6:00\nb,mon-fri,6:00,22:00\nc,sat-sun", "line 2 crosses midnight on fri, but line 4"},
		{head + "a,all,7:00,7:00", "begins and ends at 07:00"},
		{head + "a,all,7:00", `"" is not a local time`},
		{head + "a,all,7:00Z,8:00", "not a local time"},
		{head + "a,all,7:00:30,8:00", "whole minutes"},
		{head + "a,,7:00,8:00", "no days"},
		{head + "a,sat-holiday", "not a day"},
		{head + "a,1-5", "not a day"},
		{head + "a,mon\nA,tue-sun", "differ only in case"},
		{head + ",all", "no name"},
		{head + "-1+1,all", "has the character"},
		{head + "a\u202eb,all", `'\u202e'`},
		{head + "a\x1b,all", `'\x1b'`},
		{head + "\u3164,all", `'\u3164'`},
		{head + strings.Repeat("a", maxNameRunes+1) + ",all", "too long"},
		{head + numberedLines("p%d,all", maxPeriods+1), "more than 24 periods"},
		{head + strings.Repeat("a,all\n", maxRules+1), "more than 200 rules"},
		{german + "holiday,2026-12-25", `no line has "holiday"`},
		{economy7 + numberedLines("holiday,2%03d-01-01", maxHolidays+1), "more than 1000 holidays"},
		{economy7 + "holiday,01/05/2026", `line 4: the date "01/05/2026" is ambiguous`},
		{economy7 + "holiday,25/12/26", "ambiguous"},
		{economy7 + "holiday,25/12/2026\nholiday,12/26/2026", "line 5: the date"},
		{economy7 + "holiday,2026-02-30", "does not exist"},
		{economy7 + "holiday,46381", "not a date"},
		{economy7 + "holiday,2026-12-24,12:00,24:00", "whole day"},
		{economy7 + "#REF!,2026-12-25", "line 4"},
	} {
		_, err := Parse([]byte(c.file))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.100q: got %v, want %q", c.file, err, c.want)
		} else if _, remedies := remedy.Split(err); len(remedies) == 0 {
			t.Errorf("%q has no remedy", err)
		}
	}
}

func TestTheLargestScheduleFitsTheLimit(t *testing.T) {
	file := header + "\n" + numberedLines("holiday,2%03d-01-01", maxHolidays)
	name := strings.Repeat("\U00020000", maxNameRunes)
	for i := range maxRules {
		file += fmt.Sprintf("%s,all,%s,%s\n", name, formatClock(i), formatClock((i+1)%maxRules))
	}
	mustParse(t, mustParse(t, file).String())
	if _, err := Parse([]byte(file + strings.Repeat("\n", MaxBytes+1-len(file)))); err == nil {
		t.Error("a file above the limit was read")
	}
}

func FuzzParse(f *testing.F) {
	for _, file := range []string{branca, spanish, german, economy7, economy7 + "holiday,25.12.2026"} {
		f.Add([]byte(file))
	}
	isUnsafe := func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }
	f.Fuzz(func(t *testing.T, content []byte) {
		s, err := Parse(content)
		if err != nil {
			return
		}
		again := mustParse(t, s.String())
		if again.String() != s.String() || !reflect.DeepEqual(again.Rules(), s.Rules()) {
			t.Errorf("%q was read as %q", s, again)
		}
		if strings.ContainsFunc(s.String(), isUnsafe) {
			t.Errorf("%q is not plain text", s)
		}
		for _, date := range append(s.holidays, time.Unix(0, 0).UTC()) {
			Find(s, date, date.AddDate(0, 0, 7))
		}
	})
}
