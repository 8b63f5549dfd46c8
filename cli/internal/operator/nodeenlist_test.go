//go:build unix

package operator

import (
	"strings"
	"testing"

	"github.com/creack/pty"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
)

func TestAGatewayIsRevokedAtATerminalOnlyAfterYes(t *testing.T) {
	keyboard, terminal, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer keyboard.Close()
	defer terminal.Close()
	for _, c := range []struct {
		role, typed string
		want        bool
	}{{"gateway", "\n", false}, {"gateway", "no\n", false}, {"gateway", "yes\n", true}, {"endorser", "", true}} {
		if _, err := keyboard.WriteString(c.typed); err != nil {
			t.Fatal(err)
		}
		var said strings.Builder
		user := operatorUser{App: &base.App{In: terminal, Err: &said}}
		got, err := agreesToRevoke(user, history.Node{ID: "old", Role: c.role})
		if got != c.want || err != nil || strings.Contains(said.String(), "Type yes") != (c.role == "gateway") {
			t.Errorf("%s, %q: got %t, %v, and %q", c.role, c.typed, got, err, said.String())
		}
	}
}
