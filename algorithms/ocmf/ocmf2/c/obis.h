// A register is named by its OBIS code: the groups A to F, one byte each, with A in bits 40 to 47.

enum {
  NO_REGISTER = 0, // the records have no such register
  UNNAMED = 1      // the readings omit RI; they count as a running total of imported energy
};

enum { // properties of a register
  IMPORTS = 1,
  EXPORTS = 2,
  PER_SESSION = 4, // it restarts with each session; other registers are running totals
  COMPENSATED = 8  // it excludes the energy that is lost in the cable
};

// The values of group C that count active energy: IEC 62056-6-1, table 25 of OCMF, and three codes that meters used
// before that table existed.
static const struct {
  i32 c, properties;
} quantities[] = {
    {0x01, IMPORTS},
    {0x02, EXPORTS},
    {0x98, IMPORTS | COMPENSATED | PER_SESSION},
    {0x9C, IMPORTS | COMPENSATED},
    {0x9E, IMPORTS},
    {0xB0, IMPORTS},
    {0xB1, IMPORTS | COMPENSATED},
    {0xB2, IMPORTS | PER_SESSION},
    {0xB3, IMPORTS | COMPENSATED | PER_SESSION},
    {0xC0, EXPORTS},
    {0xC1, EXPORTS | COMPENSATED},
    {0xC2, EXPORTS | PER_SESSION},
    {0xC3, EXPORTS | COMPENSATED | PER_SESSION},
};

// Returns 0 unless the code names a register of active electrical energy.
OUTLINED i32 properties(i64 code) {
  if (code == UNNAMED)
    return IMPORTS;
  i32 a = code >> 40, c = code >> 24 & 255, d = code >> 16 & 255, f = code & 255;
  i32 resettable = f >= 100 && f != 255; // makers number their resettable registers here, as in 1-0:1.8.0*198
  for (u32 i = 0; i < sizeof quantities / sizeof quantities[0]; i++)
    if (a == 1 && d == 8 && c == quantities[i].c)
      return quantities[i].properties | (resettable ? PER_SESSION : 0);
  return 0;
}

static i32 tariff(i64 code) { return code >> 8 & 255; }

// Orders the registers of one direction; the highest is billed. Loss-compensated comes before raw, then all tariffs
// before a single one, then a running total before a register that restarts with each session.
static i32 rank(i64 code) {
  if (code == UNNAMED)
    return 1;
  i32 is_compensated = (properties(code) & COMPENSATED) != 0, is_total = !(properties(code) & PER_SESSION);
  return 2 + 4 * is_compensated + 2 * (tariff(code) == 0) + is_total;
}

// Parses a code such as 01-00:B3.08.00*FF, 1-b:1.8.0, 1-0:1.8.0*198 or 0100010800FF. A group of three digits is
// decimal and a shorter one is hexadecimal. A missing group F is 255. Returns NO_REGISTER for anything else.
static i64 obis(span s) {
  if (length_of(s) == 0)
    return UNNAMED;
  if (length_of(s) == 12 && hexadecimal(s) >> 40 > 0)
    return hexadecimal(s);
  i64 code = 0;
  i32 groups = 0, from = s.from;
  for (i32 i = s.from; i <= s.to; i++) {
    if (i < s.to && hex_digit(text[i]) >= 0)
      continue;
    span written = {from, i};
    i64 group = i - from == 3 ? whole(written) : i - from < 3 ? hexadecimal(written) : -1;
    if (outside(group, 0, 255) || groups == 6)
      return NO_REGISTER;
    if (i < s.to && text[i] != "-:...."[groups] && (groups != 4 || text[i] != '*'))
      return NO_REGISTER;
    code = code << 8 | group;
    groups++;
    from = i + 1;
  }
  if (groups == 5)
    code = code << 8 | 255;
  return groups < 5 || code >> 40 == 0 ? NO_REGISTER : code;
}
