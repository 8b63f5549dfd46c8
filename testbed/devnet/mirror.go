package devnet

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/config"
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
		Trust: config.Here + "/../" + founding.TrustFile, Ledger: n.followerConfig("")}
	return path, writeConfig(path, &c)
}
