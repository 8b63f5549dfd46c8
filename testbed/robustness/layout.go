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
	// limping indicates a network for limping histories. It has a second gateway, logs that go through pipes, a fleet
	// of the SDK's meters, and lighter traffic.
	limping bool
	distance
}

func (l layout) gateways() int {
	if l.limping {
		return 2
	}
	return 1
}

// pace returns a client's pause between two requests, given its usual length.
func (l layout) pace(milliseconds int) time.Duration {
	if l.limping {
		milliseconds *= 3
	}
	return time.Duration(milliseconds) * time.Millisecond
}

// fieldMeters returns the ids of the meters that use the SDK.
func (l layout) fieldMeters() []string {
	if l.limping {
		return []string{balancedMeter, listMeter, smallMeter}
	}
	return []string{foundingMeter}
}

func (l layout) check() error {
	switch {
	case l.replicas != 4 && l.replicas != 7:
		return fmt.Errorf("-replicas is %d, want 4 or 7", l.replicas)
	case l.endorsersEach < 1 || l.endorsersEach > maxEndorsersEach:
		return fmt.Errorf("-endorsers-each is %d, want 1 to %d", l.endorsersEach, maxEndorsersEach)
	case l.limping && l.endorsersEach < 2:
		return fmt.Errorf("-endorsers-each is %d, but -limping needs 2 or more", l.endorsersEach)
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
