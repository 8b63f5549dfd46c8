package batch

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// An export guards and escapes a text. Drafting from the export must not record the result as a change.
func TestATextSurvivesItsExport(t *testing.T) {
	for _, text := range []string{"d'Água", "'=1", "=1", "km 2; -5", "km 2;'-5", "\tx", "a\t=b", "a\nb", "a\x1bb"} {
		r := newRace(t)
		r.record(r.change(0, func(m side) {
			m.Seal = text
			m.Site.Name = text
		}))
		draft := func(change, column string, cell any, site string) (proto.Message, error) {
			exported, err := ParseTable(table.Format([]string{"meter", "parameters_version", "seal", "site", column},
				[][]any{{"a", 2, text, site, cell}}))
			r.want(err)
			d := Drafting{Change: change, Ledger: r.Store, NetworkID: r.ID, Now: today(r.Network),
				Modules: []typeapproval.Module{{Digest: r.Algorithm, Name: "test", Schema: r.Terms().Schema}},
				Begin:   func(string, *statev1.Meter) int64 { return r.in(9) }}
			messages, err := d.Draft(exported)
			if err != nil {
				return nil, err
			}
			return messages[0], nil
		}

		m, err := draft(Parameters, "lane", 3, text)
		if p, _ := m.(side); err != nil || p.GetSeal() != text || p.GetSite().GetName() != text {
			t.Errorf("%q, unedited: got %v, %v", text, m, err)
		}
		if _, err := draft(Parameters, "lane", 3, text+"\u202e"); err == nil || !strings.Contains(err.Error(), "escaped") {
			t.Errorf("%q with an escaped character, edited: got %v, want a refusal", text, err)
		}

		lines, err := read(table.Format([]string{"meter", "standing", "seal", "site", "certificate", "from", "until"},
			[][]any{{"a", "", text, text, "new", "2100-01-01T00:00:00Z", "2101-01-01T00:00:00Z"}}), columnsOf(t, Resealed),
			nil, nil)
		r.want(err)
		l := lines[0]
		l.compare(&ledgerv1.ListedMeter{Site: &recordv1.Site{Name: text}}, Resealed)
		if len(*l.faults) > 0 {
			t.Errorf("%q, compared: %v", text, *l.faults)
		}
		d := Drafting{Ledger: r.Store, Now: today(r.Network),
			Complete: func(*statev1.Meter, *recordv1.MeterReverification) error { return nil }}
		resealed, err := d.reverification(l, "a", statement.Place{})
		if refused := len(*l.faults) > 0; err != nil || !refused && resealed.GetSeal() != text {
			t.Errorf("%q, re-verified: got the seal %q, %v", text, resealed.GetSeal(), err)
		}
	}
}

func columnsOf(t *testing.T, change string) []string {
	columns, err := (&Drafting{Change: change}).columns()
	if err != nil {
		t.Fatal(err)
	}
	return columns
}
