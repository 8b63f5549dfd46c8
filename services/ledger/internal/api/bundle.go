package api

import (
	"bytes"
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
)

// GetBundle returns the receipt of a measurement with every statement that it depends on, all statements on its meter,
// and its raw vector. It uses the newest certificate, which also covers statements made after the measurement. An
// expired raw vector is an error, unless the caller asks for a bundle without it. The later history of the module and
// the meter is included only on request.
func (s *Server) GetBundle(ctx context.Context, request *ledgerv1.GetBundleRequest) (*ledgerv1.GetBundleResponse,
	error) {
	index, err := s.locateFor(ctx, request, !request.GetWithoutRawVector())
	if err != nil {
		return nil, err
	}
	leaf, err := s.Store.Record(index)
	if err != nil {
		return nil, err
	}
	m, err := receipt.ParseMeasurement(leaf)
	if err != nil {
		return nil, err
	}
	return s.bundle(ctx, m, index, request, true)
}

// bundle returns the bundle of the measurement at an index, with the requested parts. Unless a portable bundle is
// requested, a bundle with a register proof omits the statements on other subjects, because only verifiers that do not
// use the proof need them.
func (s *Server) bundle(ctx context.Context, m *receipt.Measurement, index uint64,
	request *ledgerv1.GetBundleRequest, portable bool) (*ledgerv1.GetBundleResponse, error) {
	certificate, height, err := s.newest()
	if err != nil {
		return nil, err
	}
	if size := certificate.Checkpoint.Size; index >= size {
		return nil, reason.New(reason.NotCertified, "record %d is not certified yet; the newest certified tree has %d",
			index, size)
	}
	g := bundleBuilder{server: s, certificate: certificate, index: index, measurement: m,
		corrections: request.GetWithCorrections()}
	bundle, err := g.bundle(request.GetWithoutRawVector())
	if err != nil {
		return nil, fmt.Errorf("bundle of record %d: %w", index, err)
	}
	response := &ledgerv1.GetBundleResponse{}
	if request.GetWithStanding() {
		if request.GetWithRegisterProof() {
			if response.RegisterProof, err = g.registerProof(bundle, height); err != nil {
				return nil, fmt.Errorf("register proof for record %d: %w", index, err)
			}
		}
		if bundle.Standing, err = g.standing(ctx, bundle, portable || response.RegisterProof == nil); err != nil {
			return nil, fmt.Errorf("status of record %d: %w", index, err)
		}
	}
	response.Bundle, err = receipt.BuildBundle(bundle)
	return response, err
}

// bundleBuilder collects the records that one measurement depends on.
type bundleBuilder struct {
	server      *Server
	certificate *tlog.Certificate // covers all gathered records
	index       uint64            // index of the measurement
	measurement *receipt.Measurement
	corrections bool // whether to include corrections and doubts
}

func (g *bundleBuilder) bundle(withoutRaw bool) (*recordv1.Bundle, error) {
	b := &recordv1.Bundle{}
	var err error
	if b.Receipt, err = g.server.receiptUnder(g.index, g.certificate); err != nil {
		return nil, err
	}
	for _, part := range []struct {
		to   **recordv1.ProvenRecord
		find func() (uint64, error)
	}{
		{&b.EndorsementSet, g.endorsementSet}, {&b.Config, g.config}, {&b.Registration, g.registration},
		{&b.Approval, g.approval},
	} {
		index, err := part.find()
		if err != nil {
			return nil, err
		}
		if *part.to, err = g.prove(index); err != nil {
			return nil, err
		}
	}
	if err := g.nodes(b); err != nil {
		return nil, err
	}
	if err := g.statements(b); err != nil {
		return nil, err
	}
	if err := g.nationalTable(b); err != nil {
		return nil, err
	}
	if withoutRaw {
		return b, nil
	}
	b.RawVector, err = g.server.Store.RawVector(g.index)
	return b, err
}

func (g *bundleBuilder) prove(index uint64) (*recordv1.ProvenRecord, error) {
	leaf, path, err := g.server.proven(index, g.certificate)
	if err != nil {
		return nil, err
	}
	return receipt.Prove(leaf, index, path), nil
}

// endorsementSet returns the index of the endorsement set, which precedes its measurements in the same block (rule
// S5). They usually follow it in the order of their claims, so the search begins where that order puts the set. Each
// earlier claim that was refused moves the set one record closer.
func (g *bundleBuilder) endorsementSet() (uint64, error) {
	block, err := epoch.BlockOf(g.server.Store, g.index)
	if err != nil {
		return 0, err
	}
	farthest := g.index - block.FirstIndex
	likely := min(farthest, uint64(g.measurement.Message.GetClaimIndex())+1)
	for tried := range farthest {
		distance := tried + 1
		if tried < likely {
			distance = likely - tried
		}
		leaf, err := g.server.Store.Record(g.index - distance)
		if err != nil {
			return 0, err
		}
		if record.Kind(leaf) == record.KindEndorsementSet && record.Digest(leaf) == g.measurement.EndorsementSet {
			return g.index - distance, nil
		}
	}
	return 0, fmt.Errorf("endorsement set %s does not precede its measurement in block %d",
		g.measurement.EndorsementSet, block.Height)
}

// config returns the index of the configuration's record, which is the first leaf of the first block under that
// configuration.
func (g *bundleBuilder) config() (uint64, error) {
	height, err := g.server.Store.HeightOf(g.index)
	if err != nil {
		return 0, err
	}
	first, err := epoch.ConfigBlock(g.server.Store, height)
	return first.FirstIndex, err
}

// registration returns the index of the meter's registration, which is its first statement and the only one of its
// kind.
func (g *bundleBuilder) registration() (uint64, error) {
	meter, err := state.GetMeter(g.server.Store, g.measurement.Sample.MeterID)
	if err != nil {
		return 0, err
	}
	return meter.GetRegistrationIndex(), nil
}

func (g *bundleBuilder) approval() (uint64, error) {
	algorithm, err := state.GetAlgorithm(g.server.Store, g.measurement.Claim.Algorithm)
	if err != nil {
		return 0, err
	}
	if bytes.Equal(algorithm.GetApproval(), g.measurement.Approval[:]) {
		return algorithm.GetApprovalIndex(), nil
	}
	return g.earlier(func(e *recordv1.Envelope) bool {
		return record.StatementDigest(e.GetPayloadType(), e.GetPayload()) == g.measurement.Approval
	})
}

// nodes adds the endorsers' registrations, in the order of the endorsements. A later registration of a node has a
// different TLS key and the same signing key.
func (g *bundleBuilder) nodes(b *recordv1.Bundle) error {
	r, err := record.Parse(b.GetEndorsementSet().GetRecord())
	if err != nil {
		return err
	}
	for _, e := range r.GetEndorsementSet().GetEndorsements() {
		node, err := state.GetNode(g.server.Store, e.GetNodeId())
		if err != nil {
			return err
		}
		index := node.GetRegistrationIndex()
		if index >= g.index {
			if index, err = g.earlier(registers(e.GetNodeId())); err != nil {
				return err
			}
		}
		proven, err := g.prove(index)
		if err != nil {
			return err
		}
		b.Nodes = append(b.Nodes, proven)
	}
	return nil
}

func registers(id string) func(*recordv1.Envelope) bool {
	return func(e *recordv1.Envelope) bool {
		m := new(recordv1.NodeRegistration)
		return e.GetPayloadType() == record.TypeOf(m) && record.Decode(e.GetPayload(), record.MaxBytes, m) == nil &&
			m.GetNodeId() == id
	}
}

// statements adds the statements on the meter that follow its registration. It sorts them into rollovers, the
// parameters that the claim names, and the rest.
func (g *bundleBuilder) statements(b *recordv1.Bundle) error {
	meter, err := state.GetMeter(g.server.Store, g.measurement.Sample.MeterID)
	if err != nil {
		return err
	}
	for _, index := range meter.GetStatements()[1:] {
		if index >= g.certificate.Checkpoint.Size {
			break // applied here but not certified yet
		}
		proven, err := g.prove(index)
		if err != nil {
			return err
		}
		r, err := record.Parse(proven.GetRecord())
		if err != nil {
			return err
		}
		// Default for MeterStatus, MeterParameters, MeterReverification: they form the history.
		// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, NationalTable, Correction,
		// Doubt: they never follow the registration in a meter's chain.
		switch e := record.ToEnvelope(r.GetStatement()); {
		case e.Digest() == g.measurement.Claim.Registration:
			b.Parameters = proven
		case e.PayloadType == record.TypeMeterKeyRollover:
			b.Rollovers = append(b.Rollovers, proven)
		default:
			b.History = append(b.History, proven)
		}
	}
	return nil
}

// nationalTable adds the version of the table that was in force at the capture. It adds nothing if the meter has no
// table, or if its table begins later.
func (g *bundleBuilder) nationalTable(b *recordv1.Bundle) error {
	meter, err := state.GetMeter(g.server.Store, g.measurement.Sample.MeterID)
	if err != nil {
		return err
	}
	capturedAt := g.measurement.Sample.CapturedAtUnixNano
	parameters, err := state.ParametersAt(meter, capturedAt)
	if err != nil || parameters.NationalTable == "" {
		return err
	}
	table, err := state.GetTable(g.server.Store, parameters.NationalTable)
	if err != nil {
		return err
	}
	if version := state.VersionAt(table.GetVersions(), capturedAt); version != nil {
		b.NationalTable, err = g.prove(version.GetIndex())
	}
	return err
}

// earlier finds the newest statement before the measurement for which the filter returns true. It visits only blocks
// that hold statements, which it finds by the running digest of administrative records (rule S6).
func (g *bundleBuilder) earlier(wanted func(*recordv1.Envelope) bool) (uint64, error) {
	store := g.server.Store
	height, err := store.HeightOf(g.index)
	if err != nil {
		return 0, err
	}
	for {
		block, err := epoch.First(store, height, func(b state.BlockRef) digest.Digest { return b.Admin })
		if err != nil {
			return 0, err
		}
		leaves, err := store.Leaves(block.Height)
		if err != nil {
			return 0, err
		}
		for i := len(leaves) - 1; i >= 0; i-- {
			index := block.FirstIndex + uint64(i)
			if r, err := record.Parse(leaves[i]); err == nil && index < g.index && r.GetStatement() != nil &&
				wanted(r.GetStatement()) {
				return index, nil
			}
		}
		if block.Height == 0 {
			return 0, reason.New(reason.NotFound, "a statement that record %d depends on does not precede it", g.index)
		}
		height = block.Height - 1
	}
}
