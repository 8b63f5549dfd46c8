package proxy

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// Bytes arrive in order, each by the delay after it was sent, however many are on their way; and the end of one side
// is the end of the other.
func TestBytesArriveLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 40 * time.Millisecond
		sender, from := net.Pipe()
		to, receiver := net.Pipe()
		go Carry(to, from, func() time.Duration { return delay }, func() bool { return true })
		began := time.Now()
		go func() {
			for i := range byte(3) {
				if _, err := sender.Write([]byte{i}); err != nil {
					t.Error(err)
				}
				<-time.After(delay / 4)
			}
			_ = sender.Close()
		}()
		got := make([]byte, 1)
		for i := range byte(3) {
			if _, err := receiver.Read(got); err != nil || got[0] != i {
				t.Fatalf("byte %d: %d, %v", i, got[0], err)
			}
			if took, want := time.Since(began), delay+time.Duration(i)*delay/4; took != want {
				t.Errorf("byte %d arrived after %s, want %s", i, took, want)
			}
		}
		if _, err := receiver.Read(got); !errors.Is(err, io.EOF) {
			t.Errorf("after the end: %v", err)
		}
	})
}
