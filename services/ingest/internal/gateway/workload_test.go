package gateway

import (
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/state/statetest"
)

func contactNamed(id string) *contact {
	return &contact{Endorser: &timedEndorser{node: statetest.Node{ID: id}}}
}

func TestAFewCheapSamplesRaiseTheBatchLimitOnlyGradually(t *testing.T) {
	w := newWorkload()
	c := contactNamed("a")
	w.learn(c, 2, time.Microsecond, 1)
	if got := w.of(c).batchLimit; got != 2*batchGrowth {
		t.Errorf("the limit is %d, want %d", got, 2*batchGrowth)
	}
}

// An endorser needs as long for one sample as for a sample on each of its workers.
func TestASingleSampleIsNotCostlyForAnEndorserWithManyWorkers(t *testing.T) {
	const workers = 64
	w := newWorkload()
	c := contactNamed("a")
	w.noteAnswer(c, answeredCall{samples: workers, workers: workers, computing: time.Second})
	if excess := w.noteAnswer(c, answeredCall{samples: 1, workers: workers, computing: time.Second}); excess != 0 {
		t.Errorf("the excess is %s, want none", excess)
	}
}
