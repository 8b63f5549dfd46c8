package doctor

import (
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

const (
	warnFreeBytes = 2 << 30 // a busy replica writes several MB per second
	warnExpiry    = 30 * 24 * time.Hour
	// warnSiteExpiry is shorter than the margin at which automatic renewal tools renew a certificate.
	warnSiteExpiry = 14 * 24 * time.Hour
	dataDirRemedy  = "change its owner to the user that runs the service: chown -R lacre-ledger:lacre-ledger DIR"
	genesisRemedy  = "use the genesis file of the network's directory, and compare the network id with one from " +
		"another source"
	networkRemedy = "use the same network id in the configurations of all nodes: `lacre network verify` prints it"
)

// local checks a node's files on this machine. It does not contact other nodes.
func (x *examination) local(n *node) {
	for _, f := range n.keyFiles {
		if f.path == "" {
			continue // configuration validation reports this
		}
		key, err := f.read()
		if x.judge(n.ID, f.use, err, f.remedy(n, err), "%s is a private key that others cannot read", f.path) {
			n.keys[f.use] = key
		}
	}
	x.localCertificate(n)
	if n.genesis != "" {
		id, err := datadir.NetworkOf(n.genesis)
		if x.judge(n.ID, "genesis", err, genesisRemedy, "%s is the genesis of network %s", n.genesis, id) {
			n.networkID = id.String()
		}
	} else {
		n.networkID = n.ledger.NetworkID
	}
	x.sameNetwork(n)
	if n.dataDir != "" {
		x.localData(n)
	}
	x.localEvidence(n)
	x.localSite(n)
	x.localCold(n)
	x.localBackup(n)
}

// sameNetwork compares the network id in a node's files with the address book's. Without a book, the first
// node's id is the reference.
func (x *examination) sameNetwork(n *node) {
	switch {
	case n.networkID == "":
	case x.book.networkID == "":
		x.book.networkID = n.networkID
	case n.networkID != x.book.networkID:
		x.add(n.ID, "network_id", Fail, networkRemedy, "the node's files name network %s, but the other files name %s",
			n.networkID,
			x.book.networkID)
	default:
		x.add(n.ID, "network_id", OK, "", "%s", n.networkID)
	}
}

// remedy returns the remedy for an unusable key. Only the TLS key can be replaced; a node's other keys are
// permanent.
func (f keyFile) remedy(n *node, err error) string {
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return "chmod 600 " + shell.Path(f.path) + ", and change its owner to the user that runs the service"
	case f.use == tlsKey:
		return "restore the file from your backup of the node's keys; without a backup, see " +
			"docs/operate/change.md#give-a-node-a-new-tls-key"
	}
	return "restore the file from your backup of the node's keys; without a backup, replace " + n.ID +
		": docs/operate/change.md#replace-a-lost-machine"
}

// noLedgerRemedy returns the remedy for a replica without a ledger. Usually the ledger was lost: founding
// replicas were set up by "lacre init", which refuses to run twice.
func noLedgerRemedy(n *node) string {
	return fmt.Sprintf("stop it if it runs. If the disk is not mounted, mount it. If the ledger is lost: `lacre ledger "+
		"restore BACKUP --config %s --network-id %s`, or without a backup `lacre ledger join %s --network-id %s`; "+
		"then start the service (docs/operate/incidents.md#a-machine-is-lost)",
		shell.Path(n.Path), n.networkID, shell.Path(n.Path), n.networkID)
}

// localData checks a replica's data directory.
func (x *examination) localData(n *node) {
	store := filepath.Join(n.dataDir, storeDir)
	if _, err := os.Stat(store); err != nil {
		x.add(n.ID, "data_dir", Fail, noLedgerRemedy(n), "there is no ledger here: %v", err)
		if errors.Is(err, fs.ErrNotExist) {
			n.obstacle = certainObstacle("has no ledger", noLedgerRemedy(n))
		}
		return
	}
	loss, lossErr := lossOf(store)
	if loss != "" {
		x.reportLoss(n, loss)
		return
	}
	if err := portable.CheckWritable(store); err != nil {
		x.add(n.ID, "data_dir", Fail, dataDirRemedy, "%s is not writable: %v", store, err)
		return
	}
	x.judge(n.ID, "data_dir", lossErr, dataDirRemedy, "%s exists and can be written", n.dataDir)
	x.localDisk(n, "disk", n.dataDir,
		"give the ledger more space: a replica with a full disk neither answers nor cosigns")
	x.localLock(n, store)
}

// localDisk checks the free space in a directory.
func (x *examination) localDisk(n *node, check, dir, remedy string) {
	free, total, err := durable.Space(dir)
	if err != nil {
		x.add(n.ID, check, Skipped, "", "%v", err)
		return
	}
	level := OK
	if free < warnFreeBytes || free < total/20 {
		level = Warn
	}
	x.add(n.ID, check, level, remedy, "%.1f GB of %.1f GB free at %s", float64(free)/1e9, float64(total)/1e9, dir)
}

// localLock reports which process holds the store's lock, which is free while the replica is down. It
// briefly tries a shared lock and writes nothing.
func (x *examination) localLock(n *node, store string) {
	path := filepath.Join(store, durable.LockName)
	file, err := os.Open(path)
	if err != nil {
		x.add(n.ID, "lock", Skipped, "", "%v", err)
		return
	}
	defer file.Close() //nolint:errcheck // opened for reading; closing drops the lock.
	switch err := portable.TryLockShared(file); {
	case errors.Is(err, portable.ErrLocked):
		n.holdsLock = true
		holder, _ := os.ReadFile(path) // the holder's name is optional
		x.add(n.ID, "lock", OK, "", "%s is in use by %s", store, strings.TrimSpace(string(holder)))
	case err != nil:
		x.add(n.ID, "lock", Skipped, "", "%s: %v", path, err)
	default:
		x.add(n.ID, "lock", Warn, "read its log, then "+x.startRemedy(n.Role, n.ID),
			"%s is not in use: the replica is not running", store)
	}
}

// read reads the key. All keys are Ed25519, except that the TLS key may be P-256.
func (f keyFile) read() (crypto.Signer, error) {
	if f.use == tlsKey {
		return identity.ReadTLSKey(f.path)
	}
	return identity.ReadKey(f.path)
}

// localSite checks the web site's certificate. Browsers reject an expired one.
func (x *examination) localSite(n *node) {
	if n.site.TLSKey == "" {
		return
	}
	const remedy = "renew the certificate of the site's host name, then systemctl reload lacre-public@SITE"
	certificate, err := n.site.Certificate()
	if err != nil {
		x.add(n.ID, "certificate", Fail, remedy, "%v", err)
		return
	}
	x.expiry(n, n.site.TLSCertificate, certificate.Leaf.NotAfter, warnSiteExpiry, remedy)
}

// expiry adds an item on the end of a certificate. It warns if less time is left than the margin.
func (x *examination) expiry(n *node, files string, until time.Time, margin time.Duration, remedy string) {
	level := OK
	switch left := until.Sub(x.Now()); {
	case left <= 0:
		level = Fail
	case left < margin:
		level = Warn
	}
	x.add(n.ID, "certificate", level, remedy, "%s: valid until %s", files, until.UTC().Format(time.RFC3339))
}

// localCertificate checks the certificates that a node presents to third-party TLS clients.
func (x *examination) localCertificate(n *node) {
	if n.keys[tlsKey] == nil {
		return // already reported
	}
	own := identity.Pair{Key: n.tlsKeyPath(), Certificate: n.certificate}
	certified, err := identity.LoadBoth(own, n.p256)
	if err != nil {
		x.add(n.ID, "certificate", Fail,
			"`lacre certificate issue DIR "+n.ID+"` issues a certificate for the node's own TLS key; run it on the machine "+
				"that has the organisation's CA key", "%v", err)
		return
	}
	files := slices.DeleteFunc([]string{n.certificate, n.p256.Certificate}, func(path string) bool { return path == "" })
	if len(files) == 0 {
		return
	}
	x.expiry(n, strings.Join(files, ", "), certified.NotAfter(), warnExpiry,
		"renew it with `lacre certificate issue DIR "+n.ID+"` on the machine that has the organisation's CA key. Lacre "+
			"ignores the certificate's expiry (rule N1), but other TLS tools do not")
}
