package browser_test

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

func TestOfficeComparison(t *testing.T) {
	dir, err := os.MkdirTemp("", "lacre-comparison-test-") // the network outlives the test
	if err != nil {
		t.Fatal(err)
	}
	browser.RemoveAtEnd(dir)
	network := filepath.Join(dir, "network")
	printed, _ := browser.Start(t, "dev", "--ready", "--network", network)
	site := regexp.MustCompile(`web site (\S+)`).FindStringSubmatch(printed)[1]
	browser.Lacre(t, "meter", "simulate", "my-meter", "--passes", "3", "--value", "80", "--seed", "1",
		"--network", network)
	reference := func(content string) string {
		t.Helper()
		file := filepath.Join(t.TempDir(), "radar.csv")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return "reference=@" + file
	}
	i := openOffice(t, "--network", network)
	compare := func(values ...string) {
		t.Helper()
		i.draft("compare", append(values, "meter=my-meter", "uncertainty=0.3 km/h")...)
	}
	translated := func(name string, wanted ...string) {
		t.Helper()
		i.lookTwice(name)
		i.press("#language")
		i.reads("main", wanted...)
		if left := browser.Value[[]string](i.Page,
			`[...document.querySelectorAll("main [lang=en]")].map((e) => e.innerText)`); len(left) > 0 {
			t.Errorf("%s: in English: %q", name, left)
		}
		i.press("#language")
	}

	t.Log("a failure shows the bias, and offers a suspension")
	biased := reference("counter,reference (km/h)\n1,74\n2,74\n3,74\n")
	compare(biased, "permissible=3 km/h")
	i.reads("#verdict", "Failed · mean error +")
	if browser.Value[bool](i.Page, `!!document.querySelector('#certificate, [id="link.verify"]')`) {
		t.Error("a failed comparison offers a certificate or a verification")
	}
	i.press(`[id="link.suspend"]`)
	if link := browser.Value[string](i.Page, `location.href`); !regexp.MustCompile(
		`form/suspend\?meter=my-meter&reason=failed.*&report.kept=\w+`).MatchString(link) {
		t.Errorf("the suspension's form is %s", link)
	}

	t.Log("one row fits any of the vehicles, so there is no verdict without an offset")
	first := regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`).FindString(
		browser.Lacre(t, "meter", "measurements", "my-meter", "--csv", "--network", network))
	compare(reference("time,reference (km/h)\n"+first+",80\n"), "permissible=3 km/h", "tolerance=0s")
	i.reads(".verdict", "Inconclusive", "The pairing is doubtful")
	translated("doubtful", "Os horários combinam melhor")
	i.press(`[id="link.offset"]`)
	i.fill("clock-offset=0s")
	i.press("#go")
	i.reads(".verdict", "Passed")
	translated("offset", "erro médio")

	t.Log("the office asks for the column")
	compare(reference("counter,radar,speed limit (km/h)\n1,80.1,60\n2,79.8,60\n3,80,60\n"), "permissible=3 km/h",
		"unit=km/h", "reference-instrument="+strings.Repeat("Wide ", 200))
	i.reads("select#column", "radar", "speed limit (km/h)")
	i.look("column")
	i.fill("column=radar")
	i.press("#go")
	i.reads("#verdict", "Passed")

	t.Log("the certificate is one page, and its QR code opens the meter's page")
	i.press("#certificate")
	i.reads("#faults", "Enter an address")
	i.fill("url=" + site)
	i.press("#certificate")
	i.reads("body", "has no legal effect", "não tem efeito legal", "not a recorded verification")
	i.Shot("office-certificate")
	pdf := browser.Get(i.Page, chromedp.PrintToPDF())
	if pages := len(regexp.MustCompile(`/Type /Page\b`).FindAll(pdf, -1)); pages != 1 {
		t.Errorf("the certificate has %d pages", pages)
	}
	picture, err := base64.StdEncoding.DecodeString(browser.Value[string](i.Page,
		`decodeURIComponent(document.getElementById("qr").src.split(",")[1])`))
	if err != nil {
		t.Fatal(err)
	}
	link := scan(t, picture)
	if want := fmt.Sprintf("%smeters/?id=my-meter", site); link != want {
		t.Fatalf("the QR code has %q, want %q", link, want)
	}
	browser.Open(t, link, browser.Phone).
		Await(`document.querySelector("main").innerText.includes("simulated double loop")`)
}
