// What every module in C begins with: where its input and output lie, and helper functions.
// The section "Modules" of docs/formats.md defines the bytes; build.sh beside this file compiles a module.
//
// Define before including it:
//   MODULE      the module's name and version, such as "scale 1.0.0"
//   PARAMETERS  how many parameters its schema has
//   VALUES      how many values its schema has
//   SAMPLES     how many samples fit in, those of all channels together
// and after it:
//   static i32 run(void)  reads `input` and `parameter`, fills `value`, and returns VALID or a refusal's code

typedef int i32;          // a whole number of 32 bits
typedef unsigned int u32; // the same without a sign
typedef long long i64;    // a whole number of 64 bits

enum { VALID = 0, MALFORMED_INPUT = 1 }; // codes that every module has; its own go on from 2

static struct lacre_layout { // the profile requires the output below the input
  struct {
    u32 code;
    u32 values;
    i64 value[VALUES]; // in the order of the schema
    char : 0;          // takes no space: the compiler may not check the bounds of a struct's last member
  } out;
  struct lacre_input {
    u32 version; // 1
    u32 header;  // bytes before the first sample
    u32 channels;
    u32 samples; // in each channel
    i64 rate;    // samples in 1,000 s: mHz
    u32 parameters;
    u32 reserved; // 0
#ifdef LACRE_MACROS
    i64 parameter[PARAMETERS]; // in the order of the schema, from the meter's registration
#else
    i64 lacre_parameter[PARAMETERS]; // use `parameter`: the compiler does not know that the two overlap
#endif
    short sample[SAMPLES]; // channel after channel
    char : 0;
  } in;
} lacre_memory __attribute__((aligned(16)));

#ifdef LACRE_MACROS // the original form, in which a source keeps its bytes; the built-in modules use it
#define io lacre_memory
#define input io.in
#define parameter io.in.parameter
#define value io.out.value
#else // the same objects under ordinary names, which a local variable or a field may have too
#define LACRE_NAME(name) name __asm__("lacre." #name) __attribute__((visibility("hidden"), aligned(8)))
#define LACRE_PLACE(name, at) __asm__(".set lacre." #name ",%0\n.size lacre." #name ",%1" ::"i"(&at), "i"(sizeof at))
extern __typeof__(lacre_memory.in) LACRE_NAME(input);
extern __typeof__(input.lacre_parameter) LACRE_NAME(parameter);
extern __typeof__(lacre_memory.out.value) LACRE_NAME(value);
void lacre_place_names(void) { // never called: it only gives the assembler the addresses
  LACRE_PLACE(input, lacre_memory.in);
  LACRE_PLACE(parameter, lacre_memory.in.lacre_parameter);
  LACRE_PLACE(value, lacre_memory.out.value);
}
#endif

static i32 run(void);
#ifndef LACRE_RUN // for a module with libraries or constructors, lacre_runtime.h adds steps around run
#define LACRE_RUN() run()
#endif
static i32 lacre_refusal; // set by lacre_round

static inline i32 well_formed(u32 length) {
  u32 header = (u32)((char *)input.sample - (char *)&input);
  return length >= header && length <= sizeof input && input.version == 1 && input.header == header &&
         input.parameters == PARAMETERS && input.reserved == 0 && input.channels <= SAMPLES &&
         input.samples <= SAMPLES && length == header + 2 * (i64)input.channels * input.samples;
}

#define EXPORT(name) __attribute__((export_name(#name))) i32 name
EXPORT(abi_version)(void) { return 1; }
EXPORT(input_ptr)(void) { return (i32)(long)&input; }
EXPORT(input_cap)(void) { return sizeof input; }
EXPORT(output_ptr)(void) { return (i32)(long)&lacre_memory.out; }
EXPORT(output_cap)(void) { return sizeof lacre_memory.out; }
EXPORT(measure)(u32 length) {
  for (i32 i = 0; i < VALUES; i++)
    value[i] = 0;
  lacre_memory.out.values = VALUES;
  lacre_memory.out.code = well_formed(length) ? LACRE_RUN() : MALFORMED_INPUT;
  if (lacre_refusal)
    lacre_memory.out.code = lacre_refusal;
  return sizeof lacre_memory.out;
}
__asm__(".section .custom_section.lacre.module,\"\",@\n.ascii \"" MODULE "\"\n");

static inline i64 larger(i64 a, i64 b) { return a > b ? a : b; }
static inline i64 smaller(i64 a, i64 b) { return a < b ? a : b; }
static inline i64 magnitude(i64 a) { return a < 0 ? -a : a; }
static inline i32 outside(i64 a, i64 low, i64 high) { return a < low || a > high; }

static inline i64 square_root(i64 a) { // rounded down: the largest root with root * root <= a
  i64 root = 0;
  for (i64 bit = 1LL << 62; bit > 0; bit >>= 2) { // binary digit by digit, as one does on paper
    i64 sum = root + bit;
    root >>= 1;
    if (a >= sum) {
      a -= sum;
      root += bit;
    }
  }
  return root;
}

#if __has_include("lacre_float.h") // `lacre module new` writes it; the built-in modules have no floating point
#include "lacre_float.h"
#endif
