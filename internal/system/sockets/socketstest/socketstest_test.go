package socketstest

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/sockets"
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

func TestRoutesDecideWhatArrives(t *testing.T) {
	var link atomic.Pointer[Link]
	link.Store(&Link{})
	routes := func(caller string, _ netip.AddrPort) Link {
		if caller != "node" {
			return Link{}
		}
		return *link.Load()
	}
	SimulateLoopback(t, routes, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		const address = "127.0.0.1:7000"
		listener, err := sockets.Listen(net.ListenConfig{}, address)
		must(err)
		defer listener.Close()
		near, err := sockets.Dial(sockets.WithCaller(t.Context(), "node"), net.Dialer{}, address)
		must(err)
		defer near.Close()
		far, err := listener.Accept()
		must(err)
		defer far.Close()

		for _, step := range []struct {
			link       Link
			sent, want string // want is what arrives within a second
		}{
			{Link{}, "a", "a"},
			{Link{Delay: 1500 * time.Millisecond}, "b", ""},
			{Link{}, "c", "bc"},
			{Link{Cut: true}, "d", ""},
			{Link{}, "e", "de"},
			{Link{Mute: true}, "f", ""},
			{Link{}, "g", "g"},
		} {
			link.Store(&step.link)
			_, err := io.WriteString(near, step.sent)
			must(err)
			must(far.SetReadDeadline(time.Now().Add(time.Second)))
			if got, _ := io.ReadAll(far); string(got) != step.want { // the deadline ends it
				t.Errorf("after %q over %+v: got %q, want %q", step.sent, step.link, got, step.want)
			}
		}
	})
}
