package client

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/reading/modulefetch"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// Install sends an approved module to each configured endorser that is in force. If the approval withholds the module
// from the public, only the endorsers that its policy names receive it. Config.KeyFile must have the TLS key of a
// gateway or an approval service.
//
// Install tries every endorser once, and the error names those that failed. Repeating the call is safe.
func (c *Client) Install(ctx context.Context, module []byte) error {
	var recipients []recipient
	err := c.read(ctx, c.present(), func(v *replicaView) (err error) {
		recipients, err = c.recipients(ctx, v, digest.Plain(module))
		return err
	})
	if err != nil {
		return err
	}
	if len(recipients) == 0 {
		return errors.New("the configuration has no Endorsers that are in force and may hold the module")
	}

	ctx, closeConnections := context.WithCancel(ctx)
	defer closeConnections()
	defer context.AfterFunc(c.open, closeConnections)()
	var failures error
	for _, r := range recipients {
		n, err := c.dial(ctx, r.address, identity.Pin(r.key))
		if err == nil {
			request := &computev1.InstallAlgorithmRequest{Module: module}
			_, err = computev1.NewComputeServiceClient(n).InstallAlgorithm(ctx, request)
		}
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("install at %s: %w", r.address, err))
		}
	}
	return failures
}

// recipient is an endorser with the TLS key that the ledger registers for it now.
type recipient struct {
	address string
	key     identity.SPKI
}

// recipients returns the endorsers that may receive a module. It fails for a module without an approval, which an
// endorser would record as a security event.
func (c *Client) recipients(ctx context.Context, v *replicaView, module digest.Digest) (list []recipient, _ error) {
	s, err := v.State(ctx)
	if err != nil {
		return nil, err
	}
	approved, err := moduleAt(s, module, v.Ledger.AsOfUnixNano)
	if err != nil {
		return nil, err
	}
	for _, listed := range c.config.Endorsers {
		endorser, err := registered(s, listed)
		if err != nil {
			return nil, err
		}
		if s.Config().Ended(endorser) == nil && modulefetch.MayHold(approved.Approval, endorser.GetOrganisation()) {
			list = append(list, recipient{listed.Address, identity.SPKI(endorser.GetTlsSpki())})
		}
	}
	return list, nil
}

// registered returns the node that has, or once had, a pinned key.
func registered(s state.View, listed Node) (*statev1.Node, error) {
	pin, err := listed.pin()
	if err != nil {
		return nil, err
	}
	subject, err := state.TLSSubject(s, pin[:])
	if err != nil {
		return nil, err
	}
	id, isNode := strings.CutPrefix(subject, record.SubjectNode(""))
	if !isNode {
		return nil, fmt.Errorf("the ledger registers no node with the SPKI that is configured for %s", listed.Address)
	}
	return state.GetNode(s, id)
}
