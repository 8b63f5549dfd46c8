package reach

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/platform/cause"
)

// dial connects to an address of the node, directly or through the proxy.
func (p *Path) dial(ctx context.Context, address string) (net.Conn, error) {
	first := address
	if p.proxy != nil {
		first = p.proxy.Host
		if p.proxy.Port() == "" {
			first = net.JoinHostPort(p.proxy.Hostname(), "80")
		}
	}
	p.at(cause.Dialling, nil)
	conn, err := sockets.Dial(ctx, net.Dialer{}, first)
	if err != nil {
		p.at(cause.Dialling, err)
		return nil, err
	}
	if p.proxy == nil {
		return conn, nil
	}
	p.at(cause.Tunnelling, nil)
	if err := tunnel(ctx, conn, p.proxy, address); err != nil {
		p.at(cause.Tunnelling, err)
		_ = conn.Close() // err is more informative
		return nil, err
	}
	return conn, nil
}

// tunnel asks a proxy to connect to the address.
func tunnel(ctx context.Context, conn net.Conn, proxy *url.URL, address string) error {
	if proxy.Scheme != "http" {
		return fmt.Errorf("proxies of the kind %q are not supported, only \"http\"", proxy.Scheme)
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // unblocks the I/O below
	defer stop()
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Host: address}, Header: http.Header{}}
	if proxy.User != nil {
		password, _ := proxy.User.Password()
		request.Header.Set("Proxy-Authorization",
			"Basic "+base64.StdEncoding.EncodeToString([]byte(proxy.User.Username()+":"+password)))
	}
	if err := request.Write(conn); err != nil {
		return errors.Join(ctx.Err(), err)
	}
	reader := bufio.NewReader(conn)
	answer, err := http.ReadResponse(reader, request)
	if err != nil {
		return errors.Join(ctx.Err(), err)
	}
	defer answer.Body.Close()
	switch {
	case answer.StatusCode != http.StatusOK:
		return fmt.Errorf("it answers %q", answer.Status)
	case reader.Buffered() > 0: // in TLS the client speaks first
		return errors.New("it sent unexpected data after its CONNECT response")
	}
	return nil
}
