package founding

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/approval"
	"github.com/lacre-metrology/lacre/services/compute"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// p256Here holds the paths of a node's P-256 files as they appear in its configuration.
var p256Here = identity.Pair{Key: config.Here + "/" + p256Files.Key,
	Certificate: config.Here + "/" + p256Files.Certificate}

// empty returns an empty configuration for a role, to decode into. It returns nil for a role without a
// service.
func empty(role recordv1.Role) any {
	switch role {
	case recordv1.Role_ROLE_REPLICA:
		return new(replica.Config)
	case recordv1.Role_ROLE_ENDORSER:
		return new(compute.Config)
	case recordv1.Role_ROLE_GATEWAY:
		return new(ingest.Config)
	case recordv1.Role_ROLE_APPROVAL:
		return new(approval.Config)
	}
	return nil
}

// common points to the fields that the configurations of all roles have.
type common struct {
	server *rpcserver.Config
	p256   *identity.Pair
	ledger *follower.Config // nil for a replica
}

// commonOf returns the common fields of a configuration of one of the types that empty returns.
func commonOf(c any) common {
	switch c := c.(type) {
	case *replica.Config:
		return common{&c.Server, &c.TLSP256, nil}
	case *compute.Config:
		return common{&c.Server, &c.TLSP256, &c.Ledger}
	case *ingest.Config:
		return common{&c.Server, &c.TLSP256, &c.Ledger}
	case *approval.Config:
		return common{&c.Server, &c.TLSP256, &c.Ledger}
	}
	return common{}
}

// P256Pin returns the hexadecimal SHA-256 of the SubjectPublicKeyInfo of a node's P-256 key in dir, or ""
// if the node has none. Clients without Ed25519 support pin this value.
func P256Pin(dir, id string) (string, error) {
	own, err := identity.Load(filepath.Join(NodeDir(dir, id), p256Files.Key))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	spki := own.SPKI()
	return hex.EncodeToString(spki[:]), nil
}

// P256Pins returns the P256Pin of each node in dir that has one, by id.
func P256Pins(dir string) (map[string]string, error) {
	pins := make(map[string]string)
	nodes, err := listDir(filepath.Dir(NodeDir(dir, "any")))
	if err != nil {
		return nil, err
	}
	for _, id := range nodes {
		pin, err := P256Pin(dir, id)
		if err != nil {
			return nil, err
		}
		if pin != "" {
			pins[id] = pin
		}
	}
	return pins, nil
}

// nameP256 adds a node's P-256 key to its configuration, if the configuration is in dir and has no such
// key. It returns the path of the configuration, or "" if nothing changed.
func nameP256(dir string, n *MemberNode) (path string, err error) {
	path = ConfigPath(dir, n.ID)
	text, err := config.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	c := empty(recordv1.Role(n.Role))
	if err := config.Decode(text, c); err != nil {
		return "", fmt.Errorf("configuration %s: %w", path, err)
	}
	if commonOf(c).p256.Key != "" {
		return "", nil
	}
	*commonOf(c).p256 = p256Here
	if text, err = config.Example(c); err != nil {
		return "", err
	}
	return path, durable.ReplaceFile(path, text)
}
