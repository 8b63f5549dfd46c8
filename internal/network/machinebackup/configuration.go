package machinebackup

import (
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// Due returns the replicas of inForce in an organisation's directory whose last successful backup is not known to have
// that configuration. It skips a node whose configuration file is unreadable, which no backup could save either.
func Due(dir string, inForce *state.Config) []string {
	var due []string
	for _, file := range configFiles(dir) {
		service, err := readService(dir, file)
		if err != nil || inForce.Replica(service.nodeID()) == nil {
			continue
		}
		if lastbackup.CoverageOf(service.get("tls_key"), inForce.Digest) != lastbackup.Current {
			due = append(due, service.nodeID())
		}
	}
	return due
}

// certifiedConfiguration returns the digest of the newest configuration that is certified in a copy of a ledger.
func certifiedConfiguration(dir string, copied *backup.Manifest) (digest.Digest, error) {
	archive, err := datadir.OpenArchiveWith(dir, datadir.ArchiveOptions{SkipCold: true})
	if err != nil {
		return digest.Zero, err
	}
	defer archive.Close() //nolint:errcheck // only read from.
	config, err := archive.Config()
	if err != nil {
		return digest.Zero, err
	}
	if config.Height <= copied.CertifiedHeight {
		return config.Digest, nil
	}
	return digest.FromBytes(config.Message.GetHeader().GetPredecessor())
}

// recordConfiguration records the configuration of a replica's backup, unless the replica has such a record. A
// restored machine can then report that a recovery has outdated its backup.
func (r *restorer) recordConfiguration(replica *service) error {
	data := r.from.Entries[nameOf(r.dir, replica.get("data_dir"))]
	path := lastbackup.ConfigurationPath(replica.get("tls_key"))
	if data.Configuration == "" || filepath.Dir(path) != replica.home() || exists(path) {
		return nil
	}
	return r.writeFile(path, strings.NewReader(data.Configuration+"\n"), entry{Owner: data.Owner, Mode: 0o644})
}
