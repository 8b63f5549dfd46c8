// The gas converter's entry point. The channels are pulses, pressure in 0.01 bar and temperature in 0.01 °C.
#define MODULE "gas 1.0.0"
#ifndef CAPACITY
#define CAPACITY 3600 // samples in each channel; the time of a type test grows with it
#endif
enum { PARAMETERS = 2, VALUES = 1, SAMPLES = 3 * CAPACITY };
#include "lacre.h"

#include "gas.h"

enum { OUT_OF_RANGE = 2 };

static i32 run(void) {
  if (input.channels != 3)
    return MALFORMED_INPUT;
  u32 n = input.samples;
  double pulse_volume = parameter[0] / 1e6;
  double density = parameter[1] / 1e4;
  double volume = base_volume(input.sample, input.sample + n, input.sample + 2 * n, n, pulse_volume, density);
  if (volume < 0 || volume >= 1e9)
    return OUT_OF_RANGE;
  value[0] = lacre_round(volume * 1e6, OUT_OF_RANGE); // refuses the NaN that a faulty sensor causes
  return VALID;
}
