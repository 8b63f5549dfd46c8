package operator

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// nodeFlags holds the nodes given on the command line, by role: --replica, --endorser, --gateway and
// --approval-service.
type nodeFlags map[recordv1.Role]*[]string

func (n nodeFlags) flags(f *pflag.FlagSet, id, more string) {
	for _, role := range founding.NodeRoles {
		name := nodeFlag(role)
		what := "a " + founding.RoleName(role).String()
		ports := "[:PORT]"
		switch role {
		case recordv1.Role_ROLE_REPLICA:
			ports = "[:PORT[,RAFTPORT]]"
		case recordv1.Role_ROLE_ENDORSER:
			what = "an endorser"
		case recordv1.Role_ROLE_APPROVAL:
			what = "an approval service"
		}
		n[role] = new([]string)
		f.StringArrayVar(n[role], name, nil, "`address` of "+what+more+": "+id+"HOST"+ports)
	}
}

// nodeFlag returns the flag name for a role. It avoids --approval, which elsewhere means the file of an approval.
func nodeFlag(role recordv1.Role) string {
	if role == recordv1.Role_ROLE_APPROVAL {
		return "approval-service"
	}
	return founding.RoleName(role).String()
}

// parse parses the nodes and reports every error.
func (n nodeFlags) parse() (nodes []founding.PlannedNode, err error) {
	for _, role := range founding.NodeRoles {
		for _, text := range *n[role] {
			node, failed := founding.ParseNode(role, text)
			if failed != nil {
				err = errors.Join(err, fmt.Errorf("--%s is %q: %w", nodeFlag(role), text, failed))
			}
			nodes = append(nodes, node)
		}
	}
	return nodes, err
}

// parseAdminPorts parses the values of --admin.
func parseAdminPorts(values []string) (founding.Admin, error) {
	ports := make(founding.Admin)
	for _, text := range values {
		id, listen, ok := strings.Cut(text, "=")
		if !ok {
			return nil, base.Usage("--admin is %q, want ID=HOST:PORT", text)
		}
		ports[id] = listen
	}
	return ports, nil
}
