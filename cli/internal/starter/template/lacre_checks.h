// The functions that the compiler's checks call. build.sh adds them to a module, and the linker keeps only those that
// the module uses. `lacre module run` recognises a failed check by the function's name.
#pragma once

// With the check "overflow" off, the compiler calls these functions after an overflow, and continues with the wrapped
// result. They are inlined, so they cost nothing. -fwrapv would wrap too, but it removes the check of p[5] for null.
#ifdef LACRE_WRAPPING
#define LACRE_IGNORE(check) \
  void lacre_ignore_##check(void) __asm__("__ubsan_handle_" #check "_minimal"); \
  __attribute__((weak, always_inline)) void lacre_ignore_##check(void) {}
LACRE_IGNORE(add_overflow)
LACRE_IGNORE(sub_overflow)
LACRE_IGNORE(mul_overflow)
LACRE_IGNORE(negate_overflow)
#endif

#ifdef LACRE_RUNTIME_SOURCE
#include "lacre_runtime.h"

TRAP(__ubsan_handle_out_of_bounds_minimal_abort, void)
TRAP(__ubsan_handle_vla_bound_not_positive_minimal_abort, void)
TRAP(__ubsan_handle_add_overflow_minimal_abort, void)
TRAP(__ubsan_handle_sub_overflow_minimal_abort, void)
TRAP(__ubsan_handle_mul_overflow_minimal_abort, void)
TRAP(__ubsan_handle_negate_overflow_minimal_abort, void)
TRAP(__ubsan_handle_divrem_overflow_minimal_abort, void)
TRAP(__ubsan_handle_divrem_overflow_minimal, void) // a quotient cannot wrap in WebAssembly
TRAP(__ubsan_handle_shift_out_of_bounds_minimal_abort, void)

// A failed allocation is the likely origin of a null pointer, so these functions report that first.
#define TRAP_NULL(name) \
  __attribute__((weak)) void name(void) { \
    lacre_check_heap(0); \
    __builtin_trap(); \
  }
TRAP_NULL(__ubsan_handle_type_mismatch_minimal_abort)
TRAP_NULL(__ubsan_handle_pointer_overflow_minimal_abort)
TRAP_NULL(lacre_null_argument)

// The C library is compiled without checks, so build.sh has the linker put these functions in front of it. A null
// pointer with a length of 0 is harmless.
#define CHECK_NULL(name, result, parameters, arguments, usable) \
  result __real_##name parameters; \
  result __wrap_##name parameters { \
    if (!(usable)) \
      lacre_null_argument(); \
    return __real_##name arguments; \
  }
CHECK_NULL(memchr, void *, (void *a, int c, size_t n), (a, c, n), a || !n)
CHECK_NULL(memcmp, int, (void *a, void *b, size_t n), (a, b, n), (a && b) || !n)
CHECK_NULL(memcpy, void *, (void *a, void *b, size_t n), (a, b, n), (a && b) || !n)
CHECK_NULL(memmove, void *, (void *a, void *b, size_t n), (a, b, n), (a && b) || !n)
CHECK_NULL(memset, void *, (void *a, int c, size_t n), (a, c, n), a || !n)
CHECK_NULL(strcasecmp, int, (char *a, char *b), (a, b), a && b)
CHECK_NULL(strcat, char *, (char *a, char *b), (a, b), a && b)
CHECK_NULL(strchr, char *, (char *a, int c), (a, c), a)
CHECK_NULL(strcmp, int, (char *a, char *b), (a, b), a && b)
CHECK_NULL(strcpy, char *, (char *a, char *b), (a, b), a && b)
CHECK_NULL(strcspn, size_t, (char *a, char *b), (a, b), a && b)
CHECK_NULL(strlen, size_t, (char *a), (a), a)
CHECK_NULL(strncasecmp, int, (char *a, char *b, size_t n), (a, b, n), (a && b) || !n)
CHECK_NULL(strncat, char *, (char *a, char *b, size_t n), (a, b, n), (a && b) || !n)
CHECK_NULL(strncmp, int, (char *a, char *b, size_t n), (a, b, n), (a && b) || !n)
CHECK_NULL(strncpy, char *, (char *a, char *b, size_t n), (a, b, n), (a && b) || !n)
CHECK_NULL(strnlen, size_t, (char *a, size_t n), (a, n), a || !n)
CHECK_NULL(strpbrk, char *, (char *a, char *b), (a, b), a && b)
CHECK_NULL(strrchr, char *, (char *a, int c), (a, c), a)
CHECK_NULL(strspn, size_t, (char *a, char *b), (a, b), a && b)
CHECK_NULL(strstr, char *, (char *a, char *b), (a, b), a && b)
CHECK_NULL(atof, double, (char *a), (a), a)
CHECK_NULL(atoi, int, (char *a), (a), a)
CHECK_NULL(atol, long, (char *a), (a), a)
CHECK_NULL(atoll, long long, (char *a), (a), a)
CHECK_NULL(strtod, double, (char *a, char **end), (a, end), a)
CHECK_NULL(strtof, float, (char *a, char **end), (a, end), a)
CHECK_NULL(strtol, long, (char *a, char **end, int base), (a, end, base), a)
CHECK_NULL(strtoll, long long, (char *a, char **end, int base), (a, end, base), a)
CHECK_NULL(strtoul, unsigned long, (char *a, char **end, int base), (a, end, base), a)
CHECK_NULL(strtoull, unsigned long long, (char *a, char **end, int base), (a, end, base), a)
CHECK_NULL(bsearch, void *, (void *key, void *a, size_t n, size_t size, void *by), (key, a, n, size, by), a || !n)
CHECK_NULL(qsort, void, (void *a, size_t n, size_t size, void *by), (a, n, size, by), a || !n)

// The check of a 64-bit product calls __multi3, the product of two 128-bit integers. It is defined here so that such
// a module needs no library.
typedef unsigned long long u64;
__attribute__((weak)) unsigned __int128 __multi3(unsigned __int128 a, unsigned __int128 b) {
  u64 a_low = (unsigned)a;
  __asm__("" : "+r"(a_low)); // otherwise clang 22 recognises the product, and compiles it into a call of __multi3
  u64 b_low = (unsigned)b;
  u64 a_high = (u64)a >> 32;
  u64 b_high = (u64)b >> 32;
  u64 first = a_high * b_low + (a_low * b_low >> 32);
  u64 second = a_low * b_high + (unsigned)first;
  u64 upper = a_high * b_high + (first >> 32) + (second >> 32);
  upper += (u64)(a >> 64) * (u64)b + (u64)a * (u64)(b >> 64);
  return (unsigned __int128)upper << 64 | (u64)a * (u64)b;
}
#endif
