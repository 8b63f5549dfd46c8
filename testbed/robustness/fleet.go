package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/testbed/devnet"
	"github.com/lacre-metrology/lacre/testbed/internal/proxy"
)

// The meters of the fleet.
const (
	balancedMeter = "meter-balanced" // has one address, that of a balancer in front of both gateways
	listMeter     = "meter-list"     // has the addresses of both gateways
	smallMeter    = "meter-small"    // has its outbox on a small disk
)

// fleet is the meters of the SDK that run through a limping history.
type fleet struct {
	meters  []*fieldMeter
	disk    string // the small disk's directory
	closers []func() error
}

// open starts the meters. The caller closes the fleet, also after an error.
func (f *fleet) open(ctx context.Context, n *network) error {
	first, second := n.processes[devnet.Gateway].node.Address, n.processes[secondGateway].node.Address
	balancer, err := f.balance(second, first)
	if err != nil {
		return err
	}
	if err := f.mount(filepath.Join(n.live(), "disk")); err != nil {
		return err
	}
	for _, place := range []struct {
		id, dir   string
		endpoints []string
	}{
		{balancedMeter, n.live(), []string{balancer}},
		{listMeter, n.live(), []string{second, first}},
		{smallMeter, f.disk, []string{first}},
	} {
		m, err := n.openFieldMeter(ctx, place.id, place.dir, place.endpoints...)
		if err != nil {
			return err
		}
		f.meters = append(f.meters, m)
	}
	return nil
}

func (f *fleet) close() (err error) {
	for _, m := range f.meters {
		err = errors.Join(err, m.meter.Close())
	}
	return errors.Join(err, callAll(f.closers))
}

// hideGateways stops the gateways from telling meters each other's addresses, with which they would bypass a balancer.
func (n *network) hideGateways() error {
	for _, id := range []string{devnet.Gateway, secondGateway} {
		path := founding.ConfigPath(n.live(), id)
		var c ingest.Config
		if err := config.Load(path, &c); err != nil {
			return err
		}
		c.Gateways = nil
		if err := writeConfig(path, &c); err != nil {
			return err
		}
	}
	return nil
}

// balance starts a balancer without health checks, which gives connections to the targets in turn.
func (f *fleet) balance(targets ...string) (address string, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0") //nolint:noctx // it does not block.
	if err != nil {
		return "", err
	}
	f.closers = append(f.closers, listener.Close)
	noDelay := func() time.Duration { return 0 }
	arrives := func() bool { return true }
	go func() {
		for turn := 0; ; turn++ {
			near, err := listener.Accept()
			if err != nil {
				return // closed
			}
			far, err := net.DialTimeout("tcp", targets[turn%len(targets)], time.Second) //nolint:noctx // bounded.
			if err != nil {
				_ = near.Close() // the meter tries again
				continue
			}
			go proxy.Carry(far, near, noDelay, arrives)
			go proxy.Carry(near, far, noDelay, arrives)
		}
	}()
	return listener.Addr().String(), nil
}

const diskBytes = 32 << 20

// mount creates the small disk. It is a tmpfs in the user namespace of a child process, so it needs no root, and ends
// with this process.
func (f *fleet) mount(dir string) error {
	script := fmt.Sprintf(`mkdir "$0" && mount -t tmpfs -o size=%d,mode=700 none "$0" && echo && exec cat`, diskBytes)
	//nolint:gosec,noctx // our own directory.
	command := exec.Command("unshare", "--map-root-user", "--mount", "sh", "-c", script, dir)
	var stderr bytes.Buffer
	command.Stderr = &stderr
	input, inputErr := command.StdinPipe()
	output, outputErr := command.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return fmt.Errorf("mount a meter's disk: %w", err)
	}
	if !bufio.NewScanner(output).Scan() {
		err := command.Wait()
		return fmt.Errorf("mount a meter's disk, which needs user namespaces: %w: %s", err, &stderr)
	}
	f.closers = append(f.closers, input.Close, command.Wait)
	f.disk = filepath.Join(fmt.Sprintf("/proc/%d/root", command.Process.Pid), dir)
	return nil
}

// fill gives the rest of the small disk to another program's file. The returned function removes that file.
func (f *fleet) fill() (free func() error, err error) {
	path := filepath.Join(f.disk, "other.log")
	if err := os.WriteFile(path, make([]byte, diskBytes+1), 0o600); !errors.Is(err, syscall.ENOSPC) {
		return nil, errors.Join(errors.New("the meter's disk did not fill"), err)
	}
	return func() error { return os.Remove(path) }, nil
}

// measureFor records a capture every second until ctx ends, and waits for the receipts until the context life ends. A
// meter may refuse a capture only by reporting that its outbox is full.
func (f *fieldMeter) measureFor(ctx, life context.Context, t *traffic) {
	var waiting sync.WaitGroup
	defer waiting.Wait()
	reported := false
	for devnet.Pause(ctx, time.Second) == nil {
		signed := time.Now()
		ticket, err := f.record(life)
		if err != nil {
			if !reported && !errors.Is(err, meter.ErrOutboxFull) {
				t.violation("%s refuses a capture without OUTBOX_FULL: %v", f.id, err)
				reported = true
			}
			continue
		}
		s := &shot{slot: slot{meter: f.id, counter: ticket.Counter}, id: ticket.Sample, signed: signed}
		t.submitted(s)
		waiting.Go(func() {
			r, err := f.meter.Wait(life, ticket)
			switch {
			case err == nil && t.take(s, r.Text) == accepted:
				t.answered(s)
			case err != nil && life.Err() == nil:
				t.violation("%s counter %d: %v", s.meter, s.counter, err)
			}
		})
	}
}
