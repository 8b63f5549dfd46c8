package logqueue

import (
	"bytes"
	"io"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"google.golang.org/grpc/grpclog"
)

func isStderr(out io.Writer) bool {
	file, ok := out.(*os.File)
	return ok && file == os.Stderr
}

// stderr returns the queue of standard error. The first call must precede any use of gRPC, whose logger has no lock.
var stderr = sync.OnceValue(func() *Log {
	// A write to a closed pipe now fails, instead of ending the process. signal.Ignore would also affect children.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	l := newLog(os.Stderr)
	log.SetOutput(l) // used by slog.Default and net/http
	grpclog.SetLoggerV2(grpcLogger(l))
	return l
})

// grpcLogger returns a logger that obeys the same variables for level and verbosity as gRPC's default logger.
func grpcLogger(l *Log) grpclog.LoggerV2 {
	info := io.Discard
	warnings := io.Discard
	failures := io.Discard
	switch strings.ToLower(os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL")) {
	case "info":
		info = grpcWriter{l}
	case "warning":
		warnings = grpcWriter{l}
	case "", "error":
		failures = grpcWriter{l}
	}
	verbosity, _ := strconv.Atoi(os.Getenv("GRPC_GO_LOG_VERBOSITY_LEVEL")) // 0 if it is not a number
	return grpclog.NewLoggerV2WithVerbosity(info, warnings, failures, verbosity)
}

// grpcWriter treats a fatal line as the last one, because gRPC then exits.
type grpcWriter struct{ log *Log }

func (w grpcWriter) Write(line []byte) (int, error) {
	const timeFormat = "2006/01/02 15:04:05 "
	if bytes.Index(line, []byte("FATAL:")) == len(timeFormat) {
		return w.log.Last().Write(line)
	}
	return w.log.Write(line)
}
