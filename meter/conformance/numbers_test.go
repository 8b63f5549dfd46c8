package conformance

import (
	"encoding/json"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/sample"
)

func TestTheDefaultChallengeKeepsItsBytes(t *testing.T) {
	const released = "1765a05f357d8a7ebcdd9116a21249776ea070c36691f175b3023fa566c1d1f1" // SHA-256 in release 0.6.0
	text, err := Challenge()
	if err != nil || digest.Plain(text).String() != released {
		t.Errorf("got %s, %v; want %s", digest.Plain(text), err, released)
	}
}

func TestJavaScriptReadsTheChallengeWithStringsExactly(t *testing.T) {
	text, err := ChallengeWithTimesAsStrings()
	if err != nil {
		t.Fatal(err)
	}
	var withFloats any
	if err := json.Unmarshal(text, &withFloats); err != nil {
		t.Fatal(err)
	}
	if text, err = json.Marshal(withFloats); err != nil {
		t.Fatal(err)
	}
	got, err := Parse(text)
	if err != nil || !reflect.DeepEqual(got, unanswered()) {
		t.Errorf("got %v from\n%s", err, text)
	}
}

// Parse reads what package json reads, whether or not the 64-bit integers are strings.
func TestEach64BitIntegerMayBeAString(t *testing.T) {
	want := new(Submission)
	var plain struct {
		*Submission
		Samples []Sample `json:"samples"`
	}
	plain.Submission = want
	if err := json.Unmarshal(core.MeterVectors(), &plain); err != nil {
		t.Fatal(err)
	}
	want.Samples = plain.Samples

	text := core.MeterVectors()
	for _, of := range []any{Submission{}, Sample{}, Piece{}} {
		for field := range reflect.TypeOf(of).Fields() {
			if !strings.HasSuffix(field.Type.String(), "int64") {
				continue
			}
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			number := regexp.MustCompile(`("` + name + `": )(\d+)`)
			if !number.Match(text) {
				t.Errorf("the vectors have no %s", name)
			}
			text = number.ReplaceAll(text, []byte(`$1"$2"`))
		}
	}
	for _, form := range [][]byte{core.MeterVectors(), text} {
		if got, err := Parse(form); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v from\n%.600s", err, form)
		}
	}
}

func TestIntegersAreExactOrRefused(t *testing.T) {
	parse := func(counter string) (*Submission, error) {
		return Parse([]byte(`{"first_counter":` + counter + `,"samples":[{"counter":` + counter + `}]}`))
	}
	const largest uint64 = 1<<64 - 1
	digits := strconv.FormatUint(largest, 10)
	for _, good := range []string{digits, `"` + digits + `"`} {
		if s, err := parse(good); err != nil || s.FirstCounter != largest || *s.Samples[0].Counter != largest {
			t.Errorf("%s: %+v, %v", good, s, err)
		}
	}
	if s, err := parse("null"); err != nil || s.FirstCounter != 0 || s.Samples[0].Counter != nil {
		t.Errorf("null: %+v, %v", s, err)
	}
	for _, bad := range []string{`""`, `"null"`, `" 1"`, `"1n"`, `"0x10"`, `"01"`, `"-1"`, `"1.5"`, `1.5`, `1e3`,
		`true`, `[1]`, `"18446744073709551616"`, `"` + strings.Repeat("9", 10_000) + `"`} {
		if _, err := parse(bad); err == nil || len(err.Error()) > 200 || !strings.Contains(err.Error(), "counter") {
			t.Errorf("%.40s: %v, want a short error with the field's name", bad, err)
		}
	}
}

func TestARoundedTimeIsExplained(t *testing.T) {
	key := keys(t)["ed25519"]
	rounded := answer(t, key, func(_ int, h *sample.Header) {
		h.CapturedAtUnixNano = int64(float64(h.CapturedAtUnixNano))
	})
	wantCheck(t, JudgeVectors(rounded).Samples[1].Checks, CheckInputs, Failed, "--times-as-strings")

	late := answer(t, key, func(_ int, h *sample.Header) { h.CapturedAtUnixNano += 1000 })
	for _, s := range []*Submission{late, Vectors()} {
		if report := JudgeVectors(s).String(); strings.Contains(report, "rounded") {
			t.Errorf("no time was rounded:\n%s", report)
		}
	}
}
