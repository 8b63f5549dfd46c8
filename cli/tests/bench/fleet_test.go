package bench

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/lacre-metrology/lacre/client"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

var fleetMeters = flag.Int("fleet", 0, "number of meters in TestReadingAFleet; 0 skips it")

// samplesOfEachMeter is what "lacre bench grid" delivers.
const samplesOfEachMeter = 4

// TestReadingAFleet prints what it costs to read all meters while a statement is recorded every second. "make fleet"
// runs it. Each reader is a new process without a cache.
func TestReadingAFleet(t *testing.T) {
	if *fleetMeters == 0 {
		t.Skip("run make fleet") //nolint:forbidigo // it is a benchmark, which `make fleet` runs.
	}
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := filepath.Join(t.TempDir(), "net")
	measurements := samplesOfEachMeter * *fleetMeters
	runToEnd(t, io.Discard, "lacre", "bench", "grid", "--meters", strconv.Itoa(*fleetMeters), "--shuffle",
		"--direct", "0", "--replicas", "1", "--endorsers", "1", "--endorsements", "1", "--keep", "--network", dir)
	serve(t, dir)

	ctx, stop := context.WithCancel(t.Context())
	doubter := newDoubter(t, dir)
	stopped := make(chan error, 1)
	go func() { stopped <- doubter.run(ctx) }()
	began := time.Now()
	defer func() {
		stop()
		if err := <-stopped; err != nil {
			t.Errorf("record the statements: %v", err)
		}
		t.Logf("%d statements were recorded in %.0f s", doubter.recorded, time.Since(began).Seconds())
	}()

	t.Logf("%d meters, %d measurements", *fleetMeters, measurements)
	t.Run("FollowAll", func(t *testing.T) {
		var printed strings.Builder
		cpu := runToEnd(t, &printed, "follow-all", dir, strconv.Itoa(measurements))
		t.Logf("%.1f s of CPU; %s", cpu.Seconds(), printed.String())
	})
	t.Run("audit", func(t *testing.T) {
		cpu := runToEnd(t, io.Discard, "lacre", "audit", "--network", dir)
		t.Logf("%.1f s of CPU", cpu.Seconds())
	})
	t.Run("affected", func(t *testing.T) {
		cpu := runToEnd(t, io.Discard, "lacre", "affected", "--module", "interval", "--csv", "--network", dir)
		t.Logf("%.1f s of CPU", cpu.Seconds())
	})
}

// runToEnd runs a program that must succeed, and returns its CPU time.
func runToEnd(t *testing.T, stdout io.Writer, program string, args ...string) time.Duration {
	t.Helper()
	var stderr strings.Builder
	command := exec.CommandContext(t.Context(), program, args...)
	command.Stdout = stdout
	command.Stderr = &stderr
	if err := command.Run(); err != nil {
		t.Fatalf("%s %v: %v\n%s", program, args, err, stderr.String())
	}
	return command.ProcessState.UserTime() + command.ProcessState.SystemTime()
}

// serve runs the nodes of a network until the test ends.
func serve(t *testing.T, dir string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), "lacre", "dev", "--network", dir)
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	output, err := command.StdoutPipe()
	if err == nil {
		command.Stderr = command.Stdout
		err = command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { command.Wait() })
	var printed []string
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "ready") {
			go io.Copy(io.Discard, output)
			return
		}
		printed = append(printed, lines.Text())
	}
	t.Fatalf("lacre dev has ended:\n%s", strings.Join(printed, "\n"))
}

// A doubter records a doubt about one meter after another.
type doubter struct {
	network  *devnet.Network
	meters   []client.Meter
	recorded int
}

func newDoubter(t *testing.T, dir string) *doubter {
	t.Helper()
	network, err := devnet.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.Open(t.Context(), client.Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	meters, err := c.Meters(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return &doubter{network: network, meters: meters}
}

// run records a doubt every second until ctx ends.
func (d *doubter) run(ctx context.Context) error {
	key, err := statement.ReadKey(d.network.KeyPath(devnet.NotifiedBody))
	if err != nil {
		return err
	}
	connection, err := d.network.Dial(devnet.Approval, nil)
	if err != nil {
		return err
	}
	defer connection.Close()
	approver := approvalv1.NewApprovalServiceClient(connection)

	calls := context.WithoutCancel(ctx)
	for next := time.Now(); sleep.For(ctx, time.Until(next)) == nil && ctx.Err() == nil; next = next.Add(time.Second) {
		about := record.SubjectMeter(d.meters[d.recorded%len(d.meters)].ID)
		place, err := statement.PlaceOf(calls, approver, record.SubjectDoubt(about))
		if err != nil {
			return err
		}
		span := &recordv1.CaptureSpan{FromUnixNano: next.AddDate(0, 0, -2).UnixNano(), UntilUnixNano: next.UnixNano()}
		signed, err := record.NewStatement(&recordv1.Doubt{Header: place.Header(record.SubjectDoubt(about), time.Now()),
			About: about, Spans: []*recordv1.CaptureSpan{span}, Reason: "under examination"}, key)
		if err != nil {
			return err
		}
		if _, err := statement.Submit(calls, approver, signed); err != nil {
			return err
		}
		d.recorded++
	}
	return nil
}

// followAll is the program "follow-all DIR COUNT". It reads that many measurements from the beginning of a ledger, and
// prints its rate and its memory.
func followAll(dir, count string) error {
	want, err := strconv.Atoi(count)
	if err != nil {
		return err
	}
	began := time.Now()
	c, err := client.Open(context.Background(), client.Config{Dir: dir, KeyFile: dir + "/nodes/gateway/tls.pem"})
	if err != nil {
		return err
	}
	defer c.Close()

	var first time.Duration
	delivered := 0
	for m, err := range c.FollowAll(context.Background(), "") {
		if err != nil {
			return err
		}
		if m.StandingUnknown {
			return fmt.Errorf("record %d was not assessed", m.Index)
		}
		if delivered == 0 {
			first = time.Since(began)
		}
		if delivered++; delivered == want {
			break
		}
	}
	took := time.Since(began)

	// The peak that wait4 reports can be that of the parent process.
	self, selfErr := procfs.Self()
	status, statusErr := self.NewStatus()
	fmt.Printf("%.0f measurements/s over %.1f s, the first after %.1f s; peak memory %d MiB",
		float64(delivered)/took.Seconds(), took.Seconds(), first.Seconds(), status.VmHWM>>20)
	return errors.Join(selfErr, statusErr)
}
