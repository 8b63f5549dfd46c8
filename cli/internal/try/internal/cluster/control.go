package cluster

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// control is the content of control.json. The supervisor listens on a loopback port, because the path of a Unix socket
// is limited to about 100 bytes. The token keeps out users who cannot read the file.
type control struct {
	Address string `json:"address"`
	Token   string `json:"token"`
}

func controlPath(n *devnet.Network) string { return filepath.Join(Dir(n), "control.json") }

// A connection to the supervisor carries one request and one response, as JSON.
type (
	request struct {
		Token string   `json:"token"`
		Kill  *string  `json:"kill"`  // the node to kill; if nil, the request starts nodes
		Start []string `json:"start"` // the nodes to start; if empty, all that are down
	}
	response struct {
		Nodes    []Node   `json:"nodes"`
		Cause    string   `json:"cause"` // empty on success
		Remedies []string `json:"remedies"`
	}
)

const maxRequestBytes = 64 << 10

// Kill asks the network's supervisor to send SIGKILL to a node, or to the leading replica if id is Leader. It returns
// once the process has exited.
func Kill(ctx context.Context, n *devnet.Network, id string) ([]Node, error) {
	return call(ctx, n, request{Kill: &id})
}

// Start asks the network's supervisor to start the named nodes, or all that are down if none is named. It waits
// briefly for them to be ready, and fails if one of them exits meanwhile.
func Start(ctx context.Context, n *devnet.Network, ids []string) ([]Node, error) {
	return call(ctx, n, request{Start: ids})
}

func call(ctx context.Context, n *devnet.Network, r request) ([]Node, error) {
	c, err := readControl(n)
	if err != nil {
		return nil, err
	}
	r.Token = c.Token

	ctx, cancel := context.WithTimeout(ctx, startTimeout+time.Minute)
	defer cancel()
	connection, err := new(net.Dialer).DialContext(ctx, "tcp", c.Address)
	if err != nil {
		return nil, fmt.Errorf(`reach "lacre dev": %w`, err)
	}
	context.AfterFunc(ctx, func() { _ = connection.Close() }) // also interrupts the calls below

	var answer response
	err = json.NewEncoder(connection).Encode(r)
	if err == nil {
		err = json.NewDecoder(connection).Decode(&answer)
	}
	if err != nil {
		return nil, fmt.Errorf(`"lacre dev" did not answer: %w`, errors.Join(ctx.Err(), err))
	}
	if answer.Cause == "" {
		return answer.Nodes, nil
	}
	err = escape.LaidOut(errors.New(answer.Cause)) // remedy.Split has escaped it
	for _, text := range answer.Remedies {
		err = remedy.With(err, text)
	}
	return nil, err
}

// readControl returns how to reach the network's supervisor. The file counts only while its lock is held: a killed
// supervisor leaves the file behind, and the file in a copied directory leads to the original's supervisor.
func readControl(n *devnet.Network) (control, error) {
	notRunning := remedy.With(fmt.Errorf("the network in %s is not running as separate processes", n.Dir),
		`run "lacre dev --processes" on that directory, and wait until it is ready`)
	text, err := os.ReadFile(controlPath(n))
	if errors.Is(err, fs.ErrNotExist) {
		return control{}, notRunning
	}
	if err != nil {
		return control{}, err
	}

	lock, err := durable.LockDir(Dir(n), "lacre dev")
	if err == nil {
		return control{}, errors.Join(notRunning, lock.Unlock())
	}
	if !errors.As(err, new(*durable.LockedError)) {
		return control{}, err
	}

	var c control
	if err := json.Unmarshal(text, &c); err != nil {
		return control{}, fmt.Errorf("%s: %w", controlPath(n), err)
	}
	return c, nil
}

// withControl answers Kill and Start until the callback returns. No request is in flight when it returns.
func (s *Supervisor) withControl(ctx context.Context, use func(context.Context) error) (err error) {
	path := controlPath(s.Network)
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) { // the lock would make it look current
		return err
	}
	lock, err := durable.LockDir(Dir(s.Network), "lacre dev")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Unlock()) }()

	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("listen for commands: %w", err)
	}
	c := control{Address: listener.Addr().String(), Token: rand.Text()}
	serving, stop := context.WithCancel(ctx)
	context.AfterFunc(serving, func() { _ = listener.Close() })
	var requests sync.WaitGroup
	defer requests.Wait()
	defer stop()
	requests.Go(func() {
		for {
			connection, err := listener.Accept()
			if err != nil {
				return
			}
			requests.Go(func() { s.answer(serving, connection, c.Token) })
		}
	})

	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if err := durable.WriteFile(path, text, 0o600); err != nil {
		return err
	}
	defer os.Remove(path) //nolint:errcheck // without the lock, the file is ignored.
	return use(ctx)
}

// answer serves one connection, and closes it. It ignores a request that lacks the token.
func (s *Supervisor) answer(ctx context.Context, connection net.Conn, token string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = connection.Close() })

	var r request
	err := json.NewDecoder(io.LimitReader(connection, maxRequestBytes)).Decode(&r)
	if err != nil || subtle.ConstantTimeCompare([]byte(r.Token), []byte(token)) != 1 {
		return
	}
	go func() { // an interrupted "kill leader" must not kill a later leader
		_, _ = io.Copy(io.Discard, connection)
		cancel()
	}()

	var answer response
	if r.Kill != nil {
		var killed Node
		killed, err = s.kill(ctx, *r.Kill)
		answer.Nodes = []Node{killed}
	} else {
		answer.Nodes, err = s.start(ctx, r.Start)
	}
	if err != nil {
		answer.Cause, answer.Remedies = remedy.Split(err)
	}
	_ = json.NewEncoder(connection).Encode(answer) // the caller reports a missing answer
}
