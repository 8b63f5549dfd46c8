package overview_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/overview"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

func TestClaimsOfAFleetHideNoOtherEvent(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	n.Approve()
	n.Register("m-1")
	r, _ := of(t, n, copyOf(n), overview.Options{})
	r.Events = slices.Repeat([]events.Event{{Kind: events.Responsibility}}, 1000)
	r.Events = append(r.Events, events.Event{Kind: events.NodeRevoked})
	page, err := r.HTML(time.Unix(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{events.NodeRevoked, events.Responsibility, "and 801 more"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}
