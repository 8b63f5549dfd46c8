package machinebackup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/system/safepath"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// An owner is a file's user and group. The names take precedence, because the services' users have other numbers on
// another machine. A container's user may have no name.
type owner struct {
	UID   int    `json:"uid"`
	GID   int    `json:"gid"`
	User  string `json:"user,omitempty"`
	Group string `json:"group,omitempty"`
}

// isUser reports whether two saved owners have the same user.
func (o owner) isUser(other owner) bool {
	return o.User == other.User && (o.User != "" || o.UID == other.UID)
}

// owners caches look-ups in the user database.
type owners map[owner]owner

// of returns a file's owner.
func (cache owners) of(info fs.FileInfo) owner {
	uid, gid := portable.Owner(info)
	numbers := owner{UID: uid, GID: gid}
	if named, ok := cache[numbers]; ok {
		return named
	}
	named := numbers
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		named.User = u.Username
	}
	if g, err := user.LookupGroupId(strconv.Itoa(gid)); err == nil {
		named.Group = g.Name
	}
	cache[numbers] = named
	return named
}

// local returns a saved owner with this machine's numbers.
func (cache owners) local(saved owner) (owner, error) {
	if found, ok := cache[saved]; ok {
		return found, nil
	}
	found := saved
	if saved.User != "" {
		u, err := user.Lookup(saved.User)
		if err != nil {
			return found, err
		}
		if found.UID, err = strconv.Atoi(u.Uid); err != nil {
			return found, err
		}
	}
	if saved.Group != "" {
		g, err := user.LookupGroup(saved.Group)
		if err != nil {
			return found, err
		}
		if found.GID, err = strconv.Atoi(g.Gid); err != nil {
			return found, err
		}
	}
	cache[saved] = found
	return found, nil
}

// apply gives a file a saved owner and a mode. Only root can give files away, so other users keep them.
func (cache owners) apply(file *os.File, saved owner, mode fs.FileMode) error {
	if os.Geteuid() == 0 {
		found, err := cache.local(saved)
		if err != nil {
			return remedy.With(fmt.Errorf("the owner of %s is unknown: %w", file.Name(), err),
				"install Lacre's package, or create that user and group")
		}
		if err := file.Chown(found.UID, found.GID); err != nil {
			return err
		}
	}
	return file.Chmod(mode)
}

// applyIn is like apply, for a name within a directory. It also syncs the file.
func (cache owners) applyIn(root *os.Root, name string, saved owner, mode fs.FileMode) error {
	file, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe must not block
	if err != nil {
		return err
	}
	return errors.Join(cache.apply(file, saved, mode), file.Sync(), file.Close())
}

// applyToTree makes a directory and its content private to an owner, and syncs them.
func (cache owners) applyToTree(dir string, saved owner) error {
	root, err := safepath.OpenDir(dir)
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // each file is synced.
	return fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() && !d.Type().IsRegular() {
			return err
		}
		if d.Name() == portable.LostAndFound {
			return fs.SkipDir
		}
		mode := fs.FileMode(0o600)
		if d.IsDir() {
			mode = 0o700
		}
		return cache.applyIn(root, name, saved, mode)
	})
}
