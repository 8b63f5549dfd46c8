package daemon

import (
	"bytes"
	"os"
	"runtime/debug"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// hugePages puts the heap on transparent huge pages if the system grants them on request (docs/adr/0020). The first
// access to a page causes a fault, about 8 us on a virtual machine, and one huge page takes one fault instead of
// 512. Go does not request huge pages, so hugePages allocates a piece of the heap, calls madvise on it and frees it
// before anything else needs it. The piece is never touched, so it costs no memory, and Go's allocator fills it
// first. If the system uses huge pages always or never, hugePages does nothing.
func hugePages() {
	enabled, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if err != nil || !bytes.Contains(enabled, []byte("[madvise]")) {
		return
	}
	// Probe first: Go ends the process if it cannot get address space (ulimit -v, strict overcommit).
	probe, err := unix.Mmap(-1, 0, 2*hugeHeapBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return
	}
	if err := unix.Munmap(probe); err != nil {
		return
	}
	adviseHeap()
	debug.FreeOSMemory()
}

// adviseHeap is a separate function so that nothing refers to the piece after it returns.
//
//go:noinline
func adviseHeap() {
	// make would clear the whole piece if Go had used any of its pages before. A Builder does not clear its buffer.
	var b strings.Builder
	b.Grow(hugeHeapBytes)
	b.WriteByte(0)
	piece := unsafe.Slice(unsafe.StringData(b.String()), hugeHeapBytes) //nolint:gosec // only its address is used.
	_ = unix.Madvise(piece, unix.MADV_HUGEPAGE)                         // small pages work too
}
