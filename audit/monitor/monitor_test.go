package monitor_test

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/monitor"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/admin/admintest"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// client asks a replica over its connection.
func client(t *testing.T, r *ledgertest.Replica) monitor.Replica {
	t.Helper()
	spki, err := digest.ParseTyped(r.SPKI)
	if err != nil {
		t.Fatal(err)
	}
	c, err := rpcclient.Dial(r.Address, rpcclient.Options{Server: identity.Pin(identity.SPKI(spki)),
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	asked := ledgerv1.NewLedgerServiceClient(c)
	return monitor.Replica{Name: r.Address, Client: asked, Records: records{asked}}
}

// records reads single blocks again, as package audit/source does.
type records struct{ ledgerv1.LedgerServiceClient }

func (r records) Blocks(ctx context.Context, from uint64) iter.Seq2[*audit.Block, error] {
	return func(yield func(*audit.Block, error) bool) {
		stream, err := r.StreamBlocks(ctx, &ledgerv1.StreamBlocksRequest{FromHeight: from, StopAtHead: true,
			View: ledgerv1.StreamView_STREAM_VIEW_RECORDS})
		var block *ledgerv1.StreamBlocksResponse
		for err == nil {
			if block, err = stream.Recv(); err != nil {
				break
			}
			b := &audit.Block{Height: block.GetHeight()}
			for _, leaf := range block.GetLeaves() {
				b.Leaves = append(b.Leaves, leaf.GetRecord())
			}
			if !yield(b, nil) {
				return
			}
		}
		yield(nil, err)
	}
}

// watched is a ledger under a monitor, whose clock is the network's.
type watched struct {
	*monitor.Monitor
	t       *testing.T
	ledger  *ledgertest.Ledger
	options monitor.Options
	late    int64 // seconds that the clock is ahead of the network's
}

func watch(t *testing.T, replicas func(l *ledgertest.Ledger) []*ledgertest.Replica) *watched {
	t.Helper()
	w := &watched{t: t, ledger: ledgertest.New(t, statetest.Options{RecordVersion: 3})}
	w.ledger.Do(func(n *statetest.Network) {
		n.Approve()
		policy, err := state.PolicyOf(n.Config, n.ID)
		if err != nil {
			t.Fatal(err)
		}
		if w.options.Trust, err = trust.New(trust.Epoch{Policy: policy}); err != nil {
			t.Fatal(err)
		}
	})
	for _, r := range replicas(w.ledger) {
		w.options.Replicas = append(w.options.Replicas, client(t, r))
	}
	w.options.Stale, w.options.Silent, w.options.Overdue = time.Minute, 10*time.Minute, 24*time.Hour
	w.options.Now = func() (now time.Time) {
		w.ledger.Do(func(n *statetest.Network) { now = time.Unix(n.NowUnix+w.late, 0) })
		return now
	}
	w.restart(nil)
	if found := w.look(); len(found) != 0 {
		t.Fatalf("before anything happened: %v", found)
	}
	return w
}

func (w *watched) restart(kept []byte) {
	w.t.Helper()
	var err error
	if w.Monitor, err = monitor.New(w.options, kept); err != nil {
		w.t.Fatal(err)
	}
}

// look gives the findings as words: state, kind and subject. A restart goes before it, so that nothing depends on what
// is in memory alone.
func (w *watched) look() []string {
	w.t.Helper()
	kept, err := w.Bytes()
	if err != nil {
		w.t.Fatal(err)
	}
	if w.Height() > 0 {
		w.restart(kept)
	}
	found, err := w.Look(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return words(found)
}

func words(found []monitor.Finding) (list []string) {
	for _, f := range found {
		list = append(list, fmt.Sprintf("%s %s %s", f.State, f.Kind, f.Subject))
	}
	return list
}

func one(configure ...func(*ledgertest.Replica)) func(t *testing.T) func(*ledgertest.Ledger) []*ledgertest.Replica {
	return func(t *testing.T) func(*ledgertest.Ledger) []*ledgertest.Replica {
		return func(l *ledgertest.Ledger) []*ledgertest.Replica {
			return []*ledgertest.Replica{l.Serve(t, "replica-00", configure...)}
		}
	}
}

func report(n *statetest.Network) []byte {
	leaf, err := record.SignEvent(n.Gateway.Key, signature.Ed25519ZIP215, &recordv1.EventReport{
		NetworkId: n.ID.Bytes(), Reporter: n.Gateway.ID, Kind: recordv1.EventKind_EVENT_KIND_ENDORSERS_DISAGREE,
		Subject: "meter/m-1", Counter: 4, Detail: "claims differ"})
	if err != nil {
		n.TB.Fatal(err)
	}
	return leaf
}

// Each thing is told once, to observers and to everybody, whatever is restarted in between.
func TestWhatHappensIsToldOnce(t *testing.T) {
	for name, replicas := range map[string]func(*testing.T) func(*ledgertest.Ledger) []*ledgertest.Replica{
		"an observer": one(), "anybody": one(func(r *ledgertest.Replica) { r.Closed = true }),
	} {
		t.Run(name, func(t *testing.T) {
			w := watch(t, replicas(t))
			if w.Verified() != (name == "an observer") {
				t.Errorf("measurements are replayed: %v", w.Verified())
			}
			var m *statetest.Meter
			expectation := &recordv1.CanaryExpectation{Salt: make([]byte, 32), Vectors: []*recordv1.CanaryVector{
				{MeterId: "m-1", Counter: 99, RawDigest: make([]byte, 32), Result: statetest.Result(0, 1, 2, 3)}}}
			for _, step := range []struct {
				does string
				do   func(n *statetest.Network)
				want []string
			}{
				{"nothing", func(*statetest.Network) {}, nil},
				{"a meter is registered", func(n *statetest.Network) { m = n.Register("m-1") },
					[]string{"happened METER meter/m-1"}},
				{"it never measures", func(n *statetest.Network) { n.NowUnix += 3600 }, []string{"begins METER_SILENT meter/m-1"}},
				{"it measures", func(n *statetest.Network) { n.AcceptCaptures(m.Capture()) },
					[]string{"ends METER_SILENT meter/m-1"}},
				{"a sample is lost", func(n *statetest.Network) { m.Capture(); n.AcceptCaptures(m.Capture()) },
					[]string{"begins COUNTERS_MISSING meter/m-1"}},
				{"it has other parameters and another seal", func(n *statetest.Network) {
					n.NowUnix++
					n.Accept(n.Sign(n.Parameters("m-1", n.NowUnix*statetest.Second), statetest.Body()))
				}, []string{"happened PARAMETERS meter/m-1"}},
				{"a correction", func(n *statetest.Network) {
					meter, err := state.GetMeter(n.Store, "m-1")
					if err != nil {
						t.Fatal(err)
					}
					n.Accept(n.Sign(n.Correction("m-1", meter.GetStatements()[1]), statetest.Body()))
				}, []string{"happened CORRECTION correction/m-1"}},
				{"a doubt", func(n *statetest.Network) {
					n.Accept(n.Sign(n.Doubt("meter/m-1", &recordv1.CaptureSpan{FromUnixNano: 1}), statetest.Body()))
				}, []string{"happened DOUBT doubt/meter/m-1"}},
				{"a withdrawal", func(n *statetest.Network) {
					n.ApproveAnother("withdrawn")
					other := digest.Plain([]byte("withdrawn"))
					n.Accept(n.Sign(&recordv1.AlgorithmStatus{Header: n.Header(record.SubjectAlgorithm(other)),
						Algorithm: other.Bytes(), Action: recordv1.AlgorithmAction_ALGORITHM_ACTION_WITHDRAW},
						statetest.Body()))
				}, []string{"happened APPROVAL algorithm/" + digest.Plain([]byte("withdrawn")).String(),
					"happened APPROVAL algorithm/" + digest.Plain([]byte("withdrawn")).String()}},
				{"another approval", func(n *statetest.Network) { n.ApproveAnother("another") },
					[]string{"happened APPROVAL algorithm/" + digest.Plain([]byte("another")).String()}},
				{"a node", func(n *statetest.Network) {
					node := statetest.Node{ID: "unseen", Organisation: "org-01", Role: recordv1.Role_ROLE_ENDORSER,
						Key: statetest.Key("unseen")}
					n.Accept(n.Sign(n.Registration(node, 1, digest.Zero), statetest.Root("org-01"), node.Key))
				}, []string{"happened NODE node/unseen"}},
				{"a configuration", func(n *statetest.Network) {
					config, err := state.GetConfig(n.Store)
					if err != nil {
						t.Fatal(err)
					}
					config.Message.Header = n.Header("network")
					n.Accept(n.Sign(config.Message, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
				}, []string{"happened CONFIGURATION network"}},
				{"endorsers disagree", func(n *statetest.Network) { n.Accept(report(n)) },
					[]string{"happened SECURITY_EVENT meter/m-1"}},
				{"a hidden test", func(n *statetest.Network) {
					commitment := state.CanaryCommitment(wire.MustEncode(expectation))
					n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(record.SubjectCanary("c-1")), CanaryId: "c-1",
						NotifiedBody: "nb", Commitment: commitment[:]}, statetest.Body()))
				}, nil},
				{"two days go by", func(n *statetest.Network) { n.NowUnix += 2 * 86_400 },
					[]string{"begins CANARY_OVERDUE canary/c-1", "begins METER_SILENT meter/m-1"}},
				{"it is revealed", func(n *statetest.Network) {
					n.Accept(n.Sign(&recordv1.CanaryReveal{Header: n.Header(record.SubjectCanary("c-1")), CanaryId: "c-1",
						NotifiedBody: "nb", Expectation: wire.MustEncode(expectation),
						Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MISSING}}, statetest.Body()))
				}, []string{"ends CANARY_OVERDUE canary/c-1", "happened CANARY_DIFFERS canary/c-1"}},
			} {
				w.ledger.Do(step.do)
				if got := w.look(); !slices.Equal(got, step.want) {
					t.Errorf("%s: told %q, want %q", step.does, got, step.want)
				}
				if got := w.look(); len(got) != 0 {
					t.Errorf("%s: told again %q", step.does, got)
				}
			}
		})
	}
}

// A lying replica's second tree is told with both signed checkpoints, which anybody can check.
func TestTwoRootsAreEvidence(t *testing.T) {
	l := ledgertest.New(t, statetest.Options{RecordVersion: 3})
	other := ledgertest.New(t, statetest.Options{RecordVersion: 3})
	var options monitor.Options
	for i, ledger := range []*ledgertest.Ledger{l, other} {
		ledger.Do(func(n *statetest.Network) {
			n.Approve()
			n.Register([]string{"honest", "forged"}[i])
			policy, err := state.PolicyOf(n.Config, n.ID)
			if err != nil {
				t.Fatal(err)
			}
			if options.Trust, err = trust.New(trust.Epoch{Policy: policy}); err != nil {
				t.Fatal(err)
			}
		})
		options.Replicas = append(options.Replicas, client(t, ledger.Serve(t, fmt.Sprintf("replica-%02d", i))))
	}
	options.Stale, options.Silent = time.Minute, time.Hour
	options.Now = func() time.Time { return time.Unix(statetest.GenesisUnix, 0) }
	m, err := monitor.New(options, nil)
	if err != nil {
		t.Fatal(err)
	}
	found, err := m.Look(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(found, func(f monitor.Finding) bool { return f.Kind == monitor.TwoRoots })
	if at < 0 || found[at].Severity != monitor.Critical || found[at].Subject != "replica/"+options.Replicas[1].Name ||
		len(found[at].Checkpoints) != 2 {
		t.Fatalf("%+v", found)
	}
	var trees []tlog.Checkpoint
	for _, note := range found[at].Checkpoints {
		c, err := tlog.ParseCertificate([]byte(note))
		if err != nil || options.Trust.Check(signature.Direct{}, c) != nil {
			t.Fatalf("the evidence is not signed: %v\n%s", err, note)
		}
		trees = append(trees, c.Checkpoint)
	}
	if trees[0].Size != trees[1].Size || trees[0].Root == trees[1].Root {
		t.Errorf("%+v do not contradict each other", trees)
	}
	if found, err = m.Look(t.Context()); err != nil || len(found) != 0 {
		t.Errorf("told again: %v, %v", found, err)
	}

	// Who asks only the liar from now on is shown a ledger that does not go on where the one before ended.
	kept, err := m.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	options.Replicas = options.Replicas[1:]
	other.Do(func(n *statetest.Network) { n.Register("more") })
	if m, err = monitor.New(options, kept); err != nil {
		t.Fatal(err)
	}
	found, err = m.Look(t.Context())
	if err == nil || !slices.ContainsFunc(found, func(f monitor.Finding) bool {
		return f.Kind == monitor.NotExtended && len(f.Checkpoints) == 2
	}) {
		t.Errorf("another ledger is followed: %v, %v", found, err)
	}
}

// A replica that is gone, and one whose checkpoints are old, are told until they are back.
func TestReplicasThatFallBehind(t *testing.T) {
	var second *ledgertest.Replica
	w := watch(t, func(l *ledgertest.Ledger) []*ledgertest.Replica {
		second = l.Serve(t, "replica-01")
		return []*ledgertest.Replica{l.Serve(t, "replica-00"), second}
	})
	first := "replica/" + w.options.Replicas[0].Name
	second.Stop()
	if got := w.look(); !slices.Equal(got, []string{"begins REPLICA_SILENT replica/" + second.Address}) {
		t.Errorf("%q", got)
	}
	w.late = 3600
	if got := w.look(); !slices.Equal(got, []string{"begins STALE_CHECKPOINT " + first}) {
		t.Errorf("%q", got)
	}
	w.late = 0
	if got := w.look(); !slices.Equal(got, []string{"ends STALE_CHECKPOINT " + first}) {
		t.Errorf("%q", got)
	}
}

func TestMonitorWaitsForACertificateAsLongAsTheProtocolAllows(t *testing.T) {
	var first, last atomic.Uint64 // heights without a certificate
	w := watch(t, func(l *ledgertest.Ledger) []*ledgertest.Replica {
		return []*ledgertest.Replica{l.Serve(t, "replica", func(r *ledgertest.Replica) {
			r.OnBlock = func(b *ledgerv1.StreamBlocksResponse) error {
				if b.GetHeight() > first.Load() && b.GetHeight() <= last.Load() {
					b.Certificate = nil
				}
				return nil
			}
		})}
	})
	first.Store(w.ledger.Height())
	last.Store(first.Load() + blocks.MaxUncertified)
	w.ledger.Do(func(n *statetest.Network) {
		for range blocks.MaxUncertified + 1 {
			n.Apply(n.Begin())
		}
	})
	if found := w.look(); len(found) != 0 {
		t.Errorf("%q", found)
	}
}

// endsEarly is a replica that has no block to show.
type endsEarly struct{ ledgerv1.LedgerServiceClient }

func (e endsEarly) StreamBlocks(ctx context.Context, request *ledgerv1.StreamBlocksRequest,
	options ...grpc.CallOption) (
	grpc.ServerStreamingClient[ledgerv1.StreamBlocksResponse], error) {
	request.FromHeight += 1000
	return e.LedgerServiceClient.StreamBlocks(ctx, request, options...)
}

// One replica that stands still, shows less than it signed, shows no measurements or has a clock of its own hides
// nothing that another shows, and makes nothing up.
func TestOneReplicaHidesNothing(t *testing.T) {
	for name, fault := range map[string]func(*ledgertest.Replica, *bool){
		"stands still": func(r *ledgertest.Replica, on *bool) {
			var old *ledgerv1.GetCheckpointResponse
			r.OnCheckpoint = func(now *ledgerv1.GetCheckpointResponse) error {
				if *on {
					now.Height, now.Certificate = old.GetHeight(), old.GetCertificate()
				}
				old = &ledgerv1.GetCheckpointResponse{Height: now.GetHeight(), Certificate: now.GetCertificate()}
				return nil
			}
		},
		"ends early": func(*ledgertest.Replica, *bool) {}, // its client below does
		"denies": func(r *ledgertest.Replica, on *bool) {
			r.OnBlock = func(*ledgerv1.StreamBlocksResponse) error {
				if *on {
					return reason.New(reason.PermissionDenied, "not for you")
				}
				return nil
			}
		},
		"dates itself": func(r *ledgertest.Replica, on *bool) {
			r.OnCheckpoint = func(now *ledgerv1.GetCheckpointResponse) error {
				if *on {
					c, err := tlog.ParseCertificate(now.GetCertificate())
					if err != nil {
						return err
					}
					for i := range c.Cosignatures {
						c.Cosignatures[i].TimestampUnix += 1_000_000
					}
					now.Certificate = c.Text()
				}
				return nil
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			on := false
			w := watch(t, func(l *ledgertest.Ledger) []*ledgertest.Replica {
				return []*ledgertest.Replica{l.Serve(t, "replica-00", func(r *ledgertest.Replica) { fault(r, &on) }),
					l.Serve(t, "replica-01")}
			})
			if name == "ends early" {
				w.options.Replicas[0].Client = endsEarly{w.options.Replicas[0].Client}
			}
			on = true
			w.ledger.Do(func(n *statetest.Network) { n.Register("m-1") })
			got := w.look()
			if !slices.Contains(got, "happened METER meter/m-1") || slices.Contains(got, "begins METER_SILENT meter/m-1") {
				t.Errorf("told %q", got)
			}
			if !w.Verified() {
				t.Error("measurements are not replayed any more")
			}
		})
	}
}

// What no quorum signed is the replica's fault, and what a quorum signed against the rules is everybody's.
func TestBlocksThatDoNotHold(t *testing.T) {
	lie := false
	w := watch(t, one(func(r *ledgertest.Replica) {
		r.OnBlock = func(b *ledgerv1.StreamBlocksResponse) error {
			if lie {
				b.Leaves = b.Leaves[1:]
			}
			return nil
		}
	})(t))
	lie = true
	w.ledger.Do(func(n *statetest.Network) { n.Register("m-1") })
	found, err := w.Look(t.Context())
	if err == nil || len(found) != 1 || found[0].Kind != monitor.NotExtended || found[0].Severity != monitor.Critical {
		t.Errorf("a record is withheld: %v, %v", found, err)
	}
	lie = false
	if got := w.look(); !slices.Contains(got, "happened METER meter/m-1") {
		t.Errorf("the next look begins where the ledger held: %q", got)
	}
}

// certify signs the ledger with a block as it is served, whatever is in it.
func certify(t *testing.T, l *ledgertest.Ledger, b *ledgerv1.StreamBlocksResponse) {
	l.Do(func(n *statetest.Network) {
		var hashes []digest.Digest
		for _, leaf := range n.Store.Leaves[:n.Store.Blocks[b.GetHeight()].FirstIndex] {
			hashes = append(hashes, tlog.LeafHash(leaf))
		}
		for _, leaf := range b.GetLeaves() {
			hashes = append(hashes, tlog.LeafHash(leaf.GetRecord()))
		}
		policy, err := state.PolicyOf(n.Config, n.ID)
		if err != nil {
			t.Fatal(err)
		}
		checkpoint := tlog.Checkpoint{Origin: policy.Origin(), Size: uint64(len(hashes)), Root: tlog.RootOf(hashes)}
		log, err := tlog.SignLog(n.Replicas[0].Log, checkpoint)
		if err != nil {
			t.Fatal(err)
		}
		var signed []tlog.Cosignature
		for _, r := range n.Replicas {
			c, err := tlog.Cosign(r.Cosigner, state.CosignerName(policy.Origin(), r.ID), checkpoint, uint64(n.NowUnix))
			if err != nil {
				t.Fatal(err)
			}
			signed = append(signed, c)
		}
		c, err := policy.Assemble(checkpoint, log, signed)
		if err != nil {
			t.Fatal(err)
		}
		b.Certificate = c.Text()
	})
}

func TestAQuorumThatBreaksTheRules(t *testing.T) {
	var w *watched
	lie := false
	w = watch(t, one(func(r *ledgertest.Replica) {
		r.OnBlock = func(b *ledgerv1.StreamBlocksResponse) error {
			if lie {
				b.Leaves = b.Leaves[1:]
				certify(t, w.ledger, b)
			}
			return nil
		}
	})(t))
	lie = true
	w.ledger.Do(func(n *statetest.Network) { n.Register("m-1") })
	found, err := w.Look(t.Context())
	if err == nil || len(found) == 0 || found[0].Kind != monitor.InvalidBlock || found[0].Severity != monitor.Critical ||
		!strings.Contains(found[0].What, "certified by replica-00, ") || len(found[0].Checkpoints) != 1 {
		t.Errorf("%+v, %v", found, err)
	}
}

// Outliers of the daily files are told by the day; what the ledger tells itself is left out.
func TestOutliersOfTheDailyFiles(t *testing.T) {
	w := watch(t, one()(t))
	files := fstest.MapFS{}
	write := func(name string, file any) {
		b, err := daily.Encode(file)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = &fstest.MapFile{Data: b}
	}
	day := func(day string) {
		write("index.json", &daily.Index{Format: daily.IndexFormat,
			Spans: []daily.DaySpan{{First: "2026-01-01", Last: day}}})
		write("days/"+day+"/outliers.json", &daily.Outliers{Head: daily.Head{Format: daily.OutliersFormat, Day: day},
			Outliers: []daily.Outlier{{Kind: daily.Silent, Meter: "m-2"},
				{Kind: daily.Refusals, Meter: "m-1", What: "9 of 10"}}})
	}
	opened := daily.Open(files)
	w.options.Daily = &opened
	for _, d := range []string{"2026-01-31", "2026-02-01"} {
		day(d)
		if got := w.look(); !slices.Equal(got, []string{"happened OUTLIER meter/m-1"}) {
			t.Errorf("%s: %q", d, got)
		}
		if got := w.look(); len(got) != 0 {
			t.Errorf("%s again: %q", d, got)
		}
	}
	day("2026-02-02")
	write("inspections/2026-02-02.json", &daily.Inspections{Head: daily.Head{Format: daily.InspectionsFormat},
		Flags: []daily.Outlier{{Kind: daily.LaneLevel, Meter: "m-3"}, {Kind: daily.Corrected, Meter: "m-4"}}})
	if got := w.look(); !slices.Equal(got, []string{"happened OUTLIER meter/m-1", "happened OUTLIER meter/m-3"}) {
		t.Errorf("with a flagged lane: %q", got)
	}
}

func TestMetricsCountWhatWasTold(t *testing.T) {
	w := watch(t, one()(t))
	registry := prometheus.NewRegistry()
	x := monitor.NewMetrics(registry)
	admintest.Documented(t, registry, "lacre_monitor_", "../../docs/reference/metrics.md")
	w.ledger.Do(func(n *statetest.Network) { n.Accept(report(n)); n.Register("m-1") })
	found, err := w.Look(t.Context())
	x.Update(w.Monitor, found, err)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	counted := map[string]float64{}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			key := family.GetName()
			for _, label := range metric.GetLabel() {
				key += " " + label.GetValue()
			}
			counted[key] = metric.GetCounter().GetValue() + metric.GetGauge().GetValue()
		}
	}
	for key, want := range map[string]float64{
		"lacre_monitor_findings_total SECURITY_EVENT critical": 1, "lacre_monitor_findings_total TWO_ROOTS critical": 0,
		"lacre_monitor_open_findings METER_SILENT": 0, "lacre_monitor_blocks": 4,
		"lacre_monitor_checkpoint_time_seconds " + w.options.Replicas[0].Name: statetest.GenesisUnix,
	} {
		if got, ok := counted[key]; !ok || got != want {
			t.Errorf("%s is %v (%v), want %v", key, got, ok, want)
		}
	}
}

// A state of another network, or none at all, is refused.
func TestAnotherState(t *testing.T) {
	w := watch(t, one()(t))
	kept, err := w.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	kept[len(kept)/2] ^= 1
	if _, err := monitor.New(w.options, kept); err == nil {
		t.Error("a damaged state is used")
	}
}
