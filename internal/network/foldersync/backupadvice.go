package foldersync

import (
	"path/filepath"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/network/machinebackup"
	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
)

// adviseBackup asks for a backup if the configuration has changed during this run, which began under before, or if a
// replica of the organisation has no backup of an earlier change.
func (r *changeRun) adviseBackup(before *state.Config) {
	inForce := r.ledger.Config
	if inForce.Digest == inForce.NetworkID { // no restore drops the genesis configuration
		return
	}
	dir, _ := filepath.Abs(r.dir.path) // the directory has been read, so its path is valid
	if inForce.Digest != before.Digest || len(machinebackup.Due(dir, inForce)) > 0 {
		r.user.Say("%s", lastbackup.Advice)
	}
}

// adviseBackupAfterRecovery asks for a backup of a recovery that the organisation's replica has applied.
func (r *Run) adviseBackupAfterRecovery() { r.user.Say("%s", lastbackup.AdviceAfterRecovery) }
