package doctor

import (
	"cmp"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
)

// maxBackupAge is the limit of the alert LacreBackupIsOld.
const maxBackupAge = 36 * time.Hour

const backupGuide = "docs/operate/change.md#back-up-a-machine"

// localBackup checks that a node's last backup did not fail, and that its last successful one is recent. It adds
// nothing for a node that was never backed up, such as a node of a development network.
func (x *examination) localBackup(n *node) {
	key := n.tlsKeyPath()
	if key == "" {
		return
	}
	failure, err := lastbackup.ReadFailure(filepath.Dir(n.Path))
	began, succeeded := lastbackup.Read(key)
	lastSuccess := "no backup has succeeded on this machine"
	if succeeded {
		lastSuccess = "the last successful backup began at " + began.Format(time.RFC3339)
	}

	switch {
	case err != nil:
		x.add(n.ID, "backup", Warn, "repeat the backup, which replaces this file: "+backupGuide,
			"the outcome of the last backup is unknown: %v", err)
	case failure != nil && failure.Unfinished:
		remedy := "unless it is still running, read journalctl -u lacre-backup and repeat it: " + backupGuide
		x.add(n.ID, "backup", Warn, remedy, "the backup that began at %s has not finished; %s",
			failure.At.Format(time.RFC3339), lastSuccess)
	case failure != nil:
		remedy := cmp.Or(failure.Remedy, "remove the cause") + "; then repeat the backup: " + backupGuide
		x.add(n.ID, "backup", Fail, remedy, "the backup at %s failed: %s; %s", failure.At.Format(time.RFC3339),
			failure.Cause, lastSuccess)
	case !succeeded:
	case x.Now().Sub(began) > maxBackupAge:
		x.add(n.ID, "backup", Warn, "check that lacre-backup.timer is enabled and that the backup's disk is mounted, "+
			"and read journalctl -u lacre-backup: "+backupGuide,
			"no backup has succeeded for %.0f hours; %s", x.Now().Sub(began).Hours(), lastSuccess)
	default:
		x.add(n.ID, "backup", OK, "", "%s", lastSuccess)
	}
}

// backupConfiguration adds a notice if a replica's last successful backup may lack the configuration in force.
func (x *examination) backupConfiguration(n *node, inForce *state.Config) {
	key := n.tlsKeyPath()
	if key == "" || inForce.Replica(n.ID) == nil {
		return
	}
	switch lastbackup.CoverageOf(key, inForce.Digest) {
	case lastbackup.Outdated:
		x.add(n.ID, "backup", Notice, lastbackup.Advice, "the configuration in its last backup is not the one in force")
	case lastbackup.Unrecorded:
		x.add(n.ID, "backup", Notice, lastbackup.Advice, "its last backup does not record its configuration")
	case lastbackup.NoBackup, lastbackup.Current:
	}
}
