package main

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// belief is the trust bundle that clients verify with: the founding bundle, extended by later configurations.
type belief struct {
	trust    *trust.Bundle
	verifier *meter.Verifier
}

func (n *network) trusted() *trust.Bundle { return n.belief.Load().trust }

// configurations returns the path of the file that `lacre trust update` keeps next to the bundle.
func (n *network) configurations() string { return filepath.Join(n.live(), change.HistoryFile) }

// keptTrust reads the trust bundle in the network's directory.
func (n *network) keptTrust() (*trust.Bundle, error) { return change.ReadTrust(n.TrustPath()) }

// readTrust makes the clients use the bundle in the network's directory.
func (n *network) readTrust() error {
	bundle, err := n.keptTrust()
	if err != nil {
		return err
	}
	n.believe(bundle)
	return nil
}

func (n *network) believe(bundle *trust.Bundle) {
	n.belief.Store(&belief{trust: bundle, verifier: meter.NewVerifier(bundle)})
}

// learnPatience limits how long a client looks for a configuration that it needs to verify a response. The replicas
// that have it may be cut off or down.
const learnPatience = 20 * time.Second

// receipt verifies a receipt as a client does: with the current bundle and, if that fails, with an extended one.
func (n *network) receipt(text []byte, of digest.Digest) (r *receipt.Receipt, err error) {
	err = n.verifying(func(v *meter.Verifier) error { r, err = v.Receipt(text, of); return err })
	return r, err
}

// head verifies a gateway's proof of the newest block.
func (n *network) head(proof []byte) (b meter.KnownBlock, err error) {
	err = n.verifying(func(v *meter.Verifier) error { b, err = v.Head(proof); return err })
	return b, err
}

func (n *network) verifying(verify func(*meter.Verifier) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), learnPatience)
	defer cancel()
	for {
		err := verify(n.belief.Load().verifier)
		if err == nil || !n.changing.Load() {
			return err
		}
		known := n.trusted().Digest()
		why := n.learn(ctx)
		if n.trusted().Digest() != known {
			continue
		}
		if devnet.Pause(ctx, againAfter) != nil {
			return errors.Join(err, why)
		}
	}
}

// learn asks the replicas for newer configurations, verifies them, and extends the bundle.
func (n *network) learn(ctx context.Context) error {
	clients, closing, err := n.connect()
	if err != nil {
		return err
	}
	defer closing()
	var failures []error
	for _, client := range clients {
		failures = append(failures, n.learnFrom(ctx, client))
	}
	return errors.Join(failures...)
}

func (n *network) learnFrom(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	history, err := change.Fetch(ctx, client)
	if err != nil {
		return err
	}
	before := n.belief.Load()
	verified, err := governance.Verify(history, before.trust)
	if err != nil {
		return err
	}
	if verified.Trust.Digest() != before.trust.Digest() {
		n.believe(verified.Trust)
	}
	return nil
}
