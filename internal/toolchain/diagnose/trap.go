package diagnose

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/sandbox"
)

// The traps that the profile's instructions can cause. wazero exports neither their errors nor a code.
const (
	trapUnreachable    = "unreachable"
	trapDivisionByZero = "integer divide by zero"
	trapOverflow       = "integer overflow"
	trapOutsideMemory  = "out of bounds memory access"
)

// explain explains a call that trapped or gave a malformed result in the sandbox.
func (t *trace) explain(outcome sandbox.Outcome) (explanation, error) {
	switch {
	case outcome == sandbox.Trapped && len(t.calls) > 0:
		return t.explainTrap(), nil
	case outcome == sandbox.MalformedOutput && t.trap == "":
		return t.explainOutput(), nil
	}
	return explanation{}, errors.New("the traced call did not end as it did in the sandbox")
}

// explainTrap relies on the names of the functions in the libraries and in the starter's headers, and on those that
// "lacre module lower" gives to its routines: each is named after the instruction that it replaces.
func (t *trace) explainTrap() explanation {
	name := t.calls[0].Name
	if found, isCheck := explainCheck(name); isCheck {
		return found
	}
	switch {
	case t.trap == trapDivisionByZero:
		return explanation{"an integer division or remainder by zero",
			"check the divisor first, and return a refusal's code if it is zero"}
	case t.trap == trapOverflow:
		return explanation{"the smallest integer was divided by -1", "check the operands first, or use a wider type"}
	case t.trap == trapOutsideMemory, name == "memory.copy", name == "memory.fill":
		return t.explainAccess()
	case t.trap != trapUnreachable:
		return explanation{t.trap, "check the function's code"}
	case slices.ContainsFunc(t.calls, raisesRustPanic):
		return rustPanic
	case slices.ContainsFunc(t.calls, func(f Function) bool { return f.Name == "__assert_fail" }):
		return explanation{"an assert failed",
			"correct the code; if a recording can break the condition, return a refusal's code instead"}
	case slices.ContainsFunc(t.calls, isOperatorNew):
		return explanation{"the heap was exhausted in operator new",
			"allocate less; a module has 4 MiB of memory in all"}
	case strings.HasPrefix(name, "__ubsan_handle_divrem_overflow"):
		return explanation{"an integer division or remainder by zero, or of the smallest integer by -1",
			"check the operands first, and return a refusal's code if the divisor is zero"}
	case name == "abort":
		return explanation{"abort was called", "return a refusal's code instead"}
	case name == "call_indirect":
		return explanation{"a call through a function pointer that is null or has the wrong type",
			"set the pointer before the call, and do not cast it to another type"}
	case name == "call_indirect.recursion":
		return explanation{"recursion through a function pointer: a function was called while it was still active",
			"replace the recursion by a loop; if a helper such as a root finder is nested, give each level its own"}
	case name == "lacre_check_heap":
		return explanation{"the heap was exhausted, but the module went on without the memory",
			"check what malloc returns, and allocate less; a module has 4 MiB of memory in all"}
	case strings.HasPrefix(name, "i32.trunc_f"), strings.HasPrefix(name, "i64.trunc_f"),
		strings.HasPrefix(name, "__ubsan_handle_float_cast_overflow"):
		return explanation{"a NaN, an infinity or a number out of range was converted to an integer",
			"check the number before the cast, and return a refusal's code if it does not fit"}
	}
	// The compiler's check local-bounds and the checks of libc++ call no function that could tell them apart.
	return explanation{"the instruction unreachable, which stands for an access outside an array or outside a C++ " +
		"container, a failed assert, abort, __builtin_trap or undefined behaviour",
		"look for these in the function and in those inlined into it, first for a pointer past the end of a table; " +
			"if an access is correct, switch its check off with CHECKS_OFF=bounds:FILE"}
}

func isOperatorNew(f Function) bool { return strings.HasPrefix(f.Name, "operator new") }

// explainAccess explains an access outside memory.
func (t *trace) explainAccess() explanation {
	if t.stackBytes > 0 && t.stackUsed > t.stackBytes {
		return explanation{
			fmt.Sprintf("stack overflow: these calls need at least %d bytes, but the stack has %d",
				t.stackUsed, t.stackBytes),
			"build with a larger STACK_BYTES, or make large local arrays static"}
	}
	return explanation{"an access outside memory; likely causes are a wrong index or pointer, and too small a stack",
		"check indices, pointers and lengths; if they are right, build with a larger STACK_BYTES"}
}

// explainOutput finds the rule of the ABI that a result breaks.
func (t *trace) explainOutput() explanation {
	const headerBytes, valueBytes, maxCode = 8, 8, 99
	code := binary.LittleEndian.Uint32(t.output)
	values := binary.LittleEndian.Uint32(t.output[4:])
	if code > maxCode {
		return explanation{fmt.Sprintf("the result code is %d, but must be 0 to %d", int32(code), maxCode),
			"return VALID or one of the schema's refusal codes from run"}
	}
	return explanation{
		fmt.Sprintf("measure returned %d bytes, but a count of %d values needs %d, and the output holds %d",
			t.outputLength, values, headerBytes+valueBytes*uint64(values), len(t.output)),
		"leave the count of values and the length to lacre.h, and look for a write outside an array"}
}
