package gateway

import (
	"context"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

func TestASampleIsDeferredOnlyIfItIsAheadOfBothClocks(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		// The first three are relative to the gateway's clock.
		newestBlock, cosigned, captured time.Duration
		stalled, deferred               bool
	}{
		"an hour ahead":                    {captured: time.Hour, deferred: true},
		"a little beyond the bound":        {captured: time.Minute},
		"on time after an idle day":        {newestBlock: -day},
		"ahead after an idle day":          {newestBlock: -day, captured: time.Hour, deferred: true},
		"the gateway's clock is behind":    {newestBlock: day, cosigned: day, captured: day},
		"it is behind after an idle day":   {cosigned: day, captured: day},
		"it is behind, the meter's ahead":  {newestBlock: day, cosigned: day, captured: 2 * day, deferred: true},
		"it is behind, the ledger stalled": {cosigned: time.Hour, stalled: true, captured: day},
		"the gateway's clock is ahead":     {newestBlock: -day, cosigned: -day, captured: -day},
		"it is further ahead than a meter": {newestBlock: -day, cosigned: -day, captured: -time.Hour},
		"it is less far ahead":             {newestBlock: -day, cosigned: -day, captured: time.Hour, deferred: true},
	} {
		simulate(t, 2, 1, cheap, func(t *testing.T, s *simulation) {
			<-time.After(time.Until(time.Unix(0, s.snapshot.Head().BlockTimeUnixNano).Add(-c.newestBlock)))
			began := time.Now()
			for range 3 {
				seen := observation{certified: time.Now().Add(c.cosigned), at: time.Now()}
				if c.stalled {
					seen.certified = began.Add(c.cosigned)
				}
				s.gateway.liveness.live(seen)
				<-time.After(watchEvery)
			}

			s.redate(t, time.Now().Add(c.captured))
			err := (<-s.submit("bad", s.capture(0))).Err
			if !c.deferred {
				if err != nil {
					t.Errorf("%s: the sample did not reach the ledger: %v", name, err)
				}
				return
			}
			_, computed := s.computed()
			if reason.Of(err) != reason.FutureDated || rpcerror.IsPermanent(err) ||
				rpcerror.Delay(err) != maxFutureDelay || computed != 0 {
				t.Errorf("%s: %d results, and %v with a delay of %s", name, computed, err, rpcerror.Delay(err))
			}
			s.checkBlame(t, "bad")
		})
	}
}

func TestADeferredSampleIsComputedOnceWhenItsTimeHasCome(t *testing.T) {
	simulate(t, 2, 1, cheap, func(t *testing.T, s *simulation) {
		<-time.After(time.Until(time.Unix(0, s.snapshot.Head().BlockTimeUnixNano)))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
		defer cancel()
		observe := func() { s.gateway.liveness.live(observation{certified: time.Now(), at: time.Now()}) }
		observe()
		go func() {
			for sleep.For(ctx, watchEvery) == nil {
				observe()
			}
		}()

		captured := time.Now().Add(time.Hour + futureMargin/2) // twelve full delays would end within the margin
		s.redate(t, captured)
		receipt := s.send(ctx, "bad", s.capture(0))
		if _, computed := s.computed(); !receipt || computed != 2 || time.Since(captured).Abs() > 10*time.Second {
			t.Errorf("receipt %v with %d results, %s after the capture time", receipt, computed, time.Since(captured))
		}
	})
}

// redate changes the capture time of the simulation's samples.
func (s *simulation) redate(t *testing.T, captured time.Time) {
	t.Helper()
	parsed, err := sample.Parse(s.request.GetHeader())
	if err != nil {
		t.Fatal(err)
	}
	parsed.CapturedAtUnixNano = captured.UnixNano()
	if s.request.Header, err = parsed.Encode(); err != nil {
		t.Fatal(err)
	}
	if parsed, err = sample.Parse(s.request.GetHeader()); err != nil {
		t.Fatal(err)
	}
	s.expect(t, parsed.Digest)
}
