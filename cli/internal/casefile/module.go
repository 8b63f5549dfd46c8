package casefile

import (
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// IsBuiltInModule reports whether this program contains the module with the given digest.
func IsBuiltInModule(module digest.Digest) bool {
	_, known := instrument.ByModule(module)
	return known != nil
}

// IsModulePublic reports whether the newest approval in a bundle makes its module public. That approval can be a
// renewal which followed the measurement. c may be nil.
func IsModulePublic(c *receipt.Contents) bool {
	if c == nil {
		return false
	}
	if c.Lives != nil {
		for _, stated := range slices.Backward(c.Lives.Algorithm) {
			if stated.Envelope.PayloadType == envelope.InTotoType {
				terms, err := approval.ParseAccepted(stated.Envelope.Payload)
				return err == nil && terms.Disclosure == approval.Public
			}
		}
	}
	return c.Approval != nil && c.Approval.Disclosure == approval.Public
}

// ModuleOf returns a bundle's module if it is built in, or else the one with which it was checked. It may return nil.
func ModuleOf(checked *receiptcheck.Verified) []byte {
	if checked.Contents == nil {
		return nil
	}
	if _, builtIn := instrument.ByModule(checked.Receipt.Claim.Algorithm); builtIn != nil {
		return builtIn.Bytes()
	}
	return checked.Contents.Module
}
