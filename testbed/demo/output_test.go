package demo

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/operate/change"
)

// The short form is complete even if the traffic is one slow vehicle.
func TestShortFormFitsOneScreen(t *testing.T) {
	t.Parallel()
	const maxLines = 32
	const maxColumns = 100
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var out strings.Builder
	dir := filepath.Join(t.TempDir(), "a network")
	err := Run(ctx, Options{Dir: dir, Meters: 1, Passes: 1, Program: "/my programs/lacre", Out: &out})
	text := strings.ReplaceAll(out.String(), dir, "DIR")
	t.Log(text)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(text, "\n"); n > maxLines {
		t.Errorf("the output has %d lines, want at most %d", n, maxLines)
	}
	for line := range strings.SplitSeq(text, "\n") {
		if n := utf8.RuneCountInString(line); n > maxColumns {
			t.Errorf("%q has %d columns, want at most %d", line, n, maxColumns)
		}
	}
	car := verifyCar(t, dir)
	for _, want := range []string{
		`^approved .* speed `, `^traffic `, `^accuracy +1 of 1 measured`, `^charging `, `^speeding `,
		`considered speed ` + car.Considered, `measured ` + car.Measured, `Genuine, and unchallenged`,
		`^refused +tampered sample: DIGEST_MISMATCH`, `^refused +replayed sample: DUPLICATE`,
		`^refused +tampered module: UNKNOWN_ALGORITHM`, `^audit +verified`, `all 5 measurements`,
		`'/my programs/lacre' receipt verify \\\n +'DIR/car.zip' \\\n +--trust 'DIR/trust'$`,
		`^everything worked, in \S+\n\z`,
	} {
		at := regexp.MustCompile("(?m)" + want).FindStringIndex(text)
		if at == nil {
			t.Fatalf("the output lacks %q, or has it too early", want)
		}
		text = text[at[1]:]
	}
}

// verifyCar returns the value to use from the case file in dir.
func verifyCar(t *testing.T, dir string) *receipt.Figure {
	t.Helper()
	trusted, err := change.ReadTrust(filepath.Join(dir, "trust"))
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(filepath.Join(dir, carFile))
	if err != nil {
		t.Fatal(err)
	}
	v, err := receiptcheck.Verify(receiptcheck.File{Content: content}, receiptcheck.Options{Trust: trusted})
	if err != nil {
		t.Fatal(err)
	}
	figure := v.Summary.Figure(v.Assessment().Use)
	if figure == nil || figure.Considered == "" {
		t.Fatalf("the car has no considered value: %s", v.Lead(time.UTC))
	}
	return figure
}

func TestFailuresAreAlwaysShown(t *testing.T) {
	for _, details := range []bool{false, true} {
		for stepErr, want := range map[error]error{nil: ErrFailed, os.ErrClosed: os.ErrClosed} {
			var out strings.Builder
			d := &demo{Options: Options{Details: details, Out: &out}}
			err := d.runSteps(t.Context(), func(context.Context) error {
				d.refused("replayed sample", "sent twice", reason.Duplicate, &reason.Error{})
				d.showCar(&receiptcheck.Verified{Report: receipt.Report{Verdict: receipt.Refuted}})
				return stepErr
			})
			if !errors.Is(err, want) {
				t.Errorf("details %t: got %v, want %v", details, err, want)
			}
			if !regexp.MustCompile(`^FAILED +replayed.*\nFAILED .*not genuine.*\n$`).MatchString(out.String()) {
				t.Errorf("details %t: got %q, want only the two failures", details, out.String())
			}
		}
	}
}
