package bench

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

var floodWindow = flag.Duration("flood", 0, "run TestFlood with windows of this length")

// floodCallers is the number of anonymous connections in a flood. Each makes one call after another.
const floodCallers = 4

// flood is an anonymous call that is repeated at the first node of a role.
type flood struct {
	name    string
	role    recordv1.Role
	method  string
	request proto.Message
}

// floods returns the costliest calls of TestN1_NoAnonymousCallIsCostly in package devnet.
func floods() []flood {
	search := new(ledgerv1.ListMetersRequest)
	for i := range 100_000 {
		search.Certificates = append(search.Certificates, fmt.Sprintf("%s%08d", strings.Repeat("A ", 60), i))
	}
	envelope := `{"payloadType":"a","payload":"` + strings.Repeat("YWFh", 19_000) + `","signatures":[{"sig":"YQ"}]}`
	batch := &approvalv1.SubmitStatementsRequest{Envelopes: slices.Repeat([][]byte{[]byte(envelope)}, 54)}
	return []flood{
		{"search", recordv1.Role_ROLE_REPLICA, ledgerv1.LedgerService_ListMeters_FullMethodName, search},
		{"batch", recordv1.Role_ROLE_APPROVAL, approvalv1.ApprovalService_SubmitStatements_FullMethodName, batch},
	}
}

// TestFlood measures the latency at 170 measurements a second, first alone and then beside each flood. After each
// window, while the flood continues, a suspension and an audit must succeed. `make flood` runs it.
func TestFlood(t *testing.T) {
	if *floodWindow == 0 {
		t.Skip("run make flood") //nolint:forbidigo // it measures, so it needs a quiet machine.
	}
	o := Defaults()
	o.Rate = 170
	o.Duration = *floodWindow
	o.Stages = false
	err := within(t.Context(), o, func(ctx context.Context, r *run) error {
		if err := r.connect(ctx); err != nil {
			return err
		}
		alone := measureP99(ctx, t, r)
		t.Logf("alone: p99 %.1f ms", alone)
		for _, f := range floods() {
			stop := f.start(ctx, t, r.network)
			beside := measureP99(ctx, t, r)
			t.Logf("%s: p99 %.1f ms, %.2f times as long", f.name, beside, beside/alone)
			if err := suspendNewMeter(ctx, r, "beside-"+f.name); err != nil {
				t.Errorf("%s: suspension: %v", f.name, err)
			}
			audit := exec.CommandContext(ctx, "lacre", "audit", "--network", r.Dir)
			if output, err := audit.CombinedOutput(); err != nil {
				t.Errorf("%s: audit: %v\n%s", f.name, err, output)
			}
			t.Logf("%s: answers to the flood: %v", f.name, stop())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// measureP99 loads the network for one window, and returns the 99th percentile of the latency in milliseconds.
func measureP99(ctx context.Context, t *testing.T, r *run) float64 {
	report, err := r.measure(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if report.Failed() {
		t.Errorf("the load failed:\n%s", report.Text())
	}
	return report.Latency.P99Ms
}

// start begins the flood. The returned function ends it, and returns the number of answers by status code.
func (f flood) start(ctx context.Context, t *testing.T, network *devnet.Network) (stop func() map[string]int) {
	wire, err := proto.Marshal(f.request)
	if err != nil {
		t.Fatal(err)
	}
	encoded := new(emptypb.Empty) // encodes as one copy, so that the callers take little CPU from the nodes
	encoded.ProtoReflect().SetUnknown(wire)

	ctx, cancel := context.WithCancel(ctx)
	t.Cleanup(cancel)
	var callers sync.WaitGroup
	var mu sync.Mutex
	answers := make(map[string]int)
	for range floodCallers {
		connection, err := network.Dial(network.ByRole(f.role)[0].ID, nil)
		if err != nil {
			t.Fatal(err)
		}
		callers.Go(func() {
			defer connection.Close()
			for ctx.Err() == nil {
				err := connection.Invoke(ctx, f.method, encoded, new(emptypb.Empty), grpc.MaxRetryRPCBufferSize(0))
				mu.Lock()
				answers[status.Code(err).String()]++
				mu.Unlock()
			}
		})
	}
	return func() map[string]int {
		cancel()
		callers.Wait()
		return answers
	}
}

// suspendNewMeter registers a meter and suspends it, as an anonymous caller of the approval service.
func suspendNewMeter(ctx context.Context, r *run, id string) error {
	connection, err := r.network.Dial(devnet.Approval, nil)
	if err != nil {
		return err
	}
	defer connection.Close()
	client := approvalv1.NewApprovalServiceClient(connection)
	keys, err := r.newSender(0)
	if err != nil {
		return err
	}
	m := devnet.Simulated(id, keys.key.Public(), keys.tls)
	if _, err := r.network.Register(ctx, client, m); err != nil {
		return err
	}

	key, err := statement.ReadKey(r.network.KeyPath(devnet.NotifiedBody))
	if err != nil {
		return err
	}
	subject := record.SubjectMeter(id)
	place, err := statement.PlaceOf(ctx, client, subject)
	if err != nil {
		return err
	}
	signed, err := record.NewStatement(&recordv1.MeterStatus{Header: place.Header(subject, time.Now()), MeterId: id,
		Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: time.Now().UnixNano()}, key)
	if err != nil {
		return err
	}
	_, err = statement.Submit(ctx, client, signed)
	return err
}
