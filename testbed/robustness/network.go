package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/supervisor"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// leftOut reports whether a node is an endorser of the organisation whose endorsers do not run. The other two
// organisations just satisfy the approval's policy, so the loss of either has an effect.
func leftOut(id string) bool { return strings.HasPrefix(id, "endorser-university") }

// network holds the nodes of a run, as processes of the real programs, and the links between them.
type network struct {
	*devnet.Network
	ordering  notation.Engine
	layout    layout
	bin, dir  string // directories of the programs and of the run
	networkID digest.Digest
	belief    atomic.Pointer[belief]
	toSpare   map[string]replica.Peer // the spare's addresses for each replica
	changing  atomic.Bool             // this seed may add configurations to the trust bundle
	processes map[string]*process
	links     []*link
	starter   supervisor.Starter
	outages   outages
	meters    []*signer
	field     map[string]*signer // by id; see fieldMeter
	vectors   [][]byte           // encoded raw vectors; samples has their lengths
	samples   []int
}

// found creates a network with an approved module and registered meters. It then stops the network and saves it as the
// template from which each seed starts.
func found(ctx context.Context, bin, dir string, ordering notation.Engine, l layout) (_ *network, err error) {
	n := &network{ordering: ordering, layout: l, bin: bin, dir: dir, processes: make(map[string]*process),
		toSpare: make(map[string]replica.Peer), field: make(map[string]*signer)}
	o := &operator{network: n, say: func(string, ...any) {}}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.close())
		}
	}()
	shape := devnet.DefaultShape()
	shape.Ordering, shape.Replicas = ordering, l.replicas
	if n.Network, err = devnet.CreateScaled(n.live(), shape, l.gateways(), l.endorsersEach, time.Now()); err != nil {
		return nil, err
	}
	if n.networkID, err = digest.Parse(n.NetworkID); err != nil {
		return nil, err
	}
	if err := n.readTrust(); err != nil {
		return nil, err
	}
	if err := n.planSpare(ctx, o); err != nil {
		return nil, err
	}
	for _, node := range n.Nodes {
		if !leftOut(node.ID) {
			n.processes[node.ID] = &process{node: node, network: n, absent: node.ID == spare}
		}
	}
	if l.limping {
		if err := errors.Join(n.pipeLogs(), n.hideGateways()); err != nil {
			return nil, err
		}
	}
	if err := n.interpose(); err != nil {
		return nil, err
	}
	if err := n.startAll(ctx); err != nil {
		return nil, err
	}
	if err := n.prepare(ctx); err != nil {
		return nil, err
	}
	if err := n.admit(ctx, o); err != nil {
		return nil, err
	}
	if err := n.stopAll(); err != nil {
		return nil, err
	}
	return n, copyTree(n.live(), n.template())
}

func (n *network) live() string     { return filepath.Join(n.dir, "net") }
func (n *network) template() string { return filepath.Join(n.dir, "template") }
func (n *network) logPath(id string) string {
	return filepath.Join(n.live(), "logs", id+".log")
}

// pipeLogs makes each process log through a pipe.
func (n *network) pipeLogs() (err error) {
	for id, p := range n.processes {
		if p.log, err = newLogPipe(n.logPath(id)); err != nil {
			return err
		}
	}
	return nil
}

// renew replaces the last seed's files with the template.
func (n *network) renew() error {
	if err := os.RemoveAll(n.live()); err != nil {
		return err
	}
	if err := copyTree(n.template(), n.live()); err != nil {
		return err
	}
	for id, p := range n.processes {
		p.renew(id == spare)
	}
	n.outages.forget()
	return n.readTrust()
}

// copyTree copies a directory and preserves holes, because log segments are sparse files of 64 MiB.
func copyTree(from, to string) error {
	out, err := exec.Command("cp", "-a", "--sparse=always", from, to).CombinedOutput() //nolint:gosec,noctx // two directories of our own.
	if err != nil {
		return fmt.Errorf("copy %s to %s: %w: %s", from, to, err, out)
	}
	return nil
}

// interpose inserts a link between every two nodes, by replacing the other nodes' addresses in each configuration.
func (n *network) interpose() error {
	for _, id := range n.ids() {
		path := filepath.Join(n.NodeDir(id), "config.yaml")
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		text := string(b)
		for _, to := range n.Nodes {
			if to.ID == id {
				continue
			}
			for _, address := range []string{to.Address, to.RaftAddress} {
				unknown := to.ID == spare && n.isReplica(id) // until an operator adds it to the peers
				if address == "" || !unknown && !strings.Contains(text, address) {
					continue
				}
				l, err := newLink(id, to.ID, address, n.layout.between(n.processes[id].node, to))
				if err != nil {
					return err
				}
				l.outages = &n.outages
				n.links = append(n.links, l)
				if unknown {
					peer := n.toSpare[id]
					peer.NodeID, peer.SPKI = spare, to.SPKI
					if address == to.Address {
						peer.Address = l.address()
					} else {
						peer.RaftAddress = l.address()
					}
					n.toSpare[id] = peer
				}
				text = strings.ReplaceAll(text, address, l.address())
			}
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil { //nolint:gosec // a node of our own network.
			return err
		}
	}
	return nil
}

func (n *network) ids() []string { return slices.Sorted(maps.Keys(n.processes)) }

// replicas returns the current and former replicas of the network.
func (n *network) replicas() []string {
	return slices.DeleteFunc(n.everyReplica(), func(id string) bool { return !n.processes[id].here() })
}

// everyReplica returns all replicas, including the spare.
func (n *network) everyReplica() []string {
	var ids []string
	for _, r := range n.ByRole(recordv1.Role_ROLE_REPLICA) {
		ids = append(ids, r.ID)
	}
	slices.Sort(ids)
	return ids
}

func (n *network) isReplica(id string) bool {
	return n.processes[id].node.Role == recordv1.Role_ROLE_REPLICA
}

// startAll starts the stopped nodes and waits until all are ready.
func (n *network) startAll(ctx context.Context) error {
	var started []string
	for _, id := range n.ids() {
		p := n.processes[id]
		if p.gone() {
			continue
		}
		if err := p.start(); err != nil {
			return err
		}
		started = append(started, id)
	}
	return n.WaitReady(ctx, started...)
}

// stopAll stops all processes gracefully, the replicas last.
func (n *network) stopAll() error {
	others := slices.DeleteFunc(n.ids(), n.isReplica)
	return errors.Join(n.stop(others), n.stop(n.replicas()))
}

func (n *network) stop(ids []string) error {
	var failures []error
	for _, id := range ids {
		n.processes[id].terminate()
	}
	for _, id := range ids {
		failures = append(failures, n.processes[id].await())
	}
	return errors.Join(failures...)
}

// close kills all processes and closes all links.
func (n *network) close() error {
	var failures []error
	for _, p := range n.processes {
		p.lose() // a restart may be pending
		if p.log != nil {
			failures = append(failures, p.log.close())
		}
	}
	for _, l := range n.links {
		failures = append(failures, l.Close())
	}
	n.starter.Close()
	return errors.Join(failures...)
}

// dial connects to a node directly, bypassing the links, as the public or a meter does.
func (n *network) dial(id string) (*grpc.ClientConn, error) { return n.Dial(id, nil) }

// archive opens a stopped replica's data.
func (n *network) archive(id string) (*datadir.Archive, error) {
	return datadir.OpenArchive(filepath.Join(n.NodeDir(id), "data"))
}
