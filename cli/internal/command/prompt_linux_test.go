package command

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// A dialogue is a command that runs in this process with a pseudo-terminal as its standard input.
type dialogue struct {
	t        *testing.T
	keyboard *os.File
	stdin    *os.File
	exited   chan int

	mu     sync.Mutex
	stderr strings.Builder
}

func startDialogue(t *testing.T, commandLine string) *dialogue {
	t.Helper()
	d := &dialogue{t: t, exited: make(chan int, 1)}
	d.keyboard = d.open("/dev/ptmx")
	d.check(unix.IoctlSetPointerInt(int(d.keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(int(d.keyboard.Fd()), unix.TIOCGPTN)
	d.check(err)
	d.stdin = d.open(fmt.Sprintf("/dev/pts/%d", number))
	go func() { d.exited <- Main(strings.Fields(commandLine), d.stdin, io.Discard, d) }()
	return d
}

func (d *dialogue) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *dialogue) open(path string) *os.File {
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC, 0)
	d.check(err)
	file := os.NewFile(uintptr(fd), path)
	d.t.Cleanup(func() { file.Close() })
	return file
}

func (d *dialogue) Write(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stderr.Write(p)
}

func (d *dialogue) printed() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stderr.String()
}

func (d *dialogue) press(keys string) {
	_, err := d.keyboard.WriteString(keys)
	d.check(err)
}

func (d *dialogue) echoes() bool {
	settings, err := unix.IoctlGetTermios(int(d.stdin.Fd()), unix.TCGETS)
	d.check(err)
	return settings.Lflag&unix.ECHO != 0
}

func (d *dialogue) awaitPrompt(prompt string) {
	d.t.Helper()
	testwait.Until(d.t, "the prompt "+prompt, func() error {
		return testwait.Want(strings.Contains(d.printed(), prompt), "it printed %q", d.printed())
	})
}

// awaitExit checks the exit code, and that the command leaves the terminal's echo on.
func (d *dialogue) awaitExit(want int) {
	d.t.Helper()
	testwait.Until(d.t, "the end of the command", func() error {
		return testwait.Want(len(d.exited) > 0, "it printed %q", d.printed())
	})
	if code := <-d.exited; code != want {
		d.t.Fatalf("exit code %d, want %d: %s", code, want, d.printed())
	}
	if !d.echoes() {
		d.t.Error("the terminal's echo is still off")
	}
}

// The signal goes to the whole process, so this test must not run in parallel with others.
func TestCtrlCCancelsAPrompt(t *testing.T) {
	dir, digest := signingNetwork(t)
	t.Chdir(dir)
	if err := os.Mkdir("shared", 0o700); err != nil {
		t.Fatal(err)
	}
	setup := startDialogue(t, "init org --organisation org --replica 127.0.0.1 --folder shared --encrypt")
	setup.press("correct-horse\ncorrect-horse\n")
	setup.awaitExit(base.ExitOK)
	startDialogue(t, "network sync org --folder shared --organisations org --name n.example --notified-body "+
		"body=d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a").awaitExit(base.ExitUndecidable)

	for name, c := range map[string]struct {
		commandLine, typedAhead, prompt, output string
		secret                                  bool
	}{
		"digest": {
			commandLine: "statement sign draft --key a --out signed",
			prompt:      "To sign, type the digest",
			output:      "signed",
		},
		"fingerprint": {
			commandLine: "network sync org --folder shared",
			prompt:      "To sign, type the fingerprint",
			output:      "org/founding.signed",
		},
		"passphrase": {
			commandLine: "statement sign draft --key org/keys/org.pem --out signed",
			typedAhead:  digest + "\n",
			prompt:      "passphrase of",
			output:      "signed",
			secret:      true,
		},
		"repeated passphrase": {
			commandLine: "key new new.pem --encrypt",
			typedAhead:  "correct-horse\n",
			prompt:      "the same passphrase again",
			output:      "new.pem",
			secret:      true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := startDialogue(t, c.commandLine)
			d.press(c.typedAhead)
			d.awaitPrompt(c.prompt)
			if d.echoes() == c.secret {
				t.Errorf("echo at the prompt is %v, want %v", d.echoes(), !c.secret)
			}
			d.check(unix.Kill(os.Getpid(), unix.SIGINT))
			d.awaitExit(base.ExitInterrupted)
			if _, err := os.Stat(c.output); err == nil {
				t.Errorf("%s was written", c.output)
			}
		})
	}
}

func TestCtrlDIsNoPassphrase(t *testing.T) {
	t.Chdir(t.TempDir())
	d := startDialogue(t, "key new new.pem --encrypt")
	d.press("\x04")
	d.awaitExit(base.ExitUsage)
}

func TestDraftingAsksAboutAControlCharacter(t *testing.T) {
	t.Chdir(t.TempDir())
	digest := strings.Repeat("a", 64)
	for answer, code := range map[string]int{"no": base.ExitUsage, "yes": base.ExitOK} {
		d := startDialogue(t, "meter status suspend m --reason km\u202e14 --sequence 2 --network-id "+digest+
			" --predecessor "+digest+" --out "+answer)
		d.awaitPrompt(`should the text "km\u202e14" contain`)
		d.press(answer + "\n")
		d.awaitExit(code)
		if _, err := os.Stat(answer); (err == nil) != (code == base.ExitOK) {
			t.Errorf("after the answer %q, the draft has the error %v", answer, err)
		}
	}
}
