// ECDSA verification with SHA-256 (SEC 1, section 4.1.4) on any curve of curves.h. Call set_key, then verify.

#include "curves.h"
#include "number.h"
#include "sha256.h"

// A point in Jacobian coordinates stands for (x / z^2, y / z^3); z = 0 is the point at infinity. Coordinates are in
// Montgomery form.
typedef struct {
  number x, y, z;
} point;

static struct {
  const domain *constants;
  modulus field, order;
  number a;
  point key;
  i32 prepared;         // whether `order` and `multiple` are set
  point multiple[4][4]; // multiple[i][k] is i * base point + k * key
} curve;

// The compiler calls these two to copy and clear structures, all of which consist of whole u32.
__attribute__((visibility("hidden"))) void *memcpy(void *to, const void *from, unsigned long size) {
  for (unsigned long i = 0; i < size / 4; i++)
    ((u32 *)to)[i] = ((const u32 *)from)[i];
  return to;
}

__attribute__((visibility("hidden"))) void *memset(void *to, int filler, unsigned long size) {
  for (unsigned long i = 0; i < size; i++)
    ((byte *)to)[i] = filler;
  return to;
}

// Arithmetic on coordinates.
static number plus(number a, number b) { return add(a, b, &curve.field); }
static number minus(number a, number b) { return subtract(a, b, &curve.field); }
static number times(number a, number b) { return multiply(&a, &b, &curve.field); }
static number square(number a) { return times(a, a); }
static number twice(number a) { return plus(a, a); }
static number coordinate(number a) { return to_montgomery(a, &curve.field); }

// Sets p to 2p. The point at infinity needs no special case: its z stays 0.
OUTLINED void double_point(point *p) {
  number xx = square(p->x), yy2 = twice(square(p->y));
  number s = twice(times(p->x, yy2));                                         // 4xy^2
  number m = plus(plus(twice(xx), xx), times(curve.a, square(square(p->z)))); // 3x^2 + az^4
  p->z = twice(times(p->y, p->z));
  p->x = minus(square(m), twice(s));
  p->y = minus(times(m, minus(s, p->x)), twice(square(yy2)));
}

// Sets p to p + q, for any two points.
OUTLINED void add_point(point *p, const point *q) {
  if (equal(q->z, zero))
    return;
  if (equal(p->z, zero)) {
    *p = *q;
    return;
  }
  number pzz = square(p->z), qzz = square(q->z);
  number u = times(p->x, qzz), s = times(p->y, times(qzz, q->z));
  number h = minus(times(q->x, pzz), u), r = minus(times(q->y, times(pzz, p->z)), s);
  if (equal(h, zero) && equal(r, zero)) { // p = q
    double_point(p);
    return;
  }
  number hh = square(h), hhh = times(hh, h), v = times(u, hh);
  p->z = times(times(p->z, q->z), h); // 0 if p = -q
  p->x = minus(minus(square(r), hhh), twice(v));
  p->y = minus(times(r, minus(v, p->x)), times(s, hhh));
}

// Selects a curve and a public key: x and then y, each of bits / 8 bytes. Returns whether the key is on the curve.
OUTLINED i32 set_key(const domain *constants, const byte *key) {
  i32 size = constants->bits / 8;
  digits = constants->bits / DIGIT_BITS + 1;
  curve.constants = constants;
  curve.prepared = 0;
  set_modulus(&curve.field, constants->p);
  number x = from_bytes(key, size), y = from_bytes(key + size, size);
  if (compare(&x, &curve.field.prime) >= 0 || compare(&y, &curve.field.prime) >= 0)
    return 0;
  curve.a = coordinate(from_constant(constants->a));
  curve.key.x = x = coordinate(x);
  curve.key.y = y = coordinate(y);
  curve.key.z = coordinate(one);
  number b = coordinate(from_constant(constants->b));
  return equal(square(y), plus(times(plus(square(x), curve.a), x), b));
}

// Computes what all signatures under one key share.
OUTLINED void prepare(void) {
  const domain *c = curve.constants;
  point base = {coordinate(from_constant(c->x)), coordinate(from_constant(c->y)), coordinate(one)};
  set_modulus(&curve.order, c->n);
  curve.multiple[0][0] = (point){zero, zero, zero};
  for (i32 i = 0; i < 4; i++) {
    if (i > 0) {
      curve.multiple[i][0] = curve.multiple[i - 1][0];
      add_point(&curve.multiple[i][0], &base);
    }
    for (i32 k = 1; k < 4; k++) {
      curve.multiple[i][k] = curve.multiple[i][k - 1];
      add_point(&curve.multiple[i][k], &curve.key);
    }
  }
  curve.prepared = 1;
}

// Returns u * base point + v * key. Each step takes two bits of u and two of v, the most significant first.
static point combine(number u, number v) {
  point sum = curve.multiple[0][0];
  for (i32 i = curve.constants->bits - 2; i >= 0; i -= 2) {
    double_point(&sum);
    double_point(&sum);
    add_point(&sum, &curve.multiple[2 * bit(&u, i + 1) + bit(&u, i)][2 * bit(&v, i + 1) + bit(&v, i)]);
  }
  return sum;
}

// Returns whether `signature`, r and then s with bits / 8 bytes each, is the key's signature of the message.
OUTLINED i32 verify(const byte *message, i32 length, const byte *signature) {
  if (!curve.prepared)
    prepare();
  const modulus *order = &curve.order;
  i32 size = curve.constants->bits / 8;
  number r = from_bytes(signature, size), s = from_bytes(signature + size, size);
  if (equal(r, zero) || equal(s, zero) || compare(&r, &order->prime) >= 0 || compare(&s, &order->prime) >= 0)
    return 0;

  byte hash[32];
  sha256(message, length, hash);
  number e = from_bytes(hash, smaller(size, 32)); // a curve of 192 bits takes the leftmost 192 bits

  // Only w is in Montgomery form, so the two products are plain numbers: e / s and r / s.
  number w = invert(to_montgomery(s, order), order);
  point found = combine(multiply(&e, &w, order), multiply(&r, &w, order));
  if (equal(found.z, zero))
    return 0;

  // The signature is valid if x / z^2 = r modulo the order. Try each r + k * order that is in the field.
  for (; compare(&r, &curve.field.prime) < 0; accumulate(&r, 1, &order->prime))
    if (equal(found.x, times(coordinate(r), square(found.z))))
      return 1;
  return 0;
}
