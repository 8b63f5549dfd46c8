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
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/settings/tsaconfig"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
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

	stamps stampFlags

	configPath    string
	preferredPath string
	file          *feeder.ServiceConfig // nil without a configuration file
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

"lacre config example feeder" prints a file for --config. The feeder rereads the
replicas from that file, or else from the network directory, while it runs.

Exit code with --once: 0 success; 1 a witness or the replicas have a different
ledger; 2 too few witnesses cosigned, an authority failed, or a time stamp could
not be published.`,
		Example: `  lacre witness feed --config /var/lib/lacre/feeder/config.yaml
  lacre witness feed --key feeder.pem --witnesses witnesses --dir feeder --once --json
  lacre witness feed --tsa https://tsa.example/ --authorities authorities.pem --dir feeder`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			a.NoEffect(c, "on the feeder, which reads only public checkpoints", "as")
			if err := r.configure(c.Flags()); err != nil {
				return err
			}
			return r.run(c.Context(), a)
		},
	})
	r.Flags(c)
	r.trust.Flags(c)
	f := c.Flags()
	f.StringVar(&r.configPath, "config", "", "configuration `file`, instead of the other flags")
	f.StringVar(&r.preferredPath, "prefer-config", "",
		"like --config if the `file` exists; the other flags supply what it omits")
	r.key.flags(f)
	witnessesVar(f, &r.witnesses)
	f.StringVar(&r.dir, "dir", "feeder", "the feeder's `directory`, created if necessary")
	f.StringVar(&r.listen, "listen", "", "`HOST:PORT` on which to serve DIR/public and metrics, over plain HTTP")
	base.DurationVar(f, &r.every, "every", time.Minute, "how often to ask the replicas and the witnesses")
	f.BoolVar(&r.once, "once", false, "run one round, print the result and exit")
	r.stamps.declare(f)
	base.IgnoredWith(c, "config", "prefer-config")
	base.Rare(c, "prefer-config", "passphrase-file", "signer", "every", "tsa-file", "stamp-hash", "stamp-every")
	base.IgnoredWith(c, "once", "listen", "every")
	base.OnlyWith(c, "once", "json")
	base.OnlyWith(c, "key", "passphrase-file")
	base.OnlyWith(c, "tsa", "stamp-hash", "stamp-every")
	base.OnlyWith(c, "tsa-file", "stamp-hash", "stamp-every")
	return c
}

// run checks the command line, and runs the feeder with its key if it needs one.
func (r *witnessFeed) run(ctx context.Context, a *base.App) error {
	if r.every < time.Second {
		return base.Usage("--every is %s, want at least 1s", r.every)
	}
	a.QueueErr()
	if !r.once {
		hangups := make(chan os.Signal, 1)
		signal.Notify(hangups, syscall.SIGHUP) // unhandled, it would end the process; watchReplicas needs no signal
		defer signal.Stop(hangups)
	}
	if r.wantsStamps() && !r.wantsWitnesses() {
		return r.feed(ctx, a, nil)
	}
	if err := r.key.check(); err != nil {
		return err
	}
	return r.key.Use(ctx, a, func(signer crypto.Signer) error { return r.feed(ctx, a, signer) })
}

// feed runs one round, or rounds until ctx ends. signer is nil if there are no witnesses.
func (r *witnessFeed) feed(ctx context.Context, a *base.App, signer crypto.Signer) error {
	for {
		running, restart := context.WithCancelCause(ctx)
		err := r.openAndFeed(running, a, signer, restart)
		restart(nil)
		if ctx.Err() != nil || !errors.Is(context.Cause(running), lifecycle.ErrRestart) {
			return err
		}
	}
}

// openAndFeed is like feed, for one instance of the feeder. See connect for restart.
func (r *witnessFeed) openAndFeed(ctx context.Context, a *base.App, signer crypto.Signer,
	restart context.CancelCauseFunc) (err error) {
	config, err := r.feederConfig(a, signer)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(r.dir, 0o755); err != nil { //nolint:gosec // a web server reads it.
		return err
	}
	f, err := feeder.Open(*config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	disconnect, err := r.connect(ctx, f, restart)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	if r.once {
		awaitFollower(ctx, f)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return feedOnce(ctx, a, f)
	}
	return r.serve(ctx, a, f)
}

// feederConfig reads the files that the settings name.
func (r *witnessFeed) feederConfig(a *base.App, signer crypto.Signer) (*feeder.Config, error) {
	stamping, err := r.stamping()
	if err != nil {
		return nil, err
	}
	bundle, err := r.trustBundle()
	if err != nil {
		return nil, err
	}
	config := &feeder.Config{
		Dir:      r.dir,
		Key:      signer,
		Trust:    bundle,
		Stamping: stamping,
		Log:      a.Logger(),
	}
	if signer != nil {
		config.Policy, err = witnessPolicy(r.witnesses)
		if err != nil {
			return nil, err
		}
	}
	return config, nil
}

// feedOnce runs one round and prints it. The error sets the exit code that the command's help describes.
func feedOnce(ctx context.Context, a *base.App, f *feeder.Feeder) error {
	round, err := f.Feed(ctx)
	if errors.As(err, new(*feeder.ForkError)) {
		return &base.ExitError{Code: base.ExitRefuted, Err: escape.LaidOut(err)} // it shows two certificates
	}
	if round == nil {
		return err
	}
	printErr := a.Print(round, escape.Fields(round).String()) // a round that partly failed is printed too
	if err != nil || printErr != nil {
		return errors.Join(err, printErr)
	}
	for _, w := range round.Witnesses {
		if w.Conflict {
			return base.Exit(base.ExitRefuted)
		}
	}
	tooFewWitnesses := f.Policy != nil && !round.Reached
	stampFailed := round.Stamped != nil && len(round.Stamped.Problems) > 0
	if tooFewWitnesses || stampFailed {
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

// stampFlags are the flags of `witness feed` for time stamps. No error quotes a URL, because it may have a password.
type stampFlags struct {
	urls        []string
	urlFile     string
	authorities string
	hash        string
	every       time.Duration
}

func (s *stampFlags) declare(f *pflag.FlagSet) {
	f.StringArrayVar(&s.urls, "tsa", nil, "`URL` of a time-stamping authority; can be repeated")
	f.StringVar(&s.urlFile, "tsa-file", "", "private `file` with one such URL per line, for URLs with a password")
	base.AuthoritiesFlag(f, &s.authorities)
	f.StringVar(&s.hash, "stamp-hash", "sha256", "hash function for time stamps: sha256, sha384 or sha512")
	base.DurationVar(f, &s.every, "stamp-every", 24*time.Hour, "how often to obtain a time stamp")
}

// wanted reports whether any flag asks for time stamps.
func (s *stampFlags) wanted() bool {
	return len(s.urls) > 0 || s.urlFile != "" || s.authorities != ""
}

// config returns the settings for time stamps, or nil if none are wanted.
func (s *stampFlags) config() (*feeder.Stamping, error) {
	fromFile, err := tsaconfig.ReadURLs(s.urlFile)
	if errors.As(err, new(*tsaconfig.ExposedError)) {
		return nil, base.Usage("--tsa-file: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("--tsa-file: %w", err)
	}
	addresses := slices.Concat(s.urls, fromFile)
	hash, hashIsKnown := tsaconfig.Hashes[s.hash]
	switch {
	case !hashIsKnown:
		return nil, base.Usage("--stamp-hash is %q, want sha256, sha384 or sha512", s.hash)
	case s.every < time.Second:
		return nil, base.Usage("--stamp-every is %s, want at least 1s", s.every)
	case !s.wanted():
		return nil, nil
	case len(addresses) == 0:
		return nil, base.Usage("time stamps need a URL in --tsa or --tsa-file")
	case s.authorities == "":
		return nil, base.Usage("time stamps need --authorities FILE")
	}
	urls, err := tsaconfig.ParseURLs(addresses)
	if err != nil {
		return nil, base.Usage("%w", err)
	}
	authorities, err := base.ReadAuthorities(s.authorities)
	if err != nil {
		return nil, err
	}
	return &feeder.Stamping{URLs: urls, Authorities: authorities, Hash: hash, Every: s.every}, nil
}
