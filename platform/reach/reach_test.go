package reach_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/reach"
)

// listen answers connections on this machine.
func listen(t *testing.T, answer func(net.Conn)) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go answer(conn)
		}
	}()
	return listener.Addr().String()
}

// says answers whatever comes with a text.
func says(text string) func(net.Conn) {
	return func(conn net.Conn) {
		defer conn.Close()
		if _, err := conn.Read(make([]byte, 1<<10)); err == nil {
			io.WriteString(conn, text)
		}
	}
}

func newNode(t *testing.T) *identity.Node {
	t.Helper()
	node, err := identity.Generate(filepath.Join(t.TempDir(), "tls.pem"))
	if err != nil {
		t.Fatal(err)
	}
	return node
}

// serve is a node's gRPC server.
func serve(t *testing.T, security credentials.TransportCredentials) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.Creds(security))
	healthv1.RegisterHealthServer(server, health.NewServer())
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

// ask calls a node.
func ask(ctx context.Context, t *testing.T, address string, check identity.Check) error {
	t.Helper()
	path, err := reach.New(address)
	if err != nil {
		t.Fatal(err)
	}
	connection, err := grpc.NewClient(address, path.DialOptions(credentials.NewTLS(newNode(t).ClientTLS(check)))...)
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	_, err = healthv1.NewHealthClient(connection).Check(ctx, &healthv1.HealthCheckRequest{})
	return path.Explain(err)
}

// expect asks, and wants the step and the words of the cause.
func expect(ctx context.Context, t *testing.T, address string, check identity.Check, step cause.Step,
	words ...string) {
	t.Helper()
	err := ask(ctx, t, address, check)
	var why *cause.Connection
	if !errors.As(err, &why) || why.Step != step {
		t.Errorf("%v: step %+v, want %d", err, why, step)
		return
	}
	for _, word := range append(words, why.Cause().Remedy) {
		if !strings.Contains(err.Error(), word) || word == "" {
			t.Errorf("%v: does not say %q", err, word)
		}
	}
}

func TestACallSaysWhyThereIsNoConnection(t *testing.T) {
	node, other := newNode(t), newNode(t)
	pinned := identity.Pin(node.SPKI())
	open, err := net.Dial("tcp", listen(t, func(net.Conn) {}))
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	closed := open.LocalAddr().String() // nobody else listens there while it is this end of a connection
	for name, c := range map[string]struct {
		address string
		check   identity.Check
		step    cause.Step
		words   []string
	}{
		"nobody listens": {closed, pinned, cause.Dialling, []string{closed, "refused", "start the node"}},
		"plain HTTP":     {listen(t, says("HTTP/1.1 400 Bad Request\r\n\r\n")), pinned, cause.Shaking, []string{"HTTP without TLS", "server.listen"}},
		"another protocol": {listen(t, says("220 mail.example ESMTP\r\n")), pinned, cause.Shaking,
			[]string{"does not speak TLS", "server.listen"}},
		"closed at once": {listen(t, func(c net.Conn) { c.Close() }), pinned, cause.Shaking, []string{"closes connections"}},
		"another node": {serve(t, credentials.NewTLS(other.ServerTLS())), pinned, cause.Shaking,
			[]string{identity.Short(other.SPKI()), identity.Short(node.SPKI()), "lacre node list"}},
		"an unknown caller": {serve(t, credentials.NewTLS(node.MutualTLS(identity.Registered(identity.NewStaticRegistry())))),
			pinned, cause.Answering, []string{"refuses the connection", "certificate", "registered"}},
	} {
		t.Run(name, func(t *testing.T) { expect(t.Context(), t, c.address, c.check, c.step, c.words...) })
	}
	if err := ask(t.Context(), t, serve(t, credentials.NewTLS(node.ServerTLS())), pinned); err != nil {
		t.Errorf("a node that answers gave %v", err)
	}
}

// Where a call was given up before anything failed, it says what it waited for.
func TestACallSaysWhatItWaitedFor(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	silent := listen(t, func(c net.Conn) {
		c.Read(make([]byte, 1<<10))
		giveUp()
	})
	expect(ctx, t, silent, identity.Pin(), cause.Shaking, "sends nothing")
}

// proxy connects whoever asks to the one address, or refuses.
func proxy(t *testing.T, to string, asked chan<- string) string {
	return listen(t, func(conn net.Conn) {
		defer conn.Close()
		request, err := http.ReadRequest(bufio.NewReader(conn))
		if err != nil {
			return
		}
		select {
		case asked <- request.Method + " " + request.Host + " " + request.Header.Get("Proxy-Authorization"):
		default:
		}
		if to == "" {
			io.WriteString(conn, "HTTP/1.1 403 Forbidden\r\n\r\n")
			return
		}
		there, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		defer there.Close()
		io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
		go io.Copy(there, conn)
		io.Copy(conn, there)
	})
}

// A proxy of the environment is used for other machines, and named when it is in the way.
func TestProxies(t *testing.T) {
	node := newNode(t)
	pinned := identity.Pin(node.SPKI())
	address := serve(t, credentials.NewTLS(node.ServerTLS()))
	t.Setenv("NO_PROXY", "")
	asked := make(chan string, 1)

	t.Setenv("HTTPS_PROXY", "http://user:secret@"+proxy(t, address, asked))
	if err := ask(t.Context(), t, "ledger.example:7401", pinned); err != nil {
		t.Errorf("through a proxy: %v", err)
	}
	if got, want := <-asked, "CONNECT ledger.example:7401 Basic dXNlcjpzZWNyZXQ="; got != want {
		t.Errorf("the proxy was asked %q, want %q", got, want)
	}
	expect(t.Context(), t, "ledger.example:7401", identity.Pin(newNode(t).SPKI()), cause.Shaking, "through the proxy",
		"is not the expected node")

	t.Setenv("HTTPS_PROXY", "http://user:secret@"+proxy(t, "", asked))
	expect(t.Context(), t, "ledger.example:7401", pinned, cause.Tunnelling, "HTTPS_PROXY", "403 Forbidden",
		"NO_PROXY=ledger.example", "user:xxxxx@")
	if err := ask(t.Context(), t, address, pinned); err != nil {
		t.Errorf("this machine itself was not asked directly: %v", err)
	}
	t.Setenv("HTTPS_PROXY", "socks5://127.0.0.1:1080")
	if _, err := reach.New("ledger.example:7401"); err != nil {
		t.Error(err)
	}
}

// nameServer takes the questions of this process; it knows one host, and drops questions for anything but addresses.
type nameServer struct {
	mu    sync.Mutex
	asked []string
}

func startNameServer(t *testing.T, silent func()) *nameServer {
	t.Helper()
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	before := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "udp", socket.LocalAddr().String())
		if err == nil {
			context.AfterFunc(ctx, func() { conn.Close() }) // or a cancelled lookup waits for its answer
		}
		return conn, err
	}}
	t.Cleanup(func() {
		net.DefaultResolver = before
		socket.Close()
	})
	s := new(nameServer)
	go func() {
		for b := make([]byte, 1<<10); ; {
			n, from, err := socket.ReadFrom(b)
			if err != nil {
				return
			}
			if silent != nil {
				silent()
				continue
			}
			if answer := s.answer(b[:n]); answer != nil {
				socket.WriteTo(answer, from)
			}
		}
	}()
	return s
}

func (s *nameServer) answer(question []byte) []byte {
	var m dnsmessage.Message
	if err := m.Unpack(question); err != nil || len(m.Questions) != 1 {
		return nil
	}
	q := m.Questions[0]
	s.mu.Lock()
	s.asked = append(s.asked, q.Type.String())
	s.mu.Unlock()
	m.Response, m.Additionals = true, nil
	switch {
	case !strings.HasPrefix(q.Name.String(), "node.example."):
		m.RCode = dnsmessage.RCodeNameError
	case q.Type == dnsmessage.TypeA:
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: 1},
			Body:   &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}},
		}}
	case q.Type != dnsmessage.TypeAAAA:
		return nil
	}
	answer, err := m.Pack()
	if err != nil {
		return nil
	}
	return answer
}

// A name server is asked for addresses alone: many drop other questions, which would cost ten seconds.
func TestNameServers(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "")
	t.Setenv("https_proxy", "")
	node := newNode(t)
	pinned := identity.Pin(node.SPKI())
	_, port, err := net.SplitHostPort(serve(t, credentials.NewTLS(node.ServerTLS())))
	if err != nil {
		t.Fatal(err)
	}
	s := startNameServer(t, nil)
	if err := ask(t.Context(), t, "node.example:"+port, pinned); err != nil {
		t.Error(err)
	}
	expect(t.Context(), t, "nobody.example:"+port, pinned, cause.Naming, `no address for "nobody.example"`, "IP address")
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.Sort(s.asked)
	if kinds := slices.Compact(s.asked); !slices.Equal(kinds, []string{"TypeA", "TypeAAAA"}) {
		t.Errorf("the name server was asked for %v", kinds)
	}
}

func TestASilentNameServerIsNamed(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "")
	t.Setenv("https_proxy", "")
	ctx, giveUp := context.WithCancel(t.Context())
	startNameServer(t, giveUp)
	expect(ctx, t, "node.example:7401", identity.Pin(), cause.Naming, `no name server could resolve "node.example"`)
}

// Once the address is known, a call that ends before the first attempt to connect must not blame a name server.
func TestAKnownAddressNeverBlamesANameServer(t *testing.T) {
	address := listen(t, func(net.Conn) {})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 100 {
		err := ask(ctx, t, address, identity.Pin())
		var why *cause.Connection
		if err == nil || errors.As(err, &why) && why.Step == cause.Naming {
			t.Fatalf("a cancelled call to %s returned %v", address, err)
		}
	}
}
