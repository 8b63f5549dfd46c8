package office

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPhrasesKeepEveryValue(t *testing.T) {
	for _, row := range slices.Concat(tables[[][]string]("phrases.json")...) {
		kinds := placeholder.FindAllString(row[0], -1)
		for _, text := range row[1:] {
			if !slices.Equal(placeholder.FindAllString(text, -1), kinds) || text == "" {
				t.Errorf("%q does not have the placeholders of %q", text, row[0])
			}
		}
		if slices.ContainsFunc(kinds, func(kind string) bool { return placeholders[kind] == "" }) {
			t.Errorf("%q has an unknown placeholder", row[0])
		}
	}
}

func TestValuesInPortuguese(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       message
	}{
		{"min_speed", "1.389 m/s", message{"5,0004 km/h (1,389 m/s)", false}},
		{"seal", `"1.389"`, message{`"1.389"`, false}},
		{"the meter's seal", "1.389", message{"1.389", false}},
		{"the meter's site", "public", message{"public", false}},
		{"action", "seal broken", message{"Lacre rompido", false}},
		{"valid until", "2027-02-26T00:00:00Z", message{"26/02/2027", false}},
		{"effective at", "2027-02-26T00:00:00.001Z", message{"26/02/2027 00:00:00,001 UTC", false}},
		{"effective at", "2027-02-26T10:00:00Z", message{"26/02/2027 10:00:00 UTC", false}},
		{"key", "abcdef01", message{"abcdef01", false}},
		{"new", "some other words", message{"some other words", true}},
	} {
		if got := languages()[1].value(c.name, c.text); got != c.want {
			t.Errorf("%s %s: got %v, want %v", c.name, c.text, got, c.want)
		}
	}
}

// The faults come from the libraries, so this test fails if one of their messages is reworded without its phrase.
func TestCommonFaultsAreInPortuguese(t *testing.T) {
	e := start(t, t.TempDir())
	e.do(recorded, e.registration("traduzido").path, "action=sign", "key=0")
	e.do("Tarefas", "tasks?lang=pt-BR")
	english := regexp.MustCompile(`<span lang="en">[^<]*`)
	translated := func(want, path string, values ...string) {
		t.Helper()
		if left := english.FindAllString(e.do(want, path, values...).body, -1); left != nil {
			t.Errorf("%q: in English: %q", values, left)
		}
	}
	from, until := time.Now().UTC().Format(time.DateOnly), time.Now().UTC().AddDate(1, 0, 0).Format(time.DateOnly)
	const head = "Medidor;Lacre;Distância (mm);Taxa de amostragem (Hz);Certificado;Válido desde;Válido até;Latitude;" +
		"Chave pública\n"
	good := "novo;47;2000;1000;C/1;" + from + ";" + until + ";-23,5;\n"
	for _, c := range [][3]string{
		{"C/1", "", "Campo obrigatório"},
		{"novo", "traduzido", "já está cadastrado"},
		{"novo", "???", "identificador"},
		{"\n", "\n" + good, "já consta na linha 2"},
		{";47;", ";47.0;", "convertido em número"},
		{";47;", ";4,71E+12;", "perdeu dígitos"},
		{"C/1", "2,02612E+17", "perdeu dígitos"},
		{"C/1", "S\x8bo", "não está em UTF-8"},
		{";47;", ";#REF!;", "erro da planilha"},
		{"2000", "2.000", "é ambíguo"},
		{"2000", "2 kg", "não serve"},
		{"2000", "2", "exige de 100 mm a 20 m"},
		{";1000", ";7", "exige de 50 Hz a 100000 Hz"},
		{";1000", ";muito", "não é um número"},
		{from, "01/02/2026", "se o dia ou o mês vem primeiro"},
		{from + ";" + until, "31/01/2026;01/31/2027", "não começa pelo dia"},
		{from, "ontem", "não é uma data válida"},
		{until, from, "não é posterior"},
		{"-23,5", "-123", "graus"},
		{";\n", ";abcd\n", "2 bytes"},
		{";\n", ";;x\n", "coluna sem nome"},
	} {
		translated(c[2], "form/spreadsheet", "change=register",
			"spreadsheet@a.csv="+head+strings.Replace(good, c[0], c[1], 1))
	}
	for table, want := range map[string]string{
		"medidor;cor\ntraduzido;azul\n": "Escolha o que esta coluna contém",
		"nome;causa\ntraduzido;x\n":     "não tem cabeçalho",
		"medidor;motivo\noutro;x\n":     `<a href="#cell-2-0">Célula A2</a>`,
	} {
		translated(want, "form/spreadsheet", "change=suspend", "spreadsheet@a.csv="+table)
	}
	translated("não está cadastrado", "form/suspend", "meter=outro")
	renewal := []string{"meter=traduzido", "certificate=C/2", "until=2200-01-01"}
	translated("informe uma data posterior", "form/verified", append(renewal, "from=2020-01-01")...)
	translated("Ela vale até 01/01/2200", "form/verified", append(renewal, "from="+until)...)
	translated("cadastrado, modelo", "meter/traduzido")
	for table, want := range map[string]string{
		"contador;referência (km/h)\num;80\n":                    `linha 2, coluna 1: "um" não é um contador`,
		"contador;referência (km/h)\n1;80\n":                     "não tem medição certificada",
		"horário;referência (km/h)\n2026-01-31 12:00:00;80,5\n":  "“Fuso horário da planilha”",
		"horário;referência (km/h)\n01/02/2026 12:00:00;80,5\n":  "se o dia ou o mês vem primeiro",
		"horário (CET);referência (km/h)\n2026-01-31 12:00;80\n": "indica horários em CET",
	} {
		translated(want, "form/compare", "meter=traduzido", "reference@a.csv="+table, "uncertainty=0,5 km/h",
			"permissible=3 km/h")
	}
}

func TestRegisterShowsARenewalThatHasNotBegun(t *testing.T) {
	e := start(t, t.TempDir())
	e.do(recorded, e.registration("renewed").path, "action=sign", "key=0")
	day := func(months int) string { return time.Now().UTC().AddDate(0, months, 0).Format(time.DateOnly) }
	until := day(13)
	review := e.do("(Verified)", "form/verified", "meter=renewed", "certificate=C/next", "from="+day(1), "until="+until)
	e.do(recorded, review.path, "action=sign", "key=0")
	e.do("renewed until "+until, "?search=renewed")
	e.do("renewed until "+until, "meter/renewed")
}

func FuzzTranslate(f *testing.F) {
	f.Add(`rate: "x" is out of range`)
	f.Add("a: b: c; d; 2026-13-45T99Z, as stated on 2026-01-01")
	f.Add("algorithm/" + strings.Repeat("0", 64))
	f.Fuzz(func(t *testing.T, text string) {
		if got := languages()[1].translate(text); got.English && got.Text != text {
			t.Errorf("%q became %q without a translation", text, got.Text)
		}
	})
}
