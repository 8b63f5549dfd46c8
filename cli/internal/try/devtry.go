package try

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// toTry returns commands that can be pasted unchanged into a POSIX shell in any directory. docs/tutorials/pasted.sh
// tests them.
func toTry(n *devnet.Network, meters []devMeter) string {
	has := func(id string) bool { return slices.ContainsFunc(meters, func(m devMeter) bool { return m.ID == id }) }
	here, err := os.Getwd()
	if err != nil {
		here = n.Dir
	}
	quotedPath := func(file string) string { return shell.Path(below(here, file)) }
	at := " --network " + quotedPath(n.Dir)
	if below(here, n.Dir) == filepath.Clean(base.DefaultNetworkDir) && !hasDefaults() {
		at = ""
	}
	lines := shellSetup(here)
	if !has(devnet.OwnMeter) {
		lines = append(lines,
			"lacre module test --out report.json",
			"lacre approval draft --test-report report.json --out approval.json"+at,
			`lacre statement sign approval.json --digest "$(lacre statement show approval.json --digest)" --key `+
				quotedPath(n.KeyPath(devnet.NotifiedBody))+" --key "+quotedPath(n.KeyPath(devnet.Manufacturer))+
				" --out approval.dsse"+at,
			"lacre statement submit approval.dsse"+at,
			"lacre module install speed"+at,
			"lacre meter keygen "+devnet.OwnMeter+at,
			"lacre meter register "+devnet.OwnMeter+" --parameter channel_delay=0 --key "+
				quotedPath(n.KeyPath(devnet.NotifiedBody))+at)
	}
	lines = append(lines, "lacre meter simulate "+devnet.OwnMeter+" --passes 5"+at)
	measured := devnet.OwnMeter
	if has(devnet.RoadMeter) {
		measured = devnet.RoadMeter
	}
	lines = append(lines,
		"lacre meter measurements "+measured+at,
		"lacre receipt get "+measured+" 1 --out receipt.tlog"+at,
		"lacre receipt verify receipt.tlog --trust "+quotedPath(n.TrustPath()),
		"lacre receipt code receipt.tlog", // for the web site
		"lacre status"+at,
		"lacre audit"+at)
	text := "try, in another terminal:\n  " + strings.Join(lines, "\n  ") + "\n"
	if !has(devnet.RoadMeter) {
		return text
	}
	replica := n.ByRole(recordv1.Role_ROLE_REPLICA)[0].Address
	const method = "lacre.ledger.v1.LedgerService/ListMeasuredValues"
	const request = ` -d '{"meter_id":"` + devnet.RoadMeter + `"}' `
	gateway := n.ByRole(recordv1.Role_ROLE_GATEWAY)[0]
	return text + "\nto connect your own meter, follow docs/tutorials/your-own-meter.md with:\n" +
		"  network_id=" + n.NetworkID + "\n  gateway=" + gateway.Address + "\n  spki=" + gateway.SPKI + "\n" +
		"\ncall the API with either of these tools, without proto files:\n" +
		"  buf curl --insecure --protocol grpc" + request + "https://" + replica + "/" + method + "\n" +
		"  grpcurl -insecure" + request + replica + " " + method + "\n"
}

// hasDefaults reports whether the environment names a network or a trust bundle, which only --network overrides.
func hasDefaults() bool {
	return os.Getenv(base.NetworkVariable) != "" || os.Getenv(base.TrustVariable) != ""
}

// shellSetup returns the commands that take another terminal to dir, and let it find this program.
func shellSetup(dir string) []string {
	lines := []string{"cd " + shell.Path(dir)}
	if program := unlisted(); program != "" {
		lines = append(lines, "PATH="+shell.Quoted(filepath.Dir(program))+":$PATH")
	}
	return lines
}

// toMirror returns the command that starts a mirror with the given configuration. The command works in any folder.
func toMirror(configuration string) string {
	program := "lacre-mirror"
	if own := unlisted(); own != "" {
		program = filepath.Join(filepath.Dir(own), program)
	}
	return "keep the measurements in an SQLite file (\"make build\" builds the program; see docs/operate/mirror.md):\n  " +
		shell.Quoted(program) + " -config " + shell.Path(configuration) + "\n"
}

// below returns path relative to folder if it is inside folder, and unchanged otherwise.
func below(folder, path string) string {
	if relative, err := filepath.Rel(folder, path); err == nil && filepath.IsLocal(relative) {
		return relative
	}
	return path
}

// unlisted returns the path of this program, or "" if it is installed as "lacre" in a standard directory. The current
// PATH is not enough, because it may be set only in this terminal.
func unlisted() string {
	own, err := os.Executable()
	if err != nil {
		return ""
	}
	everywhere := []string{"/usr/local/bin", "/usr/bin", "/bin"}
	if found, err := exec.LookPath("lacre"); err == nil && base.SameFile(own, found) &&
		slices.Contains(everywhere, filepath.Dir(found)) {
		return ""
	}
	return own
}
