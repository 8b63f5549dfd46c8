package demo

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// TestDemoHolds runs the demonstration with few passes: everything that `make
// demo` claims must hold here too.
func TestDemoHolds(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var out strings.Builder
	o := Options{Dir: t.TempDir(), Meters: 3, Passes: 60, Details: true, Out: &out}
	if os.Getenv("LACRE_TEST_LOG") != "" {
		o.Log = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	err := Run(ctx, o)
	t.Logf("%s", out.String())
	if err != nil {
		t.Fatal(err)
	}
	if want := fmt.Sprintf(", record version %d\n", state.RecordVersion); !strings.Contains(out.String(), want) {
		t.Errorf("the output lacks %q", want)
	}
	picture, err := os.ReadFile(filepath.Join(o.Dir, PictureFile))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(picture, expected(t, o.withDefaults())) {
		t.Error("the picture is not that of the simulated vehicles")
	}
}
