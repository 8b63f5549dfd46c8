package operator

import (
	"fmt"
	"path/filepath"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/platform/trustfile"
)

const expectedNetworkUsage = "the expected id of the network (default: the one in your organisation's directory)"

// expectedNetwork returns the value of --network-id, or else the id that the organisation verified when it set up the
// directory that contains the replica's configuration.
func expectedNetwork(given, configPath, nodeID string) (digest.Digest, error) {
	if given != "" {
		return digest.ParseTyped(given)
	}
	id, err := ownNetwork(configPath, nodeID)
	if err != nil {
		return id, base.Usage("--network-id is needed, from a source that you trust: %w", err)
	}
	return id, nil
}

// ownNetwork ignores the files beside the configuration's genesis, which may have arrived with that genesis.
func ownNetwork(configPath, nodeID string) (id digest.Digest, err error) {
	path, err := filepath.Abs(configPath)
	if err != nil {
		return id, err
	}
	nodeDir := filepath.Dir(path)
	dir := filepath.Dir(filepath.Dir(nodeDir))
	if nodeDir != founding.NodeDir(dir, nodeID) {
		return id, fmt.Errorf("%s is not in a directory that \"lacre init\" set up", configPath)
	}
	network, err := netdir.Load(dir)
	if err != nil {
		return id, err
	}
	id, err = digest.ParseTyped(network.NetworkID)
	if err != nil {
		return id, fmt.Errorf("network_id in %s: %w", founding.BookFile, err)
	}
	bundle, err := trustfile.Read(network.TrustPath())
	if err != nil {
		return id, err
	}
	if origin, err := tlog.Origin(network.Name, id); err != nil || origin != bundle.Origin() {
		return id, fmt.Errorf("%s names network %s with id %s, and %s is for %s", founding.BookFile, network.Name,
			id.Short(), network.TrustPath(), bundle.Origin())
	}
	return id, nil
}
