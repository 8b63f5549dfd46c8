package operator

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// witnessFeed is the command line of `witness feed`.
type witnessFeed struct {
	base.Target
	trust     base.TrustFlags
	key       feederKey
	dir       string
	witnesses string
	listen    string
	every     time.Duration
	once      bool
}

func newWitnessFeed(a *base.App) *cobra.Command {
	var r witnessFeed
	c := a.Reading(&cobra.Command{
		Use:   "feed",
		Short: "Run the network's feeder: have witnesses cosign each new checkpoint",
		Long: `Reads the newest checkpoint from the replicas, signs it if it is certified and
extends the previous one, and asks every witness to cosign it. Run only one
feeder per network, because witnesses know one key per ledger
(docs/operate/witnesses.md).

A checkpoint with enough cosignatures is written to DIR/public, which any web
server can serve; --listen serves it directly, at /checkpoint. DIR also stores
the last signed checkpoint. If that is lost or stale, the feeder recovers by
asking the witnesses for their current size.

--once runs a single round and prints the result.

Exit code with --once: 0 enough witnesses cosigned; 1 a witness or the replicas
have a different ledger; 2 too few witnesses cosigned.`,
		Example: `  lacre witness feed --key feeder.pem --witnesses witnesses --dir feeder --listen 127.0.0.1:7480
  lacre witness feed --key feeder.pem --witnesses witnesses --dir feeder --once --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if err := r.key.check(); err != nil {
				return err
			}
			if r.every < time.Second {
				return base.Usage("--every is %s, want at least 1s", r.every)
			}
			return r.key.Use(c.Context(), a, func(signer crypto.Signer) error { return runFeeder(c.Context(), a, &r, signer) })
		},
	})
	r.Flags(c)
	r.trust.Flags(c)
	f := c.Flags()
	r.key.flags(f)
	witnessesVar(f, &r.witnesses)
	f.StringVar(&r.dir, "dir", "feeder", "the feeder's directory, created if necessary")
	f.StringVar(&r.listen, "listen", "", "HOST:PORT on which to serve the cosigned checkpoint, over plain HTTP")
	base.DurationVar(f, &r.every, "every", time.Minute, "how often to ask the replicas and the witnesses")
	f.BoolVar(&r.once, "once", false, "run one round, print the result and exit")
	return c
}

func runFeeder(ctx context.Context, a *base.App, r *witnessFeed, signer crypto.Signer) (err error) {
	c := feeder.Config{Dir: r.dir, Key: signer, Log: slog.New(slog.NewTextHandler(a.Err, nil))}
	if c.Trust, err = r.trust.Required(&r.Target); err != nil {
		return err
	}
	if c.Policy, err = witnessPolicy(r.witnesses); err != nil {
		return err
	}
	replicas, err := r.Endpoints(recordv1.Role_ROLE_REPLICA)
	if err != nil {
		return err
	}
	for _, e := range replicas { // the feeder compares the replicas' checkpoints
		conn, err := r.Dial(ctx, e, rpcclient.Options{})
		if err != nil {
			return err
		}
		c.Replicas = append(c.Replicas, feeder.Replica{Name: e.Address, Client: ledgerv1.NewLedgerServiceClient(conn)})
	}
	if err := os.MkdirAll(r.dir, 0o755); err != nil { //nolint:gosec // a web server reads it.
		return err
	}
	f, err := feeder.Open(c)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if r.once {
		return feedOnce(ctx, a, f)
	}
	if r.listen != "" {
		stop, err := serveWitnessed(ctx, a, r.listen, f.Handler())
		if err != nil {
			return err
		}
		defer stop()
	}
	f.Run(ctx, r.every)
	return nil
}

func feedOnce(ctx context.Context, a *base.App, f *feeder.Feeder) error {
	round, err := f.Feed(ctx)
	if errors.As(err, new(*feeder.ForkError)) {
		return &base.ExitError{Code: base.ExitRefuted, Err: err}
	}
	if round == nil {
		return err
	}
	if failed := a.Print(round, round.String()); failed != nil || err != nil {
		return errors.Join(err, failed)
	}
	for _, w := range round.Witnesses {
		if w.Conflict {
			return base.Exit(base.ExitRefuted)
		}
	}
	if !round.Reached {
		return base.Exit(base.ExitUndecidable)
	}
	return nil
}

// serveWitnessed serves the feeder's small files over HTTP, and disconnects slow clients.
func serveWitnessed(ctx context.Context, a *base.App, address string, handler http.Handler) (stop func(), err error) {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--listen: %w", err)
	}
	server := &http.Server{Handler: handler, ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second,
		MaxHeaderBytes: 8 << 10, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)}
	go server.Serve(listener) //nolint:errcheck // it ends with stop.
	a.Say("serving http://%s/%s", listener.Addr(), feeder.CheckpointFile)
	return func() { server.Close() }, nil //nolint:errcheck // readers lose a connection, nothing else.
}
