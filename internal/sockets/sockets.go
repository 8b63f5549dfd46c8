// Package sockets opens the TCP listeners and connections of a node. A test can attach another network to a host
// address, because a goroutine that waits on a real socket stops the clock of a synctest bubble.
//
// Source: docs/testing.md, "Simulated time".
//
// Invariant: unless Attach was called, Listen and Dial are those of package net. Only tests call Attach.
package sockets

import (
	"context"
	"net"
	"sync"
)

// Network takes the place of the operating system for the ports of one host.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

var attached sync.Map // host -> Network

// Attach routes all addresses of host to n until detach is called.
func Attach(host string, n Network) (detach func()) {
	attached.Store(host, n)
	return func() { attached.Delete(host) }
}

// Listen binds address ("host:port").
func Listen(config net.ListenConfig, address string) (net.Listener, error) {
	if n, ok := networkOf(address); ok {
		return n.Listen(address)
	}
	return config.Listen(context.Background(), "tcp", address) // binding a local address does not block
}

// Dial connects to address ("host:port").
func Dial(ctx context.Context, dialer net.Dialer, address string) (net.Conn, error) {
	if n, ok := networkOf(address); ok {
		return n.Dial(ctx, address)
	}
	return dialer.DialContext(ctx, "tcp", address)
}

func networkOf(address string) (Network, bool) {
	host, _, _ := net.SplitHostPort(address) // package net reports a malformed address
	value, _ := attached.Load(host)
	n, ok := value.(Network)
	return n, ok
}
