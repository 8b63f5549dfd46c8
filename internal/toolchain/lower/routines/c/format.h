// The routines that are the same for both formats. The file that includes this one defines:
//
//   bits, signed_bits   the unsigned and the signed integer type of the format's width
//   FRACTION_BITS       the width of the fraction field
//   FORMAT              "f32" or "f64"
//   NAME(name)          the name with the prefix f32_ or f64_
//
// From the top, a number consists of a sign bit, an exponent field and a fraction field. Its significand is the
// fraction with a leading 1 before it, and its value is significand * 2^(exponent - BIAS - FRACTION_BITS). The
// exponent 0 marks zero and the subnormal numbers, which lack the leading 1 and are scaled as if the exponent were 1.
// The highest exponent marks infinity if the fraction is 0, and otherwise a NaN. Without their signs, numbers are
// ordered like their bits.
//
// A result is assembled by adding its significand, with the leading 1, to an exponent field that is 1 too low. If
// rounding carries out of the significand, the carry thus raises the exponent, if need be to that of infinity.

#define WIDTH (8 * (int)sizeof(bits))
#define SIGN ((bits)1 << (WIDTH - 1))
#define LEADING_ONE ((bits)1 << FRACTION_BITS)
#define FRACTION (LEADING_ONE - 1)
#define INFINITE (SIGN - LEADING_ONE)
#define CANONICAL_NAN (INFINITE | LEADING_ONE >> 1)
#define MAX_EXPONENT ((int)(INFINITE >> FRACTION_BITS))
#define BIAS (MAX_EXPONENT / 2)
#define POWER_OF_TWO(n) ((bits)(BIAS + (n)) << FRACTION_BITS)
#define ONE POWER_OF_TWO(0)

INLINE bits magnitude(bits a) { return a & ~SIGN; }
INLINE bool is_negative(bits a) { return (signed_bits)a < 0; }
INLINE bool is_nan(bits a) { return magnitude(a) > INFINITE; }
INLINE int exponent(bits a) { return magnitude(a) >> FRACTION_BITS; }
INLINE bits sign_and_exponent(bits a) { return a & ~FRACTION; }

// with_sign_of returns -n if a is negative, and otherwise n.
INLINE signed_bits with_sign_of(bits a, bits n) {
  bits ones = (signed_bits)a >> (WIDTH - 1);
  return (n ^ ones) - ones;
}

// is_zero_product reports whether one operand is zero and the other is finite.
INLINE bool is_zero_product(bits a, bits b) {
  return (magnitude(a) == 0 || magnitude(b) == 0) && magnitude(a | b) < INFINITE;
}

// significand returns the significand of a normal number.
INLINE bits significand(bits a) { return (a & FRACTION) | LEADING_ONE; }

// in_range reports whether 2^low <= |a| < 2^high.
INLINE bool in_range(bits a, int low, int high) {
  return (a & INFINITE) - POWER_OF_TWO(low) < POWER_OF_TWO(high) - POWER_OF_TWO(low);
}

// round_and_pack returns the number nearest to x * 2^(e - BIAS - 62), which may be infinite, subnormal or zero. The
// leading bit of x must be bit 62, and its lowest bit may be sticky.
RARE bits NAME(round_and_pack)(bits sign, int e, u64 x) {
  if (e >= MAX_EXPONENT)
    return sign | INFINITE;
  if (e < 1) {
    x = shift_sticky(x, 1 - e < 63 ? 1 - e : 63);
    e = 1;
  }
  return sign | (((bits)(e - 1) << FRACTION_BITS) + shift_rounding(x, 62 - FRACTION_BITS));
}

// Signs

EXPORT(FORMAT ".abs") bits NAME(abs)(bits a) { return magnitude(a); }
EXPORT(FORMAT ".neg") bits NAME(neg)(bits a) { return a ^ SIGN; }
EXPORT(FORMAT ".copysign") bits NAME(copysign)(bits a, bits b) { return magnitude(a) | (b & SIGN); }

// Comparisons

// rank maps the numbers from -infinity to +infinity, in order, to the integers from 0 to MAX_RANK. Both zeros have
// the same rank. Every NaN ranks above MAX_RANK, a negative one because the subtraction wraps around.
#define MAX_RANK (2 * INFINITE)
INLINE bits rank(bits a) { return is_negative(a) ? (SIGN | INFINITE) - a : INFINITE + a; }

// If b is a number, whatever ranks no higher is a number too.
INLINE bool less(bits a, bits b) { return rank(a) < rank(b) && rank(b) <= MAX_RANK; }
INLINE bool less_or_equal(bits a, bits b) { return rank(a) <= rank(b) && rank(b) <= MAX_RANK; }
INLINE bool equal(bits a, bits b) { return (a == b && !is_nan(a)) || magnitude(a | b) == 0; }

EXPORT(FORMAT ".eq") i32 NAME(eq)(bits a, bits b) { return equal(a, b); }
EXPORT(FORMAT ".ne") i32 NAME(ne)(bits a, bits b) { return !equal(a, b); }
EXPORT(FORMAT ".lt") i32 NAME(lt)(bits a, bits b) { return less(a, b); }
EXPORT(FORMAT ".gt") i32 NAME(gt)(bits a, bits b) { return less(b, a); }
EXPORT(FORMAT ".le") i32 NAME(le)(bits a, bits b) { return less_or_equal(a, b); }
EXPORT(FORMAT ".ge") i32 NAME(ge)(bits a, bits b) { return less_or_equal(b, a); }

// precedes reports whether a comes before b in the order of min and max, in which -0 comes before +0.
INLINE bool precedes(bits a, bits b) { return is_negative(a | b) ? a > b : a < b; }

EXPORT(FORMAT ".min") bits NAME(min)(bits a, bits b) {
  if (is_nan(a) || is_nan(b))
    return CANONICAL_NAN;
  return precedes(a, b) ? a : b;
}

EXPORT(FORMAT ".max") bits NAME(max)(bits a, bits b) {
  if (is_nan(a) || is_nan(b))
    return CANONICAL_NAN;
  return precedes(a, b) ? b : a;
}

// Rounding to an integral value

enum direction { TOWARDS_ZERO, AWAY_FROM_ZERO, TO_NEAREST };

INLINE bits round_to_integral(bits a, enum direction direction) {
  if (magnitude(a) >= POWER_OF_TWO(FRACTION_BITS)) // no bits after the point
    return is_nan(a) ? CANONICAL_NAN : a;

  if (magnitude(a) < ONE) {
    bits threshold = direction == TO_NEAREST ? POWER_OF_TWO(-1) : 0;
    bool to_one = direction != TOWARDS_ZERO && magnitude(a) > threshold;
    return (a & SIGN) | (to_one ? ONE : 0);
  }

  // Add what makes the bits after the point carry if the magnitude must grow, and then clear them.
  bits after_point = FRACTION >> (exponent(a) - BIAS);
  if (direction == AWAY_FROM_ZERO)
    a += after_point;
  if (direction == TO_NEAREST) {
    bool odd = significand(a) & (after_point + 1);
    a += (after_point >> 1) + odd;
  }
  return a & ~after_point;
}

EXPORT(FORMAT ".trunc") bits NAME(trunc)(bits a) { return round_to_integral(a, TOWARDS_ZERO); }
EXPORT(FORMAT ".nearest") bits NAME(nearest)(bits a) { return round_to_integral(a, TO_NEAREST); }

EXPORT(FORMAT ".ceil") bits NAME(ceil)(bits a) {
  return round_to_integral(a, is_negative(a) ? TOWARDS_ZERO : AWAY_FROM_ZERO);
}

EXPORT(FORMAT ".floor") bits NAME(floor)(bits a) {
  return round_to_integral(a, is_negative(a) ? AWAY_FROM_ZERO : TOWARDS_ZERO);
}

// Conversions to integers

enum signedness { UNSIGNED, SIGNED };

// fits reports whether a is a number whose integer part fits into an integer of the given width.
INLINE bool fits(bits a, int width, enum signedness signedness) {
  if (signedness == UNSIGNED)
    return magnitude(a) < (is_negative(a) ? ONE : POWER_OF_TWO(width));

  // The first negative number that does not fit is -2^(width-1) - 1. If the format is too coarse for that, it is the
  // neighbour of -2^(width-1).
  bits step = width - 1 < FRACTION_BITS ? LEADING_ONE >> (width - 1) : 1;
  return magnitude(a) < POWER_OF_TWO(width - 1) + (is_negative(a) ? step : 0);
}

// integer_part returns the integer part of a, modulo 2^64, for |a| < 2^64.
INLINE u64 integer_part(bits a) {
  if (magnitude(a) < ONE)
    return 0;
  u64 at_top = (u64)significand(a) << (63 - FRACTION_BITS);
  u64 n = at_top >> (BIAS + 63 - exponent(a));
  return is_negative(a) ? -n : n;
}

INLINE u64 truncate_or_trap(bits a, int width, enum signedness signedness) {
  if (!fits(a, width, signedness))
    __builtin_trap();
  return integer_part(a);
}

INLINE u64 truncate_or_saturate(bits a, int width, enum signedness signedness) {
  if (fits(a, width, signedness))
    return integer_part(a);
  if (is_nan(a))
    return 0;
  u64 highest = UINT64_MAX >> (64 - width + (signedness == SIGNED));
  u64 lowest = signedness == SIGNED ? ~highest : 0;
  return is_negative(a) ? lowest : highest;
}

EXPORT("i32.trunc_" FORMAT "_s") u32 NAME(to_i32)(bits a) { return truncate_or_trap(a, 32, SIGNED); }
EXPORT("i32.trunc_" FORMAT "_u") u32 NAME(to_u32)(bits a) { return truncate_or_trap(a, 32, UNSIGNED); }
EXPORT("i64.trunc_" FORMAT "_s") u64 NAME(to_i64)(bits a) { return truncate_or_trap(a, 64, SIGNED); }
EXPORT("i64.trunc_" FORMAT "_u") u64 NAME(to_u64)(bits a) { return truncate_or_trap(a, 64, UNSIGNED); }

EXPORT("i32.trunc_sat_" FORMAT "_s") u32 NAME(to_i32_sat)(bits a) { return truncate_or_saturate(a, 32, SIGNED); }
EXPORT("i32.trunc_sat_" FORMAT "_u") u32 NAME(to_u32_sat)(bits a) { return truncate_or_saturate(a, 32, UNSIGNED); }
EXPORT("i64.trunc_sat_" FORMAT "_s") u64 NAME(to_i64_sat)(bits a) { return truncate_or_saturate(a, 64, SIGNED); }
EXPORT("i64.trunc_sat_" FORMAT "_u") u64 NAME(to_u64_sat)(bits a) { return truncate_or_saturate(a, 64, UNSIGNED); }

// Conversions from integers

// from_unsigned returns the number nearest to n, which must be below 2^width.
INLINE bits from_unsigned(u64 n, int width) {
  if (n == 0)
    return 0;
  u64 zeros = leading_zeros(n);
  u64 at_top = n << zeros;
  bits exponent_field = POWER_OF_TWO(62) - ((bits)zeros << FRACTION_BITS);
  if (width <= FRACTION_BITS) // exact
    return exponent_field + (at_top >> (63 - FRACTION_BITS));

  u64 x = width < 64 ? at_top >> 1 : shift_sticky(at_top, 1); // leaves room for the carry
  return exponent_field + shift_rounding(x, 62 - FRACTION_BITS);
}

EXPORT(FORMAT ".convert_i32_u") bits NAME(from_u32)(u32 n) { return from_unsigned(n, 32); }
EXPORT(FORMAT ".convert_i64_u") bits NAME(from_u64)(u64 n) { return from_unsigned(n, 64); }

EXPORT(FORMAT ".convert_i32_s") bits NAME(from_i32)(i32 n) {
  return (n < 0 ? SIGN : 0) | from_unsigned(n < 0 ? -(u32)n : (u32)n, 32);
}

EXPORT(FORMAT ".convert_i64_s") bits NAME(from_i64)(i64 n) {
  return (n < 0 ? SIGN : 0) | from_unsigned(n < 0 ? -(u64)n : (u64)n, 64);
}
