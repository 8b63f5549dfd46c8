package charging_test

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
)

const driver = "04A2B6C1D5"

func records(t *testing.T, sessions ...sim.Session) []*charging.Record {
	t.Helper()
	var text []string
	for _, s := range sessions {
		text = append(text, s.Records(sim.Key(s.Station))...)
	}
	return read(t, strings.Join(text, "\n"))
}

// onlyMeasurement returns what the importer submits for a session.
func onlyMeasurement(t *testing.T, s sim.Session) charging.Measurement {
	t.Helper()
	m := &importer{t: t, key: key(t)}
	batch := m.take(records(t, s)...)
	if len(batch.Import) != 1 {
		t.Fatalf("the plan is %+v, want one measurement", batch)
	}
	return batch.Import[0]
}

// Nothing of a record that names its driver is in the recording but numbers; its records are sealed.
func TestADriverIsNeverInTheRecording(t *testing.T) {
	for _, separate := range []bool{false, true} {
		s := session(31, 1_000_000, 1_012_345)
		s.Separate, s.Driver = separate, driver
		m := onlyMeasurement(t, s)
		text, sealed := m.Text, m.Sealed
		if strings.Contains(text, driver) || strings.Contains(text, `"SD"`) || strings.Contains(text, sim.Station) {
			t.Errorf("the recording is %s", text)
		}
		if report := charging.Verify(read(t, sealed), key(t)); !strings.HasPrefix(report.String(), "genuine") ||
			!strings.Contains(sealed, driver) {
			t.Errorf("the sealed records are %s:\n%s", sealed, report)
		}
	}
}

// A session that names its driver and gives no energy is refused on the ledger too, and its page is not missing.
func TestADriverWithoutEnergy(t *testing.T) {
	for name, change := range map[string]func(*sim.Session){
		"meter error":        func(s *sim.Session) { s.Status = "T" },
		"register backwards": func(s *sim.Session) { s.Begin, s.End = s.End, s.Begin },
	} {
		s := session(31, 1_000_000, 1_012_345)
		s.Driver = driver
		change(&s)
		m := onlyMeasurement(t, s)
		if m.Result.Code == ocmf2.Valid || m.Result.Values[ocmf2.ValueFirstPage] != 31 {
			t.Errorf("%s: the result is %v, want a refusal of page 31", name, m.Result)
		}
		if strings.Contains(m.Text, driver) || !strings.Contains(m.Sealed, driver) {
			t.Errorf("%s: recorded as %q and sealed as %q", name, m.Text, m.Sealed)
		}
	}
}

// A record goes on the ledger whole only if every field is one of the format's, in its place, and empty where it could
// name somebody.
func TestWhatMightNameADriver(t *testing.T) {
	s := session(1, 1000, 2000)
	payload := s.Payloads()[0]
	replaced := func(old, by string) string {
		out := strings.Replace(payload, old, by, 1)
		if out == payload {
			t.Fatalf("%s has no %s", payload, old)
		}
		return out
	}
	for text, names := range map[string]string{
		payload:                                  "",
		replaced(`"ID":""`, `"ID":"`+driver+`"`): "the field ID",
		replaced(`"ID":""`, `"ID":["`+driver+`"]`):            "the field ID",
		replaced(`"ID":""`, `"\u0049D":"`+driver+`"`):         "the field ID",
		replaced(`"ID":""`, `"ID":"","ID":"`+driver+`"`):      "ID twice",
		replaced(`"ID":""`, `"ID":"","TT":"`+driver+`"`):      "the field TT",
		replaced(`"ID":""`, `"ID":"","id":"`+driver+`"`):      "the field id",
		replaced(`"ID":""`, `"ID":"","U1":"`+driver+`"`):      "the field U1",
		replaced(`"IF":[]`, `"IF":["`+driver+`"]`):            "the field IF",
		replaced(`"IT":"NONE"`, `"IT":"`+driver+`"`):          "the field IT",
		replaced(`"EF":""`, `"EF":"","XV":"`+driver+`"`):      "the field RD",
		replaced(`"GV":"1"`, `"GV":{"ID":"`+driver+`"}`):      "the field GV",
		replaced(`{"FV"`, `{"LC":{"LN":["`+driver+`"]},"FV"`): "the field LC",
		payload + " " + driver:                                "text after",
	} {
		record := read(t, "OCMF|"+text+`|{"SD":"3006020101020101"}`)[0]
		if got := record.Names(); !strings.Contains(got, names) || names == "" && got != "" {
			t.Errorf("%s: %q, want %q", text, got, names)
		}
	}
}
