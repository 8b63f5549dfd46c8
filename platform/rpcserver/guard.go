package rpcserver

// This file is the path of a request, in the order in which it runs:
//
//	connection  bounds the bytes that an anonymous caller has in flight (connection.go)
//	admission   authorises the caller, before any message is read (interceptors.go)
//	receive     reads a message, checks its size, expands it (gzip.go), counts its elements (elements.go), and
//	            only then decodes it
//
// docs/adr/0080-a-request-is-checked-before-it-is-decoded.md gives the reasons.

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/identity"
)

const (
	// maxAnonymousBytes limits one message of an anonymous caller. The largest that a released client sends is a search
	// for 100,000 certificates of 128 bytes, which has 13.1 MB.
	maxAnonymousBytes = 13_200_000
	// maxAnonymousTextBytes limits one string in such a message, because a refusal may quote it.
	maxAnonymousTextBytes = 64 << 10

	// A weight estimates the cost of a message's bytes, or of its elements. Anonymous messages share
	// heavyWeightPerSecond for weights above maxLightWeight. A suspension or an audit's call is lighter, and never
	// waits.
	elementWeight        = 16
	compressedByteWeight = 8
	maxLightWeight       = 256 << 10
	heavyWeightPerSecond = 8 << 20
	heavyWeightBurst     = 32 << 20
)

// guarded returns a copy of a service whose unary methods run the interceptors before they read their request. A
// generated handler reads it first. Streams need no change, because gRPC runs their interceptors first.
func (s *Server) guarded(service grpc.ServiceDesc) *grpc.ServiceDesc {
	service.Methods = slices.Clone(service.Methods)
	for i, m := range service.Methods {
		service.Methods[i].Handler = s.guardUnary("/"+service.ServiceName+"/"+m.MethodName, m.Handler)
	}
	return &service
}

func (s *Server) guardUnary(method string, handler grpc.MethodHandler) grpc.MethodHandler {
	return func(server any, ctx context.Context, read func(any) error,
		intercept grpc.UnaryServerInterceptor) (any, error) {
		info := &grpc.UnaryServerInfo{Server: server, FullMethod: method}
		return intercept(ctx, nil, info, func(ctx context.Context, _ any) (any, error) {
			admitted, err := s.admit(ctx, method)
			if err != nil {
				discardUpload(ctx, read)
				return nil, err
			}
			decode := func(request any) error { return s.receive(ctx, admitted, read, request) }
			return handler(server, ctx, decode, s.boundUnary)
		})
	}
}

// discardUpload lets a plain HTTP client finish sending a request that is already refused, and drops the bytes. gRPC
// resets a stream that it answers early, and curl 7.88 then shows no answer. Such a client states the length of its
// request, which gRPC libraries do not.
func discardUpload(ctx context.Context, read func(any) error) {
	stated := metadata.ValueFromIncomingContext(ctx, "content-length")
	if len(stated) != 1 {
		return
	}
	if length, err := strconv.Atoi(stated[0]); err != nil || length > maxAnonymousBytes {
		return
	}
	var raw rawMessage
	_ = read(&raw) // the call fails in any case
	raw.data.Free()
}

// receive reads the next message of a call with the function read, and decodes it into request.
func (s *Server) receive(ctx context.Context, admitted *admission, read func(any) error, request any) error {
	message, ok := request.(proto.Message)
	if !ok {
		return fmt.Errorf("a request of type %T is not a protocol buffer", request)
	}

	var raw rawMessage
	defer func() { raw.data.Free() }()
	if err := read(&raw); err != nil {
		if status.Code(err) == codes.Internal { // gRPC's code for broken framing, which is no fault of this server
			return reason.New(reason.Malformed, "%s", status.Convert(err).Message())
		}
		return err
	}
	if err := admitted.renew(&admitted.received); err != nil {
		return err
	}
	if PeerFrom(ctx).Role == identity.RolePublic {
		return s.decodeAnonymous(ctx, raw.data, message)
	}
	return s.decodeRegistered(raw.data, message)
}

func (s *Server) decodeRegistered(data mem.BufferSlice, message proto.Message) error {
	buffer := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	wire := buffer.ReadOnlyData()
	if isCompressed(wire) {
		var err error
		if wire, err = expand(wire, s.config.MaxMessageBytes, func(int) error { return nil }); err != nil {
			return err
		}
	}

	counter := elementCounter{maxTextBytes: len(wire)}
	if err := counter.count(wire, message.ProtoReflect().Descriptor()); err != nil {
		return err
	}
	return unmarshal(proto.UnmarshalOptions{}, wire, message)
}

func (s *Server) decodeAnonymous(ctx context.Context, data mem.BufferSlice, message proto.Message) error {
	if err := s.pace(ctx, data.Len()); err != nil {
		return err
	}
	if data.Len() > maxAnonymousBytes {
		return reason.New(reason.TooLarge, "the request has %d bytes, and the limit for a caller without a "+
			"registered key is %d; split it", data.Len(), maxAnonymousBytes)
	}
	buffer := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	wire := buffer.ReadOnlyData()
	if isCompressed(wire) {
		var err error
		if wire, err = s.expandAnonymous(ctx, wire); err != nil {
			return err
		}
	}

	counter := elementCounter{maxTextBytes: maxAnonymousTextBytes}
	if err := counter.count(wire, message.ProtoReflect().Descriptor()); err != nil {
		return err
	}
	if err := s.pace(ctx, counter.elements*elementWeight); err != nil {
		return err
	}
	// Keeping unknown fields would cost five times their size, and no anonymous request is forwarded.
	return unmarshal(proto.UnmarshalOptions{DiscardUnknown: true}, wire, message)
}

// expandAnonymous paces both the compressed bytes and the expanded ones, because either can be costly alone.
func (s *Server) expandAnonymous(ctx context.Context, compressed []byte) ([]byte, error) {
	if err := s.pace(ctx, len(compressed)*compressedByteWeight); err != nil {
		return nil, err
	}
	limit := min(maxAnonymousBytes, s.config.MaxMessageBytes)
	return expand(compressed, limit, func(size int) error { return s.pace(ctx, size) })
}

func unmarshal(options proto.UnmarshalOptions, wire []byte, message proto.Message) error {
	if err := options.Unmarshal(wire, message); err != nil {
		return malformed(message.ProtoReflect().Descriptor(), err)
	}
	return nil
}

// pace delays a heavy anonymous message until its turn. It refuses the message if that is after the call's deadline.
func (s *Server) pace(ctx context.Context, weight int) error {
	if weight <= maxLightWeight {
		return nil
	}
	if err := s.heavy.WaitN(ctx, min(weight, heavyWeightBurst)); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return Overloaded("large requests of callers without a registered key", time.Second)
	}
	return nil
}

// rawMessage is a message that has been read but not decoded. Its owner must free data.
type rawMessage struct{ data mem.BufferSlice }

// rawCodec encodes answers as usual, and leaves the decoding of requests to receive. A handler that bypassed receive
// would therefore get no request.
type rawCodec struct{ encoding.CodecV2 }

func (rawCodec) Unmarshal(data mem.BufferSlice, into any) error {
	raw, ok := into.(*rawMessage)
	if !ok {
		return fmt.Errorf("a request of type %T has bypassed the server's checks", into)
	}
	raw.data.Free() // gRPC reads once more, to detect a second message in a call that takes one
	data.Ref()
	raw.data = data
	return nil
}
