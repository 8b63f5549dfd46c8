package follower

import (
	"context"
	"crypto"
	"log/slog"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

const (
	maxReports = 64
	// lastReports limits the time that a stopping node spends on pending reports.
	lastReports = 3 * time.Second
)

// Reporter records security events on the ledger in the background, so that the caller does not wait for the ledger
// and no event is lost while there is briefly no leader. Create it with NewReporter and start it with Run.
//
// The ledger identifies an event by the bytes of its report and records it once. A report must therefore contain
// nothing that differs when the same event is observed again.
type Reporter struct {
	ledger *Follower
	signer crypto.Signer
	log    *slog.Logger
	queue  chan *recordv1.EventReport
}

// NewReporter returns a Reporter that signs with the node's registered key.
func NewReporter(ledger *Follower, signer crypto.Signer, log *slog.Logger) *Reporter {
	return &Reporter{ledger: ledger, signer: signer, log: log, queue: make(chan *recordv1.EventReport, maxReports)}
}

// Report queues an event. It returns OVERLOADED if the queue is full.
func (r *Reporter) Report(report *recordv1.EventReport) error {
	select {
	case r.queue <- report:
		return nil
	default:
		return rpcerror.With(reason.New(reason.Overloaded, "queue full: %d security events are not recorded yet",
			maxReports), rpcerror.RetryAfter(retryAfter))
	}
}

// Run records queued events until ctx ends, and then makes one brief attempt to record the remaining ones. It logs
// the content of every event that it fails to record.
func (r *Reporter) Run(ctx context.Context) error {
	var undecided []*recordv1.EventReport
	for ctx.Err() == nil {
		select {
		case report := <-r.queue:
			if !r.deliver(ctx, report) {
				undecided = append(undecided, report)
			}
		case <-ctx.Done():
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastReports)
	defer cancel()
	for len(r.queue) > 0 {
		undecided = append(undecided, <-r.queue)
	}
	for _, report := range undecided {
		if err := r.submit(last, report); err != nil && reason.Of(err) != reason.AlreadyReported {
			r.lost(last, report, err)
		}
	}
	return ctx.Err()
}

// deliver retries until the ledger accepts or permanently refuses the report. It returns false if ctx ends first.
func (r *Reporter) deliver(ctx context.Context, report *recordv1.EventReport) bool {
	for {
		err := r.submit(ctx, report)
		switch {
		case err == nil || reason.Of(err) == reason.AlreadyReported:
			return true
		case ctx.Err() != nil:
			return false
		case rpcerror.IsPermanent(err):
			r.lost(ctx, report, err)
			return true
		}
		r.log.WarnContext(ctx, "a security event is not recorded yet", "kind", report.GetKind(), "subject",
			report.GetSubject(), "error", err)
		if sleep.For(ctx, max(retryAfter, rpcerror.Delay(err))) != nil {
			return false
		}
	}
}

func (r *Reporter) lost(ctx context.Context, report *recordv1.EventReport, err error) {
	r.log.ErrorContext(ctx, "a security event could not be recorded", "kind", report.GetKind(), "subject",
		report.GetSubject(),
		"counter", report.GetCounter(), "detail", report.GetDetail(), "error", err)
}

// submit calls Record for a queued report.
func (r *Reporter) submit(ctx context.Context, report *recordv1.EventReport) error {
	_, err := r.Record(ctx, report)
	return err
}

// Record signs and submits an event. It returns the event's index in the log once a replica reports it as
// certified. If the event is already on the ledger, the error is ALREADY_REPORTED.
func (r *Reporter) Record(ctx context.Context, report *recordv1.EventReport) (index uint64, err error) {
	kind, err := sample.KindOf(r.signer.Public())
	if err != nil {
		return 0, err
	}
	leaf, err := record.SignEvent(r.signer, kind, report)
	if err != nil {
		return 0, err
	}
	response, err := r.ledger.Submit(ctx, &ledgerv1.SubmitRequest{Records: [][]byte{leaf}})
	if err != nil {
		return 0, err
	}
	o := response.GetOutcomes()[0]
	if !o.GetAccepted() {
		return o.GetIndex(), &reason.Error{Reason: reason.Reason(o.GetReason()), Detail: o.GetDetail()}
	}
	return o.GetIndex(), nil
}
