// Arithmetic in format binary64: a sign, 11 bits of exponent and 52 bits of fraction. See format.h for the terms.
#include "routines.h"

typedef f64 bits;
typedef i64 signed_bits;
#define FRACTION_BITS 52
#define FORMAT "f64"
#define NAME(name) f64_##name
#include "format.h"

// An unpacked number has a significand with its leading bit at bit 52. If the number is subnormal, the exponent is
// therefore below 1.
struct unpacked {
  int exponent;
  u64 significand;
};

// unpack takes a finite number other than zero.
INLINE struct unpacked unpack(f64 a) {
  if (exponent(a) != 0)
    return (struct unpacked){exponent(a), significand(a)};
  int shift = leading_zeros(magnitude(a)) - 11;
  return (struct unpacked){1 - shift, magnitude(a) << shift};
}

// normalise_and_pack returns the number nearest to x * 2^(e - BIAS - 62), for 0 < x < 2^63.
INLINE f64 normalise_and_pack(f64 sign, int e, u64 x) {
  int shift = leading_zeros(x) - 1;
  return f64_round_and_pack(sign, e - shift, x << shift);
}

// Promotion

#define F32_LEADING_ONE 0x00800000u
#define F32_INFINITE 0x7f800000u

RARE f64 f64_promote_rare(f32 a) {
  f64 sign = (u64)a << 32 & SIGN;
  f32 size = a & INT32_MAX;
  if (size == 0)
    return sign;
  if (size >= F32_INFINITE)
    return size == F32_INFINITE ? sign | INFINITE : CANONICAL_NAN;
  return normalise_and_pack(sign, BIAS + 62 - 149, size); // a subnormal number is its fraction times 2^-149
}

EXPORT("f64.promote_f32") f64 f64_promote_f32(f32 a) {
  f32 size = a & INT32_MAX;
  if (size < F32_LEADING_ONE || size >= F32_INFINITE)
    return f64_promote_rare(a);

  // Widen the fraction, and change the bias from 127.
  f64 sign = (u64)a << 32 & SIGN;
  return sign | (((u64)size << (FRACTION_BITS - 23)) + POWER_OF_TWO(-127));
}

// Addition and subtraction

// add_significands returns 2^9 * (large +- small / 2^distance) with a sticky bit, for distance < 64. It subtracts if
// signs is negative. Bits are dropped only if distance > 9. The leading bit is then at least bit 60, so the sticky
// bit stays well below the last place.
INLINE u64 add_significands(u64 large, u64 small, u64 distance, f64 signs) {
  i64 addend = with_sign_of(signs, small << 9);
  bool inexact = (u64)__builtin_ctzll(addend) < distance;
  return ((large << 9) + (addend >> distance)) | inexact;
}

// f64_add_any adds any operands with |large| >= |small|.
RARE f64 f64_add_any(f64 large, f64 small) {
  bool cancel = (large ^ small) == SIGN;
  if (magnitude(large) >= INFINITE)
    return is_nan(large) || cancel ? CANONICAL_NAN : large;
  if (cancel)
    return 0;
  if (magnitude(small) == 0)
    return large;

  struct unpacked x = unpack(large);
  struct unpacked y = unpack(small);
  int distance = x.exponent - y.exponent;
  if (distance > 63)
    return large;
  u64 sum = add_significands(x.significand, y.significand, distance, large ^ small);
  return normalise_and_pack(large & SIGN, x.exponent + 1, sum);
}

RARE f64 f64_add_rare(f64 large, f64 small) {
  if (magnitude(large) == 0)
    return large & small;
  return f64_add_any(large, small);
}

INLINE f64 add(f64 a, f64 b) {
  f64 large = magnitude(a) > magnitude(b) ? a : b;
  f64 small = a ^ b ^ large;

  // In this range the sum is zero or normal, and an operand that is zero or subnormal is too distant to matter.
  if (!in_range(large, -959, 1023))
    return f64_add_rare(large, small);
  u64 distance = ((large >> FRACTION_BITS) - (small >> FRACTION_BITS)) & MAX_EXPONENT; // between the exponents
  if (UNLIKELY(distance > 63))
    return large; // small is far less than half of the last place
  if (UNLIKELY((a ^ b) == SIGN))
    return 0;

  // If the sum has the exponent of large, it has 2 leading zeros.
  u64 sum = add_significands(significand(large), significand(small), distance, a ^ b);
  u64 zeros = leading_zeros(sum);
  f64 field = ((large >> FRACTION_BITS) - 1 + 2 - zeros) << FRACTION_BITS;
  return field + shift_rounding(sum << zeros >> 1, 10);
}

EXPORT("f64.add") f64 f64_add(f64 a, f64 b) { return add(a, b); }
EXPORT("f64.sub") f64 f64_sub(f64 a, f64 b) { return add(a, b ^ SIGN); }

// Multiplication and division

// are_moderate reports whether both magnitudes are in [2^-256, 2^256), so that product and quotient are normal. That
// range has 512 exponents: counted from its start, they leave the top two bits of the exponent field clear.
INLINE bool are_moderate(f64 a, f64 b) {
  return (((a - POWER_OF_TWO(-256)) | (b - POWER_OF_TWO(-256))) & (3ull << 61)) == 0;
}

// multiply_significands returns x * y / 2^44 with a sticky bit. The leading bit is bit 60 or 61.
INLINE u64 multiply_significands(u64 x, u64 y) {
  // Long multiplication with an upper digit of 31 bits and a lower digit of 22.
  u64 x_high = x >> 22;
  u64 y_high = y >> 22;
  u64 x_low = x & 0x3fffff;
  u64 y_low = y & 0x3fffff;
  u64 middle = x_high * y_low + x_low * y_high + (x_low * y_low >> 22);
  u64 product = x_high * y_high + (middle >> 22);

  bool inexact = x * y << 20 != 0; // the lowest 44 bits
  return product | inexact;
}

RARE f64 f64_mul_any(f64 a, f64 b) {
  f64 sign = (a ^ b) & SIGN;
  if (is_nan(a) || is_nan(b))
    return CANONICAL_NAN;
  if (magnitude(a) == 0 || magnitude(b) == 0) // the other is infinite
    return CANONICAL_NAN;
  if (magnitude(a) == INFINITE || magnitude(b) == INFINITE)
    return sign | INFINITE;

  struct unpacked x = unpack(a);
  struct unpacked y = unpack(b);
  u64 product = multiply_significands(x.significand, y.significand);
  return normalise_and_pack(sign, x.exponent + y.exponent - BIAS + 2, product);
}

RARE f64 f64_mul_rare(f64 a, f64 b) {
  if (is_zero_product(a, b))
    return (a ^ b) & SIGN;
  return f64_mul_any(a, b);
}

EXPORT("f64.mul") f64 f64_mul(f64 a, f64 b) {
  if (!are_moderate(a, b))
    return f64_mul_rare(a, b);

  // Adding the signs modulo 2 gives the product's sign.
  u64 product = multiply_significands(significand(a), significand(b));
  f64 field = sign_and_exponent(a) + sign_and_exponent(b) - POWER_OF_TWO(1);
  return field + shift_rounding(normalise_one_bit(product, 1ull << 61), 9);
}

// A division has x * 2^52 = quotient * y + remainder, with 0 <= remainder < 1.01 * y.
struct division {
  u64 quotient;
  u64 remainder;
};

// divide_significands divides x by the significand y, for y <= x < 2y. It is a long division with a digit of 32 bits
// and a digit of 21. The remainders are below 2^55, so it does no harm that their terms wrap around.
INLINE struct division divide_significands(u64 x, u64 y) {
  // Digits are estimated with the top 32 bits of y, rounded up. An estimate is therefore never too high, and too low
  // by less than 1 plus 2^-31 of its value: by less than 3 for the first, and less than 1.01 for the second.
  u64 divisor = (y >> 21) + 1;
  u64 first = (x << 10) / divisor;
  u64 remainder = (x << 31) - first * y;
  u64 second = remainder / divisor;
  return (struct division){(first << 21) + second, (remainder << 21) - second * y};
}

RARE f64 f64_div_any(f64 a, f64 b) {
  f64 sign = (a ^ b) & SIGN;
  if (is_nan(a) || is_nan(b))
    return CANONICAL_NAN;
  if (magnitude(a) == INFINITE || magnitude(b) == 0)
    return magnitude(a) == magnitude(b) ? CANONICAL_NAN : sign | INFINITE;
  if (magnitude(b) == INFINITE)
    return sign;

  struct unpacked x = unpack(a);
  struct unpacked y = unpack(b);
  bool doubled = x.significand < y.significand;
  struct division d = divide_significands(x.significand << doubled, y.significand);

  // A subnormal quotient can be a tie, so compute ten more bits and a sticky bit.
  u64 rest = d.remainder << 10;
  u64 quotient = ((d.quotient << 10) + rest / y.significand) | (rest % y.significand != 0);
  return f64_round_and_pack(sign, x.exponent - doubled - y.exponent + BIAS, quotient);
}

RARE f64 f64_div_rare(f64 a, f64 b) {
  if (magnitude(a) == 0 && magnitude(b) != 0 && !is_nan(b))
    return (a ^ b) & SIGN;
  return f64_div_any(a, b);
}

EXPORT("f64.div") f64 f64_div(f64 a, f64 b) {
  if (!are_moderate(a, b))
    return f64_div_rare(a, b);

  u64 doubled = significand(a) < significand(b);
  struct division d = divide_significands(significand(a) << doubled, significand(b));

  // Subtracting b's bits from a's borrows from the exponent exactly if the dividend was doubled. A quotient is never
  // exactly halfway between two normal numbers, because the dividend would then have more than 53 significant bits.
  f64 field = sign_and_exponent(a - b + POWER_OF_TWO(-1));
  return field + d.quotient + (2 * d.remainder > significand(b));
}

// Square root

// positive_root returns the square root of a positive number, which is always normal.
INLINE f64 positive_root(i64 e, u64 significand) {
  // Make the power of two even, so that it can be halved.
  u64 twice_exponent = e + BIAS;
  u64 square = significand << (10 + (twice_exponent & 1));

  // One more step of Heron's method extends the root from 32 bits to 53. It ends less than 1 below the root of
  // square * 2^42, or less than 0.01 above it.
  u64 estimate = estimate_root(square);
  u64 root = (estimate << 21) + ((square - estimate * estimate) << 20) / estimate;

  // Round up if the square exceeds (root + 1/2)^2 = root^2 + root + 1/4. The difference is below 2^55 in magnitude,
  // so it does no harm that its terms wrap around.
  i64 excess = (square << 42) - root * root;
  return ((twice_exponent / 2 - 1) << FRACTION_BITS) + root + (excess > (i64)root);
}

RARE f64 f64_sqrt_subnormal(f64 a) {
  struct unpacked x = unpack(a);
  return positive_root(x.exponent, x.significand);
}

RARE f64 f64_sqrt_rare(f64 a) {
  if (magnitude(a) == 0 || a == INFINITE)
    return a;
  if (a > INFINITE) // negative, or a NaN
    return CANONICAL_NAN;
  return f64_sqrt_subnormal(a);
}

EXPORT("f64.sqrt") f64 f64_sqrt(f64 a) {
  if (a < LEADING_ONE || a >= INFINITE) // not positive and normal
    return f64_sqrt_rare(a);
  return positive_root(a >> FRACTION_BITS, significand(a));
}
