// Package relay adds latency to connections between processes on one machine.
package relay

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/testbed/internal/proxy"
)

// Listen forwards every connection to the target. It delays bytes in each direction, and adds the round trip of a
// TCP handshake. Closing the listener does not close connections; each lasts until one of its peers closes it.
func Listen(target string, delay time.Duration) (net.Listener, error) {
	return listen(target, delay, nil)
}

// Count is like Listen without a delay, and adds the bytes that the target sends to a counter before it forwards them.
// It calls counter once for each connection, when it accepts it.
func Count(target string, counter func() *atomic.Int64) (net.Listener, error) {
	return listen(target, 0, counter)
}

func listen(target string, delay time.Duration, counter func() *atomic.Int64) (net.Listener, error) {
	p, err := proxy.Listen(target, func() time.Duration { return delay }, counter)
	if err != nil {
		return nil, err
	}
	return p.Listener, nil
}
