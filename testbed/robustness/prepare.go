package main

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/vector"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	honestMeters = 4
	vectorCount  = 16
)

// prepare approves and installs the module, and registers the meters.
func (n *network) prepare(ctx context.Context) error {
	connection, err := n.dial(devnet.Approval)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // everything was answered.
	client := approvalv1.NewApprovalServiceClient(connection)
	if err := n.approve(ctx, client); err != nil {
		return err
	}
	var height uint64
	register := func(id string) (*signer, error) {
		s, err := newSigner(id)
		if err != nil {
			return nil, err
		}
		height, err = n.Register(ctx, client, devnet.Simulated(s.id, s.key.Public(), s.tls))
		return s, err
	}
	for _, id := range n.layout.fieldMeters() {
		if n.field[id], err = register(id); err != nil {
			return err
		}
	}
	for i := range honestMeters + 1 {
		s, err := register(fmt.Sprintf("meter-%02d", i+1))
		if err != nil {
			return err
		}
		n.meters = append(n.meters, s)
	}
	if err := n.simulate(); err != nil {
		return err
	}
	return n.AwaitEndorsers(ctx, n.endorsers(), height)
}

// simulate generates the raw vectors that the meters sign.
func (n *network) simulate() error {
	for i := range uint64(vectorCount) {
		random := sim.NewRand(20261127, i)
		pass := sim.Pass(sim.Good(130+40*random.Float64(), devnet.SampleRateMillihertz/1000,
			devnet.SpacingMillimetres/1000., sim.Families, random), random)
		raw, err := vector.Encode(recordv1.Encoding_ENCODING_RICE, pass.Samples)
		if err != nil {
			return err
		}
		n.vectors, n.samples = append(n.vectors, raw), append(n.samples, len(pass.Samples[0]))
	}
	return nil
}

// approve approves the module and installs it at the running endorsers.
func (n *network) approve(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
	terms, err := n.Terms(ctx, client, instrument.Default().Current(), 2,
		digest.Plain([]byte("no type test: a robustness run")))
	if err != nil {
		return err
	}
	if _, _, err := n.Approve(ctx, client, terms); err != nil {
		return err
	}
	return n.Install(ctx, n.endorsers(), instrument.Default().Current().Bytes())
}

// endorsers returns the endorsers that run.
func (n *network) endorsers() []string {
	return slices.DeleteFunc(n.Endorsers(), leftOut)
}

// signer holds a meter's keys.
type signer struct {
	id  string
	key crypto.Signer
	tls *identity.Node
}

func newSigner(id string) (*signer, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	node, err := devnet.NewIdentity()
	return &signer{id: id, key: key, tls: node}, err
}
