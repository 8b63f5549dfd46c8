package nationaltable

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/forensic"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

const exampleTables = "../../examples/tables"

// A value is read exactly, in the table's unit or another of the same quantity.
func TestValuesToConsider(t *testing.T) {
	br, err := Read(exampleTables + "/br.json")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"150": "150.000", "139.5": "139.500", "0.001": "0.001", "0": "0.000", "100.0000": "100.000", "150 km/h": "150.000",
		"150.000km/h": "150.000", " 150 ": "150.000",
		"0.0001": "", "-1": "", "-1 km/h": "", "": "", ".5": "", "1.2.3": "", "9223372036854776": "", "1e3": "", "150,5": "", "150 mph": "",
		"150 kg": "",
	} {
		got, err := Consider(br, text)
		if (err == nil) != (want != "") || err == nil && got.Measured != want || err != nil && !errors.Is(err, ErrValue) {
			t.Errorf("%q is %+v, %v; want %q", text, got, err, want)
		}
	}
	got, err := Consider(br, "150")
	if want := "measured 150.000 km/h, permissible error 10.5 km/h, considered 140.000 km/h\n"; err != nil ||
		!strings.HasPrefix(got.String(), want) || !strings.HasSuffix(got.String(), " (secondary)\n") {
		t.Errorf("%v, %v; want %s", got, err, want)
	}
}

// The example tables are about a value of a built-in module, say that their
// source is secondary, and give the source's own example.
func TestExampleTablesFitTheirModules(t *testing.T) {
	files, err := filepath.Glob(exampleTables + "/*.json")
	if err != nil || len(files) < 2 {
		t.Fatalf("%d examples, %v", len(files), err)
	}
	for _, file := range files {
		table, err := Read(file)
		if err != nil {
			t.Fatal(err)
		}
		name, _ := forensic.Subject(table)
		if !slices.ContainsFunc(slices.Concat(speed.Schema().Values, energy.Schema().Values), func(f schema.Field) bool {
			return name == f.Name && table.GetUnit() == f.Unit && int(table.GetScale()) == f.Scale
		}) {
			t.Errorf("%s is about %s in %s times 10^%d, which no module gives", file, table.GetValue(), table.GetUnit(),
				table.GetScale())
		}
		if table.GetSourceStatus().String() != "SOURCE_STATUS_SECONDARY" || !strings.Contains(table.GetSource(),
			"not verified against") {
			t.Errorf("%s claims %v: %s", file, table.GetSourceStatus(), table.GetSource())
		}
		if table.GetTableId()+".json" != filepath.Base(file) {
			t.Errorf("%s holds table %s", file, table.GetTableId())
		}
	}
	br, err := Read(exampleTables + "/br.json")
	if err != nil {
		t.Fatal(err)
	}
	for measured, want := range map[int64]int64{71: 64, 104: 97, 107: 100, 108: 100, 109: 101, 120: 112, 150: 140} {
		for _, fraction := range []int64{0, 499, 999} {
			if c, err := forensic.Consider(br, 1000*measured+fraction); err != nil || c.Value != 1000*want {
				t.Errorf("%d.%03d km/h is considered as %d, %v; want %d km/h", measured, fraction, c.Value, err, want)
			}
		}
	}
}

func TestReadTableRefusesWhatIsTheDrafts(t *testing.T) {
	good, err := os.ReadFile(exampleTables + "/br.json")
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"a version":        strings.Replace(string(good), `"tableId"`, `"version": 1, "tableId"`, 1),
		"a beginning":      strings.Replace(string(good), `"tableId"`, `"validFromUnixNano": "1", "tableId"`, 1),
		"a header":         strings.Replace(string(good), `"tableId"`, `"header": {}, "tableId"`, 1),
		"an unknown field": strings.Replace(string(good), `"tableId"`, `"unknown": 1, "tableId"`, 1),
		"no bands":         strings.Replace(string(good), `"upTo": "100000", "absolute": "7000"`, ``, 1),
		"no JSON":          "{",
	} {
		path := filepath.Join(t.TempDir(), "table.json")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(path); err == nil {
			t.Errorf("%s was taken", name)
		}
	}
}

// A value that no module gives is found before anybody signs the table.
func TestTableAboutAValueThatNobodyMeasures(t *testing.T) {
	table, err := Read(exampleTables + "/br.json")
	if err != nil {
		t.Fatal(err)
	}
	values := approval.SchemaOf(speed.Schema()).Values
	if why, _ := Unmeasured(table, values); why != "" {
		t.Errorf("the example fits no module: %s", why)
	}
	for change, want := range map[string]string{
		"Speed":  `"Speed" in steps of 0.001 km/h, which the national table br requires, but "speed" in steps of 0.001 km/h; the table`,
		"weight": `"weight" in steps of 0.001 km/h, which the national table br requires; the table`,
	} {
		table.Value = change
		if why, _ := Unmeasured(table, values); !strings.HasPrefix(why, want) {
			t.Errorf("%s: %q, want %q", change, why, want)
		}
	}
	table.Value = "speed_leading" // the module states no uncertainty for this value
	if why, _ := Unmeasured(table, values); !strings.HasPrefix(why, `"speed_leading_expanded_uncertainty" in km/h`) {
		t.Errorf("no uncertainty: %q", why)
	}
	table.Value, table.Scale = "speed", 0
	if why, near := Unmeasured(table, values); !near || !strings.Contains(why, `but "speed" in steps of 0.001 km/h`) {
		t.Errorf("another scale: %q", why)
	}
}

// saved writes a file as a program would save it.
func saved(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A table of a jurisdiction is the same in whatever form an editor saved it.
func TestTablesAsPeopleSaveThem(t *testing.T) {
	b, err := os.ReadFile(exampleTables + "/br.json")
	if err != nil {
		t.Fatal(err)
	}
	plain := string(b)
	for name, text := range map[string]string{
		"byte-order mark":  "\uFEFF" + plain,
		"Windows":          strings.ReplaceAll(plain, "\n", "\r\n"),
		"UTF-16":           string(userfiletest.UTF16(plain)),
		"on one line":      strings.ReplaceAll(plain, "\n", ""),
		"numbers unquoted": strings.ReplaceAll(plain, `"100000"`, "100000"),
	} {
		table, err := Read(saved(t, text))
		if err != nil || table.GetBands()[0].GetUpTo() != 100_000 || table.GetValue() != "floor(speed)" {
			t.Errorf("%s: %v, %v", name, table, err)
		}
	}
	for name, text := range map[string]string{"a workbook": "PK\x03\x04xl/workbook", "cut off": plain[:100],
		"twice": plain + plain} {
		if table, err := Read(saved(t, text)); err == nil {
			t.Errorf("%s: %v", name, table)
		}
	}
}

func TestAnErrorInOtherUnitsIsUnlikely(t *testing.T) {
	for want, bands := range map[string][]*recordv1.ErrorBand{
		"":                          {{UpTo: 100_000, Absolute: 7_000}, {RelativePpm: 70_000}},
		"±7000 km/h up to 100 km/h": {{UpTo: 100_000, Absolute: 7_000_000}, {RelativePpm: 70_000}},
		"±700 %":                    {{UpTo: 100_000, Absolute: 7_000}, {RelativePpm: 7_000_000}},
	} {
		if got := Unlikely(&recordv1.NationalTable{Unit: "km/h", Scale: -3, Bands: bands}); got != want {
			t.Errorf("%v: %q, want %q", bands, got, want)
		}
	}
}
