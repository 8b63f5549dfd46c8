package browser_test

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/interop/browser"
)

// A reader opens reviews in an office whose key can sign alone.
type reader struct {
	*inspector
	dir, network string
	reviews      int
}

func (r *reader) lacre(arguments ...string) string {
	r.t.Helper()
	return browser.Lacre(r.t, append(arguments, "--network", r.network)...)
}

func (r *reader) write(name string, content []byte) string {
	r.t.Helper()
	if err := os.WriteFile(filepath.Join(r.dir, name), content, 0o600); err != nil {
		r.t.Fatal(err)
	}
	return filepath.Join(r.dir, name)
}

// begins checks that the open review begins with its summary in both languages. The screenshots have neutral names,
// so that a reader can be asked what signing would do.
func (r *reader) begins(english, portuguese string) {
	r.t.Helper()
	r.reviews++
	for _, l := range [][3]string{{"en", "Signing ", english}, {"pt", "Assinar ", portuguese}} {
		first := browser.Value[string](r.Page, `document.querySelector("h1 + #summary h2 + p")?.innerText ?? ""`)
		if !strings.HasPrefix(first, l[1]) {
			r.t.Fatalf("the review does not begin with a summary:\n%s", r.Text("main"))
		}
		r.reads("#summary", strings.Split(l[2], "|")...)
		r.Fits()
		r.Shot(fmt.Sprintf("%02d-%s", r.reviews, l[0]))
		r.t.Logf("%02d: %s", r.reviews, r.Text("#summary"))
		r.press("#language")
	}
}

func (r *reader) record() {
	r.t.Helper()
	browser.Value[bool](r.Page, `(document.querySelector("#intended") ?? {}).checked = true`)
	r.press("#sign")
	r.reads("#state", "Recorded on the ledger")
}

// drafts runs a command that writes a draft to the file named by its last flag, and returns the draft.
func (r *reader) drafts(arguments ...string) []byte {
	r.t.Helper()
	file := filepath.Join(r.t.TempDir(), "draft.json")
	r.lacre(append(arguments, file)...)
	content, err := os.ReadFile(file)
	if err != nil {
		r.t.Fatal(err)
	}
	return content
}

// opens makes a file the only one in the inbox, and opens its review.
func (r *reader) opens(content []byte) {
	r.t.Helper()
	r.write("inbox/draft.json", content)
	r.visit("inbox")
	r.press("#waiting a")
}

// With -shots FOLDER, the screenshots are saved there.
func TestEveryReviewBeginsWithItsSummary(t *testing.T) {
	r := &reader{dir: t.TempDir(), network: officeNetwork(t)}
	key := func(name string) string { return filepath.Join(r.network, "keys", name+".pem") }
	r.inspector = openOffice(t, "--network", r.network, "--inbox", filepath.Join(r.dir, "inbox"),
		"--key", key("notified-body"))
	day := func(months int) string { return time.Now().UTC().AddDate(0, months, 0).Format(time.DateOnly) }
	report := r.write("report.txt", []byte("a test report"))
	approve := func(arguments ...string) string {
		file := r.write("approval.json", r.drafts(append([]string{"approval", "draft", "--test-report", report},
			append(arguments, "--unchecked-report", "--out")...)...))
		r.lacre("statement", "sign", file, "--key", key("notified-body"), "--key", key("example-manufacturer"), "--submit",
			"--unchecked-report", "--digest", strings.TrimSpace(r.lacre("statement", "show", file, "--digest")))
		return file
	}

	r.draft("approve", "built-in=speed", "test-report=@"+report)
	r.begins("approves the software speed 3.0.0|Default values|Fuel limit|Endorsement policy|Valid until",
		"aprova o software speed 3.0.0|Valores padrão|Limite de execução")
	renewal := r.drafts("approval", "draft", "--renew", approve(), "--until", day(36), "--unchecked-report", "--out")
	r.lacre("module", "install", "speed")
	r.visit("approvals")
	module := r.Text("dd code")
	table, err := filepath.Abs("../../examples/tables/br.json")
	if err != nil {
		t.Fatal(err)
	}
	r.draft("national-table", "table-file=@"+table, "from="+day(1))
	r.begins("7 km/h up to 100 km/h", "7 km/h até 100 km/h")
	r.record()
	r.lacre("meter", "keygen", "km-41")
	r.draft("register", "meter=km-41", "site=km 41", "seal=4711", "table=br", "rate=1000", "spacing=2100",
		"certificate=K-1", "from="+day(-1), "until="+day(2))
	r.begins("registers meter km-41|Number of channels: 2|Lowest speed", "cadastra o medidor km-41|Número de canais: 2")
	r.record()
	r.lacre("meter", "simulate", "km-41", "--passes", "7", "--value", "80", "--seed", "1")
	meters := "meter;site;seal;spacing (mm);rate (Hz);certificate;from;until;public-key\n"
	for n := 1; n < 40; n++ {
		seed := sha256.Sum256([]byte{byte(n)})
		meters += fmt.Sprintf("br-%d;BR-101 km %d;47%d;2500;1000;C/%d;%s;%s;%x\n", n, n, n, n, day(-1), day(2),
			ed25519.NewKeyFromSeed(seed[:]).Public())
	}
	r.draft("spreadsheet", "change=register", "spreadsheet=@"+r.write("meters.csv", []byte(meters)))
	r.begins("registers 39 meters", "cadastra 39 medidores")
	r.record()

	for _, c := range []struct{ form, values, english, portuguese string }{
		{"verified", "certificate=K-2|from=" + day(1) + "|until=" + day(13), `certificate "K-2"`, `certificado "K-2"`},
		{"parameters", "spacing=2500|seal=4712", `Sensor spacing goes from 2.1 m to 2.5 m|"4711" to "4712"|Effective from`,
			"Distância entre sensores passa de 2,1 m para 2,5 m"}, //nolint:misspell // Portuguese.
		//nolint:misspell // Portuguese.
		{"decommission", "reason=removed", "permanently|(none)", "definitivo|(nenhuma)"},
		{"key-compromised", "reason=stolen", "(7 in all)|cannot be undone", "(7 ao todo)|Não é possível desfazer"},
		{"+suspend", "at=" + day(-1), "(7 in all)|can be undone", "(7 ao todo)|É possível desfazer"},
		{"correct", "statement=2|reason=wrong meter", "cancels, as a mistake, the suspension", "anula|a suspensão"},
		{"+resume", "at=" + day(-1), "ends the suspension", "encerra a suspensão"},
		{"correct", "statement=1|reason=mistyped|certificate=K-7|from=" + day(-1) + "|until=" + day(11),
			`wrong certificate "K-1"|right certificate "K-7"`, `"K-1"|correto é o certificado "K-7"`},
		{"correct", "statement=1|reason=the model is LX 3", "the model is LX 3|(7 in all)", "(7 ao todo)"},
		{"+doubt", "from=" + day(-1) + "|reason=roadworks", "puts in doubt|(7 in all)", "põe em dúvida"},
	} {
		form, recorded := strings.CutPrefix(c.form, "+")
		r.draft(form, strings.Split("meter=km-41|"+c.values, "|")...)
		if r.begins(c.english, c.portuguese); recorded {
			r.record()
		}
	}
	r.visit("form/doubt")
	r.fill("meter=km-41", "reason=examined")
	browser.Value[bool](r.Page, `document.querySelector("#none").checked = true`)
	r.press("#go")
	r.begins("lifts the doubt|(7 in all)", "retira a dúvida")

	r.opens(r.drafts("meter", "correct", "km-41", "--parameter", "channel_spacing=2 m", "--reason",
		"the loops are 2 m apart", "--out"))
	//nolint:misspell // Portuguese.
	r.begins("Sensor spacing was recorded as 2.1 m, but the right value is 2 m|(7 in all)",
		"Distância entre sensores consta como 2,1 m, mas o valor correto é 2 m|(7 ao todo)")
	if !browser.Value[bool](r.Page, `!!document.querySelector("details:not([open]) table.each")`) {
		t.Error("the fields of a correction are not folded away")
	}
	r.lacre("meter", "keygen", "km-41", "--dir", filepath.Join(r.dir, "new"))
	r.opens(r.drafts("meter", "rollover", "km-41", "--new", filepath.Join(r.dir, "new"), "--first-counter", "8", "--out"))
	r.begins("a new key", "uma nova chave")
	r.opens(renewal)
	r.begins("used by 40 meters|Valid until goes from", "usado por 40 medidores|Válido até passa de")
	r.opens(r.drafts("network", "change", "draft", "--limit", "lateness=96h", "--out"))
	r.begins("Lateness limit goes from", "Limite de atraso passa de")
	r.opens(r.drafts("node", "revoke", "endorser-institute", "--reason", "key was copied", "--draft"))
	//nolint:misspell // Portuguese.
	r.begins("permanently revokes", "revoga em definitivo")
	if err := os.Remove(filepath.Join(r.dir, "inbox", "draft.json")); err != nil {
		t.Fatal(err)
	}

	r.draft("seal-broken", "meter=km-41", "reason=found open")
	r.begins("bars meter km-41|(7 in all)", "interdita|(7 ao todo)")
	r.record()
	r.draft("resealed", "meter=km-41", "seal=5017", "certificate=K-3", "until="+day(12))
	r.begins(`seal "5017", the same key`, `lacre "5017", a mesma chave`)
	r.record()

	approve("--module", "speed 1.2.0")
	r.visit("approvals")
	successor := browser.Value[string](r.Page, fmt.Sprintf(
		`[...document.querySelectorAll("dd code")].map((e) => e.innerText).find((id) => id != %q)`, module))
	status := func(values ...string) { r.draft("module-status", append(values, "module="+module)...) }
	status("change=supersede", "successor="+successor, "at="+day(1))
	r.begins("used by 40 meters, with speed 1.2.0", "usado por 40 medidores, por speed 1.2.0")
	r.draft("module-doubt", "module="+module, "from="+day(-1), "reason=under examination")
	r.begins("(used by 40 meters)|(7 in all)", "(usado por 40 medidores)")
	outOfService := func() {
		t.Helper()
		r.visit("?standing=in+service")
		r.reads("#matching", "0 of 40")
		r.visit("?standing=no+valid+approval")
		r.reads("#matching", "40 of 40")
		r.reads("tbody", "No valid approval")
		r.visit("meter/km-41")
		r.reads("#standing", "No valid approval")
		if list := r.lacre("meter", "list"); strings.Contains(list, "in service") {
			t.Errorf("meters are listed as in service:\n%s", list)
		}
	}
	status("change=suspend")
	r.begins("suspends the approval|40 meters", "suspende a aprovação")
	r.record()
	outOfService()
	status("change=resume")
	r.begins("ends the suspension", "encerra a suspensão")
	r.record()
	r.visit("?standing=in+service")
	r.reads("#matching", "40 of 40")
	status("change=withdraw", "reason=wrong below 20 km/h")
	//nolint:misspell // Portuguese.
	r.begins("permanently|40 meters|(7 in all)|never be undone", "em definitivo|40 medidores|(7 ao todo)")
	r.record()
	outOfService()
}
