// Runs the module's source on this computer, so that a sanitizer or a debugger can examine it. README.md has the
// commands. The macro ENTRY is the quoted name of the source that includes lacre.h.
//
//   native CHANNELS RATE PARAMETER... <SAMPLES
//
// RATE is in mHz, and each parameter is the integer that the module receives. The samples are counts, row after row,
// separated by commas or white space. The program prints the result's code and its values, as integers.
#include <errno.h>
#include <limits.h>
#include <sanitizer/asan_interface.h>
#include <stdio.h>
#include <stdlib.h>

// These leave out the parts of lacre.h that exist only in WebAssembly.
#define __asm__(...)
#define export_name(name) used
#include ENTRY

#ifndef LACRE_MACROS // as separate objects, the arrays get the sanitizer's guards
__typeof__(input) input;
__typeof__(parameter) parameter;
__typeof__(value) value;
#endif

static i64 native_integer(const char *what, const char *text, i64 lowest, i64 highest) {
  char *end;
  errno = 0;
  i64 number = strtoll(text, &end, 10);
  if (errno || end == text || *end || number < lowest || number > highest) {
    fprintf(stderr, "%s is \"%s\", but must be an integer from %lld to %lld\n", what, text, lowest, highest);
    exit(2);
  }
  return number;
}

// native_read_samples fills input.sample from the standard input, and returns the number of samples in all channels.
static u32 native_read_samples(void) {
  static short native_rows[SAMPLES];
  u32 count = 0;
  char word[32];
  while (scanf(" %31[^, \t\r\n],", word) == 1) {
    if (count == SAMPLES) {
      fprintf(stderr, "the recording has more samples than the %u of SAMPLES\n", count);
      exit(2);
    }
    native_rows[count++] = (short)native_integer("a sample", word, SHRT_MIN, SHRT_MAX);
  }
  if (!feof(stdin) || count % input.channels != 0) {
    fprintf(stderr, "the recording has an empty field or an incomplete row, after %u samples\n", count);
    exit(2);
  }

  input.samples = count / input.channels;
  for (u32 i = 0; i < count; i++)
    input.sample[i % input.channels * input.samples + i / input.channels] = native_rows[i];
  return count;
}

int main(int argc, char **argv) {
  if (argc != 3 + PARAMETERS) {
    fprintf(stderr, "usage: native CHANNELS RATE PARAMETER... <SAMPLES, with %d parameters\n", PARAMETERS);
    return 2;
  }
  input.version = 1;
  input.header = (u32)((char *)input.sample - (char *)&input);
  input.channels = (u32)native_integer("CHANNELS", argv[1], 1, SAMPLES);
  input.rate = native_integer("RATE", argv[2], 1, LLONG_MAX);
  input.parameters = PARAMETERS;
  for (int i = 0; i < PARAMETERS; i++)
    parameter[i] = native_integer("a parameter", argv[3 + i], LLONG_MIN, LLONG_MAX);
  u32 count = native_read_samples();

  // A read beyond the recording is a fault too, although it stays within the array.
  ASAN_POISON_MEMORY_REGION(input.sample + count, (SAMPLES - count) * sizeof(short));
  measure(input.header + count * sizeof(short));

  printf("code %u, values", lacre_memory.out.code);
  for (int i = 0; i < VALUES; i++)
    printf(" %lld", value[i]);
  printf("\n");
  return 0;
}
