package attack

import (
	"bytes"
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/receipt"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// A sample is certified, the meter loses the receipt, and all replica keys are replaced.
func TestB6_AResentSampleGetsItsOriginalReceipt(t *testing.T) {
	testtier.Integration(t)
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := startStage(ctx, instrument.Default(), t.TempDir())
	must(err)
	defer func() { must(s.stop()) }()
	registered, err := s.sensor(ctx, "resent")
	must(err)
	node := s.network.ByRole(recordv1.Role_ROLE_GATEWAY)[0]
	config, err := meter.LoadCurrent(ctx, s.network.MeterDir(registered.id), s.network.TrustPath(), nil,
		meter.Gateway{Address: node.Address, Keys: []string{node.SPKI}})
	must(err)
	config.FirstCounter = 2
	config.Previous = registered.previous
	config.KnownBlock.Height, config.KnownBlock.Header, err = s.head(ctx)
	must(err)
	config.OnAlarm = func(a meter.Alarm) { t.Log(a.Kind, a.Err) }

	offline, disconnect := context.WithCancel(ctx)
	disconnect()
	m, err := meter.Open(offline, config)
	must(err)
	channels, err := s.recording()
	must(err)
	ticket, err := m.Record(ctx, meter.Capture{Channels: channels, CapturedAt: time.Now()})
	must(errors.Join(err, m.Close()))
	backup := t.TempDir()
	must(os.CopyFS(backup, os.DirFS(config.Dir)))
	deliver := func() []byte {
		bounded, cancel := context.WithTimeout(ctx, 2*time.Minute)
		defer cancel()
		m, err := meter.Open(ctx, config)
		must(err)
		got, err := m.Wait(bounded, ticket)
		must(errors.Join(err, m.Close()))
		if stats := m.Stats(); stats.Certified != 1 || stats.Pending != 0 {
			t.Errorf("after the delivery: %+v", stats)
		}
		return got.Text
	}

	original := deliver()
	must(s.replaceKeys(ctx))
	config.Dir = backup
	again := deliver()
	first, err := receipt.Parse(original)
	must(err)
	second, err := receipt.Parse(again)
	must(err)
	// Replicas refresh the newest block's cosignatures, so only those may differ.
	if !bytes.Equal(first.Proof.Extra, second.Proof.Extra) || !s.trust.Replaced(second.Proof.Certificate) ||
		first.Proof.Certificate.Checkpoint != second.Proof.Certificate.Checkpoint {
		t.Errorf("the original receipt is\n%s\nand the second is\n%s", original, again)
	}

	// The new keys prove the position, so a meter finds it even without the key that signed the sample.
	connection, err := s.dial(devnet.Gateway, registered.tls)
	must(err)
	head, err := ingestv1.NewIngestServiceClient(connection).GetHead(ctx,
		&ingestv1.GetHeadRequest{MeterId: registered.id})
	must(err)
	counter, _, err := meter.NewVerifier(s.trust).Place(registered.id, head.GetPlace().GetProofs())
	if err != nil || counter != ticket.Counter {
		t.Errorf("the position is %d, want %d: %v", counter, ticket.Counter, err)
	}
}
