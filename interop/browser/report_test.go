package browser_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

func TestPageOneOfTheReportFitsA4(t *testing.T) {
	const testdata = "../../audit/receiptpage/testdata/"
	bundles, err := filepath.Glob(testdata + "*.bundle")
	if err != nil || len(bundles) == 0 {
		t.Fatalf("no bundles: %v", err)
	}
	printable := browser.Size{Width: 672, Height: 986} // A4 without the margins, in CSS pixels
	page := browser.Open(t, "about:blank", printable)
	page.Print("report") // from here on, the style sheet for print applies
	for _, bundle := range bundles {
		for _, language := range []string{"en", "pt-BR"} {
			name := "report-" + filepath.Base(bundle) + "-" + language
			file := filepath.Join(t.TempDir(), name+".html")
			browser.Lacre(t, "receipt", "report", bundle, "--trust", testdata+"trust", "--zone", "America/Sao_Paulo",
				"--lang", language, "--out", file, "--strict=false")
			page.Do(chromedp.Navigate("file://" + file))
			page.Fits()
			page.Screen(name)
			height := browser.Value[float64](page, `document.querySelector(".first").getBoundingClientRect().bottom`)
			if t.Log(name, height); height > float64(printable.Height) {
				t.Errorf("%s: page 1 is %.0f pixels high, want at most %d", name, height, printable.Height)
			}
		}
	}
}

func TestACorrectionFitsAPhone(t *testing.T) {
	s := stage{t, browser.Network(t), t.TempDir()}
	long := strings.Repeat("Marginal", 7) // no line can break inside it
	meter := strings.ToLower(long)
	s.register(meter, "--site", "Old"+long, "--spacing", "2500", "--certificate", long)
	s.measure(meter)
	s.state(nil, "meter", "correct", meter, "--site", "New"+long, "--parameter", "channel_spacing=2 m", "--reason", long)
	files := s.get("bundle", meter, "1")

	const testdata = "../../audit/receiptpage/testdata/"
	bundles, err := filepath.Glob(testdata + "*.bundle")
	if err != nil || len(bundles) == 0 {
		t.Fatalf("no bundles: %v", err)
	}
	page := browser.Open(t, "about:blank", browser.Phone)
	show := func(bundle, trust, language string) {
		name := "phone-" + filepath.Base(bundle) + "-" + language
		file := s.file(name + ".html")
		browser.Lacre(t, "receipt", "report", bundle, "--trust", trust, "--zone", "America/Sao_Paulo", "--lang", language,
			"--out", file, "--strict=false")
		page.Do(chromedp.Navigate("file://" + file))
		page.Fits()
		if width := browser.Value[int64](page, "document.documentElement.scrollWidth"); width > browser.Phone.Width {
			t.Errorf("%s is %d pixels wide", name, width)
		}
	}
	check := browser.Open(t, s.site.URL+"check/?lang=en", browser.Phone)
	upload(check, files)
	for language, want := range map[string][]string{
		"en":    {"New" + long + " instead of Old" + long, "distance between the loops", "2 m instead of 2.5 m"},
		"pt-BR": {"New" + long + " em vez de Old" + long, "distância entre os laços", "2 m em vez de 2,5 m"},
	} {
		for _, bundle := range bundles {
			show(bundle, testdata+"trust", language)
		}
		show(files[0], s.site.Trust, language)
		page.Shot("phone-report-" + language)
		speak(check, language)
		check.Fits()
		check.Shot("phone-check-" + language)

		for name, text := range map[string]string{"report": page.Text(".changes"), "check page": check.Text("#changes")} {
			for _, part := range want {
				if !strings.Contains(text, part) {
					t.Errorf("the %s lacks %q: %s", name, part, text)
				}
			}
		}
	}
}
