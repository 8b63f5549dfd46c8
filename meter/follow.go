package meter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/trust"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

// askTimeEvery is the number of requests for the newest block between two requests for the time.
const askTimeEvery = 12

// await waits for the done channel. It returns false if ctx ends first.
func await(ctx context.Context, done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// follow first learns the meter's position on the ledger, then polls for new blocks. It passes the ledger's running
// digest of administrative records to the callback. If the trust bundle may be outdated, it sets the callback's flag
// (old) instead.
func (s *sender) follow(
	ctx context.Context, cancel context.CancelCauseFunc, client ingestv1.IngestServiceClient, endpoint string,
	positionKnown chan<- struct{}, changed func(admin digest.Digest, old bool),
) {
	begun := time.Now()
	idle := newIdler(s, client)
	rested := false
	defer idle.running.Wait()
	for attempt := 0; ctx.Err() == nil; attempt++ {
		request := &ingestv1.GetHeadRequest{Backlog: new(uint64(s.meter.box.Usage().Pending))}
		// While the ledger's time is unknown, also ask for the position once a minute.
		if _, _, known := s.meter.time.now(); positionKnown != nil || !known && (rested || attempt%askTimeEvery == 0) {
			request.MeterId = s.meter.config.MeterID
		}
		asked := s.meter.time.uptime()
		call, done := context.WithTimeout(ctx, s.timing.answer)
		head, err := client.GetHead(call, request)
		done()
		if err != nil && call.Err() != nil && !s.link.busy(s.timing.answer) {
			cancel(errSilent)
			return
		}
		if err == nil {
			if err := s.meter.verifier.checkNetwork(head); err != nil {
				cancel(err)
				return
			}
			s.meter.verifier.compare(head.GetProof(), changed)
			s.meter.followRecovery()
			s.learn(head, endpoint)
			if _, err := s.meter.verifier.header(head.GetProof()); errors.Is(err, trust.ErrReplaced) {
				cancel(unverifiedError{err}) // another gateway may have a newer block
				return
			}
			s.learnTime(head, asked)
		} else if positionKnown != nil && ctx.Err() == nil {
			s.meter.obstructed(endpoint, err)
		}
		// A gateway that always refuses this call may still accept samples.
		told := err != nil && time.Since(begun) > s.timing.answer
		if positionKnown != nil && (told || err == nil && s.askPlace(ctx, client, head, endpoint)) {
			s.meter.started()
			s.reached()
			close(positionKnown)
			positionKnown = nil
		}
		pause := s.timing.head
		if positionKnown != nil { // samples are waiting for the position
			pause = min(pause, s.timing.retry.delay(attempt))
		}
		rested = sleep.For(ctx, pause) == nil && positionKnown == nil && idle.rest(ctx, head.GetProof())
	}
}

// compare passes the head's administrative digest to the callback, or reports to that callback that the trust bundle
// may be outdated.
func (v *verifier) compare(proof []byte, changed func(admin digest.Digest, old bool)) {
	header, err := v.header(proof)
	if err != nil {
		if v.outgrown(proof) {
			changed(digest.Zero, true)
		}
		return
	}
	if admin, err := digest.FromBytes(header.GetAdmin()); err == nil {
		changed(admin, false)
	}
}

func (s *sender) learn(head *ingestv1.GetHeadResponse, endpoint string) {
	block, err := s.meter.verifier.head(head.GetProof())
	if errors.Is(err, errUnsaved) {
		s.meter.alarm(Alarm{Kind: AlarmStorage, Err: err})
		return
	}
	if err == nil {
		_, err = s.meter.known.insert(block)
	}
	if err != nil {
		s.meter.unverified(Alarm{Kind: AlarmBadHead, Endpoint: endpoint, Err: errors.Join(err, s.meter.network.failure())})
		return
	}
	if err := s.meter.known.keep(s.timing.keepHeads); err != nil {
		s.meter.alarm(Alarm{Kind: AlarmStorage, Err: err})
	}
}

// learnTime records the ledger's time and the network's limit on how far a capture time may be ahead, if the gateway
// proves them.
func (s *sender) learnTime(head *ingestv1.GetHeadResponse, asked time.Duration) {
	m, place := s.meter, head.GetPlace()
	if bound, ok := m.verifier.bound(head.GetProof(), place.GetConfig()); ok {
		m.time.limit(bound)
	}
	if certified, ok := m.verifier.time(place.GetCheckpoint()); ok {
		m.time.hear(certified, asked)
	}
}

// askPlace asks for the meter's position on the ledger, and makes the outbox continue after it. It returns false if
// the gateway cannot answer yet or its answer does not verify.
func (s *sender) askPlace(
	ctx context.Context, client ingestv1.IngestServiceClient, head *ingestv1.GetHeadResponse, endpoint string,
) bool {
	m := s.meter
	if head.GetPlace() == nil { // the caller may not read this meter's position; the ledger will check each sample
		m.recording.Lock()
		defer m.recording.Unlock()
		m.asked = true
		return true
	}
	if !head.GetPlace().GetTold() {
		m.obstructed(endpoint, errUntold)
		return false
	}
	newest, err := m.verifier.place(m.config.MeterID, head.GetPlace().GetProofs())
	if err != nil {
		m.unverified(Alarm{Kind: AlarmBadReceipt, Endpoint: endpoint, Err: errors.Join(err, m.network.failure())})
		return false
	}
	if _, err := m.verifier.header(head.GetProof()); err == nil {
		m.obstacle.clear()
	}
	var unanswered error
	err = m.resumeChain(newest, endpoint, func(counter uint64) (there digest.Digest, err error) {
		there, err = s.askCounter(ctx, client, counter)
		unanswered = err
		return there, err
	})
	if err != nil && unanswered == nil {
		m.alarm(Alarm{Kind: AlarmStorage, Err: err})
	}
	return err == nil
}

// askCounter returns the digest of the ledger's sample with the given counter, or zero if there is none.
func (s *sender) askCounter(
	ctx context.Context, client ingestv1.IngestServiceClient, counter uint64,
) (digest.Digest, error) {
	call, done := context.WithTimeout(ctx, s.timing.answer)
	defer done()
	id := s.meter.config.MeterID
	answer, err := client.GetHead(call, &ingestv1.GetHeadRequest{MeterId: id, Counter: counter})
	if err != nil {
		return digest.Zero, err
	}
	if !answer.GetPlace().GetTold() {
		return digest.Zero, fmt.Errorf("%w: it does not report the ledger's record for counter %d", errProtocol, counter)
	}
	there, err := s.meter.verifier.place(id, answer.GetPlace().GetProofs())
	if err == nil && there.Counter != 0 && there.Counter != counter {
		err = fmt.Errorf("%w: it proves counter %d, asked for %d", errProtocol, there.Counter, counter)
	}
	return there.Digest, err
}
