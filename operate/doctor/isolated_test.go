package doctor

import (
	"errors"
	"testing"

	"github.com/lacre-metrology/lacre/platform/admin"
)

// In a container, a silent admin port on loopback does not show that a service has stopped.
func TestASilentCompanionFailsUnlessLoopbackIsSeparate(t *testing.T) {
	refused := errors.New("connection refused")
	for _, c := range []struct {
		name    string
		replica node
		port    admin.Config
		want    Level
	}{
		{"same machine", node{ID: "replica", runs: true}, admin.Config{}, Fail},
		{"container", node{ID: "replica", adminErr: refused}, admin.Config{}, Skipped},
		{"container with a public port", node{ID: "replica", adminErr: refused}, admin.Config{Public: true}, Fail},
		{"stopped machine", node{ID: "stopped", adminErr: refused}, admin.Config{}, Fail},
	} {
		site := &node{ID: "site", companion: "site", admin: c.port, adminErr: refused}
		x := &examination{answered: 3, nodes: []*node{&c.replica, site}}
		x.add("replica", "port", OK, "", "it answers")
		x.silentCompanion(site)
		if got := x.items[1]; got.Level != c.want {
			t.Errorf("%s: %+v, want %s", c.name, got, c.want)
		}
	}
}
