package view

// This file questions each replica for its newest checkpoint, for the readers that compare replicas.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

var errNoConfigurations = errors.New("no replica has proven the network's configurations")

// Checkpoint describes the block that one replica presents as its newest.
type Checkpoint struct {
	Response    *ledgerv1.GetCheckpointResponse // nil if the replica did not answer; its height is not verified
	Certificate *tlog.Certificate               // nil if there is no response, or it is malformed
	// Err is nil if the keys in force have signed Certificate. It is trust.ErrReplaced if only replaced keys have.
	Err error
	// AsOf is the latest time at which the block was the newest one. It is zero unless Err is nil.
	AsOf time.Time
}

// Checkpoints asks all replicas at once, and returns a result for each. It first learns any newer configuration, so
// the results do not depend on the order of the replicas. Unless timeout is 0, it limits each of these two steps.
func (n *Network) Checkpoints(ctx context.Context, timeout time.Duration, replicas ...Replica) []Checkpoint {
	all := fetchCheckpoints(ctx, timeout, replicas)
	n.knowledge().judge(all)
	isRejected := func(c Checkpoint) bool { return c.Certificate != nil && c.Err != nil }
	if !slices.ContainsFunc(all, isRejected) {
		return all
	}

	ctx, cancel := withTimeout(ctx, timeout)
	defer cancel()
	offers := n.survey(ctx, replicas)
	n.knowledge().judge(all)
	for i, o := range offers {
		isForeign := isRejected(all[i]) && !errors.Is(all[i].Err, trust.ErrReplaced)
		if isForeign && errors.Is(o.err, ErrDropped) {
			all[i].Err = errors.Join(all[i].Err, o.err)
		}
	}
	return all
}

func fetchCheckpoints(ctx context.Context, timeout time.Duration, replicas []Replica) []Checkpoint {
	ctx, cancel := withTimeout(ctx, timeout)
	defer cancel()
	all := make([]Checkpoint, len(replicas))
	var asked sync.WaitGroup
	for i, r := range replicas {
		asked.Go(func() { all[i] = fetchCheckpoint(ctx, r.Client) })
	}
	asked.Wait()
	return all
}

func fetchCheckpoint(ctx context.Context, client ledgerv1.LedgerServiceClient) Checkpoint {
	response, err := client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
	if err != nil {
		return Checkpoint{Err: err}
	}
	certificate, err := tlog.ParseCertificate(response.GetCertificate())
	if err != nil {
		return Checkpoint{Response: response, Err: err}
	}
	return Checkpoint{Response: response, Certificate: certificate}
}

func withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

// judge sets Err and AsOf of the checkpoints that have a certificate.
func (k knowledge) judge(all []Checkpoint) {
	for i, c := range all {
		if c.Certificate != nil {
			all[i].AsOf, all[i].Err = k.date(c.Certificate)
		}
	}
}

// Date verifies the newest certificate of a copy that no replica serves, such as tiles, and returns its time.
func Date(bundle *trust.Bundle, certificate []byte) (time.Time, error) {
	c, err := tlog.ParseCertificate(certificate)
	if err != nil {
		return time.Time{}, err
	}
	return knowledge{trust: bundle}.date(c)
}

// date verifies the certificate of a replica's newest block, and returns its time.
func (k knowledge) date(c *tlog.Certificate) (time.Time, error) {
	if k.trust == nil {
		return time.Time{}, errNoConfigurations
	}
	if err := k.trust.Check(signature.Direct{}, c); err != nil {
		return time.Time{}, err
	}
	if !k.trust.Replaced(c) {
		return time.Unix(0, c.MedianTimeUnixNano()), nil
	}
	if c.Checkpoint == k.change { // the new keys have certified this block too, but only the old ones renew its time
		return k.changed, nil
	}
	return time.Time{}, trust.ErrReplaced
}

// Check verifies the certificate of any block. If the trust bundle rejects it, Check learns the configurations of the
// replica that served it, and tries again. The Network must have a pinned trust bundle.
func (n *Network) Check(ctx context.Context, client ledgerv1.LedgerServiceClient, v signature.Verifier,
	c *tlog.Certificate) error {
	err := n.Trust().Check(v, c)
	if err == nil || n.Learn(ctx, client) != nil {
		return err
	}
	return n.Trust().Check(v, c)
}
