package health

import (
	"path/filepath"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// Installation is the way in which nodes are run, which decides the commands in a remedy. The zero value is systemd.
type Installation struct {
	Compose bool   // deploy/container/compose.yaml runs the nodes
	DevDir  string // the directory of a network that "lacre dev --processes" runs; "" for any other network
}

// DevProcessesDir is the folder in Installation.DevDir that has the log of each node.
const DevProcessesDir = "processes"

// composeServices has the name of each role's service in compose.yaml.
var composeServices = map[recordv1.Role]string{
	recordv1.Role_ROLE_REPLICA:  "replica",
	recordv1.Role_ROLE_ENDORSER: "endorser",
	recordv1.Role_ROLE_GATEWAY:  "gateway",
	recordv1.Role_ROLE_APPROVAL: "approval",
}

// Start returns the command that starts a node on its machine.
func (i Installation) Start(role recordv1.Role, id string) string {
	switch {
	case i.DevDir != "":
		return "lacre dev start --network " + shell.Path(i.DevDir) // it starts every node that is down
	case i.Compose:
		return "docker compose up -d " + composeServices[role]
	}
	return "systemctl start " + founding.Program(role) + "@" + id
}

// Log returns the command that shows a node's log on its machine.
func (i Installation) Log(role recordv1.Role, id string) string {
	switch {
	case i.DevDir != "":
		return "tail " + shell.Path(filepath.Join(i.DevDir, DevProcessesDir, id+".log"))
	case i.Compose:
		return "docker compose logs " + composeServices[role]
	}
	return "journalctl -u " + founding.Program(role) + "@" + id
}
