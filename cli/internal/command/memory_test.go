package command

import (
	"io"
	"runtime"
	"strings"
	"testing"
	"weak"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// The models run many thousands of commands in one process.
func TestAFinishedCommandIsFreed(t *testing.T) {
	root := newRoot(&base.App{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard})
	root.SetArgs([]string{"version"})
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	flags := map[string]weak.Pointer[pflag.Flag]{}
	var collect func(c *cobra.Command)
	collect = func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) { flags[c.CommandPath()+" --"+f.Name] = weak.Make(f) })
		for _, child := range c.Commands() {
			collect(child)
		}
	}
	collect(root)

	runtime.GC()
	var kept []string
	for name, f := range flags {
		if f.Value() != nil {
			kept = append(kept, name)
		}
	}
	if len(kept) > 0 {
		t.Errorf("%d of %d flags are still in memory, such as %s", len(kept), len(flags), kept[0])
	}
}
