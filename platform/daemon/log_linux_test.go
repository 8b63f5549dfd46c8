package daemon_test

import (
	"context"
	"errors"
	"io"
	"log"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc/grpclog"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/platform/daemon"
)

const (
	configVariable = "LACRE_TEST_SERVICE_CONFIG"
	lastWords      = "the reason for the exit"
)

// talkativeService logs more than a pipe holds through every logger of a process. It then ends as c.Name specifies.
func talkativeService(ctx context.Context, c config, logger *slog.Logger) error {
	text := strings.Repeat("x", 1000)
	for range 500 {
		logger.InfoContext(ctx, text)
		slog.InfoContext(ctx, text)
		_ = log.Output(0, text) // as net/http does
		grpclog.Error(text)
	}
	switch c.Name {
	case "stop":
		_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
		<-ctx.Done()
		return nil
	case "grpc":
		grpclog.Fatal(lastWords)
	}
	return errors.New(lastWords)
}

func pipe(t *testing.T) (reader, writer *os.File) {
	t.Helper()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = errors.Join(reader.Close(), writer.Close()) })
	return reader, writer
}

func TestALogNeverStopsAService(t *testing.T) {
	if path := os.Getenv(configVariable); path != "" {
		os.Exit(daemon.Main("test", []string{"-config", path}, os.Stderr, talkativeService)) //nolint:forbidigo // main.
	}
	testshort.StartsProcesses(t)
	_, unread := pipe(t)
	gone, closed := pipe(t)
	gone.Close()
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { full.Close() })

	for end, want := range map[string]int{"stop": daemon.ExitOK, "fail": daemon.ExitFailed, "grpc": 1} {
		path := filepath.Join(t.TempDir(), "config.yaml")
		if err := os.WriteFile(path, []byte("name: "+end), 0o600); err != nil {
			t.Fatal(err)
		}
		read := new(strings.Builder)
		services := make(map[string]*exec.Cmd)
		for name, stderr := range map[string]io.Writer{"read": read, "unread": unread, "closed": closed, "full": full} {
			service := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
			service.Env = append(os.Environ(), configVariable+"="+path)
			service.Stderr = stderr
			if err := service.Start(); err != nil {
				t.Fatal(err)
			}
			services[name] = service
		}
		for name, service := range services {
			err := service.Wait()
			if service.ProcessState.ExitCode() != want {
				t.Errorf("%s, with a log that is %s: %v, want exit code %d", end, name, err, want)
			}
		}
		if end != "stop" && !strings.Contains(read.String(), lastWords) {
			t.Errorf("%s: the log lacks the last line", end)
		}
	}
}
