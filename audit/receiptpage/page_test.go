package receiptpage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
)

const golden = "../../core/testdata/receipts/"

func read(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(golden + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// verified is a file's outcome, with what its page is made from.
func verified(t *testing.T, name string, content []byte) (*receiptfile.Verified, Examination) {
	t.Helper()
	certifiers, err := trust.Parse(read(t, "trust.bundle"))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	v, err := receiptfile.Verify(t.Context(), file, receiptfile.Options{Trust: certifiers})
	if err != nil {
		t.Fatal(err)
	}
	return v, Examination{File: file, Trust: certifiers, Made: time.Unix(1_800_000_000, 0)}
}

func pageOf(t *testing.T, v *receiptfile.Verified, e Examination) string {
	t.Helper()
	html, err := HTML(v, e)
	if err != nil {
		t.Fatal(err)
	}
	for _, outside := range []string{"<script", "src=", "href=", "url(", "@import", "http", "ZgotmplZ"} {
		if strings.Contains(string(html), outside) {
			t.Errorf("the page has %q", outside)
		}
	}
	return string(html)
}

func TestPagesSayWhatIsKnown(t *testing.T) {
	broken := read(t, "measurement.bundle")
	broken[3000] ^= 1
	for name, c := range map[string]struct {
		content []byte
		verdict receipt.Verdict
		has     []string
		hasNot  []string
	}{
		"receipt": {read(t, "measurement.receipt"), receipt.Verified,
			[]string{"The record is genuine", "value 0", "not known here", "3 of 4 replicas certified it"},
			[]string{"<svg", "not genuine", "development network"}},
		"bundle": {read(t, "measurement.bundle"), receipt.Verified,
			[]string{"The record is genuine", "22.168 km/h", "15.168 km/h", "offset: 8", "next certificate", "km 41", "<svg",
				"channel 2: 0 to 700", "org-00 (endorser-00)", "3 of 4 organisations certified it", "the key that the notified body registered",
				"approved type: the registration says", "lacre receipt verify bundle --trust trust --pin "},
			[]string{"Contested", "not genuine", "(latitude"}},
		"standing": {read(t, "standing.bundle"), receipt.Verified,
			[]string{"<strong>Contested: ", "For information only, not to be used: considered",
				"was withdrawn.\nIt was stated on", "was suspended.\nThis applies from", "not before block 12 of 2026-",
				"does not mean that the value is correct", "How much a defect", "recorded after 2026-"},
			[]string{"recorded after this checkpoint", `class="figures"`}},
		"broken": {broken, receipt.Refuted,
			[]string{"This record is not genuine", "What failed: "},
			[]string{"What the record contains", "is genuine", "<svg", `class="figures"`}},
	} {
		t.Run(name, func(t *testing.T) {
			v, e := verified(t, name, c.content)
			if v.Verdict != c.verdict {
				t.Fatalf("verdict %s: %s", v.Verdict, v.Conclusion)
			}
			html := pageOf(t, v, e)
			for _, text := range c.has {
				if !strings.Contains(html, text) {
					t.Errorf("it does not say %q", text)
				}
			}
			for _, text := range c.hasNot {
				if strings.Contains(html, text) {
					t.Errorf("it says %q", text)
				}
			}
		})
	}
}

// Names and reasons are other people's texts, and stay texts.
func TestTextsOfUsersStayTexts(t *testing.T) {
	v, e := verified(t, "it's <img> & co", read(t, "standing.bundle"))
	const name = `<script>alert("x")</script>`
	v.Summary.Meter, v.Summary.Site.Name, v.Summary.Approved.Name = name, name, name
	v.Summary.Standing.Against = []string{name}
	html := pageOf(t, v, e)
	if strings.Contains(html, "<img") || strings.Count(html, "&lt;script&gt;") < 5 {
		t.Error(html)
	}
	if !strings.Contains(html, "verify &#39;it&#39;\\&#39;&#39;s &lt;img&gt; &amp; co&#39; --trust") {
		t.Error("the command does not quote the file's name")
	}
}

func TestTheImportersClockIsNoObjection(t *testing.T) {
	v, e := verified(t, "bundle", read(t, "measurement.bundle"))
	v.Summary.ClockSync = "not synchronised"
	notes := []string{"clock was not synchronised", "reported its clock status"}
	for _, want := range []bool{true, false} {
		for _, note := range notes {
			if strings.Contains(pageOf(t, v, e), note) != want {
				t.Errorf("the page has %q: %t, want %t", note, !want, want)
			}
		}
		v.Summary.Measured = append(v.Summary.Measured, receipt.Value{Name: "begun_clock", Number: 4},
			receipt.Value{Name: "ended_clock", Number: 4})
	}
}

func TestLocalTimeComesFirst(t *testing.T) {
	v := portuguese(t)
	v.column = 0
	for text, want := range map[string]string{
		"2026-03-01T12:00:00.5Z": "2026-03-01 09:00:00.5 UTC-03:00 (12:00:00 UTC)",
		"2026-03-02T01:00:00Z":   "2026-03-01 22:00:00 UTC-03:00 (2026-03-02 01:00:00 UTC)",
	} {
		if got := v.moment(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
