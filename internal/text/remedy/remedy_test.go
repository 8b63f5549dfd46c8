package remedy_test

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

func TestWithKeepsTheCause(t *testing.T) {
	err := remedy.With(fs.ErrNotExist, "mount the disk")
	if !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%v does not wrap its cause", err)
	}
	if want := "file does not exist. Remedy: mount the disk"; err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
	if err := remedy.With(nil, "mount the disk"); err != nil {
		t.Errorf("a success became %v", err)
	}
}

func TestSplit(t *testing.T) {
	full := remedy.With(errors.New("full"), "wait")
	busy := remedy.With(errors.New("busy"), "wait longer")
	for name, test := range map[string]struct {
		err      error
		cause    string
		remedies []string
	}{
		"none":      {errors.New("full"), "full", nil},
		"wrapped":   {fmt.Errorf("disk: %w (twice)", full), "disk: full (twice)", []string{"wait"}},
		"nested":    {remedy.With(full, "retry"), "full", []string{"wait", "retry"}},
		"joined":    {errors.Join(full, busy), "full\nbusy", []string{"wait", "wait longer"}},
		"repeated":  {errors.Join(full, full), "full\nfull", []string{"wait"}},
		"only text": {errors.New(full.Error()), "full. Remedy: wait", nil},
	} {
		cause, remedies := remedy.Split(test.err)
		if cause != test.cause || !slices.Equal(remedies, test.remedies) {
			t.Errorf("%s: got %q and %q, want %q and %q", name, cause, remedies, test.cause, test.remedies)
		}
	}
}
