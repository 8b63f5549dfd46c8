package metering

import (
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/intake/intervalfile"
)

func TestOneRefusalNamesEveryOpenMarkAndColumn(t *testing.T) {
	_, err := importHourly(hourlyTable("start;Wh;Quality;Mins", "9;G;60", "5;H;60"), secondColumn, io.Discard)
	for _, want := range []string{`--measured-mark "3=G"`, `--skip-mark "3=H"`, `--length-column "4=min"`} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a refusal that names %s", err, want)
		}
	}
}

func TestAMeterRemembersAnswersByHeading(t *testing.T) {
	const firstHour = "1 from 20 03h: 9/0"
	for _, c := range []struct {
		heading, usual, odd, answer string
		// The later table has the column in another place, and the cells usual and then next.
		next, flags, want string
	}{
		{"Quality", "G", "G", "--measured-mark 3=G", "G", "", laterHours},
		{"Quality", "G", "G", "--measured-mark 3=G", "H", "", `unknown mark "H"`},
		{"Key", "G", "G", "--measured-mark 3=G", "H", "", `unknown mark "H"`},
		{"Quality", "A", "A", "--skip-mark 3=X", "X", "", firstHour},
		{"Quality", "A", "A", "--skip-mark 3=X", "X", "--measured-mark Quality=X", laterHours},
		{"Quality", "A", "G", "--measured-mark 3=G", "G", "--skip-mark Quality=G", firstHour},
		{"Quality", "G", "H", "--ignore-column 3", "K", "", laterHours},
		{"Quality", "G", "H", "--ignore-column 3", "E", "", "marked as estimated"},
		{"Mins", "60", "60", "--length-column 3=min", "20", "", firstHour},
		{"Mins", "60", "60", "--length-column 3=min", "20", "--ignore-column Mins", laterHours},
		{"Volts", "230", "231", "--ignore-column 3", "229", "", laterHours},
		{"Meter", "7", "8", "--ignore-column 3", "9", "", "the meter changes"},
	} {
		later := hoursFrom(3, "start;Wh;remarks;"+c.heading, "9;;"+c.usual, "5;;"+c.next)
		runSteps(t,
			step{filesOf(marked(c.heading, c.usual, c.odd)), secondColumn + " " + c.answer, threeHours},
			step{filesOf(later), secondColumn + " --energy amounts " + c.flags, c.want})
	}
}

func TestARememberedAnswerNeedsTheSameSingleColumn(t *testing.T) {
	first := step{filesOf(marked("Code", "1", "1")), ignoringThird, threeHours}
	for _, headings := range []string{"Code;Code", "Code;Mins"} {
		later := filesOf(hoursFrom(3, "start;Wh;"+headings, "9;1;20", "5;1;20"))
		runSteps(t, first, step{later, secondColumn, "numbers of unknown meaning"})
	}
}

func TestAnswersThatDifferBetweenFilesAreNotRemembered(t *testing.T) {
	files := filesOf(hourlyTable(importHead+";Quality", "9;A", "4;Q", "5;A"),
		hourlyTable(exportHead+";Quality", "3;A", "2;Q", "1;A"))
	runSteps(t,
		step{files, "--skip-mark 3=Q_where_file=a.csv --measured-mark 3=Q_where_file=b.csv", "2 from 20 00h: 14/4"},
		step{files, "", "unknown mark"})
}

func TestAnswersOfConcurrentCommandsAreBothSaved(t *testing.T) {
	dir := t.TempDir()
	read := func() *answerStore {
		store, err := readAnswers(dir)
		if err != nil {
			t.Fatal(err)
		}
		return store
	}
	want := tableAnswers{
		Columns:  intervalfile.ColumnAnswers{{Flag: "--skip-mark", Heading: "Quality", Value: "X"}},
		NoEnergy: "export",
	}
	first := read()
	second := read()
	first.given.Columns = want.Columns
	second.given.NoEnergy = want.NoEnergy
	for _, store := range []*answerStore{first, second} {
		if err := store.save(); err != nil {
			t.Fatal(err)
		}
	}
	if got := read().remembered; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestDamagedAnswersAreReported(t *testing.T) {
	for _, text := range []string{"", "{", `{"columns": [{"flag": "--length-column", "heading": "Mins"}]}`} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, answersFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readAnswers(dir); err == nil || !strings.Contains(err.Error(), answersFile+" is damaged") {
			t.Errorf("%q: got %v", text, err)
		}
	}
}
