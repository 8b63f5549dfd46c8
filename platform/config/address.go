package config

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/redact"
)

// The default ports for outgoing connections.
const (
	LedgerPort    = 7401 // a replica's gRPC port
	RaftPort      = 7402 // a replica's ordering engine
	ComputePort   = 7411 // an endorser's gRPC port
	CollectorPort = 4317 // OTLP over gRPC; OpenTelemetry's default
)

// CheckAddress returns an error unless address has a form that can be dialled: HOST:PORT, optionally with gRPC's
// prefix dns:///.
func CheckAddress(address string) error { return CheckAddressOf(address, 0) }

// CheckAddressOf is like CheckAddress but suggests the node's usual port in the error.
func CheckAddressOf(address string, usualPort int) error {
	plain := strings.TrimPrefix(address, "dns:///")
	host, port, err := split(plain, usualPort)
	if err != nil {
		return err
	}
	if host == "" && plain != address || port == "0" {
		return fmt.Errorf("%q: want HOST:PORT, with the port on which the server listens", address)
	}
	return nil
}

// CheckListen returns an error unless address has a form that can be listened on: HOST:PORT, or :PORT for all of
// this machine's addresses.
func CheckListen(address string) error {
	_, _, err := split(address, 0)
	return err
}

func split(address string, usualPort int) (host, port string, err error) {
	if address == "" {
		return "", "", errors.New("is missing; want HOST:PORT")
	}
	if masked := redact.URL(address); masked != address {
		return "", "", fmt.Errorf("%q: want HOST:PORT, without a user or password", masked)
	}
	if scheme, rest, is := strings.Cut(address, "://"); is {
		rest, _, _ = strings.Cut(rest, "/")
		return "", "",
			fmt.Errorf("%q is a URL; want HOST:PORT without %s://, such as %q", address, scheme, withPort(rest, usualPort))
	}
	if host, port, err = net.SplitHostPort(address); err != nil {
		var why *net.AddrError
		switch {
		case !errors.As(err, &why):
			return "", "", err
		case strings.Count(address, ":") > 1:
			return "", "", fmt.Errorf("%q: %s; write an IPv6 address in brackets, such as [::1]:7401", address, why.Err)
		case strings.Trim(address, "0123456789") == "":
			return "", "",
				fmt.Errorf("%q has no host; want HOST:PORT, or \":%s\" to listen on all addresses", address, address)
		}
		return "", "", fmt.Errorf("%q has no port; want HOST:PORT, such as %q", address, withPort(address, usualPort))
	}
	if strings.ContainsAny(host, " \t/\\@\"'\u201c\u201d\u00a0") {
		return "", "", fmt.Errorf("%q: %q is not the name or address of a host", address, host)
	}
	if _, err := net.LookupPort("tcp", port); err != nil || port == "" {
		return "", "", fmt.Errorf("%q: %q is not a port; want a number up to 65535", address, port)
	}
	return host, port, nil
}

// withPort returns an example address for an error message.
func withPort(host string, usualPort int) string {
	if _, _, err := net.SplitHostPort(host); err == nil {
		return host
	}
	if usualPort != 0 {
		return net.JoinHostPort(host, strconv.Itoa(usualPort))
	}
	return host + ":PORT"
}
