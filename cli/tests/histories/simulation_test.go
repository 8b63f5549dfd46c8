package histories

// This file runs a history in one synctest bubble. The services and the commands are the real ones, on real files.

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/internal/settings/reloading"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/platform/daemon"
	"github.com/lacre-metrology/lacre/platform/identity"
	approvalservice "github.com/lacre-metrology/lacre/services/approval"
	"github.com/lacre-metrology/lacre/services/compute"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/services/ledger"
)

// simulatedStart is later than the real time, because a meter's uptime follows the simulated clock only then.
var simulatedStart = time.Date(2200, time.June, 1, 0, 0, 0, 0, time.UTC)

// A simulation is the platform of a bubble. It changes the working directory and the environment, so it needs a
// process to itself.
type simulation struct {
	dir      string
	lastPort int

	mu        sync.Mutex
	listeners map[uint16]place            // by port
	callers   map[string]place            // by the names of sockets.Caller
	links     map[string]socketstest.Link // between a machine and all others
	killed    map[string]bool             // by node id
}

// A place is a node and the name of its machine.
type place struct{ machine, node string }

// simulate plays a history in a bubble.
func simulate(t *testing.T, h history, dir string) {
	for name, value := range environment(dir) {
		t.Setenv(name, value)
	}
	t.Chdir(dir)
	s := &simulation{
		dir:       dir,
		lastPort:  10000,
		listeners: map[uint16]place{},
		callers:   map[string]place{},
		links:     map[string]socketstest.Link{},
		killed:    map[string]bool{},
	}
	socketstest.SimulateLoopback(t, s.route, func(t *testing.T) {
		if err := sleep.For(t.Context(), time.Until(simulatedStart)); err != nil {
			t.Fatal(err)
		}
		play(t, s, h, dir)
	})
}

func (s *simulation) ports() int {
	s.lastPort += 4
	return s.lastPort
}

// lacre cancels an interrupted command, as Ctrl-C would, at one of its first outputs or while it waits.
func (s *simulation) lacre(ctx context.Context, dir, text string, o *officer, interruption int) error {
	reader := csv.NewReader(strings.NewReader(text)) // it handles double quotes as a shell does
	reader.Comma = ' '
	words, err := reader.Read()
	if err != nil {
		return err
	}
	words = slices.DeleteFunc(words, func(word string) bool { return word == "" })
	if err := os.Chdir(dir); err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if interruption > 0 {
		o.interruptAt(1+interruption%4, cancel)
		defer time.AfterFunc(time.Duration(interruption/4%6)*100*time.Millisecond, cancel).Stop()
	}
	typed := new(keyboard)
	o.sitAt(typed)
	if code := command.Run(ctx, words[1:], typed, o, o); code != 0 {
		return fmt.Errorf("exit status %d", code)
	}
	return nil
}

// A keyboard holds what has been typed. A read does not wait, because an officer answers while the prompt is written.
type keyboard struct{ bytes.Buffer }

func (*keyboard) Close() error { return nil }

// A task is a service that runs in the bubble.
type task struct {
	kill    func()
	cancel  func()
	hangups chan os.Signal
	done    chan struct{}
	err     error // written before done is closed
}

func (t *task) Done() <-chan struct{} { return t.done }

func (t *task) exitCode() int {
	retired := reflect.New(reflect.TypeOf(daemon.Retired("")))
	switch {
	case t.err == nil || errors.Is(t.err, context.Canceled):
		return daemon.ExitOK
	case errors.As(t.err, retired.Interface()):
		return daemon.ExitRetired
	}
	return daemon.ExitFailed
}

// send cannot kill a goroutine. Instead, a killed service shuts down without being heard by the others.
func (t *task) send(signal syscall.Signal) {
	if signal == syscall.SIGHUP {
		select {
		case t.hangups <- signal:
		default:
		}
		return
	}
	if signal == syscall.SIGKILL {
		t.kill()
	}
	t.cancel()
}

func (s *simulation) spawn(program, config, logPath string) (service, error) {
	file, err := os.OpenFile(logPath, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	log := slog.New(slog.NewJSONHandler(file, nil))
	id := filepath.Base(filepath.Dir(config))
	ctx, cancel := context.WithCancel(context.Background())
	t := &task{
		kill:    func() { s.setKilled(id, true) },
		cancel:  cancel,
		hangups: make(chan os.Signal, 1),
		done:    make(chan struct{}),
	}

	go func() {
		defer close(t.done)
		t.err = serveProgram(ctx, program, config, t.hangups, log)
		log.InfoContext(ctx, "ended", "error", t.err)
		t.err = errors.Join(t.err, file.Close())
		s.setKilled(id, false)
	}()
	return t, nil
}

// serveProgram does what the main function of a program does.
func serveProgram(ctx context.Context, program, config string, hangups <-chan os.Signal, log *slog.Logger) error {
	switch program {
	case "lacre-ledger":
		return serve(ctx, config, hangups, log, ledger.Serve)
	case "lacre-ingest":
		return serve(ctx, config, hangups, log, serviceOf(ingest.New))
	case "lacre-approval":
		return serve(ctx, config, hangups, log, serviceOf(approvalservice.New))
	case "lacre-compute":
		create := func(c compute.Config, log *slog.Logger) (*compute.Service, error) {
			return compute.New(ctx, c, log)
		}
		return serve(ctx, config, hangups, log, serviceOf(create))
	}
	return fmt.Errorf("the simulation cannot run %s", program)
}

func serve[C any](ctx context.Context, path string, hangups <-chan os.Signal, log *slog.Logger,
	run reloading.Service[C]) error {
	c, reloader, err := reloading.Load[C](path)
	if err != nil {
		return err
	}
	return reloader.Serve(ctx, c, hangups, log, run)
}

type runner[C any] interface {
	Reload(C) error
	Run(context.Context) error
}

func serviceOf[C any, R runner[C]](create func(C, *slog.Logger) (R, error)) reloading.Service[C] {
	return func(ctx context.Context, c C, reload func(func(C) error), log *slog.Logger) error {
		created, err := create(c, log)
		if err != nil {
			return err
		}
		reload(created.Reload)
		return created.Run(ctx)
	}
}

func (s *simulation) setKilled(id string, killed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.killed[id] = killed
}

// setLink sets the state of the links between a machine and all others.
func (s *simulation) setLink(machine string, link socketstest.Link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.links[machine] = link
}

// locate records where a node runs. Its ports begin with the given one.
func (s *simulation) locate(at place, port uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.callers[at.node] = at
	for i := range uint16(3) {
		s.listeners[port+i] = at
	}
}

// route implements socketstest.Routes. Meters and other callers without a node's key are on no machine. No partition
// separates them from a node, so they can see both of its sides.
func (s *simulation) route(caller string, address netip.AddrPort) socketstest.Link {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := s.placeOf(caller)
	to := s.listeners[address.Port()]
	link := socketstest.Link{Mute: s.killed[from.node] || s.killed[to.node]}
	if from.machine != "" && from.machine != to.machine {
		link.Cut = s.links[from.machine].Cut || s.links[to.machine].Cut
	}
	if from.machine != to.machine {
		link.Delay = s.links[from.machine].Delay + s.links[to.machine].Delay
	}
	return link
}

// placeOf returns the node that has a name, or the zero place. It reads the TLS keys if the name is new.
func (s *simulation) placeOf(caller string) place {
	if at, known := s.callers[caller]; known || caller == "" {
		return at
	}
	s.callers[caller] = place{}
	keys, _ := filepath.Glob(filepath.Join(s.dir, "*", "lacre", "nodes", "*", "tls.pem")) // the pattern is valid
	for _, path := range keys {
		if node, err := identity.Load(path); err == nil {
			key := node.SPKI()
			s.callers[hex.EncodeToString(key[:])] = s.callers[filepath.Base(filepath.Dir(path))]
		}
	}
	return s.callers[caller]
}
