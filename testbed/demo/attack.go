package demo

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"strings"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/node/election"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// showReceipt verifies the first meter's first receipt with its bundle and
// prints it in words.
func (d *demo) showReceipt(ctx context.Context) error {
	encoded, err := d.firstBundle(ctx, d.meters[0].id)
	if err != nil {
		return err
	}
	contents, report := receipt.VerifyBundle(encoded, d.trust, nil)
	d.hold(report.Verdict == receipt.Verified, "the first bundle is %v: %s", report.Verdict, report.Conclusion)
	d.detail("\nreceipt    %s",
		strings.ReplaceAll(strings.TrimSpace(receipt.Describe(contents.Receipt, contents).String()), "\n",
			"\n           "))
	return nil
}

// dialGatewayAs connects to the gateway with a meter's identity.
func (d *demo) dialGatewayAs(s *sensor) (*grpc.ClientConn, error) {
	tls, err := identity.Load(filepath.Join(d.network.MeterDir(s.id), meter.TLSKeyFile))
	if err != nil {
		return nil, err
	}
	return d.network.Dial(devnet.Gateway, tls)
}

// tamperedSample sends a certified sample again with one bit of its raw vector
// flipped.
func (d *demo) tamperedSample(ctx context.Context) error {
	d.say("\nattacks    three attempts to cheat")
	s := d.meters[0]
	encoded, err := d.firstBundle(ctx, s.id)
	if err != nil {
		return err
	}
	contents, _ := receipt.VerifyBundle(encoded, d.trust, nil)
	connection, err := d.dialGatewayAs(s)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // everything was answered.
	raw := bytes.Clone(contents.RawVector)
	raw[len(raw)/2] ^= 1
	m := contents.Receipt.Message
	answer, err := ingestv1.NewIngestServiceClient(connection).Submit(ctx,
		&ingestv1.SubmitRequest{Header: m.GetHeader(), Signature: m.GetSignature(), RawVector: raw})
	if err != nil {
		return err
	}
	d.refused("tampered sample", "one bit of a signed signal was flipped", reason.DigestMismatch,
		&reason.Error{Reason: reason.Reason(answer.GetRefusal().GetReason()), Detail: answer.GetRefusal().GetDetail()})
	return nil
}

// replayedSample submits a certified measurement again, as a gateway could.
func (d *demo) replayedSample(ctx context.Context) error {
	encoded, err := d.firstBundle(ctx, d.meters[0].id)
	if err != nil {
		return err
	}
	bundle, err := receipt.ParseBundle(encoded)
	if err != nil {
		return err
	}
	certified, err := receipt.Parse(bundle.GetReceipt())
	if err != nil {
		return err
	}
	gateway, err := d.network.NodeIdentity(devnet.Gateway)
	if err != nil {
		return err
	}
	request := &ledgerv1.SubmitRequest{
		Records:    [][]byte{bundle.GetEndorsementSet().GetRecord(), certified.Record},
		RawVectors: [][]byte{bundle.GetRawVector()},
	}
	var outcome *ledgerv1.RecordOutcome
	for _, replica := range d.network.ByRole(recordv1.Role_ROLE_REPLICA) { // the first replica may be faulty
		connection, err := d.network.Dial(replica.ID, gateway)
		if err != nil {
			return err
		}
		response, err := election.Retry(ctx, func() (*ledgerv1.SubmitResponse, error) {
			return ledgerv1.NewLedgerServiceClient(connection).Submit(ctx, request)
		})
		if err := errors.Join(err, connection.Close()); err != nil {
			return err
		}
		outcome = response.GetOutcomes()[1]
		d.hold(!outcome.GetAccepted(), "a replayed sample became a second record")
		if outcome.GetReason() == string(reason.Duplicate) {
			break
		}
	}
	d.refused("replayed sample", "a certified measurement was submitted again", reason.Duplicate,
		&reason.Error{Reason: reason.Reason(outcome.GetReason()), Detail: outcome.GetDetail()})
	return nil
}

// tamperedModule offers an endorser a module with one byte changed, and finds
// the refusal on the ledger.
func (d *demo) tamperedModule(ctx context.Context) error {
	module := instrument.Default().Current().Bytes()
	module[len(module)-1] ^= 1
	err := d.network.Install(ctx, d.network.Endorsers()[:1], module)
	var refusal *reason.Error
	if !errors.As(err, &refusal) {
		d.hold(false, "a tampered module was not refused: %v", err)
		return nil
	}
	d.refused("tampered module", "one bit of the approved software was flipped", reason.UnknownAlgorithm, refusal)
	event, err := devnet.AwaitEvent(ctx, d.ledger, func(r *recordv1.EventReport) bool {
		return r.GetKind() == recordv1.EventKind_EVENT_KIND_REFUSED_INSTALLATION
	})
	if err != nil {
		return err
	}
	d.hold(event != nil, "the refused installation is not on the ledger")
	if event != nil {
		d.detail("           recorded on the ledger: %s reported by %s, %s", event.GetSubject(), event.GetReporter(),
			event.GetDetail())
	}
	return nil
}

// refused checks that an attack was refused for the expected reason, and prints the refusal.
func (d *demo) refused(attack, method string, want reason.Reason, got *reason.Error) {
	if got.Reason != want {
		d.hold(false, "%s was refused with %q, want %q: %s", attack, got.Reason, want, got.Detail)
		return
	}
	d.brief("refused    %s: %s (%s)", attack, got.Reason, method)
	d.detail("refused    %s: %v", attack, got)
}

func (d *demo) receiptsPattern() string {
	return filepath.Join(d.network.Dir, "meters", "*", "outbox", "receipts")
}
