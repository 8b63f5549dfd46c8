package ocmf

import (
	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// Explain shows the station's record, and the subtraction of its two readings. It returns nil for an input that the
// module rejects as malformed.
func Explain(input []byte) *instrument.Explanation {
	result, _ := abi.DecodeOutput(Measure(input)) // the twin's output always decodes
	return ocmf2.Explain(input, result)
}
