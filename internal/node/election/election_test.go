package election

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
)

func TestRetryGivesUp(t *testing.T) {
	for why, want := range map[reason.Reason]time.Duration{
		reason.NotLeader: bound, reason.NotCertified: bound, reason.Overloaded: 0, reason.Malformed: 0,
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, err := Retry(t.Context(), func() (int, error) { return 0, reason.New(why, "refused") })
			if waited := time.Since(began); reason.Of(err) != why || waited != want {
				t.Errorf("%v after %v of simulated time, want %s after %v", err, waited, why, want)
			}
		})
	}
}
