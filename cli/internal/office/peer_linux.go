package office

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// onlyUser returns a listener that accepts only the connections of one user id. It calls refused for each of the
// others, and closes them unread. It fails if the kernel cannot report who owns a socket.
func onlyUser(l net.Listener, uid int, refused func(error)) (net.Listener, error) {
	at, nowhere := addrPort(l.Addr()), netip.IPv4Unspecified()
	if at.Addr().Is6() {
		nowhere = netip.IPv6Unspecified()
	}
	var failures error
	for _, owner := range []ownerFunc{diagOwner, procOwner} {
		_, err := owner(at, netip.AddrPortFrom(nowhere, 0))
		if err == nil {
			return &userListener{l, uid, owner, refused}, nil
		}
		failures = errors.Join(failures, err)
	}
	return nil, fmt.Errorf("cannot tell which user opens a connection; if no one else uses this computer, give "+
		"--any-user: %w", failures)
}

// An ownerFunc returns the user id of the open TCP socket that has the given addresses.
type ownerFunc func(local, remote netip.AddrPort) (uid int, err error)

// errNoSocket is also returned for a socket that its process has closed. Such a socket has no inode, and the kernel
// may report root as its owner.
var errNoSocket = errors.New("no process on this computer has the socket open")

type userListener struct {
	net.Listener
	uid     int
	owner   ownerFunc
	refused func(error)
}

func (l *userListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		uid, err := l.owner(addrPort(conn.RemoteAddr()), addrPort(conn.LocalAddr()))
		if err == nil && uid == l.uid {
			return conn, nil
		}
		if err == nil {
			err = fmt.Errorf("it comes from user id %d, and the office runs as %d; a tunnel or a relay connects as "+
				"the user who runs it", uid, l.uid)
		}
		l.refused(err)
		conn.Close()
	}
}

func addrPort(a net.Addr) netip.AddrPort {
	at, _ := netip.ParseAddrPort(a.String()) // the zero value matches no socket.
	return at
}

// The structures of sock_diag(7): inet_diag_sockid, inet_diag_req_v2 and inet_diag_msg.
type (
	diagID struct {
		Ports         [4]byte // local and remote, big-endian
		Local, Remote [16]byte
		Interface     uint32
		Cookie        [2]uint32
	}
	diagRequest struct {
		Header           unix.NlMsghdr
		Family, Protocol uint8
		_                [2]byte
		States           uint32
		ID               diagID
	}
	diagAnswer struct {
		Header     unix.NlMsghdr
		_          [4]byte
		ID         diagID
		_          [3]uint32
		UID, Inode uint32
	}
)

// diagOwner is an ownerFunc that asks the kernel about one socket. Its cost does not depend on the number of sockets.
func diagOwner(local, remote netip.AddrPort) (int, error) {
	const all = ^uint32(0)
	q := diagRequest{Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, States: all,
		ID: diagID{Cookie: [2]uint32{all, all}}}
	q.Header = unix.NlMsghdr{Len: uint32(binary.Size(q)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	if local.Addr().Is6() {
		q.Family = unix.AF_INET6
	}
	binary.BigEndian.PutUint16(q.ID.Ports[:], local.Port())
	binary.BigEndian.PutUint16(q.ID.Ports[2:], remote.Port())
	copy(q.ID.Local[:], local.Addr().AsSlice())
	copy(q.ID.Remote[:], remote.Addr().AsSlice())
	request, err := binary.Append(nil, binary.NativeEndian, q)
	if err != nil {
		return 0, err
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, fmt.Errorf("sock_diag: %w", err)
	}
	defer unix.Close(fd) //nolint:errcheck // it has nothing to flush.
	if err := unix.Sendto(fd, request, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return 0, fmt.Errorf("sock_diag: %w", err)
	}
	buffer := make([]byte, 1024)
	n, from, err := unix.Recvfrom(fd, buffer, unix.MSG_DONTWAIT) // the kernel has answered during Sendto
	if err != nil {
		return 0, fmt.Errorf("sock_diag: %w", err)
	}
	var a diagAnswer
	_, err = binary.Decode(buffer[:n], binary.NativeEndian, &a)
	sender, ok := from.(*unix.SockaddrNetlink)
	// If the connection is gone, the kernel answers with a socket that listens on its port, whose remote port is 0.
	if err != nil || !ok || sender.Pid != 0 || a.Header.Type != unix.SOCK_DIAG_BY_FAMILY || a.ID.Ports != q.ID.Ports ||
		a.Inode == 0 {
		return 0, errNoSocket
	}
	return int(a.UID), nil
}

// procOwner is an ownerFunc for kernels without sock_diag. It reads the list of all sockets.
func procOwner(local, remote netip.AddrPort) (int, error) {
	for _, file := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}
		mapped := strings.HasSuffix(file, "6") // an IPv6 socket can have an IPv4 connection
		from, to := procAddress(local, mapped), procAddress(remote, mapped)
		for line := range strings.Lines(string(table)) {
			const uid, inode = 7, 9
			if f := strings.Fields(line); len(f) > inode && f[1] == from && f[2] == to && f[inode] != "0" {
				return strconv.Atoi(f[uid])
			}
		}
	}
	return 0, errNoSocket
}

// procAddress formats an address as /proc/net/tcp does, or as /proc/net/tcp6 does if mapped is set.
func procAddress(a netip.AddrPort, mapped bool) string {
	ip := a.Addr()
	if mapped {
		ip = netip.AddrFrom16(ip.As16())
	}
	var b strings.Builder
	for rest := ip.AsSlice(); len(rest) > 0; rest = rest[4:] {
		fmt.Fprintf(&b, "%08X", binary.NativeEndian.Uint32(rest))
	}
	return fmt.Sprintf("%s:%04X", b.String(), a.Port())
}
