package client

import (
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/view"
)

// Receipt returns the receipt of a measurement, verified as by Verify.
func (c *Client) Receipt(ctx context.Context, meter string, counter uint64) ([]byte, error) {
	key := &ledgerv1.MeasurementKey{MeterId: meter, Counter: counter}
	return c.fetch(ctx, key, func(v *replicaView) ([]byte, error) {
		response, err := v.GetReceipt(ctx, &ledgerv1.GetReceiptRequest{Measurement: key})
		if err == nil && receiptcheck.IsBundle(response.GetReceipt()) {
			return nil, fmt.Errorf("%w: it did not send a receipt", blocks.ErrRefuted)
		}
		return response.GetReceipt(), err
	})
}

// Bundle returns the bundle of a measurement, verified as by Verify. It has the raw vector and the later statements on
// the meter and its module, but not the module. The reason is RAW_VECTOR_EXPIRED if no replica has the raw vector.
func (c *Client) Bundle(ctx context.Context, meter string, counter uint64) ([]byte, error) {
	key := &ledgerv1.MeasurementKey{MeterId: meter, Counter: counter}
	return c.fetch(ctx, key, func(v *replicaView) ([]byte, error) {
		response, err := v.GetBundle(ctx,
			&ledgerv1.GetBundleRequest{Measurement: key, WithStanding: true, WithCorrections: true})
		if err != nil {
			return nil, err
		}
		if b, err := receipt.ParseBundle(response.GetBundle()); err != nil || len(b.GetRawVector()) == 0 ||
			b.GetStanding() == nil {
			return nil, fmt.Errorf("%w: its bundle lacks the raw vector or the later statements", blocks.ErrRefuted)
		}
		return response.GetBundle(), nil
	})
}

// fetch returns the first file from get that verifies, and belongs to the measurement.
func (c *Client) fetch(ctx context.Context, key *ledgerv1.MeasurementKey,
	get func(*replicaView) ([]byte, error)) (verified []byte, err error) {
	err = c.read(ctx, view.History(), func(v *replicaView) error {
		file, err := get(v)
		if err != nil {
			return err
		}
		r, err := v.verify(file)
		if err != nil {
			return err
		}
		if r.Sample.MeterID != key.GetMeterId() || r.Sample.Counter != key.GetCounter() {
			return fmt.Errorf("%w: it sent counter %d of meter %s", blocks.ErrRefuted, r.Sample.Counter,
				r.Sample.MeterID)
		}
		if err := v.contains(ctx, r); err != nil {
			return err
		}
		verified = file
		return nil
	})
	return verified, err
}

// Verify verifies a receipt or a bundle, and checks that the ledger contains its record. It needs no permission to
// read the measurement. An error means that the file is not verified, whether it is forged or no replica answered. If
// no replica is recent, Verify uses the newest state that one has; AsOf returns its time.
//
// Verify neither runs the module nor decides whether the value may be used. Measurement returns the current
// assessment, and package audit/receiptfile recomputes a bundle offline.
func (c *Client) Verify(ctx context.Context, file []byte) (*receipt.Receipt, error) {
	var verified *receipt.Receipt
	err := c.read(ctx, view.History(), func(v *replicaView) (err error) {
		if verified, err = v.verify(file); err != nil {
			return err
		}
		return v.contains(ctx, verified)
	})
	if err != nil {
		return nil, err
	}
	return verified, nil
}

// verify verifies a receipt or a bundle under the view's trust bundle.
func (v *replicaView) verify(file []byte) (*receipt.Receipt, error) {
	var r *receipt.Receipt
	var report receipt.Report
	if receiptcheck.IsBundle(file) {
		var contents *receipt.Contents
		if contents, report = v.verifier().Bundle(file); contents != nil {
			r = contents.Receipt
		}
	} else {
		r, report = v.verifier().Receipt(file)
	}
	if report.Verdict != receipt.Verified {
		return nil, fmt.Errorf("the file is %s: %s", report.Verdict, report.Conclusion)
	}
	return r, nil
}

// verifier returns a verifier for many receipts and bundles.
func (v *replicaView) verifier() receipt.Verifier {
	return receipt.Verifier{Trust: v.Trust, Certificates: new(tlog.Certificates), Brief: true}
}

// contains checks that the replica's current ledger begins with a receipt's tree. That settles a receipt whose signers
// have been replaced (rule B6).
func (v *replicaView) contains(ctx context.Context, r *receipt.Receipt) error {
	tree := r.Proof.Certificate.Checkpoint
	ledger := v.Ledger
	if ledger.Head.Size < tree.Size { // the replica may have certified more blocks since
		newer, err := v.reopen(ctx)
		if err != nil {
			return err
		}
		ledger = newer.Ledger
	}
	if ledger.Head.Size < tree.Size {
		return view.Behind("it has %d records, but the file's tree has %d", ledger.Head.Size, tree.Size)
	}

	root, _, err := ledger.RootAt(ctx, tree.Size)
	if err != nil {
		return err
	}
	if root != tree.Root {
		return fmt.Errorf("the file is refuted: its tree has root %s, but the ledger's first %d records have root %s",
			tree.Root.Short(), tree.Size, root.Short())
	}
	return nil
}
