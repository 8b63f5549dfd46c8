package command

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// Comparing a batch with the ledger reads no block, and takes as many proofs for 100 meters as for 2.
func TestABatchIsComparedWithFewProofs(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	key := newKeyFile(t, at("key"))
	var genesis []byte
	var suspensions []proto.Message
	ledger := ledgertest.New(t, statetest.Options{RecordVersion: state.RegisterSince})
	ledger.Do(func(n *statetest.Network) {
		genesis = wire.MustEncode(&recordv1.Genesis{Records: n.GenesisRecords(),
			BlockTimeUnixNano: statetest.GenesisUnix * statetest.Second})
		n.Approve()
		for i := range 100 {
			id := n.Register(fmt.Sprint("meter-", i)).ID
			suspensions = append(suspensions, &recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(id)), MeterId: id,
				Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: n.NowUnix * statetest.Second})
		}
		config := proto.CloneOf(n.Config)
		config.Header = n.Header(record.SubjectNetwork)
		config.NotifiedBodies[0].Keys = [][]byte{statetest.Tagged(signature.Ed25519, key)}
		n.Accept(n.Sign(config, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02"), key))
	})
	var proofs, blocks atomic.Int32
	replica := ledger.Serve(t, "replica-a", func(r *ledgertest.Replica) {
		r.OnBlock = func(*ledgerv1.StreamBlocksResponse) error { blocks.Add(1); return nil }
		r.OnRegisterProof = func(*ledgerv1.GetRegisterProofRequest, *ledgerv1.GetRegisterProofResponse) error {
			proofs.Add(1)
			return nil
		}
	})
	where := []string{at("draft"), "--server", replica.Address, "--spki", replica.SPKI}
	calls := make(map[string][]int32)
	for _, meters := range []int{2, len(suspensions)} {
		file, b, err := batch.Draft(suspensions[:meters])
		err = errors.Join(err, os.WriteFile(at("draft"), file, 0o600), os.WriteFile(at("genesis"), genesis, 0o600))
		if err != nil {
			t.Fatal(err)
		}
		for name, flags := range map[string][]string{
			"show": {"--online"},
			"sign": {"--online", "--genesis", at("genesis"), "--key", at("key"), "--digest", b.Digest().String(),
				"--odd-dates"},
			"redraft": nil,
		} {
			code, stdout, stderr := lacre(slices.Concat([]string{"statement", name}, where, flags)...)
			if code != base.ExitOK || !strings.Contains(stdout+stderr, "according to the certified block") {
				t.Fatalf("%s of %d meters: code %d\n%s", name, meters, code, stderr)
			}
			calls[name] = append(calls[name], proofs.Swap(0))
		}
	}
	for name, made := range calls {
		if made[0] == 0 || made[0] != made[1] {
			t.Errorf("%s took %d proofs for 2 meters and %d for 100", name, made[0], made[1])
		}
	}
	if blocks.Load() != 0 {
		t.Errorf("%d blocks were read", blocks.Load())
	}
}
