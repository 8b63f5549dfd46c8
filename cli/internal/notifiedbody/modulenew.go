package notifiedbody

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/starter"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// NewModuleNew returns the command "lacre module new".
func NewModuleNew(a *base.App) *cobra.Command {
	return &cobra.Command{
		Use:   "new NAME",
		Short: "Write a folder with a working module in C, as the start of your own",
		Long: `Creates the folder NAME with the source of a small flow meter, its header and
schema, a build script, a recording with its reference value, and a README with
the next steps. The folder must not exist. Building needs a POSIX shell, and
clang and lld 13 or later.

To build an existing algorithm, call it from a copy of that source, and run
"sh build.sh entry.c algorithm.c". It may use floating point. If it includes
math.h, stdlib.h or another header of the C library, it needs wasi-libc.

The script adds checks for null pointers, array bounds, signed overflow and
shifts, which end a measurement without a value. The README describes them, and
how to switch them off with CHECKS_OFF.

NAME is also the module's name. It begins with a letter, and has at most 46 of
the characters a-z, 0-9 and -.`,
		Example: `  lacre module new heat-meter`,
		Args:    base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			name := args[0]
			if err := starter.CheckName(name); err != nil {
				return base.Usage("%w", err)
			}
			if err := starter.Write(name, name); err != nil {
				return err
			}
			a.Say("wrote the folder %s; build the module with:\n  cd %s && sh build.sh\n%s has the next steps", name,
				shell.Path(name), filepath.Join(name, "README.md"))
			return nil
		},
	}
}
