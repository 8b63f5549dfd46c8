package citizen

// This file decides when a measurement's module is fetched, and when it may be passed on.

import (
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
)

func isBuiltIn(module digest.Digest) bool {
	_, known := instrument.ByModule(module)
	return known != nil
}

// needsModule reports whether only the module is missing to recompute a bundle. c may be nil.
func needsModule(c *receipt.Contents) bool {
	return c != nil && c.RawVector != nil && c.Module == nil && !isBuiltIn(c.Receipt.Claim.Algorithm)
}

// isPublic reports whether the newest approval in a bundle makes its module public. That approval can be a renewal
// which followed the measurement. c may be nil.
func isPublic(c *receipt.Contents) bool {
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

// warnIfWithheld warns that a file for a third party contains a module which is not public.
func warnIfWithheld(a *base.App, c *receipt.Contents) {
	if c != nil && c.Approval != nil && !isPublic(c) && !isBuiltIn(c.Receipt.Claim.Algorithm) {
		a.Say("warning: the file contains a module that its approval withholds; keep the file confidential")
	}
}

// withPublicModule adds the module to an encoded bundle, if the bundle needs it and an endorser supplies it.
func withPublicModule(ctx context.Context, a *base.App, t *base.Target, encoded []byte,
	c *receipt.Contents) ([]byte, error) {
	if !needsModule(c) {
		return encoded, nil
	}
	if !isPublic(c) {
		a.Say("the bundle has no module, because the approval withholds it; ask the notified body for a copy")
		return encoded, nil
	}
	module := t.PublicModules(a)(ctx, c.Receipt.Claim.Algorithm)
	if module == nil {
		return encoded, ctx.Err()
	}
	return receiptcheck.WithModule(encoded, module)
}
