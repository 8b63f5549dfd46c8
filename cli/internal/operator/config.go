package operator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/services/mirror"
)

// NewConfig returns the command "lacre config".
func NewConfig(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "config",
		Short: "Print example configurations, and list and check your own",
	}, newConfigList(a), newConfigShow(a), newConfigExample(a), newConfigValidate(a))
}

func newConfigExample(a *base.App) *cobra.Command {
	return &cobra.Command{
		Use:   "example SERVICE",
		Short: "Print a service's configuration with a comment on every key",
		Long: `Prints the example configuration of a service, which is one of
` + strings.Join(serviceconfig.Names, ", ") + `.
The same files are in deploy/config.`,
		Example:   `  lacre config example ledger > ledger.yaml`,
		ValidArgs: serviceconfig.Names,
		Args:      base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			text, err := serviceconfig.Example(args[0])
			if unknown := (*serviceconfig.UnknownError)(nil); errors.As(err, &unknown) {
				return base.Usage("%w", err)
			}
			if err != nil {
				return err
			}
			_, err = a.Out.Write(text)
			return err
		},
	}
}

// judgedConfig is the outcome of `config validate`.
type judgedConfig struct {
	File     string                  `json:"file"`
	Service  string                  `json:"service"`
	Valid    bool                    `json:"valid"`
	Problems []serviceconfig.Problem `json:"problems"`
}

func newConfigValidate(a *base.App) *cobra.Command {
	var textOnly bool
	c := a.Reading(&cobra.Command{
		Use:   "validate SERVICE FILE",
		Short: "Check a service's configuration, and the files that it names",
		Long: `Parses the file as the service does, rejecting unknown keys, and checks every
file that it refers to. Key files must exist, parse and be readable only by
their owner. A replica's ledger must have been created. A store for evidence or
raw vectors must be able to write, read and delete a test object. All problems
are printed with line numbers.

SERVICE is one of ` + strings.Join(serviceconfig.Names, ", ") + `,
or "auto".

Exit code: 0 no problems; 1 problems found.`,
		Example: `  lacre config validate ledger /etc/lacre/ledger.yaml
  lacre config validate auto institute/nodes/replica-institute/config.yaml --json
  lacre config validate ingest deploy/config/ingest.yaml --text-only`,
		Args: base.Exactly(2),
		RunE: func(_ *cobra.Command, args []string) error { return runValidate(a, args[0], args[1], !textOnly) },
	})
	c.Flags().BoolVar(&textOnly, "text-only", false, "check only this file, not those that it names")
	a.Summarising(c)
	return c
}

func runValidate(a *base.App, service, file string, withFiles bool) error {
	text, err := config.Read(file)
	if err != nil {
		return err
	}
	if service == "auto" {
		if service, err = serviceconfig.Detect(text); err != nil {
			return &base.ExitError{Code: base.ExitRefuted, Err: fmt.Errorf("%s: %w", file, err)}
		}
	}
	problems, err := serviceconfig.Validate(service, file, text, withFiles)
	if unknown := (*serviceconfig.UnknownError)(nil); errors.As(err, &unknown) {
		return base.Usage("%w", err)
	}
	if err != nil {
		return err
	}
	if c := new(mirror.Config); service == "mirror" && config.Decode(text, c) == nil && c.Database.Warning() != "" {
		a.Say(warn.Operation+"%s", c.Database.Warning())
	}
	judged := judgedConfig{File: file, Service: service, Problems: problems,
		Valid: !slices.ContainsFunc(problems, func(p serviceconfig.Problem) bool { return !p.Unchecked })}
	if judged.Problems == nil {
		judged.Problems = []serviceconfig.Problem{}
	}
	var b strings.Builder
	for _, p := range problems {
		at := file
		if p.Line > 0 {
			at = fmt.Sprintf("%s:%d", file, p.Line)
		}
		if p.Unchecked {
			at += ": not checked"
		}
		escape.Fprintf(&b, "%s: %s\n", at, p.Text)
	}
	if judged.Valid {
		escape.Fprintf(&b, "%s: no problem found, for lacre-%s\n", file, service)
	}
	verdict := base.Exit(base.RefutedIf(!judged.Valid))
	return cmp.Or(a.Answer(judged, b.String(), summariseConfig(judged, withFiles)), verdict)
}

// Ports returns the ports of the services, and that of the monitor, which has a flag instead of a configuration file.
func Ports() []serviceconfig.Port {
	monitor := serviceconfig.Port{Service: "monitor", Number: 7499, Key: "--metrics", Protocol: "HTTP",
		Reach: "Prometheus, on this machine; off without the flag"}
	return append(slices.Clone(serviceconfig.Ports), monitor)
}

// NewPorts returns the help topic on ports.
func NewPorts() *cobra.Command {
	var b strings.Builder
	b.WriteString("Default ports of the examples and of \"lacre init\". Each can be changed in the configuration:\n\n")
	for _, p := range Ports() {
		escape.Fprintf(&b, "  %-9s %d  %-14s %-24s %s\n", p.Service, p.Number, p.Key, p.Protocol, p.Reach)
	}
	b.WriteString("\nEvery gRPC connection uses TLS with pinned keys, so no proxy may terminate TLS between two nodes.\n")
	return &cobra.Command{Use: "ports", Short: "The ports of the services", Long: b.String()}
}
