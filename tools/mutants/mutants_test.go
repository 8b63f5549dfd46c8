package main

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestCampaignOnASmallModule(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{
		"go.mod": "module example\n\ngo 1.27\n",
		"limit.go": `package example

func Fined(speed int, err error) bool {
	for i := 0; i < 1; i++ {
	}
	return err == nil && speed > 60
}

func Unchecked(n int) bool { return n == 0 }
`,
		"limit_test.go": `package example

import "testing"

func TestBroken(t *testing.T) { t.Fatal(Fined(60, nil)) }

func TestFined(t *testing.T) {
	if Unchecked(0); Fined(50, nil) || !Fined(70, nil) {
		t.Fail()
	}
}
`,
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	if err := run(t.Context(), []string{"-in", "*.go", "."}, &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"ignoring . TestBroken",
		"killed     limit.go:6:23:true  by . TestFined",
		"killed     limit.go:6:23:false  by . TestFined",
		"survived   limit.go:6:23:boundary  speed > 60",
		"unreached  limit.go:9:37:true  n == 0",
		"survived   limit.go:9:37:false  n == 0",
		"2 of 5 mutants killed",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
}

func TestOnlyARepeatedFailureKills(t *testing.T) {
	for name, c := range map[string]struct {
		runs []outcome // with the mutant, without it, and with it again
		want status
	}{
		"two failures":     {[]outcome{failed, passed, failed}, killed},
		"a flaky test":     {[]outcome{failed, passed, passed}, alive},
		"a broken test":    {[]outcome{failed, failed}, alive},
		"a slow machine":   {[]outcome{stopped, stopped}, alive},
		"a timeout":        {[]outcome{stopped, passed}, timedOut},
		"a second timeout": {[]outcome{failed, passed, stopped}, alive},
	} {
		m := new(mutant)
		execute := func(_ context.Context, _ test, active []*mutant) (result, error) {
			r := result{outcome: c.runs[0], fired: active}
			c.runs = c.runs[1:]
			return r, nil
		}
		one := &campaign{mutants: []*mutant{m}, execute: execute, out: io.Discard}
		if err := one.runTests(t.Context(), []test{{name: name}}); err != nil || m.status != c.want {
			t.Errorf("%s: status %d, error %v; want status %d", name, m.status, err, c.want)
		}
	}
}

func TestTheSeedDeterminesTheSample(t *testing.T) {
	p, err := instrument([]string{"*.go"})
	if err != nil {
		t.Fatal(err)
	}
	first := sample(p.mutants, 1, 20)
	if len(first) != 20 || !slices.Equal(first, sample(p.mutants, 1, 20)) ||
		slices.Equal(first, sample(p.mutants, 2, 20)) {
		t.Error("want 20 mutants, which are the same for the same seed and differ for another")
	}
}
