package receiptcmd

// This file decides when a measurement's module is fetched, and when it may be passed on.

import (
	"context"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// needsModule reports whether only the module is missing to recompute a bundle. c may be nil.
func needsModule(c *receipt.Contents) bool {
	return c != nil && c.RawVector != nil && c.Module == nil
}

// warnIfWithheld warns that a file for a third party contains a module which is not public.
func warnIfWithheld(a *base.App, c *receipt.Contents) {
	if c == nil || c.Approval == nil {
		return
	}
	if !casefile.IsModulePublic(c) && !casefile.IsBuiltInModule(c.Receipt.Claim.Algorithm) {
		a.Say("warning: the file contains a module that its approval withholds; keep the file confidential")
	}
}

// withPublicModule adds the module to an encoded bundle that needs it, if it is built in or an endorser supplies it.
func withPublicModule(ctx context.Context, a *base.App, t *base.Target, encoded []byte,
	c *receipt.Contents) ([]byte, error) {
	if !needsModule(c) {
		return encoded, nil
	}
	if _, builtIn := instrument.ByModule(c.Receipt.Claim.Algorithm); builtIn != nil {
		return receiptcheck.WithModule(encoded, builtIn.Bytes())
	}
	if !casefile.IsModulePublic(c) {
		a.Say("the bundle has no module, because the approval withholds it; ask the notified body for a copy")
		return encoded, nil
	}
	module := t.PublicModules(a)(ctx, c.Receipt.Claim.Algorithm)
	if module == nil {
		return encoded, ctx.Err()
	}
	return receiptcheck.WithModule(encoded, module)
}
