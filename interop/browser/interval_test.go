package browser_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/interop/browser"
)

// The page recomputes an interval meter's sample, and says in both languages what that leaves unchecked.
func TestCheckShowsIntervalsAndWhatIsTrusted(t *testing.T) {
	site, dir := browser.Network(t), t.TempDir()
	lacre := func(arguments ...string) string {
		return browser.Lacre(t, append(arguments, "--network", site.Dir)...)
	}
	report, draft, signed := filepath.Join(dir, "report"), filepath.Join(dir, "draft"), filepath.Join(dir, "signed")
	body := filepath.Join(site.Dir, "keys", "notified-body.pem")
	browser.Lacre(t, "module", "test", "interval", "--out", report)
	lacre("approval", "draft", "--module", "interval", "--test-report", report, "--out", draft)
	digest := strings.TrimSpace(browser.Lacre(t, "statement", "show", draft, "--digest"))
	lacre("statement", "sign", draft, "--digest", digest, "--key", body, "--key",
		filepath.Join(site.Dir, "keys", "example-manufacturer.pem"), "--out", signed)
	lacre("statement", "submit", signed)
	lacre("module", "install", "interval")
	lacre("meter", "keygen", "home-46")
	lacre("meter", "register", "home-46", "--module", "interval", "--key", body)
	lacre("meter", "simulate", "home-46", "--passes", "1", "--value", "900", "--seed", "1")
	file := bundle(t, site, "home-46", "1")
	for language, texts := range map[string][]string{
		"en": {"kWh", "Measured until", "The meter is trusted to have counted correctly", "What the meter counted",
			"got exactly the recorded result", "imp/kWh"},
		"pt-BR": {"kWh", "Fim da medição", "dependem da confiança no medidor", "O que o medidor contou"},
	} {
		page := browser.Open(t, site.URL+"check/?lang="+language, browser.Phone)
		choose(t, page, file)
		has(t, page, texts...)
		page.Shot("check-interval-" + language)
	}
}
