package office

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

func loopbackListener(t *testing.T) net.Listener {
	t.Helper()
	l, err := listen(t.Context(), new(net.ListenConfig), "")
	check(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func dial(t *testing.T, address string) net.Conn {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestOwnerOfASocket(t *testing.T) {
	l := loopbackListener(t)
	chosen, err := onlyUser(l, os.Geteuid(), nil)
	check(t, err)
	for name, owner := range map[string]ownerFunc{"chosen": chosen.(*userListener).owner, "/proc": procOwner} {
		conn := dial(t, l.Addr().String())
		local, remote := addrPort(conn.LocalAddr()), addrPort(conn.RemoteAddr())
		var uid int
		var err error
		testwait.Until(t, "the socket is listed", func() error {
			if uid, err = owner(local, remote); errors.Is(err, errNoSocket) && name == "/proc" {
				return err // the list can skip a line while other sockets close
			}
			return nil
		})
		if err != nil || uid != os.Geteuid() {
			t.Errorf("%s: the owner is %d, want %d: %v", name, uid, os.Geteuid(), err)
		}
		check(t, conn.Close())
		if uid, err := owner(remote, remote); !errors.Is(err, errNoSocket) {
			t.Errorf("%s: a listener on the same port counts as the peer, with owner %d: %v", name, uid, err)
		}
		if uid, err := owner(local, remote); !errors.Is(err, errNoSocket) {
			t.Errorf("%s: a closed socket has the owner %d: %v", name, uid, err)
		}
	}
}

func TestConnectionsOfOtherUsersAreClosed(t *testing.T) {
	for want, change := range map[string]func(*userListener){
		"comes from user id": func(l *userListener) { l.uid++ },
		"no process": func(l *userListener) {
			l.owner = func(_, _ netip.AddrPort) (int, error) { return l.uid, errNoSocket }
		},
	} {
		refusals, accepted := make(chan error, 1), make(chan net.Conn)
		l, err := onlyUser(loopbackListener(t), os.Geteuid(), func(err error) { refusals <- err })
		check(t, err)
		change(l.(*userListener))
		go func() {
			conn, _ := l.Accept()
			if conn != nil {
				_ = conn.Close()
			}
			accepted <- conn
		}()
		_, err = io.ReadAll(dial(t, l.Addr().String()))
		check(t, errors.Join(err, l.Close()))
		if <-accepted != nil {
			t.Fatalf("%s: the connection was accepted", want)
		}
		if err := <-refusals; !strings.Contains(err.Error(), want) {
			t.Errorf("the refusal is %q, want %q", err, want)
		}
	}
}

// Only root can start a process of another user. Without root, the test shows that a second process of the same user
// can enter.
func TestAnotherUserCannotOpenTheLink(t *testing.T) {
	testshort.StartsProcesses(t)
	e := start(t, t.TempDir())
	const get = `exec 3<>"/dev/tcp/${1/://}" && echo connected &&
		printf 'GET %s HTTP/1.0\r\nHost: %s\r\n\r\n' "$2" "$1" >&3 && cat <&3`
	open := func(as *syscall.Credential) string {
		child := exec.CommandContext(t.Context(), "bash", "-c", get, "-", e.access.host, entryPath+e.access.entry)
		child.Dir, child.SysProcAttr = "/", &syscall.SysProcAttr{Credential: as}
		out, err := child.Output()
		if !strings.HasPrefix(string(out), "connected\n") {
			t.Fatalf("the child did not connect: %v", err)
		}
		return strings.TrimPrefix(string(out), "connected\n")
	}
	if os.Geteuid() == 0 {
		if got := open(&syscall.Credential{Uid: 65534, Gid: 65534}); got != "" {
			t.Errorf("another user gets %q", got)
		}
	}
	if got := open(nil); !strings.Contains(got, e.access.session) {
		t.Errorf("the examiner gets %q", got)
	}
}
