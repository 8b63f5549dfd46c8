package socketstest

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/sockets"
)

// The same exchange must give the same results in memory and on a real socket.
func TestHostBehavesLikeTCP(t *testing.T) {
	t.Run("memory", func(t *testing.T) { Simulate(t, exchange) })
	t.Run("socket", exchange)
}

func exchange(t *testing.T) {
	address, _ := Address(t)
	want := func(step string, got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Fatalf("%s: %v, want %v", step, got, want)
		}
	}
	listener, err := sockets.Listen(net.ListenConfig{}, address)
	want("listen", err, nil)
	address = listener.Addr().String()
	_, err = sockets.Listen(net.ListenConfig{}, address)
	want("listen twice", err, syscall.EADDRINUSE)

	near, err := sockets.Dial(t.Context(), net.Dialer{}, address)
	want("dial before Accept", err, nil)
	_, err = near.Write([]byte("hello"))
	want("write before Accept", err, nil)
	far, err := listener.Accept()
	want("accept", err, nil)
	defer far.Close()
	if far.RemoteAddr().String() != near.LocalAddr().String() || near.RemoteAddr().String() != address {
		t.Errorf("%s -> %s arrives from %s", near.LocalAddr(), near.RemoteAddr(), far.RemoteAddr())
	}

	want("set a deadline", near.SetReadDeadline(time.Now().Add(time.Millisecond)), nil)
	_, err = near.Read(make([]byte, 1))
	want("read without data", err, os.ErrDeadlineExceeded)
	want("close", near.Close(), nil)
	_, err = near.Read(make([]byte, 1))
	want("read after Close", err, net.ErrClosed)
	if got, err := io.ReadAll(far); string(got) != "hello" || err != nil {
		t.Errorf("read %q (%v) from a closed peer, want all that it wrote", got, err)
	}

	want("close the listener", listener.Close(), nil)
	_, err = listener.Accept()
	want("accept after Close", err, net.ErrClosed)
}

func TestAcceptDoesNotStopTheClock(t *testing.T) {
	Simulate(t, func(t *testing.T) {
		address, simulated := Address(t)
		_, err := sockets.Dial(t.Context(), net.Dialer{}, address)
		if !simulated || !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("%v, want %v from a simulated address", err, syscall.ECONNREFUSED)
		}
		listener, err := sockets.Listen(net.ListenConfig{}, address)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(24*time.Hour, func() { listener.Close() })
		if _, err := listener.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("%v, want %v", err, net.ErrClosed)
		}
	})
}

func TestSimulateLetsGoroutinesFinish(t *testing.T) {
	finished := false
	t.Cleanup(func() {
		if !finished {
			t.Error("the bubble ended before the goroutine did")
		}
	})
	Simulate(t, func(*testing.T) {
		go func() {
			<-time.After(time.Second)
			finished = true
		}()
	})
}
