package logqueue

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// sink is a destination that refuses or delays writes until it is repaired.
type sink struct {
	repaired chan struct{}
	failure  error         // what a write returns until then; nil blocks it
	delay    time.Duration // of each write afterwards

	mu   sync.Mutex
	text strings.Builder
}

func newSink(failure error) *sink { return &sink{repaired: make(chan struct{}), failure: failure} }

func (s *sink) Write(b []byte) (int, error) {
	select {
	case <-s.repaired:
	default:
		if s.failure != nil {
			return s.store(b[:min(1, len(b)-1)]), s.failure // a full disk may take a part
		}
		<-s.repaired
	}
	<-time.After(s.delay)
	return s.store(b), nil
}

func (s *sink) store(b []byte) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text.Write(b)
	return len(b)
}

func (s *sink) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// repair lets the sink accept writes, and waits until the queue has written everything.
func (s *sink) repair() {
	close(s.repaired)
	<-time.After(time.Hour)
}

const floodLines = 2 * sharedBytes / 1000

// flood logs twice as much as the shared room holds.
func flood(log *slog.Logger, message string, args ...any) {
	for i := range floodLines {
		log.With(args...).Info(message, "i", i, "padding", strings.Repeat("x", 1000))
	}
}

func TestEveryLineIsWrittenInOrderOrCounted(t *testing.T) {
	for name, failure := range map[string]error{"unread": nil, "closed": syscall.EPIPE, "full": syscall.ENOSPC} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				out := newSink(failure)
				before := Dropped()
				flood(To(out).JSON(), "line")
				<-time.After(time.Minute)
				out.repair()

				written := 0
				reported := 0
				for text := range strings.Lines(out.String()) {
					var line struct {
						I       int
						Dropped int `json:"dropped_lines"`
					}
					if err := json.Unmarshal([]byte(text), &line); err != nil {
						t.Fatalf("%v: %s", err, text)
					}
					if line.I < written {
						t.Fatalf("line %d follows %d others", line.I, written)
					}
					written++
					reported += line.Dropped
				}
				counted := int(Dropped() - before)
				if counted == 0 || reported != counted || written+counted != floodLines {
					t.Errorf("of %d lines, %d were written, %d counted as dropped and %d reported as dropped",
						floodLines, written, counted, reported)
				}
				if size := len(out.String()); size > sharedBytes+4000 {
					t.Errorf("%d bytes were queued, want about %d", size, sharedBytes)
				}
			})
		})
	}
}

func TestTheNextLineCountsTheDroppedOnes(t *testing.T) {
	for line, want := range map[string]string{
		`{"msg":"a"}` + "\n": `{"msg":"a","dropped_lines":7}` + "\n",
		"msg=a set={}\n":     "msg=a set={} dropped_lines=7\n",
		"\n":                 " dropped_lines=7\n",
	} {
		if got := string(withDropped([]byte(line), 7)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestNoFloodDisplacesEvidence(t *testing.T) {
	const wanted = "a replica signed two histories"
	for name, format := range map[string]func(*Log) *slog.Logger{"JSON": (*Log).JSON, "text": (*Log).Text} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				out := newSink(nil)
				log := format(To(out)).With("node", "replica")
				flood(log, "ordinary", "msg", wanted)
				flood(log, "finished call") // a stranger's calls
				log.Error(wanted, "cosignature", "the proof")
				out.repair()
				if !strings.Contains(out.String(), "the proof") {
					t.Error("the evidence was dropped")
				}
			})
		})
	}
}

func TestASlowReaderGetsTheEvidenceAndTheLastLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := newSink(nil)
		out.delay = 70 * time.Millisecond
		close(out.repaired)
		log := To(out)
		before := Dropped()
		flood(log.Text(), "ordinary")
		log.Text().Error("fetching a snapshot")
		fmt.Fprintln(log.Last(), "the cause")

		text := out.String()
		if !strings.Contains(text, "fetching a snapshot") || !strings.HasSuffix(text, "the cause\n") {
			t.Errorf("the log ends with %q", text[len(text)-200:])
		}
		if lines := strings.Count(text, "\n") + int(Dropped()-before); lines != floodLines+2 {
			t.Errorf("%d lines were written or counted, want %d", lines, floodLines+2)
		}
	})
}

func TestFlushGivesUpOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := newSink(nil)
		log := To(out)
		began := time.Now()
		flood(log.Text(), "ordinary")
		fmt.Fprintln(log.Last(), "the cause")
		fmt.Fprintln(log.Last(), "the remedy")
		log.Flush()
		if waited := time.Since(began); waited != 2*flushStep {
			t.Errorf("waited for %s of simulated time, want %s", waited, 2*flushStep)
		}
		out.repair()
	})
}
