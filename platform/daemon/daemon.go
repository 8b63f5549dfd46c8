// Package daemon provides what all service programs share: flags, one configuration file, signal handling and exit
// codes.
package daemon

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/settings/reloading"
	"github.com/lacre-metrology/lacre/internal/system/logqueue"
	"github.com/lacre-metrology/lacre/internal/text/redact"
	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/version"
)

// Stderr returns writers to standard error for a long-running program that does not use Main. Call it before any use
// of gRPC. From then on, a closed pipe on standard output or error no longer ends the process.
//
// A write to log never blocks: the line waits in a bounded queue, or is dropped and counted in the next written line.
// Use last before the program exits: it drops nothing, and waits for at most 2 s until the queue is written. An
// empty write only waits.
func Stderr() (log, last io.Writer) {
	queue := logqueue.To(os.Stderr)
	last = queue.Last()
	return queue, last
}

// Retired returns an error that reports that this node has permanently left the network. A service that exits with
// it must not be restarted.
func Retired(why string) error { return &retiredError{why} }

type retiredError struct{ why string }

func (e *retiredError) Error() string { return e.why }

// Main reads the configuration of type C from the file that -config names, runs the service until SIGINT or SIGTERM,
// and returns the exit code. The callback should return nil after a requested stop. Logs go to stderr as JSON,
// through a bounded queue (see Stderr). If the callback returns lifecycle.ErrRestart, it is called again.
func Main[C any](name string, args []string, stderr io.Writer,
	run func(ctx context.Context, c C, log *slog.Logger) error) int {
	return MainReloading(name, args, stderr,
		func(ctx context.Context, c C, _ func(func(C) error), log *slog.Logger) error {
			return run(ctx, c, log)
		})
}

// MainReloading is like Main for a service that can reload part of its configuration. The service's function (run)
// enables reloading by registering a handler with the function that it receives (reload). The handler is called
// on SIGHUP, and within a second after the file's content has changed. If the file is invalid or the handler rejects
// it, the error is logged and nothing changes. A SIGHUP to a service without a handler is only logged.
func MainReloading[C any](name string, args []string, stderr io.Writer,
	run func(ctx context.Context, c C, reload func(apply func(C) error), log *slog.Logger) error) int {
	queue := logqueue.To(stderr)
	defer queue.Flush()
	stderr = queue.Last()
	path, says, probing, err := parse(name, args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		says = shortHelp(name, new(C))
	case err != nil:
		fmt.Fprintf(stderr, "lacre-%s: %v; see lacre-%[1]s --help\n", name, err) //nolint:errcheck // there is nowhere else to say it.
		return ExitUsage
	}
	if says != "" {
		if _, err := os.Stdout.WriteString(says); err != nil {
			return ExitFailed
		}
		return ExitOK
	}
	TuneMemory()
	c, reloader, err := reloading.Load[C](path)
	if err != nil {
		fmt.Fprintf(stderr, "lacre-%s: %v\n", name, redact.Error(err)) //nolint:errcheck // nowhere else to report it.
		if why, known := cause.Of(err); known {
			fmt.Fprintln(stderr, why) //nolint:errcheck // as above.
		}
		return ExitUsage
	}
	if probing {
		if err := probe(c); err != nil {
			fmt.Fprintf(stderr, "lacre-%s: %v\n", name, err) //nolint:errcheck // as above.
			return ExitFailed
		}
		return ExitOK
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process immediately
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // unhandled, it would end the process
	defer signal.Stop(hangups)
	err = reloader.Serve(ctx, c, hangups, queue.JSON().With("service", name), run)
	return exitCode(ctx, err, queue.Last().JSON().With("service", name))
}

// exitCode logs why a service has ended, and returns the exit code.
func exitCode(ctx context.Context, err error, log *slog.Logger) int {
	switch {
	case err == nil:
		return ExitOK
	case reason.Of(err) == reason.DataLoss:
		log.ErrorContext(ctx, "stored data is damaged; keep the directory, and follow docs/operate/incidents.md#data-loss",
			"error", err)
		return ExitDataLoss
	case reason.Of(err) == reason.UnsupportedVersion:
		log.ErrorContext(ctx, "this program is too old for the stored data; nothing is lost, install a newer build",
			"error", err)
		return ExitOldBuild
	case errors.As(err, new(*retiredError)):
		log.InfoContext(ctx, "this node is no longer in service", "reason", err)
		return ExitRetired
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		return ExitOK // stopped while it was starting
	default:
		if why, known := cause.Of(err); known {
			log = log.With("remedy", why.String())
		}
		log.ErrorContext(ctx, "stopped", "error", err)
		return ExitFailed
	}
}

// parse parses a command line. It returns the configuration's path and whether to probe the service, or the text
// to print instead of running.
func parse(name string, args []string) (path, says string, probing bool, err error) {
	flags := flag.NewFlagSet(name, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar(&path, "config", "", "")
	flags.BoolVar(&probing, "probe", false, "")
	showVersion := flags.Bool("version", false, "")
	switch err := flags.Parse(args); {
	case err != nil:
		return "", "", false, err
	case flags.NArg() > 0:
		return "", "", false, fmt.Errorf("no arguments are accepted, got %q", flags.Args())
	case *showVersion:
		return "", fmt.Sprintf("lacre-%s %s\n", name, version.String()), false, nil
	case path == "":
		return "", "", false, errors.New("--config FILE is missing")
	}
	return path, "", probing, nil
}
