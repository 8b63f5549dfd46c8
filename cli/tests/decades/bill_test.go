package decades

import (
	"context"
	"crypto/elliptic"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/internal/testing/devtsa"
)

// A household is a ledger whose measurement is the first hour of an interval meter. It also serves the statements
// and the register of its newest block.
type household struct{ *ledger }

func foundHousehold(t *testing.T, wattHours uint32) household {
	parameters := []int64{1000, 0, 5000, 60, 1_000_000}
	hour := interval.Sample{
		StartMinute: statetest.GenesisUnix / 60,
		Intervals:   []interval.Counts{{Energy: [2]uint32{wattHours, 0}}},
	}
	input := abi.Input{SampleRateMillihertz: interval.RateMillihertz, Parameters: parameters, Samples: hour.Channels()}
	l := &ledger{Network: receipttest.FoundUnder(t, receipttest.Algorithm{
		Module:     instrument.ModuleNamed("interval").Bytes(),
		Schema:     approval.SchemaOf(interval.Schema()),
		Parameters: parameters,
		Run:        func([]byte, uint64) ([]byte, uint64) { return interval.Measure(must(abi.EncodeInput(input))), 1 },
	}, state.RecordVersion)}
	l.noteConfiguration(0)
	l.Register("m-1")
	l.NowUnix += 3600
	l.index = l.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(1, 3)})[0]
	return household{l}
}

// billFile returns the bill file of that hour, certified now.
func (h household) billFile() []byte {
	h.NowUnix = time.Now().Unix()
	bundle := h.Bundle(h.index)
	start := time.Unix(statetest.GenesisUnix, 0)
	records := &recordv1.Completeness{
		Certificate:  h.Newest().Text(),
		FirstCounter: 1,
		LastCounter:  1,
		Registration: bundle.GetRegistration(),
		Measurements: []*recordv1.ProvenRecord{h.Prove(h.index)},
	}
	statements := &recordv1.BundleStanding{
		Blocks: []*recordv1.ProvenRecord{h.Prove(h.Store.Head().Size - 1)},
		Others: []*recordv1.ProvenRecord{bundle.GetApproval(), bundle.GetRegistration()},
	}
	contents := billfile.Contents{
		Claims:   billfile.Claims{Meter: "m-1", From: start, Until: start.Add(time.Hour), Zone: "UTC"},
		Records:  [][]byte{must(completeness.Build(records))},
		Standing: billfile.Standing{Statements: must(wire.Encode(statements)), Register: h.proveRegister()},
	}
	return must(contents.Pack(time.Now()))
}

func (h household) proveRegister() []byte {
	ranges := state.ResidentRanges()
	for _, prefix := range []string{state.PrefixMeter, state.PrefixAlgorithm, state.PrefixDoubt, state.PrefixCanary} {
		ranges = append(ranges, state.WithPrefix(prefix))
	}
	return must(state.ProveRegister(h.Store, h.Store.Head().Height, ranges, receipt.MaxRegisterProofBytes))
}

// GetCheckpoint keeps only the old quorum for a configuration's block, as a replica does.
func (h household) GetCheckpoint(context.Context,
	*ledgerv1.GetCheckpointRequest) (*ledgerv1.GetCheckpointResponse, error) {
	newest := h.Newest()
	policy := must(h.trust().Policy(newest.Checkpoint.Size))
	served := must(policy.Assemble(newest.Checkpoint, newest.Log, newest.Cosignatures))
	return &ledgerv1.GetCheckpointResponse{Height: h.Store.Head().Height, Certificate: served.Text()}, nil
}

func (h household) GetRegisterProof(context.Context,
	*ledgerv1.GetRegisterProofRequest) (*ledgerv1.GetRegisterProofResponse, error) {
	head := h.Store.Head()
	return &ledgerv1.GetRegisterProofResponse{
		Height:          head.Height,
		CertifiedHeight: head.Height,
		Header:          h.Prove(head.Size - 1),
		Certificate:     h.Newest().Text(),
		Proof:           h.proveRegister(),
	}, nil
}

// restrictReaders records the configuration under which GetMeter may refuse.
func (h household) restrictReaders() {
	next := proto.CloneOf(h.Config)
	next.Header = h.Header(record.SubjectNetwork)
	next.Visibility = []*recordv1.Visibility{{Audience: recordv1.Audience_AUDIENCE_CONCERNED}}
	signed := h.Sign(next, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02"))
	h.noteConfiguration(h.Accept(signed))
	h.Config = next
}

// GetMeter refuses, because the household may read only public data.
func (h household) GetMeter(context.Context, *ledgerv1.GetMeterRequest) (*ledgerv1.GetMeterResponse, error) {
	return nil, reason.New(reason.PermissionDenied, "the caller may not read measurements")
}

func (h household) ListStatements(_ context.Context,
	request *ledgerv1.ListStatementsRequest) (*ledgerv1.ListStatementsResponse, error) {
	response := new(ledgerv1.ListStatementsResponse)
	for index, leaf := range h.Store.Leaves {
		envelope := must(record.Parse(leaf)).GetStatement()
		if envelope == nil {
			continue
		}
		if slices.Contains(request.GetSubjects(), must(state.SubjectOf(record.ToEnvelope(envelope)))) {
			response.Statements = append(response.Statements, &ledgerv1.ListedStatement{Record: h.Prove(uint64(index))})
		}
	}
	return response, nil
}

func TestB6_ABillFileOutlivesItsSigners(t *testing.T) {
	socketstest.Simulate(t, func(t *testing.T) {
		const complete = "Genuine and complete: energy_import 720 Wh"
		const unconfirmed = "Not confirmed: the keys that certified the records have been replaced"
		const verify = "verify @bill.zip --trust @newest.trust"
		w := newWorld(t)
		h := foundHousehold(t, 720)
		original := h.billFile()
		w.authorities = []*devtsa.Authority{w.authority("authority", elliptic.P256(), 2040)}
		w.write("all.pem", w.authorities[0].PEM())
		w.write("founding.trust", h.trust().Bytes())
		existed := "The records existed by " + stampedNow().Format(time.RFC3339)
		h.restrictReaders()
		w.live(h.ledger, 2027)

		confirm := func() {
			today := "statements as of " + time.Now().UTC().Format(time.RFC3339)
			w.write("newest.trust", h.trust().Bytes())
			w.write("bill.zip", original)
			w.expect(2, verify, unconfirmed)
			w.ask(0, h, verify+" --today", complete, today)
			w.ask(0, h, "verify @bill.zip --trust @founding.trust --today", complete, today)
		}
		h.replaceAnd(func() {
			confirm()
			// Known hole, as for receipts: a renewal needs a block after the configuration's.
			w.renew(2, h, "@bill.zip", "was not renewed", "settles nothing")
		}, 1, 2, 3)
		h.replaceAnd(func() {
			// Known hole, as for receipts: so does --today, if a departing replica made the log's signature.
			w.ask(2, h, verify+" --today", "Not confirmed")
		}, 0)
		confirm()
		w.renew(0, h, "@bill.zip --timestamps @feeder/public", complete)
		w.expect(0, verify+" --authorities @all.pem", complete, existed)

		// A renewal does not fetch later statements, so it warns of them.
		span := &recordv1.CaptureSpan{FromUnixNano: year(2026).UnixNano(), UntilUnixNano: year(2027).UnixNano()}
		h.Accept(h.Sign(h.Doubt(record.SubjectMeter("m-1"), span), statetest.Body()))
		w.ask(2, h, verify+" --strict=false", "Contested")
		w.ask(1, h, verify, "Contested")
		w.renew(0, h, "@bill.zip", "the file lacks later statements")

		// The retired keys sign the real tree again, to hide that doubt behind today's date.
		w.write("bill.zip", foundHousehold(t, 720).billFile())
		w.renew(0, h, "@bill.zip")
		w.expect(0, verify, complete, "statements as of 2026-01-01T01:00:00Z")

		// The retired keys sign another amount.
		w.write("bill.zip", foundHousehold(t, 999).billFile())
		w.expect(2, verify, unconfirmed)
		w.ask(1, h, verify+" --today", "not part of today's ledger")
		w.renew(1, h, "@bill.zip", "not part of today's ledger")
	})
}

// A secretiveReplica reports a second counter, and supplies neither that counter nor any block.
type secretiveReplica struct{ household }

func (secretiveReplica) GetMeter(context.Context, *ledgerv1.GetMeterRequest) (*ledgerv1.GetMeterResponse, error) {
	return &ledgerv1.GetMeterResponse{NewestCounter: 2, Missing: []*ledgerv1.CounterRange{{First: 2, Last: 2}}}, nil
}

func (secretiveReplica) StreamBlocks(*ledgerv1.StreamBlocksRequest,
	grpc.ServerStreamingServer[ledgerv1.StreamBlocksResponse]) error {
	return reason.New(reason.PermissionDenied, "only observers may read all measurements")
}

func TestABillFileIsNotConfirmedAcrossAnUnexplainedGap(t *testing.T) {
	socketstest.Simulate(t, func(t *testing.T) {
		const verify = "verify @bill.zip --trust @newest.trust --today"
		w := newWorld(t)
		h := foundHousehold(t, 720)
		w.write("bill.zip", h.billFile())
		h.restrictReaders()
		h.grow()
		w.write("newest.trust", h.trust().Bytes())
		replica := secretiveReplica{h}
		w.ask(2, replica, verify, "Not confirmed: later counter 2 is lost, in flight or withheld", "ask an observer")
		w.ask(2, replica, verify+" --json", `"outcome": "unconfirmed"`, `"complete": false`, `"examined": false`)

		// The gap does not hide an objection.
		span := &recordv1.CaptureSpan{FromUnixNano: year(2026).UnixNano(), UntilUnixNano: year(2027).UnixNano()}
		h.Accept(h.Sign(h.Doubt(record.SubjectMeter("m-1"), span), statetest.Body()))
		w.ask(1, replica, verify, "Contested")
	})
}
