package batch

import (
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/register"
)

func TestDatesAreReadForTheWholeTable(t *testing.T) {
	for _, c := range []struct{ table, order, want string }{
		{"meter;from;until\na;01/03/2026;\nb;;19/01/2027", "", "2026-03-01T00:00:00Z"},
		{"meter;from;until\na;01/03/2026;\nb;;01/19/2027", "", "2026-01-03T00:00:00Z"},
		{"meter;from;until\na;01/03/2026;02/03/2027\nb;01/04/2026;", "", "1 fault, so no statement was drafted:\n" +
			`  line 1: the dates, such as "01/03/2026", do not show`},
		{"meter;from\na;01/03/2026", "month-first", "2026-01-03T00:00:00Z"},
		{"meter;from\na;19/03/2026", "month-first", "is not month-first"},
		{"meter;from\na;19/03/2026\nb;03/19/2026", "", "is not day-first"},
		{"meter;from (mm/dd/yyyy)\na;01/03/2026", "", "2026-01-03T00:00:00Z"},
		{"meter;from (UTC-3)\na;1 Mar 2026 2:00 PM", "", "2026-03-01T17:00:00Z"},
		{"meter;until (inclusive)\na;2026-03-01", "", "cannot be applied"},
		{"meter;latitude (rad)\na;0.4", "", "cannot be applied"},
		{"meter;until\na;19/01/2027", "", "01/02/2026"}, // the file does not settle a default
	} {
		table, err := ParseTable(c.table)
		if err != nil {
			t.Fatal(err)
		}
		table.DateOrder = c.order
		lines, err := table.read([]string{"meter", "from", "until", "latitude"}, nil,
			map[string]string{"from": "01/02/2026"})
		got := fmt.Sprint(err)
		if err == nil {
			got = lines[0].text("from")
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s, want %s", c.table, got, c.want)
		}
	}
}

func TestFootersAreSkippedButMetersAreNot(t *testing.T) {
	for last, skipped := range map[string]bool{"Total: 2;;": true, "Total;2;-7,5": true,
		";Total de medidores;2":                 true,
		"TOTAL;;\n;;\nEmitido em: 01/03/2026;;": true, "3;BR 003;": false, ";BR 003;new loops": false, ";Total 1;": false,
		"Total;br-3;": false, "3;;recall": false} {
		path := filepath.Join(t.TempDir(), "a.csv")
		if err := os.WriteFile(path, []byte("no;meter;reason\n1;a;x\n2;b;x\n"+last), 0o600); err != nil {
			t.Fatal(err)
		}
		table, remark, err := ReadTable(path, "")
		if err != nil || (len(table.Rows()) == 3) != skipped || strings.Contains(remark, "from line 4") != skipped {
			t.Errorf("%q: remark %q, %v", last, remark, err)
		}
	}
}

func TestARepeatedFaultIsReportedOnce(t *testing.T) {
	n := newOffice(t)
	for text, want := range map[string]string{
		"meter,at\na,soon\nb,later\n":  "(found in 2 lines, up to line 3)",
		"Equipment,reason\na,x\nb,y\n": `unknown column "Equipment"`,
	} {
		table, err := ParseTable(text)
		if err != nil {
			t.Fatal(err)
		}
		_, err = (&Drafting{Change: "suspend", Ledger: n.Store, NetworkID: n.ID, Now: today(n)}).Draft(table)
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "1 fault,") || !strings.Contains(got, want) {
			t.Errorf("%q: %s", text, got)
		}
	}
}

func TestFaultsAboutDifferentMetersAreAllListed(t *testing.T) {
	n := newOffice(t)
	table, err := ParseTable("meter,reason\nm-1,x\nm-2,x\nm-1,x\nm-2,x\n")
	if err != nil {
		t.Fatal(err)
	}
	_, err = (&Drafting{Change: "suspend", Ledger: n.Store, NetworkID: n.ID, Now: today(n)}).Draft(table)
	for _, want := range []string{"m-1 is already listed in line 2", "m-2 is already listed in line 3"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// The columns come from the register's export, so this test fails if a new one is not compared.
func TestNoEditedColumnIsDropped(t *testing.T) {
	n := newOffice(t)
	head, err := csv.NewReader(strings.NewReader(new(register.Register).CSV())).Read()
	if err != nil {
		t.Fatal(err)
	}
	d := &Drafting{Change: "suspend", Ledger: n.Store, NetworkID: n.ID, Now: today(n)}
	if _, err := d.Draft(OneLine([]string{"meter", "seal"}, []string{"a", "1"})); err == nil {
		t.Error("a seal is dropped if there is no register to compare it with")
	}
	d.Listed = func([]string) (map[string]*ledgerv1.ListedMeter, error) {
		return map[string]*ledgerv1.ListedMeter{"a": {Seal: "1"}}, nil
	}
	if _, err := d.Draft(OneLine([]string{"meter", "seal"}, []string{"a", "1"})); err != nil {
		t.Errorf("the ledger's own seal: %v", err)
	}
	for _, column := range head[1:] {
		_, err := d.Draft(OneLine([]string{"meter", "doubted", column}, []string{"a", "false", "2026-03-01"}))
		observed := slices.Contains(listedOnly, strings.ReplaceAll(column, "_", "-"))
		if !observed && !strings.Contains(fmt.Sprint(err), "differs from the ledger's") {
			t.Errorf("%s: %v", column, err)
		}
	}
}
