package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/platform/durable"
)

const (
	blockEvery = 5 * time.Second
	retryAfter = time.Second
	// maxAhead is the longest that a sample dated in the future may delay later ones. lacre_correct_time has the same
	// limit.
	maxAhead = 10 * time.Minute
	// timeWithin is how long a working gateway may withhold the time. It first watches the ledger's time advance for a
	// few seconds, after its start and after any delay.
	timeWithin = 20 * time.Second
)

// relay serves one meter. It keeps no session, so either end may restart at any time.
type relay struct {
	network  *network
	receipts string      // a directory
	damaged  atomic.Bool // a line was dropped, so the meter must be greeted again
	stop     context.CancelCauseFunc

	// Only answerQuestions uses these fields.
	lastHead    *head
	noTimeSince time.Time // zero unless the gateway's last answer lacked the time

	mu      sync.Mutex
	out     io.Writer // to the meter
	log     io.Writer
	lastLog string // the subject of the last message, while it still applies
}

// run forwards samples until the meter closes its end.
func (r *relay) run(ctx context.Context, in io.Reader) error {
	ctx, r.stop = context.WithCancelCause(ctx)
	defer r.stop(nil)
	signed := newQueue()
	questions := newQueue()
	go r.read(in, signed, questions)

	for err := r.greet(ctx); err != nil; err = r.greet(ctx) {
		if isMisconfigured(err) {
			return err
		}
		r.logRetry(err)
		if !pause(ctx, retryAfter) {
			return context.Cause(ctx)
		}
	}
	var answering sync.WaitGroup
	answering.Go(func() { r.answerQuestions(ctx, questions) })

	samples := &deliveries{forward: r.forward, done: signed.done, overtaken: make(chan struct{}, maxOvertaken)}
	ticks := time.Tick(blockEvery)
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticks:
			r.logRetry(r.tick(ctx))
		case q, open := <-signed.requests:
			switch {
			case !open:
				answering.Wait()
				samples.running.Wait()
				return context.Cause(ctx)
			case q.sample == nil: // not retried, since the next heartbeat supersedes it
				r.logRetry(r.network.submitHeartbeat(ctx, q))
				signed.done(q)
			default:
				samples.deliver(ctx, q)
			}
		}
	}
}

// pause waits before a retry. It returns false if the relay has stopped.
func pause(ctx context.Context, delay time.Duration) bool {
	select {
	case <-time.After(delay):
		return true
	case <-ctx.Done():
		return false
	}
}

// read queues the meter's lines. It also runs during an outage, so that a serial port's buffer does not overflow.
func (r *relay) read(in io.Reader, signed, questions *queue) {
	defer close(signed.requests)
	defer close(questions.requests)
	suspect := "" // if the same line arrives again, noise did not cause its fault, and the gateway judges it
	scanner := newScanner(in)
	for scanner.Scan() {
		line := strings.TrimSpace(scanner.Text())
		if line == "" || line[0] == '#' {
			continue
		}
		q, err := parseRequest(line)
		if err == nil && line != suspect {
			if err = q.damage(); err != nil {
				suspect = line
			}
		}
		switch {
		case err != nil:
			r.logOnce("dropped", fmt.Sprintf("dropped the line %.40q: %v", line, err))
			r.damaged.Store(true)
		case q.Ask != "":
			questions.add(q)
		default:
			signed.add(q)
		}
	}
	if err := scanner.Err(); err != nil {
		r.stop(fmt.Errorf("read from the meter: %w", err))
	}
}

// greet sends the lines "place" and "block", after which a meter resends its unanswered samples.
func (r *relay) greet(ctx context.Context) error {
	newest, err := r.network.position(ctx)
	if err != nil {
		return err
	}
	block, err := r.blockLine(ctx)
	if err != nil {
		return err
	}
	r.say(fmt.Sprintf("place %d %s\n%s", newest.counter, newest.digest, block))
	return nil
}

// tick sends the newest block, or the whole greeting if a line was dropped.
func (r *relay) tick(ctx context.Context) error {
	if r.damaged.Swap(false) {
		err := r.greet(ctx)
		if err != nil {
			r.damaged.Store(true)
		}
		return err
	}
	block, err := r.blockLine(ctx)
	if err != nil {
		return err
	}
	r.say(block)
	return nil
}

func (r *relay) blockLine(ctx context.Context) (string, error) {
	block, err := r.network.block(ctx)
	if err != nil {
		return "", err
	}
	r.recovered()
	return fmt.Sprintf("block %d %s %d", block.Height, block.Header, block.CertifiedAt.Unix()), nil
}

// answerQuestions tries each question once, because the meter repeats it. Pending samples do not delay the answers.
func (r *relay) answerQuestions(ctx context.Context, questions *queue) {
	for q := range questions.requests {
		answer := r.headLine
		if q.Ask == askPosition {
			answer = r.positionLine
		}
		line, err := answer(ctx)
		r.logRetry(err)
		questions.done(q)
		if line != "" {
			r.say(withChecksum(line))
		}
	}
}

func (r *relay) positionLine(ctx context.Context) (string, error) {
	newest, err := r.network.position(ctx)
	if err != nil {
		return "", err
	}
	if m := newest.record.GetMeasurement(); m != nil {
		return fmt.Sprintf("position sample %x %x", m.GetHeader(), m.GetSignature()), nil
	}
	if h := newest.record.GetHeartbeat(); h != nil {
		return fmt.Sprintf("position heartbeat %x %x", h.GetHeartbeat(), h.GetSignature()), nil
	}
	return "position none", nil
}

// headLine returns the newest block and the time. During an outage it returns the error together with a line for the
// last known block, so that a meter that was reset can still measure.
func (r *relay) headLine(ctx context.Context) (string, error) {
	h, err := r.network.head(ctx)
	if err != nil {
		h = r.lastHead
	}
	if r.isAwaitingTime(err) {
		err = nil // the meter asks again
	}
	if h == nil {
		return "", err
	}
	r.lastHead = h
	line := fmt.Sprintf("head %d %s %d %d", h.block.Height, h.block.Header, h.notBefore.UnixNano(), h.now().UnixNano())
	return line, err
}

// isAwaitingTime records the result of a request for the time. It reports whether the time is missing, but not yet for
// long enough to indicate a fault.
func (r *relay) isAwaitingTime(err error) bool {
	if !errors.Is(err, errNoTime) {
		r.noTimeSince = time.Time{}
		return false
	}
	if r.noTimeSince.IsZero() {
		r.noTimeSince = time.Now()
	}
	return time.Since(r.noTimeSince) < timeWithin
}

// forward submits a sample once, and gives the meter the answer if it is final.
func (r *relay) forward(ctx context.Context, q *request) attempt {
	answer, err := r.network.submit(ctx, q)
	if err != nil {
		r.logRetry(err)
		return failedAttempt(err)
	}
	if refusal := answer.GetRefusal(); refusal != nil {
		if r.handleRefusal(ctx, q, refusal) {
			return attempt{settled: true}
		}
		return attempt{deferred: true, hint: time.Duration(refusal.GetRetryAfterMillis()) * time.Millisecond}
	}
	text := answer.GetReceipt().GetReceipt()
	if len(text) == 0 { // pending
		return attempt{deferred: true}
	}

	// The meter erases the sample when it reads the answer, so the receipt must be on disk first.
	s := q.sample
	file := filepath.Join(r.receipts, fmt.Sprintf("%d.tlog", s.Counter))
	if err := durable.WriteFile(file, text, 0o600); err != nil {
		r.stop(fmt.Errorf("store the receipt of sample %d: %w", s.Counter, err))
		return attempt{}
	}
	r.recovered()
	if q.checked {
		r.say(withChecksum(fmt.Sprintf("certified %d %s", s.Counter, s.Digest)))
	} else {
		r.say(fmt.Sprintf("receipt %d", s.Counter))
	}
	return attempt{settled: true}
}

// handleRefusal reports whether a refusal is final, and if so forwards it to the meter.
func (r *relay) handleRefusal(ctx context.Context, q *request, refusal *ingestv1.Refusal) bool {
	s := q.sample
	why := reasonWord(refusal.GetReason())
	final := refusal.GetPermanent()
	if !final && q.checked && why == string(reason.FutureDated) {
		h, err := r.network.head(ctx)
		final = err == nil && time.Unix(0, s.CapturedAtUnixNano).Sub(h.now()) > maxAhead
	}
	if !final {
		r.logOnce(why,
			fmt.Sprintf("sample %d is not accepted yet: %s: %s (trying again)", s.Counter, why, refusal.GetDetail()))
		return false
	}
	r.logOnce(s.Digest.String(), fmt.Sprintf("sample %d is refused: %s", s.Counter, refusal.GetDetail()))
	if q.checked {
		r.say(withChecksum(fmt.Sprintf("rejected %d %s %s", s.Counter, s.Digest, why)))
	} else {
		r.say(fmt.Sprintf("refused %d %s", s.Counter, why))
	}
	return true
}

// reasonWord replaces a reason that is not one short word. A gateway could otherwise send the meter whole lines.
func reasonWord(text string) string {
	if text == "" || len(text) > 64 || strings.Trim(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") != "" {
		return "UNKNOWN"
	}
	return text
}

// say writes a line to the meter. A closed pipe is not an error, because the meter's last lines may still be queued.
func (r *relay) say(line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, err := io.WriteString(r.out, line+"\n"); err != nil && !errors.Is(err, syscall.EPIPE) {
		r.stop(fmt.Errorf("write to the meter: %w", err))
	}
}

// logRetry logs a step's error, if there is one.
func (r *relay) logRetry(err error) {
	if err != nil {
		r.logOnce(err.Error(), err.Error()+" (trying again)")
	}
}

// logOnce logs a message, unless the last one had the same subject.
func (r *relay) logOnce(subject, message string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if subject != r.lastLog {
		r.lastLog = subject
		_, _ = fmt.Fprintln(r.log, "relay:", message) // a broken log must not stop deliveries
	}
}

// recovered makes logOnce report the next failure, even if it repeats the last one.
func (r *relay) recovered() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastLog = ""
}
