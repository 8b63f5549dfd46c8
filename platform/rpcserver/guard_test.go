package rpcserver_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

const listMeters = "/lacre.ledger.v1.LedgerService/ListMeters"

var compress = []grpc.CallOption{grpc.UseCompressor(gzip.Name)}

// sized returns a request of a little more than the given size.
func sized(size int) []byte { return field(unknown, make([]byte, size)) }

func TestLimitsDependOnTheCaller(t *testing.T) {
	n := serveAll(t, identity.RolePublic)
	const certificates = 6
	search := bytes.Repeat(field(certificates, bytes.Repeat([]byte{'c'}, 128)), 100_000)
	search = append(search, field(2, bytes.Repeat([]byte{'t'}, 128))...) // a page token
	cases := []struct {
		name                  string
		request               []byte
		options               []grpc.CallOption
		anonymous, registered reason.Reason
	}{
		{name: "the largest search of a released client", request: search},
		{name: "too many bytes", request: sized(rpcserver.MaxAnonymousBytes), anonymous: reason.TooLarge},
		{name: "long text", request: field(certificates, make([]byte, 1<<20)), anonymous: reason.TooLarge},
		{name: "most elements", request: bytes.Repeat(field(certificates, nil), rpcserver.MaxElements)},
		{name: "too many elements", request: bytes.Repeat(field(certificates, nil), rpcserver.MaxElements+1),
			anonymous: reason.TooLarge, registered: reason.TooLarge},
		{name: "truncated", request: search[:100], anonymous: reason.Malformed, registered: reason.Malformed},
		{name: "invalid text", request: field(certificates, []byte{0xff}), anonymous: reason.Malformed,
			registered: reason.Malformed},
		{name: "compressed", request: search, options: compress},
		{name: "compressed, too many bytes", request: sized(rpcserver.MaxAnonymousBytes), options: compress,
			anonymous: reason.TooLarge},
		{name: "compressed, too many elements", options: compress,
			request:   bytes.Repeat(field(certificates, nil), rpcserver.MaxElements+1),
			anonymous: reason.TooLarge, registered: reason.TooLarge},
	}
	for _, c := range cases {
		wanted := map[*identity.Node]reason.Reason{nil: c.anonymous, n.forgotten: c.anonymous, n.gateway: c.registered}
		for caller, want := range wanted {
			err := send(t.Context(), n.dial(caller), listMeters, c.request, c.options...)
			if reason.Of(err) != want || (want == "" && err != nil) {
				t.Errorf("%s, registered %t: got %v, want %q", c.name, caller == n.gateway, err, want)
			}
		}
	}
	if log := n.log.String(); strings.Contains(log, "level=ERROR") {
		t.Errorf("a caller's fault is logged as the server's:\n%s", log)
	}
}

func TestExpandingStopsAtTheCallersLimit(t *testing.T) {
	n := serveAll(t, identity.RolePublic)
	request := sized(65 << 20)
	var err error
	cost := testmemory.Allocated(func() { err = send(t.Context(), n.dial(nil), getStatus, request, compress...) })
	if reason.Of(err) != reason.TooLarge || cost > 2*rpcserver.MaxAnonymousBytes {
		t.Errorf("anonymous: got %v after allocating %d bytes, want TOO_LARGE", err, cost)
	}
	if err := send(t.Context(), n.dial(n.gateway), getStatus, request, compress...); reason.Of(err) != reason.TooLarge {
		t.Errorf("registered: got %v, want TOO_LARGE", err)
	}
}

func TestOnlyARegisteredCallerMayExceedTheBoundOfAConnection(t *testing.T) {
	n := serveAll(t, identity.RolePublic)
	request := sized(63 << 20)
	gateway := n.dial(n.gateway)
	if err := send(t.Context(), gateway, submit, request); err != nil {
		t.Fatalf("a registered caller, below max_message_bytes: %v", err)
	}
	n.registry.revoke(n.gateway.SPKI())
	for name, connection := range map[string]*grpc.ClientConn{"revoked": gateway, "anonymous": n.dial(nil)} {
		var err error
		cost := testmemory.Allocated(func() {
			err = send(t.Context(), connection, submit, request, grpc.MaxRetryRPCBufferSize(0))
		})
		if status.Code(err) != codes.Unavailable || cost > 50_000_000 {
			t.Errorf("%s: got %v after allocating %d bytes, want a closed connection within 50 MB", name, err, cost)
		}
	}
	if log := n.log.String(); !strings.Contains(log, "connection closed") || n.counted("lacre_rpc_refusals_total",
		"TOO_LARGE") < 2 {
		t.Errorf("the closed connections are not logged or not counted:\n%s", log)
	}
}

func TestOpenCallsShareTheBoundOfAConnection(t *testing.T) {
	connection := serveAll(t, identity.RolePublic).dial(nil)
	request := sized(rpcserver.MaxAnonymousConnectionBytes / 4)
	var last grpc.ClientStream
	for range 4 { // no call ends its request, so the server keeps them all
		var err error
		if last, err = open(t.Context(), connection, getStatus); err != nil {
			t.Fatal(err)
		}
		_ = last.SendMsg(request) // RecvMsg returns the cause of a failure
	}
	if err := last.RecvMsg(nil); status.Code(err) != codes.Unavailable {
		t.Fatalf("got %v, want a closed connection", err)
	}
}

func TestAnAnonymousConnectionOutlastsItsBound(t *testing.T) {
	n := serveAll(t, identity.RolePublic)
	connection := n.dial(nil)
	waiting, err := open(t.Context(), connection, streamBlocks)
	if err != nil {
		t.Fatal(err)
	}
	const size = 1 << 20
	request := sized(size)
	for range 2 * rpcserver.MaxAnonymousConnectionBytes / size {
		if err := send(t.Context(), connection, getStatus, request); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(waiting.SendMsg([]byte{}), waiting.CloseSend()); err != nil {
		t.Fatal(err)
	}
	if err := waiting.RecvMsg(nil); !errors.Is(err, io.EOF) || strings.Contains(n.log.String(), "connection closed") {
		t.Fatalf("the call that was open all the time: %v\n%s", err, n.log)
	}
}

func TestOnlyHeavyAnonymousRequestsWait(t *testing.T) {
	n := serveAll(t, identity.RolePublic)
	heavy := n.rpc.Heavy()
	heavy.SetLimit(1)
	heavy.ReserveN(time.Now(), heavy.Burst()) // as a flood does
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()

	for name, request := range map[string][]byte{
		"bytes": sized(2 << 20), "elements": bytes.Repeat(field(unknown, nil), 100_000),
	} {
		if err := send(ctx, n.dial(nil), getStatus, request); reason.Of(err) != reason.Overloaded {
			t.Errorf("many %s, anonymous: got %v, want OVERLOADED", name, err)
		}
		if err := send(ctx, n.dial(n.gateway), getStatus, request); err != nil {
			t.Errorf("many %s, registered: %v", name, err)
		}
	}
	if err := send(ctx, n.dial(nil), getStatus, sized(2<<20), compress...); reason.Of(err) != reason.Overloaded {
		t.Errorf("many bytes after expanding: got %v, want OVERLOADED", err)
	}
	if err := send(ctx, n.dial(nil), getStatus, sized(100), compress...); err != nil {
		t.Errorf("a small compressed request: %v", err)
	}
	keyRange := field(2, append(field(1, make([]byte, 24)), field(2, make([]byte, 24))...))
	for name, request := range map[string][]byte{
		"as large as any statement": sized(96 << 10), "for the most ranges": bytes.Repeat(keyRange, 4096),
	} {
		if err := send(ctx, n.dial(nil), "/lacre.ledger.v1.LedgerService/GetRegisterProof", request); err != nil {
			t.Errorf("a request %s: %v", name, err)
		}
	}
}

func TestN1_ARevocationStopsARequestThatArrivesLater(t *testing.T) {
	n := serveAll(t, identity.RoleGateway)
	connection := n.dial(n.gateway)
	stream, err := open(t.Context(), connection, submit)
	if err != nil {
		t.Fatal(err)
	}
	if err := send(t.Context(), connection, submit, nil); err != nil { // lets the first call begin
		t.Fatal(err)
	}
	n.registry.revoke(n.gateway.SPKI())
	_ = stream.SendMsg([]byte{}) // RecvMsg returns the cause of a failure
	_ = stream.CloseSend()
	if err := stream.RecvMsg(nil); reason.Of(err) != reason.PermissionDenied {
		t.Fatalf("got %v, want PERMISSION_DENIED", err)
	}
}

func TestAPlainHTTPClientFinishesItsUploadAndGetsTheRefusal(t *testing.T) {
	n := serveAll(t, identity.RoleGateway)
	const size = 8 << 20
	body := binary.BigEndian.AppendUint32([]byte{0}, size)
	upload := bytes.NewReader(append(body, bytes.Repeat(field(1, nil), size/2)...))
	address := "https://" + n.rpc.Addr().String() + submit
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address, upload)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/grpc")
	transport := &http.Transport{ForceAttemptHTTP2: true,
		TLSClientConfig: identity.AnonymousTLS(identity.Pin(n.server.SPKI()))}
	defer transport.CloseIdleConnections()

	var response *http.Response
	cost := testmemory.Allocated(func() { response, err = transport.RoundTrip(request) })
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close() // waits until the transport has stopped reading the upload
	refusal := response.Header.Get("Grpc-Message")
	if !strings.HasPrefix(refusal, "PERMISSION_DENIED") || upload.Len() > 0 || cost > 2*size {
		t.Fatalf("got %q with %d bytes unsent, after allocating %d bytes", refusal, upload.Len(), cost)
	}
}

func TestHeadersAreBounded(t *testing.T) {
	connection := serveAll(t, identity.RolePublic).dial(nil)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "padding", strings.Repeat("a", 128<<10))
	if err := send(ctx, connection, getStatus, nil); err == nil {
		t.Fatal("a call with 128 KiB of headers was served")
	}
}
