package receiptcheck

import (
	"os"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/core/trust"
)

// A thief can append a stamp of a forged tree to genuine stamps, whose dates must not count for that tree.
func TestB6_OnlyTheDateOfAStampThatCoversATreeSettlesIt(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	vector := func(name string) []byte {
		content, err := os.ReadFile("../../core/testdata/renewal/" + name)
		check(err)
		return content
	}
	trusted, err := trust.Parse(vector("newest.trust"))
	check(err)
	opened, err := OpenCase(vector("2041.zip"))
	check(err)
	var p laterProofs
	p.File, err = renewal.Parse(opened.Entries[CaseRenewal])
	check(err)
	p.retired, err = renewal.VerifyRetirements(vector("retirements"), trusted)
	check(err)

	last := p.Stamps[len(p.Stamps)-1]
	p.Stamps = []*renewal.Stamp{p.Stamps[0], last}
	retired := p.retired[trusted.RetiredAt(last.Certificate)]
	inTime := retired.Add(-time.Second)
	dates := []time.Time{{}, inTime, retired, retired.Add(time.Second)}
	for _, earlier := range dates {
		for _, covering := range dates {
			p.dates = []renewal.Date{{Time: earlier}, {Time: covering}}
			if _, settled := p.settle(last.Certificate.Checkpoint, trusted); settled != covering.Equal(inTime) {
				t.Errorf("stamps of %v and %v, keys retired on %v: settled is %t", earlier, covering, retired, settled)
			}
		}
	}
}
