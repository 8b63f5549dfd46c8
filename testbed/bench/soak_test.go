package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
	"golang.org/x/sync/errgroup"

	"github.com/lacre-metrology/lacre/core/notice"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/loopback"
	"github.com/lacre-metrology/lacre/services/mirror"
	"github.com/lacre-metrology/lacre/services/public"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// `make soak` sends ten million measurements from 1,000 meters, a quarter of which reconnect every four seconds.
// Twenty times, the load pauses until the replicas have packed and moved their segments, and the test reads the live
// heap, goroutines and open files of every process. It fails if any of them grows over the second half by more than
// soakgrowth_test.go allows. The leader has more goroutines and can change, so the replicas' goroutines are compared
// by rank. The short run in `.ci/run all` does not judge heaps.

var (
	soakMeasurements = flag.Int64("soak", 0, "run TestSoak with this many measurements")
	soakProfiles     = flag.String("soak-profiles", "", "existing directory for the heap profiles of TestSoak")
)

const (
	soakReadings = 20
	// warmAfter is the number of measurements after which the bounded caches are nearly full.
	warmAfter = 4_000_000
	// warmBlocks is the number of blocks after which a replica's cache of signatures has its full size.
	warmBlocks = 12_000
	// followerTurn is how long a node follows one replica of an idle ledger before it connects to the next.
	followerTurn = 10 * time.Second
)

// coldCache is left out of a replica's heap and compared with its limit instead. It fills whenever a visitor or a
// mirror that has fallen behind reads old records, and not by warmAfter.
const coldCache, coldCacheLimit = "lacre_ledger_cold_cache_bytes", 32 << 20

// soak is a network with a mirror and a web site.
type soak struct {
	*run
	site     string
	codes    []string             // notice codes that visitors look up
	readings map[string][]float64 // by node and resource
}

// TestSoak loads a network with cold storage, a mirror and a web site, while meters reconnect and visitors come and
// go. No process may hold more at the end than in the middle. `make soak` runs it.
func TestSoak(t *testing.T) {
	if *soakMeasurements == 0 {
		t.Skip("run make soak") //nolint:forbidigo // `.ci/run all` runs it.
	}
	o := Defaults()
	o.Clients, o.Backlog, o.Outage, o.Samples, o.cold = 1000, 0.25, 4*time.Second, 256, true
	o.Warmup, o.Drain = 0, 2*time.Minute
	o.Duration = min(20*time.Second, time.Duration(*soakMeasurements/soakReadings)*time.Second/5000)
	if *soakProfiles != "" {
		t.Setenv("GODEBUG", "memprofilerate=262144")
	}
	s := &soak{readings: map[string][]float64{}}
	judgeHeaps := *soakMeasurements/2 >= warmAfter
	err := within(t.Context(), o, func(ctx context.Context, r *run) error {
		s.run = r
		if err := errors.Join(s.startReaders(ctx), r.connect(ctx), s.idle(ctx)); err != nil {
			return err
		}
		if judgeHeaps {
			if err := s.smallBlocks(ctx, warmBlocks); err != nil {
				return err
			}
		}
		r.backlog.latencies = newLatencies()
		for reading := range int64(soakReadings) {
			for more := true; more; more = r.tally.verified.Load() < *soakMeasurements*(reading+1)/soakReadings {
				if err := s.round(ctx); err != nil {
					return err
				}
			}
			if err := errors.Join(s.rest(ctx), s.read(ctx, reading)); err != nil {
				return err
			}
			t.Logf("%d measurements, %d reconnections", r.tally.verified.Load(), r.backlog.outages.Load())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range findGrowth(s.readings, judgeHeaps, t.Logf) {
		t.Error(problem)
	}
}

// startReaders starts the mirror and the web site.
func (s *soak) startReaders(ctx context.Context) error {
	free, err := loopback.Addresses(3)
	if err != nil {
		return err
	}
	var mirrored mirror.Config
	path, err := s.network.MirrorConfig()
	if err := errors.Join(err, config.Load(path, &mirrored)); err != nil {
		return err
	}
	mirrored.Admin.Listen, s.site = free[0], free[1]
	site := public.Config{Server: public.Server{Listen: s.site}, Ledger: mirrored.Ledger,
		Admin: admin.Config{Listen: free[2]}}
	for name, c := range map[string]any{"mirror": &mirrored, "public": &site} {
		path := founding.ConfigPath(s.network.Dir, name)
		text, err := config.Example(c)
		program, missing := findProgram("lacre-" + name)
		err = errors.Join(err, missing, os.Mkdir(filepath.Dir(path), 0o700), os.WriteFile(path, text, 0o600))
		if err != nil {
			return err
		}
		p, err := s.fleet.spawn(program, devnet.Node{ID: name, Role: recordv1.Role_ROLE_GATEWAY}) // stopped early
		if err == nil && name == "public" {
			err = p.AwaitPort(ctx, s.site, 10*time.Millisecond)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// idle waits until every node has connected to every replica. Nodes keep these connections, so they would look like
// growth if the first long pause came in the second half.
func (s *soak) idle(ctx context.Context) error {
	return devnet.Pause(ctx, time.Duration(len(s.network.ByRole(recordv1.Role_ROLE_REPLICA)))*followerTurn)
}

// round runs the load once, and fails unless every sample gets a valid receipt.
func (s *soak) round(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	code, err := s.measureOnce(ctx)
	if err != nil {
		return err
	}
	l := &load{run: s.run, latencies: newLatencies(), recent: newLatencies(),
		measuring: func(ctx context.Context, i int) measuring { return s.senders[i].newOutbox(ctx, 0).measure }}
	var visitors sync.WaitGroup
	var visited error
	visitors.Go(func() { visited = s.visit(ctx) })
	nothing := func() error { return nil }
	err = l.drive(ctx, s.Options, nothing, nothing)
	visitors.Wait()
	s.codes = append(s.codes, code.String())
	_, unverified := s.sets.await(ctx)
	if begun, verified := s.tally.begun.Load(), s.tally.verified.Load(); begun != verified || len(s.tally.examples) > 0 {
		return fmt.Errorf("%d of %d samples have a receipt: %q", verified, begun, s.tally.examples)
	}
	return errors.Join(err, visited, unverified)
}

// measureOnce sends one sample, waits for its receipt, and returns its notice code.
func (s *soak) measureOnce(ctx context.Context) (notice.Code, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sent, err := s.senders[0].begin(s.head.newest())
	if err != nil {
		return notice.Code{}, err
	}
	settled := make(chan error, 1)
	s.senders[0].newOutbox(ctx, 1).forward(sent, func(err error) { settled <- err })
	code := notice.Code{MeterID: sent.meter, Counter: sent.counter, Check: notice.CheckOf(sent.request.GetSignature())}
	return code, <-settled
}

// smallBlocks adds blocks of one measurement each.
func (s *soak) smallBlocks(ctx context.Context, count int) error {
	for range count {
		if _, err := s.measureOnce(ctx); err != nil {
			return err
		}
	}
	return nil
}

// visit opens pages and looks up a notice of an earlier round, once a second for the length of a round.
func (s *soak) visit(ctx context.Context) error {
	for end := time.Now().Add(s.Duration); len(s.codes) > 0 && time.Now().Before(end); {
		turn := int(s.tally.verified.Load())
		for path, body := range map[string]string{
			"/": "", "/api/ledger": "", "/api/meters": "", "/api/meters/" + s.senders[turn%len(s.senders)].id: "",
			"/api/bundle": fmt.Sprintf(`{"code": %q, "register": true}`, s.codes[turn%len(s.codes)]),
		} {
			if _, err := fetchOnce(ctx, s.site+path, body); err != nil {
				return err
			}
		}
		if err := devnet.Pause(ctx, min(time.Second, time.Until(end))); err != nil {
			return err
		}
	}
	return nil
}

// rest makes readings comparable, because the following memory could hide growth or look like it. A replica keeps its
// newest entries and blocks, whose sizes vary by megabytes, so rest replaces them with small ones. It then waits until
// the replicas have packed and moved their segments, which takes buffers of up to 17 MiB.
func (s *soak) rest(ctx context.Context) error {
	if err := s.smallBlocks(ctx, 32); err != nil {
		return err
	}
	var replicas errgroup.Group
	for _, node := range s.network.ByRole(recordv1.Role_ROLE_REPLICA) {
		replicas.Go(func() error {
			_, err := s.atRest(ctx, node.ID)
			return err
		})
	}
	return replicas.Wait()
}

// read collects the garbage of every process, and then records its resources.
func (s *soak) read(ctx context.Context, reading int64) error {
	for _, p := range s.fleet.live() {
		var c struct{ Admin admin.Config }
		text, err := os.ReadFile(founding.ConfigPath(s.network.Dir, p.node.ID))
		if err := errors.Join(err, yaml.Unmarshal(text, &c)); err != nil {
			return err
		}
		// Two collections empty the pools. Writing a profile makes the same amount of garbage each time.
		var answers [3][]byte
		for i, path := range []string{"/debug/pprof/heap?gc=1", "/debug/pprof/heap?gc=1", "/metrics"} {
			if answers[i], err = fetchOnce(ctx, c.Admin.Listen+path, ""); err != nil {
				return err
			}
		}
		if *soakProfiles != "" {
			name := fmt.Sprintf("%s-%02d.pprof", p.node.ID, reading)
			err = os.WriteFile(filepath.Join(*soakProfiles, name), answers[1], 0o600)
		}
		if err := errors.Join(err, s.record(p.node, string(answers[2]))); err != nil {
			return fmt.Errorf("%s: %w", p.node.ID, err)
		}
	}
	return nil
}

// record adds a reading of each resource from a node's metrics.
func (s *soak) record(node devnet.Node, metrics string) (err error) {
	gauge := func(name string) float64 {
		_, line, _ := strings.Cut(metrics, "\n"+name+" ")
		line, _, _ = strings.Cut(line, "\n")
		value, failed := strconv.ParseFloat(line, 64)
		err = errors.Join(err, failed)
		return value
	}
	for _, of := range resources {
		value, name := gauge(of.metric), node.ID+": "+of.name
		if of.heap && node.Role == recordv1.Role_ROLE_REPLICA {
			cached := gauge(coldCache)
			if cached > coldCacheLimit {
				return fmt.Errorf("%s is %.0f, want at most %d", coldCache, cached, coldCacheLimit)
			}
			value -= cached
		}
		s.readings[name] = append(s.readings[name], value/of.unit)
	}
	return err
}

// fetchOnce makes a request on a new connection. A request with a body is a POST.
func fetchOnce(ctx context.Context, address, body string) ([]byte, error) {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s: %.200s", method, address, response.Status, answer)
	}
	return answer, err
}
