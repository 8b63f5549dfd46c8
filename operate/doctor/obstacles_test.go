package doctor

import (
	"errors"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/operate/founding"
)

func TestTheObstacleFitsTheCause(t *testing.T) {
	closed := probeResult{dial: portable.ErrConnectionRefused}
	open := probeResult{spki: "pin"}
	alert := &net.OpError{Op: "remote error", Err: errors.New("bad certificate")}
	for name, c := range map[string]struct {
		contact contact
		local   node
		want    string // "" for no obstacle
	}{
		"stopped":         {contact: contact{probed: closed}},
		"working":         {contact: contact{probed: open}},
		"another address": {contact{probed: closed}, node{runs: true}, "runs, but does not answer"},
		"still opening":   {contact{probed: closed}, node{holdsLock: true}, "runs, but does not answer"},
		"another key":     {contact: contact{probed: probeResult{spki: "other"}}, want: "other than the expected"},
		"TLS refusal":     {contact: contact{probed: probeResult{spki: "pin", handshake: alert}}, want: "refuses the"},
		"refused call": {contact: contact{probed: open, callErr: status.Error(codes.PermissionDenied, "not you")},
			want: "not you"},
		"slow": {contact: contact{probed: open, callErr: status.Error(codes.DeadlineExceeded, "")}, want: "in time"},
		"no ledger yet": {contact: contact{probed: open, callErr: reason.New(reason.NotReady, "")},
			want: "is not ready"},
		"not ready here": {contact{probed: open, notReady: true}, node{why: []string{"no trust"}}, "ready (no trust)"},
	} {
		c.contact.Node = founding.Node{ID: "n", Role: recordv1.Role_ROLE_ENDORSER, SPKI: "pin"}
		c.local.ID = "n"
		x := &examination{nodes: []*node{&c.local}}
		got := x.obstacleOf(&c.contact, nil)
		if (got == nil) != (c.want == "") || got != nil && !strings.Contains(got.Found, c.want) {
			t.Errorf("%s: the obstacle is %+v, want %q", name, got, c.want)
		}
	}
}

func TestAGatewayOnADroppedBlockIsRecognised(t *testing.T) {
	genesis := digest.Plain([]byte("genesis")).Bytes()
	newer := digest.Plain([]byte("recovery")).Bytes()
	recovery := &recordv1.NetworkConfig{Header: &recordv1.StatementHeader{Predecessor: genesis}}
	history := []governance.Configuration{{}, {Message: recovery, Index: 20}}
	for name, c := range map[string]struct {
		config  []byte
		index   uint64
		dropped bool
	}{
		"the last block that was kept": {genesis, 19, false},
		"an empty dropped block":       {genesis, 20, true},
		"a later dropped block":        {genesis, 90, true},
		"the recovery's block":         {newer, 21, false},
	} {
		head := gatewayHead{index: c.index, config: c.config}
		if got := head.isDropped(history); got != c.dropped {
			t.Errorf("%s: dropped is %t, want %t", name, got, c.dropped)
		}
	}
}
