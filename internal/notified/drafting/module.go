package drafting

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/fit"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// MaxModuleFileBytes is well above the sandbox profile's 64 KiB, so that the profile check reports an oversized
// module.
const MaxModuleFileBytes = 16 << 20

// ReadModule returns the built-in module of that name, or else the contents of that file.
func ReadModule(name string) ([]byte, error) {
	if m := instrument.ModuleNamed(name); m != nil {
		return m.Bytes(), nil
	}
	return userfile.Read(name, MaxModuleFileBytes)
}

// ModuleOf is like ReadModule, but an instrument's name selects the version with the given digest, if there is one.
func ModuleOf(name string, meant digest.Digest) ([]byte, error) {
	if i, m := instrument.ByModule(meant); m != nil && i.Name == name {
		return m.Bytes(), nil
	}
	return ReadModule(name)
}

// Approved returns the digest of the approved module identified by a name, a digest prefix or a file. A full digest is
// returned without querying the network.
func (d *Desk) Approved(ctx context.Context, module string) (digest.Digest, error) {
	id, err := digest.ParseTyped(module)
	if err != nil && !d.NoReplica {
		var all []typeapproval.Module
		err = d.Network.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
			all, err = typeapproval.Modules(ctx, client, time.Now())
			return err
		})
		if err != nil {
			return id, err
		}
		var found typeapproval.Module
		found, err = typeapproval.Named(all, module)
		id = found.Digest
	}
	if err != nil {
		return id, wrong("", "MODULE: %w", err)
	}
	return id, nil
}

// A Trial runs a module and compares its results with a schema. The zero Trial uses the built-in test signals.
type Trial struct {
	// Run, if not nil, replaces fit.Check, in order to add the user's recordings.
	Run func(ctx context.Context, module []byte, schema *approval.Schema, fuelLimit uint64) (*fit.Report, error)
	// Parameters is set if the user chose the module's parameters.
	Parameters bool
}

// demandFit refuses a module whose results the schema does not define, and notes what was compared.
func (d *Desk) demandFit(ctx context.Context, t Trial, module []byte, terms *approval.Approval) (err error) {
	var r *fit.Report
	if t.Run != nil {
		r, err = t.Run(ctx, module, &terms.Schema, terms.FuelLimit)
	} else {
		r, err = fit.Check(ctx, module, &terms.Schema, terms.FuelLimit, nil)
	}
	if err != nil {
		return err
	}
	switch r.Verdict {
	case receipt.Refuted:
		return mismatch("the module's results do not match the schema: %s; the network would refuse every such sample",
			r.Detail)
	case receipt.Undecidable:
		if guessed := !t.Parameters && len(terms.Schema.Parameters) > 0; !guessed && r.Malformed() {
			return mismatch("the module does not fit the schema: %s", Misfit(&terms.Schema))
		}
		d.note(warn.NotChecked+"%s; give a recording that the module measures with --recording, --rate and --parameter",
			r.Detail)
	default:
		d.note("the module's results match the schema: %s", r.Detail)
	}
	return nil
}

// Misfit explains what to look for when a module refuses the form of its input.
func Misfit(schema *approval.Schema) string {
	return fmt.Sprintf("MALFORMED_INPUT means that the module expects a different number of parameters than the "+
		"schema's %d, different parameter values, or different channels or samples", len(schema.Parameters))
}

// checkModule runs the module of an approval that is about to be signed. Without a file, only a built-in module can
// be checked.
func (d *Desk) checkModule(ctx context.Context, t Trial, file string, terms *approval.Approval) error {
	if _, known := instrument.ByModule(terms.Module); file == "" && known != nil {
		return d.demandFit(ctx, t, known.Bytes(), terms)
	}
	if file == "" {
		d.note("not checked whether the module's results match the schema: give --module FILE")
		return nil
	}
	module, err := ModuleOf(file, terms.Module)
	if err != nil {
		return err
	}
	if got := digest.Plain(module); got != terms.Module {
		return mismatch("%s has the SHA-256 %s, but the approval is for %s", file, got, terms.Module)
	}
	return d.demandFit(ctx, t, module, terms)
}

// moduleOn returns the digest of a module that the ledger approves for captures at a time. A whole digest is returned
// unchecked, because its approval may come later.
func moduleOn(ledger *follower.Snapshot, module string, at time.Time) (digest.Digest, error) {
	if id, err := digest.ParseTyped(module); err == nil {
		return id, nil
	}
	if module == "" { // Choose would select the default module
		return digest.Zero, errors.New("it is empty, perhaps because a shell variable is not set")
	}
	all, err := typeapproval.ModulesOn(ledger, at)
	if err != nil {
		return digest.Zero, err
	}
	found, err := typeapproval.Choose(all, module)
	return found.Digest, err
}
