package state

import (
	"cmp"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

const (
	maxCanaryVectors = 256
	canarySaltBytes  = 32
)

// ParseCanaryExpectation decodes the expectation that a commitment covers. Errors are *reason.Error.
func ParseCanaryExpectation(b []byte) (*recordv1.CanaryExpectation, error) {
	e := new(recordv1.CanaryExpectation)
	if err := record.Decode(b, record.MaxBytes, e); err != nil {
		return nil, err
	}
	if n := len(e.GetSalt()); n != canarySaltBytes {
		return nil, reason.New(reason.Malformed, "salt of %d bytes, want %d", n, canarySaltBytes)
	}
	if n := len(e.GetVectors()); n == 0 || n > maxCanaryVectors {
		return nil, reason.New(reason.Malformed, "%d vectors, want 1 to %d", n, maxCanaryVectors)
	}
	for i, v := range e.GetVectors() {
		if err := record.CheckID(v.GetMeterId()); err != nil {
			return nil, err
		}
		if _, err := record.Digest32("raw_digest", v.GetRawDigest()); err != nil {
			return nil, err
		}
		if _, err := claim.ParseResult(v.GetResult()); err != nil {
			return nil, err
		}
		if i == 0 {
			continue
		}
		last := e.GetVectors()[i-1]
		if cmp.Or(cmp.Compare(last.GetMeterId(), v.GetMeterId()), cmp.Compare(last.GetCounter(), v.GetCounter())) >= 0 {
			return nil, reason.New(reason.Malformed, "counter %d of meter %s after counter %d of meter %s, want them ascending",
				v.GetCounter(), v.GetMeterId(), last.GetCounter(), last.GetMeterId())
		}
	}
	return e, nil
}
