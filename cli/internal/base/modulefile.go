package base

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// BuiltIn is the default module.
const BuiltIn = "speed"

// Approval returns the approval of a module, or nil if the network has none.
func (t *Target) Approval(ctx context.Context, module digest.Digest) (terms *approval.Approval, err error) {
	err = t.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
		terms, err = typeapproval.Find(ctx, client, module)
		return err
	})
	return terms, err
}

// ModuleSet holds the available modules by SHA-256.
type ModuleSet map[digest.Digest][]byte

// ReadModules reads modules by their files or built-in names. An instrument's name selects all of its versions. So does
// the file that "lacre module export" writes by default, because its version depends on the release.
func ReadModules(names []string) (ModuleSet, error) {
	m := ModuleSet{}
	for _, name := range names {
		module, err := drafting.ReadModule(name)
		if err != nil {
			return nil, err
		}
		m[digest.Plain(module)] = module
		of := instrument.Named(name)
		if digest.Plain(module) == instrument.Default().Current().Digest {
			of = instrument.Default()
		}
		if of != nil {
			for _, version := range of.Modules {
				m[version.Digest] = version.Bytes()
			}
		}
	}
	return m, nil
}

// FindOrBuiltIn is like Find, but also finds all built-in modules, including old versions.
func (m ModuleSet) FindOrBuiltIn(d digest.Digest) ([]byte, bool) {
	if module, ok := m[d]; ok {
		return module, true
	}
	return audit.BuiltIn(d)
}

// Find returns the module that has digest d.
func (m ModuleSet) Find(d digest.Digest) ([]byte, bool) {
	module, ok := m[d]
	return module, ok
}

// ModuleNames lists the built-in modules for a help text, as in `"energy" or "speed" for a built-in one`.
func ModuleNames() string {
	var names []string
	for _, i := range instrument.All() {
		names = append(names, fmt.Sprintf("%q", i.Name))
	}
	return strings.Join(names, " or ") + " for a built-in one"
}

// ApprovalFlag declares --approval for commands that show numbers.
func ApprovalFlag(f *pflag.FlagSet, file *string) {
	f.StringVar(file, "approval", "", "file of the module's approval, which gives the names and units of the values; "+
		"not needed for a built-in module")
}

// Approved returns the digest of the module that an argument names; see [drafting.Desk.Approved].
func (t *Target) Approved(ctx context.Context, module string) (digest.Digest, error) {
	return t.Desk(nil).Approved(ctx, module)
}

// SchemaOf returns a module's schema, either from file or the built-in one. It is for commands that sign nothing, so
// it only warns about fields that lack a scale.
func (a *App) SchemaOf(module []byte, file string) (*approval.Schema, error) {
	if file != "" {
		for _, question := range typeapproval.Unscaled(file) {
			a.Say("warning: %s", question)
		}
		schema, err := typeapproval.ReadSchema(file)
		if err != nil {
			return nil, fmt.Errorf("schema %s: %w", file, err)
		}
		return &schema, nil
	}
	if _, known := instrument.ByModule(digest.Plain(module)); known != nil {
		schema := approval.SchemaOf(known.Definition)
		return &schema, nil
	}
	return nil, Usage("a module that is not built in needs --schema FILE to describe its parameters and values")
}
