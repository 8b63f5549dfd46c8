package doctor

import (
	"cmp"
	"crypto"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/lacre-metrology/lacre/audit/feeder"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/internal/companion"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/mounted"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/approval"
	"github.com/lacre-metrology/lacre/services/compute"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
	"github.com/lacre-metrology/lacre/services/public"
)

// node is a node of any service whose configuration file is available.
type node struct {
	ID, Path, Service string
	Role              recordv1.Role
	keyFiles          []keyFile
	certificate       string        // file name; may be empty
	p256              identity.Pair // optional second TLS key
	genesis, dataDir  string        // set only for a replica
	evidence          string        // a gateway's evidence store; may be empty
	evidenceNote      mounted.Note
	cold              string // a replica's store for old raw vectors; may be empty
	coldDeletes       bool   // expired raw vectors are deleted from that store
	server            rpcserver.Config
	admin             admin.Config
	ledger            follower.Config       // set for every service except a replica
	peers             []replica.Peer        // set only for a replica
	endorsers         []ingest.Endorser     // set only for a gateway
	site              public.Server         // set only for a web site
	feeder            *feeder.ServiceConfig // set only for a feeder
	companion         string                // site, mirror or feeder; "" for a registered node
	runs              bool                  // it answers at its admin port
	adminErr          error                 // why that port does not answer
	why               []string              // its reasons for not being ready, from that port
	holdsLock         bool                  // a process has the replica's store open
	recovered         bool                  // the replica has applied a recovery that is not certified yet
	obstacle          *obstacle             // found in its files or at its admin port; may be nil
	keys              map[string]crypto.Signer
	networkID         string // according to its files; "" if unknown
}

// keyFile is a key that a configuration names.
type keyFile struct{ use, path string }

// The uses of keys, named as in the configuration.
const (
	tlsKey      = "tls_key"
	signingKey  = "signing_key"
	cosignerKey = "cosigner_key"
	logKey      = "log_key"
)

// book holds the identities and addresses of the nodes according to the local files.
type book struct {
	dir       string // the network's directory; "" without one
	networkID string // "" if unknown
	trustFile string // "" without a network directory
	nodes     []founding.Node
}

// load reads the address book and all configurations. Problems in the configurations become items. It is an
// error if there is nothing to check.
func (x *examination) load() error {
	files := slices.Clone(x.Configs)
	if x.Dir != "" {
		b, err := founding.ReadBook(x.Dir)
		if err != nil {
			return fmt.Errorf("network directory: %w", err)
		}
		x.book = book{dir: x.Dir, networkID: b.NetworkID, trustFile: filepath.Join(x.Dir, founding.TrustFile),
			nodes: b.Nodes}
		files = append(files, companion.Configs(x.Dir, b.NetworkID)...)
	}
	if len(files) == 0 && len(x.book.nodes) == 0 {
		return errors.New("nothing to check: give a network directory or a configuration file")
	}
	for _, file := range files {
		if dir := networkDirOf(file); x.book.dir == "" && dir != "" {
			if b, err := founding.ReadBook(dir); err == nil { // optional: it only adds nodes to query
				x.book = book{dir: dir, networkID: b.NetworkID, trustFile: filepath.Join(dir, founding.TrustFile), nodes: b.Nodes}
			}
		}
		x.loadNode(file)
	}
	return nil
}

// loadNode reads one configuration file.
func (x *examination) loadNode(path string) {
	const remedy = "correct the file; `lacre config example SERVICE` shows every key"
	text, err := config.Read(path)
	var service string
	if err == nil {
		service, err = serviceconfig.Detect(text)
	}
	if err != nil {
		x.add(path, "config", Fail, remedy, "%v", err)
		return
	}
	n := &node{Path: path, Service: service, companion: companion.ByService[service],
		keys: make(map[string]crypto.Signer)}
	err = n.decode(text)
	n.ID = cmp.Or(n.ID, path)
	x.judge(n.ID, "config", err, remedy, "%s is a valid configuration of %s", path, service)
	x.nodes = append(x.nodes, n)
}

// decode fills in n from its configuration. It keeps the fields that could be decoded even if it returns an
// error.
func (n *node) decode(text []byte) error {
	if n.companion != "" {
		return n.decodeCompanion(text)
	}
	switch n.Service {
	case "ledger":
		var c replica.Config
		err := config.DecodeAt(n.Path, text, &c)
		n.ID = c.NodeID
		n.Role = recordv1.Role_ROLE_REPLICA
		n.server = c.Server
		n.admin = c.Admin
		n.certificate, n.p256 = c.TLSCertificate, c.TLSP256
		n.keyFiles = []keyFile{{tlsKey, c.TLSKey}, {signingKey, c.SigningKey}, {cosignerKey, c.CosignerKey},
			{logKey, c.LogKey}}
		n.genesis = c.Genesis
		n.dataDir = c.DataDir
		n.peers = c.Peers
		n.cold, n.coldDeletes = c.Cold.Store, c.Expiry.DeleteCold
		return err
	case "compute":
		var c compute.Config
		err := config.DecodeAt(n.Path, text, &c)
		n.ID = c.NodeID
		n.Role = recordv1.Role_ROLE_ENDORSER
		n.server = c.Server
		n.admin = c.Admin
		n.certificate, n.p256 = c.TLSCertificate, c.TLSP256
		n.keyFiles, n.ledger = []keyFile{{tlsKey, c.TLSKey}, {signingKey, c.SigningKey}}, c.Ledger
		return err
	case "ingest":
		var c ingest.Config
		err := config.DecodeAt(n.Path, text, &c)
		n.ID = c.NodeID
		n.Role = recordv1.Role_ROLE_GATEWAY
		n.server = c.Server
		n.admin = c.Admin
		n.certificate, n.p256 = c.TLSCertificate, c.TLSP256
		n.keyFiles = []keyFile{{tlsKey, c.TLSKey}, {signingKey, c.SigningKey}}
		n.ledger = c.Ledger
		n.evidence = c.Evidence.Store
		n.endorsers, n.evidenceNote = c.Endorsers, mounted.Beside(c.SigningKey)
		return err
	default:
		var c approval.Config
		err := config.DecodeAt(n.Path, text, &c)
		n.ID = c.NodeID
		n.Role = recordv1.Role_ROLE_APPROVAL
		n.server = c.Server
		n.admin = c.Admin
		n.certificate, n.p256 = c.TLSCertificate, c.TLSP256
		n.keyFiles, n.ledger = []keyFile{{tlsKey, c.TLSKey}}, c.Ledger
		return err
	}
}

// tlsKeyPath returns the file of the node's TLS key, or "" if the configuration names none.
func (n *node) tlsKeyPath() string { return n.keyPath(tlsKey) }

func (n *node) keyPath(use string) string {
	for _, f := range n.keyFiles {
		if f.use == use {
			return f.path
		}
	}
	return ""
}

// spki returns the digest of the node's TLS key as it appears in a registration, or "" if the key cannot be
// read.
func (n *node) spki() string {
	key, ok := n.keys[tlsKey]
	if !ok {
		return ""
	}
	own, err := identity.NewNode(key)
	if err != nil {
		return ""
	}
	spki := own.SPKI()
	return hex.EncodeToString(spki[:])
}
