package main

import (
	"io"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

func TestRun(t *testing.T) {
	testshort.StartsProcesses(t)
	for _, test := range []struct {
		args     string
		fails    bool
		want     string // a pattern for the end of the output
		unwanted string
	}{
		{"quick good", false, `1/1  ok \./internal/.*runs 1 more.\n1 passed, 0 failed, 1 skipped`, "test ran"},
		{"integration good -v", false, `long test ran.*\n2 passed, 0 failed, 0 skipped`, "quick test ran"},
		{"long good", false, `\n3 passed, 0 failed, 1 skipped`, "more"},
		{"quick faulty -run Fails", true, `got 1, want 2.*FAILED \S+ TestFails\n0 passed, 1 failed, 0 skipped`, "==="},
		{"quick faulty -run Misplaced", true, `part is in no tier.*\n1 passed, 1 failed, 0 skipped`, "more"},
		{"quick faulty -run Crashes", true, `outside the test's goroutine.*\n0 passed, 1 failed, 0 skipped`, " ok "},
		{"quick sampled -v", false, `3 repetitions.*test-long. runs 1 more.\n1 passed, 0 failed, 0 skipped`, "100 rep"},
		{"integration sampled -v", false, `5 repetitions.*\n1 passed, 0 failed, 0 skipped`, "TestSampled"},
		{"long sampled -v", false, `100 repetitions.*50 repetitions.*\n3 passed, 0 failed, 0 skipped`, "more"},
		{"quick broken", true, `undefined: missingName.*\n0 passed, 1 failed, 0 skipped`, " ok "},
	} {
		t.Run(test.args, func(t *testing.T) {
			args := strings.Fields(test.args + " -vet=off")
			args[1] = "./testdata/" + args[1]
			var out strings.Builder
			err := run(t.Context(), args, &out)
			if (err != nil) != test.fails {
				t.Errorf("got the error %v, want a failure: %t", err, test.fails)
			}
			matches := regexp.MustCompile("(?s)" + test.want + "\n$").MatchString(out.String())
			if !matches || strings.Contains(out.String(), test.unwanted) {
				t.Errorf("want %#q and no %q in:\n%s", test.want, test.unwanted, &out)
			}
		})
	}
}

func TestProgressContinuesWhileNoPackageEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events, writer := io.Pipe()
		time.AfterFunc(20*time.Second, func() { io.WriteString(writer, `{"Action":"start","Package":"slow"}`+"\n") })
		time.AfterFunc(40*time.Second, func() { writer.Close() })

		var out strings.Builder
		newReport(&out, []goPackage{{ImportPath: "slow", TestGoFiles: []string{"slow_test.go"}}}, false).read(events)
		want := " 0:00   0/1  compiling\n 0:15   0/1  compiling\n 0:30   0/1  running slow\n"
		if out.String() != want {
			t.Errorf("got:\n%swant:\n%s", &out, want)
		}
	})
}
