package client

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/core/cache"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// metersKept limits one generation of a decoder's cache. A meter that is not in it costs a bundle.
const metersKept = 4096

var measurementKind = (*recordv1.Record)(nil).ProtoReflect().Descriptor().Fields().ByName("measurement").Number()

// blockSource reads all measurements from proven blocks.
type blockSource struct {
	at      *blocks.Position // after the blocks that were read; nil if it must be proven again
	config  digest.Digest    // in force when at was proven
	decoder *decoder
}

func (b *blockSource) read(ctx context.Context, v *view, s *subscription) (err error) {
	head := v.ledger.Head
	at := b.at
	b.at = nil                                // an error leaves it unusable
	if at == nil || b.config != head.Config { // a recovery may have dropped blocks after the last measurement
		if at, err = v.ledger.Before(ctx, s.Height); err != nil {
			return err
		}
	}
	if at.Next <= head.Height && (b.decoder == nil || !b.decoder.validAt(head)) {
		b.decoder = &decoder{admin: head.Admin}
		b.decoder.meters.Limit = metersKept
	}

	for block, err := range v.ledger.Continue(ctx, at, math.MaxUint64, blocks.Records) {
		if err != nil {
			return err
		}
		for i, leaf := range block.Leaves {
			index := block.FirstIndex + uint64(i)
			if record.Kind(leaf.Record) != measurementKind || index <= s.Index {
				continue
			}
			m, err := b.decoder.decode(ctx, v, index, leaf.Record)
			if err != nil {
				b.decoder = nil
				return fmt.Errorf("record %d: %w", index, err)
			}
			if err := s.deliver(ctx, v, m, block.Height); err != nil {
				return err
			}
		}
	}
	b.at = at
	b.config = head.Config
	return nil
}

// A decoder interprets the measurements of many meters. What it keeps stays valid until the next statement.
type decoder struct {
	admin     digest.Digest // running digest of the statements (rule S6)
	uncertain bool          // a replica did not prove the statements, and the next one may
	verifier  receipt.Verifier
	reveals   []receipt.Stated
	meters    cache.Recent[string, *meterTerms]

	view     *view // the replica that is being read
	register *follower.Snapshot
}

// meterTerms holds a decoder's cached data about one meter.
type meterTerms struct {
	meter  *statev1.Meter
	tables map[string]*statev1.Table // by id
	reader receipt.Reader
}

func (d *decoder) validAt(head state.BlockRef) bool { return d.admin == head.Admin && !d.uncertain }

func (d *decoder) decode(ctx context.Context, v *view, index uint64, leaf []byte) (*Measurement, error) {
	if err := d.use(ctx, v); err != nil {
		return nil, err
	}
	m, err := receipt.ParseMeasurement(leaf)
	if err != nil {
		return nil, err
	}
	terms, err := d.termsOf(ctx, m.Sample.MeterID)
	if err != nil {
		return nil, err
	}
	table, err := d.tableVersion(ctx, terms, m.Sample.CapturedAtUnixNano)
	if err != nil {
		return nil, err
	}
	reading, err := terms.reader.Read(ctx, m, index, table)
	if err != nil {
		return nil, err
	}
	if reading.StandingUnknown {
		d.uncertain = true
		return newMeasurement(index, m, reading), nil
	}

	// The reader's bundle may be weeks old, or newer than the reveals. Both have every statement of the view, so the
	// view's time is the one to report. The reader takes that time from the Lives that it shares with its readings.
	if reading.Lives.KnownUnixNano != v.ledger.AsOfUnixNano {
		reading.Lives.KnownUnixNano = v.ledger.AsOfUnixNano
		if reading, err = terms.reader.Read(ctx, m, index, table); err != nil {
			return nil, err
		}
	}
	reading.Lives = new(*reading.Lives) // a later view must not change the caller's copy
	return newMeasurement(index, m, reading), nil
}

// use directs the decoder's requests to a view.
func (d *decoder) use(ctx context.Context, v *view) (err error) {
	if d.view == nil {
		d.verifier = v.verifier()
		if d.reveals, err = v.reveals(ctx); err != nil {
			return err
		}
	}
	if d.view != v && d.register != nil && d.register.OnDemand() {
		d.register = nil // it would ask the previous replica
	}
	d.view = v
	return nil
}

// state returns the register, which it proves at most once for each view.
func (d *decoder) state(ctx context.Context) (_ *follower.Snapshot, err error) {
	if d.register == nil {
		d.register, err = d.view.state(ctx)
	}
	return d.register, err
}

func (d *decoder) termsOf(ctx context.Context, id string) (*meterTerms, error) {
	if terms, ok := d.meters.Get(id); ok {
		return terms, nil
	}
	register, err := d.state(ctx)
	if err != nil {
		return nil, err
	}
	meter, err := state.GetMeter(register, id)
	if err != nil {
		return nil, err
	}
	terms := &meterTerms{meter: meter, tables: map[string]*statev1.Table{},
		reader: receipt.Reader{Verifier: d.verifier, BundleWithRegister: d.bundle, Reveals: d.reveals}}
	d.meters.Put(id, terms)
	return terms, nil
}

// tableVersion returns the version of the national table that covers a capture, or 0 if none does.
func (d *decoder) tableVersion(ctx context.Context, terms *meterTerms, capturedAtUnixNano int64) (uint32, error) {
	parameters, err := state.ParametersAt(terms.meter, capturedAtUnixNano)
	if err != nil || parameters.NationalTable == "" {
		return 0, err
	}
	table, ok := terms.tables[parameters.NationalTable]
	if !ok {
		register, err := d.state(ctx)
		if err != nil {
			return 0, err
		}
		if table, err = state.GetTable(register, parameters.NationalTable); err != nil {
			return 0, err
		}
		terms.tables[parameters.NationalTable] = table
	}
	versions := table.GetVersions() // the first is version 1
	return uint32(slices.Index(versions, state.VersionAt(versions, capturedAtUnixNano)) + 1), nil
}

func (d *decoder) bundle(ctx context.Context, m *receipt.Measurement) (bundle, registerProof []byte, err error) {
	response, err := d.view.GetBundle(ctx, &ledgerv1.GetBundleRequest{
		Measurement:      &ledgerv1.MeasurementKey{MeterId: m.Sample.MeterID, Counter: m.Sample.Counter},
		WithoutRawVector: true, WithStanding: true, WithCorrections: true, WithRegisterProof: true})
	return response.GetBundle(), response.GetRegisterProof(), err
}
