package metering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/meter/simulate"
	"github.com/lacre-metrology/lacre/operate/fit"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// SentSample is one sample's outcome.
type SentSample struct {
	Counter uint64           `json:"counter"`
	Sample  string           `json:"sample"`
	Source  string           `json:"source,omitempty"` // the file it came from
	Truth   *float64         `json:"truth,omitempty"`  // true first value, if it was simulated
	Values  []approval.Value `json:"values,omitempty"` // absent after a refusal
	Code    string           `json:"code,omitempty"`   // result code; empty if there is no receipt
	Late    bool             `json:"late,omitempty"`   // it was recorded too late to have legal effect
	Cause   string           `json:"cause,omitempty"`  // why a built-in module refused, or why a module failed
	Receipt string           `json:"receipt,omitempty"`
	Refused string           `json:"refused,omitempty"` // why the gateway refused it permanently
	unit    string           // unit of Truth
	digits  int              // decimal places of Truth
	ticket  meter.Ticket     // returned when the sample was signed
	resumed bool             // an earlier run signed it
	failed  *failedInput     // nil unless the code is EXECUTION_FAILED
}

// repeatAlarmsEvery is the minimum interval between printed alarms of the same kind.
const repeatAlarmsEvery = time.Minute

// SendBeside records n samples in order, each with any evidence attached, then waits for the results and prints them.
func SendBeside(ctx context.Context, a *base.App, m *MeterFlags, beside *Attached, id string, timeout time.Duration,
	n int, next func(*meter.Registration, int) (SentSample, [][]int16, error)) (err error) {
	m.delivery = delivery{planned: n}
	if _, err := m.registration(ctx, id); err != nil { // a silent gateway must not use up the timeout here
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	bar := progress.New(a.Err, "answered")
	defer bar.Stop()
	var mu sync.Mutex
	answered, early := 0, false // early: a sample is held back because it is dated in the future
	said := make(map[meter.AlarmKind]time.Time)
	step := func() {
		mu.Lock()
		defer mu.Unlock()
		answered++
		bar.Set(min(answered, n), n)
	}
	hooks := meter.Config{
		OnReceipt: func(meter.Receipt) { step() },
		OnAlarm: func(alarm meter.Alarm) {
			switch alarm.Kind {
			case meter.AlarmRefused:
				step()
			case meter.AlarmState, meter.AlarmGateway:
				a.Say("%v", alarm.Err)
			case meter.AlarmClock:
				if alarm.Counter > 0 { // otherwise the command exits with this error
					a.Say("sample %d: %v", alarm.Counter, alarm.Err)
					mu.Lock()
					early = true
					mu.Unlock()
				}
			case meter.AlarmDamaged:
				sayDamage(a)(alarm)
			case meter.AlarmOutboxFull: // the command waits for room, or exits with this error
			default: // the meter raises these at every attempt
				mu.Lock()
				due := time.Since(said[alarm.Kind]) > repeatAlarmsEvery
				if due {
					said[alarm.Kind] = time.Now()
				}
				mu.Unlock()
				if due {
					a.Say("alarm %s: %v", strings.TrimSpace(string(alarm.Kind)+" "+alarm.Endpoint), alarm.Err)
				}
			}
		},
	}
	if err := beside.configure(&hooks); err != nil {
		return err
	}
	opened, s, err := m.Open(ctx, id, hooks)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	if err := m.recordings.intend(opened.Stats().NextCounter); err != nil {
		return err
	}
	signed, err := m.record(ctx, opened, s, beside, timeout, n, next)
	defer func() { err = errors.Join(err, m.recordings.confirm(newCounters(signed))) }()
	if err != nil {
		return deliverAfter(ctx, opened, err)
	}
	sent, refused, err := answers(ctx, opened, s, signed)
	m.delivery.answered = sent
	if err == nil {
		err = opened.Flush(ctx) // samples left by earlier runs
	}
	mu.Lock()
	waits := early
	mu.Unlock()
	switch {
	case err == nil:
		err = delivered(ctx, a, opened)
	case waits && errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("%s a time in the future", plural.Phrase(opened.Stats().Pending,
			"sample waits in the outbox, because it carries", "samples wait in the outbox, because they carry"))
		err = remedy.With(err,
			`set this machine's clock; then "lacre meter outbox `+id+` --set-aside" takes these samples out`)
	default:
		err = m.unanswered(opened, timeout, err)
	}
	bar.Stop()
	m.explainFailures(context.WithoutCancel(ctx), sent) // the timeout may have passed
	if len(sent) > 0 || err == nil {                    // even if other samples have no answer
		err = errors.Join(err, m.printSent(a, id, sent, n, err))
	}
	if err == nil && refused > 0 {
		err = fmt.Errorf("%d of %s refused; \"lacre meter outbox %s\" shows why",
			refused, plural.Phrase(len(sent), "sample was", "samples were"), id)
	}
	return err
}

// newCounters returns the counters of the samples that this run signed.
func newCounters(samples []SentSample) (counters []uint64) {
	for _, one := range samples {
		if !one.resumed {
			counters = append(counters, one.Counter)
		}
	}
	return counters
}

// record puts n samples into the outbox, at the pace of the meter's instrument. It does not sign a sample for which
// next returns a ticket. Even with an error, it returns the samples so far.
func (m *MeterFlags) record(ctx context.Context, opened *meter.Meter, s *meter.Registration, beside *Attached,
	timeout time.Duration, n int, next func(*meter.Registration, int) (SentSample, [][]int16, error)) ([]SentSample,
	error) {
	sent := make([]SentSample, 0, n)
	pace := simulate.NewPace(s)
	if m.consecutive {
		pace.Join()
	}
	signed, err := m.journalOf(s)
	if err != nil {
		return sent, err
	}
	var release func() // nil unless heartbeats are held
	defer func() {
		if release != nil {
			release()
		}
	}()
	if err := m.numbers.save(); err != nil {
		return sent, err
	}
	if err := m.answers.save(); err != nil {
		return nil, err
	}
	for i := range n {
		one, channels, err := next(s, i)
		if err != nil {
			return sent, err
		}
		if one.ticket.Counter != 0 {
			one.resumed = true
			one.Counter = one.ticket.Counter
			m.delivery.signed++
			sent = append(sent, one)
			continue
		}
		pieces, err := beside.seal(opened)
		if err != nil {
			return sent, err
		}
		if i == 0 {
			if err := opened.AwaitBlock(ctx); err != nil {
				return sent, m.unanswered(opened, timeout, err)
			}
		}
		if release == nil {
			release = opened.HoldHeartbeats()
		}
		at, length := pace.Next(len(channels[0]))
		if deadline, _ := ctx.Deadline(); length > 0 && deadline.Before(at.Add(length*time.Duration(n-i))) {
			return sent, base.Usage("%d recordings of %s take longer than --timeout %s: this meter records them back to back, "+
				"in real time", n, notation.Duration(length), notation.Duration(timeout))
		}
		if err := pace.Wait(ctx); err != nil {
			return sent, m.unanswered(opened, timeout, err)
		}
		ticket, err := recordWithRoom(ctx, opened, meter.Capture{Channels: channels, Evidence: pieces, CapturedAt: at})
		if signed != nil && i > 0 && errors.Is(err, context.DeadlineExceeded) {
			return sent, remedy.With(fmt.Errorf("only %d of %d samples were signed within %s", i, n, timeout),
				"run the command again, which continues with the rest; --timeout sets how long it may take")
		}
		if err != nil {
			return sent, m.unanswered(opened, timeout, err)
		}
		m.delivery.signed++
		if length == 0 { // otherwise the next recording has already begun
			release()
			release = nil
		}
		one.Counter = ticket.Counter
		one.ticket = ticket
		sent = append(sent, one)
		if err := signed.recorded(channels, ticket.Counter, at); err != nil {
			return sent, err
		}
	}
	return sent, nil
}

// answers waits for the result of each sample, and stores it in sent. It returns the results received and the number of
// refusals among them. The error explains a missing result.
func answers(ctx context.Context, opened *meter.Meter, s *meter.Registration, sent []SentSample) (came []SentSample,
	refused int, err error) {
	for i := range sent {
		one := &sent[i]
		if missing := one.wait(ctx, opened, s); missing != nil {
			err = cmp.Or(err, missing)
			continue
		}
		if one.Refused != "" {
			refused++
		}
		came = append(came, *one)
	}
	return came, refused, err
}

// wait waits for the sample's result and stores it in s.
func (s *SentSample) wait(ctx context.Context, m *meter.Meter, registered *meter.Registration) error {
	s.Sample = s.ticket.Sample.String()
	got, err := m.Wait(ctx, s.ticket)
	if refusal, ok := errors.AsType[*meter.RefusedError](err); ok {
		s.Refused = string(refusal.Refused.Reason) + ": " + refusal.Refused.Detail
		return nil
	}
	if err != nil {
		return err
	}
	r, err := receipt.Parse(got.Text)
	if err != nil {
		return err
	}
	s.Counter = r.Sample.Counter // the meter may have signed the capture again, under another counter
	s.Sample = r.Sample.Digest.String()
	schema := registered.Schema // the module's schema at the time of the meter's registration
	if schema == nil || registered.Module != r.Claim.Algorithm {
		schema, _ = statement.BuiltIn(r.Claim.Algorithm)
	}
	code := schema.Judge(r.Result).Code
	s.Receipt = got.Path
	s.Code = schema.CodeName(code)
	s.Late = r.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE
	var parameters []int64 // unknown if the meter's module has changed
	if registered.Module == r.Claim.Algorithm {
		parameters = registered.Parameters
	}
	s.Cause = fit.Cause(r.Claim.Algorithm, s.Code, fit.Shape{Channels: int(r.Sample.Channels),
		Samples: int(r.Sample.SamplesPerChannel), RateMillihertz: r.Sample.SampleRateMillihertz}, parameters)
	if r.Result.Code == abi.CodeExecutionFailed && schema != nil {
		s.failed = &failedInput{module: r.Claim.Algorithm, shape: diagnose.Shape{Parameters: len(schema.Parameters),
			Channels: int(r.Sample.Channels), Samples: int(r.Sample.SamplesPerChannel)}}
	}
	if code != abi.CodeValid || schema == nil {
		return nil
	}
	s.Values = schema.Measured(r.Result)
	return nil
}

// schemaless is the nil schema, which names the generic result codes.
var schemaless *approval.Schema

// outcome returns the sample's first value, or its refusal.
func (s *SentSample) outcome() string {
	switch {
	case s.Refused != "":
		return "refused by the gateway: " + s.Refused
	case s.Late:
		return "recorded too late to have legal effect"
	case len(s.Values) > 0:
		text := "measured " + s.Values[0].Quantity()
		if u, ok := approval.Uncertainty(s.Values, s.Values[0]); ok {
			text += ", U " + u.Text + " (k=2)"
		}
		return text
	case s.Code == schemaless.CodeName(abi.CodeValid):
		return `measured; "lacre meter measurements" shows the values with their names`
	}
	return s.Code
}

// origin returns the sample's true value and its file, as far as they are known, each after a comma.
func (s *SentSample) origin() string {
	text := ""
	if s.Truth != nil {
		text += fmt.Sprintf(", truth %.*f %s", s.digits, *s.Truth, s.unit)
	}
	if s.Source != "" {
		text += ", " + s.Source
	}
	return text
}

func sentText(sent []SentSample) string {
	var b strings.Builder
	for _, s := range sent {
		fmt.Fprintf(&b, "%6d  %s%s", s.Counter, s.outcome(), s.origin())
		if s.Cause != "" {
			escape.Fprintf(&b, "\n        %s", s.Cause)
		}
		if s.Receipt != "" {
			escape.Fprintf(&b, "\n        receipt %s", s.Receipt)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// unanswered returns an error that explains, as far as the meter knows, why samples have no result.
func (m *MeterFlags) unanswered(opened *meter.Meter, waited time.Duration, err error) error {
	if !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	stats := opened.Stats()
	// the gateway responds, but the meter cannot verify the receipt
	if strings.Contains(stats.LastError, "lacre trust update") {
		waiting := plural.Phrase(stats.Pending, "sample waits in the outbox until its receipt is verified",
			"samples wait in the outbox until their receipts are verified")
		return fmt.Errorf(`%s; the next "lacre meter send" asks again; the last error was: %s`,
			waiting, stats.LastError)
	}
	waiting := plural.Phrase(stats.Pending, `sample waits in the outbox, and the next "lacre meter send" sends it`,
		`samples wait in the outbox, and the next "lacre meter send" sends them`)
	var gateway *meter.GatewayError
	if errors.As(err, &gateway) { // use a custom remedy: the one in the reason table is for other callers
		text, advice := gateway.Explain()
		if stats.Pending > 0 {
			text += "; " + waiting
		}
		return remedy.With(errors.New(text), cmp.Or(advice, "look at the gateway's log"))
	}
	address, _, _ := m.Endpoint(recordv1.Role_ROLE_GATEWAY) // cannot fail: the meter was opened with a gateway
	err = fmt.Errorf("the gateway at %s did not answer all samples within %s: %s", address, waited, waiting)
	return remedy.With(err,
		"check that the gateway runs and that this machine reaches its address; --timeout sets how long to wait")
}
