package notifiedbody

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/toolchain/funcnames"
	"github.com/lacre-metrology/lacre/internal/toolchain/lower"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// NewModuleLower returns the command "lacre module lower".
func NewModuleLower(a *base.App) *cobra.Command {
	var out, symbols string
	c := &cobra.Command{
		Use:   "lower FILE --out FILE",
		Short: "Translate a compiled module with floating point to the sandbox profile",
		Long: `Translates a linked WebAssembly module to profile lacre/1. Floating point
becomes integer code with the same IEEE 754 results, function pointers become
direct calls, and the heap gets fixed memory. Direct recursion and imports are
refused. The script build.sh of "lacre module new" runs this command.

The same file and the same release of lacre always give the same bytes. The
names of the functions are written beside the module, as NAME.names.json, so
that "module run" can explain a trap. Do not strip the input.

A refusal names the largest functions of a module that is too big, and the path
to each import. With --symbols it also names the largest variables. That file
is read only after a refusal.

Exit code: 0 the module was written; 1 it cannot be lowered.`,
		Example: `  lacre module lower linked.wasm --out radar.wasm`,
		Args:    base.Exactly(1),
		RunE:    func(_ *cobra.Command, args []string) error { return lowerModule(a, args[0], out, symbols) },
	}
	c.Flags().StringVarP(&out, "out", "o", "", "`file` for the lowered module")
	c.Flags().StringVar(&symbols, "symbols", "", "`file` of the same link with --emit-relocs, to name variables")
	return c
}

func lowerModule(a *base.App, file, out, symbols string) error {
	if out == "" || out == "-" {
		return base.Usage("give --out FILE: the file for the lowered module")
	}
	if err := base.CheckOutputs([]string{out, funcnames.Path(out)}, file, symbols); err != nil {
		return err
	}
	compiled, err := userfile.Read(file, lower.MaxInputBytes)
	if err != nil {
		return err
	}
	lowered, err := lower.Module(compiled)
	if err != nil && symbols != "" {
		lowered, err = lower.WithSymbols(compiled, readSymbols(a, symbols))
	}
	if err != nil {
		return &base.ExitError{Code: base.ExitRefuted, Err: fmt.Errorf("cannot lower the module: %w", err)}
	}

	names, err := funcnames.Encode(lowered.Binary, lowered.Names)
	if err != nil {
		return err
	}
	if err := a.WriteFile(out, lowered.Binary); err != nil {
		return err
	}
	return a.WriteFile(funcnames.Path(out), names)
}

// readSymbols returns the content of file. It only warns of an error, which must not hide the refusal.
func readSymbols(a *base.App, file string) []byte {
	symbols, err := userfile.Read(file, lower.MaxInputBytes)
	if err != nil {
		a.Say("note: --symbols is ignored: %v", err)
		return nil
	}
	return symbols
}
