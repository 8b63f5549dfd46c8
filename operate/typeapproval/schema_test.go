package typeapproval

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNoQuestionQuotesARefusedSchema(t *testing.T) {
	for name, want := range map[string]int{"speed": 1, strings.Repeat("a", 1<<16): 0} {
		file := filepath.Join(t.TempDir(), "schema.json")
		if err := os.WriteFile(file, []byte(`{"values": [{"name": "`+name+`", "unit": "km/h"}]}`), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := Unscaled(file); len(got) != want {
			t.Errorf("a name of %d bytes gives %d questions, want %d", len(name), len(got), want)
		}
	}
}
