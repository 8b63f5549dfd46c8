package receiptcheck

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/core/trust"
)

func succeed[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func renewalVector(name string) []byte {
	return succeed(os.ReadFile("../../core/testdata/renewal/" + name))
}

func TestTheReportExplainsAMissingOrLaterDate(t *testing.T) {
	opened := succeed(OpenCase(renewalVector("2046.zip")))
	stamps := succeed(renewal.Parse(opened.Entries[CaseRenewal])).Stamps
	for distrusted, want := range map[int]string{
		-1:          "no authority was chosen to trust (--authorities) []",
		0:           "before 9000-01-01T00:00:00Z []",
		1:           "[the first time stamp is not valid: distrusted; the date is that of a later one]",
		len(stamps): "the first time stamp is not valid: distrusted []",
	} {
		o := Options{Trust: succeed(trust.Parse(renewalVector("newest.trust")))}
		if distrusted >= 0 {
			o.Authorities = func(data, _ []byte) (authority string, date, end time.Time, err error) {
				matches := func(s *renewal.Stamp) bool { return bytes.Equal(s.Statement, data) }
				if slices.ContainsFunc(stamps[:distrusted], matches) {
					err = errors.New("distrusted")
				}
				return "authority", time.Unix(1, 0), time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC), err
			}
		}
		v := succeed(Verify(opened.File(), o))
		if got := fmt.Sprint(v.Step(StepTimeStamp).Detail, " ", v.Ignored); !strings.HasSuffix(got, want) {
			t.Errorf("%d stamps are distrusted: got %q, want %q", distrusted, got, want)
		}
	}
}

// A thief can append a stamp of a forged tree to genuine stamps, whose dates must not count for that tree.
func TestB6_OnlyTheDateOfAStampThatCoversATreeSettlesIt(t *testing.T) {
	trusted := succeed(trust.Parse(renewalVector("newest.trust")))
	p := laterProofs{
		file:    succeed(renewal.Parse(succeed(OpenCase(renewalVector("2041.zip"))).Entries[CaseRenewal])),
		retired: succeed(renewal.VerifyRetirements(renewalVector("retirements"), trusted)),
	}
	last := p.file.Stamps[len(p.file.Stamps)-1]
	p.file.Stamps = []*renewal.Stamp{p.file.Stamps[0], last}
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
