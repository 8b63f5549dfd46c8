package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/lacre-metrology/lacre/core/digest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/loopback"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// The newcomer organisation joins the network before the first seed. Its replica, the spare, starts only in seeds that
// change the membership.
const (
	newcomer = "county"
	spare    = "replica-" + newcomer
)

func (n *network) newcomerDir() string { return filepath.Join(n.live(), newcomer) }
func (n *network) spareKey(name string) string {
	return filepath.Join(founding.NodeDir(n.newcomerDir(), spare), name+".pem")
}
func (n *network) spareMember() string { return founding.MemberPath(n.newcomerDir(), newcomer) }

// planSpare creates the newcomer's keys and its replica's configuration, offline.
func (n *network) planSpare(ctx context.Context, o *operator) error {
	ports, err := loopback.Addresses(3)
	if err != nil {
		return err
	}
	_, raftPort, err := net.SplitHostPort(ports[1])
	if err != nil {
		return err
	}
	if _, err := o.lacre(ctx, "init", n.newcomerDir(), "--organisation", newcomer, "--replica", spare+"="+ports[0]+","+
		raftPort); err != nil {
		return err
	}
	m, _, err := founding.ReadMember(n.spareMember())
	if err != nil {
		return err
	}
	own := m.Nodes[0]
	replicas := n.ByRole(recordv1.Role_ROLE_REPLICA)
	var c replica.Config
	if err := config.Load(founding.ConfigPath(n.live(), replicas[0].ID), &c); err != nil {
		return err
	}
	c.NodeID, c.DataDir = spare, filepath.Join(n.NodeDir(spare), "data")
	c.TLSKey = n.spareKey("tls")
	c.TLSCertificate = ""
	c.SigningKey = n.spareKey("signing")
	c.TLSP256.Key, c.TLSP256.Certificate = n.spareKey("tls-p256"), ""
	c.CosignerKey, c.LogKey = n.spareKey("cosigner"), n.spareKey("log")
	c.Server.Listen = own.Address
	c.RaftListen = own.RaftAddress
	c.Admin.Listen = ports[2]
	c.Tiles.Listen = ""
	c.Peers = nil
	for _, r := range replicas {
		c.Peers = append(c.Peers, replica.Peer{NodeID: r.ID, Address: r.Address, RaftAddress: r.RaftAddress})
	}
	if err := os.MkdirAll(n.NodeDir(spare), 0o700); err != nil {
		return err
	}
	if err := writeConfig(founding.ConfigPath(n.live(), spare), &c); err != nil {
		return err
	}
	n.Nodes = append(n.Nodes,
		devnet.Node{ID: spare, Organisation: newcomer, Role: recordv1.Role_ROLE_REPLICA, Address: own.Address,
			RaftAddress: own.RaftAddress, SPKI: own.SPKI})
	return nil
}

func writeConfig(path string, c any) error {
	text, err := config.Example(c)
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}

// admit adds the newcomer organisation to the network.
func (n *network) admit(ctx context.Context, o *operator) error {
	if err := o.trusted(ctx, digest.Zero); err != nil {
		return err
	}
	keys := append(o.roots(), filepath.Join(n.newcomerDir(), "keys", newcomer+".pem"))
	if err := o.record(ctx, keys, "network", "change", "draft", "--network", n.live(), "--configurations",
		n.configurations(),
		"--add-organisation", n.spareMember()); err != nil {
		return err
	}
	return o.extended(ctx)
}

// change adds the spare, removes the given replica, or does both. If the fault is marked as Stopped, the joining
// process is first killed at each of its failpoints.
func (o *operator) change(ctx context.Context, f fault, leaves string) error {
	n, what := o.network, f.Change
	joins := what != "remove"
	if joins {
		if err := o.join(ctx, f.Snapshot); err != nil {
			return err
		}
		if f.Stopped {
			killed := o.joinKilled
			if f.Snapshot {
				killed = o.snapshotKilled
			}
			if err := killed(ctx); err != nil {
				return err
			}
		}
		if err := n.processes[spare].begin(); err != nil {
			return err
		}
	}
	for _, step := range map[string][][2]string{
		"replace": {{spare, leaves}}, "add": {{spare, ""}}, "remove": {{"", leaves}},
		"add-remove": {{spare, ""}, {"", leaves}},
	}[what] {
		draft := []string{"network", "change", "draft", "--network", n.live(), "--configurations", n.configurations()}
		keys := o.roots()
		if step[0] != "" {
			draft = append(draft, "--add-replica", n.spareMember())
			keys = append(keys, n.spareKey("cosigner"), n.spareKey("log"))
		}
		if step[1] != "" {
			draft = append(draft, "--remove-replica", step[1])
			n.processes[step[1]].leave()
		}
		if err := o.record(ctx, keys, draft...); err != nil {
			return err
		}
		if err := o.extended(ctx); err != nil {
			return err
		}
	}
	if joins && f.Snapshot { // the replica restarts when it has the history
		if err := o.fullCopy(ctx); err != nil {
			return err
		}
	}
	n.outages.end(member)
	if what == "add" {
		return nil
	}
	return o.retired(ctx, leaves)
}

// join adds the spare to the other replicas' peers, registers it, and initialises its directory.
func (o *operator) join(ctx context.Context, snapshot bool) error {
	n := o.network
	for _, id := range n.layout.nodes().replicas {
		err := o.peers(ctx, id, func(list []replica.Peer) []replica.Peer { return append(list, n.toSpare[id]) })
		if err != nil {
			return err
		}
	}
	keys := []string{filepath.Join(n.newcomerDir(), "keys", newcomer+".pem"), n.spareKey("signing")}
	if err := o.record(ctx, keys, "node", "register", n.spareMember(), "--network", n.live()); err != nil {
		return err
	}
	path := founding.ConfigPath(n.live(), spare)
	join := []string{"ledger", "join", path, "--network-id", n.NetworkID}
	if snapshot {
		join = append(join, "--snapshot")
	}
	if _, err := o.lacre(ctx, join...); err != nil {
		return err
	}
	o.say("operator: %s joins", spare)
	return nil
}

// joinPoints are the failpoints that a joining replica passes: first while it fetches blocks, then while it receives
// entries.
var joinPoints = []string{
	"before write", "after write", "before sync", "after sync", "before commit", "after commit", "before certify",
	"after commit",
	"after certify", "before append", "after logwrite", "before logsync", "after append", "before apply", "after apply",
}

// joinKilled kills the spare at each of joinPoints, as a power cut would. After each kill its stored blocks must
// verify, and their number must not have decreased.
func (o *operator) joinKilled(ctx context.Context) error {
	held := uint64(0)
	for _, point := range joinPoints {
		if err := o.dies(ctx, point); err != nil {
			return err
		}
		archive, err := o.network.archive(spare)
		if err != nil {
			return fmt.Errorf("after its death %s: %w", point, err)
		}
		report, err := archive.Verify(ctx, nil)
		blocks := archive.Blocks()
		switch err := errors.Join(err, archive.Close()); {
		case err != nil:
			return fmt.Errorf("after its death %s: %w", point, err)
		case len(report.Problems) > 0:
			return fmt.Errorf("after its death %s: %s", point, report.Problems[0])
		case blocks < held:
			return fmt.Errorf("it had %d blocks, but after its death %s it has %d", held, point, blocks)
		}
		o.say("operator: %s has %d blocks", spare, blocks)
		held = blocks
	}
	return nil
}

// dies starts the spare, and waits until it has died at a failpoint.
func (o *operator) dies(ctx context.Context, point string) error {
	p := o.network.processes[spare]
	if err := p.doom("LACRE_FAULTS=" + point + " kill"); err != nil {
		return err
	}
	return o.until(ctx, spare+" has died "+point, func(context.Context) error {
		if p.running() {
			return errors.New("it is still running")
		}
		return nil
	})
}

// snapshotPoints are the failpoints that a replica passes while it imports a snapshot, while it puts the snapshot into
// use, while it fetches blocks and history, and when it replaces its store. A replica that falls back to a full replay
// never reaches "exchange", which fails the run.
var snapshotPoints = []string{
	"before commit", "after commit", "after sync", "after exchange", "after exchange",
	"before write", "after write", "after sync", "after exchange",
}

// snapshotKilled kills the spare at each of snapshotPoints, while one replica lies about its snapshot.
func (o *operator) snapshotKilled(ctx context.Context) error {
	id := o.network.layout.nodes().replicas[0]
	lying := o.network.processes[id]
	if err := lying.tell("lie bad-snapshot on"); err != nil {
		return err
	}
	for _, point := range snapshotPoints {
		if err := o.dies(ctx, point); err != nil {
			return err
		}
	}
	if count, err := lying.ask("count bad-snapshot"); err != nil || count == 0 {
		return errors.Join(fmt.Errorf("%s did not lie about its snapshot", id), err)
	}
	return nil
}

// fullCopy waits until the spare has the whole history.
func (o *operator) fullCopy(ctx context.Context) error {
	connection, err := o.network.dial(spare)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // everything was answered.
	return o.until(ctx, spare+" is a full copy", func(ctx context.Context) error {
		s, err := statusOf(ctx, ledgerv1.NewLedgerServiceClient(connection))
		if err == nil && (s.GetHistoryFrom() > 0 || s.GetAppliedHeight() == 0) {
			err = fmt.Errorf("it has blocks %d to %d, and the history up to %d", s.GetHistoryFrom(), s.GetAppliedHeight(),
				s.GetHistoryFetched())
		}
		return err
	})
}

// peers edits the peers in a replica's configuration and makes the replica reload them. A stopped replica reads them
// when it starts.
func (o *operator) peers(ctx context.Context, id string, edit func([]replica.Peer) []replica.Peer) error {
	n := o.network
	path := founding.ConfigPath(n.live(), id)
	var c replica.Config
	if err := config.Load(path, &c); err != nil {
		return err
	}
	c.Peers = edit(c.Peers)
	if err := writeConfig(path, &c); err != nil {
		return err
	}
	connection, err := n.dial(id)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // everything was answered.
	return o.until(ctx, "the peers of "+id+" are reloaded", func(ctx context.Context) error {
		p := n.processes[id]
		if !p.running() {
			return nil
		}
		// SIGHUP would end a process that is not serving yet.
		if _, err := statusOf(ctx, ledgerv1.NewLedgerServiceClient(connection)); err != nil {
			return err
		}
		p.signal(syscall.SIGHUP)
		return nil
	})
}

// retired waits until a removed replica has exited by itself, and checks that it exits again after a restart.
func (o *operator) retired(ctx context.Context, id string) error {
	p := o.network.processes[id]
	for times := range 2 {
		err := o.until(ctx, fmt.Sprintf("%s, which was removed, has exited %d times", id, times+1),
			func(context.Context) error {
				got := p.retirements()
				if got > times {
					return nil
				}
				err := fmt.Errorf("it exited %d times; running: %v", got, p.running())
				if times > 0 || p.isLost() { // nothing else restarts it, even if a fault killed it too early
					err = errors.Join(err, p.startAgain())
				}
				return err
			})
		if err != nil {
			return err
		}
	}
	return nil
}

// current returns the replicas that are members once all changes are complete.
func (n *network) current() []string {
	return slices.DeleteFunc(n.replicas(), func(id string) bool { return n.processes[id].gone() })
}

// memberChange is a change of membership in progress. strike starts it, and settle waits for it.
type memberChange struct {
	what string
	done chan struct{}
	err  error
}

// finished waits for the change of membership to complete, if there is one.
func (c *memberChange) finished(ctx context.Context) error {
	if c == nil {
		return nil
	}
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return errors.Join(errors.New("it is not finished"), context.Cause(ctx))
	}
}
