package doctor

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/health"
)

// examineFromA returns the screen of replica-a's machine, on which dialling each other replica gave an error or nil.
func examineFromA(dialErrs map[string]error) string {
	x := &examination{answered: 1, nodes: []*node{{ID: "replica-a"}}}
	cause := health.Cause{Part: "certification", Found: "too few sign", Remedy: "ask elsewhere"}
	var contacts []*contact
	for _, host := range []string{"a", "b", "c", "d"} {
		c := &contact{probed: probeResult{dial: dialErrs[host]}}
		c.Node = founding.Node{ID: "replica-" + host, Role: recordv1.Role_ROLE_REPLICA, Address: host + ".example:7401"}
		contacts = append(contacts, c)
		x.book.nodes = append(x.book.nodes, c.Node)
		if c.probed.dial != nil {
			cause.Nodes = append(cause.Nodes, c.ID)
			x.port(c, nil)
			x.add(c.ID, "cosigner", Warn, "start it", "no cosignature")
		}
	}
	x.add("replica-a", "disk", Warn, "free space", "it is nearly full")
	x.answer = health.Answer{Verdict: health.Unknown, Causes: []health.Cause{cause}}
	x.standings = []Replica{{ID: "replica-a", Answers: true}}
	x.findConsequences(contacts)
	return x.report().Screen(time.Unix(0, 0))
}

func TestAMachineIsCutOffOnlyIfItReachesNoOther(t *testing.T) {
	timeout := context.DeadlineExceeded
	for name, c := range map[string]struct {
		dialErrs map[string]error
		cutOff   bool
	}{
		"all time out": {map[string]error{"b": timeout, "c": timeout, "d": timeout}, true},
		"one answers":  {map[string]error{"b": timeout, "c": timeout}, false},
		"one refuses":  {map[string]error{"b": timeout, "c": timeout, "d": portable.ErrConnectionRefused}, false},
	} {
		screen := examineFromA(c.dialErrs)
		if strings.Contains(screen, "reaches none of the 3 nodes") != c.cutOff {
			t.Errorf("%s: want cut off to be %t:\n%s", name, c.cutOff, screen)
		}
		counts := []int{strings.Count(screen, "Do: "), strings.Count(screen, "Remedy: ")}
		if !slices.Equal(counts, []int{1, 1}) || !strings.Contains(screen, "too few sign") ||
			!strings.Contains(screen, "nearly full") {
			t.Errorf("%s: want one step for the replicas, and one for the disk:\n%s", name, screen)
		}
	}
}
