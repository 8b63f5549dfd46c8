package starter

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// wantRefusal builds a source, and expects a failure with each of the given texts. It returns the output.
func wantRefusal(t *testing.T, file, source string, want ...string) string {
	t.Helper()
	f := folderWith(t, map[string]string{file: prologue + source})
	output, err := f.try("sh build.sh " + file)
	for _, text := range want {
		if err == nil || !strings.Contains(output, text) {
			t.Errorf("want a failure with %q, got %v:\n%s", text, err, output)
		}
	}
	return output
}

func TestARefusalNamesTheLargestTables(t *testing.T) {
	testtier.Integration(t)
	const source = `
static const int sine[LENGTH] = {1, 2}, cosine[1000] = {3, 4};
static const int *const volatile tables[] = {sine, cosine};
__attribute__((noinline)) static int look_up(i64 i) { return tables[i & 1][i]; }
static i32 run(void) { value[0] = look_up(parameter[0]); return VALID; }`
	const path = `"look_up" -> variable "tables"`
	wantRefusal(t, "entry.c", "#define LENGTH 20000"+source,
		` 80000  variable "sine"`, ` 4000  variable "cosine"`, path)
	wantRefusal(t, "entry.c", "#define LENGTH 500000"+source, "before lowering", ` 2000000  variable "sine"`, path)
	wantRefusal(t, "entry.cpp", "#define LENGTH 20000"+source, ` 80000  variable "_ZL4sine"`, `"look_up(long long)"`)
}

func TestARefusalNamesTheLargestArrays(t *testing.T) {
	testtier.Integration(t)
	wantRefusal(t, "entry.c", `
static volatile char history[5000000];
static i32 run(void) { return history[parameter[0]]; }`,
		"with 65536 before the first variable", `5000000  variable "history"`)
}

func TestARefusalGivesOnlyAdviceThatApplies(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	const run = "\nstatic i32 run(void) { return f(parameter[0]); }"
	for source, want := range map[string]string{
		"int f(int n) { return n < 2 ? n : f(n - 1) * f(n - 2); }":         "recursion",
		"#include <stdio.h>\nint f(int n) { return printf(\"%d\", n); }":   "remove calls such as printf",
		"volatile char large[8 << 20];\nint f(int n) { return large[n]; }": "STACK_BYTES",
	} {
		output := wantRefusal(t, "entry.c", source+run, want)
		for _, advice := range []string{"CHECKS_OFF", "-finline-functions", "--max-memory"} {
			if strings.Contains(output, advice) {
				t.Errorf("the refusal mentions %s:\n%s", advice, output)
			}
		}
	}

	var chain strings.Builder
	chain.WriteString("volatile int step;\nstatic int f0(int n) { return n; }\n")
	for i := range 300 {
		fmt.Fprintf(&chain, "static int f%d(int n) { return f%d(n) + step; }\n", i+1, i)
	}
	wantRefusal(t, "entry.c", chain.String()+"#define f f300"+run, "CFLAGS=-finline-functions", "CHECKS_OFF")
}

func TestARefusalShowsThePathToAnImport(t *testing.T) {
	testtier.Integration(t)
	needLibc(t)
	wantRefusal(t, "entry.c", `
#include <stdio.h>
__attribute__((noinline)) static int format(char *to, int n) { return snprintf(to, 16, "%d", n); }
static i32 run(void) { char text[16]; return format(text, parameter[0]); }`,
		`it imports "fd_write", used by "measure" -> `, `"format" -> `, `"snprintf" -> `, `"__stdio_write"`)
}

// Each source has a mistake that the compiler can prove.
func TestEveryInstalledClangRefusesKnownMistakes(t *testing.T) {
	testtier.Integration(t)
	mistakes := []struct{ warning, source string }{
		{"return-type", "static i32 run(void) { if (parameter[0]) return VALID; }"},
		{"uninitialized", "static i32 run(void) { i64 sum; value[0] = sum; return VALID; }"},
		{"sometimes-uninitialized", "static i32 run(void) { i32 code; if (parameter[0]) code = 2; return code; }"},
		{"array-bounds", "static int t[2];\nstatic i32 run(void) { return t[2]; }"},
		{"division-by-zero", "static i32 run(void) { return input.samples / 0; }"},
		{"shift-count-overflow", "static i32 run(void) { return input.samples << 32; }"},
		{"integer-overflow", "static i32 run(void) { value[0] = 3600 * 1000000; return VALID; }"},
		{"constant-conversion", "static i32 run(void) { short top = 100000; return top; }"},
		{"return-stack-address", "static int *f(void) { int n = 0; return &n; }\nstatic i32 run(void) { return *f(); }"},
		{"unsequenced", "static i32 run(void) { int i = 0; return i++ + i++; }"},
		{"implicit-function-declaration", "static i32 run(void) { return later(); }\nint later(void) { return 0; }"},
		{"int-conversion", "static i32 run(void) { int n = 0; return &n; }"},
		{"incompatible-pointer-types", "static i32 run(void) { int *p = value; return *p; }"},
	}
	f := folderWith(t, nil)
	for _, compiler := range installedCompilers(t) {
		for _, m := range mistakes {
			f.write("entry.c", prologue+m.source)
			output, err := f.try(withoutLibc + " CC=" + compiler + " sh build.sh entry.c")
			if err == nil || !strings.Contains(output, "-W"+m.warning+"]") {
				t.Errorf("%s: want a failure with -W%s, got %v:\n%s", compiler, m.warning, err, output)
			}
		}
	}
}
