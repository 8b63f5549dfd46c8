package devnet

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/internal/testing/devtsa"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/durable"
)

const feederDir = "feeder"

// AuthoritiesPath returns the file with the certificate of the local time-stamping authority.
func (n *Network) AuthoritiesPath() string { return filepath.Join(n.Dir, "authorities.pem") }

// authority loads or creates the local authority. A new certificate is added before those that the file already has.
func (n *Network) authority() (*devtsa.Authority, error) {
	path := filepath.Join(n.Dir, "time-stamping-key.pem")
	key, err := statement.ReadKey(path)
	if errors.Is(err, fs.ErrNotExist) {
		key, err = statement.GenerateKey(path, statement.P256)
	}
	if err != nil {
		return nil, err
	}
	if pair, err := keyfile.ReadKeyPair(n.AuthoritiesPath(), path); err == nil {
		return &devtsa.Authority{Key: key, Certificate: pair.Leaf}, nil
	}
	others, err := os.ReadFile(n.AuthoritiesPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	a, err := devtsa.New("Lacre development authority", key, time.Now().AddDate(30, 0, 0))
	if err != nil {
		return nil, err
	}
	return a, durable.WriteFile(n.AuthoritiesPath(), append(a.PEM(), others...), 0o644)
}

// withStamps has the local authority time-stamp the ledger each minute, until the callback returns.
func (n *Network) withStamps(ctx context.Context, log *slog.Logger, use func() error) (err error) {
	authority, err := n.authority()
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	server := &http.Server{Handler: authority, ReadTimeout: 10 * time.Second}
	go server.Serve(listener) //nolint:errcheck // it ends with Close.
	defer server.Close()      //nolint:errcheck // the feeder has stopped by then.
	c := feeder.Config{Dir: filepath.Join(n.Dir, feederDir), Log: log, Stamping: &feeder.Stamping{Every: time.Minute,
		URLs: []*url.URL{{Scheme: "http", Host: listener.Addr().String()}}}}
	if c.Stamping.Authorities, err = timestamp.ParseAuthorities(authority.PEM()); err != nil {
		return err
	}
	if c.Trust, err = change.ReadTrust(n.TrustPath()); err != nil {
		return err
	}
	for _, node := range n.ByRole(recordv1.Role_ROLE_REPLICA) {
		conn, err := n.Dial(node.ID, nil)
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck,gocritic // the feeder only reads, until this function returns.
		c.Replicas = append(c.Replicas, feeder.Replica{Name: node.ID, Client: ledgerv1.NewLedgerServiceClient(conn)})
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return err
	}
	f, err := feeder.Open(c)
	if errors.As(err, new(*durable.LockedError)) { // the user runs a feeder there
		return use()
	} else if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	var feeding sync.WaitGroup
	feeding.Go(func() { f.Run(running, 5*time.Second) })
	err = use()
	stop()
	feeding.Wait()
	return errors.Join(err, f.Close())
}
