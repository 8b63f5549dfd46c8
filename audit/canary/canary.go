// Package canary prepares a notified body's test of the endorsers and checks their
// results.
//
// Sources: core/state, canaries; "Using Blockchains to Implement Distributed Measuring
// Systems", section V (endorsers are audited).
//
// A test is a secret file of raw vectors and the approved module's results for them.
// The notified body first records a commitment to the test on the ledger. A meter that
// is indistinguishable from any other then sends the vectors. Finally the expected
// results are revealed, with a verdict on each vector.
//
// Invariants:
//   - The expected results do not come from the ledger. They are computed when the
//     test is created, by running the module in the sandbox with a cross-check on the
//     interpreter.
//   - The transition recomputes the verdicts, and rejects a reveal whose verdicts
//     differ from those of Compare.
package canary

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/vector"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Test is the content of the secret file.
type Test struct {
	ID           string        `json:"id"`
	NotifiedBody string        `json:"notified_body"`
	Meter        string        `json:"meter"`
	Algorithm    digest.Digest `json:"algorithm"`  // SHA-256 of the module
	Parameters   digest.Digest `json:"parameters"` // parameter statement used for the results
	Salt         []byte        `json:"salt"`       // 32 bytes
	Vectors      []Vector      `json:"vectors"`    // ascending by counter, without a gap
}

// Vector is one raw vector and the result that it must give.
type Vector struct {
	Counter  uint64    `json:"counter"`
	Channels [][]int16 `json:"channels"` // [channel][sample]
	Result   []byte    `json:"result"`   // the module's exact output
}

// Conditions holds the inputs, other than the samples, for computing a canary
// meter's measurements.
type Conditions struct {
	Meter        string
	Parameters   *claim.Parameters // parameters in force at the capture times
	FirstCounter uint64            // counter of the meter's next sample
	Module       []byte
	FuelLimit    uint64          // from the module's approval
	Schema       approval.Schema // from the module's approval
}

// New creates a test by computing the result of each recording. A recording is
// indexed as [channel][sample].
func New(id, notifiedBody string, c Conditions, recordings [][][]int16, runner receipt.Runner) (*Test, error) {
	t := &Test{ID: id, NotifiedBody: notifiedBody, Meter: c.Meter, Algorithm: digest.Plain(c.Module),
		Parameters: c.Parameters.Statement, Salt: make([]byte, 32)}
	rand.Read(t.Salt) // never fails
	if c.Parameters.Algorithm != t.Algorithm {
		return nil, fmt.Errorf("--module is %s, but the parameters of meter %s name module %s", t.Algorithm.Short(),
			t.Meter, c.Parameters.Algorithm.Short())
	}
	for i, channels := range recordings {
		input, err := abi.EncodeInput(abi.Input{
			SampleRateMillihertz: c.Parameters.SampleRateMillihertz, Parameters: c.Parameters.Values,
			Samples: channels,
		})
		if err != nil {
			return nil, fmt.Errorf("vector %d: %w", i+1, err)
		}
		result, _, err := runner.Run(c.Module, input, c.FuelLimit)
		if err != nil {
			return nil, fmt.Errorf("vector %d: %w", i+1, err)
		}
		t.Vectors = append(t.Vectors, Vector{Counter: c.FirstCounter + uint64(i), Channels: channels, Result: result})
	}
	return t, nil
}

// Expectation returns the exact bytes that the commitment covers.
func (t *Test) Expectation() ([]byte, error) {
	e := &recordv1.CanaryExpectation{Salt: t.Salt}
	for _, v := range t.Vectors {
		raw, err := vector.Encode(recordv1.Encoding_ENCODING_RICE, v.Channels)
		if err != nil {
			return nil, fmt.Errorf("counter %d: %w", v.Counter, err)
		}
		d := sample.DigestRaw(raw)
		e.Vectors = append(e.Vectors,
			&recordv1.CanaryVector{MeterId: t.Meter, Counter: v.Counter, RawDigest: d[:], Result: v.Result})
	}
	b, err := wire.Encode(e)
	if err != nil {
		return nil, err
	}
	_, err = state.ParseCanaryExpectation(b)
	return b, err
}

// Compare returns the verdict on a vector. r is the verified receipt of its
// measurement, or nil if the ledger has no measurement with that counter.
func Compare(v *recordv1.CanaryVector, r *receipt.Receipt) recordv1.CanaryVerdict {
	switch {
	case r == nil:
		return recordv1.CanaryVerdict_CANARY_VERDICT_MISSING
	case bytes.Equal(r.Sample.RawDigest[:], v.GetRawDigest()) && bytes.Equal(r.Claim.Result, v.GetResult()):
		return recordv1.CanaryVerdict_CANARY_VERDICT_MATCH
	}
	return recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH
}

// Write creates the secret file, accessible only to its owner. It never
// overwrites a file.
func (t *Test) Write(path string) error {
	b, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return durable.CreateFile(path, append(b, '\n'), 0o600)
}

// maxBytes exceeds the size of the largest test, which has thousands of raw
// vectors in base64.
const maxBytes = 1 << 30

// Read reads a secret file.
func Read(path string) (*Test, error) {
	b, err := userfile.Read(path, maxBytes)
	if err != nil {
		return nil, err
	}
	t := new(Test)
	if b, err = userfile.Text(b); err == nil {
		err = json.Unmarshal(b, t)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(t.Vectors) == 0 {
		return nil, fmt.Errorf("%s is not a secret file of \"lacre canary prepare\": it has no signals", path)
	}
	return t, nil
}
