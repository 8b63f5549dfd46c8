package daemon

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// What is allocated after hugePages lies where the system gives huge pages: on memory
// that was advised, or anywhere where it gives them always. Where it never does, the
// heap works as before.
func TestTheHeapIsOnHugePages(t *testing.T) {
	enabled, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if err != nil {
		t.Logf("this system has no transparent huge pages: %v", err)
	}
	hugePages()
	piece := make([]byte, min(64<<20, hugeHeapBytes/2))
	for i := 0; i < len(piece); i += 4096 {
		piece[i] = 1
	}
	if !bytes.Contains(enabled, []byte("[madvise]")) {
		return // there was nothing to ask for
	}
	// The piece can begin just below the advised range, in pages that earlier tests have freed.
	middle := &piece[len(piece)/2]
	if flags := flagsOf(t, uintptr(unsafe.Pointer(middle))); !strings.Contains(" "+flags+" ", " hg ") {
		t.Errorf("the heap's mapping has the flags %q, without hg (MADV_HUGEPAGE)", flags)
	}
}

// flagsOf is what the system says of the mapping at an address: VmFlags of proc_pid_smaps(5).
func flagsOf(t *testing.T, address uintptr) string {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	within := false
	for line := range strings.Lines(string(maps)) {
		if from, to, ok := span(line); ok {
			within = from <= address && address < to
		}
		if flags, ok := strings.CutPrefix(line, "VmFlags:"); ok && within {
			return strings.TrimSpace(flags)
		}
	}
	t.Fatalf("no mapping at %x", address)
	return ""
}

// span parses the first line of a mapping, "from-to permissions ...".
func span(line string) (from, to uintptr, ok bool) {
	n, err := fmt.Sscanf(line, "%x-%x ", &from, &to)
	return from, to, n == 2 && err == nil
}

// Go clears a whole allocation if any of its pages was used before, as happens after a collection during start-up.
func TestAdvisingTheHeapDoesNotTouchIt(t *testing.T) {
	runtime.GC() // so that the next collection allocates nothing behind the garbage
	runtime.KeepAlive(bytes.Repeat([]byte{1}, hugeHeapBytes/8))
	runtime.GC()
	var before, after unix.Rusage
	err := unix.Getrusage(unix.RUSAGE_SELF, &before)
	adviseHeap()
	if err := errors.Join(err, unix.Getrusage(unix.RUSAGE_SELF, &after)); err != nil {
		t.Fatal(err)
	}
	debug.FreeOSMemory()
	if grownKiB := after.Maxrss - before.Maxrss; grownKiB > hugeHeapBytes/2>>10 {
		t.Errorf("the process has grown by %d MiB", grownKiB>>10)
	}
}
