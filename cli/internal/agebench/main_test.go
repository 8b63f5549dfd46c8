package agebench_test

import (
	"context"
	"log/slog"
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/platform/daemon"
	"github.com/lacre-metrology/lacre/services/approval"
	"github.com/lacre-metrology/lacre/services/compute"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/services/ledger"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// TestMain puts the programs on the PATH.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"lacre": func() { exit(command.Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) },
		"lacre-ledger": service("ledger", func(_ context.Context, c replica.Config, log *slog.Logger) (runner, error) {
			return ledger.New(c, log)
		}),
		"lacre-compute": service("compute", func(ctx context.Context, c compute.Config, log *slog.Logger) (runner, error) {
			return compute.New(ctx, c, log)
		}),
		"lacre-ingest": service("ingest", func(_ context.Context, c ingest.Config, log *slog.Logger) (runner, error) {
			return ingest.New(c, log)
		}),
		"lacre-approval": service("approval", func(_ context.Context, c approval.Config,
			log *slog.Logger) (runner, error) {
			return approval.New(c, log)
		}),
	})
}

func exit(code int) {
	os.Exit(code) //nolint:forbidigo // this is the main function of a child process.
}

type runner interface {
	Run(ctx context.Context) error
}

// service returns the main function of a service.
func service[C any](name string, open func(context.Context, C, *slog.Logger) (runner, error)) func() {
	return func() {
		exit(daemon.Main(name, os.Args[1:], os.Stderr, func(ctx context.Context, c C, log *slog.Logger) error {
			s, err := open(ctx, c, log)
			if err != nil {
				return err
			}
			return s.Run(ctx)
		}))
	}
}
