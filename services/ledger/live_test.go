package ledger

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/state/statetest"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/internal/system/logqueue"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// longerThanAHang exceeds the time after which /livez reports a hang.
const longerThanAHang = 75 * time.Second

// withAdminPorts returns a cluster of four, which is not started.
func withAdminPorts(t *testing.T) *cluster {
	c := newCluster(t, statetest.Options{})
	for _, n := range c.nodes {
		n.config.Admin.Listen = c.address()
	}
	return c
}

// livez returns the body of a replica's /livez, or the error of the request.
func (c *cluster) livez(id string) string {
	url := "http://" + c.nodes[id].config.Admin.Listen + "/livez"
	request, err := http.NewRequestWithContext(c.context(), http.MethodGet, url, nil)
	c.must(err)
	response, err := web.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	c.must(err)
	return string(text)
}

// staysLive checks /livez, and submits entries to the running replicas, until a hang would have been reported.
func (c *cluster) staysLive(ids ...string) {
	c.t.Helper()
	ctx, cancel := context.WithCancel(c.t.Context())
	var submitting sync.WaitGroup
	defer submitting.Wait()
	defer cancel()
	for _, id := range ids {
		c.until(id+" answers", func() bool { return strings.Contains(c.livez(id), "alive") })
	}
	const step = 5 * time.Second
	for range longerThanAHang / step {
		for _, id := range ids {
			if answer := c.livez(id); !strings.Contains(answer, "alive") {
				c.t.Fatalf("%s answers %s", id, answer)
			}
			if n := c.nodes[id]; n.stop != nil {
				submitting.Go(func() { _, _ = n.service.orderer.cutter.Submit(ctx, &replicav1.Submission{}, false) })
			}
		}
		<-time.After(step)
	}
}

// delayedApplier calls wait before it applies a batch.
type delayedApplier struct {
	ordering.Applier
	wait func()
}

func (a delayedApplier) ApplyBatch(entries []ordering.Entry) ([]any, error) {
	a.wait()
	return a.Applier.ApplyBatch(entries)
}

// delayApplying delays each batch of the replicas by d, until the returned function is called.
func (c *cluster) delayApplying(d time.Duration, ids ...string) (end func()) {
	ctx, end := context.WithCancel(c.t.Context())
	for _, id := range ids {
		c.nodes[id].prepare = func(s *Service) {
			s.orderer.config.Applier = delayedApplier{s.orderer.config.Applier, func() { _ = sleep(ctx, d) }}
		}
	}
	return end
}

func TestLivezPassesWithoutAQuorum(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := withAdminPorts(t)
		c.start(four...)
		c.approve(c.leader(four...))
		c.halt(four[2:]...)
		c.staysLive(four[:2]...)
	})
}

func TestLivezPassesWithASlowDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := withAdminPorts(t)
		defer c.delayApplying(9*time.Second, four...)()
		c.start(four...)
		c.staysLive(four...)
	})
}

func TestLivezPassesDuringALongReplay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := withAdminPorts(t)
		defer c.delayApplying(time.Hour, four[3])()
		c.start(four...)
		c.staysLive(four...)
	})
}

// pausingHandler delays a replica's opening, which derives a logger before it opens the store.
type pausingHandler struct {
	slog.Handler
	resumed <-chan struct{}
}

func (h pausingHandler) WithAttrs([]slog.Attr) slog.Handler {
	<-h.resumed
	return h.Handler
}

func TestLivezPassesWhileAReplicaOpensItsData(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := withAdminPorts(t)
		n := c.nodes[four[0]]
		opening, finish := context.WithCancel(t.Context())
		var opened sync.WaitGroup
		defer opened.Wait()
		defer finish()
		log := slog.New(pausingHandler{slog.DiscardHandler, opening.Done()})
		opened.Go(func() {
			service, err := open(n.config, n.clock, log)
			if err == nil {
				err = service.Close()
			}
			if err != nil {
				t.Error(err)
			}
		})
		c.staysLive(four[0])
	})
}

func TestLivezPassesWithAFullDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := withAdminPorts(t)
		config := c.nodes[four[0]].config
		config.DataDir += "-missing" // refuses every write
		ctx, cancel := context.WithCancel(t.Context())
		var waiting sync.WaitGroup
		defer waiting.Wait()
		defer cancel()
		waiting.Go(func() { _ = awaitDisk(ctx, config, logger(), syscall.ENOSPC) })
		c.staysLive(four[0])
	})
}

func TestReplicasCertifyAndStayLiveWithUnreadLogs(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := withAdminPorts(t)
		reader, unread := io.Pipe()
		log := logqueue.To(unread)
		for _, n := range c.nodes {
			n.log = log.JSON()
		}
		c.start(four...)
		c.approve(c.leader(four...))
		c.staysLive(four...)
		c.halt(four...)
		go io.Copy(io.Discard, reader)
		log.Flush()
		c.must(unread.Close())
	})
}

// hungEngine is an engine with a deadlock.
type hungEngine struct {
	ordering.Orderer
	released <-chan struct{}
}

func (e hungEngine) Probe() { <-e.released }

func TestLivezFailsIfTheEngineHangs(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := withAdminPorts(t)
		c.start(four...)
		c.awaitEngine(four[0])
		released := make(chan struct{})
		defer close(released)
		engine := &c.nodes[four[0]].service.orderer.engine
		var hung ordering.Orderer = hungEngine{engine.get(), released}
		engine.running.Store(&hung)

		c.staysLive(four[1:]...)
		c.until("the hang is reported", func() bool { return strings.Contains(c.livez(four[0]), `["ordering"]`) })
	})
}
