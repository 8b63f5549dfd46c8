package devnet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
	"github.com/lacre-metrology/lacre/services/approval"
	"github.com/lacre-metrology/lacre/services/compute"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/services/ledger"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// Roles lists the roles of all nodes, in starting order.
func Roles() []recordv1.Role {
	return []recordv1.Role{recordv1.Role_ROLE_REPLICA, recordv1.Role_ROLE_ENDORSER, recordv1.Role_ROLE_APPROVAL,
		recordv1.Role_ROLE_GATEWAY}
}

// Program returns the name of the program for a role.
func Program(role recordv1.Role) string {
	return map[recordv1.Role]string{
		recordv1.Role_ROLE_REPLICA: "lacre-ledger", recordv1.Role_ROLE_ENDORSER: "lacre-compute",
		recordv1.Role_ROLE_APPROVAL: "lacre-approval", recordv1.Role_ROLE_GATEWAY: "lacre-ingest",
	}[role]
}

// Run runs every node of the network from its configuration file, replicas
// first, until ctx ends. The directory is locked meanwhile.
func (n *Network) Run(ctx context.Context, log *slog.Logger) (err error) {
	lock, err := durable.LockDir(n.Dir, "lacre dev")
	if err != nil {
		return err
	}
	defer func() {
		if e := lock.Unlock(); err == nil {
			err = e
		}
	}()
	run := lifecycle.Runner{Logger: log, Grace: 30 * time.Second}
	var opened []io.Closer
	for _, role := range Roles() {
		for _, node := range n.ByRole(role) {
			service, err := n.open(ctx, node, log)
			if err != nil {
				err = explainOpen(node.ID, err)
				for _, o := range slices.Backward(opened) {
					err = errors.Join(err, o.Close())
				}
				return err
			}
			opened = append(opened, service)
			run.AddFunc(node.ID, func(ctx context.Context) error {
				return runRestarting(ctx, service, func() (lifecycle.Part, error) { return n.open(ctx, node, log) })
			})
		}
	}
	return run.Run(ctx)
}

// RunNode runs one node from its configuration file until ctx ends. It calls the callback once the node has opened its
// data and ports. Unlike Run, it does not lock the network's directory.
func (n *Network) RunNode(ctx context.Context, id string, log *slog.Logger, opened func()) error {
	node, err := n.Node(id)
	if err != nil {
		return err
	}
	service, err := n.open(ctx, node, log)
	if err != nil {
		return explainOpen(id, err)
	}
	opened()
	return runRestarting(ctx, service, func() (lifecycle.Part, error) { return n.open(ctx, node, log) })
}

// explainOpen adds the node's id to an error of open, and a remedy if a port is in use.
func explainOpen(id string, err error) error {
	err = fmt.Errorf("node %s: %w", id, err)
	if errors.Is(err, syscall.EADDRINUSE) {
		return remedy.With(err, "stop the program that listens there; a copy of a network has the ports "+
			"and keys of the original, so run only one of them at a time")
	}
	return err
}

// runRestarting runs a service, and replaces it with the result of reopen whenever it asks for a restart.
func runRestarting(ctx context.Context, running lifecycle.Part, reopen func() (lifecycle.Part, error)) error {
	for {
		err := running.Run(ctx)
		if !errors.Is(err, lifecycle.ErrRestart) {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if running, err = reopen(); err != nil {
			return err
		}
	}
}

// Start runs the network in the background and returns when every node is ready. The returned function stops the
// network and waits until it has stopped.
func (n *Network) Start(ctx context.Context, log *slog.Logger) (stop func() error, err error) {
	running, cancel := context.WithCancel(ctx)
	starting, done := context.WithTimeout(ctx, readyTimeout)
	defer done()
	ended := make(chan error, 1)
	go func() {
		err := n.Run(running, log)
		done() // stop waiting once the network has ended
		ended <- err
	}()
	stop = sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
	if err := n.WaitReady(starting); err != nil {
		if failed := stop(); failed != nil {
			return nil, failed
		}
		return nil, err
	}
	return stop, nil
}

// service is an opened node. It must be either run or closed.
type service interface {
	lifecycle.Part
	io.Closer
}

func (n *Network) open(ctx context.Context, node Node, log *slog.Logger) (service, error) {
	path := founding.ConfigPath(n.Dir, node.ID)
	switch node.Role {
	case recordv1.Role_ROLE_REPLICA:
		var c replica.Config
		if err := config.Load(path, &c); err != nil {
			return nil, err
		}
		opened, err := ledger.New(c, log)
		if err != nil {
			return nil, err
		}
		return &restartingReplica{opened, c, log}, nil
	case recordv1.Role_ROLE_ENDORSER:
		var c compute.Config
		if err := config.Load(path, &c); err != nil {
			return nil, err
		}
		return compute.New(ctx, c, log)
	case recordv1.Role_ROLE_GATEWAY:
		var c ingest.Config
		if err := config.Load(path, &c); err != nil {
			return nil, err
		}
		return ingest.New(c, log)
	case recordv1.Role_ROLE_APPROVAL:
		var c approval.Config
		if err := config.Load(path, &c); err != nil {
			return nil, err
		}
		return approval.New(c, log)
	}
	return nil, fmt.Errorf("role %v has no service", node.Role)
}

// restartingReplica is a replica that is reopened if the others continue without it, which can happen on a busy
// machine.
type restartingReplica struct {
	*ledger.Service
	config replica.Config
	log    *slog.Logger
}

func (k *restartingReplica) Run(ctx context.Context) error {
	return ledger.Continue(ctx, k.Service, k.config, func(func(replica.Config) error) {}, k.log)
}

// WaitReady waits until all nodes, or all named nodes, report that they are ready.
func (n *Network) WaitReady(ctx context.Context, ids ...string) error {
	return n.directory().WaitReady(ctx, ids...)
}

// Dial connects to a node, with its TLS key pinned. caller is the caller's identity, or nil to connect anonymously.
func (n *Network) Dial(id string, caller *identity.Node) (*grpc.ClientConn, error) {
	return n.directory().Dial(id, caller)
}

// NodeIdentity returns a node's TLS identity, for tools that act as that node.
func (n *Network) NodeIdentity(id string) (*identity.Node, error) {
	return n.directory().NodeIdentity(id)
}

// OwnIdentity returns the TLS identity of the first node of a role whose keys are in the directory. An
// organisation's directory has only the keys of its own nodes.
func (n *Network) OwnIdentity(role recordv1.Role) (*identity.Node, error) {
	return n.directory().OwnIdentity(role)
}
