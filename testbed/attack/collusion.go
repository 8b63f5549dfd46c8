package attack

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/source"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

var maliciousModule = Scenario{
	Name:     "malicious-module",
	Attacker: "an endorser's operator installs a module that differs from the approved one in one byte",
	Answer:   string(reason.UnknownAlgorithm), Record: "SecurityEvent REFUSED_INSTALLATION, reported by the endorser",
	run: func(ctx context.Context, s *stage) (string, error) {
		module := s.of.Current().Bytes()
		module[len(module)-1] ^= 1
		seen, err := wantRefusal(s.network.Install(ctx, s.network.Endorsers()[:1], module), reason.UnknownAlgorithm)
		if err != nil {
			return "", err
		}
		event, err := s.await(ctx, "the refused installation", func(r *recordv1.EventReport) bool {
			return r.GetKind() == recordv1.EventKind_EVENT_KIND_REFUSED_INSTALLATION &&
				r.GetSubject() == record.SubjectAlgorithm(digest.Plain(module))
		})
		if err != nil {
			return "", err
		}
		return seen + "; recorded by " + event.GetReporter(), nil
	},
}

var oneColludes = Scenario{
	Name:     "one-colludes",
	Attacker: "one organisation's endorser and a gateway agree on twice the measured value, and the endorser signs it",
	Answer:   string(reason.PolicyNotMet), Record: "none: nothing was accepted",
	run: func(ctx context.Context, s *stage) (string, error) {
		outcomes, err := s.submitFalse(ctx, "one-colludes", s.endorsers()[:1])
		if err != nil {
			return "", err
		}
		return wantRefusal(outcomes[1], reason.PolicyNotMet)
	},
}

var manyCollude = Scenario{
	Name: "many-collude", Attacker: "as many endorsers as the policy requires, two of three, sign twice the measured " +
		"value",
	Answer: "the ledger accepts it; `lacre audit` re-executes the signal, refutes the result and names the endorsers",
	Record: "the false measurement, with the signatures that prove who lied",
	run: func(ctx context.Context, s *stage) (string, error) {
		liars := s.endorsers()[:2]
		outcomes, err := s.submitFalse(ctx, "many-collude", liars)
		if err != nil {
			return "", err
		}
		if err := errors.Join(outcomes...); err != nil {
			return "", fmt.Errorf("the policy's own number of endorsers was refused: %w", err)
		}
		report, err := s.audit(ctx)
		if err != nil {
			return "", err
		}
		return exposed(report, "many-collude", liars)
	},
}

// submitFalse submits a false value, double what a new meter measured, signed by the colluding endorsers.
func (s *stage) submitFalse(ctx context.Context, meter string, liars []devnet.Node) (outcomes []error, err error) {
	m, err := s.sensor(ctx, meter)
	if err != nil {
		return nil, err
	}
	request, _, err := m.capture(ctx, m.key)
	if err != nil {
		return nil, err
	}
	claimed, err := s.falseClaim(ctx, request)
	if err != nil {
		return nil, err
	}
	submission, err := s.collude(ctx, request, claimed, liars...)
	if err != nil {
		return nil, err
	}
	return s.submit(ctx, submission)
}

// exposed expects exactly one finding, which refutes the measurement and names its signers.
func exposed(report *audit.Report, meter string, liars []devnet.Node) (string, error) {
	if len(report.Findings) != 1 {
		return "",
			succeeded("the audit of %d measurements has %d findings, want the one false measurement: %v",
				report.Measurements, len(report.Findings), report.Findings)
	}
	f := report.Findings[0]
	named := make([]string, len(f.Endorsers))
	for i, e := range f.Endorsers {
		named[i] = e.Node
	}
	want := make([]string, len(liars))
	for i, liar := range liars {
		want[i] = liar.ID
	}
	if f.Meter != meter || f.Verdict != receipt.Refuted || !slices.Equal(named, want) {
		return "", succeeded("the audit names %v, but the colluding endorsers of %s are %v: %s", named, meter, want, f)
	}
	return "accepted, and exposed: " + strings.TrimSpace(f.String()), nil
}

// audit replays the whole ledger and recomputes every measurement.
func (s *stage) audit(ctx context.Context) (*audit.Report, error) {
	return audit.Run(ctx, source.Replica(s.ledger), audit.Options{Trust: s.trust, Modules: audit.BuiltIn})
}
