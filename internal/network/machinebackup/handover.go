package machinebackup

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/lacre-metrology/lacre/services/ledger/backup"
)

// A handover lists the directories that a restore fills for a replica, and then gives to its user. Every other restored
// file gets the owner that it had.
type handover struct {
	user owner
	dirs []string
}

// checkHandover returns the handover for the ledger with the given name in the backup. The replica's configuration
// chooses the directories, so checkHandover refuses one that the user neither owned at the backup nor owns now.
func (r *restorer) checkHandover(replica *service, name string) (handover, error) {
	ledger := r.from.Entries[name]
	h := handover{user: ledger.Owner}
	savedNames := map[string]string{"data_dir": name, "cold.store": ledger.Cold}
	// systemd gives a service its directory. If the data had another owner, data_dir named a foreign directory.
	if home := r.from.Entries[nameOf(r.dir, replica.home())].Owner; home.UID != 0 && !home.isUser(ledger.Owner) {
		h.user = home
		savedNames = nil
	}
	settings := []string{"data_dir"}
	if filepath.IsAbs(replica.get("cold.store")) && backup.ColdCopy(r.from.path(name)) != "" {
		settings = append(settings, "cold.store")
	}

	for _, setting := range settings {
		if err := r.layout.checkContents(replica, setting); err != nil {
			return h, err
		}
		dir := replica.get(setting)
		saved := savedNames[setting]
		owned := saved != "" && planned(pathOf(r.dir, saved)) == planned(dir)
		if !owned && !r.controls(h.user, dir) {
			return h, fmt.Errorf("as far as the backup shows, user %s did not own %s; check %s in %s, create that "+
				"directory for this user, and run the command again",
				cmp.Or(h.user.User, strconv.Itoa(h.user.UID)), dir, setting, replica.file)
		}
		h.dirs = append(h.dirs, dir)
	}
	return h, nil
}

// controls reports whether a saved user is root, or owns dir or the directory in which dir would be created.
func (r *restorer) controls(saved owner, dir string) bool {
	user, err := r.owners.local(saved)
	if err != nil {
		return false
	}
	for !exists(dir) {
		dir = filepath.Dir(dir)
	}
	info, err := os.Stat(dir)
	return user.UID == 0 || err == nil && r.owners.of(info).UID == user.UID
}
