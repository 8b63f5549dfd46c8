// Package lower translates a compiled WebAssembly module to profile lacre/1, which has no floating point, function
// pointers or growing memory. It runs when a module is built. No verifier or service uses it, and none trusts it:
// they check and run its output like any other module.
//
// Source: docs/reference/lowering.md; ADRs 67 and 82.
//
// Invariants:
//   - The output depends only on the input's bytes.
//   - The output satisfies the profile.
//   - The output computes the same bits as the input and traps where it traps, with three exceptions. Arithmetic
//     returns one fixed NaN, memory that the module could grow into is accessible from the start, and a call may trap
//     once a function has been entered while it was already active.
package lower

import (
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/internal/toolchain/lower/routines"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// MaxInputBytes bounds the input, most of which may be debugging information.
const MaxInputBytes = 32 << 20

// Lowered is a module of profile lacre/1.
type Lowered struct {
	Binary []byte
	Names  []string // of the functions, in order; empty where the input has none
}

// Module translates a linked module.
func Module(compiled []byte) (*Lowered, error) { return WithSymbols(compiled, nil) }

// WithSymbols is like Module, but a refusal can also name variables. symbols is the same module, linked with
// --emit-relocs. It has no influence on the result.
func WithSymbols(compiled, symbols []byte) (*Lowered, error) {
	build := diagnose.Build{Linked: compiled, Symbols: symbols}
	m, err := decode(compiled)
	if err != nil {
		return nil, build.WithViolation(compiled, err)
	}
	library, err := decode(routines.Module())
	if err != nil {
		return nil, fmt.Errorf("reading the built-in routines: %w", err)
	}

	m.exports = slices.DeleteFunc(m.exports, func(e export) bool { return !slices.Contains(abiExports, e.name) })
	replaceIndirectCalls(m)
	replaceFloats(m, library)
	keepReachable(m)
	if err := refuseDirectRecursion(m); err != nil {
		return nil, err
	}
	fixMemory(m)
	if err := unrollCycles(m, build); err != nil {
		return nil, err
	}
	if err := checkProfile(m, build); err != nil {
		return nil, err
	}
	inlineRoutines(m)
	keepReachable(m)

	return &Lowered{Binary: encode(m), Names: m.names()}, nil
}

// checkProfile explains the first rule of the profile that m violates, which is usually one of its limits.
func checkProfile(m *module, build diagnose.Build) error {
	binary := encode(m)
	if _, err := profile.Check(binary); err != nil {
		return withFunctions(build, m).WithViolation(binary, err)
	}
	return nil
}

// withFunctions returns build with the names and the origins of m's functions.
func withFunctions(build diagnose.Build, m *module) diagnose.Build {
	build.Names = m.names()
	for _, f := range m.functions {
		build.Added = append(build.Added, f.isRoutine || f.isDispatcher)
	}
	return build
}

var abiExports = []string{
	profile.ExportMemory, profile.ExportABIVersion, profile.ExportInputPtr, profile.ExportInputCap,
	profile.ExportOutputPtr, profile.ExportOutputCap, profile.ExportMeasure,
}

// replaceFloats adds the functions of library to m. It stores each floating-point value of m in an integer of the same
// width, and replaces each instruction that the profile lacks by a call of its routine.
func replaceFloats(m, library *module) {
	for _, f := range library.functions {
		f.isRoutine = true
	}
	routineNamed := map[string]*function{}
	for _, e := range library.exports {
		if e.function != nil {
			e.function.name = e.name
			routineNamed[e.name] = e.function
		}
	}

	lowerInstruction := func(in instruction) instruction {
		if name, found := routineNames[in.op]; found {
			return call(routineNamed[name])
		}
		if op, found := integerOpcodes[in.op]; found {
			in.op = op
		}
		if in.op.opensBlock() {
			in.value = int64(valueType(in.value).integer())
		}
		return in
	}
	for _, f := range m.functions {
		f.signature = f.signature.integer()
		for i, group := range f.locals {
			f.locals[i].valueType = group.valueType.integer()
		}
		f.code = slices.DeleteFunc(f.code, func(in instruction) bool { return in.op.reinterprets() })
		for i, in := range f.code {
			f.code[i] = lowerInstruction(in)
		}
	}
	for i, g := range m.globals {
		m.globals[i].valueType = g.valueType.integer()
		m.globals[i].initial = lowerInstruction(g.initial)
	}
	m.functions = append(m.functions, library.functions...)
}
