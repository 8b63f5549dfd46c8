package cause

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// Step is a stage in establishing a connection.
type Step int

// The steps of a connection, in their order.
const (
	Naming     Step = iota // the host's name is looked up
	Dialling               // TCP connection to the node or to the proxy
	Tunnelling             // the proxy connects to the node
	Shaking                // the TLS handshake
	Answering              // first response: a TLS 1.3 node checks the client's certificate after the handshake
)

// ErrNoAddress reports that a name server responded but has no address for the host.
var ErrNoAddress = errors.New("the name has no address")

// Connection is an error that explains why there is no connection to a node.
type Connection struct {
	Address string   // the node's address, as configured
	Proxy   *url.URL // proxy from the environment; nil if there is none
	Step    Step     // the step that failed or is pending
	Err     error    // nil while the step is pending
}

// Error returns the cause and its remedy.
func (c *Connection) Error() string { return c.Cause().String() }

// Unwrap returns the error of the step.
func (c *Connection) Unwrap() error { return c.Err }

// Cause returns the explanation and the remedy.
func (c *Connection) Cause() Cause {
	at := c.Address
	if c.Proxy != nil && c.Step <= Dialling {
		at = c.Proxy.Host
	}
	found := c.explain(at)
	if c.Proxy == nil {
		return found
	}
	host, _, err := net.SplitHostPort(c.Address)
	if err != nil {
		host = c.Address
	}
	found.What = fmt.Sprintf("through the proxy %s, which the environment names (HTTPS_PROXY): %s", c.Proxy.Redacted(),
		found.What)
	if c.Step <= Tunnelling {
		found.Lasting = true
		found.Remedy = fmt.Sprintf("to connect without the proxy, set NO_PROXY=%s; otherwise correct HTTPS_PROXY, or have "+
			"the proxy allow %s", strings.Trim(host, "[]"), c.Address)
	}
	return found
}

func (c *Connection) explain(at string) Cause {
	host, _, err := net.SplitHostPort(at)
	if err != nil {
		host = at
	}
	switch c.Step {
	case Naming:
		return naming(host, c.Err)
	case Dialling:
		return dialling(at, host, c.Err)
	case Tunnelling:
		if c.Err == nil || timeout(c.Err) {
			return Cause{What: "it does not answer"}
		}
		return Cause{What: c.Err.Error()}
	}
	return explainAfterConnect(at, c.Err)
}

func naming(host string, err error) Cause {
	var dns *net.DNSError
	if errors.Is(err, ErrNoAddress) || errors.As(err, &dns) && dns.IsNotFound {
		return Cause{What: fmt.Sprintf("the name server has no address for %q", host), Lasting: true,
			Remedy: "correct the name, or give the node's IP address"}
	}
	return Cause{What: fmt.Sprintf("no name server could resolve %q", host),
		Remedy: "check this machine's network and /etc/resolv.conf, or give the node's IP address"}
}

func dialling(at, host string, err error) Cause {
	var dns *net.DNSError
	switch {
	case errors.As(err, &dns):
		return naming(host, err)
	case errors.Is(err, portable.ErrConnectionRefused):
		return Cause{What: "connection refused: no program listens at " + at,
			Remedy: "start the node, or correct the address"}
	case errors.Is(err, portable.ErrHostUnreachable), errors.Is(err, portable.ErrNetworkUnreachable):
		return Cause{What: "this machine has no route to " + at,
			Remedy: "check this machine's network, and correct the address"}
	case err == nil, timeout(err):
		return Cause{What: "no response from " + at,
			Remedy: "check that the remote machine is running, that the address is right, and that no firewall blocks it"}
	}
	return Cause{What: err.Error(), Remedy: "correct the address"}
}

// explainAfterConnect explains a failure that occurred after the connection was accepted.
func explainAfterConnect(at string, err error) Cause {
	var plain tls.RecordHeaderError
	var operation *net.OpError
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.Is(err, identity.ErrUnexpectedPeer):
		return Cause{What: fmt.Sprintf("%s is not the expected node, or has another TLS key: %v", at, err),
			Lasting: true,
			Remedy: "check address and key: \"lacre node list\" prints the TLS keys of all nodes; if both are right, " +
				"another server is answering at that address, such as a proxy that terminates TLS"}
	case errors.As(err, &certificate):
		return Cause{What: fmt.Sprintf("the certificate of %s is not accepted: %v", at, err), Lasting: true,
			Remedy: "check a node by its TLS key, which \"lacre node list\" prints, not by its certificate's issuer"}
	case errors.As(err, &plain) && string(plain.RecordHeader[:4]) == "HTTP":
		return Cause{What: at + " answers in HTTP without TLS: it is another service, or the node's port for metrics",
			Lasting: true, Remedy: "give the address of the node's gRPC server (server.listen in its configuration)"}
	case errors.As(err, &plain):
		return Cause{What: at + " does not speak TLS: it is the port of another service", Lasting: true,
			Remedy: "give the address of the node's gRPC server (server.listen in its configuration)"}
	case errors.As(err, &operation) && operation.Op == "remote error": // how crypto/tls marks a peer's alert
		return Cause{What: fmt.Sprintf("%s refuses the connection: %v", at, err), Lasting: true,
			Remedy: "check that the local TLS key is registered for its role, and that the address belongs to a node"}
	case err == nil, timeout(err):
		return Cause{What: at + " accepts connections, but sends nothing",
			Remedy: "check that the address is a node's gRPC server, and whether the node hangs"}
	case errors.Is(err, io.EOF), errors.Is(err, portable.ErrConnectionReset),
		errors.Is(err, portable.ErrBrokenConnection):
		return Cause{What: at + " closes connections without sending anything",
			Remedy: "check that the address is a node's gRPC server, and that no firewall blocks it"}
	}
	return Cause{What: fmt.Sprintf("no TLS connection to %s: %v", at, err),
		Remedy: "check that the address is a node's gRPC server, and not a proxy that terminates TLS"}
}

func timeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) ||
		errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, portable.ErrTimedOut)
}
