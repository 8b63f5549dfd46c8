package browser_test

import (
	"path/filepath"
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
				"--lang", language, "--out", file)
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
