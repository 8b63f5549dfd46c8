package notifiedbody

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// approvedNames is the help text on the ways to specify an approved module.
const approvedNames = "name, name and version, SHA-256 (or a prefix) or file"

// inspected is the output of `module inspect`.
type inspected struct {
	File    string         `json:"file"`
	Digest  string         `json:"sha256"`
	Bytes   int            `json:"bytes"`
	Profile string         `json:"profile"`
	Valid   bool           `json:"valid"`
	Rule    string         `json:"rule,omitempty"` // the first rule that the module violates
	Offset  int            `json:"offset,omitempty"`
	Detail  string         `json:"detail,omitempty"`
	Name    string         `json:"name,omitempty"`
	Version string         `json:"version,omitempty"`
	Layout  *modulesLayout `json:"layout,omitempty"`

	broken      *profile.Error
	explanation string // of broken, in the terms of C
	culprits    []string
}

type modulesLayout struct {
	MemoryBytes uint32 `json:"memory_bytes"`
	InputPtr    uint32 `json:"input_ptr"`
	InputCap    uint32 `json:"input_cap"`
	OutputPtr   uint32 `json:"output_ptr"`
	OutputCap   uint32 `json:"output_cap"`
	Functions   int    `json:"functions"`
}

// NewModuleInspect returns the command "lacre module inspect".
func NewModuleInspect(a *base.App) *cobra.Command {
	c := a.Reading(&cobra.Command{
		Use:   "inspect FILE",
		Short: "Check a module against the sandbox profile, and show its SHA-256",
		Long: `Checks a module as an endorser does before running it, and reports the first
rule that it violates, with its cause in the terms of C and a remedy.

Exit code: 0 the module conforms to the profile; 1 it does not.`,
		Example: `  lacre module inspect speed
  lacre module inspect algorithms/speed/speed.wasm --json`,
		Args: base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			module, err := drafting.ReadModule(args[0])
			if err != nil {
				return err
			}
			i := inspect(args[0], module)
			i.explain(a, module)
			return conclude(a, i, escape.Fields(i).text(), i.summary(), base.RefutedIf(!i.Valid))
		},
	})
	return a.Summarising(c)
}

func inspect(file string, module []byte) *inspected {
	i := &inspected{File: file, Digest: digest.Plain(module).String(), Bytes: len(module), Profile: profile.Version}
	m, err := profile.Check(module)
	var broken *profile.Error
	switch {
	case errors.As(err, &broken):
		i.Rule = string(broken.Reason)
		i.Offset = broken.Offset
		i.Detail = err.Error()
		i.broken = broken
		return i
	case err != nil:
		i.Detail = err.Error()
		return i
	}
	i.Valid = true
	i.Name = m.Name
	i.Version = m.Version
	i.Layout = &modulesLayout{m.MemoryBytes, m.InputPtr, m.InputCap, m.OutputPtr, m.OutputCap, m.FunctionCount}
	return i
}

// explain sets the explanation of a violation, with its culprits.
func (i *inspected) explain(a *base.App, module []byte) {
	if i.broken == nil {
		return
	}
	build := diagnose.Build{Names: readNames(a, i.File, module)}
	i.explanation, i.culprits = build.Violation(module, i.broken)
}

func (i *inspected) text() string {
	var b strings.Builder
	escape.Fprintf(&b, "file      %s, %d bytes\nSHA-256   %s\n", i.File, i.Bytes, i.Digest)
	if !i.Valid {
		escape.Fprintf(&b, "refused   %s\ncause     %s\n", i.Detail, i.explanation)
		for _, line := range i.culprits {
			escape.Fprintf(&b, "          %s\n", line)
		}
		escape.Fprintf(&b, "not within profile %s\n", i.Profile)
		return b.String()
	}
	l := i.Layout
	escape.Fprintf(&b, "module    %s %s, %s\nmemory    %d bytes\ninput     %d to %d (%d bytes)\noutput    "+
		"%d to %d (%d bytes)\nwithin profile %s\n",
		i.Name, i.Version, plural.Count(l.Functions, "function"), l.MemoryBytes,
		l.InputPtr, l.InputPtr+l.InputCap, l.InputCap,
		l.OutputPtr, l.OutputPtr+l.OutputCap, l.OutputCap, i.Profile)
	return b.String()
}

// NewModuleExport returns the command "lacre module export".
func NewModuleExport(a *base.App) *cobra.Command {
	var name string
	c := &cobra.Command{
		Use:   "export FILE",
		Short: "Write a built-in module to a file",
		Example: `  lacre module export speed.wasm
  lacre module export old.wasm --module "speed 1.2.0"`,
		Args: base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			m := instrument.ModuleNamed(name)
			if m == nil {
				return base.Usage("--module is %q; want one of %s", name, builtInList())
			}
			if of := instrument.Named(name); of != nil && len(of.Modules) > 1 {
				a.Say("exporting %s %s; if your network has approved another version, name it, as in "+
					"--module \"%[1]s %[3]s\"", m.Name, m.Version, of.Modules[1].Version)
			}
			return a.WriteFile(args[0], m.Bytes())
		},
	}
	c.Flags().StringVar(&name, "module", base.BuiltIn, "`module` to export: an instrument name, optionally with a "+
		"version, as in \"speed 1.2.0\"")
	return c
}

// builtInList names the built-in modules with their versions.
func builtInList() string {
	var names []string
	for _, i := range instrument.All() {
		for _, m := range i.Modules {
			names = append(names, m.Name+" "+m.Version)
		}
	}
	return strings.Join(names, ", ")
}
