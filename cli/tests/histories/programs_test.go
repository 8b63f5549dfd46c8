package histories

// This file runs commands, and starts and stops services.

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/internal/system/supervisor"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/daemon"
)

// signsOwnDrafts matches the commands that need flags to sign without a terminal.
var signsOwnDrafts = regexp.MustCompile(`^lacre (network sync|node new) .*--folder `)

// run runs a shell command and returns its output. A command of Lacre must stand alone, without operators.
func (n *network) run(dir, text, input string) (string, error) {
	return n.runInterrupted(dir, text, input, 0)
}

func (n *network) runInterrupted(dir, text, input string, interruption int) (said string, err error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), testwait.Patience)
	defer cancel()
	began := time.Now()
	if strings.HasPrefix(text, "lacre ") {
		o := &officer{input: input, converses: strings.Contains(text, " --folder ")}
		if signsOwnDrafts.MatchString(text) && input != noAnswer {
			text += " --yes --revoke-gateway"
		}
		if interruption == 0 {
			o.hesitate = n.atPrompt
			n.atPrompt = nil
		}
		err = n.lacre(ctx, dir, text, o, interruption)
		said = o.screen.String()
	} else {
		var output []byte
		output, err = shell(ctx, dir, text).CombinedOutput()
		said = string(output)
	}

	_, failed := fmt.Fprintf(n.journal, "%s $ %s\n%s[error: %v, %.1f s]\n", began.UTC().Format(time.TimeOnly),
		strings.ReplaceAll(text, n.dir+"/", ""), said, err, time.Since(began).Seconds())
	n.must(failed)
	return said, err
}

// sh is like run for a command that must succeed, at the latest once the fault has ended.
func (n *network) sh(dir, format string, args ...any) string {
	n.t.Helper()
	text := fmt.Sprintf(format, args...)
	said, err := n.run(dir, text, "")
	if err != nil && n.endFault() {
		said, err = n.run(dir, text, "")
		if done.MatchString(said) {
			return said
		}
	}
	if err != nil {
		n.t.Fatalf("%s: %v\n%s", text, err, said)
	}
	return said
}

// edit replaces the matches of a regular expression in a file.
func (n *network) edit(path, pattern, replacement string) {
	text, err := os.ReadFile(path)
	n.must(err)
	n.must(os.WriteFile(path, regexp.MustCompile(pattern).ReplaceAll(text, []byte(replacement)), 0o600))
}

func (n *network) logOf(name string) string { return filepath.Join(n.dir, name+".log") }

func (n *network) launch(name, program, config string) {
	n.note("%s starts", name)
	started, err := n.spawn(program, config, n.logOf(name))
	n.must(err)
	n.running[name] = started
	delete(n.crashed, name)
}

var listenLine = regexp.MustCompile(`listen: (127\S+)`)

// start starts a node, and waits until it listens.
func (n *network) start(m *machine, id string) {
	role, _, _ := strings.Cut(id, "-")
	config := filepath.Join(m.dir(), "nodes", id, "config.yaml")
	if role == replica { // small segments, so that some of them can move to cold storage
		n.edit(config, `(?m)^segment_bytes:.*`, "segment_bytes: 65536")
	}
	text, err := os.ReadFile(config)
	n.must(err)
	address := netip.MustParseAddrPort(string(listenLine.FindSubmatch(text)[1]))
	if s, ok := n.platform.(*simulation); ok {
		s.locate(place{m.name, id}, address.Port())
	}

	n.launch(id, "lacre-"+programs[role], config)
	n.watch(id+" listens", func() error {
		connection, err := sockets.Dial(n.t.Context(), net.Dialer{}, address.String())
		if err != nil {
			return err
		}
		return connection.Close()
	})
}

// stop ends a service if it runs. It is then not started when a fault ends.
func (n *network) stop(name string, signal syscall.Signal) {
	delete(n.crashed, name)
	s := n.running[name]
	if s == nil {
		return
	}
	n.note("%s is %v", name, signal)
	delete(n.running, name)
	s.send(signal)
	<-s.Done()
	if code := s.exitCode(); signal == syscall.SIGTERM && code != 0 && code != daemon.ExitRetired {
		n.t.Fatalf("%s ended with code %d:\n%s", name, code, supervisor.Tail(n.logOf(name), 5))
	}
}

// until ends the fault, if there is one, and waits for a condition.
func (n *network) until(what string, check func() error) {
	n.t.Helper()
	n.endFault()
	n.watch(what, check)
}

// watch waits for a condition. It fails as soon as a service has ended by itself, unless it was a removed replica.
func (n *network) watch(what string, check func() error) {
	n.t.Helper()
	testwait.Until(n.t, what, func() error {
		for name, s := range n.running {
			if hasEnded(s) && s.exitCode() != daemon.ExitRetired {
				return testwait.Final(fmt.Errorf("%s has ended with code %d:\n%s", name, s.exitCode(),
					supervisor.Tail(n.logOf(name), 5)))
			}
		}
		return check()
	})
}

func hasEnded(s service) bool {
	select {
	case <-s.Done():
		return true
	default:
		return false
	}
}

var (
	stoppingVerbs = []string{"stop", "disable", "restart"}
	startingVerbs = []string{"start", "enable", "restart"}
)

// systemctl does what systemd would do with the units of a machine.
func (n *network) systemctl(m *machine, args []string) {
	if args[0] == "reload" {
		for id, p := range n.running {
			if _, err := os.Stat(filepath.Join(m.dir(), "nodes", id)); err == nil {
				p.send(syscall.SIGHUP)
			}
		}
		return
	}
	for _, unit := range args[1:] {
		if n.controlCompanion(m, args[0], unit) {
			continue
		}
		_, id, ok := strings.Cut(unit, "@")
		if ok && slices.Contains(stoppingVerbs, args[0]) {
			n.stop(id, syscall.SIGTERM)
		}
		if ok && n.running[id] == nil && slices.Contains(startingVerbs, args[0]) {
			n.start(m, id)
		}
	}
}
