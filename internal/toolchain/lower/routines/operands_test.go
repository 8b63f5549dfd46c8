package routines

import (
	"math"
	"math/rand/v2"
)

// A valueType describes the operands of one type, which the tests hold as bits in a uint64.
type valueType struct {
	width        int
	fractionBits int // 0 for an integer
}

var (
	i32 = valueType{width: 32}
	i64 = valueType{width: 64}
	f32 = valueType{width: 32, fractionBits: 23}
	f64 = valueType{width: 64, fractionBits: 52}
)

func (v valueType) mask() uint64     { return math.MaxUint64 >> (64 - v.width) }
func (v valueType) sign() uint64     { return 1 << (v.width - 1) }
func (v valueType) maxExponent() int { return 1<<(v.width-1-v.fractionBits) - 1 }
func (v valueType) bias() int        { return v.maxExponent() / 2 }

// float returns the number with the given bits. Every f32 is exactly a float64.
func (v valueType) float(bits uint64) float64 {
	if v == f32 {
		return float64(math.Float32frombits(uint32(bits)))
	}
	return math.Float64frombits(bits)
}

// bits returns the bits of the number nearest to x, or the canonical NaN.
func (v valueType) bits(x float64) uint64 {
	switch {
	case v == f32 && math.IsNaN(x):
		return 0x7fc00000
	case v == f32:
		return uint64(math.Float32bits(float32(x)))
	case math.IsNaN(x):
		return 0x7ff8000000000000
	}
	return math.Float64bits(x)
}

// boundaries returns the values at which an instruction, or the path through a routine, changes.
func (v valueType) boundaries() []uint64 {
	if v.fractionBits == 0 {
		return v.integerBoundaries()
	}

	exponents := []int{0, 1, 2, v.fractionBits + 1, 31, 32, 63, 64}
	exponents = append(exponents, v.maxExponent()-2, v.maxExponent()-1, v.maxExponent())
	for _, power := range []int{
		-257, -256, -151, -150, -149, -127, -126, -64, -63, -62, -54, -53, -25, -24, -2, -1,
		0, 1, 22, 23, 24, 30, 31, 32, 51, 52, 53, 62, 63, 64, 127, 128, 255, 256,
	} {
		if e := v.bias() + power; e > 0 && e < v.maxExponent() {
			exponents = append(exponents, e)
		}
	}

	half := uint64(1) << (v.fractionBits - 1)
	var values []uint64
	for _, e := range exponents {
		for _, fraction := range []uint64{0, 1, half, 2*half - 1} {
			bits := uint64(e)<<v.fractionBits | fraction
			values = append(values, bits, bits|v.sign())
		}
	}
	for _, x := range []float64{2.5, 1<<31 + 1, math.MaxFloat32 + 1<<103} { // the last is a tie with 2^128
		for _, bits := range []uint64{v.bits(x) - 1, v.bits(x), v.bits(x) + 1} {
			values = append(values, bits, bits|v.sign())
		}
	}
	return values
}

// integerBoundaries returns the sums of two powers of two, which include ties, with their neighbours and negations.
func (v valueType) integerBoundaries() []uint64 {
	var values []uint64
	for high := range v.width {
		for low := range high + 1 {
			n := uint64(1)<<high | 1<<low
			for _, near := range []uint64{n - 1, n, n + 1} {
				values = append(values, near&v.mask(), -near&v.mask())
			}
		}
	}
	return values
}

// pattern returns n random bits. Most have long runs of equal bits, which lead to carries, ties and near ties.
func pattern(r *rand.Rand, n int) uint64 {
	var bits uint64
	switch r.IntN(4) {
	case 0:
		bits = r.Uint64()
	case 1: // trailing zeros, perhaps with a stray bit
		bits = r.Uint64()<<r.IntN(n+1) | uint64(r.IntN(2))<<r.IntN(n)
	case 2: // a few ones
		for range r.IntN(4) {
			bits |= 1 << r.IntN(n)
		}
	case 3: // a few runs
		for range 1 + r.IntN(4) {
			bits ^= math.MaxUint64 << r.IntN(n)
		}
	}
	return bits & (math.MaxUint64 >> (64 - n))
}

// within returns a random integer from -limit to limit.
func within(r *rand.Rand, limit int) int { return r.IntN(2*limit+1) - limit }

// nudge returns bits, or a neighbour up to two steps away.
func (v valueType) nudge(r *rand.Rand, bits uint64) uint64 {
	return (bits + uint64(within(r, 2))) & v.mask()
}

// withExponent returns a number with a random sign and fraction, and the valid exponent nearest to e.
func (v valueType) withExponent(r *rand.Rand, e int) uint64 {
	e = min(max(e, 0), v.maxExponent())
	return r.Uint64()&v.sign() | uint64(e)<<v.fractionBits | pattern(r, v.fractionBits)
}

// random returns an operand.
func (v valueType) random(r *rand.Rand) uint64 {
	if v.fractionBits == 0 {
		n := pattern(r, 1+r.IntN(v.width))
		if r.IntN(2) == 0 {
			n = -n
		}
		return n & v.mask()
	}

	switch r.IntN(8) {
	case 0:
		return r.Uint64() & v.mask()
	case 1: // subnormal, or nearly
		return v.withExponent(r, within(r, 3))
	case 2: // nearly infinite, infinite, or a NaN
		return v.withExponent(r, v.maxExponent()-r.IntN(4))
	case 3: // the range of f32, and a little more
		return v.withExponent(r, v.bias()+within(r, 155))
	case 4: // near the square of a number, or of the midpoint between two neighbours
		root := v.withExponent(r, v.bias()+within(r, v.bias()/2+v.fractionBits/2))
		return v.nudge(r, v.bits(v.float(root)*v.float(root+uint64(r.IntN(2)))))
	}
	return v.withExponent(r, v.bias()+within(r, 66)) // the range of the integers, and the fast paths
}

// partner returns a second operand for a.
func (v valueType) partner(r *rand.Rand, a uint64) uint64 {
	exponent := int((a &^ v.sign()) >> v.fractionBits)
	switch r.IntN(8) {
	case 0: // the significands overlap, or nearly
		return v.withExponent(r, exponent+within(r, v.fractionBits+13))
	case 1:
		return v.withExponent(r, exponent+within(r, 2))
	case 2: // the leading bits cancel
		return a ^ r.Uint64()&v.sign() ^ pattern(r, 1+r.IntN(v.fractionBits))

	// The next three aim the sum, the product and the quotient at a number such as random returns.
	case 3:
		return v.nudge(r, v.bits(v.float(v.random(r))-v.float(a)))
	case 4:
		return v.nudge(r, v.bits(v.float(v.random(r))/v.float(a)))
	case 5:
		return v.nudge(r, v.bits(v.float(a)/v.float(v.random(r))))
	}
	return v.random(r)
}
