package daemon_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/daemon"
)

func TestProbe(t *testing.T) {
	type probed struct {
		Admin admin.Config `yaml:"admin" doc:"the admin port"`
	}
	expect := func(listen string, want int, says string) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "config.yaml")
		text := fmt.Appendf(nil, "admin: {listen: %q, public: true}\n", listen)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		var stderr bytes.Buffer
		got := daemon.Main[probed]("test", []string{"--config", path, "--probe"}, &stderr, nil)
		if got != want || !strings.Contains(stderr.String(), says) {
			t.Errorf("%q: exit %d, want %d; said %q, want %q in it", listen, got, want, &stderr, says)
		}
	}
	port, err := admin.New(admin.Config{Listen: "127.0.0.1:0", Public: true}, admin.Options{
		Registry: admin.NewRegistry(), Logger: slog.New(slog.DiscardHandler),
		Ready: func() map[string]bool { return map[string]bool{"ordering": false} },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- port.Run(ctx) }()
	address := port.Addr().String()
	expect(address, daemon.ExitOK, "") // alive, although not ready
	expect(strings.TrimPrefix(address, "127.0.0.1"), daemon.ExitOK, "")
	stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	for says, handler := range map[string]http.HandlerFunc{
		"404":             http.NotFound,
		"does not answer": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		other := httptest.NewServer(handler)
		expect(other.Listener.Addr().String(), daemon.ExitFailed, says)
		other.Close()
	}
	expect("", daemon.ExitFailed, "set admin.listen")
}
