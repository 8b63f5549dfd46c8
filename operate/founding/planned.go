package founding

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
)

// NodeRoles are the roles of the nodes that an organisation can run, in display order.
var NodeRoles = []recordv1.Role{
	recordv1.Role_ROLE_REPLICA, recordv1.Role_ROLE_ENDORSER, recordv1.Role_ROLE_GATEWAY, recordv1.Role_ROLE_APPROVAL,
}

// services maps each role to the name of its service.
var services = map[recordv1.Role]string{
	recordv1.Role_ROLE_REPLICA: "ledger", recordv1.Role_ROLE_ENDORSER: "compute",
	recordv1.Role_ROLE_GATEWAY: "ingest", recordv1.Role_ROLE_APPROVAL: "approval",
}

// Program returns the name of the program that runs nodes of a role.
func Program(role recordv1.Role) string { return "lacre-" + services[role] }

// String returns the name of the role.
func (r RoleName) String() string {
	text, err := r.MarshalText()
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// ParseNode parses [ID=]HOST[:PORT], or [ID=]HOST[:PORT[,RAFTPORT]] for a replica. Omitted ports default to
// those in the example configurations. An omitted id is left empty.
func ParseNode(role recordv1.Role, text string) (PlannedNode, error) {
	n := PlannedNode{Role: role}
	if id, rest, ok := strings.Cut(text, "="); ok {
		n.ID, text = id, rest
	}
	text, raftPort, hasRaft := strings.Cut(text, ",")
	replica := role == recordv1.Role_ROLE_REPLICA
	if hasRaft && !replica {
		return n, errors.New("only a replica has a second port")
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil { // no port, or a malformed address that checkAddress reports later
		host, port = strings.Trim(text, "[]"), strconv.Itoa(serviceconfig.DefaultPort(services[role], "server.listen"))
	}
	if strings.ContainsAny(host, "/@ ") || strings.Contains(host, ":") && net.ParseIP(host) == nil {
		return n, fmt.Errorf("%q is not a host", host)
	}
	n.Address = net.JoinHostPort(host, port)
	if !replica {
		return n, nil
	}
	if !hasRaft {
		raftPort = strconv.Itoa(serviceconfig.DefaultPort("ledger", "raft_listen"))
	}
	n.RaftAddress = net.JoinHostPort(host, raftPort)
	return n, nil
}

// NameNodes assigns an id to each node that has none: ROLE-ORGANISATION for the first node of a role, and
// ROLE-ORGANISATION-NUMBER for later ones.
func (p *Plan) NameNodes() {
	seen := map[recordv1.Role]int{}
	for i := range p.Nodes {
		n := &p.Nodes[i]
		seen[n.Role]++
		if n.ID != "" {
			continue
		}
		n.ID = RoleName(n.Role).String() + "-" + p.Organisation
		if seen[n.Role] > 1 {
			n.ID = fmt.Sprintf("%s-%d", n.ID, seen[n.Role])
		}
	}
}
