package operator

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/portable"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/platform/userfile"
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

	tsa                             []string
	tsaFile, authorities, stampHash string
	stampEvery                      time.Duration
}

func newWitnessFeed(a *base.App) *cobra.Command {
	var r witnessFeed
	c := a.Reading(&cobra.Command{
		Use:   "feed",
		Short: "Run the network's feeder: have checkpoints cosigned and time-stamped",
		Long: `Reads the newest checkpoint from the replicas, signs it if it is certified and
extends the previous one, and asks every witness to cosign it. Run only one
feeder per network, because witnesses know one key per ledger
(docs/operate/witnesses.md).

A checkpoint with enough cosignatures is written to DIR/public, which any web
server can serve; --listen serves it directly, at /checkpoint. DIR also stores
the last signed checkpoint. If that is lost or stale, the feeder recovers by
asking the witnesses for their current size.

With --tsa or --tsa-file, the feeder also obtains RFC 3161 time stamps, daily
and when an epoch ends (docs/operate/timestamps.md). That needs neither --key
nor --witnesses. Back up DIR/public/timestamps: lost stamps cannot be replaced.
--listen also serves /timestamps/ and /metrics.

--once runs a single round and prints the result.

Exit code with --once: 0 success; 1 a witness or the replicas have a different
ledger; 2 too few witnesses cosigned, an authority failed, or a time stamp could
not be published.`,
		Example: `  lacre witness feed --key feeder.pem --witnesses witnesses --dir feeder --listen 127.0.0.1:7480
  lacre witness feed --key feeder.pem --witnesses witnesses --dir feeder --once --json
  lacre witness feed --tsa https://tsa.example/ --authorities authorities.pem --dir feeder`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if r.every < time.Second {
				return base.Usage("--every is %s, want at least 1s", r.every)
			}
			if (len(r.tsa) > 0 || r.tsaFile+r.authorities != "") && r.witnesses+r.key.File+r.key.Program == "" {
				return runFeeder(c.Context(), a, &r, nil)
			}
			if err := r.key.check(); err != nil {
				return err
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
	f.StringVar(&r.listen, "listen", "", "HOST:PORT on which to serve DIR/public and metrics, over plain HTTP")
	base.DurationVar(f, &r.every, "every", time.Minute, "how often to ask the replicas and the witnesses")
	f.BoolVar(&r.once, "once", false, "run one round, print the result and exit")
	f.StringArrayVar(&r.tsa, "tsa", nil, "`URL` of a time-stamping authority; can be repeated")
	f.StringVar(&r.tsaFile, "tsa-file", "", "private `file` with one such URL per line, for URLs with a password")
	base.AuthoritiesFlag(f, &r.authorities)
	f.StringVar(&r.stampHash, "stamp-hash", "sha256", "hash function for time stamps: sha256, sha384 or sha512")
	base.DurationVar(f, &r.stampEvery, "stamp-every", 24*time.Hour, "how often to obtain a time stamp")
	return c
}

// stamping returns the settings for time stamps, or nil if none are wanted. Its errors never quote a URL.
func (r *witnessFeed) stamping() (s *feeder.Stamping, err error) {
	addresses := r.tsa
	if r.tsaFile != "" {
		text, err := userfile.ReadText(r.tsaFile)
		if err != nil {
			return nil, fmt.Errorf("--tsa-file: %w", err)
		}
		if info, err := os.Stat(r.tsaFile); err == nil && info.Mode()&0o007 != 0 { // the group may have access
			if err := portable.CheckPrivate(r.tsaFile, info); err != nil {
				return nil, base.Usage("--tsa-file: %w", err)
			}
		}
		addresses = append(addresses, strings.Fields(string(text))...)
	}
	hashes := map[string]crypto.Hash{"sha256": crypto.SHA256, "sha384": crypto.SHA384, "sha512": crypto.SHA512}
	s = &feeder.Stamping{Hash: hashes[r.stampHash], Every: r.stampEvery}
	switch {
	case s.Hash == 0:
		return nil, base.Usage("--stamp-hash is %q, want sha256, sha384 or sha512", r.stampHash)
	case s.Every < time.Second:
		return nil, base.Usage("--stamp-every is %s, want at least 1s", s.Every)
	case len(addresses) == 0 && r.tsaFile+r.authorities == "":
		return nil, nil
	case len(addresses) == 0 || r.authorities == "":
		return nil, base.Usage("time stamps need --authorities FILE, and a URL in --tsa or --tsa-file")
	}
	for i, address := range addresses {
		u, err := url.Parse(address)
		// An unescaped "/", "?" or "#" in a password would move parts of it into the host and path, which are logged.
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" ||
			strings.Contains(u.EscapedPath()+u.RawQuery+u.Fragment, "@") {
			return nil, base.Usage("the URL of authority %d is malformed: want http[s]://[USER:PASSWORD@]HOST/PATH, "+
				"with special characters percent-encoded", i+1)
		}
		s.URLs = append(s.URLs, u)
	}
	s.Authorities, err = base.ReadAuthorities(r.authorities)
	return s, err
}

// runFeeder runs the feeder. signer is nil if there are no witnesses.
func runFeeder(ctx context.Context, a *base.App, r *witnessFeed, signer crypto.Signer) (err error) {
	c := feeder.Config{Dir: r.dir, Key: signer, Log: slog.New(slog.NewTextHandler(a.Err, nil))}
	if c.Stamping, err = r.stamping(); err != nil {
		return err
	}
	if c.Trust, err = r.trust.Required(&r.Target); err != nil {
		return err
	}
	if signer != nil {
		if c.Policy, err = witnessPolicy(r.witnesses); err != nil {
			return err
		}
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
		stop, err := serveWitnessed(ctx, a, r.listen, f)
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
	if f.Policy != nil && !round.Reached || round.Stamped != nil && len(round.Stamped.Problems) > 0 {
		return base.Exit(base.ExitUndecidable)
	}
	return nil
}

// serveWitnessed serves the feeder's small files over HTTP, and disconnects slow clients.
func serveWitnessed(ctx context.Context, a *base.App, address string, f *feeder.Feeder) (stop func(), err error) {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--listen: %w", err)
	}
	server := &http.Server{Handler: f.Handler(), ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second,
		MaxHeaderBytes: 8 << 10, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)}
	go server.Serve(listener) //nolint:errcheck // it ends with stop.
	path := feeder.CheckpointFile
	if f.Policy == nil {
		path = feeder.TimestampsDir + "/index"
	}
	a.Say("serving http://%s/%s", listener.Addr(), path)
	return func() { server.Close() }, nil //nolint:errcheck // readers lose a connection, nothing else.
}
