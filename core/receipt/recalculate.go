package receipt

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
)

// Recalculated is the module's result with corrected parameters. It is not endorsed, so it is shown beside the
// certified value and does not replace it.
type Recalculated struct {
	Version    uint32  `json:"version"` // version of the corrected parameters
	Parameters []Value `json:"parameters"`
	Code       uint32  `json:"code"`
	CodeName   string  `json:"codeName"`
	Measured   []Value `json:"measured"`
	// Considered is the result of applying the national table.
	Considered Considered `json:"considered"`
	// Why explains why the other fields are unset. It is empty if they are set.
	Why string `json:"none,omitempty"`
}

// Recalculate reruns a bundle's module with corrected parameters. The histories (lives) may come from a newer bundle
// of the same measurement. The result is nil if no correction names other parameters for the same module, or if the
// raw vector, the module or the runner is missing.
func (v Verifier) Recalculate(c *Contents, lives *Lives) *Recalculated {
	r, err := v.recalculate(c, lives)
	if err != nil { // a failure here does not affect the verdict
		return &Recalculated{Why: err.Error()}
	}
	return r
}

func (v Verifier) recalculate(c *Contents, lives *Lives) (*Recalculated, error) {
	if c == nil || lives == nil || c.RawVector == nil || c.Module == nil || c.Registration == nil || c.Approval == nil ||
		v.Runner == nil {
		return nil, nil
	}
	used, err := correctedVersion(c.Receipt.Claim.Registration, lives.Meter, lives.Corrections)
	p := used.right
	if err != nil || len(used.corrections) == 0 || p == nil || p.Algorithm != c.Receipt.Claim.Algorithm {
		return nil, err
	}
	input, err := claim.Input(p, c.Receipt.Sample, c.RawVector)
	if err != nil {
		return nil, err
	}
	encoded, _, err := v.Runner.Run(c.Module, input, c.Receipt.Claim.FuelLimit)
	if err != nil {
		return nil, fmt.Errorf("run the module with the corrected parameters: %w", err)
	}
	result, err := claim.ParseResult(encoded)
	if err != nil {
		return nil, err
	}
	schema := &c.Approval.Schema
	code := schema.Judge(result).Code
	r := &Recalculated{
		Version: p.Version, Parameters: approval.Values(schema.Parameters, p.Values),
		Code: code, CodeName: schema.CodeName(code), Measured: schema.Measured(result),
	}
	table, proven := lives.table(p.NationalTable)
	if !proven && p.NationalTable == c.Table.GetTableId() {
		table = c.Table
	}
	again := *c.Receipt.Measurement
	again.Result = result
	r.Considered = considered(&again, &Contents{Parameters: p, Approval: c.Approval, Lives: lives, Table: table})
	return r, nil
}

// lines prints the recalculation by calling the given function for each line.
func (r *Recalculated) lines(line func(name, format string, args ...any)) {
	switch {
	case r == nil:
		return
	case r.Why != "":
		line("recalculated", "not recalculated with the corrected parameters: %s", r.Why)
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
	line("recalculated", "%s, with the corrected parameters of version %d (%s); this result is not endorsed",
		says, r.Version,
		strings.Join(with, ", "))
	line("recalculated", "considered %v", &r.Considered)
	if t := r.Considered.Table; t != nil {
		line("recalculated", "by table %s version %d, valid from %s; %s (%s)", t.ID, t.Version, t.ValidFrom, t.Source,
			t.Status)
	}
}
