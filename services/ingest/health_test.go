package ingest

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/endorsing"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// listing is an endorser as the gateway asks it who it is.
type listing struct {
	computev1.ComputeServiceClient
	down    bool
	modules [][]byte
}

func (l *listing) ListAlgorithms(context.Context, *computev1.ListAlgorithmsRequest,
	...grpc.CallOption) (*computev1.ListAlgorithmsResponse, error) {
	if l.down {
		return nil, reason.New(reason.NotReady, "down")
	}
	response := new(computev1.ListAlgorithmsResponse)
	for _, m := range l.modules {
		response.Algorithms = append(response.Algorithms, &computev1.LoadedAlgorithm{Algorithm: m})
	}
	return response, nil
}

// standing is a replica that says whether anything is certified.
type standing struct {
	ledgerv1.LedgerServiceClient
	stalled bool
}

func (s *standing) GetStatus(context.Context, *ledgerv1.GetStatusRequest,
	...grpc.CallOption) (*ledgerv1.GetStatusResponse, error) {
	return &ledgerv1.GetStatusResponse{StandsStill: s.stalled}, nil
}

// atGenesis is a clock at which the test network's approvals are in force.
func atGenesis() time.Time { return time.Unix(statetest.GenesisUnix, 0) }

// follow has a gateway's copy of a ledger.
func follow(t *testing.T, ledger *ledgertest.Ledger, id string) *follower.Follower {
	t.Helper()
	replica := ledger.Serve(t, "replica-00")
	f, err := follower.New(follower.Config{NetworkID: id, Replicas: []follower.Endpoint{{Address: replica.Address,
		SPKI: replica.SPKI}}}, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- f.Run(ctx) }()
	t.Cleanup(func() { stop(); <-ended; f.Close() })
	if _, err := f.Wait(t.Context(), ledger.Height()); err != nil {
		t.Fatal(err)
	}
	return f
}

// The log says when no endorser is left to spare, when there are too few, and when they are back; once each, and not
// for one that only restarts. No meter sends meanwhile.
func TestAttendanceTellsWhoIsMissing(t *testing.T) {
	ledger := ledgertest.New(t, statetest.Options{Organisations: 3})
	var module []byte
	var id string
	ledger.Do(func(n *statetest.Network) {
		n.Approve()
		n.Register("north")
		module, id = n.Algorithm.Bytes(), n.ID.String()
	})
	f := follow(t, ledger, id)
	var endorsers []*endorser
	clients := make([]*listing, 3)
	for i, id := range []string{"endorser-00", "endorser-01", "endorser-02"} {
		clients[i] = &listing{modules: [][]byte{module}}
		endorsers = append(endorsers, &endorser{config: Endorser{NodeID: id}, client: clients[i]})
	}
	var logged strings.Builder
	enough, certified := true, true
	stands := new(standing)
	replicas := func() []ledgerv1.LedgerServiceClient { return []ledgerv1.LedgerServiceClient{stands} }
	a := newEndorserHealth(f.Snapshot, replicas, func() []*endorser { return endorsers },
		func(e, c bool) { enough, certified = e, c }, slog.New(slog.NewTextHandler(&logged, nil)))
	a.clock = atGenesis
	for _, c := range []struct {
		name   string
		change func()
		polls  int // how often the gateway polls
		enough bool
		says   string // "" for nothing
	}{
		{"all are there", func() {}, 3, true, ""},
		{"one restarts", func() { clients[0].down = true }, 1, true, ""},
		{"it is back", func() { clients[0].down = false }, 2, true, ""},
		{"one is down", func() { clients[0].down = true }, 3, true, `endorsing="endorser-01, endorser-02" missing="endorser-00 does not answer"`},
		{"another has no module", func() { clients[1].modules = nil }, 3, false, `level=ERROR msg="too few endorsers respond`},
		{"all are back", func() { clients[0].down, clients[1].modules = false, [][]byte{module} }, 3, true, "spare endorsers are available again"},
		{"the ledger stands still", func() { stands.stalled = true }, 3, true, "certification has stalled"},
		{"it goes on", func() { stands.stalled = false }, 3, true, "certification has resumed"},
	} {
		logged.Reset()
		c.change()
		for range c.polls {
			if err := a.pollOnce(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		lines := strings.Count(logged.String(), "\n")
		if enough != c.enough || !strings.Contains(logged.String(), c.says) || lines != min(len(c.says), 1) ||
			certified == stands.stalled || (len(a.why()) == 0) != (enough && certified) {
			t.Errorf("%s: enough %v, why %q, the log says\n%s", c.name, enough, a.why(), logged.String())
		}
	}
}

// A gateway is ready as its first look finds it, and as long as one module can be endorsed: not one that is installed
// nowhere yet, and none that another gateway's endorsers compute.
func TestAttendanceJudgesItsOwnModules(t *testing.T) {
	ledger := ledgertest.New(t, statetest.Options{Organisations: 4})
	var module []byte
	var id string
	ledger.Do(func(n *statetest.Network) {
		module, id = n.Algorithm.Bytes(), n.ID.String()
		n.Approve()
		all := n.Policy.Of
		for name, of := range map[string][]policy.Policy{"new": all[:2], "elsewhere": all[2:]} {
			n.Policy = policy.OutOf(2, of...)
			n.ApproveAnother(name)
		}
	})
	f := follow(t, ledger, id)
	clients := []*listing{{modules: [][]byte{module}}, {modules: [][]byte{module}}}
	endorsers := []*endorser{{config: Endorser{NodeID: "endorser-00"}, client: clients[0]},
		{config: Endorser{NodeID: "endorser-01"}, client: clients[1]}}
	for _, down := range []bool{true, false} {
		clients[1].down = down
		enough := true
		a := newEndorserHealth(f.Snapshot, func() []ledgerv1.LedgerServiceClient {
			return []ledgerv1.LedgerServiceClient{new(standing)}
		}, func() []*endorser { return endorsers }, func(e, _ bool) { enough = e }, slog.New(slog.DiscardHandler))
		a.clock = atGenesis
		if enough {
			t.Error("it is ready before it asked anybody")
		}
		if err := a.pollOnce(t.Context()); err != nil {
			t.Fatal(err)
		}
		judged := 0
		a.each(func(*endorsing.Approval) { judged++ })
		if enough == down || judged != 2 {
			t.Errorf("an endorser is down %v: enough %v, %d modules are judged, want 2", down, enough, judged)
		}
	}
}

func TestOnlyTheDisksThatAQuorumNeedsCount(t *testing.T) {
	const quick, slow = time.Millisecond, 10 * time.Second
	for name, test := range map[string]struct {
		times    []time.Duration
		answered int
		want     time.Duration
	}{
		"one is slow":                 {[]time.Duration{slow, quick, quick, quick}, 4, quick},
		"two are slow":                {[]time.Duration{slow, quick, slow, quick}, 4, slow},
		"one is slow, another down":   {[]time.Duration{slow, 0, quick, quick}, 3, slow},
		"the only configured is slow": {[]time.Duration{slow}, 1, slow},
	} {
		if got := quorumDiskTime(test.times, test.answered); got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}
