package bench

import (
	"net"
	"os"
	"testing"

	"github.com/prometheus/procfs"
)

func TestWritten(t *testing.T) {
	for _, test := range []struct {
		io   procfs.ProcIO
		want uint64
	}{
		{procfs.ProcIO{WChar: 500, WriteBytes: 4096}, 500},
		{procfs.ProcIO{WChar: 9000, WriteBytes: 4096}, 4096},
	} {
		if got := written(test.io); got != test.want {
			t.Errorf("%+v: %d, want %d", test.io, got, test.want)
		}
	}
}

// TestReadUsageOfThisProcess reads the real files. A test's program takes some megabytes at least.
func TestReadUsageOfThisProcess(t *testing.T) {
	u, err := readUsage(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	if u.anonymousBytes < 1<<20 || u.residentBytes < u.anonymousBytes ||
		u.peakBytes < u.residentBytes || u.peakBytes > 1<<40 {
		t.Errorf("memory: peak %d bytes, resident %d, anonymous %d", u.peakBytes, u.residentBytes, u.anonymousBytes)
	}
	if _, err := readUsage(-1); err == nil {
		t.Error("a process that cannot be has usage")
	}
}

func TestLoopbackBytes(t *testing.T) {
	before, err := loopbackBytes()
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	const size = 10_000
	if _, err := listener.WriteTo(make([]byte, size), listener.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	if after, err := loopbackBytes(); err != nil || after < before+size {
		t.Errorf("%d bytes sent, %d counted (%v)", size, after-before, err)
	}
}
