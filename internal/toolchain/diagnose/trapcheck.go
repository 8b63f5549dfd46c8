package diagnose

import (
	"slices"
	"strings"
)

// handlerPrefix begins the name of each function that the compiler calls when a check fails.
const handlerPrefix = "__ubsan_handle_"

// nullArgument is called by the check in front of the C library, which belongs to no source file.
const nullArgument = "lacre_null_argument"

// A check is one of those that the starter's build.sh compiles into a module.
type check struct {
	name string // in CHECKS_OFF
	explanation
}

const (
	nullRemedy     = "test the pointer first, and return a refusal's code if it is null"
	overflowRemedy = "use a wider type, or bound the operands and return a refusal's code"
)

// checks has the check that calls each function of lacre_checks.h, by the function's name without the compiler's
// prefix and suffix.
var checks = map[string]check{
	"type_mismatch": {"null", explanation{"a null pointer was used", nullRemedy}},
	"pointer_overflow": {"null", explanation{
		"an index or offset was applied to a null pointer, or took a pointer beyond all addresses",
		"check that the pointer is not null, and that an unsigned index has not gone below 0"}},
	nullArgument: {"null", explanation{"a null pointer was passed to the C library", nullRemedy}},
	"out_of_bounds": {"bounds", explanation{"an index is outside its array",
		"check the index first, or make the array larger"}},
	"vla_bound_not_positive": {"bounds", explanation{"the length of a local array is zero or negative",
		"check the length first"}},
	"add_overflow":    {"overflow", explanation{"a signed addition overflowed", overflowRemedy}},
	"sub_overflow":    {"overflow", explanation{"a signed subtraction overflowed", overflowRemedy}},
	"mul_overflow":    {"overflow", explanation{"a signed multiplication overflowed", overflowRemedy}},
	"negate_overflow": {"overflow", explanation{"the smallest integer was negated", overflowRemedy}},
	"shift_out_of_bounds": {"shift", explanation{"a shift count is negative, or not less than the width of the type",
		"check the count first, or shift a wider type"}},
}

// explainCheck explains a trap in the named function, and reports whether that function belongs to a check.
func explainCheck(function string) (explanation, bool) {
	key := function
	if handler, found := strings.CutPrefix(function, handlerPrefix); found {
		key, _, _ = strings.Cut(handler, "_minimal")
	}
	c, found := checks[key]
	if !found {
		return explanation{}, false
	}
	c.remedy += "; if the code is correct, switch the check off with CHECKS_OFF=" + c.name
	if key != nullArgument {
		c.remedy += ":FILE"
	}
	return c.explanation, true
}

// withoutHandlers returns calls without the functions that only report a failed check, so that the first one is the
// function with the fault.
func withoutHandlers(calls []Function) []Function {
	return slices.DeleteFunc(slices.Clone(calls), func(f Function) bool {
		return strings.HasPrefix(f.Name, handlerPrefix) || f.Name == nullArgument
	})
}
