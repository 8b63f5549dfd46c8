package intentions

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
)

// suspension returns a signed statement that suspends a meter.
func (e *examiner) suspension(id string) batch.Batch {
	m := &recordv1.MeterStatus{Header: e.Header(record.SubjectMeter(id)), MeterId: id,
		Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: now()}
	signed, err := record.SignStatement(record.TypeOf(m), wire.MustEncode(m), statetest.Body())
	e.must(err)
	return batch.Batch{signed}
}

// The ledger recognises only the newest statement of a subject as a duplicate.
func TestAFileResumesAfterAnotherStatementOnItsSubject(t *testing.T) {
	withSecondVersion(t, time.Hour, func(e *examiner) {
		ctx := e.TB.Context()
		b := slices.Concat(e.suspension(meterID), e.suspension(bystanderID))
		e.wait(time.Second) // so that the rival differs
		rival := e.suspension(meterID)
		firstIndex := e.Store.Head().Size
		e.budget = 1
		if _, err := e.desk.SubmitAll(ctx, b, false); !errors.Is(err, errInterrupted) {
			e.TB.Fatalf("got %v, want an interruption", err)
		}
		e.wait(time.Second)
		e.breakSeal()

		e.budget = len(b)
		placed, err := e.desk.SubmitAll(ctx, b, false)
		e.must(err)
		if len(placed) != 2 || placed[0].Index < firstIndex || placed[0].Index >= placed[1].Index {
			e.TB.Fatalf("the statements are placed at %+v", placed)
		}

		const already = "is recorded already"
		if _, err := e.desk.Submit(ctx, b[0]); !strings.Contains(fmt.Sprint(err), already) {
			e.TB.Fatalf("the first statement alone gives %v, want a refusal that says %q", err, already)
		}
		_, err = e.desk.Submit(ctx, rival[0])
		if !drafting.Overtaken(err) || strings.Contains(err.Error(), already) {
			e.TB.Fatalf("a statement that was never recorded gives %v, want it overtaken", err)
		}
	})
}
