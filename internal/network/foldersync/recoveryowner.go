package foldersync

import (
	"errors"
	"io/fs"
	"os"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// keepReplicaOwner gives the keys and the data that root has created to the owner of the replica's data directory,
// who is the service's user.
func keepReplicaOwner(c replica.Config) error {
	if os.Geteuid() != 0 {
		return nil
	}
	data, err := os.OpenRoot(c.DataDir) // a link that the service's user has made must not lead outside
	if err != nil {
		return err
	}
	defer data.Close() //nolint:errcheck // a directory has nothing to flush.
	info, err := data.Stat(".")
	if err != nil {
		return err
	}
	uid, gid := portable.Owner(info)
	if uid == 0 {
		return nil
	}
	for _, key := range []string{c.CosignerKey, c.LogKey} {
		if err := os.Lchown(key, uid, gid); err != nil {
			return err
		}
	}
	return fs.WalkDir(data.FS(), ".", func(name string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = data.Lchown(name, uid, gid)
		}
		if errors.Is(err, fs.ErrNotExist) { // a running replica removes files
			return nil
		}
		return err
	})
}
