package browser_test

import (
	"sync"
	"testing"

	"github.com/lacre-metrology/lacre/interop/browser"
)

var intervalApproved sync.Once

// registerHome registers an interval meter in the shared network. The first call approves the module.
func (s stage) registerHome(meter string, arguments ...string) {
	s.Helper()
	intervalApproved.Do(s.approveInterval)
	s.register(meter, append(arguments, "--module", "interval")...)
}

func (s stage) approveInterval() {
	s.Helper()
	browser.Lacre(s, "module", "test", "interval", "--out", s.file("report.json"))
	s.state([]string{"example-manufacturer"}, "approval", "draft", "--module", "interval",
		"--test-report", s.file("report.json"))
	s.lacre("module", "install", "interval")
}

// The page recomputes an interval meter's sample, and says in both languages what that leaves unchecked.
func TestCheckShowsIntervalsAndWhatIsTrusted(t *testing.T) {
	site := browser.Network(t)
	s := stage{t, site, t.TempDir()}
	s.registerHome("home-46")
	s.lacre("meter", "simulate", "home-46", "--passes", "1", "--value", "900", "--seed", "1")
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
