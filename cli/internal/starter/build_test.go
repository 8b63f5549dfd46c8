package starter

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/sandbox"
)

// prologue begins the sources of these tests.
const prologue = `#define MODULE "trial 1.0.0"
enum { PARAMETERS = 2, VALUES = 3, SAMPLES = 8 };
#include "lacre.h"
`

// withoutLibc hides an installed wasi-libc.
const withoutLibc = "WASI_SYSROOT=/nonexistent"

// A folder is the output of `lacre module new`, with more files.
type folder struct {
	*testing.T
	dir string
}

func folderWith(t *testing.T, files map[string]string) folder {
	t.Helper()
	testneed.Packages(t, "clang-19", "lld-19")
	f := folder{t, newFolder(t, "trial")}
	for name, text := range files {
		f.write(name, text)
	}
	return f
}

func needLibc(t *testing.T) {
	t.Helper()
	testneed.Packages(t, "wasi-libc", "libclang-rt-19-dev-wasm32")
}

func (f folder) write(name, text string) {
	f.Helper()
	path := filepath.Join(f.dir, name)
	check(f.T, os.MkdirAll(filepath.Dir(path), 0o700))
	check(f.T, os.WriteFile(path, []byte(text), 0o600))
}

// try runs a line of shell in the folder.
func (f folder) try(line string) (string, error) {
	shell := exec.CommandContext(f.Context(), "sh", "-c", line)
	shell.Dir = f.dir
	shell.Env = append(os.Environ(), "CC=clang-19", "WASM_LD=", "CFLAGS=", "CHECKS_OFF=", "LACRE=", "STACK_BYTES=")
	output, err := shell.CombinedOutput()
	return string(output), err
}

func (f folder) run(line string) string {
	f.Helper()
	output, err := f.try(line)
	if err != nil {
		f.Fatalf("%s: %v\n%s", line, err, output)
	}
	return output
}

// load returns a function that runs entry.wasm on one sample, which is 7.
func (f folder) load() func(first, second int64) abi.Output {
	f.Helper()
	engine, err := sandbox.NewEngine(f.Context(), sandbox.Config{})
	check(f.T, err)
	f.Cleanup(func() { check(f.T, engine.Close(f.Context())) })
	program, err := engine.Load(f.Context(), []byte(read(f.T, f.dir, "entry.wasm")))
	check(f.T, err)

	return func(first, second int64) abi.Output {
		f.Helper()
		input, err := abi.EncodeInput(abi.Input{
			SampleRateMillihertz: 1000, Parameters: []int64{first, second}, Samples: [][]int16{{7}},
		})
		check(f.T, err)
		result, err := program.Run(input, 10_000_000)
		check(f.T, err)
		output, err := abi.DecodeOutput(result.Output)
		check(f.T, err)
		return output
	}
}

func (f folder) wantValues(got abi.Output, want ...int64) {
	f.Helper()
	if got.Code != abi.CodeValid || !slices.Equal(got.Values, want) {
		f.Errorf("got %+v, want the values %d", got, want)
	}
}

func TestTheHeadersNamesAreOrdinaryNames(t *testing.T) {
	f := folderWith(t, map[string]string{
		"other.c": "int input = 100, value = 200, parameter = 300, io = 400;\n" +
			"int others(void) { return input + value + parameter + io; }",
		"entry.c": prologue + `
int others(void);
struct reading { int input, value, parameter, io; };
static int sum(int input, int parameter) {
  struct reading value = {.input = input, .value = 1, .parameter = parameter, .io = 2};
  return value.input + value.value + value.parameter + value.io;
}
static i32 run(void) {
  value[0] = sum(input.sample[0], parameter[1]);
  value[1] = others();
  return VALID;
}`})
	f.run(withoutLibc + " sh build.sh entry.c other.c")
	f.wantValues(f.load()(10, 20), 30, 1000, 0)
}

func TestTheHeadersNamesMeanTheSameInBothForms(t *testing.T) {
	const source = prologue + `
_Static_assert(sizeof value == 24 && sizeof parameter == 16 && sizeof input == 64, "sizes");
static const short *const first = input.sample;
static i32 run(void) {
  value[0] = input.sample[0];
  input.sample[0] = 8;
  parameter[1] += *first;
  value[1] = parameter[1];
  value[2] = 1000 * ((u32)parameter - (u32)value) + 100 * ((u32)parameter % 16) + (u32)value % 16;
  return VALID;
}
`
	for _, more := range []string{"", "int twice(int value) { return 2 * value; }"} {
		f := folderWith(t, map[string]string{"entry.c": source + more})
		f.run(withoutLibc + " sh build.sh entry.c")
		f.wantValues(f.load()(10, 20), 7, 28, 56_008)
	}
}

func TestSourcesThatRelyOnTheMacrosKeepTheirMeaning(t *testing.T) {
	f := folderWith(t, map[string]string{"entry.c": prologue + `
static i32 run(void) {
  value[0] = input.sample[0];
  io.in.sample[0] = 8;
  value[1] = input.sample[0] + sizeof io;
#undef value
#undef parameter
  io.out.value[2] = io.in.parameter[1] + io.out.value[0];
  return VALID;
}`})
	f.run(withoutLibc + " sh build.sh entry.c")
	f.wantValues(f.load()(10, 20), 7, 8+96, 27)
}

func TestRoundRefusesWhatIsNotANumberInRange(t *testing.T) {
	f := folderWith(t, map[string]string{"entry.c": prologue + `
static i32 run(void) {
  union { i64 bits; double number; } x = {parameter[0]};
  value[0] = lacre_round(x.number, parameter[1]);
  value[1] = lacre_round(1, 3); // a later success does not undo a refusal
  return VALID;
}`})
	const refusal = 2
	numbers := []float64{0, math.SmallestNonzeroFloat64, math.MaxFloat64, math.Inf(1), math.NaN(),
		math.Float64frombits(0x7ff0000000000001)}
	for _, edge := range []float64{0.5, 1, 1.5, 2.5, 1 << 31, 1<<52 - 0.5, 1 << 52, 1 << 53, 1 << 63, 1 << 64} {
		numbers = append(numbers, math.Nextafter(edge, 0), edge, math.Nextafter(edge, math.Inf(1)))
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		numbers = append(numbers, math.Ldexp(random.Float64(), random.IntN(70)))
	}
	for _, x := range numbers {
		numbers = append(numbers, -x)
	}

	// The script overrides the options that would let the compiler assume that there is no NaN.
	for _, flags := range []string{"", "-ffast-math", "-Ofast"} {
		f.run(withoutLibc + " CFLAGS=" + flags + " sh build.sh entry.c")
		measure := f.load()
		for _, x := range numbers {
			want := abi.Output{Code: refusal, Values: []int64{0, 1, 0}}
			if math.Abs(x) < 1<<63 {
				want = abi.Output{Values: []int64{int64(math.Round(x)), 1, 0}}
			}
			got := measure(int64(math.Float64bits(x)), refusal)
			if got.Code != want.Code || !slices.Equal(got.Values, want.Values) {
				t.Errorf("CFLAGS=%s: %x gives %+v, want %+v", flags, x, got, want)
			}
		}
		if got := measure(int64(math.Float64bits(math.NaN())), int64(abi.CodeValid)); got.Code != 1 {
			t.Errorf("CFLAGS=%s: NaN with the code VALID gives %+v, want MALFORMED_INPUT", flags, got)
		}
	}
}

func TestTheIntegerHelpersRefuseFloatingPoint(t *testing.T) {
	testtier.Integration(t)
	source := func(call string) string {
		return prologue + `
static i32 run(void) {
  double real = -2.75 * input.sample[0];
  i64 whole = parameter[0];
  value[0] = ` + call + `;
  return VALID;
}`
	}
	f := folderWith(t, nil)
	for _, entry := range []string{"entry.c", "entry.cpp"} {
		for _, call := range []string{
			"magnitude(real)", "magnitude((float)real)", "magnitude(-2.75)", "square_root(real)",
			"larger(real, whole)", "larger(whole, real)", "smaller(real, whole)", "smaller(whole, 0.5)",
			"outside(real, 0, 9)", "outside(whole, real, 9)", "outside(whole, 0, real)", "outside(whole, 0, 1e19)",
		} {
			f.write(entry, source(call))
			output, err := f.try(withoutLibc + " CFLAGS=-w sh build.sh " + entry)
			if err == nil || !strings.Contains(output, "takes only whole numbers") {
				t.Errorf("%s in %s: got %v, want a refusal:\n%s", call, entry, err, output)
			}
		}

		f.write(entry, source("magnitude(whole) + outside(whole, -1e9, 1e9) + larger(smaller(whole, 5), -7)"))
		f.run(withoutLibc + " CFLAGS=-w sh build.sh " + entry)
		f.wantValues(f.load()(-10, 0), 10+0-7, 0, 0)
	}
}

func TestConstructorsRunBeforeEachMeasurement(t *testing.T) {
	f := folderWith(t, map[string]string{
		"gain.c": `volatile int gain = 1;
__attribute__((constructor(102))) static void second(void) { gain *= 10; }
__attribute__((constructor(101))) static void first(void) { gain += 2; }`,
		"entry.c": prologue + "extern volatile int gain; static i32 run(void) { value[0] = gain; return VALID; }",
	})
	f.run(withoutLibc + " sh build.sh entry.c gain.c")
	measure := f.load()
	for range 2 {
		f.wantValues(measure(0, 0), 30, 0, 0)
	}
}

func TestTheCLibraryWorks(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	f := folderWith(t, map[string]string{"entry.c": prologue + `
#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
static int compare(const void *a, const void *b) { return *(const int *)a - *(const int *)b; }
static i32 run(void) {
  assert(parameter[0] > 0);
  if (parameter[0] == 1)
    abort();
  volatile char local[60000];
  local[parameter[0]] = 5;
  int *list = malloc(parameter[1]);
  if (!list)
    return 2;
  memcpy(list, (int[]){9, local[parameter[0]], 1}, 3 * sizeof *list);
  qsort(list, 3, sizeof *list, compare);
  value[0] = 100 * list[0] + 10 * list[1] + list[2];
  value[1] = lacre_round(1e6 * sin(M_PI / parameter[0]), 3);
  value[2] = (__int128)parameter[1] * (1LL << 62) * parameter[0] >> 64;
  return VALID;
}`})
	f.run("sh build.sh entry.c")
	measure := f.load()
	f.wantValues(measure(6, 3<<20), 159, 500_000, 6*3<<18)
	for _, c := range []struct {
		cause         string
		first, second int64
		want          uint32
	}{
		{"assert", 0, 12, abi.CodeExecutionFailed},
		{"abort", 1, 12, abi.CodeExecutionFailed},
		{"a full heap", 6, 4 << 20, 2},
	} {
		if got := measure(c.first, c.second); got.Code != c.want {
			t.Errorf("%s gives %+v, want the code %d", c.cause, got, c.want)
		}
	}

	var names struct{ Functions []string }
	check(t, json.Unmarshal([]byte(read(t, f.dir, "entry.names.json")), &names))
	if !slices.Contains(names.Functions, "__assert_fail") || !slices.Contains(names.Functions, "abort") {
		t.Errorf("the traps have no functions of their own: %q", names.Functions)
	}
}

func TestFaultsGiveNoValueAndAreExplained(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	f := folderWith(t, map[string]string{"entry.c": strings.Replace(prologue, "VALUES = 3", "VALUES = 2", 1) + `
#include <assert.h>
#include <math.h>
#include <stdlib.h>
static volatile double not_a_number = NAN;
static volatile size_t too_much = 5 << 20;
static void (*volatile unset)(void);
static i32 run(void) {
  switch (parameter[0]) {
  case 1: value[0] = not_a_number; break;
  case 2: value[0] = (unsigned char)(float)not_a_number; break;
  case 3: value[0] = lround(not_a_number); break;
  case 4: value[0] = llrintf(not_a_number); break;
  case 5: value[0] = *(char *)malloc(too_much); break;
  case 6: value[0] = *(char *)calloc(1, too_much); break;
  case 7: value[0] = *(char *)realloc(malloc(1), too_much); break;
  case 8: assert(not_a_number > 0); break;
  case 9: unset(); break;
  default: value[0] = lround(2.5) + lrint(2.5) + !realloc(malloc(1), 8);
  }
  return VALID;
}`})
	f.run("sh build.sh entry.c")
	f.wantValues(f.load()(0, 0), 5, 0)

	const nan, heap = "a NaN, an infinity", "the heap was exhausted"
	for i, want := range []string{nan, nan, nan, nan, heap, heap, heap, "an assert failed", "function pointer"} {
		f.write("one.csv", "7\n")
		output, _ := f.try(fmt.Sprintf(`lacre module run entry.wasm --schema schema.json --recording one.csv `+
			`--rate 1 --scale 1 --parameter "pulse_volume=0.00%d mL" --parameter "uncertainty=0 %%"`, i+1))
		if !strings.Contains(output, "EXECUTION_FAILED") || !strings.Contains(output, want) {
			t.Errorf("case %d: want a trap with %q, got:\n%s", i+1, want, output)
		}
	}
}

func TestModuleRunShowsNoExtremeAsValid(t *testing.T) {
	f := folderWith(t, map[string]string{"entry.c": strings.Replace(prologue, "VALUES = 3", "VALUES = 2", 1) +
		"static i32 run(void) { value[0] = __INT64_MAX__; return VALID; }", "one.csv": "7\n"})
	f.run(withoutLibc + " sh build.sh entry.c")
	output, err := f.try(`lacre module run entry.wasm --schema schema.json --recording one.csv --rate 1 --scale 1 ` +
		`--parameter "pulse_volume=1 mL" --parameter "uncertainty=0 %"`)
	explained := strings.Contains(output, "one.csv: INVALID_RESULT,") && strings.Contains(output, "no measured")
	if err == nil || !explained {
		t.Errorf("got %v:\n%s", err, output)
	}
}

func TestTheCPlusPlusLibraryWorks(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	testneed.Packages(t, "libc++-19-dev-wasm32")
	f := folderWith(t, map[string]string{"entry.cpp": prologue + `
#include <string>
#include <vector>
static std::vector<double> gains = {0.5, 1.5};
static i32 run(void) {
  value[0] = lacre_round(gains.at(parameter[0]) * input.sample[0], 2);
  value[1] = std::string(parameter[1], 'a').append("bc").size();
  return VALID;
}`})
	f.run("sh build.sh entry.cpp")
	measure := f.load()
	f.wantValues(measure(1, 100), 11, 102, 0)
	if got := measure(2, 100); got.Code != abi.CodeExecutionFailed {
		t.Errorf("an index out of range gives %+v, want a trap", got)
	}
}

func TestTheBytesDependOnlyOnTheSources(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	files := map[string]string{
		"my headers/step.h": "#include <assert.h>\nstatic inline void step(int x) { assert(x != LIMIT); }",
		"my sources/text.c": "const char *text = __FILE__ __BASE_FILE__ __DATE__ __TIME__ __TIMESTAMP__;",
		"entry.c": prologue + `#include "step.h"
extern const char *text;
static i32 run(void) { step(parameter[0]); value[0] = text[parameter[1]]; return VALID; }`,
	}
	near := folderWith(t, files)
	near.run(`CFLAGS='-I "my headers" -DLIMIT=3' sh build.sh entry.c "my sources/text.c"`)
	far := folderWith(t, files)
	far.run(`d=$PWD; touch -t 200102030405 */*.c; cd /; ` +
		`CFLAGS="-I '$d/my headers' -DLIMIT=3" sh "$d/build.sh" "$d/entry.c" "$d/my sources/text.c"`)
	module := read(t, near.dir, "entry.wasm")
	if module != read(t, far.dir, "entry.wasm") || !strings.Contains(module, "Jan  1 197000:00:00") {
		t.Error("the module depends on the folder or on the time")
	}

	near.run("sh build.sh && mv trial.wasm first.wasm && " + withoutLibc + " sh build.sh && cmp trial.wasm first.wasm")
}

func TestAFailedBuildExplainsAndLeavesNoModule(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	const empty = "static i32 run(void) { return VALID; }"
	for _, c := range []struct{ source, line, want string }{
		{empty, "LACRE=other sh build.sh entry.c", "give its path in LACRE"},
		{empty, "sh build.sh entry.c other.c", "other.c does not exist"},
		{empty, "sh build.sh entry.c lacre.h", "lacre.h is not a source file"},
		{"static i32 run(void) { return }", "sh build.sh entry.c", "expected expression"},
		{"int other(void); static i32 run(void) { return other(); }", "sh build.sh entry.c", "undefined symbol"},
		{"#include <math.h>\n" + empty, withoutLibc + " sh build.sh entry.c", "apt-get install wasi-libc"},
		{"#include <stdio.h>\nstatic i32 run(void) { return printf(\"a\"); }", "sh build.sh entry.c", "fd_write"},
		{"static i32 run(void) { static volatile char a[5 << 20]; return a[parameter[0]]; }", "sh build.sh entry.c",
			"memory"},
	} {
		f := folderWith(t, map[string]string{"entry.c": prologue + c.source, "entry.wasm": "", "entry.names.json": ""})
		if output, err := f.try(c.line); err == nil || !strings.Contains(output, c.want) {
			t.Errorf("want a failure with %q, got %v:\n%s", c.want, err, output)
		}
		for _, name := range []string{"entry.wasm", "entry.names.json"} {
			if _, err := os.Stat(filepath.Join(f.dir, name)); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s is left after the failure with %q", name, c.want)
			}
		}
	}
}

// These algorithms were written without Lacre in mind. The browser's tests take them through the whole type test.
func TestExistingAlgorithmsMatchTheirReferences(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	for _, c := range []struct{ name, source, arguments, want string }{
		{"radar", "doppler.c", `--recording car80.wav --rate 44100 --parameter "carrier=24125 MHz" ` +
			`--parameter "angle=0 °" --parameter "min_snr=13 dB"`, " 80.003 km/h"},
		{"gas", "gas.c", `--recording bar60.wav --rate 1 --parameter "pulse_volume=0.01 m³" ` +
			`--parameter relative_density=0.6`, " 12619.559715 m³"},
	} {
		f := folderWith(t, nil)
		source := filepath.Join("testdata", c.name)
		files, err := os.ReadDir(source)
		check(t, err)
		for _, file := range files {
			f.write(file.Name(), read(t, source, file.Name()))
		}
		f.run("sh build.sh entry.c " + c.source)
		const run = "lacre module run entry.wasm --schema schema.json --scale 1 --fuel-limit 1000000000 "
		output := f.run(run + c.arguments)
		if !strings.Contains(output, c.want) {
			t.Errorf("the %s does not measure%s:\n%s", c.name, c.want, output)
		}
	}
}
