package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// founders are the organisations of a development network, in the order in which they get a replica.
var founders = []string{
	devnet.Authority, "institute", "operator", "university", "association", "laboratory", "ministry",
}

const maxEndorsersEach = 4

// layout is the size of a network and the distance between its organisations.
type layout struct {
	replicas      int
	endorsersEach int // endorsers in each endorsing organisation
	distance
}

func (l layout) check() error {
	switch {
	case l.replicas != 4 && l.replicas != 7:
		return fmt.Errorf("-replicas is %d, want 4 or 7", l.replicas)
	case l.endorsersEach < 1 || l.endorsersEach > maxEndorsersEach:
		return fmt.Errorf("-endorsers-each is %d, want 1 to %d", l.endorsersEach, maxEndorsersEach)
	case l.roundTrip < 0:
		return fmt.Errorf("-round-trip is %v, want 0 or more", l.roundTrip)
	case !(l.loss >= 0 && l.loss < 1):
		return fmt.Errorf("-loss is %v, want 0 to below 1, such as 0.02", l.loss)
	}
	return nil
}

// nodes returns the ids that the network will have.
func (l layout) nodes() nodes {
	of := nodes{others: []string{"approval", "endorser-institute", "endorser-operator", "gateway"}}
	for _, organisation := range founders[:l.replicas] {
		of.replicas = append(of.replicas, "replica-"+organisation)
	}
	slices.Sort(of.replicas)
	for _, first := range []string{"endorser-institute", "endorser-operator"} {
		group := []string{first}
		for i := 2; i <= l.endorsersEach; i++ {
			group = append(group, fmt.Sprintf("%s-%d", first, i))
		}
		of.endorsers = append(of.endorsers, group)
	}
	return of
}

// between returns the distance between two nodes. Those of one organisation are on a local network.
func (l layout) between(a, b devnet.Node) distance {
	if a.Organisation == b.Organisation {
		return distance{}
	}
	return l.distance
}

// distance describes a link that has no fault.
type distance struct {
	roundTrip time.Duration
	loss      float64 // probability that a write is lost
}

// minRetransmission is the minimum that Linux adds to the round-trip time to get its retransmission timeout.
const minRetransmission = 200 * time.Millisecond

// delay returns how long one write takes to arrive. A TCP proxy cannot drop packets, so a lost write arrives after the
// retransmission timeout, which doubles with each further loss. It also delays all later writes.
func (d distance) delay() time.Duration {
	delay := d.roundTrip / 2
	for timeout := d.roundTrip + minRetransmission; rand.Float64() < d.loss; timeout *= 2 { //nolint:gosec // not secret.
		delay += timeout
	}
	return delay
}
