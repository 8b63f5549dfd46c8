package browser_test

import (
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

// manualURL returns the address of a page in the local folder that `make docs` has built. The browser's proxy fails
// the test if such a page requests anything from a host.
func manualURL(t *testing.T, page string) string {
	t.Helper()
	file, err := filepath.Abs(filepath.Join("..", "..", "bin", "site", page))
	if err != nil {
		t.Fatal(err)
	}
	address := url.URL{Scheme: "file", Path: filepath.ToSlash(file)}
	return address.String()
}

func TestTheManualCanBeSearchedInAFolder(t *testing.T) {
	page := browser.Open(t, "about:blank", browser.Desk)
	for query, want := range map[string]string{
		"considered value":     "docs/concepts.html",
		"feeder":               "docs/glossary.html",
		"lacre receipt verify": "docs/reference/commands/lacre-receipt.1.html#lacre-receipt-verify",
		"cosigner_key":         "docs/reference/commands/lacre-ledger.8.html",
	} {
		page.Do(chromedp.Navigate(manualURL(t, "search.html") + "?q=" + url.QueryEscape(query)))
		if summary := page.Text(".search-summary"); !strings.Contains(summary, "Search finished") {
			t.Fatalf("the search for %q says: %s", query, summary)
		}
		found := browser.Value[[]string](page,
			`[...document.querySelectorAll("ul.search a")].map((a) => a.getAttribute("href"))`)
		if !slices.Contains(found, want) {
			t.Errorf("the search for %q finds %q, but not %s", query, found, want)
		}
	}
}

func TestTheManualFitsAPhone(t *testing.T) {
	page := browser.Open(t, "about:blank", browser.Phone)
	for _, name := range []string{
		"index.html",
		"docs/concepts.html",
		"docs/tutorials/your-own-meter.html",
		"docs/operate/deploy.html",
		"docs/formats.html",
		"docs/reference/commands/lacre-meter.1.html",
	} {
		page.Do(chromedp.Navigate(manualURL(t, name)))
		page.Screen("manual-" + strings.TrimSuffix(filepath.Base(name), ".html"))
		// The theme cuts off what is too wide, except in tables and code, which scroll.
		wide := browser.Value[[]string](page, `[...document.querySelectorAll("[role=main] *")].filter((e) =>
			e.getBoundingClientRect().right > innerWidth + 1 && !e.closest(".wy-table-responsive, pre, .headerlink"))
			.map((e) => e.tagName + " " + e.textContent.slice(0, 40))`)
		if len(wide) > 0 {
			t.Errorf("in %s, these are wider than the window: %q", name, wide)
		}
		blank := browser.Value[[]string](page, `[...document.images].filter((e) => !e.naturalWidth).map((e) => e.src)`)
		if len(blank) > 0 {
			t.Errorf("in %s, these pictures did not load: %q", name, blank)
		}
	}
}
