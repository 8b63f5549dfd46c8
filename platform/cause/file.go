package cause

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// made maps file names to instructions for recreating the files. The names are those in the directories that `lacre
// init`, `lacre node new` and `lacre meter keygen` write.
var made = map[string]string{
	"tls.crt": "\"lacre certificate issue DIR NODE\" issues another certificate for the node's TLS key; without " +
		"tls_certificate in its configuration a node needs none",
	"tls-p256.crt": "\"lacre certificate issue DIR NODE\" issues another certificate for the node's P-256 key",
	"tls-p256.pem": "\"lacre certificate issue DIR NODE --p256\" makes another key with its certificate",
	"tls.pem": "restore it from a backup, or generate a new key: for a node see \"lacre node renew-tls --help\", " +
		"for a meter with \"lacre meter keygen\" in another --dir and \"lacre meter rollover\"",
	"signing.pem": "restore it from a backup, or replace the node: docs/operate/change.md#replace-a-lost-machine",
	"key.pem": "restore it from a backup, or make another key: \"lacre meter keygen\" in a new --dir; the notified " +
		"body registers it",
	"trust":   "copy it from another node or operator of the network, and compare its digest with \"lacre trust show\"",
	"genesis": "copy it from another node of the network: it is the same everywhere",
}

// ofFile explains files that are missing or that this user may not use.
func ofFile(err error) (Cause, bool) {
	var at *fs.PathError
	if !errors.As(err, &at) {
		return Cause{}, false
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return denied(at.Path)
	case errors.Is(err, fs.ErrNotExist):
		remedy, known := made[filepath.Base(at.Path)]
		return Cause{Remedy: remedy, Lasting: true}, known
	}
	return Cause{}, false
}

// denied explains a permission error by naming the owner of the outermost directory in the path that this user may
// not enter, or else of the file itself.
func denied(path string) (Cause, bool) {
	path, err := filepath.Abs(path)
	if err != nil {
		return Cause{}, false
	}
	file := path
	info, err := os.Stat(path)
	for err != nil && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		info, err = os.Stat(path)
	}
	if err != nil {
		return Cause{}, false
	}
	uid, _ := portable.Owner(info)
	if uid == -1 {
		return Cause{}, false
	}
	owner, self := name(uid), name(os.Geteuid())
	c := Cause{Lasting: true, What: fmt.Sprintf("%s belongs to user %s (mode %04o), and this program runs as %s", path,
		owner, info.Mode().Perm(), self)}
	if uid == os.Geteuid() {
		c.Remedy = fmt.Sprintf("give yourself access: chmod u+rwX %s", shell.Path(path))
		return c, true
	}
	c.Remedy = fmt.Sprintf("run it as %s: sudo -u %s %s ...", owner, owner, filepath.Base(os.Args[0]))
	if path == file { // a directory may hold other, private files
		c.Remedy += fmt.Sprintf(", or change the file's owner: chown %s %s", self, shell.Path(path))
	}
	return c, true
}

// name returns a user's name, or the numeric id if the user has no name.
func name(uid int) string {
	id := strconv.Itoa(uid)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
