package receipt

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/forensic"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Recalculated is what the module gives with the parameters that a correction calls
// right. It stands beside the certified value and takes nothing's place: nobody
// endorsed it.
type Recalculated struct {
	Version    uint32  `json:"version"` // of the right parameters
	Parameters []Value `json:"parameters"`
	Code       uint32  `json:"code"`
	CodeName   string  `json:"codeName"`
	Measured   []Value `json:"measured"`
	// Considered is what the national table makes of it.
	Considered Considered `json:"considered"`
	// Why says why there is nothing of the above; empty if there is.
	Why string `json:"none,omitempty"`
}

// Recalculate runs a bundle's module again with corrected parameters. lives may come
// from a newer bundle of the same measurement. It is nil where no correction names other
// parameters for the same module, and where raw vector, module or runner are missing.
func (v Verifier) Recalculate(c *Contents, lives *Lives) *Recalculated {
	r, err := v.recalculate(c, lives)
	if err != nil { // the verdict stands without it
		return &Recalculated{Why: err.Error()}
	}
	return r
}

func (v Verifier) recalculate(c *Contents, lives *Lives) (*Recalculated, error) {
	if c == nil || lives == nil || c.RawVector == nil || c.Module == nil || c.Registration == nil || c.Approval == nil ||
		v.Runner == nil {
		return nil, nil
	}
	p, err := correctedParameters(c.Receipt.Measurement, lives.Meter, lives.Corrections)
	if err != nil || p == nil || p.Algorithm != c.Receipt.Claim.Algorithm {
		return nil, err
	}
	input, err := claim.Input(p, c.Receipt.Sample, c.RawVector)
	if err != nil {
		return nil, err
	}
	encoded, _, err := v.Runner.Run(c.Module, input, c.Receipt.Claim.FuelLimit)
	if err != nil {
		return nil, fmt.Errorf("run the module with the right parameters: %w", err)
	}
	result, err := claim.ParseResult(encoded)
	if err != nil {
		return nil, err
	}
	schema := &c.Approval.Schema
	r := &Recalculated{
		Version: p.Version, Parameters: approval.Values(schema.Parameters, p.Values),
		Code: result.Code, CodeName: schema.CodeName(result.Code), Measured: schema.Measured(result),
	}
	switch {
	case result.Code != abi.CodeValid:
		r.Considered.Why = "the algorithm refuses to measure: " + r.CodeName
	case c.Receipt.Message.GetDisposition() != recordv1.Disposition_DISPOSITION_ON_TIME:
		r.Considered.Why = "recorded beyond the lateness bound, no legal result"
	case c.Table == nil || p.NationalTable != c.Table.GetTableId():
		r.Considered.Why = "no national table applies, or none is verified here"
	default:
		r.Considered.Name, _ = forensic.Subject(c.Table)
		r.Considered.Unit = c.Table.GetUnit()
		r.Considered.fill(result, schema, c.Table)
	}
	return r, nil
}

// lines are the recalculation for people.
func (r *Recalculated) lines(line func(name, format string, args ...any)) {
	switch {
	case r == nil:
		return
	case r.Why != "":
		line("recalculated", "not with the right parameters: %s", r.Why)
		return
	}
	var with []string
	for _, p := range r.Parameters {
		with = append(with, p.Name+" "+p.Readable())
	}
	says := r.CodeName
	if r.Code == abi.CodeValid && len(r.Measured) > 0 {
		v := r.Measured[0]
		says = v.Name + ": " + strings.TrimSuffix(v.Text+" "+v.Unit, " 1")
	}
	line("recalculated", "%s, with the right parameters of version %d (%s); nobody endorsed this", says, r.Version,
		strings.Join(with, ", "))
	line("recalculated", "considered %v", &r.Considered)
}
