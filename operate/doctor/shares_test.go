package doctor_test

import (
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

func TestAMeterThatIsHeldBackIsAWarning(t *testing.T) {
	testtier.Integration(t)
	n := network(t)
	start(t, n)
	if err := n.Prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	relay, err := n.NodeIdentity("gateway")
	if err != nil {
		t.Fatal(err)
	}
	connection, err := n.Dial("gateway", relay)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = connection.Close() })

	networkID, err := digest.ParseTyped(n.NetworkID)
	if err != nil {
		t.Fatal(err)
	}
	raw := []byte{0, 0}
	header, err := (&sample.Header{
		NetworkID: networkID, MeterID: devnet.OwnMeter, Counter: 1,
		CapturedAtUnixNano: time.Now().Add(time.Hour).UnixNano(),
		ClockSync:          recordv1.ClockSync_CLOCK_SYNC_SYNCHRONISED,
		KnownBlock:         networkID, Channels: 1, SamplesPerChannel: 1, SampleRateMillihertz: 1000,
		Encoding: recordv1.Encoding_ENCODING_RICE, RawDigest: sample.DigestRaw(raw),
	}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	// The signature is invalid, so FUTURE_DATED shows that no endorser saw the sample.
	request := &ingestv1.SubmitRequest{Header: header, Signature: make([]byte, signature.Size), RawVector: raw}
	testwait.Until(t, "the gateway defers the sample", func() error {
		response, err := ingestv1.NewIngestServiceClient(connection).Submit(t.Context(), request)
		refusal := response.GetRefusal()
		deferred := refusal.GetReason() == string(reason.FutureDated) && refusal.GetRetryAfterMillis() > 0
		return testwait.Want(deferred && !refusal.GetPermanent(), "%v, %v", response, err)
	})

	named(t, examine(t, doctor.Options{Dir: n.Dir}), "gateway", "shares", doctor.Warn, "holds back 1 of its meters")
}
