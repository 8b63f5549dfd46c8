// The integer instructions that compilers emit but WebAssembly 1.0 lacks: sign extension, memory.copy and
// memory.fill.
#include "routines.h"

EXPORT("i32.extend8_s") i32 i32_extend8_s(i32 n) { return (int8_t)n; }
EXPORT("i32.extend16_s") i32 i32_extend16_s(i32 n) { return (int16_t)n; }
EXPORT("i64.extend8_s") i64 i64_extend8_s(i64 n) { return (int8_t)n; }
EXPORT("i64.extend16_s") i64 i64_extend16_s(i64 n) { return (int16_t)n; }
EXPORT("i64.extend32_s") i64 i64_extend32_s(i64 n) { return (i32)n; }

// Eight bytes at any address.
typedef u64 __attribute__((aligned(1), may_alias)) word;

#define BYTE_AT(address) (*(uint8_t *)(address))
#define WORD_AT(address) (*(word *)(address))

// check_bounds traps unless the n bytes at start are in memory. As in the specification, an empty range may start at
// the end of memory but not beyond it. The profile has no memory.size, so the test is to read the byte before the
// end.
INLINE void check_bounds(u32 start, u32 n) {
  u32 end = start + n;
  if (end < start) // no memory of the profile comes near 4 GiB
    __builtin_trap();
  if (end != 0)
    (void)*(volatile uint8_t *)(end - 1);
}

EXPORT("memory.copy") void memory_copy(u32 to, u32 from, u32 n) {
  check_bounds(to, n);
  check_bounds(from, n);

  // Copy in the direction in which each byte is read before it is overwritten.
  if (to <= from) {
    u32 end = to + n;
    for (u32 words_end = end - n % 8; to != words_end; to += 8, from += 8)
      WORD_AT(to) = WORD_AT(from);
    for (; to != end; to++, from++)
      BYTE_AT(to) = BYTE_AT(from);
    return;
  }
  while (n >= 8) {
    n -= 8;
    WORD_AT(to + n) = WORD_AT(from + n);
  }
  while (n != 0) {
    n--;
    BYTE_AT(to + n) = BYTE_AT(from + n);
  }
}

EXPORT("memory.fill") void memory_fill(u32 to, u32 value, u32 n) {
  check_bounds(to, n);

  u64 repeated = (uint8_t)value * 0x0101010101010101ull;
  u32 end = to + n;
  for (u32 words_end = end - n % 8; to != words_end; to += 8)
    WORD_AT(to) = repeated;
  for (; to != end; to++)
    BYTE_AT(to) = value;
}
