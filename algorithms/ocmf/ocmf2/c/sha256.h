// SHA-256, as defined in FIPS 180-4.

static u32 rotated(u32 x, i32 bits) { return x >> bits | x << (32 - bits); }

// Writes the hash of `length` bytes to `out`.
OUTLINED void sha256(const byte *data, i32 length, byte out[32]) {
  static const u32 constant[64] = {
      0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
      0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
      0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
      0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
      0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
      0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
      0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
      0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};
  u32 hash[8] = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19};
  i32 blocks = (length + 8) / 64 + 1; // the data, a one bit, zeros, and the length in bits
  for (i32 block = 0; block < blocks; block++) {
    u32 w[64];
    for (i32 i = 0; i < 16; i++) {
      w[i] = 0;
      for (i32 at = 64 * block + 4 * i; at < 64 * block + 4 * i + 4; at++)
        w[i] = w[i] << 8 | (at < length ? data[at] : at == length ? 128 : 0);
    }
    if (block == blocks - 1)
      w[15] = 8 * length;
    for (i32 i = 16; i < 64; i++) {
      u32 early = rotated(w[i - 15], 7) ^ rotated(w[i - 15], 18) ^ w[i - 15] >> 3;
      u32 late = rotated(w[i - 2], 17) ^ rotated(w[i - 2], 19) ^ w[i - 2] >> 10;
      w[i] = w[i - 16] + early + w[i - 7] + late;
    }
    u32 a = hash[0], b = hash[1], c = hash[2], d = hash[3], e = hash[4], f = hash[5], g = hash[6], h = hash[7];
    for (i32 i = 0; i < 64; i++) {
      u32 choice = (e & f) ^ (~e & g), majority = (a & b) ^ (a & c) ^ (b & c);
      u32 first = h + (rotated(e, 6) ^ rotated(e, 11) ^ rotated(e, 25)) + choice + constant[i] + w[i];
      u32 second = (rotated(a, 2) ^ rotated(a, 13) ^ rotated(a, 22)) + majority;
      h = g;
      g = f;
      f = e;
      e = d + first;
      d = c;
      c = b;
      b = a;
      a = first + second;
    }
    u32 add[8] = {a, b, c, d, e, f, g, h};
    for (i32 i = 0; i < 8; i++)
      hash[i] += add[i];
  }
  for (i32 i = 0; i < 32; i++)
    out[i] = hash[i / 4] >> (24 - 8 * (i % 4));
}
