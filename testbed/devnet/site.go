package devnet

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/lacre-metrology/lacre/audit/feeder"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
	"github.com/lacre-metrology/lacre/platform/loopback"
	"github.com/lacre-metrology/lacre/services/public"
)

// Site is the name of the web site's directory among the node directories. The site is not a node on the ledger.
const Site = "site"

// WithSite runs the web site (lacre-public) of a running network, and calls the callback with its address. It serves
// the site, updates the daily files and time-stamps the ledger until the callback returns.
func (n *Network) WithSite(ctx context.Context, log *slog.Logger,
	use func(ctx context.Context, url string) error) error {
	site, err := n.openSite(log)
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	reopen := func() (lifecycle.Part, error) { return n.openSite(log) }
	go func() { ended <- runRestarting(running, site, reopen) }()
	var daily sync.WaitGroup
	daily.Go(func() { n.keepDaily(running, log) })
	err = n.withStamps(ctx, log, func() error { return use(ctx, "http://"+site.Addr().String()+"/") })
	stop()
	daily.Wait()
	return errors.Join(err, <-ended)
}

// openSite opens the site on its previous port, so that saved addresses stay valid. If that port is in use, it picks
// another one.
func (n *Network) openSite(log *slog.Logger) (*public.Service, error) {
	path := founding.ConfigPath(n.Dir, Site)
	var c public.Config
	switch err := config.Load(path, &c); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	default:
		c.Witnesses = cmp.Or(c.Witnesses, filepath.Join(n.Dir, feederDir, feeder.PublicDir)) // empty in older networks
		site, err := n.newSite(c, log)
		if !errors.Is(err, syscall.EADDRINUSE) {
			return site, err
		}
	}
	free, err := loopback.Addresses(2)
	if err != nil {
		return nil, err
	}
	c = public.Config{Server: public.Server{Listen: free[0]}, Daily: config.Here + "/../../" + DailyDir,
		Ledger: n.followerConfig(config.Here + "/ledger.state"), Admin: admin.Config{Listen: free[1]},
		Witnesses: config.Here + "/../../" + feederDir + "/" + feeder.PublicDir}
	if err := writeConfig(path, &c); err != nil {
		return nil, err
	}
	if err := config.Place(path, &c); err != nil {
		return nil, err
	}
	return n.newSite(c, log)
}

// newSite adds the network's endorsers to c unless c lists some. They are not saved, because earlier releases would
// refuse the file.
func (n *Network) newSite(c public.Config, log *slog.Logger) (*public.Service, error) {
	if len(c.Endorsers) == 0 {
		for _, e := range n.ByRole(recordv1.Role_ROLE_ENDORSER) {
			c.Endorsers = append(c.Endorsers, public.Endorser{Address: e.Address, SPKI: e.SPKI})
		}
	}
	return public.New(c, log)
}

// followerConfig returns the settings for following all replicas of the network. An empty stateFile saves no state.
func (n *Network) followerConfig(stateFile string) follower.Config {
	c := follower.Config{NetworkID: n.NetworkID, State: stateFile}
	for _, replica := range n.ByRole(recordv1.Role_ROLE_REPLICA) {
		c.Replicas = append(c.Replicas, follower.Endpoint{Address: replica.Address, SPKI: replica.SPKI})
	}
	return c
}

// writeConfig writes a service's configuration with its comments, and creates the folder if necessary.
func writeConfig(path string, c any) error {
	text, err := config.Example(c)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(path, text, 0o644)
}
