package standing

import (
	"context"
	"crypto"
	"encoding/hex"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/audit/source"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/services/ledger"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

var quiet = slog.New(slog.DiscardHandler)

// A served world has a real replica, on the world's clock. The world's store follows that replica.
type served struct {
	*world
	ctx      context.Context
	dir      string
	endpoint follower.Endpoint
	client   ledgerv1.LedgerServiceClient
}

func tlsKey(node string) crypto.Signer { return statetest.Key("tls/" + node) }

func serve(tb testing.TB, name string, version uint32) *served {
	identityOf := func(node string) *identity.Node {
		n, err := identity.NewNode(tlsKey(node))
		if err != nil {
			tb.Fatal(err)
		}
		return n
	}
	w := found(tb, name, version, func(node string) []byte { return new(identityOf(node).SPKI())[:] })
	dir, err := os.MkdirTemp("", "standing")
	w.must(err)
	tb.Cleanup(func() { w.must(os.RemoveAll(dir)) })
	s, self := &served{world: w, ctx: tb.Context(), dir: dir}, w.Replicas[0]

	genesis := w.Store.BlockLeaves(0)
	encoded, err := proto.Marshal(&recordv1.Genesis{Records: genesis[:len(genesis)-1], BlockTimeUnixNano: founded})
	w.must(err)
	key := func(name string, key crypto.Signer) string {
		w.must(identity.WriteKey(s.path(name), key))
		return s.path(name)
	}
	c := replica.Config{NodeID: self.ID, DataDir: s.path("data"), Genesis: s.write("genesis", encoded),
		TLSKey: key("tls.pem", tlsKey(self.ID)), SigningKey: key("signing.pem", self.Key),
		CosignerKey: key("cosigner.pem", self.Cosigner), LogKey: key("log.pem", self.Log),
		RaftListen: "127.0.0.1:0", Loopback: true, BlockInterval: -1}
	c.Server.Listen = "127.0.0.1:0"
	var clock atomic.Int64
	clock.Store(founded)
	now := func() time.Time { return time.Unix(0, clock.Load()) }
	w.must(datadir.InitAt(c, now, quiet))
	service, err := ledger.NewAt(c, now, quiet)
	w.must(err)
	s.background(service.Run)

	spki := identityOf(self.ID).SPKI()
	s.endpoint = follower.Endpoint{Address: service.Addr().String(), SPKI: hex.EncodeToString(spki[:])}
	connection, err := rpcclient.Dial(s.endpoint.Address, rpcclient.Options{Node: identityOf(w.Gateway.ID),
		Server: identity.Pin(spki), Logger: quiet})
	w.must(err)
	tb.Cleanup(func() { w.must(connection.Close()) })
	s.client = ledgerv1.NewLedgerServiceClient(connection)

	policy, err := state.PolicyOf(w.Config, w.ID)
	w.must(err)
	bundle, err := trust.New(trust.Epoch{Policy: policy})
	w.must(err)
	s.write("trust", bundle.Bytes())

	engine, err := runner.New(s.ctx)
	w.must(err)
	tb.Cleanup(func() { w.must(engine.Close()) })
	module := w.instrument.Current()
	w.run = func(input []byte) ([]byte, uint64) {
		result, fuel, err := engine.Run(module.Bytes(), input, module.FuelLimit)
		w.must(err)
		return result, fuel
	}
	w.send = s.send
	// A block has the time at which its predecessor was cosigned, so the new time takes one block to arrive.
	w.tick = func() {
		if clock.Store(w.now()); !s.send([][]byte{w.erasure()}, nil) {
			tb.Fatal("the replica refused an erasure")
		}
	}
	w.begin()
	return s
}

// background runs a service until the test ends.
func (s *served) background(run func(context.Context) error) {
	ctx, stop := context.WithCancel(s.ctx)
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	s.TB.Cleanup(func() {
		stop()
		s.must(<-ended)
	})
}

func (s *served) path(name string) string { return filepath.Join(s.dir, name) }

func (s *served) write(name string, content []byte) string {
	s.must(os.WriteFile(s.path(name), content, 0o600))
	return s.path(name)
}

func (s *served) read(name string) []byte {
	content, err := os.ReadFile(s.path(name))
	s.must(err)
	return content
}

// follow replays the replica's new blocks into the world's store.
func (s *served) follow() {
	for b, err := range source.Records(s.client).Blocks(s.ctx, s.Store.Head().Height+1) {
		s.must(err)
		sealed, err := state.Replay(s.Store, s.Store.Head(), state.Options{}, b.Leaves,
			func(int) (state.RawVector, bool) { return state.RawVector{}, false })
		s.must(err)
		s.Store.Apply(sealed)
	}
}

func (s *served) send(records, raw [][]byte) bool {
	var response *ledgerv1.SubmitResponse
	testwait.Until(s.TB, "a leader", func() (err error) {
		response, err = s.client.Submit(s.ctx, &ledgerv1.SubmitRequest{Records: records, RawVectors: raw})
		if reason.Of(err) == reason.NotReady || reason.Of(err) == reason.NotLeader {
			return err
		}
		return testwait.Final(err)
	})
	testwait.Until(s.TB, "an empty block has followed any configuration", func() error {
		s.follow()
		config, err := state.GetConfig(s.Store)
		s.must(err)
		return testwait.Want(config.Height == 0 || config.Height < s.Store.Head().Height, "block %d is the newest",
			config.Height)
	})
	last := response.GetOutcomes()[len(records)-1]
	s.refusal = state.Outcome{Reason: reason.Reason(last.GetReason()), Detail: last.GetDetail()}
	return !slices.ContainsFunc(response.GetOutcomes(), func(o *ledgerv1.RecordOutcome) bool { return !o.GetAccepted() })
}
