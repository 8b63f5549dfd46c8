package founding

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/sandbox"
	"github.com/lacre-metrology/lacre/services/approval"
	"github.com/lacre-metrology/lacre/services/compute"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// config returns a node's configuration: a *replica.Config or the equivalent for another service. Paths are relative
// to the configuration file, so that the directory can be copied or moved and the node started from anywhere. If
// pinned is true, the configuration includes the keys of the peers. A node that joins later needs them, because its
// ledger initially has only the nodes of the genesis file.
func (b *Book) config(n Node, operator admin.Config, pinned bool) (any, error) {
	at := besideConfig
	server := rpcserver.Config{Listen: listenAt(n.Address)}
	follow := b.followerConfig()
	replicas := b.ByRole(recordv1.Role_ROLE_REPLICA)
	switch n.Role {
	case recordv1.Role_ROLE_REPLICA:
		c := &replica.Config{
			NodeID: n.ID, DataDir: at("data"), Genesis: at("../../" + GenesisFile),
			TLSKey: at(tlsFiles.Key), TLSCertificate: at(tlsFiles.Certificate), SigningKey: at("signing.pem"),
			CosignerKey: at("cosigner.pem"), LogKey: at("log.pem"),
			Server: server, RaftListen: listenAt(n.RaftAddress), Loopback: true, Admin: operator,
		}
		for _, p := range replicas {
			c.Loopback = c.Loopback && onLoopback(p.Address) && onLoopback(p.RaftAddress)
			if p.ID == n.ID {
				c.Tiles.Listen = p.TilesAddress
				continue
			}
			peer := replica.Peer{NodeID: p.ID, Address: p.Address, RaftAddress: p.RaftAddress}
			if pinned {
				peer.SPKI = p.SPKI
			}
			c.Peers = append(c.Peers, peer)
		}
		return c, nil
	case recordv1.Role_ROLE_ENDORSER:
		c := &compute.Config{
			NodeID: n.ID, TLSKey: at(tlsFiles.Key), TLSCertificate: at(tlsFiles.Certificate), SigningKey: at("signing.pem"),
			Modules: at("modules"), Server: server, Ledger: follow, Admin: operator,
		}
		if all := b.ByRole(recordv1.Role_ROLE_ENDORSER); !slices.ContainsFunc(all,
			func(e Node) bool { return !onLoopback(e.Address) }) {
			c.RepeatShare = sandbox.CrossCheckShare / float64(len(all)) // they share one machine
		}
		return c, nil
	case recordv1.Role_ROLE_GATEWAY:
		c := &ingest.Config{
			NodeID: n.ID, TLSKey: at(tlsFiles.Key), TLSCertificate: at(tlsFiles.Certificate), SigningKey: at("signing.pem"),
			Server: server, Ledger: follow, Evidence: ingest.EvidenceConfig{Store: at("evidence")}, Admin: operator,
		}
		for _, e := range b.ByRole(recordv1.Role_ROLE_ENDORSER) {
			c.Endorsers = append(c.Endorsers, ingest.Endorser{NodeID: e.ID, Address: e.Address, SPKI: e.SPKI})
		}
		c.Gateways = b.gateways(n, nil, nil)
		return c, nil
	case recordv1.Role_ROLE_APPROVAL:
		return &approval.Config{NodeID: n.ID, TLSKey: at(tlsFiles.Key), TLSCertificate: at(tlsFiles.Certificate),
			Server: server,
			Ledger: follow, Admin: operator}, nil
	}
	return nil, fmt.Errorf("node %s: role %v has no service", n.ID, n.Role)
}

// besideConfig returns the path of a file relative to the configuration that names it.
func besideConfig(name string) string { return config.Here + "/" + name }

// followerConfig returns the settings for following all replicas.
func (b *Book) followerConfig() follower.Config {
	c := follower.Config{NetworkID: b.NetworkID, State: besideConfig("ledger.state")}
	for _, r := range b.ByRole(recordv1.Role_ROLE_REPLICA) {
		c.Replicas = append(c.Replicas, follower.Endpoint{Address: r.Address, SPKI: r.SPKI})
	}
	return c
}

// Admin maps node ids to the host:port of their admin ports; "" disables the port. A node that is not listed listens
// on loopback, at its gRPC port plus adminOffset. Admin ports are a local choice of the operator and do not appear in
// member files.
type Admin map[string]string

// check verifies that every listed node belongs to the member.
func (a Admin) check(m *Member) error {
	var own, strange []string
	for _, n := range m.Nodes {
		own = append(own, n.ID)
	}
	for id := range a {
		if !slices.Contains(own, id) {
			strange = append(strange, fmt.Sprintf("%.80q", id))
		}
	}
	if len(strange) == 0 {
		return nil
	}
	slices.Sort(strange)
	return fmt.Errorf("admin ports were given for %s, but %s runs only %s",
		strings.Join(strange, ", "), m.Organisation, strings.Join(own,
			", "))
}

// adminOffset is the distance of a node's admin port from its gRPC port.
const adminOffset = 2

func (a Admin) of(n Node) (admin.Config, error) {
	if listen, ok := a[n.ID]; ok {
		return admin.Config{Listen: listen}, nil
	}
	_, port, err := net.SplitHostPort(n.Address)
	if err != nil {
		return admin.Config{}, err
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number+adminOffset > 65535 {
		return admin.Config{}, fmt.Errorf("node %s: no free admin port above %s; specify a port", n.ID, n.Address)
	}
	return admin.Config{Listen: fmt.Sprintf("127.0.0.1:%d", number+adminOffset)}, nil
}

// listenAt returns the listen address for a node with the given public address. A loopback address is used
// as is. Otherwise the node listens on that port on all interfaces, because the public name may belong to a
// router.
func listenAt(address string) string {
	if onLoopback(address) {
		return address
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return ":" + port
}

func onLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && (host == "localhost" || ip != nil && ip.IsLoopback())
}
