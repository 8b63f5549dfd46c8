package attack

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

var tamperedSample = Scenario{
	Name: "tampered-sample", Attacker: "an attacker between sensor and gateway flips a bit of the signal",
	Answer: string(reason.DigestMismatch), Record: "none: nothing was accepted",
	run: withMeter("tampered", func(ctx context.Context, _ *stage, m *sensor) (string, error) {
		request, _, err := m.capture(ctx, m.key)
		if err != nil {
			return "", err
		}
		request.RawVector[len(request.GetRawVector())/2] ^= 1
		return m.attempt(ctx, request, reason.DigestMismatch)
	}),
}

var forgedSample = Scenario{
	Name:     "forged-sample",
	Attacker: "an attacker with access to the meter's connection, but not to the key in its sealed unit, signs a sample",
	Answer:   string(reason.BadSignature), Record: "none: nothing was accepted",
	run: withMeter("forged", func(ctx context.Context, s *stage, m *sensor) (string, error) {
		other, err := s.unregistered("forger")
		if err != nil {
			return "", err
		}
		request, _, err := m.capture(ctx, other.key)
		if err != nil {
			return "", err
		}
		return m.attempt(ctx, request, reason.BadSignature)
	}),
}

var alteredHeader = Scenario{
	Name: "altered-header", Attacker: "a gateway moves the capture time of a sample that a meter signed",
	Answer: string(reason.BadSignature), Record: "none: nothing was accepted",
	run: withMeter("altered", func(ctx context.Context, _ *stage, m *sensor) (string, error) {
		request, signed, err := m.capture(ctx, m.key)
		if err != nil {
			return "", err
		}
		moved := signed.Header
		moved.CapturedAtUnixNano++
		if request.Header, err = moved.Encode(); err != nil {
			return "", err
		}
		return m.attempt(ctx, request, reason.BadSignature)
	}),
}

var replayedSample = Scenario{
	Name: "replayed-sample", Attacker: "a gateway submits a certified measurement again",
	Answer: string(reason.Duplicate), Record: "the measurement, once",
	run: withMeter("replayed", func(ctx context.Context, s *stage, m *sensor) (string, error) {
		bundle, measurement, err := s.bundle(ctx, m.id, 1)
		if err != nil {
			return "", err
		}
		outcomes, err := s.submit(ctx, &ledgerv1.SubmitRequest{
			Records:    [][]byte{bundle.GetEndorsementSet().GetRecord(), measurement},
			RawVectors: [][]byte{bundle.GetRawVector()},
		})
		if err != nil {
			return "", err
		}
		return wantRefusal(outcomes[1], reason.Duplicate)
	}),
}

var backDated = Scenario{
	Name: "back-dated", Attacker: "a meter's owner sets its clock back before the block that the sample names",
	Answer: string(reason.BackDated), Record: "none: nothing was accepted",
	run: dated("back", -30*time.Minute, reason.BackDated),
}

var futureDated = Scenario{
	Name: "future-dated", Attacker: "a meter's owner sets its clock ahead",
	Answer: string(reason.FutureDated), Record: "none: nothing was accepted",
	run: dated("future", time.Hour, reason.FutureDated),
}

// dated returns an attempt with a sample whose capture time is shifted.
func dated(meter string, by time.Duration, want reason.Reason) attempt {
	return withMeter(meter, func(ctx context.Context, _ *stage, m *sensor) (string, error) {
		request, _, err := m.capture(ctx, m.key, func(h *sample.Header) { h.CapturedAtUnixNano += int64(by) })
		if err != nil {
			return "", err
		}
		return m.attempt(ctx, request, want)
	})
}

var unknownMeter = Scenario{
	Name: "unknown-meter", Attacker: "a meter that no notified body registered sends through another meter's connection",
	Answer: string(reason.UnknownMeter), Record: "none: nothing was accepted",
	run: withMeter("relay", func(ctx context.Context, s *stage, m *sensor) (string, error) {
		stranger, err := s.unregistered("stranger")
		if err != nil {
			return "", err
		}
		request, _, err := stranger.capture(ctx, stranger.key)
		if err != nil {
			return "", err
		}
		return m.attempt(ctx, request, reason.UnknownMeter)
	}),
}

var equivocation = Scenario{
	Name:     "equivocation",
	Attacker: "a meter's owner extracts its key and signs a second sample under a counter already used",
	Answer:   string(reason.Equivocation), Record: "SecurityEvent METER_EQUIVOCATION with both signed headers",
	run: withMeter("two-faced", func(ctx context.Context, s *stage, m *sensor) (string, error) {
		request, _, err := m.capture(ctx, m.key,
			func(h *sample.Header) {
				h.Counter = 1
				h.Previous = digest.Zero
				h.StatusFlags = 1
			})
		if err != nil {
			return "", err
		}
		seen, err := m.attempt(ctx, request, reason.Equivocation)
		if err != nil {
			return "", err
		}
		event, err := s.await(ctx, "the equivocation", func(r *recordv1.EventReport) bool {
			return r.GetKind() == recordv1.EventKind_EVENT_KIND_METER_EQUIVOCATION &&
				r.GetSubject() == record.SubjectMeter(m.id)
		})
		if err != nil {
			return "", err
		}
		for _, header := range [][]byte{m.first.GetHeader(), request.GetHeader()} {
			holds := func(piece []byte) bool { return bytes.Contains(piece, header) }
			if !slices.ContainsFunc(event.GetEvidence(), holds) {
				return "", succeeded("the event does not hold both headers")
			}
		}
		return seen + "; recorded by " + event.GetReporter(), nil
	}),
}
