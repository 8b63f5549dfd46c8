package durable

import (
	"io/fs"
	"os"

	"github.com/lacre-metrology/lacre/internal/system/portable"
)

// keepOwner gives the file at path the owner and group that it had before, if they differ. Only root can make that
// change.
func keepOwner(path string, before fs.FileInfo) error {
	own, err := os.Stat(path)
	if err != nil {
		return err
	}
	uid, gid := portable.Owner(before)
	if ownUID, ownGID := portable.Owner(own); ownUID == uid && ownGID == gid {
		return nil
	}
	return os.Lchown(path, uid, gid)
}
