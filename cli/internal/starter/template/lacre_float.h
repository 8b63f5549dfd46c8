// The part of lacre.h that concerns floating point. lacre.h includes this file.

// Converts x to the nearest whole number, with halves away from zero. If x is NaN, infinite or not strictly between
// -2^63 and 2^63, the measurement ends with the code `refusal`, whatever run returns.
static inline i64 lacre_round(double x, i32 refusal) {
  if (x > -0x1p63 && x < 0x1p63) {
    double fraction = x - (i64)x; // exact
    return (i64)x + (fraction >= 0.5) - (fraction <= -0.5);
  }
  lacre_refusal = refusal == VALID ? MALFORMED_INPUT : refusal;
  return 0;
}

// C would silently cut off the fraction of an argument to these helpers, so the macros below make that an error. They
// accept a whole constant, such as 1e9. If a library needs one of the names, remove its macro with #undef.
#define larger(a, b) larger(LACRE_WHOLE(a), LACRE_WHOLE(b))
#define smaller(a, b) smaller(LACRE_WHOLE(a), LACRE_WHOLE(b))
#define magnitude(a) magnitude(LACRE_WHOLE(a))
#define outside(a, low, high) outside(LACRE_WHOLE(a), LACRE_WHOLE(low), LACRE_WHOLE(high))
#define square_root(a) square_root(LACRE_WHOLE(a))

#define LACRE_IS_FLOAT(x) (__builtin_classify_type(x) == __builtin_classify_type(0.0))
#define LACRE_IS_WHOLE_CONSTANT(x) (__builtin_constant_p(x) ? x >= -0x1p63 && x < 0x1p63 && x == (i64)x : 0)
#define LACRE_REQUIRE_WHOLE(argument) \
  ({ \
    const __auto_type lacre_argument = +(argument); \
    _Static_assert(!LACRE_IS_FLOAT(lacre_argument) || LACRE_IS_WHOLE_CONSTANT(lacre_argument), \
                   "this helper takes only whole numbers: convert with lacre_round, or use <math.h>"); \
  })
// The compiler checks the branch that is not chosen, but generates no code for it, so a module keeps its bytes.
#define LACRE_WHOLE(argument) __builtin_choose_expr(1, (argument), LACRE_REQUIRE_WHOLE(argument))
