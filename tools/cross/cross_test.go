package main

import (
	"os"
	"testing"
	"testing/fstest"
)

func TestFindsErrorsOfOneSystemInADependency(t *testing.T) {
	t.Chdir(t.TempDir())
	err := os.CopyFS(".", fstest.MapFS{
		"go.mod":            {Data: []byte("module example\ngo 1.27")},
		"root.go":           {Data: []byte(`package root; import _ "example/dep"`)},
		"dep/dep.go":        {Data: []byte("package dep; func f() int { lock(); return 4 << 30 }")},
		"dep/lock_linux.go": {Data: []byte("package dep; func lock() {}")},
	})
	if err != nil {
		t.Fatal(err)
	}
	c := newChecker()
	compiles := map[string]bool{"linux/arm64": true, "linux/arm": false, "windows/amd64": false, "linux/none": false}
	for system, want := range compiles {
		if err := c.check(system, []string{"."}); (err == nil) != want {
			t.Errorf("%s: got error %v, want success: %t", system, err, want)
		}
	}
}
