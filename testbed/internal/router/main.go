// Router forwards IPv4 packets between TUN devices and applies delay, loss, rate limits and blackholes. It needs no
// queueing discipline in the kernel. testbed/drills/links.sh moves each device into a network namespace.
//
//	router SOCKET SEED                        serve until killed
//	router SOCKET add HOST ADDRESS            create the device HOST for an address
//	router SOCKET shape HOST in|out [KEY=VALUE...]   replace the shape of one direction
//	router SOCKET cut|mend FROM TO            drop or pass the packets from one host to another; "all" is any host
//	router SOCKET bytes HOST                  print the IP bytes that the host has sent and received
//
// A packet crosses the outbound link of its sender and then the inbound link of its receiver.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

const anyHost = "all"

type host struct {
	name           string
	in, out        *link
	sent, received atomic.Int64
}

type router struct {
	seed uint64
	open func(name string) (io.ReadWriter, error) // creates a device

	mu        sync.RWMutex
	byName    map[string]*host
	byAddress map[netip.Addr]*host
	cut       map[[2]string]bool // from, to
}

func newRouter(seed uint64, open func(string) (io.ReadWriter, error)) *router {
	return &router{seed: seed, open: open, byName: map[string]*host{}, byAddress: map[netip.Addr]*host{},
		cut: map[[2]string]bool{}}
}

// add creates a host's device and starts forwarding its packets. The caller holds r.mu.
func (r *router) add(name, address string) error {
	addr, err := netip.ParseAddr(address)
	if err != nil {
		return err
	}
	if name == anyHost || r.byName[name] != nil || r.byAddress[addr] != nil {
		return fmt.Errorf("the name %s or the address %s is taken", name, addr)
	}
	device, err := r.open(name)
	if err != nil {
		return fmt.Errorf("create device %s: %w", name, err)
	}
	h, stream := &host{name: name}, uint64(2*len(r.byName))
	h.out = newLink(r.seed, stream, func(p []byte) { r.forward(h, p) })
	h.in = newLink(r.seed, stream+1, func(p []byte) {
		n, _ := device.Write(p) // a device that is down drops the packet
		h.received.Add(int64(n))
	})
	r.byName[name], r.byAddress[addr] = h, h
	go func() {
		buffer := make([]byte, 1<<16)
		for {
			n, err := device.Read(buffer)
			if err != nil {
				return
			}
			if n >= 20 && buffer[0]>>4 == 4 {
				h.sent.Add(int64(n))
				h.out.send(slices.Clone(buffer[:n]))
			}
		}
	}()
	return nil
}

func (r *router) forward(from *host, p []byte) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	to := r.byAddress[netip.AddrFrom4([4]byte(p[16:20]))]
	if to != nil && !r.cut[[2]string{from.name, to.name}] && !r.cut[[2]string{from.name, anyHost}] &&
		!r.cut[[2]string{anyHost, to.name}] {
		to.in.send(p)
	}
}

// do runs one command and returns its output.
func (r *router) do(words []string) (string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(words) < 2 {
		return "", errors.New("want a command and a host")
	}
	verb := words[0]
	h := r.byName[words[1]]
	rest := words[2:]
	known := func(name string) bool { return name == anyHost || r.byName[name] != nil }
	switch {
	case verb == "add" && len(rest) == 1:
		return "", r.add(words[1], rest[0])
	case (verb == "cut" || verb == "mend") && len(rest) == 1 && known(words[1]) && known(rest[0]):
		r.cut[[2]string{words[1], rest[0]}] = verb == "cut"
		return "", nil
	case verb == "bytes" && h != nil:
		return fmt.Sprintln(h.sent.Load(), h.received.Load()), nil
	case verb == "shape" && h != nil && len(rest) > 0 && (rest[0] == "in" || rest[0] == "out"):
		s, err := parseShape(rest[1:])
		if err == nil {
			map[string]*link{"in": h.in, "out": h.out}[rest[0]].set(s)
		}
		return "", err
	}
	return "", fmt.Errorf("unknown command or host in %q", strings.Join(words, " "))
}

// serve answers one command per connection, with "ok" and the output or with the error.
func (r *router) serve(socket string) error {
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return err
	}
	fmt.Println("router: seed", r.seed)
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		line, _ := bufio.NewReader(conn).ReadString('\n')
		output, err := r.do(strings.Fields(line))
		answer := "ok" + output
		if err != nil {
			answer = err.Error()
		}
		_, _ = io.WriteString(conn, answer) // a client that has gone needs no answer
		conn.Close()
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: router SOCKET SEED, or router SOCKET COMMAND HOST ARGUMENTS")
	}
	if seed, err := strconv.ParseUint(args[1], 10, 64); err == nil {
		return newRouter(seed, openTUN).serve(args[0])
	}
	conn, err := net.Dial("unix", args[0]) //nolint:gosec // the drill names its own socket.
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := fmt.Fprintln(conn, strings.Join(args[1:], " ")); err != nil {
		return err
	}
	answer, err := io.ReadAll(conn)
	if err != nil {
		return err
	}
	output, ok := strings.CutPrefix(string(answer), "ok")
	if !ok {
		return errors.New(output)
	}
	fmt.Print(output)
	return nil
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "router:", err)
		os.Exit(1)
	}
}
