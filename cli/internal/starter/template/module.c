// The volume of one delivery through a flow meter. The recording has one channel: the pulses counted in each sampling
// interval. Replace this with your instrument's algorithm, and keep schema.json in the same order and units.
#define MODULE "@NAME@ 1.0.0"
enum { PARAMETERS = 2, VALUES = 2, SAMPLES = 6000 }; // ten minutes at 10 Hz
#include "lacre.h"

#define pulse_volume parameter[0] // 0.001 mL
#define uncertainty parameter[1]  // 0.01 % of the volume, expanded, k = 2

#define volume value[0]             // 0.001 L
#define volume_uncertainty value[1] // 0.001 L

enum { REVERSE_FLOW = 2 }; // refusal codes in addition to MALFORMED_INPUT

static i32 run(void) {
  // Bound every parameter, so that no product below can overflow.
  if (input.channels != 1 || outside(pulse_volume, 1, 1000000) || outside(uncertainty, 0, 10000))
    return MALFORMED_INPUT;
  i64 pulses = 0;
  for (u32 i = 0; i < input.samples; i++) {
    if (input.sample[i] < 0)
      return REVERSE_FLOW;
    pulses += input.sample[i];
  }
  volume = (pulses * pulse_volume + 500) / 1000;                  // rounded to the nearest step
  volume_uncertainty = (volume * uncertainty + 9999) / 10000 + 1; // rounded up, plus one step for the rounding above
  return VALID;
}
