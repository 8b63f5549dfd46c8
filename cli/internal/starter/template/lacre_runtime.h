// Functions that build.sh adds to a module, so that a fault ends the measurement instead of giving a wrong value. The
// linker keeps only those that the module uses. `lacre module run` recognises a trap by the function's name.
#pragma once

void lacre_construct(void) __asm__("__wasm_call_ctors");
int lacre_check_heap(int code) __asm__("lacre_check_heap");
#define LACRE_RUN() lacre_check_heap((lacre_construct(), run()))

#ifdef LACRE_RUNTIME_SOURCE
#pragma clang diagnostic ignored "-Wunused-parameter"
#define TRAP(name, ...) \
  __attribute__((weak)) void name(__VA_ARGS__) { __builtin_trap(); }

// The libraries' versions of these functions print a message, which a module cannot do.
TRAP(__assert_fail, const char *test, const char *file, int line, const char *function)
TRAP(abort_message, const char *format, ...)
TRAP(_ZNSt3__222__libcpp_verbose_abortEPKcz, const char *format, ...)

// The compiler calls this instead of casting a NaN, an infinity or too large a number to an integer.
TRAP(__ubsan_handle_float_cast_overflow_minimal_abort, void)

// The C library's versions of these functions cast without that check.
#define ROUND_TO(integer, name, real, rounding) \
  real rounding(real); \
  __attribute__((weak)) integer name(real x) { return (integer)rounding(x); }
ROUND_TO(long, lround, double, round)
ROUND_TO(long, lroundf, float, roundf)
ROUND_TO(long, lroundl, long double, roundl)
ROUND_TO(long long, llround, double, round)
ROUND_TO(long long, llroundf, float, roundf)
ROUND_TO(long long, llroundl, long double, roundl)
ROUND_TO(long, lrint, double, rint)
ROUND_TO(long, lrintf, float, rintf)
ROUND_TO(long, lrintl, long double, rintl)
ROUND_TO(long long, llrint, double, rint)
ROUND_TO(long long, llrintf, float, rintf)
ROUND_TO(long long, llrintl, long double, rintl)

// A null pointer is a usable address in WebAssembly, so code that ignores a failed allocation would go on with
// overlapping arrays. After such a failure, a module may therefore refuse the measurement but not complete it.
typedef __SIZE_TYPE__ size_t;
static _Bool heap_exhausted;

// build.sh has the linker put these functions in front of the C library's. They also see the libraries' own calls,
// such as those of strdup and operator new.
#define WATCH_HEAP(name, result, parameters, arguments, failed) \
  result __real_##name parameters; \
  result __wrap_##name parameters { \
    result got = __real_##name arguments; \
    if (failed) \
      heap_exhausted = 1; \
    return got; \
  }
WATCH_HEAP(malloc, void *, (size_t size), (size), !got && size)
WATCH_HEAP(calloc, void *, (size_t count, size_t size), (count, size), !got && count && size)
WATCH_HEAP(realloc, void *, (void *old, size_t size), (old, size), !got && size)
WATCH_HEAP(reallocarray, void *, (void *old, size_t count, size_t size), (old, count, size), !got && count && size)
WATCH_HEAP(aligned_alloc, void *, (size_t align, size_t size), (align, size), !got && size)
WATCH_HEAP(posix_memalign, int, (void **out, size_t align, size_t size), (out, align, size), got != 0)
WATCH_HEAP(sbrk, void *, (long size), (size), got == (void *)-1)
WATCH_HEAP(__libc_malloc, void *, (size_t size), (size), !got && size)
WATCH_HEAP(__libc_calloc, void *, (size_t count, size_t size), (count, size), !got && count && size)

__attribute__((noinline)) int lacre_check_heap(int code) {
  if (code == 0 && heap_exhausted)
    __builtin_trap();
  return code;
}
#endif
