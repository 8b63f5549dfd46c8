package command

import (
	"runtime"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/platform/version"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

func newVersion(a *base.App) *cobra.Command {
	return a.Reading(&cobra.Command{
		Use:   "version",
		Short: "Show the version of this program and of its built-in modules",
		Example: `  lacre version
  lacre version --json`,
		Args: base.Exactly(0),
		RunE: func(*cobra.Command, []string) error {
			type module struct {
				Name   string        `json:"module"`
				Digest digest.Digest `json:"module_sha256"`
			}
			usual := instrument.Default().Current()
			v := struct {
				Version string   `json:"version"`
				Go      string   `json:"go"`
				Profile string   `json:"sandbox_profile"`
				module           // the default module
				Modules []module `json:"modules"`
			}{Version: version.String(), Go: runtime.Version(), Profile: profile.Version,
				module: module{usual.Name + " " + usual.Version, usual.Digest}}
			text := escape.Sprintf("lacre    %s (%s)\nsandbox  profile %s\n", v.Version, v.Go, v.Profile)
			for _, i := range instrument.All() {
				for _, m := range i.Modules {
					one := module{m.Name + " " + m.Version, m.Digest}
					v.Modules = append(v.Modules, one)
					text += escape.Sprintf("module   %s, SHA-256 %s\n", one.Name, one.Digest)
				}
			}
			return a.Print(v, text)
		},
	})
}
