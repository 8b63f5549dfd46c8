package main

import (
	"sync"

	"github.com/lacre-metrology/lacre/testbed/internal/proxy"
)

// link is the proxy from one node to an address of another. Several faults may affect it at a time.
type link struct {
	*proxy.Proxy
	from, to string   // node ids
	outages  *outages // nil if outages are not recorded

	mu     sync.Mutex
	faults map[int]proxy.Faults // active faults, by number
	state  proxy.Faults         // their combined effect
}

func newLink(from, to, target string, d distance) (*link, error) {
	p, err := proxy.Listen(target, d.delay, nil)
	return &link{Proxy: p, from: from, to: to, faults: make(map[int]proxy.Faults)}, err
}

func (l *link) address() string { return l.Listener.Addr().String() }

// heal removes a fault from the link.
func (l *link) heal(number int) { l.set(number, proxy.Faults{}) }

// set applies a numbered fault to the link. A fault resets connections only if it also cuts a direction.
func (l *link) set(number int, f proxy.Faults) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.faults[number] = f
	var sum proxy.Faults
	for _, f := range l.faults {
		sum.There = sum.There || f.There
		sum.Back = sum.Back || f.Back
		sum.Delay = max(sum.Delay, f.Delay)
		sum.Reset = sum.Reset || f.Reset && (f.There || f.Back)
	}
	if sum == l.state {
		return
	}
	l.state = sum
	if l.outages != nil {
		l.outages.end(l)
		if sum != (proxy.Faults{}) {
			l.outages.begin(l, l.from, l.to)
		}
	}
	l.Set(sum)
}
