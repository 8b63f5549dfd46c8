// Package golden compares test cases with the committed vectors in core/testdata/modules. With LACRE_GOLDEN=write, it
// writes them first.
package golden

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
)

// JSON compares cases, as indented JSON, with a file.
func JSON(t *testing.T, path string, cases any) {
	t.Helper()
	got, err := json.MarshalIndent(cases, "", " ")
	got = append(got, '\n')
	if err == nil && os.Getenv("LACRE_GOLDEN") == "write" {
		err = os.WriteFile(path, got, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if want, err := os.ReadFile(path); err != nil {
		t.Fatal(err)
	} else if !bytes.Equal(got, want) {
		t.Errorf("the cases differ from %s; to see how, run with LACRE_GOLDEN=write and then git diff", path)
	}
}
