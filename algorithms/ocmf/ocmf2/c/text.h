// Reading the text of a recording. Every byte of a payload is signed, so it is read in place and never decoded.

typedef struct {
  i32 from, to; // a half-open range of the text
} span;

static const span nothing = {0, 0};
static const byte *const text = (const byte *)input.sample;
static i32 text_length;

static i32 at(i32 i) { return i < text_length ? text[i] : 0; }
static i32 length_of(span s) { return s.to - s.from; }
static i32 is_digit(i32 c) { return c >= '0' && c <= '9'; }

static i32 past_space(i32 i) {
  while (at(i) == ' ' || at(i) == '\t' || at(i) == '\r' || at(i) == '\n')
    i++;
  return i;
}

// Returns the index after `words` if the text has them at i, and otherwise 0.
OUTLINED i32 past(i32 i, const char *words) {
  for (; *words; words++, i++)
    if (at(i) != *words)
      return 0;
  return i;
}

// Returns whether s is exactly `words`, which must not be empty.
static i32 is(span s, const char *words) { return length_of(s) > 0 && past(s.from, words) == s.to; }

// Returns the index of the first c in s, or the end of s.
static i32 find(span s, i32 c) {
  while (s.from < s.to && text[s.from] != c)
    s.from++;
  return s.from;
}

static i32 contains(span s, i32 c) { return find(s, c) < s.to; }

static i32 same_text(span a, span b) {
  if (length_of(a) != length_of(b))
    return 0;
  for (i32 i = 0; i < length_of(a); i++)
    if (text[a.from + i] != text[b.from + i])
      return 0;
  return 1;
}

// Returns the end of the JSON array element or object member that begins at i.
OUTLINED i32 element_end(i32 i, i32 end) {
  i32 depth = 0, quoted = 0;
  for (; i < end; i++) {
    i32 c = text[i];
    if (c == '"')
      quoted = !quoted;
    else if (quoted)
      i += c == '\\'; // skip the escaped character
    else if (c == '{' || c == '[')
      depth++;
    else if (depth == 0 && (c == ',' || c == '}' || c == ']'))
      return i;
    else if (c == '}' || c == ']')
      depth--;
  }
  return end;
}

// Returns the value of a JSON object's member without quotes and surrounding spaces, or `otherwise` if there is no
// such member. The object starts after its opening brace.
OUTLINED span member(span object, const char *quoted_name, span otherwise) {
  for (i32 i = object.from; i < object.to;) {
    i32 end = element_end(i, object.to), name = past(past_space(i), quoted_name);
    i32 colon = name ? past_space(name) : 0;
    if (colon && at(colon) == ':') {
      span found = {past_space(colon + 1), end};
      if (at(found.from) == '"')
        found.from = past_space(found.from + 1);
      found.to = larger(found.from, found.to);
      while (found.to > found.from && (text[found.to - 1] == '"' || text[found.to - 1] <= ' '))
        found.to--;
      return found;
    }
    if (at(end) != ',')
      break;
    i = end + 1;
  }
  return otherwise;
}

static const i64 largest = 400000000000000000; // bounds a number before it is multiplied by ten

// Parses decimal digits. Returns -1 for anything else.
OUTLINED i64 whole(span s) {
  i64 sum = 0;
  for (i32 i = s.from; i < s.to; i++) {
    if (!is_digit(text[i]) || sum > largest)
      return -1;
    sum = 10 * sum + text[i] - '0';
  }
  return length_of(s) > 0 ? sum : -1;
}

// Parses 1 to 12 hexadecimal digits. Returns -1 for anything else.
OUTLINED i64 hexadecimal(span s) {
  if (outside(length_of(s), 1, 12))
    return -1;
  i64 sum = 0;
  for (i32 i = s.from; i < s.to; i++) {
    if (hex_digit(text[i]) < 0)
      return -1;
    sum = sum << 4 | hex_digit(text[i]);
  }
  return sum;
}

// Parses an unsigned JSON number, which may have leading zeros, in steps of 10^-places. Drops further digits, and
// returns -1 for anything else.
static i64 decimal(span s, i32 places) {
  i32 end = smaller(find(s, 'e'), find(s, 'E')); // of the digits before the exponent
  if (end < s.to) {
    i32 sign = end + 1 < s.to ? text[end + 1] : 0;
    i64 exponent = whole((span){end + 1 + (sign == '-' || sign == '+'), s.to});
    if (outside(exponent, 0, 99))
      return -1;
    places += sign == '-' ? -exponent : exponent;
  }
  i32 dot = find((span){s.from, end}, '.');
  if (dot == s.from)
    return -1;
  i64 sum = 0;
  i32 wanted = dot - s.from + places; // digits of the result
  for (i32 i = s.from; i < end; i++) {
    if (i == dot)
      continue;
    if (!is_digit(text[i]) || (wanted > 0 && sum > largest))
      return -1;
    if (wanted-- > 0)
      sum = 10 * sum + text[i] - '0';
  }
  for (; wanted > 0; wanted--) {
    if (sum > largest)
      return -1;
    sum *= 10;
  }
  return sum;
}

// In the form of a time, 0 is any digit, + is either sign, and the comma may be a point.
static const char time_form[] = "0000-00-00T00:00:00,000+0000";
enum { TIME_LENGTH = sizeof time_form - 1 };

// Parses a time such as 2018-07-24T13:22:04,000+0200 as seconds since 1970. Returns 0 for an earlier time, as an
// unset clock east of Greenwich shows, and -1 for anything else.
static i64 moment(span s) {
  if (length_of(s) < TIME_LENGTH)
    return -1;
  i64 part[8] = {0}; // year, month, day, hour, minute, second, thousandths, zone
  i32 parts = 0;
  for (i32 i = 0; i < TIME_LENGTH; i++) {
    i32 want = time_form[i], c = text[s.from + i];
    if (want == '0' && is_digit(c))
      part[parts] = 10 * part[parts] + c - '0';
    else if ((want != '0' && c == want) || (want == '+' && c == '-') || (want == ',' && c == '.'))
      parts++;
    else
      return -1;
  }
  if (outside(part[1], 1, 12) || outside(part[2], 1, 31) || part[3] > 24 || part[4] > 59 || part[5] > 60)
    return -1;
  i64 month = (part[1] + 9) % 12, year = part[0] - (part[1] <= 2); // from March on, so that a leap day comes last
  i64 days = 365 * year + year / 4 - year / 100 + year / 400 + (306 * month + 5) / 10 + part[2] - 1 - 719468;
  i64 zone = 3600 * (part[7] / 100) + 60 * (part[7] % 100);
  i64 seconds = 86400 * days + 3600 * part[3] + 60 * part[4] + part[5];
  return larger(0, text[s.from + 23] == '+' ? seconds - zone : seconds + zone);
}

// Returns the state of the clock that follows a time (table 19): 1 to 4 for U, I, R and S, or 0.
static i32 clock_state(span s) {
  for (i32 i = 0; i < 4; i++)
    if (length_of(s) > TIME_LENGTH && text[s.to - 1] == "UIRS"[i])
      return i + 1;
  return 0;
}
