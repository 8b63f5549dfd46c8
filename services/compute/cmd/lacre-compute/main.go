// Command lacre-compute runs one compute service from a configuration file.
package main

import (
	"context"
	"log/slog"
	"os"

	"github.com/lacre-metrology/lacre/platform/daemon"
	"github.com/lacre-metrology/lacre/services/compute"
	"github.com/lacre-metrology/lacre/services/compute/internal/endorse"
)

func main() {
	endorse.AddSpareThreads()
	os.Exit(daemon.MainReloading("compute", os.Args[1:], os.Stderr,
		func(ctx context.Context, c compute.Config, reload func(func(compute.Config) error), log *slog.Logger) error {
			service, err := compute.New(ctx, c, log)
			if err != nil {
				return err
			}
			reload(service.Reload)
			return service.Run(ctx)
		}))
}
