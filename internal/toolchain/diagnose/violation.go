package diagnose

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// An explanation is a cause in the terms of C, with its remedy.
type explanation struct{ cause, remedy string }

// A Build has what is known about a module besides its bytes. Every field is optional.
type Build struct {
	Names []string // of the functions, in order
	Added []bool   // whether lowering added the function with that index

	// Symbols is the output of the link that wrote Linked, repeated with --emit-relocs. It names the variables. Linked
	// is the module itself, or the input from which it was lowered.
	Linked, Symbols []byte
}

// Violation explains why module breaks a rule of the profile, and what to change. It does not repeat broken's text.
// culprits has a few lines on the functions, variables or imports that are to blame, with their names escaped.
func (b Build) Violation(module []byte, broken *profile.Error) (text string, culprits []string) {
	e, culprits := b.explain(module, broken)
	return remedy.Text(e.cause, e.remedy), culprits
}

// WithViolation adds the explanation to an error that wraps a *profile.Error. It returns any other error unchanged.
func (b Build) WithViolation(module []byte, err error) error {
	broken, ok := errors.AsType[*profile.Error](err)
	if !ok {
		return err
	}
	e, culprits := b.explain(module, broken)
	return remedy.With(withLines(fmt.Errorf("%w; %s", err, e.cause), culprits), e.remedy)
}

// WithLargestParts adds the largest functions and variables of module to err.
func (b Build) WithLargestParts(module []byte, err error) error {
	culprits, _ := newInquiry(module, b).size()
	return withLines(err, culprits)
}

// withLines returns err followed by the indented lines.
func withLines(err error, lines []string) error {
	parts := []error{err}
	for _, line := range lines {
		parts = append(parts, errors.New("  "+line))
	}
	return errors.Join(parts...)
}

// WithViolation is like [Build.WithViolation] for a module of which only the bytes are known.
func WithViolation(module []byte, err error) error { return Build{}.WithViolation(module, err) }

func (b Build) explain(module []byte, broken *profile.Error) (e explanation, culprits []string) {
	e = explainViolation(module, broken)
	q := newInquiry(module, b)
	if f := itemAt(q.module.defined, broken.Offset); f != nil {
		e.cause = fmt.Sprintf("in %s: %s", f, e.cause)
	}

	switch broken.Reason {
	case profile.ReasonImport:
		culprits = q.imports()
	case profile.ReasonModuleSize:
		var advice string
		culprits, advice = q.size()
		e.remedy = cmp.Or(advice, e.remedy)
	case profile.ReasonFunctionCount:
		culprits = q.code()
		e.remedy = q.withChecksOff(e.remedy)
	case profile.ReasonLocals, profile.ReasonNesting, profile.ReasonBlocks:
		e.remedy = q.withChecksOff(e.remedy)
	case profile.ReasonMemory:
		if q.module.memoryPages() > profile.MaxMemoryPages {
			culprits = q.memory()
			e.remedy = "make the largest arrays smaller, or reduce SAMPLES or STACK_BYTES"
		}
	}
	return e, culprits
}

const (
	lowerIt       = `build it with the current build.sh of "lacre module new", or run "lacre module lower"`
	compileForMVP = "compile with --target=wasm32 -mcpu=mvp and without -m flags that enable extensions"
	splitFunction = "split the function, and mark its parts __attribute__((noinline))"
	useHeader     = "include lacre.h in exactly one source file, and leave its exports unchanged"
)

var (
	floatingPoint   = explanation{"the module uses float or double", lowerIt}
	functionPointer = explanation{"the module uses a function pointer, as qsort does", lowerIt}
	growingMemory   = explanation{"the module reads or changes the size of its memory, as malloc does", lowerIt}
	newerOperation  = explanation{"the module uses newer instructions for casts, memcpy or memset", lowerIt}
	vectors         = explanation{"the module uses vector types (SIMD)", compileForMVP}
	extension       = explanation{"the module uses an extension of WebAssembly, such as threads, exceptions or " +
		"tail calls", compileForMVP}
	damaged = explanation{"the file is damaged, or a tool wrote invalid WebAssembly", "copy or build the module again"}
)

// byReason has the explanation of each rule. explainViolation refines some of them.
var byReason = map[profile.Reason]explanation{
	profile.ReasonModuleSize: {
		fmt.Sprintf("the module is larger than %d KiB", profile.MaxModuleBytes>>10),
		"remove the code and the tables that the measurement does not need"},
	profile.ReasonMagic: {"the file is not WebAssembly", "give the .wasm file that build.sh writes"},
	profile.ReasonInteger: {"the file is damaged, or is an object file that was not linked",
		"build the module again with build.sh"},
	profile.ReasonSectionOrder: {"the module has names or debugging information after its identity, or is damaged",
		"link with --strip-all, or build it with build.sh"},
	profile.ReasonSection: extension,
	profile.ReasonImport: {"the module needs something from outside, but the sandbox has no files, clock or console",
		"remove calls such as printf, snprintf, fopen, time and exit, and compile every source file that the module " +
			"needs"},
	profile.ReasonStart: {"the module runs code when it is loaded",
		"remove constructors and -pthread, and initialise variables at the start of run"},
	profile.ReasonElement: functionPointer,
	profile.ReasonTable:   functionPointer,
	profile.ReasonCustom: {"the module lacks its name and version, or has debugging information",
		"define MODULE before including lacre.h, and link with --strip-all or build it with build.sh"},
	profile.ReasonIdentity: {"MODULE is not a name and a version, or several source files include lacre.h",
		`write it as in #define MODULE "gas-meter 1.0.0", and include lacre.h in one source file only`},
	profile.ReasonMemory: {
		fmt.Sprintf("the memory can grow, or exceeds %d MiB", profile.MaxMemoryPages*profile.PageBytes>>20),
		"link with --max-memory equal to the initial size, or build it with build.sh"},
	profile.ReasonType: {"a function returns several values", compileForMVP},
	profile.ReasonValueType: {"the module uses a type that is neither an integer nor a C pointer, such as a reference",
		compileForMVP},
	profile.ReasonTypeCount: {fmt.Sprintf("the functions have more than %d different signatures", profile.MaxTypes),
		"remove unused functions, or pass their arguments in a struct"},
	profile.ReasonFunctionCount: {
		fmt.Sprintf("the module has more than %d functions, including those of libraries, or is damaged",
			profile.MaxFunctions),
		"remove printf and unused code, and declare small functions static inline so that the compiler inlines " +
			"them, or build with CFLAGS=-finline-functions sh build.sh"},
	profile.ReasonGlobalCount: {
		fmt.Sprintf("the module has more than %d WebAssembly globals; C variables do not count", profile.MaxGlobals),
		"compile without -fPIC, and link without --export-all"},
	profile.ReasonGlobal: {"a WebAssembly global does not start with a constant, as in a shared library",
		"compile without -fPIC, and link without -shared"},
	profile.ReasonDataCount: {
		fmt.Sprintf("the initialised data has more than %d segments", profile.MaxDataSegments),
		"remove section attributes from variables, and link without --no-merge-data-segments"},
	profile.ReasonData: {"initialised data overlaps, has no fixed address, or is not below the input",
		"leave the input without an initialiser, as lacre.h does, and build without -pthread"},
	profile.ReasonLocals: {
		fmt.Sprintf("a function has more than %d parameters, variables and temporary values", profile.MaxLocals),
		"compile with -O2 or -Os; if that is not enough, " + splitFunction},
	profile.ReasonOpcode: extension,
	profile.ReasonNesting: {
		fmt.Sprintf("a function nests more than %d blocks; each case of a switch counts as one", profile.MaxNesting),
		"replace a long switch by a table of values, or " + splitFunction},
	profile.ReasonBlocks: {fmt.Sprintf("a function has more than %d branches and loops", profile.MaxBlocks),
		"compile with -fno-unroll-loops, or " + splitFunction},
	profile.ReasonBranchTable: {fmt.Sprintf("a switch spans more than %d values", profile.MaxBranchTable),
		"replace it by a table of values, or compile with -fno-jump-tables"},
	profile.ReasonOperands: {fmt.Sprintf("an expression needs more than %d values at once", profile.MaxOperands),
		"compute it in a loop, or " + splitFunction},
	profile.ReasonRecursion: {
		"a function calls itself, directly or through others; a call through a pointer counts as a call of every " +
			"function of that type whose address is taken",
		"replace recursion by a loop with an array of fixed size, and a call through a pointer by a direct call"},
	profile.ReasonExport: {"the module does not export exactly its memory and the six functions of lacre.h",
		useHeader + "; link with --no-entry and without --export flags"},
	profile.ReasonSignature: {"an exported function has a signature other than that in lacre.h", useHeader},
	profile.ReasonGetter: {"a function such as input_ptr computes its result instead of returning a constant",
		"compile with -O2 or -Os and without -fPIC, and keep the input and the output in static variables"},
	profile.ReasonABIVersion: {"abi_version does not return 1", useHeader},
	profile.ReasonInputRegion: {"the input is smaller than its header, or extends beyond the memory",
		"make input_ptr and input_cap return the address and the size of one static variable, as lacre.h does"},
	profile.ReasonOutputRegion: {
		fmt.Sprintf("the output is not %d to %d bytes long, or is not below the input",
			profile.MinOutputBytes, profile.MaxOutputBytes),
		"check VALUES, and keep the output before the input in one struct, as lacre.h does"},

	profile.ReasonTruncated:    damaged,
	profile.ReasonTrailing:     damaged,
	profile.ReasonIndex:        damaged,
	profile.ReasonTypeMismatch: damaged,
	profile.ReasonAlignment:    damaged,
	profile.ReasonImmutable:    damaged,
	profile.ReasonControl:      damaged,
}

func explainViolation(module []byte, broken *profile.Error) explanation {
	e := byReason[broken.Reason]
	if broken.Offset < 0 || broken.Offset >= len(module) {
		return e
	}

	found := module[broken.Offset:]
	switch broken.Reason {
	case profile.ReasonOpcode:
		return explainOpcode(found)
	case profile.ReasonValueType:
		return explainType(found)
	case profile.ReasonSection:
		const dataCount = 12 // compilers write this section together with memory.copy and memory.fill
		if found[0] == dataCount {
			return newerOperation
		}
	}
	return e
}

// explainOpcode explains the forbidden instruction at the start of code. The numbers are those of the WebAssembly Core
// Specification 2.0, section 5.4.
func explainOpcode(code []byte) explanation {
	switch op := code[0]; {
	case op == 0x11:
		return functionPointer
	case op == 0x3f, op == 0x40:
		return growingMemory
	case 0x2a <= op && op <= 0xbf: // the profile allows every other instruction in this range
		return floatingPoint
	case 0xc0 <= op && op <= 0xc4: // sign extension
		return newerOperation
	case op == 0xfd:
		return vectors
	case op != 0xfc || len(code) < 2:
		return extension
	case code[1] <= 7: // saturating conversions
		return floatingPoint
	case code[1] == 10, code[1] == 11: // memory.copy, memory.fill
		return newerOperation
	}
	return extension
}

// explainType explains the forbidden type at the start of found, which may also be the instruction that opens a block.
func explainType(found []byte) explanation {
	const f32, f64, v128 = 0x7d, 0x7c, 0x7b
	valueType := found[0]
	if op := profile.Opcode(found[0]); profile.OpBlock <= op && op <= profile.OpIf && len(found) > 1 {
		valueType = found[1]
	}
	switch valueType {
	case f32, f64:
		return floatingPoint
	case v128:
		return vectors
	}
	return byReason[profile.ReasonValueType]
}
