package lastbackup

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// Advice tells an operator to back up after a new configuration, and why (docs/adr/0039).
const Advice = "back up now on every machine with a replica, because meters stop if a restore drops a configuration " +
	"that they know: systemctl start lacre-backup, or see docs/operate/change.md#back-up-a-machine"

// AdviceAfterRecovery is like Advice, for a recovery that is applied but may not be certified yet.
const AdviceAfterRecovery = `once "lacre status" shows that the replicas sign, ` + Advice

// ConfigurationPath returns the file with the configuration's digest, for the replica with the given TLS key file. The
// digest has a separate file, because released nodes accept nothing but a time in the file at [Path].
func ConfigurationPath(tlsKey string) string {
	return filepath.Join(filepath.Dir(tlsKey), "last-backup-configuration")
}

// RecordConfiguration stores the digest of the newest certified configuration in a replica's successful backup.
func RecordConfiguration(tlsKey, configuration string) error {
	return durable.WriteFile(ConfigurationPath(tlsKey), []byte(configuration+"\n"), 0o644)
}

// Coverage describes how a replica's last successful backup relates to the configuration in force.
type Coverage int

// The values of Coverage.
const (
	NoBackup   Coverage = iota
	Unrecorded          // the backup's configuration is unknown, as after a backup by release 0.6.0
	Outdated            // the backup has another configuration
	Current
)

// CoverageOf compares the last successful backup of a replica with the configuration in force.
func CoverageOf(tlsKey string, inForce digest.Digest) Coverage {
	text, _ := os.ReadFile(ConfigurationPath(tlsKey)) // an unreadable file records nothing
	saved, err := digest.Parse(strings.TrimSpace(string(text)))
	if err == nil && saved == inForce {
		return Current
	}
	if err == nil {
		return Outdated
	}
	if _, found := Read(tlsKey); found {
		return Unrecorded
	}
	return NoBackup
}
