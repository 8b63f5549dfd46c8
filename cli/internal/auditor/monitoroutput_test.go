package auditor

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/lacre-metrology/lacre/audit/monitor"
	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// faultyOutput fails or blocks until repaired is closed.
type faultyOutput struct {
	repaired chan struct{}
	failure  error // nil blocks
	text     strings.Builder
}

func (o *faultyOutput) Write(b []byte) (int, error) {
	select {
	case <-o.repaired:
	default:
		if o.failure != nil {
			o.text.WriteByte(b[0])
			return 1, o.failure
		}
		<-o.repaired
	}
	return o.text.Write(b)
}

func TestAMonitorWithMetricsOutlastsItsOutputAndLosesNoFinding(t *testing.T) {
	for name, failure := range map[string]error{"unread": nil, "closed": syscall.EPIPE, "full": syscall.ENOSPC} {
		t.Run(name, func(t *testing.T) {
			r := monitorRun{metrics: "127.0.0.1:0", state: filepath.Join(t.TempDir(), "state")}
			synctest.Test(t, func(t *testing.T) {
				out := &faultyOutput{repaired: make(chan struct{}), failure: failure}
				a := &base.App{Out: out, Err: io.Discard, JSON: true}
				findings := []monitor.Finding{{ID: "first"}, {ID: "second"}}
				for i := range findings {
					if err := r.report(t.Context(), a, findings[i:i+1]); err != nil {
						t.Fatal(err)
					}
				}
				if err := r.save(nil, true); err != nil {
					t.Fatal(err)
				}
				if _, err := os.Stat(r.state); !errors.Is(err, fs.ErrNotExist) {
					t.Errorf("the state was saved before the findings were printed: %v", err)
				}

				close(out.repaired)
				var want strings.Builder
				direct := &base.App{Out: &want, JSON: true}
				once := monitorRun{once: true}
				err := errors.Join(r.report(t.Context(), a, nil), once.report(t.Context(), direct, findings))
				if err != nil || out.text.String() != want.String() || len(r.backlog.unprinted) > 0 {
					t.Errorf("printed %q, want %q; error: %v", &out.text, &want, err)
				}
			})
		})
	}
}
