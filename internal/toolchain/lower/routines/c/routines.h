// Definitions that all routines share.
//
// The sandbox charges fuel for a function's whole body on entry, whichever branches it takes. An exported routine
// therefore handles only the common operands, and passes all others to a separate function that is marked RARE.
#pragma once

#include <stdbool.h>
#include <stdint.h>

typedef int32_t i32;
typedef int64_t i64;
typedef uint32_t u32;
typedef uint64_t u64;

// The bits of a number in format binary32 or binary64 of IEEE 754. No source file uses C's float or double.
typedef u32 f32;
typedef u64 f64;

#define EXPORT(instruction) __attribute__((export_name(instruction)))
#define INLINE static inline __attribute__((always_inline))
#define RARE static __attribute__((noinline, cold))
#define UNLIKELY(condition) __builtin_expect(condition, 0)

// The routines of f64.c that f32.c uses for rare operands.
f64 f64_add(f64 a, f64 b);
f64 f64_mul(f64 a, f64 b);
f64 f64_div(f64 a, f64 b);
f64 f64_sqrt(f64 a);
f64 f64_promote_f32(f32 a);

// leading_zeros returns the number of zeros above the highest set bit of x, which must not be 0.
INLINE u64 leading_zeros(u64 x) { return __builtin_clzll(x); }

// shift_rounding returns x / 2^n, rounded to the nearest integer with ties to even. Adding just under one half rounds
// ties down, so the lowest bit that is kept is added too, which rounds a tie up if that bit is odd.
INLINE u64 shift_rounding(u64 x, int n) {
  u64 under_half = (1ull << (n - 1)) - 1;
  u64 odd = (x >> n) & 1;
  return (x + odd + under_half) >> n;
}

// shift_sticky returns x / 2^n for n < 64, with the lowest bit set if the division is inexact. This "sticky" bit
// stands for all that was dropped. Rounding off two or more further bits gives the same result as rounding the exact
// quotient.
INLINE u64 shift_sticky(u64 x, u64 n) {
  u64 kept = x >> n;
  return kept | (kept << n != x);
}

// normalise_one_bit takes a significand x whose leading bit is either `top` or the bit below. In the second case it
// returns 2x. In the first it returns x + top, which adds 1 to the exponent when the result is added to that field.
INLINE u64 normalise_one_bit(u64 x, u64 top) { return x + (x < top ? x : top); }

// estimate_root returns an integer r with sqrt(x) - 2 < r <= sqrt(x), for x >= 2^62.
INLINE u64 estimate_root(u64 x) {
  // For t in [1, 4), 0.5186 + t * (0.5260 - 0.03954 * t) is within 0.51 % of sqrt(t). Here t has 14 bits after the
  // point, and the coefficients are scaled so that the root has 31.
  u64 t = x >> 48;
  u64 root = 1113685020 + t * (68944 - (t * 20730 >> 16));

  // Each step of Heron's method squares and halves the relative error, to 1.3e-5 and then to 8.5e-11. The exact step
  // would end between 0 and 0.4 above sqrt(x), and the integer step ends less than 1 below the exact one.
  root = (root + x / root) >> 1;
  root = (root + x / root) >> 1;
  return root - 1;
}
