// The Doppler radar's entry point. The only channel is the mixer's output.
#define MODULE "doppler 1.0.0"
#ifndef CAPACITY
#define CAPACITY 131072 // samples; the time of a type test grows with it
#endif
enum { PARAMETERS = 3, VALUES = 3, SAMPLES = CAPACITY };
#include "lacre.h"

#include "doppler.h"

static i32 run(void) {
  if (input.channels != 1)
    return MALFORMED_INPUT;
  doppler_config config = {parameter[0] * 1e6, parameter[1] / 100.0, parameter[2] / 10.0};
  doppler_result result;
  int status = doppler_speed(input.sample, input.samples, input.rate / 1000.0, &config, &result);
  if (status != DOPPLER_OK)
    return status; // the schema has the same codes
  value[0] = lacre_round(result.speed_kmh * 1000, DOPPLER_UNSTABLE);
  value[1] = lacre_round(result.uncertainty_kmh * 1000, DOPPLER_UNSTABLE);
  value[2] = result.frames;
  return VALID;
}
