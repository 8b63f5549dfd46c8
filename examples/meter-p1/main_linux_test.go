package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// A process is a program that the test started.
type process struct {
	*exec.Cmd
	t     *testing.T
	log   string // the file with its output
	ended chan struct{}
}

func start(t *testing.T, stdin string, args ...string) *process {
	t.Helper()
	log, err := os.CreateTemp(".", "log")
	must(t, err)
	defer log.Close()
	p := &process{exec.CommandContext(t.Context(), args[0], args[1:]...), t, log.Name(), make(chan struct{})}
	p.Stdin, p.Stdout, p.Stderr = strings.NewReader(stdin), log, log
	p.SysProcAttr = &unix.SysProcAttr{Pdeathsig: unix.SIGKILL} // in case the test times out
	must(t, p.Start())
	go func() {
		p.Wait()
		close(p.ended)
	}()
	t.Cleanup(func() { <-p.ended })
	return p
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (p *process) running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

func (p *process) output() string {
	text, err := os.ReadFile(p.log)
	must(p.t, err)
	return string(text)
}

// prints waits until the output matches the pattern, and returns the groups.
func (p *process) prints(pattern string) (groups []string) {
	p.t.Helper()
	testwait.Until(p.t, "the output matches "+pattern, func() error {
		running, output := p.running(), p.output()
		groups = regexp.MustCompile(pattern).FindStringSubmatch(output)
		err := testwait.Want(groups != nil, "%s printed:\n%s", p, output)
		if !running {
			return testwait.Final(err)
		}
		return err
	})
	return groups[1:]
}

func (p *process) wait() int {
	p.t.Helper()
	testwait.Until(p.t, "the process ends", func() error {
		return testwait.Want(!p.running(), "%s printed:\n%s", p, p.output())
	})
	return p.ProcessState.ExitCode()
}

func (p *process) exits(want int) *process {
	p.t.Helper()
	if got := p.wait(); got != want {
		p.t.Fatalf("%s: exit code %d, want %d:\n%s", p, got, want, p.output())
	}
	return p
}

// terminal returns the meter's end of a new pseudo-terminal, and the path of the other end.
func terminal(t *testing.T) (*os.File, string) {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	must(t, err)
	port := os.NewFile(uintptr(fd), "/dev/ptmx")
	t.Cleanup(func() { port.Close() })
	must(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	must(t, err)
	return port, fmt.Sprintf("/dev/pts/%d", number)
}

// In Amsterdam, 26 October 2025 began at 22:00 UTC on the day before, and summer time ended three hours later.
var midnight = time.Date(2025, 10, 25, 22, 0, 0, 0, time.UTC)

// registersAt returns a household's registers. No two quarter hours have the same import.
func registersAt(sinceMidnight time.Duration) [2]uint64 {
	s := uint64(sinceMidnight/time.Second + 3600)
	return [2]uint64{7_654_321 + s/20 + s*s/400_000, 1_234_567 + s/70}
}

// stream returns a telegram for every ten seconds, from the first time since midnight until just before the second.
func stream(from, until time.Duration) string {
	var text strings.Builder
	for at := from; at < until; at += 10 * time.Second {
		stamp := midnight.Add(at+2*time.Hour).Format("060102150405") + "S"
		if at >= 3*time.Hour {
			stamp = midnight.Add(at+time.Hour).Format("060102150405") + "W"
		}
		text.WriteString(twoTariffs(stamp, "4C4143", registersAt(at)))
	}
	return text.String()
}

type bill struct {
	Complete bool
	Windows  int
	Missing  []struct{ From, Until string }
	Steps    []struct {
		Registers []struct{ Name, Difference string }
	}
	Registers []struct{ Name, Opening, Closing, Difference string }
}

// billUntil waits until the bill from midnight has the given number of quarter hours, and returns it.
func billUntil(t *testing.T, until string, quarterHours int) (b bill) {
	t.Helper()
	testwait.Until(t, "the bill has all quarter hours", func() error {
		out, err := exec.CommandContext(t.Context(), "lacre", "meter", "bill", "my-home", "--json", "--every", "15m",
			"--zone", "Europe/Amsterdam", "--from", "2025-10-26", "--until", until).Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			err = fmt.Errorf("%w: %s", err, exit.Stderr)
		}
		b = bill{}
		return testwait.Want(json.Unmarshal(out, &b) == nil && b.Windows >= quarterHours, "%v\n%s", err, out)
	})
	return b
}

func TestFromTelegramsToBill(t *testing.T) {
	testtier.Integration(t)
	testshort.StartsProcesses(t)
	page, err := os.ReadFile("README.md")
	must(t, err)
	programs := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s", "-o", programs, ".", "../../cli/cmd/lacre")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Setenv("PATH", programs+string(filepath.ListSeparator)+os.Getenv("PATH"))
	t.Setenv("XDG_CACHE_HOME", t.TempDir()) // after the build, which has its cache there too
	t.Chdir(t.TempDir())

	gateway := start(t, "", "lacre", "dev", "--ready", "--every", "0").prints(`(?s)gateway=(\S+).*spki=(\S+).*\nready`)
	setUp := regexp.MustCompile("(?s)```sh\n(.*?)```").FindSubmatch(page)[1]
	start(t, "", "bash", "-euo", "pipefail", "-c", string(setUp)).exits(0)
	launch := func(flag, source, stdin string) *process {
		p := start(t, stdin, "meter-p1", flag, ".lacre/dev/meters/my-home", ".lacre/dev/trust", gateway[0], gateway[1],
			source)
		p.prints("meter-p1: reading ")
		return p
	}
	port, device := terminal(t)
	send := func(text string) {
		t.Helper()
		must(t, port.SetWriteDeadline(time.Now().Add(testwait.Patience)))
		_, err := port.WriteString(text)
		must(t, err)
	}

	// The bridge configures the device. Without -replay, it ignores old telegrams.
	p := launch("-replay=false", device, "")
	raw, err := port.SyscallConn()
	must(t, err)
	var mode *unix.Termios
	must(t, raw.Control(func(fd uintptr) { mode, err = unix.IoctlGetTermios(int(fd), unix.TCGETS) }))
	must(t, err)
	if mode.Cflag&(unix.CBAUD|unix.CSTOPB) != unix.B115200 || mode.Iflag|mode.Lflag != 0 {
		t.Errorf("the device has the mode %+v, want raw at 115200 baud", mode)
	}
	send(stream(0, time.Second))
	p.prints("the clocks differ by more than 5m0s")
	must(t, p.Process.Signal(os.Interrupt))
	p.exits(0)

	// It starts within a telegram. A corrupted telegram at 01:00 moves that boundary's reading by ten seconds.
	const killed = 3*time.Hour + 10*time.Second // just after the repeated hour has begun
	p = launch("-replay", device, "")
	send(stream(-time.Minute, 0)[50:] + "\x00\x03\x11\x13\xff/!\r" + stream(0, time.Hour))
	send(strings.Replace(stream(time.Hour, killed), "1-0:1.8.1(0", "1-0:1.8.1(9", 1))
	p.prints("its CRC is wrong")
	p.prints("signed the quarter hour from 2025-10-26T00:45:00Z")
	send(stream(killed, killed+time.Second)[:100])
	must(t, p.Process.Kill())
	p.wait()

	// After five minutes, a new process continues the quarter hour. It ends when the device disappears.
	p = launch("-replay", device, "")
	send(stream(killed+6*time.Minute, 25*time.Hour+time.Second))
	p.prints("signed the quarter hour from 2025-10-26T22:45:00Z")
	day := billUntil(t, "2025-10-27", 100)
	must(t, port.Close())
	p.exits(1).prints(device + " has disappeared")

	if !day.Complete || len(day.Steps) != 100 || len(day.Registers) != 2 {
		t.Fatalf("want a complete bill of 100 quarter hours, got %+v", day)
	}
	boundary := func(i int) [2]uint64 {
		if i == 4 {
			return registersAt(time.Hour + 10*time.Second)
		}
		return registersAt(time.Duration(i) * interval)
	}
	for d, name := range []string{"energy_import", "energy_export"} {
		opening, closing := boundary(0)[d], boundary(100)[d]
		want := fmt.Sprintf("{%s %d.000 %d.000 %d.000}", name, opening, closing, closing-opening)
		if got := fmt.Sprint(day.Registers[d]); got != want {
			t.Errorf("the day has %s, want %s", got, want)
		}
		for i, step := range day.Steps {
			want := fmt.Sprintf("{%s %d.000}", name, boundary(i + 1)[d]-boundary(i)[d])
			if got := fmt.Sprint(step.Registers[d]); got != want {
				t.Errorf("quarter hour %d has %s, want %s", i, got, want)
			}
		}
	}

	// From a pipe, it skips what it has already signed. The missed boundary at 00:15 is a gap in the bill.
	recording := stream(24*time.Hour, 25*time.Hour+14*time.Minute) + stream(25*time.Hour+16*time.Minute, 26*time.Hour)
	launch("-replay", "-", recording).exits(0).prints("sample 101 is certified")
	longer := billUntil(t, "2025-10-26T23:45:00Z", 101)
	const gap = "[{2025-10-26T23:00:00Z 2025-10-26T23:30:00Z}]"
	if got := fmt.Sprint(longer.Missing); longer.Complete || got != gap {
		t.Errorf("complete is %t and missing is %s, want the gap %s", longer.Complete, got, gap)
	}

	launch("-replay", "-", "/LCR3\r\n\r\n!\r\n").exits(1).prints("DSMR 2 and 3 are not supported")
}
