// Package loopback chooses addresses for nodes that run on one machine and must keep their addresses across
// restarts.
//
// For port 0 the system picks an ephemeral port, from the range that it also uses for outgoing connections. While
// the node is down, any process can be given that port, and the node then cannot restart. This package chooses
// ports below that range. If too few are free there, it takes those inside the range that connections get last.
package loopback

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// first is the lowest port to choose. It is above the ports that services commonly use, including Lacre's own
// (`lacre ports`).
const first = 10240

// last is the highest port.
const last = 65535

// held holds the port reservations, which last until this process exits. They prevent other processes that use this
// package from choosing the same ports. It is guarded by mu.
var (
	mu   sync.Mutex
	held []io.Closer
)

// Addresses returns n unused addresses on 127.0.0.1. Until the process exits, no other call of this function returns
// them, in this or another process. It fails if fewer than n are free.
func Addresses(n int) ([]string, error) { return choose(n, ephemeral()) }

// choose implements Addresses for a system whose ephemeral ports begin at firstEphemeral.
func choose(n, firstEphemeral int) ([]string, error) {
	mu.Lock()
	defer mu.Unlock()
	list := make([]string, 0, n)
	for _, port := range candidates(firstEphemeral) {
		if len(list) == n {
			break
		}
		if reservation, ok := claim(port); ok {
			held = append(held, reservation)
			list = append(list, net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		}
	}
	if len(list) < n {
		return nil, fmt.Errorf("%d free ports of 127.0.0.1 found from %d on, want %d; check that the loopback "+
			"interface is up, and that this process may open more files (ulimit -n)", len(list), first, n)
	}
	return list, nil
}

// candidates returns the ports to try, beginning with those below the ephemeral range.
//
// The others are at an odd distance from the start of the range, because Linux gives those to outgoing connections
// only when the rest are in use. A known hole: a listener on port 0 can still get one while its node is down.
func candidates(firstEphemeral int) []int {
	var below, inside []int
	for port := first; port <= last; port++ {
		if port < firstEphemeral {
			below = append(below, port)
		} else if (port-firstEphemeral)%2 == 1 {
			inside = append(inside, port)
		}
	}
	return append(rotate(below), rotate(inside)...)
}

// rotate returns ports from a random position on, so that a stopped network's ports are rarely given to another.
func rotate(ports []int) []int {
	start := rand.IntN(len(ports) + 1) //nolint:gosec // not a secret.
	return slices.Concat(ports[start:], ports[:start])
}

// claim reserves an unused TCP port. The reservation is the UDP port with the same number, which every system releases
// when the process ends for any reason.
func claim(port int) (io.Closer, bool) {
	reserved, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		return nil, false
	}
	probe, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err == nil {
		err = probe.Close()
	}
	if err != nil {
		_ = reserved.Close() // it has carried no data
		return nil, false
	}
	return reserved, true
}

// ephemeral returns the first port that the system uses for outgoing connections.
func ephemeral() int {
	text, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err == nil {
		if low, _, found := strings.Cut(strings.TrimSpace(string(text)), "\t"); found {
			if port, err := strconv.Atoi(low); err == nil {
				return port
			}
		}
	}
	return 32768 // Linux's default; macOS and Windows begin higher
}
