package loopback

import (
	"net"
	"net/netip"
	"strconv"
	"testing"
)

// A node that was down finds its port free again, whatever connections were made
// meanwhile, and no two calls give the same address.
func TestAddressesAreNotThoseOfOutgoingConnections(t *testing.T) {
	const firstEphemeral = 32768
	seen := map[string]bool{}
	for range 10 {
		list, err := choose(5, firstEphemeral)
		if err != nil || len(list) != 5 {
			t.Fatalf("%v, %v", list, err)
		}
		for _, address := range list {
			if seen[address] {
				t.Errorf("%s given twice", address)
			}
			seen[address] = true
			host, text, err := net.SplitHostPort(address)
			port, bad := strconv.Atoi(text)
			if err != nil || bad != nil || host != "127.0.0.1" || port < first || port >= firstEphemeral {
				t.Errorf("%s is not of 127.0.0.1 between %d and %d", address, first, firstEphemeral)
			}
			l, err := net.Listen("tcp", address) //nolint:noctx // binding a local address does not block.
			if err != nil {
				t.Fatal(err)
			}
			if err := l.Close(); err != nil {
				t.Error(err)
			}
		}
	}
}

// What one process chose, another does not choose: its claim of the same port fails.
func TestAClaimedPortIsNotGivenToAnother(t *testing.T) {
	list, err := Addresses(1)
	if err != nil {
		t.Fatal(err)
	}
	_, text, err := net.SplitHostPort(list[0])
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	if second, ok := claim(port); ok {
		t.Errorf("port %d claimed twice", port)
		second.Close()
	}
	// Nor is one at which somebody listens who knows nothing of this package.
	l, err := net.Listen("tcp", "127.0.0.1:0") //nolint:noctx // binding a local address does not block.
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if used, ok := claim(l.Addr().(*net.TCPAddr).Port); ok {
		t.Error("a port in use was claimed")
		used.Close()
	}
}

func TestAWideEphemeralRangeStillLeavesPorts(t *testing.T) {
	for _, firstEphemeral := range []int{1024, 1025, first, first + 3} {
		list, err := choose(40, firstEphemeral)
		if err != nil || len(list) != 40 {
			t.Fatalf("ephemeral ports from %d: %v, %v", firstEphemeral, list, err)
		}
		for _, address := range list {
			port := int(netip.MustParseAddrPort(address).Port())
			preferredByConnections := port >= firstEphemeral && port%2 == firstEphemeral%2
			if port < first || preferredByConnections {
				t.Errorf("ephemeral ports from %d: chose %d", firstEphemeral, port)
			}
		}
	}
}
