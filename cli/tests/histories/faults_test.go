package histories

// This file has the faults that strike before or during a procedure.

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
)

// faults has the functions that begin each kind of fault. They return the function that ends it.
var faults map[string]func(n *network, m *machine, args []string) (end func())

func init() { // the repair of a disk runs a procedure, which refers to the faults
	faults = map[string]func(*network, *machine, []string) func(){
		"stop":      (*network).stopNode,
		"partition": (*network).partition,
		"delay":     (*network).delay,
		"lose-disk": (*network).wipeReplica,
	}
}

// A trouble is the fault of the current step. Its times are counted in the runbook's commands.
type trouble struct {
	fault            action
	delay, remaining int
	end              func()   // not nil while the fault lasts
	syncs            []func() // repeat the syncs that ran meanwhile
	awaiting         bool     // one of those was awaiting something
}

// scheduleFault chooses when a fault begins, and how long it lasts.
func (n *network) scheduleFault(fault action) {
	n.trouble = trouble{fault: fault, delay: n.rng.IntN(3) * n.rng.IntN(5), remaining: 1 + n.rng.IntN(8)}
}

// advanceFault is called before each command of a runbook. It begins or ends the fault if that is due.
func (n *network) advanceFault() {
	t := &n.trouble
	switch {
	case t.end != nil && t.remaining == 0:
		n.endFault()
	case t.end != nil:
		t.remaining--
	case t.delay > 0:
		t.delay--
	default:
		n.beginFault()
	}
}

// beginFault begins the step's fault, unless that has happened.
func (n *network) beginFault() {
	fault := n.trouble.fault
	n.trouble.fault = action{}
	i := slices.IndexFunc(n.machines, func(m *machine) bool { return len(fault.args) > 0 && m.name == fault.args[0] })
	if i < 0 { // there is no fault, or the organisation has left
		return
	}
	n.note("the fault begins: %s", fault)
	n.trouble.end = faults[fault.kind](n, n.machines[i], fault.args[1:])
	n.pause(time.Duration(n.rng.IntN(4000)) * time.Millisecond)
}

// endFault ends the fault, and repeats what it may have delayed. It reports whether there was a fault.
func (n *network) endFault() bool {
	t := n.trouble
	if t.end == nil {
		return false
	}
	n.trouble = trouble{}
	n.note("the fault ends")
	t.end()
	n.pause(recoveryTime)
	if t.awaiting {
		for _, repeat := range t.syncs {
			repeat()
		}
	}
	return true
}

// recoveryTime is how long operators wait after a repair before they go on.
const recoveryTime = 6 * time.Second

func (n *network) pause(d time.Duration) { n.must(sleep.For(n.t.Context(), d)) }

// note adds a remark to the journal.
func (n *network) note(format string, args ...any) {
	now := time.Now().UTC().Format(time.TimeOnly)
	_, err := fmt.Fprintf(n.journal, "%s == %s\n", now, fmt.Sprintf(format, args...))
	n.must(err)
}

// stopNode kills the machine's node that has a role.
func (n *network) stopNode(m *machine, args []string) func() {
	return n.crash(m, m.nodes[args[0]].id)
}

// crash kills nodes. The returned function starts those that the operators have not stopped or started meanwhile.
func (n *network) crash(m *machine, ids ...string) func() {
	for _, id := range ids {
		if n.running[id] != nil {
			n.stop(id, syscall.SIGKILL)
			n.crashed[id] = true
		}
	}
	return func() {
		for _, id := range ids {
			if n.crashed[id] {
				n.start(m, id)
			}
		}
	}
}

func (n *network) partition(m *machine, _ []string) func() {
	return n.impair(m, socketstest.Link{Cut: true})
}

func (n *network) delay(m *machine, _ []string) func() {
	return n.impair(m, socketstest.Link{Delay: time.Duration(50+n.rng.IntN(400)) * time.Millisecond})
}

// impair changes the links of a machine. Real processes have no such links, so they are killed instead.
func (n *network) impair(m *machine, link socketstest.Link) func() {
	s, isSimulated := n.platform.(*simulation)
	if !isSimulated {
		return n.crash(m, m.ids()...)
	}
	s.setLink(m.name, link)
	return func() { s.setLink(m.name, socketstest.Link{}) }
}

// wipeReplica destroys the disk of a replica, which later joins again.
func (n *network) wipeReplica(m *machine, _ []string) func() {
	n.loseDisk(m)
	return func() { n.rejoin(m, "") }
}
