package browser_test

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lacre-metrology/lacre/interop/browser"
)

// A scanner has escaped the link on a notice. Only the browser's first request has the code in its URL.
func TestAnEscapedLinkOpensTheVerdict(t *testing.T) {
	site := browser.Network(t)
	code := decode[struct {
		Code string `json:"notice_code"`
	}](t, browser.Lacre(t, "notice", "meter-01", "2", "--network", site.Dir, "--url", site.URL, "--out", t.TempDir(),
		"--json")).Code
	check, escape := site.URL+"check/", url.QueryEscape
	page := browser.Open(t, check, browser.Phone)
	withCode := func() int {
		return len(slices.DeleteFunc(slices.Clone(page.Requests()), func(address string) bool {
			return !strings.Contains(address, code[strings.LastIndex(code, "/")+1:])
		}))
	}
	verdict := func(link string) {
		t.Helper()
		if got := page.Text(".verdict h2"); lead(got) != "Genuine, and unchallenged" {
			t.Errorf("%s shows %q", link, got)
		}
	}
	for _, link := range []string{
		check + "%23" + code, check + escape("#"+code), check + escape(escape("#code="+code)),
		check + "?lang=en%23" + code, check + escape("?lang=en&from=scan#"+code), site.URL + "check%23" + code,
		check + "#" + escape(escape(code)),
	} {
		before, want := withCode(), 1
		if strings.Contains(link, "#") {
			want = 0
		}
		page.Do(chromedp.Navigate("about:blank"))
		browser.Value[bool](page, `setTimeout(() => { location.href = "`+link+`"; }), true`)
		page.Do(chromedp.WaitReady(chromedp.CSS("input[name=code]"))) // unlike Text, it outlasts a navigation
		verdict(link)
		if got := withCode() - before; got != want {
			t.Errorf("%s: %d requests had the code in their URL, want %d", link, got, want)
		}
		if got := browser.Value[string](page, "location.pathname"); got != "/check/" {
			t.Errorf("%s ends at %s", link, got)
		}
	}

	before := withCode()
	for _, link := range []string{check + "#" + code, check + "%23" + code, escape(escape(check + "?a=1&b#" + code))} {
		page.Do(chromedp.Navigate("about:blank"), chromedp.Navigate(check),
			chromedp.SendKeys(chromedp.CSS("input[name=code]"), link), chromedp.Click(chromedp.CSS("form button")))
		verdict(link)
	}
	if withCode() != before {
		t.Error("a request had a pasted code in its URL")
	}
}
