// Package testmemory runs a reader of files under a cap on memory, and measures what a call allocates.
//
// Source: docs/reference/limits.md.
//
// Invariant: the heap is sampled, so a busy machine can hide a short peak but cannot invent one.
package testmemory

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"
	"time"
)

const (
	freeBytes    = 100_000_000
	bytesPerByte = 20
	// maxErrorBytes allows for a list of errors.
	maxErrorBytes = 256 << 10
)

// Check is like Run, and also checks that the error contains want, or is nil if want is empty.
func Check(t *testing.T, sizeBytes int, want string, read func() error) {
	t.Helper()
	switch err := Run(t, sizeBytes, read); {
	case err == nil && want != "":
		t.Errorf("the input is accepted, want %q", want)
	case err == nil:
	case want == "" || !strings.Contains(err.Error(), want):
		t.Errorf("got %.500s, want %q", err, want)
	}
}

// Run calls read, which reads an input of the given unpacked size, and returns its error. The test fails if the heap
// grows by more than that size allows, or if the error is very long.
//
// Run panics at three times the cap, before a faulty reader exhausts the machine. The test must not be parallel.
func Run(t *testing.T, sizeBytes int, read func() error) error {
	t.Helper()
	allowed := freeBytes + bytesPerByte*int64(sizeBytes)
	runtime.GC()
	before := heapBytes()
	done := make(chan struct{})
	peak := make(chan int64, 1)
	go func() { peak <- watch(t.Name(), before, 3*allowed, done) }()
	err := func() error {
		defer close(done)
		return read()
	}()
	used := <-peak

	t.Logf("%d bytes took %d MB of %d MB", sizeBytes, used/1e6, allowed/1e6)
	if used > allowed {
		t.Error("the reader exceeds its cap on memory")
	}
	if err != nil && len(err.Error()) > maxErrorBytes {
		t.Errorf("the error has %d bytes: %.200s", len(err.Error()), err)
	}
	return err
}

// watch returns the largest growth of the heap until done is closed.
func watch(test string, before, fatalBytes int64, done <-chan struct{}) (peak int64) {
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-done:
			return max(peak, heapBytes()-before)
		case <-ticker.C:
			peak = max(peak, heapBytes()-before)
		}
		if peak > fatalBytes {
			panic(fmt.Sprintf("%s: the heap has grown by %d MB", test, peak/1e6))
		}
	}
}

// heapBytes returns the size of the heap's objects, including those that are not collected yet.
func heapBytes() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
