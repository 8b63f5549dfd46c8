package sources

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"path"
	"path/filepath"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// withholding returns a site whose replica forwards every call to that of s, but omits the reveals of canary tests.
func (n *network) withholding(s site) site {
	upstream, err := n.Dial(s.replica.ID, nil)
	n.must(err)
	n.background("upstream of "+s.replica.ID, func(ctx context.Context) error {
		<-ctx.Done()
		return upstream.Close()
	})
	s.replica = n.standIn(s.replica, func(_ any, caller grpc.ServerStream) error { return forward(caller, upstream) })
	return s
}

// standIn starts a server that has the TLS key of a node, and passes every call to handle. It returns the node with
// that server's address.
func (n *network) standIn(node founding.Node, handle grpc.StreamHandler) founding.Node {
	dir := n.NodeDir(node.ID)
	certificate, err := tls.LoadX509KeyPair(filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.pem"))
	n.must(err)
	listener, err := sockets.Listen(net.ListenConfig{}, n.newAddress())
	n.must(err)

	server := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(&certificate)),
		grpc.UnknownServiceHandler(handle))
	node.Address = listener.Addr().String()
	n.background(node.Address, func(ctx context.Context) error {
		context.AfterFunc(ctx, server.Stop)
		return server.Serve(listener)
	})
	return node
}

// forward forwards one call, and removes the reveals from its responses.
func forward(caller grpc.ServerStream, upstream *grpc.ClientConn) error {
	method, _ := grpc.MethodFromServerStream(caller)
	responseType, err := protoregistry.GlobalTypes.FindMessageByName(
		protoreflect.FullName("lacre.ledger.v1." + path.Base(method) + "Response"))
	if err != nil {
		return err
	}
	call, err := upstream.NewStream(caller.Context(), &grpc.StreamDesc{ServerStreams: true}, method)
	if err != nil {
		return err
	}
	request := new(emptypb.Empty) // keeps the fields as unknown ones
	if err := caller.RecvMsg(request); err != nil {
		return err
	}
	if err := call.SendMsg(request); err != nil {
		return err
	}

	for {
		response := responseType.New().Interface()
		if err := call.RecvMsg(response); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := removeReveals(response); err != nil {
			return err
		}
		if err := caller.SendMsg(response); err != nil {
			return err
		}
	}
}

func removeReveals(response proto.Message) error {
	switch r := response.(type) {
	case *ledgerv1.GetMeterResponse:
		r.CanaryCounters = nil
	case *ledgerv1.ListStatementsResponse:
		r.Statements = slices.DeleteFunc(r.Statements,
			func(s *ledgerv1.ListedStatement) bool { return isReveal(s.GetRecord()) })
	case *ledgerv1.GetBundleResponse:
		bundle, err := receipt.ParseBundle(r.GetBundle())
		if err != nil || bundle.GetStanding() == nil {
			return err
		}
		bundle.Standing.Others = slices.DeleteFunc(bundle.Standing.Others, isReveal)
		r.Bundle, err = receipt.BuildBundle(bundle)
		return err
	}
	return nil
}

func isReveal(proven *recordv1.ProvenRecord) bool {
	r, err := record.Parse(proven.GetRecord())
	return err == nil && r.GetStatement().GetPayloadType() == record.TypeCanaryReveal
}
