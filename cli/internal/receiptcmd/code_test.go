package receiptcmd

import (
	"net/url"
	"strings"
	"testing"
)

const sampleCode = "north/25/7QX3-M2PK-9ZRT-H4WD"

func TestACodeIsFoundInItsLink(t *testing.T) {
	const link = "https://radar.example/speed/check/?lang=en&a=1#" + sampleCode
	for _, text := range []string{
		sampleCode, link, strings.Replace(link, "#", "%23", 1), strings.Replace(link, "#", "%2523code%253d", 1),
		url.QueryEscape(link), url.QueryEscape(url.QueryEscape(link)), url.QueryEscape(sampleCode), link + "%26from%3Dscan",
	} {
		if key, _, err := codeOf(text); err != nil || key.GetMeterId() != "north" || key.GetCounter() != 25 {
			t.Errorf("%s: got %v, %v", text, key, err)
		}
	}
	for _, text := range []string{"https://radar.example/check/", "https://radar.example/check/%23", "%", "a%2/1/B"} {
		if _, _, err := codeOf(text); err == nil || !strings.Contains(err.Error(), "is not a notice code") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func FuzzCodeIn(f *testing.F) {
	for _, seed := range []string{"", "https://radar.example/check/", "%", "%25", "a#b?c&d\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, page string) {
		if got := codeIn(strings.NewReplacer("?", "", "&", "").Replace(page) + "#" + sampleCode); got != sampleCode {
			t.Errorf("got %q", got)
		}
	})
}
