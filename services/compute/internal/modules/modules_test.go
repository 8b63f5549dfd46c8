package modules

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
)

func TestOpenIgnoresWhatMacOSAdds(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "._"+digest.Zero.String()+suffix), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(t.Context(), dir, nil, slog.New(slog.DiscardHandler)); err != nil {
		t.Error(err)
	}
}
