// Arithmetic in format binary32: a sign, 8 bits of exponent and 23 bits of fraction. See format.h for the terms.
//
// Rare operands are promoted to binary64, and the result is demoted. Rounding twice gives the same result as rounding
// once for +, -, *, / and sqrt, because binary64 has at least 2 * 24 + 2 bits of precision.
#include "routines.h"

typedef f32 bits;
typedef i32 signed_bits;
#define FRACTION_BITS 23
#define FORMAT "f32"
#define NAME(name) f32_##name
#include "format.h"

// Demotion

#define F64_INFINITE 0x7ff0000000000000
#define F64_POWER_OF_TWO(n) ((f64)(1023 + (n)) << 52)

RARE f32 f32_demote_rare(f64 a) {
  f32 sign = (a >> 32) & SIGN;
  f64 size = a & INT64_MAX;
  if (size > F64_INFINITE)
    return CANONICAL_NAN;
  if (size < F64_POWER_OF_TWO(-1022))
    return sign;
  return f32_round_and_pack(sign, (int)(size >> 52) - 1023 + BIAS, (a << 11 | 1ull << 63) >> 1);
}

EXPORT("f32.demote_f64") __attribute__((noinline)) f32 f32_demote_f64(f64 a) {
  f64 size = a & INT64_MAX;
  if (size < F64_POWER_OF_TWO(-126) || size >= F64_POWER_OF_TWO(128))
    return f32_demote_rare(a);

  // Change the bias, and round exponent and fraction as one integer.
  f32 sign = (a >> 32) & SIGN;
  return sign | shift_rounding(size - F64_POWER_OF_TWO(-BIAS), 52 - FRACTION_BITS);
}

// Addition and subtraction

RARE f32 f32_add_via_f64(f32 a, f32 b) { return f32_demote_f64(f64_add(f64_promote_f32(a), f64_promote_f32(b))); }

RARE f32 f32_add_rare(f32 a, f32 b) {
  if (magnitude(a | b) == 0)
    return a & b;
  return f32_add_via_f64(a, b);
}

INLINE f32 add(f32 a, f32 b) {
  f32 large = magnitude(a) > magnitude(b) ? a : b;
  f32 small = a ^ b ^ large;

  // In this range the sum is zero or normal, and an operand that is zero or subnormal is too distant to matter.
  if (!in_range(large, -95, 127))
    return f32_add_rare(large, small);
  u32 distance = ((large >> FRACTION_BITS) - (small >> FRACTION_BITS)) & MAX_EXPONENT; // between the exponents
  if (UNLIKELY(distance > 31))
    return large; // small is far less than half of the last place
  if (UNLIKELY((a ^ b) == SIGN))
    return 0;

  // The sum is exact. If it has the exponent of large, it has 40 - distance leading zeros.
  u64 sum = ((u64)significand(large) << distance) + with_sign_of(a ^ b, significand(small));
  u64 zeros = leading_zeros(sum);
  f32 field = ((large >> FRACTION_BITS) - 1 + (40 - distance) - (u32)zeros) << FRACTION_BITS;
  return field + shift_rounding(sum << zeros >> 8, 32);
}

EXPORT("f32.add") f32 f32_add(f32 a, f32 b) { return add(a, b); }
EXPORT("f32.sub") f32 f32_sub(f32 a, f32 b) { return add(a, b ^ SIGN); }

// Multiplication and division

// is_moderate reports whether a is in a range in which no product or quotient is subnormal or exceeds 2^128.
INLINE bool is_moderate(f32 a) { return in_range(a, -62, 64); }

RARE f32 f32_mul_via_f64(f32 a, f32 b) { return f32_demote_f64(f64_mul(f64_promote_f32(a), f64_promote_f32(b))); }

RARE f32 f32_mul_rare(f32 a, f32 b) {
  if (is_zero_product(a, b))
    return (a ^ b) & SIGN;
  return f32_mul_via_f64(a, b);
}

EXPORT("f32.mul") f32 f32_mul(f32 a, f32 b) {
  if (!is_moderate(a) || !is_moderate(b))
    return f32_mul_rare(a, b);

  // The exact product has its leading bit at bit 54, or at bit 55 if it is 2 or more. Adding the signs modulo 2 gives
  // its sign.
  u64 product = (u64)(significand(a) << 8) * significand(b);
  u64 carry = product >> 55;
  f32 field = ((a >> FRACTION_BITS) + (b >> FRACTION_BITS) + (u32)carry - BIAS - 1) << FRACTION_BITS;
  return field + shift_rounding(product >> carry, 31);
}

RARE f32 f32_div_rare(f32 a, f32 b) { return f32_demote_f64(f64_div(f64_promote_f32(a), f64_promote_f32(b))); }

EXPORT("f32.div") f32 f32_div(f32 a, f32 b) {
  if (!is_moderate(a) || !is_moderate(b))
    return f32_div_rare(a, b);

  // The quotient has its leading bit at bit 24 or 25. It is never exactly halfway between two normal numbers, because
  // the dividend would then have more than 24 significant bits. So the remainder does not affect the rounding.
  u64 quotient = ((u64)significand(a) << 25) / significand(b);
  f32 field = sign_and_exponent(a) - sign_and_exponent(b) + POWER_OF_TWO(-2);
  return field + ((normalise_one_bit(quotient, 1 << 25) + 2) >> 2);
}

// Square root

RARE f32 f32_sqrt_rare(f32 a) { return f32_demote_f64(f64_sqrt(f64_promote_f32(a))); }

EXPORT("f32.sqrt") f32 f32_sqrt(f32 a) {
  if (a < LEADING_ONE || a >= INFINITE) // not positive and normal
    return f32_sqrt_rare(a);

  // Make the power of two even, so that it can be halved. The root of the square has 24 bits.
  u32 twice_exponent = (a >> FRACTION_BITS) + BIAS;
  u64 square = (u64)significand(a) << (FRACTION_BITS + (twice_exponent & 1));
  u64 root = estimate_root(square << 16) >> 8;

  // The estimate is less than 1.1 too low. Round up if the square exceeds (root + 1/2)^2 = root^2 + root + 1/4.
  root += square - root * root > root;
  return ((twice_exponent / 2 - 1) << FRACTION_BITS) + root;
}
