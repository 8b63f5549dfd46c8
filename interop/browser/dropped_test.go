package browser_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/interop/browser"
)

func TestCheckNeverCallsADroppedRecordForged(t *testing.T) {
	s := stage{t, browser.Network(t), t.TempDir()}
	text, err := os.ReadFile(golden + "dropped.json")
	s.must(err)
	var vectors struct {
		Trust map[string]string
		Cases []struct {
			Name, Trust, Conclusion string
			Bytes                   []byte
		}
	}
	s.must(json.Unmarshal(text, &vectors))

	for language, headline := range map[string]string{"en": "Not usable: ", "pt-BR": "Não utilizável: "} {
		page := browser.Open(t, s.site.URL+"check/?lang="+language, browser.Desk)
		for _, c := range vectors.Cases {
			choose(t, page, s.write("trust", vectors.Trust[c.Trust]))
			title := choose(t, page, s.write("file", string(c.Bytes)))
			if strings.HasPrefix(title, headline) != (c.Conclusion != "") {
				t.Errorf("%s: the verdict is %q", c.Name, title)
			}
			if c.Conclusion != "" {
				_, causes, found := strings.Cut(c.Conclusion, "either")
				if !found {
					t.Fatalf("the conclusion names no causes: %s", c.Conclusion)
				}
				has(t, page, "either"+causes)
				lacks(t, page, "forged|not genuine|was altered|forjad|não é autêntico|foi alterado")
			}
		}
	}
}
