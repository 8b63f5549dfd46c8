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
	"net/http"
	"sync"
	"time"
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

// HTTPClient returns a client for the admin ports of nodes. It is like [http.DefaultClient], but connects with Dial and
// keeps no idle connections.
func HTTPClient() *http.Client {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return Dial(ctx, net.Dialer{Timeout: 30 * time.Second}, address)
	}
	return &http.Client{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: dial, DisableKeepAlives: true},
	}
}

type callerKey struct{}

// WithCaller returns a context that tells an attached network who dials, so that a test can cut that node off. The name
// is a node's id, or the digest of its TLS key.
func WithCaller(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, callerKey{}, name)
}

// Named is implemented by gRPC credentials that know the name of their owner, as WithCaller takes it.
type Named interface {
	CallerName() string
}

// Caller returns the name that was given to WithCaller, or "" for an anonymous caller.
func Caller(ctx context.Context) string {
	name, _ := ctx.Value(callerKey{}).(string)
	return name
}

func networkOf(address string) (Network, bool) {
	host, _, _ := net.SplitHostPort(address) // package net reports a malformed address
	value, _ := attached.Load(host)
	n, ok := value.(Network)
	return n, ok
}
