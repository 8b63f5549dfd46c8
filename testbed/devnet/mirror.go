package devnet

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/mirror"
)

// MirrorConfig returns the absolute path of a configuration that makes lacre-mirror copy the network's data to an
// SQLite file. It creates the configuration if necessary, and does not overwrite one that was edited.
func (n *Network) MirrorConfig() (string, error) {
	path, err := filepath.Abs(filepath.Join(n.Dir, "mirror", "config.yaml"))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return path, err
	}
	c := mirror.Config{Database: mirror.Database{SQLite: config.Here + "/lacre.db"},
		Trust: config.Here + "/../" + founding.TrustFile, Ledger: follower.Config{NetworkID: n.NetworkID}}
	for _, replica := range n.ByRole(recordv1.Role_ROLE_REPLICA) {
		c.Ledger.Replicas = append(c.Ledger.Replicas, follower.Endpoint{Address: replica.Address, SPKI: replica.SPKI})
	}
	text, err := config.Example(&c)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	return path, durable.WriteFile(path, text, 0o644)
}
