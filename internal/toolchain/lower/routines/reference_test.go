package routines

import (
	"fmt"
	"math"
)

// An operation is an instruction with its definition in Go's arithmetic. Each definition has at most one inexact
// operator, so that the compiler has nothing to fuse.
type operation struct {
	name    string
	operand valueType
	binary  bool
	boolean bool // the result is an i32, whatever the name begins with
	want    func(a, b uint64) uint64
	traps   func(a uint64) bool // nil if the instruction never traps
}

func operations() []operation {
	all := []operation{
		unary("f32.demote_f64", f64, func(a uint64) uint64 { return f32.bits(f64.float(a)) }),
		unary("f64.promote_f32", f32, func(a uint64) uint64 { return f64.bits(f32.float(a)) }),
		unary("i32.extend8_s", i32, func(a uint64) uint64 { return uint64(uint32(int8(a))) }),
		unary("i32.extend16_s", i32, func(a uint64) uint64 { return uint64(uint32(int16(a))) }),
		unary("i64.extend8_s", i64, func(a uint64) uint64 { return uint64(int8(a)) }),
		unary("i64.extend16_s", i64, func(a uint64) uint64 { return uint64(int16(a)) }),
		unary("i64.extend32_s", i64, func(a uint64) uint64 { return uint64(int32(a)) }),
	}
	all = append(all, formatOperations[float32]("f32", f32)...)
	return append(all, formatOperations[float64]("f64", f64)...)
}

func unary(name string, operand valueType, want func(a uint64) uint64) operation {
	return operation{name: name, operand: operand, want: func(a, _ uint64) uint64 { return want(a) }}
}

// formatOperations returns the operations that both formats have.
func formatOperations[F float32 | float64](format string, v valueType) []operation {
	onBits := func(name string, want func(a, b uint64) uint64) operation {
		return operation{name: format + "." + name, operand: v, binary: true, want: want}
	}
	arithmetic := func(name string, f func(x, y F) F) operation {
		return onBits(name, func(a, b uint64) uint64 { return v.bits(float64(f(F(v.float(a)), F(v.float(b))))) })
	}
	comparison := func(name string, f func(x, y F) bool) operation {
		op := onBits(name, func(a, b uint64) uint64 {
			if f(F(v.float(a)), F(v.float(b))) {
				return 1
			}
			return 0
		})
		op.boolean = true
		return op
	}
	function := func(name string, f func(float64) float64) operation {
		return unary(format+"."+name, v, func(a uint64) uint64 { return v.bits(f(v.float(a))) })
	}
	conversion := func(name string, from valueType, f func(n uint64) F) operation {
		return unary(format+"."+name, from, func(n uint64) uint64 { return v.bits(float64(f(n))) })
	}

	all := []operation{
		unary(format+".abs", v, func(a uint64) uint64 { return a &^ v.sign() }),
		unary(format+".neg", v, func(a uint64) uint64 { return a ^ v.sign() }),
		onBits("copysign", func(a, b uint64) uint64 { return a&^v.sign() | b&v.sign() }),
		arithmetic("add", func(x, y F) F { return x + y }),
		arithmetic("sub", func(x, y F) F { return x - y }),
		arithmetic("mul", func(x, y F) F { return x * y }),
		arithmetic("div", func(x, y F) F { return x / y }),
		arithmetic("min", func(x, y F) F { return min(x, y) }),
		arithmetic("max", func(x, y F) F { return max(x, y) }),
		comparison("eq", func(x, y F) bool { return x == y }),
		comparison("ne", func(x, y F) bool { return x != y }),
		comparison("lt", func(x, y F) bool { return x < y }),
		comparison("gt", func(x, y F) bool { return x > y }),
		comparison("le", func(x, y F) bool { return x <= y }),
		comparison("ge", func(x, y F) bool { return x >= y }),
		function("ceil", math.Ceil),
		function("floor", math.Floor),
		function("trunc", math.Trunc),
		function("nearest", math.RoundToEven),
		function("sqrt", math.Sqrt),
		conversion("convert_i32_s", i32, func(n uint64) F { return F(int32(n)) }),
		conversion("convert_i32_u", i32, func(n uint64) F { return F(uint32(n)) }),
		conversion("convert_i64_s", i64, func(n uint64) F { return F(int64(n)) }),
		conversion("convert_i64_u", i64, func(n uint64) F { return F(n) }),
	}
	for _, to := range []valueType{i32, i64} {
		all = append(all, truncations(format, v, to, "s")...)
		all = append(all, truncations(format, v, to, "u")...)
	}
	return all
}

// truncations returns the trapping and the saturating conversion to an integer, which is signed if suffix is "s".
func truncations(format string, from, to valueType, suffix string) []operation {
	var lowest uint64
	highest := to.mask()
	start := 0.0 // the integers are those in [start, end)
	end := math.Ldexp(1, to.width)
	if suffix == "s" {
		lowest = to.sign()
		highest = to.sign() - 1
		end /= 2
		start = -end
	}

	// Go leaves the conversion of a number that does not fit undefined.
	saturate := func(a uint64) uint64 {
		switch x := math.Trunc(from.float(a)); {
		case math.IsNaN(x):
			return 0
		case x < start:
			return lowest
		case x >= end:
			return highest
		case x < 0:
			return uint64(int64(x)) & to.mask()
		default:
			return uint64(x)
		}
	}
	saturating := unary(fmt.Sprintf("i%d.trunc_sat_%s_%s", to.width, format, suffix), from, saturate)
	trapping := unary(fmt.Sprintf("i%d.trunc_%s_%s", to.width, format, suffix), from, saturate)
	trapping.traps = func(a uint64) bool {
		x := math.Trunc(from.float(a))
		return math.IsNaN(x) || x < start || x >= end
	}
	return []operation{saturating, trapping}
}
