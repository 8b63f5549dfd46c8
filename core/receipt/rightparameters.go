package receipt

import (
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
)

// RightParameters returns the parameters that count for the measurements made under a statement: those that the
// corrections name, or else the statement's own. It returns nil if the named parameters were dropped. onMeter holds
// the statements on the meter, and both lists are in log order.
func RightParameters(statement digest.Digest, onMeter, corrections []Stated) (*claim.Parameters, error) {
	v, err := correctedVersion(statement, onMeter, corrections)
	return v.right, err
}
