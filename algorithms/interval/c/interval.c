// Active energy in each of 1 to 24 intervals: the legally relevant software of an interval meter, AC or DC.
// The metering chip has already multiplied voltage by current. This module checks the chip's counts and applies the
// calibration from the meter's registration. It cannot check how the chip obtained the counts.
//
// The input is a table of unsigned 16-bit words, with a channel for each column:
//
//   row     channels 0 and 1              channels 2 and 3              channel 4
//   0       import register, bits 0-31    export register, bits 0-31    start, bits 0-15
//   1       import register, bits 32-63   export register, bits 32-63   start, bits 16-31
//   2 ...   counts imported in interval   counts exported in interval   status of the interval
//
// The first channel of a pair has the low 16 bits. A register is the sum of all counts before the first interval.
// The start of the first interval is in minutes since 1970, UTC.
#define MODULE "interval 1.0.0"
enum { MOST = 24, PARAMETERS = 5, VALUES = 10 + 2 * MOST, SAMPLES = 16384 };
#include "lacre.h"

enum { // refusals beside MALFORMED_INPUT
  CHANNEL_COUNT = 2,
  INTERVAL_COUNT,
  UNKNOWN_STATUS,
  CLOCK_INVALID,
  NOT_ALIGNED,
  CHIP_FAULT,
  REGISTER_RANGE,
  POWER_RANGE
};

enum { POWER_WAS_CUT = 1, CLOCK_WAS_INVALID = 2, CHIP_HAD_FAULT = 4 }; // the bits of a status
enum { STATUS = 4, HEAD = 2 };                                         // its channel; rows before the intervals

// The parameters, in the order of the schema.
#define meter_constant parameter[0]  // counts in a kWh
#define correction parameter[1]      // ppm, added to the energy that the constant gives
#define uncertainty parameter[2]     // ppm, of the corrected energy
#define interval_length parameter[3] // minutes
#define maximum_power parameter[4]   // W

// The values, in the order of the schema. The direction d is 0 for import and 1 for export. Energies are in mWh.
#define total(d) value[2 * (d)]
#define total_uncertainty(d) value[2 * (d) + 1]
#define start value[4] // s since 1970
#define end value[5]
#define intervals value[6]
#define power_cuts value[7] // bit i is set if the power was cut in interval i, counted from 0
#define opening(d) value[8 + (d)]
#define energy(d, i) value[10 + MOST * (d) + (i)]

static i64 word(i32 channel, i32 row) { return (unsigned short)input.sample[channel * input.samples + row]; }
static i64 counts(i32 d, i32 row) { return word(2 * d, row) + 65536 * word(2 * d + 1, row); }

static i32 malformed(void) { // these bounds and REGISTER_RANGE keep all numbers below 2^63
  return input.rate != 1000 || outside(meter_constant, 1, 1000000000) || outside(correction, -100000, 100000) ||
         outside(uncertainty, 0, 50000) || outside(interval_length, 1, 60) || outside(maximum_power, 1, 1000000000);
}

// mWh = n / meter_constant * (1000000 + correction), rounded down. The division is split to avoid an overflow.
static i64 calibrated(i64 n) {
  i64 gain = 1000000 + correction;
  return n / meter_constant * gain + n % meter_constant * gain / meter_constant;
}

static i32 check_direction(i32 d) {
  if (counts(d, 1) >= 1 << 30 || ((counts(d, 1) << 32) + counts(d, 0)) / meter_constant >= 1000000000000)
    return REGISTER_RANGE; // 2^62 counts, or 10^12 kWh
  for (i32 i = 0; i < intervals; i++) {
    i64 surely_within = larger(counts(d, HEAD + i) - 1, 0); // most of one count may stem from the interval before
    if (calibrated(surely_within) > maximum_power * interval_length * 1000 / 60)
      return POWER_RANGE;
  }
  return VALID;
}

// An interval's energy is the difference between two calibrated register readings. What rounding takes from one
// interval therefore goes to the next, also across samples: any sum of consecutive intervals is within 1 mWh.
static void measure_direction(i32 d) {
  i64 reading = (counts(d, 1) << 32) + counts(d, 0);
  opening(d) = calibrated(reading);
  for (i32 i = 0; i < intervals; i++) {
    reading += counts(d, HEAD + i);
    energy(d, i) = calibrated(reading) - opening(d) - total(d);
    total(d) += energy(d, i);
  }
  // U = the calibration's share + one count + the rounding, each rounded up
  total_uncertainty(d) = (total(d) * uncertainty + 999999) / 1000000 + (calibrated(1) + 1) + 1;
}

static i32 run(void) {
  if (malformed())
    return MALFORMED_INPUT;
  if (input.channels != 5)
    return CHANNEL_COUNT;
  if (outside(input.samples, HEAD + 1, HEAD + MOST))
    return INTERVAL_COUNT;
  i64 status = 0, minute = word(STATUS, 0) + 65536 * word(STATUS, 1);
  intervals = input.samples - HEAD;
  start = 60 * minute;
  end = 60 * (minute + intervals * interval_length);
  for (i32 i = 0; i < intervals; i++) {
    status |= word(STATUS, HEAD + i);
    power_cuts |= (word(STATUS, HEAD + i) & POWER_WAS_CUT) << i;
  }
  if (status & ~(POWER_WAS_CUT | CLOCK_WAS_INVALID | CHIP_HAD_FAULT))
    return UNKNOWN_STATUS;
  if (status & CLOCK_WAS_INVALID)
    return CLOCK_INVALID;
  if (minute % interval_length != 0)
    return NOT_ALIGNED;
  if (status & CHIP_HAD_FAULT)
    return CHIP_FAULT;
  for (i32 d = 0; d < 2; d++) {
    i32 code = check_direction(d);
    if (code != VALID)
      return code;
  }
  measure_direction(0);
  measure_direction(1);
  return VALID;
}
