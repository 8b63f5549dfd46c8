package rpcserver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// Allow is a server's allow-list. It maps each full method name ("/lacre.ledger.v1.LedgerService/Submit") to the
// roles that may call it. An unlisted method cannot be called, and makes the server fail at startup.
// identity.RolePublic admits every caller, with or without a certificate.
type Allow map[string][]identity.Role

// AllowService lists every method of a service for the same roles.
func (a Allow) AllowService(desc *grpc.ServiceDesc, roles ...identity.Role) {
	for _, method := range methodsOf(desc) {
		a[method] = roles
	}
}

func methodsOf(desc *grpc.ServiceDesc) []string {
	var methods []string
	for _, m := range desc.Methods {
		methods = append(methods, "/"+desc.ServiceName+"/"+m.MethodName)
	}
	for _, s := range desc.Streams {
		methods = append(methods, "/"+desc.ServiceName+"/"+s.StreamName)
	}
	return methods
}

// check compares the list with the registered services. It reports methods that no role may call, and rules for
// methods that do not exist.
func (a Allow) check(services map[string]grpc.ServiceInfo) error {
	var failures []error
	registered := make(map[string]bool)
	for service, info := range services {
		for _, m := range info.Methods {
			method := "/" + service + "/" + m.Name
			registered[method] = true
			if len(a[method]) == 0 {
				failures = append(failures, fmt.Errorf("method %s is served, but no role may call it", method))
			}
		}
	}
	for method := range a {
		if !registered[method] {
			failures = append(failures, fmt.Errorf("the allow-list names %s, which is not served", method))
		}
	}
	slices.SortFunc(failures, func(x, y error) int { return strings.Compare(x.Error(), y.Error()) })
	return errors.Join(failures...)
}

// isPublic reports whether every caller may call the method.
func (a Allow) isPublic(method string) bool { return slices.Contains(a[method], identity.RolePublic) }

// proxyHint is part of the refusal of an unknown caller, so that clients of every release show it.
const proxyHint = " (a proxy that terminates TLS would hide the caller's own key)"

// authorise decides whether a call is allowed, using the registry's current state. A refusal shows the allowed roles
// and the caller's role, or names the statement that ended the registration of the caller's key.
func (a Allow) authorise(method string, caller identity.Peer, registry identity.Registry) error {
	roles := a[method]
	if a.isPublic(method) || slices.Contains(roles, caller.Role) {
		return nil
	}
	who := "the caller presented no certificate" + proxyHint
	switch {
	case caller.Role != identity.RolePublic:
		who = fmt.Sprintf("%s of %s is registered as %s", caller.ID, caller.Organisation, caller.Role)
	case caller.SPKI != identity.SPKI{}:
		if teller, ok := registry.(identity.Teller); ok {
			if err := teller.Ended(caller.SPKI); err != nil {
				return err
			}
		}
		who = fmt.Sprintf("the caller's key %s is not registered%s", identity.Short(caller.SPKI), proxyHint)
	}
	return reason.New(reason.PermissionDenied, "%s is open to %v; %s", method, roles, who)
}

// identify returns the peer at the other end of the connection. A caller without a certificate has the public role.
// So does a caller with an unregistered key, because it could just as well have omitted the certificate.
func identify(ctx context.Context, registry identity.Registry) identity.Peer {
	spki, shown := shownKey(ctx)
	return holder(registry, spki, shown)
}

// shownKey returns the key that the peer proved to hold. The key is fixed for the life of a connection.
func shownKey(ctx context.Context) (spki identity.SPKI, shown bool) {
	connection, ok := peer.FromContext(ctx)
	if !ok {
		return spki, false
	}
	tlsInfo, ok := connection.AuthInfo.(credentials.TLSInfo)
	if !ok {
		return spki, false
	}
	return identity.PeerSPKI(tlsInfo.State)
}

func holder(registry identity.Registry, spki identity.SPKI, shown bool) identity.Peer {
	public := identity.Peer{Role: identity.RolePublic}
	if !shown {
		return public
	}
	if registry != nil {
		if known, ok := registry.Role(spki); ok {
			known.SPKI = spki
			return known
		}
	}
	public.SPKI = spki
	return public
}

type peerKey struct{}

// PeerFrom returns the caller of the RPC that ctx belongs to, as the registry knew it when the call began. Outside
// a call it returns an anonymous peer with the public role.
func PeerFrom(ctx context.Context) identity.Peer {
	if caller, ok := ctx.Value(peerKey{}).(identity.Peer); ok {
		return caller
	}
	return identity.Peer{Role: identity.RolePublic}
}

// WithPeer returns a context that carries the caller, for calling handlers without a connection.
func WithPeer(ctx context.Context, caller identity.Peer) context.Context {
	return context.WithValue(ctx, peerKey{}, caller)
}

// clone copies the map, so that later changes by the caller do not affect the server.
func (a Allow) clone() Allow { return maps.Clone(a) }
