// The mass of a vehicle on a scale. Each channel is a load cell. The recording begins with the empty scale
// and ends with the vehicle at rest.
#define MODULE "scale 1.0.0"
enum { PARAMETERS = 2, VALUES = 2, SAMPLES = 131072 };
#include "lacre.h"

#define grams_per_count parameter[0] // calibration of all cells together, determined with test weights
#define uncertainty parameter[1]     // g, expanded, k = 2
#define mass value[0]                // kg
#define mass_uncertainty value[1]    // kg

enum { MOVING = 2, OVERLOAD = 3 }; // refusal codes in addition to MALFORMED_INPUT

static i32 run(void) {
  i64 n = input.samples;
  i64 part = n / 4; // the first quarter records the empty scale, and the last quarter the vehicle at rest
  if (part < 1 || outside(grams_per_count, 1, 100000) || outside(uncertainty, 0, 1000000))
    return MALFORMED_INPUT;
  i64 sum = 0; // counts that the load adds, summed over all cells and a quarter of the samples
  for (i64 cell = 0; cell < input.channels; cell++) {
    short *sample = input.sample + cell * n;
    i64 lowest = 32767, highest = -32768;
    for (i64 i = 0; i < part; i++) {
      i64 loaded = sample[n - 1 - i];
      lowest = smaller(lowest, loaded);
      highest = larger(highest, loaded);
      sum += loaded - sample[i];
    }
    if (highest == 32767)
      return OVERLOAD;
    if (highest - lowest > 50)
      return MOVING;
  }
  mass = sum * grams_per_count / part / 1000;
  mass_uncertainty = uncertainty / 1000 + 1; // add 1 kg for rounding
  return VALID;
}
