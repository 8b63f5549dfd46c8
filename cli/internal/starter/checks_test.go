package starter

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/internal/toolchain/funcnames"
)

// A mistake is an expression in C, with a part of its explanation. An empty explanation means that it is correct.
type mistake struct{ expression, want string }

// operands are volatile, so that the compiler finds no mistake by itself.
const operands = `
struct row { int first, second, rest[4]; };
int *volatile null;
struct row *volatile no_row;
struct row rows[2];
int grid[2][2];
volatile int zero, two = 2, highest = 0x7fffffff;
volatile __SIZE_TYPE__ too_much = 5 << 20;
`

// sourceWith returns a source whose function "faulty" evaluates the mistake with the index parameter[0].
func sourceWith(declarations string, mistakes []mistake) string {
	var cases strings.Builder
	for i, m := range mistakes {
		fmt.Fprintf(&cases, "  case %d: return %s;\n", i, m.expression)
	}
	return prologue + operands + declarations + "\nstatic i64 faulty(void) {\n  switch (parameter[0]) {\n" +
		cases.String() + "  }\n  return 0;\n}\nstatic i32 run(void) { value[0] = faulty(); return VALID; }\n"
}

// explain runs entry.wasm with each first parameter below count, and returns the failures as text, or "" for none.
func (f folder) explain(count int) []string {
	f.Helper()
	module := []byte(read(f.T, f.dir, "entry.wasm"))
	names, err := funcnames.Read(filepath.Join(f.dir, "entry.wasm"), module)
	check(f.T, err)

	texts := make([]string, count)
	for i := range texts {
		input, err := abi.EncodeInput(abi.Input{
			SampleRateMillihertz: 1000, Parameters: []int64{int64(i), 0}, Samples: [][]int16{{7}},
		})
		check(f.T, err)
		failures, err := diagnose.Failures(f.Context(), module, names, []diagnose.Call{{Input: input, FuelLimit: 1e8}})
		check(f.T, err)
		if failure := failures[0]; failure != nil {
			texts[i] = fmt.Sprintf("%s in %v; %s", failure.Cause, failure.Calls, failure.Remedy)
		}
	}
	return texts
}

// wantExplained checks the explanation of each mistake, and returns all of them.
func (f folder) wantExplained(mistakes []mistake) []string {
	f.Helper()
	texts := f.explain(len(mistakes))
	for i, m := range mistakes {
		failed := texts[i] != ""
		if failed != (m.want != "") || !strings.Contains(texts[i], m.want) {
			f.Errorf("%s gives %q, want %q", m.expression, texts[i], m.want)
		}
	}
	return texts
}

func TestMistakesTrapWithEveryInstalledClang(t *testing.T) {
	testtier.Integration(t)
	mistakes := []mistake{
		{"*null", "CHECKS_OFF=null:FILE"},
		{"*null = 1", "a null pointer was used"},
		{"null[5]", "applied to a null pointer"},
		{"null[100000 * two] = 1", "applied to a null pointer"},
		{"*(null + two)", "applied to a null pointer"},
		{"({ int *p = grid[1]; p[1u - two]; })", "an unsigned index has not gone below 0"},
		{"*(grid[1] + (1u - two))", "CHECKS_OFF=bounds:FILE"},
		{"no_row->second", "a null pointer was used"},
		{"no_row->rest[two]", "a null pointer was used"},
		{"no_row[1].second", "applied to a null pointer"},
		{"input.sample[4 * two]", "CHECKS_OFF=bounds:FILE"},
		{"input.sample[1 - two]", "outside its array"},
		{"input.sample[4 * two - 1]", ""},
		{"parameter[two]", "outside its array"},
		{"value[two + 1] = 1", "outside its array"},
		{"rows[two].first", "outside its array"},
		{"rows[0].rest[2 * two]", "outside its array"},
		{"grid[0][two]", "outside its array"},
		{"({ volatile int a[-two]; a[0] = 1; 0; })", "zero or negative"},
		{"highest + two", "CHECKS_OFF=overflow:FILE"},
		{"-highest - two", "subtraction overflowed"},
		{"highest * two", "multiplication overflowed"},
		{"(i64)highest * highest * highest", "multiplication overflowed"},
		{"-(-highest - 1)", "was negated"},
		{"(u32)highest * highest", ""},
		{"(-highest - 1) / (1 - two)", "the smallest integer by -1"},
		{"100 / (zero ? 5 : 0)", "by zero"},
		{"1 << 16 * two", "CHECKS_OFF=shift:FILE"},
		{"8 >> -two", "shift count"},
		{"(unsigned short)highest * (unsigned short)highest", "CHECKS_OFF=overflow:FILE"},
		{"-two << 4", ""},
	}
	// A local variable named value selects the second form of lacre.h.
	const secondForm = "int twice(int value) { return 2 * value; }"
	for _, compiler := range installedCompilers(t) {
		for _, c := range []struct{ entry, declarations string }{
			{"entry.c", ""}, {"entry.c", secondForm}, {"entry.cpp", ""},
		} {
			f := folderWith(t, map[string]string{c.entry: sourceWith(c.declarations, mistakes)})
			t.Log(compiler, c)
			f.run(withoutLibc + " CC=" + compiler + " sh build.sh " + c.entry)
			for _, text := range f.wantExplained(mistakes) {
				if text != "" && !strings.Contains(text, ` in ["faulty`) {
					t.Errorf("the function is not named first: %s", text)
				}
			}
		}
	}
}

// tables has a search that runs off the end, and correct code that forms the same pointers.
const tables = `
struct point { double x, y; };
static const struct point curve[3] = {{1, 10}, {2, 20}, {3, 30}};
static int look_up(int x) {
  int i = 0;
  while (i < 3 && curve[i].x < x)
    i++;
  const struct point *p = &curve[i];
  return p->y;
}
static int total(void) {
  int sum = 0;
  for (const struct point *p = curve; p < &curve[two + 1]; p++)
    sum += p->y;
  return sum;
}
int few[4], many[40];
static int from_end(int n) { return (two ? many + 40 : few + 4)[-n] + (zero ? few + 4 : many + 40)[-n]; }`

func TestAPointerIntoAKnownArrayHasItsBoundsChecked(t *testing.T) {
	mistakes := []mistake{
		{"look_up(two + 2)", "an access outside an array"},
		{"({ struct row copy = rows[two]; copy.first; })", "an access outside an array"},
		{"({ int *p = many; p[20 * two] = 1; })", "CHECKS_OFF=bounds:FILE"},
	}
	f := folderWith(t, map[string]string{"entry.c": sourceWith(tables, mistakes)})
	f.run(withoutLibc + " sh build.sh entry.c")
	f.wantExplained(mistakes)

	f.run(withoutLibc + " CHECKS_OFF=bounds sh build.sh entry.c")
	f.wantExplained([]mistake{{mistakes[0].expression, ""}})
}

func TestAPointerToTheEndOfAnArrayIsAllowed(t *testing.T) {
	testtier.Integration(t)
	correct := []mistake{{"look_up(two + 1)", ""}, {"total()", ""}, {"from_end(20 * two)", ""}}
	f := folderWith(t, map[string]string{"entry.c": sourceWith(tables, correct)})
	for _, compiler := range installedCompilers(t) {
		t.Log(compiler)
		f.run(withoutLibc + " CC=" + compiler + " sh build.sh entry.c")
		f.wantExplained(correct)
	}
}

func TestALibrarysErrorExitCanBeReplacedAsTheReadmeAdvises(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	const stubs = `#include <stdlib.h>
int printf(const char *format, ...) { return 0; }
void exit(int status) { abort(); }`
	mistakes := []mistake{{`({ printf("bad input: %d\n", two); exit(1); 0; })`, "abort was called"}}
	source := sourceWith("#include <stdio.h>\n#include <stdlib.h>", mistakes)
	f := folderWith(t, map[string]string{"entry.c": source, "stubs.c": stubs})
	f.run("sh build.sh entry.c stubs.c")
	f.wantExplained(mistakes)
}

func TestASingleValueHasItsBoundsChecked(t *testing.T) {
	mistakes := []mistake{{"value[two - 1] = 1", "outside its array"}}
	source := strings.Replace(sourceWith("", mistakes), "VALUES = 3", "VALUES = 1", 1)
	f := folderWith(t, map[string]string{"entry.c": source})
	f.run(withoutLibc + " sh build.sh entry.c")
	f.wantExplained(mistakes)
}

func TestTheCLibraryTakesNoNullPointer(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	const declarations = `#include <stdlib.h>
#include <string.h>
#include <strings.h>
#define none ((char *)null)
static char text[16] = "12";
static int by(const void *a, const void *b) { return ((const int *)a)[1] - ((const int *)b)[1]; }`
	mistakes := []mistake{{"!memcpy(none, none, zero)", ""}, {"strtol(text, 0, 10)", ""}}
	for _, call := range []string{
		"memchr(none, 1, 2)", "memcmp(text, none, 2)", "memcpy(text, none, 2)", "memcpy(none, text, 2)",
		"memmove(text, none, 2)", "memset(none, 0, 2)", "strcasecmp(none, text)", "strcat(text, none)",
		"strchr(none, 1)", "strcmp(text, none)", "strcpy(text, none)", "strcspn(none, text)", "strdup(none)",
		"strlen(none)", "strncasecmp(text, none, 2)", "strncat(text, none, 2)", "strncmp(none, text, 2)",
		"strncpy(text, none, 2)", "strndup(none, 2)", "strnlen(none, 2)", "strpbrk(none, text)", "strrchr(none, 1)",
		"strspn(none, text)", "strstr(none, text)", "atof(none)", "atoi(none)", "atol(none)", "atoll(none)",
		"strtod(none, 0)", "strtof(none, 0)", "strtol(none, 0, 10)", "strtoll(none, 0, 10)", "strtoul(none, 0, 10)",
		"strtoull(none, 0, 10)", "bsearch(text, none, 2, 8, by)", "(qsort(none, 2, 8, by), 0)",
	} {
		mistakes = append(mistakes, mistake{call + " != 0", "a null pointer was passed to the C library"})
	}
	f := folderWith(t, map[string]string{"entry.c": sourceWith(declarations, mistakes)})
	f.run("sh build.sh entry.c")
	f.wantExplained(mistakes)

	mistakes = []mistake{{"strlen(none)", ""}}
	f.write("entry.c", sourceWith(declarations, mistakes))
	f.run("CHECKS_OFF=null sh build.sh entry.c")
	f.wantExplained(mistakes)
}

func TestEveryFailedAllocationGivesNoValue(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	const declarations = `#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <wchar.h>
static void *block;
// most returns a string that fills more than half of the heap.
static void *most(void) { return memset(calloc(2200004, 1), 'a', 2200000); }`
	const heap = "the heap was exhausted"
	mistakes := []mistake{
		{"!malloc(too_much)", heap},
		{"((int *)malloc(too_much))[5]", heap},
		{"!memset(malloc(too_much), 0, 8)", heap},
		{"!calloc(too_much, too_much)", heap},
		{"!realloc(malloc(1), too_much)", heap},
		{"!reallocarray(0, too_much, 1)", heap},
		{"!reallocarray(0, too_much, too_much)", heap},
		{"!aligned_alloc(64, too_much)", heap},
		{"posix_memalign(&block, 64, too_much)", heap},
		{"!sbrk(too_much)", heap},
		{"!strdup(most())", heap},
		{"!strndup(most(), too_much)", heap},
		{"!wcsdup(most())", heap},
		{"*(volatile char *)alloca(too_much) = 1", "stack"},
		{"posix_memalign(&block, 64, 8) + !reallocarray(block, 9, 8) + !malloc(0) + !strdup(\"a\") + !sbrk(0)", ""},
	}
	f := folderWith(t, map[string]string{"entry.c": sourceWith(declarations, mistakes)})
	f.run("CFLAGS=-D_GNU_SOURCE sh build.sh entry.c")
	f.wantExplained(mistakes)
}

func TestMistakesWithTheCPlusPlusLibraryTrap(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	testneed.Packages(t, "libc++-19-dev-wasm32")
	const declarations = `#include <array>
#include <memory>
#include <vector>
struct alignas(64) wide { char bytes[64]; };
void *volatile block;`
	const heap = "the heap was exhausted"
	mistakes := []mistake{
		{"!(block = new char[too_much])", heap},
		{"!(block = new (std::nothrow) char[too_much])", heap},
		{"!(block = new wide[too_much])", heap},
		{"std::vector<char>(size_t(too_much)).size()", heap},
		{"std::unique_ptr<row>()->second", "a null pointer"},
		{"std::array<int, 2>{}[two]", "outside a C++ container"},
		{"std::vector<int>(2)[two]", "outside a C++ container"},
		{"std::vector<int>(3)[two] + std::vector<int>().size()", ""},
	}
	f := folderWith(t, map[string]string{"entry.cpp": sourceWith(declarations, mistakes)})
	f.run("sh build.sh entry.cpp")
	f.wantExplained(mistakes)
}

// The check of a 64-bit product relies on __multi3 in lacre_checks.h.
func TestProductsAreExactOrTrap(t *testing.T) {
	for _, compiler := range installedCompilers(t) {
		t.Run(filepath.Base(compiler), func(t *testing.T) { checkProducts(t, compiler) })
	}
}

func checkProducts(t *testing.T, compiler string) {
	f := folderWith(t, map[string]string{"entry.c": prologue +
		"static i32 run(void) { value[0] = parameter[0] * parameter[1]; return VALID; }"})
	f.run(withoutLibc + " CC=" + compiler + " sh build.sh entry.c")
	measure := f.load()

	factors := []int64{0, 1, -1, math.MinInt64, math.MaxInt64, 1 << 31, -1 << 32, 1<<32 - 1, 3037000499, 3037000500}
	random := rand.New(rand.NewPCG(1, 2))
	for range 30 {
		factors = append(factors, int64(random.Uint64())>>random.IntN(64))
	}
	for _, a := range factors {
		for _, b := range factors {
			got := measure(a, b)
			if new(big.Int).Mul(big.NewInt(a), big.NewInt(b)).IsInt64() {
				f.wantValues(got, a*b, 0, 0)
			} else if got.Code != abi.CodeExecutionFailed {
				t.Errorf("%d * %d gives %+v, want a trap", a, b, got)
			}
		}
	}
}

func TestChecksAreSwitchedOffByNameAndSource(t *testing.T) {
	testtier.Integration(t)
	faults := []struct{ check, expression string }{
		{"null", "null[5]"}, {"bounds", "grid[0][two]"}, {"overflow", "highest + two"}, {"shift", "1 << 16 * two"},
	}
	library := "extern int *volatile null, grid[2][2];\nextern volatile int two, highest;\n"
	var declarations string
	var mistakes []mistake // each fault in the entry, and then in the library
	for _, fault := range faults {
		library += fmt.Sprintf("int test_%s(void) { return %s; }\n", fault.check, fault.expression)
		declarations += fmt.Sprintf("int test_%s(void);\n", fault.check)
		mistakes = append(mistakes, mistake{expression: fault.expression},
			mistake{expression: "test_" + fault.check + "()"})
	}
	f := folderWith(t, map[string]string{"entry.c": sourceWith(declarations, mistakes), "lib/a b.c": library})

	for setting, want := range map[string]string{ // x marks a trap
		"CFLAGS=-fwrapv":                             "xxxxxxxx",
		"CHECKS_OFF=overflow":                        "xxxx..xx",
		"CHECKS_OFF='null:lib/* shift'":              "x.xxxx..",
		"CHECKS_OFF='bounds:entry.c overflow:*a?b*'": "xx.xx.xx",
	} {
		f.run(withoutLibc + " " + setting + " sh build.sh entry.c 'lib/a b.c'")
		for i, text := range f.explain(len(mistakes)) {
			if trapped := text != ""; trapped != (want[i] == 'x') {
				t.Errorf("with %s, %s gives %q", setting, mistakes[i].expression, text)
			}
		}
	}
}

func TestArithmeticWrapsWithoutItsCheck(t *testing.T) {
	f := folderWith(t, map[string]string{"entry.c": prologue + `
static i32 run(void) {
  i64 x = parameter[0];
  value[0] = x + 1 > x; // a compiler that assumes no overflow makes this 1
  value[1] = x * 2 / 2;
  return VALID;
}`})
	for _, compiler := range installedCompilers(t) {
		output := f.run(withoutLibc + " CC=" + compiler + " CHECKS_OFF=overflow sh build.sh entry.c")
		if !strings.Contains(output, "checks that are off: overflow") || strings.Contains(output, "warning") {
			t.Errorf("%s prints:\n%s", compiler, output)
		}
		f.wantValues(f.load()(math.MaxInt64, 0), 0, -1, 0)
	}
}

func TestASwitchWithoutEffectIsRefused(t *testing.T) {
	for setting, want := range map[string]string{
		"nul":           `unknown check "nul"`,
		"null,bounds":   `unknown check "null,bounds"`,
		"null *":        `unknown check "*"`,
		":pump.c":       `unknown check ""`,
		"null:":         "matches none of the sources",
		"shift:other.c": "matches none of the sources",
	} {
		output, err := build(newFolder(t, "pump"), "CHECKS_OFF="+setting)
		if err == nil || !strings.Contains(output, want) {
			t.Errorf("CHECKS_OFF=%s: want a failure with %q, got %v:\n%s", setting, want, err, output)
		}
	}
}

func TestALostFractionGivesAWarning(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	const body = `
static i32 run(void) {
  double real = input.sample[0] / 8.0;
  value[0] = abs(real);
  value[1] = real;
  value[1] *= 1.5;
  value[2] = abs(parameter[0]);
  value[2] += (i64)real + lacre_round(real, 2) + magnitude(1e9);
  return VALID;
}`
	f := folderWith(t, map[string]string{"abs.c": "int abs(int x) { return x < 0 ? -x : x; }"})
	for declaration, line := range map[string]string{
		"#include <stdlib.h>": "sh build.sh entry.c",
		"int abs(int);":       withoutLibc + " sh build.sh entry.c abs.c",
	} {
		f.write("entry.c", prologue+declaration+body)
		output := f.run(line)
		for number, want := range map[int]bool{7: true, 8: true, 9: true, 10: true, 11: false} {
			if strings.Contains(output, fmt.Sprintf("entry.c:%d:", number)) != want {
				t.Errorf("a warning for line %d is %t, want %t:\n%s", number, !want, want, output)
			}
		}
		if !strings.Contains(output, "use function 'fabs' instead") {
			t.Errorf("the warning does not name fabs:\n%s", output)
		}
	}
}

func TestTheNativeRunFindsWhatTheChecksMiss(t *testing.T) {
	testtier.Integration(t)
	testneed.Packages(t, "libclang-rt-19-dev", "libc6-dev")
	f := folderWith(t, nil)
	readme := read(t, f.dir, "README.md")
	commands, _, _ := strings.Cut(strings.Split(readme, "```sh\n")[2], "```")
	// Without CC, the commands must find a compiler that has only a name such as clang-19.
	output := strings.TrimSpace(f.run("unset CC\n" + commands))
	if output == "" || !strings.Contains(readme, "`"+output+"`") {
		t.Errorf("the README does not show the output %q", output)
	}

	mistakes := []mistake{
		{"({ int *p = grid[0]; p[2 * two]; })", "global-buffer-overflow"},
		{"({ int *p = malloc(4); free(p); *p; })", "heap-use-after-free"},
		{"({ struct row copy = *no_row; copy.second; })", "SEGV"},
		{"({ struct row copy = rows[two]; copy.first; })", "global-buffer-overflow"},
		{"input.sample[3 * two]", "use-after-poison"},
		{"({ int *p = malloc(4); free(p); free(p); 0; })", "double-free"},
		{`({ char *p = "ab"; p[zero] = 'c'; })`, "SEGV"},
		{"gain", "global-buffer-overflow"},
		{"-two << 8", "code 0, values -512 0 0"},
		{"1 << 16 * two", "shift exponent"},
		{"1000 * input.sample[1] + input.sample[input.samples]", "code 0, values 3002 0 0"},
	}
	f.write("trial.c", sourceWith("#include <stdlib.h>\nextern double gain;", mistakes))
	f.write("gain.c", "float gain = 1;")
	compile, _, _ := strings.Cut(commands, "tail")
	f.run(strings.Replace(compile, "native.c", "native.c gain.c", 1))
	const run = "printf '%s' | ASAN_OPTIONS=symbolize=0 ./native 2 1000 %d 0" //nolint:misspell // an option.
	for i, m := range mistakes {
		if output, _ := f.try(fmt.Sprintf(run, `1,2\r\n3, 4\r\n`, i)); !strings.Contains(output, m.want) {
			t.Errorf("%s gives no %q:\n%s", m.expression, m.want, output)
		}
	}
	for samples, want := range map[string]string{
		"1,2,3":               "incomplete row",
		"1,,2":                "empty field",
		"1,2.5":               "must be an integer",
		"1,32768":             "must be an integer",
		"1 2 3 4 5 6 7 8 9 0": "more samples",
	} {
		if output, err := f.try(fmt.Sprintf(run, samples, 99)); err == nil || !strings.Contains(output, want) {
			t.Errorf("the samples %s give %v, want %q:\n%s", samples, err, want, output)
		}
	}
}
