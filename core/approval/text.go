package approval

import (
	"encoding/hex"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/claim"
)

// ResultText formats a module's result as a line, such as "VALID: speed 87.300 km/h, direction 1". If the bytes are
// not a valid result, it formats them in hexadecimal. The schema may be nil.
func (s *Schema) ResultText(result []byte) string {
	out, err := claim.ParseResult(result)
	if err != nil {
		return hex.EncodeToString(result)
	}
	text, between := s.CodeName(out.Code), ": "
	for _, v := range s.Measured(out) {
		text += between + strings.TrimSpace(v.Name+" "+v.Quantity())
		between = ", "
	}
	return text
}

// Step returns the quantity that the number 1 represents in this field, such as "0.001 km/h".
func (f Field) Step() string {
	if f.Unit == schema.UnixTime || f.Unit == schema.OBIS {
		return "1 " + f.Unit
	}
	return f.Value(1).Quantity()
}
