// Package outboxtest compares the C meter's outbox with a model, on a simulated flash chip. The model, the chip and
// the scenarios are in testdata.
//
// The test cuts the power at every write, and again during recovery. With -seeds 50, it runs longer.
package outboxtest

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

var seeds = flag.Uint64("seeds", 1, "number of seeds for each scenario and geometry")

// A geometry is the sector size, the journal's sectors, a slot's sectors and the number of slots.
const (
	smallest  = "544,4,1,1"
	nRF51     = "1024,6,4,3"
	serialNOR = "4096,4,1,3"
	manySlots = "608,8,1,66"
)

var scenarios = []string{
	"cuts", "history", "brownouts", "reads", "damage", "provisioning", "full", "wear", "misuse", "images",
}

const (
	outbox  = "lacre_outbox.c"
	journal = "lacre_outbox_journal.c"
)

var sources = []string{outbox, journal, "lacre_meter.c", "sha256.c", "chip.c", "model.c", "scenarios.c"}

func TestOutboxAgreesWithModel(t *testing.T) {
	dir := prepare(t)
	build(t, dir, sources...)
	first := testseed.New(t)
	geometries := testtier.Sample(t, []string{smallest}, []string{smallest, nRF51, serialNOR, manySlots})
	for _, scenario := range scenarios {
		for _, geometry := range geometries {
			for i := range *seeds {
				out, err := run(t, dir, scenario, geometry, first+i)
				if err != nil {
					t.Fatalf("%s on %s with seed %d: %v\n%s", scenario, geometry, first+i, err, out)
				}
				t.Logf("%s on %s: %s", scenario, geometry, out)
			}
		}
	}
}

var faults = []struct{ name, scenario, file, correct, faulty string }{
	{"one copy of a commit", "damage", journal, "copy < 2", "copy < 1"},
	{"no checksum", "cuts", journal, "if (lacre_stream_verify(in))", "if (true)"},
	{"no fresh sector at a start", "cuts", journal, "return start_sector(box) && ", "return "},
	{"no rewriting at a start", "cuts", journal, "&& write_record(box, SMALL_STEP) && lacre_journal_commit(box)", ""},
	{"equal steps", "brownouts", journal, "LARGE_STEP = 1 << 14", "LARGE_STEP = 1"},
	{"no reading back", "cuts", journal, "memcmp(stored, stream->unit, LACRE_UNIT) == 0", "true"},
	{"a failed read is ignored", "reads", journal, "if (in.failed)", "if (false)"},
	{"the state does not advance", "history", outbox, "box->state = advanced;", ""},
	{"open after a failure", "cuts", outbox, "box->open = false;", "(void)box;"},
	{"too little is erased", "history", outbox, "erased < BODY + ", "erased < "},
	{"refused samples are overwritten", "full", outbox, "*slot) == FREE", "*slot) != LACRE_OUTBOX_QUEUED"},
	{"a worn-out slot blocks", "full", outbox, "(void)commit(box);", ""},
	{"confirmations are ignored", "damage", outbox, "return LACRE_OUTBOX_DAMAGED;", "break;"},
	{"corrupt samples are sent", "damage", outbox, " && body.checksum == entry->checksum", ""},
	{"stored sizes are trusted", "images", outbox, " || !fits(flash, entry)", ""},
	{"every block is stored", "wear", outbox, "box->block_saved_at = uptime_seconds;", ""},
}

func TestPlantedFaultsAreFound(t *testing.T) {
	testtier.Long(t)
	original := prepare(t)
	build(t, original, sources...)
	for _, fault := range faults {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(original)); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, fault.file)
		source := read(t, path)
		if count := strings.Count(source, fault.correct); count != 1 {
			t.Fatalf("%s has %q %d times, want once", fault.file, fault.correct, count)
		}
		write(t, path, strings.Replace(source, fault.correct, fault.faulty, 1))
		build(t, dir, fault.file)
		out, err := run(t, dir, fault.scenario, nRF51, 1)
		if err == nil || !strings.Contains(out, "check failed") {
			t.Errorf("scenario %s missed the fault %q: %s", fault.scenario, fault.name, out)
		}
	}
}

// prepare copies the C files to a new directory. Reading them also makes Go's test cache notice their changes.
func prepare(t *testing.T) string {
	t.Helper()
	testshort.StartsProcesses(t)
	testneed.Packages(t, "gcc", "libc6-dev")
	dir := t.TempDir()
	for _, pattern := range []string{"../*.[ch]", "testdata/*.[ch]"} {
		paths, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			write(t, filepath.Join(dir, filepath.Base(path)), read(t, path))
		}
	}
	return dir
}

// build compiles the changed files and links the program.
func build(t *testing.T, dir string, changed ...string) {
	t.Helper()
	//nolint:misspell // a compiler flag
	flags := strings.Fields(`-std=c11 -pedantic -O1 -g -Wall -Wextra -Wconversion -Wshadow -Wvla -Werror
		-fsanitize=address,undefined -fno-sanitize-recover=all`)
	compile := append([]string{"-c"}, changed...)
	link := []string{"-o", "scenarios"}
	for _, source := range sources {
		link = append(link, strings.TrimSuffix(source, ".c")+".o")
	}
	for _, args := range [][]string{compile, link} {
		gcc := exec.CommandContext(t.Context(), "gcc", slices.Concat(flags, args)...)
		gcc.Dir = dir
		if out, err := gcc.CombinedOutput(); err != nil {
			t.Fatalf("gcc: %v\n%s", err, out)
		}
	}
}

func run(t *testing.T, dir, scenario, geometry string, seed uint64) (string, error) {
	t.Helper()
	path := filepath.Join(dir, "scenarios")
	program := exec.CommandContext(t.Context(), path, scenario, geometry, strconv.FormatUint(seed, 10))
	// The program has no heap, and the leak detector fails in containers that forbid ptrace.
	program.Env = append(os.Environ(), "ASAN_OPTIONS=detect_leaks=0")
	out, err := program.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
