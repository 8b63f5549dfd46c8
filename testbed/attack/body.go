package attack

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

var hostileBody = Scenario{
	Name: "hostile-body",
	Attacker: "a second notified body changes the parameters and the key of another body's meter, lifts its suspension, " +
		"withdraws its module, and publishes a table dated 2200",
	Answer: string(reason.NotAuthorised) + " to each decision, " + string(reason.InvalidStatement) + " to the date",
	Record: "the second body's doubt, which any body may record", after: true,
	run: func(ctx context.Context, shared *stage) (seen string, err error) {
		rival, err := statement.GenerateKey(shared.network.KeyPath("rival"), statement.Ed25519)
		if err != nil {
			return "", err
		}
		key, err := statement.VerifierKey(rival.Public())
		if err != nil {
			return "", err
		}
		dir := filepath.Join(shared.network.Dir, "hostile-body")
		if _, err := devnet.CreateAmended(dir, devnet.DefaultShape(), time.Now(), func(t *founding.Terms) {
			t.NotifiedBodies = append(t.NotifiedBodies,
				founding.Body{ID: "rival", Keys: []founding.PublicKey{{Key: key}}, Threshold: 1})
		}); err != nil {
			return "", err
		}
		s, err := startStage(ctx, shared.of, dir)
		if err != nil {
			return "", err
		}
		defer func() { err = errors.Join(err, s.stop()) }()
		m, err := s.sensor(ctx, "contested")
		if err != nil {
			return "", err
		}
		return interfere(ctx, s, m, rival)
	},
}

// interfere signs decisions about a meter and its module as a body that is not responsible for them (rule S13).
func interfere(ctx context.Context, s *stage, m *sensor, rival crypto.Signer) (seen string, err error) {
	type header = *recordv1.StatementHeader
	meter, now := record.SubjectMeter(m.id), time.Now()
	spare, err := s.unregistered("spare")
	if err != nil {
		return "", err
	}
	planted, err := signature.KeyOf(signature.Ed25519ZIP215, spare.key.Public())
	if err != nil {
		return "", err
	}
	parameters := slices.Clone(s.of.Current().Typical)
	parameters[0] += parameters[0] / 2 // a speed meter's spacing: 72 km/h would become 108 km/h
	status := func(action recordv1.MeterAction) func(header) proto.Message {
		return func(h header) proto.Message {
			return &recordv1.MeterStatus{Header: h, MeterId: m.id, Action: action,
				EffectiveAtUnixNano: time.Now().UnixNano()}
		}
	}
	suspend, resume := status(recordv1.MeterAction_METER_ACTION_SUSPEND), status(recordv1.MeterAction_METER_ACTION_RESUME)
	if _, err := s.state(ctx, meter, suspend, devnet.NotifiedBody); err != nil {
		return "", err
	}
	for _, step := range []struct {
		what, subject string
		want          reason.Reason
		draft         func(header) proto.Message
	}{
		{"a table dated 2200", record.SubjectTable("far"), reason.InvalidStatement, farTable},
		{"other parameters", meter, reason.NotAuthorised, func(h header) proto.Message {
			return &recordv1.MeterParameters{Header: h, MeterId: m.id, Version: 2, Parameters: parameters,
				EffectiveAtUnixNano: now.Add(time.Hour).UnixNano(), Algorithm: s.module.Bytes(), Seal: "rival",
				SampleRateMillihertz: s.of.SampleRateMillihertz, Site: &recordv1.Site{Name: s.of.Site}}
		}},
		{"its own key", meter, reason.NotAuthorised, func(h header) proto.Message {
			return &recordv1.MeterReverification{Header: h, MeterId: m.id, Key: planted.Bytes(),
				FirstCounter: m.counter + 1, Seal: "rival", Verification: &recordv1.Verification{Certificate: "rival",
					ValidFromUnixNano: now.UnixNano(), ValidUntilUnixNano: now.AddDate(1, 0, 0).UnixNano()}}
		}},
		{"a withdrawal", record.SubjectAlgorithm(s.module), reason.NotAuthorised, func(h header) proto.Message {
			return &recordv1.AlgorithmStatus{Header: h, Algorithm: s.module.Bytes(),
				Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW}
		}},
		{"a resumption", meter, reason.NotAuthorised, resume},
	} {
		_, err := s.stateWith(ctx, step.subject, step.draft, rival)
		if err == nil {
			return "", succeeded("the second body recorded %s", step.what)
		}
		if seen, err = wantRefusal(err, step.want); err != nil {
			return "", fmt.Errorf("%s: %w", step.what, err)
		}
	}
	// The doubt also shows that the ledger accepts this key as a notified body's.
	if _, err := s.stateWith(ctx, record.SubjectDoubt(meter), func(h header) proto.Message {
		return &recordv1.Doubt{Header: h, About: meter, Reason: "the second body disagrees",
			Spans: []*recordv1.CaptureSpan{{FromUnixNano: now.Add(-time.Hour).UnixNano(), UntilUnixNano: now.UnixNano()}}}
	}, rival); err != nil {
		return "", fmt.Errorf("the second body's doubt: %w", err)
	}
	if _, err := s.state(ctx, meter, resume, devnet.NotifiedBody); err != nil {
		return "", err
	}
	_, err = m.honest(ctx)
	return "all five were refused, the last with " + seen + "; the responsible body resumed the meter", err
}

// farTable returns a table that is valid except for its date (rule S14).
func farTable(h *recordv1.StatementHeader) proto.Message {
	return &recordv1.NationalTable{Header: h, TableId: "far", Version: 1, Value: "speed", Unit: "km/h", Scale: -3,
		ValidFromUnixNano: time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano(),
		Bands:             []*recordv1.ErrorBand{{Absolute: 7_000}}, Rounding: recordv1.Rounding_ROUNDING_DOWN, Step: 1,
		Source: "an example", SourceStatus: recordv1.SourceStatus_SOURCE_STATUS_EXAMPLE}
}
