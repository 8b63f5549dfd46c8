package metering

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// A sending is one command for a meter. Its table has 7 Wh in the first hour of a day.
type sending struct {
	day     int
	numbers string // "HEADING=CELL|..." for columns, or else a title
	flags   string
	refusal string // a part of the error, or "" if the table is signed
}

const (
	changes   = "the meter changes"
	unrelated = "may be of different meters"
	confirmed = "--renumbered"
	asExport  = "--export-column 2"
)

func (s sending) table() []byte {
	header := "start;import Wh"
	row := fmt.Sprintf("2026-01-%02dT00:00Z;7", s.day)
	if title, ok := strings.CutPrefix(s.numbers, "title "); ok {
		return []byte(title + "\n" + header + "\n" + row)
	}
	for column := range strings.SplitSeq(s.numbers, "|") {
		heading, cell, _ := strings.Cut(column, "=")
		header += ";" + heading
		row += ";" + cell
	}
	return []byte(header + "\n" + row)
}

// sendAll runs the commands for a new meter, and checks that each is refused or signs its 7 Wh.
func sendAll(t *testing.T, sendings ...sending) *Importer {
	t.Helper()
	parameters := interval.TypicalParameters()
	parameters[interval.ParameterLength] = 60
	importer := NewImporter(parameters)
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for i, s := range sendings {
		args := strings.Fields(s.flags + " --energy amounts --one-direction")
		want := fmt.Sprintf("1 from %02d 00h: 7/0", s.day)
		if strings.Contains(s.flags, asExport) {
			want = fmt.Sprintf("1 from %02d 00h: 0/7", s.day)
		} else {
			args = append(args, "--import-column", "2")
		}
		vectors, err := importer.Import(args, s.table(), now, io.Discard)
		switch {
		case s.refusal != "":
			if err == nil || !strings.Contains(err.Error(), s.refusal) || !strings.Contains(err.Error(), confirmed) {
				t.Errorf("%v, command %d: got %v, want %q", sendings, i+1, err, s.refusal)
			}
		case err != nil:
			t.Errorf("%v, command %d: %v", sendings, i+1, err)
		case billable(vectors) != want:
			t.Errorf("%v, command %d: got %s, want %s", sendings, i+1, billable(vectors), want)
		}
	}
	return importer
}

func TestASecondTableIsComparedWithTheFirst(t *testing.T) {
	const ean = "541448820000000017"
	for _, c := range []struct{ first, second, refusal string }{
		{"Meter=111111", "Meter=222222", changes},
		{"Meter=111111", "Zählernummer=222222", changes},
		{"Meter=111111", "Zählernummer=111111", ""},
		{"Meter=111111", "Electric meter=222222", changes},
		{"Meter=111111", "Tariff=a", ""},
		{"Tariff=a", "Meter=111111", ""},

		// Titles.
		{"Meter=111111", "title Nº do medidor: 222222", changes},
		{"title Meter;111111", "title Load profile of meter no. 222222, January", changes},
		{"title # Meter number 111111", "Serial=111111", ""},
		{"title Smart meter 2026-01-01", "title Smart meter 2026-01-02", ""},
		{"title Smart meter 01/2026", "title Smart meter 02/2026", ""},
		{"title Meter 2026-01", "title Meter 2026-02", ""},
		{"title Smart meter: January 2026", "title Smart meter: February 2026", ""},
		{"title Meter: 2026-01-01 to 2026-01-31", "title Meter: 2026-02-01 to 2026-02-28", ""},
		{"title Meter: 111111 Period: 2026-01-01 to 2026-01-31", "Meter=111111", ""},
		{"title Meter: 111111 Period: 2026-01-01 to 2026-01-31", "Meter=222222", changes},
		{"title Meter: A1, 01/2026", "Meter=A1", ""},
		{"title Meter no.: 111111 (kitchen)", "Meter=111111", ""},
		{"title Meter: 111111 MPAN: 1200000000001", "MPAN=1200000000002", changes},
		{"title Meter: 1 ESY 1160 111111", "title Meter: 1 ESY 1160 222222", changes},
		{"title Meter: 20260101", "title Meter: 20260102", changes},
		{"title Identifiant PRM;Type\n11111111111111;Courbe", "PDL=22222222222222", changes},

		// Metering points and devices.
		{"MPRN=10000000001|Meter=A1", "MPRN=10000000001|Meter=B2", changes},
		{"MPRN=10000000001|Meter=A1", "MPRN=10000000001|Serial=B2", changes},
		{"MPRN=10000000001|Meter=A1", "MPRN=10000000002|Meter=A1", changes},
		{"MPRN=10000000001|Meter=A1", "MPRN=10000000001", ""},
		{"Meter=A1", "MPRN=10000000001|Meter=A1", ""},
		{"Meter=A1", "MPRN=10000000001", unrelated},
		{"Meter=" + ean, "EAN=" + ean, ""},
		{"MaLo-ID=51111111111", "MaLo-ID=51111111111|MeLo-ID=DE0001", ""},
		{"Meter=1|Serial=A1", "Meter=1|Serial=B2", changes},

		// Spreadsheets.
		{"Meter=000123", "Meter=123", ""},
		{"Meter='000123", "Meter=123.0", ""},
		{"Meter=1sag 11", "Meter=1SAG11", ""},
		{"Meter number=111111", "Meter number=222,222", changes},
		{"Meter number=111111", "Zählernummer=111.111", ""},
		{"Meter=1111111", "Meter=1,111,111", ""},
		{"Meter=120", "Meter=12", changes},
		{`EAN=="` + ean + `"`, "EAN=" + ean, ""},
		{`EAN="=""` + ean + `"""`, "EAN='" + ean, ""},
	} {
		sendings := []sending{{day: 1, numbers: c.first}, {day: 2, numbers: c.second, refusal: c.refusal}}
		if c.refusal != "" {
			sendings = append(sendings, sendings[1], sending{day: 2, numbers: c.second, flags: confirmed})
		}
		sendAll(t, sendings...)
	}
}

func TestARoundedNumberIsRefused(t *testing.T) {
	const rounded = "5,41449E+17"
	inColumn := filesOf(marked("EAN", rounded, rounded))
	inTitle := filesOf(titled("EAN;" + rounded + "\n" + importHead))
	later := filesOf(hoursFrom(3, "start;Wh;EAN", "9;"+rounded, "5;"+rounded))
	runSteps(t, step{inTitle, "", "has lost digits"}, step{inTitle, "--ignore-line 1", threeHours})
	runSteps(t,
		step{inColumn, secondColumn, "has lost digits"},
		step{inColumn, ignoringThird, threeHours},
		step{later, secondColumn, "cannot be compared"},
		step{later, secondColumn + " " + confirmed, laterHours})
}

func TestAFormerNumberIsValidUntilTheRenumbering(t *testing.T) {
	sendAll(t,
		sending{1, "Meter=A1", "", ""},
		sending{10, "Meter=B2", confirmed, ""},
		sending{11, "Meter=B2", "", ""},
		sending{9, "Meter=A1", "", ""},
		sending{12, "Meter=A1", "", changes},
		sending{2, "Meter=B2", "", ""},
		sending{3, "Meter=C3", "", changes},
		sending{12, "Meter=A1", confirmed, ""},
		sending{13, "Meter=A1", "", ""},
		sending{14, "Meter=B2", "", changes})

	// The older table is sent second.
	sendAll(t,
		sending{10, "Meter=B2", "", ""},
		sending{1, "Meter=A1", confirmed, ""},
		sending{11, "Meter=B2", "", ""},
		sending{9, "Meter=A1", "", ""},
		sending{12, "Meter=A1", "", changes})
}

func TestOnlyAMeteringPointDependsOnTheDirection(t *testing.T) {
	sendAll(t,
		sending{1, "MPAN=1200000000001", "", ""},
		sending{2, "MPAN=1200000000002", asExport, unrelated},
		sending{2, "MPAN=1200000000002", asExport + " " + confirmed, ""},
		sending{3, "MPAN=1200000000001", "", ""},
		sending{4, "MPAN=1200000000002", asExport, ""},
		sending{5, "MPAN=1200000000003", asExport, changes})
	sendAll(t,
		sending{1, "MPAN=1200000000001|MSN=A1", "", ""},
		sending{2, "MPAN=1200000000002|MSN=A1", asExport, ""},
		sending{3, "MPAN=1200000000001|MSN=B2", asExport, changes})
}

func TestOnlyTheChosenMeterIsRemembered(t *testing.T) {
	sendAll(t,
		sending{1, "title Meter: A1\nMeter: B2", "--meter-number A1", ""},
		sending{2, "Meter=B2", "--meter-number B2", changes},
		sending{2, "Meter=A1", "", ""})
	sendAll(t,
		sending{1, "title Connection 17", "--meter-number 17", ""},
		sending{2, "title Connection 18", "--meter-number 18", changes})
	sendAll(t,
		sending{1, "Meter=A1", "", ""},
		sending{2, "Meter=B2", "--ignore-column 3", changes})
}

func TestOfficialNamesOfMeteringPointsAreKnown(t *testing.T) {
	for _, name := range []string{
		"MPAN", "MPAN Core", "Export MPAN", "Meter Point Administration Number", "Supply Number", "MPRN",
		"EAN-code", "GSRN", "Metering point ID", "Metering Point EIC", "EIC code",
		"Zählpunkt", "Zählpunktbezeichnung", "Zählpunktnummer", "MaLo-ID", "MeLo", "Marktlokation", "Messlokations-ID",
		"Målepunkt id", "MålepunktsID", "Anläggnings-id", "Mätpunkts-ID", "Käyttöpaikka", "Käyttöpaikkatunnus",
		"Mittauspisteen tunnus", "Identifiant PRM", "Point de livraison (PDL)", "Codice POD",
		"Punto di prelievo (POD)", "CUPS", "Código Universal del Punto de Suministro", "CPE",
		"Código do Ponto de Entrega", "Numer PPE", "Kod PPE", "Punkt poboru energii (PPE)",
		"ESIID", "ESI ID", "Service Point ID", "Service Agreement ID (SAID)", "SAID",
		"Unidade Consumidora (UC)", "Número da UC", "Instalação", "Número da instalação",
		"NIS", "Número de Identificación de Suministro", "RPU", "Registro Permanente de Usuario",
		"NMI", "National Metering Identifier", "ICP number", "Installation Control Point",
		"Messpunkt", "Messpunktbezeichnung", "National Meter Identifier", "Usage Point", "EAN-18", "NMI/Meter",
	} {
		for _, form := range []string{"%s=%d", "title %s: %d", "title %s;%d"} {
			sendAll(t,
				sending{1, "NMI=4100000001", "", ""},
				sending{2, fmt.Sprintf(form, name, 4100000002), "", changes},
				sending{2, fmt.Sprintf(form, name, 4100000001), "", ""})
		}
	}
}

func TestOrdinaryColumnsAreNotMeterNumbers(t *testing.T) {
	for _, column := range []string{
		"Uc=230", "Uc=230,12", "Uc=230.00", "Uc (V)=23012", "ICP=25",
		"title Instalação: 2026-01-11", "Instalação=Casa 1",
		"Said=yes",
		"Mean=10000", "Tripod=10000", "Product=10000", "Tennis=10000", "Meter type=10000", "Meter reading=10000",
		"Customer number=10000", "Service=10000", "Supply=10000", "Id=10000",
	} {
		flags := "--ignore-column 3" // which hides no meter number
		if strings.HasPrefix(column, "title ") {
			flags = ""
		}
		if importer := sendAll(t, sending{day: 1, numbers: column, flags: flags}); len(importer.numbers) > 0 {
			t.Errorf("%s gives the meter numbers %+v", column, importer.numbers)
		}
	}
}

func TestNumbersAreNotSavedOverThoseOfAnotherCommand(t *testing.T) {
	dir := t.TempDir()
	var stores []*numberStore
	for _, column := range []string{"Meter=A1", "Meter=B2"} {
		store, err := readNumbers(dir)
		if err != nil {
			t.Fatal(err)
		}
		store.numbers = sendAll(t, sending{1, column, "", ""}).numbers
		stores = append(stores, store)
	}
	if err := stores[0].save(); err != nil {
		t.Fatal(err)
	}
	if err := stores[1].save(); err == nil {
		t.Error("the second command has saved its number")
	}
	if store, err := readNumbers(dir); err != nil || store.numbers[0].Number != "A1" {
		t.Errorf("got %+v and %v, want A1", store, err)
	}
}

func TestDamagedNumbersAreReported(t *testing.T) {
	dir := t.TempDir()
	for _, text := range []string{"", "null", "[]", "{}", "[{}]", `[{"number":"A1"`, "\x00\x00"} {
		if err := os.WriteFile(filepath.Join(dir, numbersFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readNumbers(dir); err == nil || !strings.Contains(err.Error(), numbersFile+" is damaged") {
			t.Errorf("%q: got %v", text, err)
		}
	}
}
