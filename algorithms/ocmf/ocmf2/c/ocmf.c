// The legally relevant software for charging records: it computes one session from the records that a station signed.
// Source: Open Charge Metering Format 1.4 (OCMF), SAFE e.V.
//
// The parameters are the station's public key and the index of its curve in curves.h. The key is x and then y, in
// words of 64 bits with the most significant first, followed by zeros.
//
// The recording is text, two characters to a sample. It is one of:
// - up to MAX_PAGES records with consecutive pages, each OCMF|PAYLOAD|{"SD":"SIGNATURE"}, where the signature is r
//   and s in hexadecimal;
// - an extract: the word EXTRACT and the numbers alone, of records that only the importer has checked.
//
// Start reading at run(), at the end of this file.
#define MODULE "ocmf 2.0.0"

enum { // indices of the values, in the order of the schema; energies are in mWh, times in seconds since 1970
  ENERGY,
  REGISTER_BEGIN,
  REGISTER_END,
  BEGUN_AT,
  ENDED_AT,
  FIRST_PAGE,
  LAST_PAGE,
  SIGNATURES_CHECKED,
  REGISTER,
  ENERGY_EXPORT,
  EXPORT_BEGIN,
  EXPORT_END,
  EXPORT_REGISTER,
  TOTAL_BEGIN,
  TOTAL_END,
  TOTAL_REGISTER,
  BEGUN_CLOCK,
  ENDED_CLOCK,
  TIME_ERROR,
  ASSIGNMENT_ERROR,
  FISCAL,
  METER_DIGEST,
  VALUES
};

enum { KEY_WORDS = 12, PARAMETERS = KEY_WORDS + 1, SAMPLES = 32768 };
#include "lacre.h"

// Marks a function that the compiler must not copy into its callers. That keeps the module and its stack small.
#define OUTLINED __attribute__((noinline)) static

// clang-format off: each file uses those before it
#include "ecdsa.h"
#include "text.h"
#include "obis.h"
// clang-format on

enum { // refusals beside MALFORMED_INPUT
  MALFORMED_RECORD = 2,
  BAD_SIGNATURE,
  METER_ERROR,
  REGISTER_BACKWARDS,
  INCOMPLETE,
  WRONG_ORDER,
  MISSING_PAGE,
  TOO_MANY_PAGES,
  TWO_SESSIONS,
  NO_SESSION,
  UNKNOWN_REGISTER,
  IMPLAUSIBLE_ENERGY
};

enum { MAX_PAGES = 16, MAX_REGISTERS = 16 };
static const i64 max_energy = 10000000000; // 10 MWh

// A track follows one register through the session.
typedef struct {
  i64 code;
  i32 begun, ended;
  i64 first, last, highest; // readings; first and last are the begin and the end, if there are any
  i64 first_at, last_at;
  i32 first_clock, last_clock;
  i32 backwards; // a reading was too low
  i32 twice;     // a second begin or end differed from the first
} track;

static struct state {
  i32 pages;
  i32 fault;           // the first error that voids the session
  i32 begun, ended;    // some reading had that reason
  span gateway, meter; // serial numbers in the first record
  span events;         // the event counter EI of formats before 0.5
  i32 used;            // of the tracks
} session;

static track tracks[MAX_REGISTERS];

// Clears the values of a recording that is not a run of genuine, consecutive pages.
OUTLINED i32 reject(i32 code) {
  for (i32 i = 0; i < VALUES; i++)
    value[i] = 0;
  return code;
}

// Records an error that voids the session. The remaining pages are still read.
static void void_session(i32 code) {
  if (session.fault == VALID)
    session.fault = code;
}

typedef struct {
  span time, reason, number, identifier, unit, errors, status, events;
} reading;

// Adds a reading of energy to the track of its register.
static void follow(i64 code, i64 counted, i64 time, i32 clock, i32 begins, i32 ends) {
  i32 i = 0;
  while (i < session.used && tracks[i].code != code)
    i++;
  if (counted < 0 || i == MAX_REGISTERS) {
    void_session(MALFORMED_RECORD);
    return;
  }
  track *k = &tracks[i];
  if (i == session.used) {
    *k = (track){.code = code, .begun = begins, .first = counted, .first_at = time, .first_clock = clock};
    session.used++;
  }
  i32 other_begin = begins && (!k->begun || counted != k->first || time != k->first_at);
  i32 other_end = ends && k->ended && counted != k->last;
  if (other_begin || other_end) {
    k->twice = 1;
  } else if (!k->ended) { // a reading after the end does not count
    k->highest = larger(k->highest, counted);
    k->backwards |= counted < k->first || (ends && counted < k->highest);
    k->ended = ends;
    k->last = counted;
    k->last_at = time;
    k->last_clock = clock;
  }
}

static void take_reading(const reading *now) {
  i32 reason = length_of(now->reason) == 1 ? text[now->reason.from] : 0;
  i32 begins = !value[FISCAL] && reason == 'B';
  i32 ends = !value[FISCAL] && (reason == 'E' || reason == 'L' || reason == 'R' || reason == 'A' || reason == 'P');
  session.begun |= begins;
  session.ended |= ends;

  if (length_of(session.events) == 0)
    session.events = now->events;
  i32 new_event = length_of(now->events) > 0 && !same_text(now->events, session.events);
  if (reason == 'X' || contains(now->errors, 'E') || !is(now->status, "G") || new_event)
    void_session(METER_ERROR);

  i64 time = moment(now->time);
  i32 clock = clock_state(now->time);
  if (time < 0 || contains(now->errors, 't'))
    value[TIME_ERROR] = 1;
  time = larger(time, 0);
  if (session.used == 0) { // the times of a session without a known register
    if (value[BEGUN_AT] == 0) {
      value[BEGUN_AT] = time;
      value[BEGUN_CLOCK] = clock;
    }
    value[ENDED_AT] = time;
    value[ENDED_CLOCK] = clock;
  }

  i32 places = is(now->unit, "kWh") ? 6 : is(now->unit, "Wh") ? 3 : 0; // 0 for a duration or a resistance
  i64 code = obis(now->identifier);
  if (places && properties(code))
    follow(code, decimal(now->number, places), time, clock, begins, ends);
}

// Reads the array RD. A reading inherits the members that it omits from the one before it.
static void take_readings(span list) {
  if (length_of(list) == 0 || text[list.from] != '[') {
    void_session(MALFORMED_RECORD);
    return;
  }
  reading now = {0};
  for (i32 i = list.from + 1;;) {
    span object = {past(past_space(i), "{"), element_end(i, list.to)};
    if (!object.from) {
      void_session(MALFORMED_RECORD);
      return;
    }
    now.time = member(object, "\"TM\"", now.time);
    now.reason = member(object, "\"TX\"", now.reason);
    now.number = member(object, "\"RV\"", now.number);
    now.identifier = member(object, "\"RI\"", now.identifier);
    now.unit = member(object, "\"RU\"", now.unit);
    now.errors = member(object, "\"EF\"", now.errors);
    now.status = member(object, "\"ST\"", now.status);
    now.events = member(object, "\"EI\"", now.events);
    take_reading(&now);
    if (object.to >= list.to || text[object.to] != ',')
      return;
    i = object.to + 1;
  }
}

// Returns the first 7 bytes of the SHA-256 of a serial number, or 0 if there is none.
static i64 serial_digest(span serial) {
  byte hash[32];
  sha256(text + serial.from, length_of(serial), hash);
  i64 digest = 0;
  for (i32 i = 0; i < 7; i++)
    digest = digest << 8 | hash[i];
  return length_of(serial) > 0 ? digest : 0;
}

// Reads one payload. Returns a refusal only if the payload is not the next page.
OUTLINED i32 take_page(span payload) {
  span object = {past(past_space(payload.from), "{"), payload.to};
  if (!object.from)
    return MALFORMED_RECORD;
  span pagination = member(object, "\"PG\"", nothing);
  span gateway = member(object, "\"GS\"", nothing), meter = member(object, "\"MS\"", nothing);
  i64 page = whole((span){pagination.from + 1, pagination.to});
  i32 fiscal = at(pagination.from) == 'F';
  if (page < 0 || (!fiscal && at(pagination.from) != 'T'))
    return MALFORMED_RECORD;
  if (session.pages == 0) {
    value[FIRST_PAGE] = page;
    value[FISCAL] = fiscal;
    value[METER_DIGEST] = serial_digest(meter);
    session.gateway = gateway;
    session.meter = meter;
  } else if (fiscal != value[FISCAL] || page <= value[LAST_PAGE]) {
    return WRONG_ORDER;
  } else if (page != value[LAST_PAGE] + 1) {
    return MISSING_PAGE;
  }
  value[LAST_PAGE] = page;

  static const char *const assignment_errors[4] = {"MISMATCH", "INVALID", "OUTDATED", "UNKNOWN"}; // table 11
  span level = member(object, "\"IL\"", nothing);
  for (i32 i = 0; i < 4; i++)
    if (is(level, assignment_errors[i]))
      value[ASSIGNMENT_ERROR] = i + 1;

  i32 had_begun = session.begun, had_ended = session.ended;
  take_readings(member(object, "\"RD\"", nothing));
  i32 begins_late = session.pages > 0 && !had_begun && session.begun;
  if (had_ended || begins_late || !same_text(gateway, session.gateway) || !same_text(meter, session.meter))
    void_session(TWO_SESSIONS);
  session.pages++;
  return VALID;
}

// Returns the best register that has the property wanted and none of those unwanted, or 0. A register with a begin
// and an end comes before all others.
OUTLINED const track *choose(i32 wanted, i32 unwanted) {
  const track *best = 0;
  i32 highest = 0;
  for (const track *k = tracks; k < tracks + session.used; k++) {
    i32 merit = rank(k->code) + 16 * (k->begun && k->ended);
    if ((properties(k->code) & wanted) && !(properties(k->code) & unwanted) && merit > highest) {
      best = k;
      highest = merit;
    }
  }
  return best;
}

// Stores the readings and the code of a register at the given indices of the values.
OUTLINED void report(const track *k, i32 begin, i32 end, i32 code) {
  if (!k)
    return;
  if (session.begun && session.ended && (!k->begun || !k->ended)) {
    if (code != REGISTER)
      return; // only the import register is required at both ends
    void_session(INCOMPLETE);
  }
  value[begin] = k->first;
  value[end] = k->last;
  value[code] = k->code;
  if (k->twice)
    void_session(TWO_SESSIONS);
  if (k->backwards)
    void_session(REGISTER_BACKWARDS);
  // The register of one tariff is not the whole energy if that of another tariff moved.
  for (const track *other = tracks; other < tracks + session.used; other++)
    if (tariff(k->code) && other != k && (other->code | 0xFF00) == (k->code | 0xFF00) && other->last != other->first)
      void_session(UNKNOWN_REGISTER);
}

// Computes the energies of a session that has no other error.
static i32 compute_energies(void) {
  i64 imported = value[REGISTER_END] - value[REGISTER_BEGIN], exported = value[EXPORT_END] - value[EXPORT_BEGIN];
  i64 total = value[TOTAL_END] - value[TOTAL_BEGIN];
  if (value[REGISTER] == NO_REGISTER && value[EXPORT_REGISTER] == NO_REGISTER)
    return UNKNOWN_REGISTER;
  if (imported < 0 || exported < 0 || total < 0)
    return REGISTER_BACKWARDS;
  if (imported > max_energy || exported > max_energy || total > max_energy)
    return IMPLAUSIBLE_ENERGY;
  value[ENERGY] = imported;
  value[ENERGY_EXPORT] = exported;
  return VALID;
}

// Chooses the registers after the last page.
static i32 conclude(void) {
  const track *imported = choose(IMPORTS, 0), *exported = choose(EXPORTS, 0);
  report(imported, REGISTER_BEGIN, REGISTER_END, REGISTER);
  report(exported, EXPORT_BEGIN, EXPORT_END, EXPORT_REGISTER);
  report(choose(IMPORTS, PER_SESSION), TOTAL_BEGIN, TOTAL_END, TOTAL_REGISTER);
  const track *timed = imported ? imported : exported;
  if (timed) {
    value[BEGUN_AT] = timed->first_at;
    value[BEGUN_CLOCK] = timed->first_clock;
    value[ENDED_AT] = timed->last_at;
    value[ENDED_CLOCK] = timed->last_clock;
  }
  if (value[ENDED_AT] < value[BEGUN_AT])
    value[TIME_ERROR] = 1;
  if (session.fault != VALID)
    return session.fault;
  if (!session.begun && !session.ended)
    return NO_SESSION;
  return session.begun && session.ended ? compute_energies() : INCOMPLETE;
}

// Verifies and reads every record.
static i32 take_records(void) {
  i32 size = curve.constants->bits / 4; // bytes in a signature
  for (i32 i = 0; i == 0 || i < text_length;) {
    if (session.pages == MAX_PAGES)
      return reject(TOO_MANY_PAGES);
    span payload = {past(i, "OCMF|"), text_length};
    payload.to = find(payload, '|');
    i32 hex = past(payload.to, "|{\"SD\":\""), end = past(hex + 2 * size, "\"}");
    if (!payload.from || !hex || !end)
      return reject(MALFORMED_RECORD);

    byte signature[96];
    for (i32 k = 0; k < size; k++) {
      i64 pair = hexadecimal((span){hex + 2 * k, hex + 2 * k + 2});
      if (pair < 0)
        return reject(BAD_SIGNATURE);
      signature[k] = pair;
    }
    if (!verify(text + payload.from, length_of(payload), signature))
      return reject(BAD_SIGNATURE);
    value[SIGNATURES_CHECKED]++;

    i32 refusal = take_page(payload);
    if (refusal)
      return reject(refusal);
    i = past_space(end);
  }
  return conclude();
}

// Reads a space and a number at *i, and moves *i past them. Returns -1 for anything else.
OUTLINED i64 next_number(i32 *i) {
  i32 from = past(*i, " ");
  if (!from)
    return -1;
  *i = from;
  while (is_digit(at(*i)))
    ++*i;
  return whole((span){from, *i});
}

// Reads an extract from i on: the importer's result code, then the values that the module does not compute. No
// signature is checked, and SIGNATURES_CHECKED stays 0.
static i32 take_extract(i32 i) {
  i64 code = next_number(&i);
  for (i32 k = 0; k < VALUES; k++) {
    if (k != ENERGY && k != ENERGY_EXPORT && k != SIGNATURES_CHECKED)
      value[k] = next_number(&i);
    if (value[k] < 0)
      return reject(MALFORMED_RECORD);
  }
  i32 has_pages = !outside(code, VALID, IMPLAUSIBLE_ENERGY) && code != MALFORMED_INPUT && code != BAD_SIGNATURE &&
                  code != WRONG_ORDER && code != MISSING_PAGE && code != TOO_MANY_PAGES;
  if (i != text_length || !has_pages || value[LAST_PAGE] < value[FIRST_PAGE] || value[FISCAL] > 1 ||
      (value[FISCAL] && code == VALID))
    return reject(MALFORMED_RECORD);
  return code == VALID ? compute_energies() : code;
}

// Returns whether the parameters are a key on one of the curves, and selects that key.
static i32 take_key(void) {
  if (outside(parameter[KEY_WORDS], 0, CURVES - 1))
    return 0;
  const domain *constants = &curves[parameter[KEY_WORDS]];
  byte key[8 * KEY_WORDS];
  for (i32 i = 0; i < 8 * KEY_WORDS; i++) {
    key[i] = parameter[i / 8] >> (56 - 8 * (i % 8));
    if (i >= constants->bits / 4 && key[i] != 0)
      return 0;
  }
  return set_key(constants, key);
}

static i32 run(void) {
  if (!take_key())
    return MALFORMED_INPUT;
  text_length = 2 * input.channels * input.samples;
  while (text_length > 0 && text[text_length - 1] == 0) // the samples are padded with zeros
    text_length--;
  session = (struct state){0};
  i32 extract = past(0, "EXTRACT");
  return extract ? take_extract(extract) : take_records();
}
