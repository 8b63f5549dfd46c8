package rpcserver_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
	_ "github.com/lacre-metrology/lacre/platform/callers" // registers the descriptors of all services
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// methodsUnder returns the methods of all services whose names have one of the prefixes, by their full names.
func methodsUnder(prefixes ...string) map[string]protoreflect.MethodDescriptor {
	methods := make(map[string]protoreflect.MethodDescriptor)
	for file := range protoregistry.GlobalFiles.RangeFiles {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			name := string(service.FullName())
			if !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
				continue
			}
			for j := range service.Methods().Len() {
				method := service.Methods().Get(j)
				methods["/"+name+"/"+string(method.Name())] = method
			}
		}
	}
	return methods
}

// addStub adds a method that decodes its first request, as generated code does, and answers with nothing.
func addStub(t *testing.T, service *grpc.ServiceDesc, method protoreflect.MethodDescriptor) {
	input, err := protoregistry.GlobalTypes.FindMessageByName(method.Input().FullName())
	if err != nil {
		t.Fatal(err)
	}
	if method.IsStreamingClient() || method.IsStreamingServer() {
		service.Streams = append(service.Streams, grpc.StreamDesc{StreamName: string(method.Name()),
			ClientStreams: method.IsStreamingClient(), ServerStreams: method.IsStreamingServer(),
			Handler: func(_ any, stream grpc.ServerStream) error { return stream.RecvMsg(input.New().Interface()) }})
		return
	}
	service.Methods = append(service.Methods, grpc.MethodDesc{MethodName: string(method.Name()),
		Handler: func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any,
			error) {
			request := input.New().Interface()
			if err := decode(request); err != nil {
				return nil, err
			}
			return intercept(ctx, request, &grpc.UnaryServerInfo{}, func(context.Context, any) (any, error) {
				return new(emptypb.Empty), nil
			})
		}})
}

// serveAll serves every method of the project to one role, with a replica's size limit and without pacing.
func serveAll(t *testing.T, role identity.Role) *network {
	t.Helper()
	services := make(map[string]*grpc.ServiceDesc)
	allow := rpcserver.Allow{}
	for name, method := range methodsUnder("lacre.") {
		service := string(method.Parent().FullName())
		if services[service] == nil {
			services[service] = &grpc.ServiceDesc{ServiceName: service}
		}
		addStub(t, services[service], method)
		allow[name] = []identity.Role{role}
	}
	if len(services) < 6 {
		t.Fatalf("found %d services, want at least 6", len(services))
	}

	n := newNetwork(t)
	server, err := rpcserver.New(rpcserver.Config{Listen: "127.0.0.1:0", MaxMessageBytes: 64 << 20},
		rpcserver.Options{Node: n.server, Registry: n.registry, Allow: allow, Metrics: n.metrics,
			Logger: slog.New(slog.NewTextHandler(n.log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	for _, service := range services {
		server.RegisterService(service, nil)
	}
	server.Heavy().SetLimit(rate.Inf)
	n.run(server)
	return n
}

// verbatim sends bytes without copying them, so that a test's allocations are the server's. It ignores answers.
type verbatim struct{}

func (verbatim) Name() string                         { return "proto" }
func (verbatim) Unmarshal(mem.BufferSlice, any) error { return nil }
func (verbatim) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

// open begins a call of any kind of method.
func open(ctx context.Context, connection *grpc.ClientConn, method string,
	options ...grpc.CallOption) (grpc.ClientStream, error) {
	options = append(options, grpc.ForceCodecV2(verbatim{}), grpc.MaxCallSendMsgSize(128<<20))
	return connection.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method, options...)
}

// send calls a method with one encoded request, and waits for the first answer.
func send(ctx context.Context, connection *grpc.ClientConn, method string, request []byte,
	options ...grpc.CallOption) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := open(ctx, connection, method, options...)
	if err != nil {
		return err
	}
	_ = stream.SendMsg(request) // RecvMsg returns the cause of a failure
	_ = stream.CloseSend()
	if err := stream.RecvMsg(nil); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

func field(number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
}

// unknown is a field number that no request has.
const unknown = 15

// padded returns an encoded field that has about the given size, and that consists of unknown fields if it is a
// message.
func padded(f protoreflect.FieldDescriptor, size int) []byte {
	value := bytes.Repeat([]byte{'a'}, size)
	if f.Message() != nil {
		value = field(unknown, value)
	}
	return field(f.Number(), value)
}

// probe is a costly request, with the reason for which an anonymous caller is refused, if any.
type probe struct {
	name    string
	request []byte
	want    reason.Reason
}

// probesOf returns requests that stretch each field of a message, at any depth.
func probesOf(message protoreflect.MessageDescriptor) []probe {
	const many = 1 << 19
	probes := []probe{{"many unknown fields", bytes.Repeat(field(unknown, nil), many), reason.TooLarge}}
	for i := range message.Fields().Len() {
		f := message.Fields().Get(i)
		name := string(f.Name())
		switch {
		case f.IsPacked():
			probes = append(probes,
				probe{"many " + name, field(f.Number(), make([]byte, many)), reason.TooLarge},
				probe{name + " in many parts", bytes.Repeat(field(f.Number(), []byte{1}), 20_000), reason.TooLarge},
				probe{"most " + name, field(f.Number(), make([]byte, 100_000)), ""})
		case f.IsList():
			most := 100_000
			if f.Message() != nil {
				most /= 2 // each element has a field
			}
			probes = append(probes,
				probe{"many " + name, bytes.Repeat(field(f.Number(), nil), many), reason.TooLarge},
				probe{"most " + name, bytes.Repeat(padded(f, 112), most), ""})
		}
		if f.Kind() == protoreflect.StringKind {
			probes = append(probes, probe{"long " + name, padded(f, rpcserver.MaxAnonymousTextBytes+1), reason.TooLarge})
		}
		if f.Message() == nil {
			continue
		}
		for _, inner := range probesOf(f.Message()) {
			probes = append(probes, probe{inner.name + " in " + name, field(f.Number(), inner.request), inner.want})
		}
	}
	return probes
}

func TestN1_NoAnonymousRequestIsCostlyToDecode(t *testing.T) {
	const maxAllocated = 50_000_000
	connection := serveAll(t, identity.RolePublic).dial(nil)
	largest := probe{"largest", bytes.Repeat(field(unknown, make([]byte, 129)), rpcserver.MaxAnonymousBytes/132), ""}
	for name, method := range methodsUnder("lacre.", "grpc.health.", "grpc.reflection.") {
		for _, p := range append(probesOf(method.Input()), largest) {
			var err error
			cost := testmemory.Allocated(func() { err = send(t.Context(), connection, name, p.request) })
			answered := err == nil || status.Code(err) == codes.InvalidArgument // reflection refuses an empty request
			if reason.Of(err) != p.want || !answered {
				t.Errorf("%s, %s: got %.200v, want %q", name, p.name, err, p.want)
			}
			if cost > maxAllocated {
				t.Errorf("%s, %s: allocated %d bytes, want at most %d", name, p.name, cost, maxAllocated)
			}
		}
	}
}

// The calls send no request, so a server that waited for one would never answer.
func TestN1_EveryMethodRefusesBeforeItReads(t *testing.T) {
	n := serveAll(t, identity.RoleGateway)
	methods := methodsUnder("lacre.")
	callers := []*identity.Node{nil, n.forgotten, n.endorser}
	for _, caller := range callers {
		connection := n.dial(caller)
		for name := range methods {
			stream, err := open(t.Context(), connection, name)
			if err == nil {
				err = stream.RecvMsg(nil)
			}
			if reason.Of(err) != reason.PermissionDenied {
				t.Errorf("%s: got %v, want PERMISSION_DENIED", name, err)
			}
		}
	}
	if err := n.stop(); err != nil {
		t.Fatal(err)
	}

	want := len(callers) * len(methods)
	if got := strings.Count(n.log.String(), "grpc.code=PermissionDenied"); got != want {
		t.Errorf("%d refusals are logged, want %d", got, want)
	}
	for metric, label := range map[string]string{
		"lacre_rpc_refusals_total": "PERMISSION_DENIED", "grpc_server_handled_total": "PermissionDenied",
	} {
		if got := n.counted(metric, label); got != want {
			t.Errorf("%s counts %d refusals, want %d", metric, got, want)
		}
	}
}

// counted returns the sum of the counters of a metric that have a label with the given value.
func (n *network) counted(metric, value string) (sum int) {
	families, err := n.metrics.Gather()
	if err != nil {
		n.t.Fatal(err)
	}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			for _, label := range m.GetLabel() {
				if family.GetName() == metric && label.GetValue() == value {
					sum += int(m.GetCounter().GetValue())
				}
			}
		}
	}
	return sum
}
