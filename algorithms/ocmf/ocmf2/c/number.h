// Arithmetic modulo a prime of up to 384 bits. All values are public, so nothing needs to take constant time.
//
// A number is written in base 2^29. A product of two digits has 58 bits, so a u64 holds a sum of 28 such products
// with room to spare, and multiplication needs no carries until its end.

typedef unsigned char byte;
typedef unsigned long long u64;

enum { DIGIT_BITS = 29, DIGIT_MASK = (1 << DIGIT_BITS) - 1, MAX_DIGITS = 14 };

typedef struct {
  _Alignas(8) u32 digit[MAX_DIGITS]; // least significant first
} number;

// The digits in use: 7, 9 or 14 for a curve of 192, 256 or 384 bits. That leaves at least 5 spare bits, so a sum of
// two numbers always fits. R stands for 2^(29 * digits).
static i32 digits;

static const number zero = {{0}}, one = {{1}}, two = {{2}};

static i32 bit(const number *a, i32 i) { return a->digit[i / DIGIT_BITS] >> i % DIGIT_BITS & 1; }

// Sets the eight bits from bit `at` upwards, which must be zero.
static void put_byte(number *a, i32 at, u32 bits) {
  u64 shifted = (u64)bits << at % DIGIT_BITS;
  a->digit[at / DIGIT_BITS] |= shifted & DIGIT_MASK;
  if (shifted >> DIGIT_BITS)
    a->digit[at / DIGIT_BITS + 1] |= shifted >> DIGIT_BITS;
}

// Reads at most 48 bytes, most significant first.
OUTLINED number from_bytes(const byte *bytes, i32 length) {
  number a = zero;
  for (i32 i = 0; i < length; i++)
    put_byte(&a, 8 * (length - 1 - i), bytes[i]);
  return a;
}

// Returns the value of a hexadecimal digit, or -1 for any other character.
static i32 hex_digit(i32 c) {
  if (c >= '0' && c <= '9')
    return c - '0';
  if (c >= 'a' && c <= 'f')
    return c - 'a' + 10;
  return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

// Reads a constant of at most 96 hexadecimal digits.
OUTLINED number from_constant(const char *hex) {
  number a = zero;
  i32 length = 0;
  while (hex[length])
    length++;
  for (i32 i = 0; i < length; i++)
    put_byte(&a, 4 * (length - 1 - i), hex_digit(hex[i]));
  return a;
}

// Returns -1, 0 or 1 if a is less than, equal to or greater than b.
static i32 compare(const number *a, const number *b) {
  for (i32 i = digits - 1; i >= 0; i--)
    if (a->digit[i] != b->digit[i])
      return a->digit[i] < b->digit[i] ? -1 : 1;
  return 0;
}

static i32 equal(number a, number b) { return compare(&a, &b) == 0; }

// Adds sign * b to a, modulo R. The sign is 1 or -1. Returns whether the true result is negative.
static i32 accumulate(number *a, i32 sign, const number *b) {
  i32 carry = 0;
  for (i32 i = 0; i < digits; i++) {
    carry += (i32)a->digit[i] + sign * (i32)b->digit[i];
    a->digit[i] = carry & DIGIT_MASK;
    carry >>= DIGIT_BITS; // keeps the sign
  }
  return carry < 0;
}

typedef struct {
  number prime;
  number r_squared; // R^2 modulo the prime
  u32 inverse;      // prime * inverse = -1 modulo 2^29
} modulus;

// Returns a + b modulo m. Here and below, operands and results are less than the prime.
OUTLINED number add(number a, number b, const modulus *m) {
  accumulate(&a, 1, &b);
  if (compare(&a, &m->prime) >= 0)
    accumulate(&a, -1, &m->prime);
  return a;
}

// Returns a - b modulo m.
OUTLINED number subtract(number a, number b, const modulus *m) {
  if (accumulate(&a, -1, &b))
    accumulate(&a, 1, &m->prime);
  return a;
}

static void set_modulus(modulus *m, const char *prime) {
  m->prime = from_constant(prime);
  m->r_squared = one;
  for (i32 i = 0; i < 2 * DIGIT_BITS * digits; i++)
    m->r_squared = add(m->r_squared, m->r_squared, m);
  u32 inverse = 1; // of the prime modulo 2^32, by Newton's method: each step doubles the number of correct bits
  for (i32 i = 0; i < 5; i++)
    inverse *= 2 - m->prime.digit[0] * inverse;
  m->inverse = -inverse & DIGIT_MASK;
}

// Montgomery's multiplication for numbers of n digits (Handbook of Applied Cryptography, algorithm 14.36).
__attribute__((always_inline)) static number montgomery(const number *a, const number *b, const modulus *m, i32 n) {
  u64 t[MAX_DIGITS] = {0};
#pragma nounroll
  for (i32 i = 0; i < n; i++) {
    // Add one digit of a times b, and the multiple of the prime that clears the lowest digit. Then drop that digit.
    u64 digit = a->digit[i], lowest = t[0] + digit * b->digit[0];
    u64 factor = lowest * m->inverse & DIGIT_MASK;
#pragma unroll
    for (i32 k = 1; k < n; k++)
      t[k - 1] = t[k] + digit * b->digit[k] + factor * m->prime.digit[k];
    t[0] += (lowest + factor * m->prime.digit[0]) >> DIGIT_BITS;
  }
  number result = zero;
  u64 carry = 0;
#pragma unroll
  for (i32 k = 0; k < n; k++) {
    carry += t[k];
    result.digit[k] = carry & DIGIT_MASK;
    carry >>= DIGIT_BITS;
  }
  if (compare(&result, &m->prime) >= 0) // the result is less than twice the prime
    accumulate(&result, -1, &m->prime);
  return result;
}

// Returns a * b / R modulo m; a may be any number below R. The three calls differ only in a constant, which lets the
// compiler unroll the loops.
OUTLINED number multiply(const number *a, const number *b, const modulus *m) {
  return digits == 7 ? montgomery(a, b, m, 7) : digits == 9 ? montgomery(a, b, m, 9) : montgomery(a, b, m, 14);
}

// Returns a * R modulo m, the Montgomery form of a. Sums, differences and products keep that form.
static number to_montgomery(number a, const modulus *m) { return multiply(&a, &m->r_squared, m); }

// Returns 1 / a, both in Montgomery form. By Fermat's little theorem that is a^(prime - 2).
static number invert(number a, const modulus *m) {
  number exponent = m->prime, power = to_montgomery(one, m);
  accumulate(&exponent, -1, &two);
  for (i32 i = DIGIT_BITS * digits - 1; i >= 0; i--) {
    power = multiply(&power, &power, m);
    if (bit(&exponent, i))
      power = multiply(&power, &a, m);
  }
  return power;
}
