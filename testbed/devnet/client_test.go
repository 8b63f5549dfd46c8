package devnet

import (
	"context"
	"crypto"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/client"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// The five steps of docs/tutorials/integrate.md on a network with restricted readers, while each replica stops in turn
// and one leaves the quorum.
func TestAClientFollowsEveryMeasurementOnce(t *testing.T) {
	testtier.Integration(t)
	const perRound = 150
	o := newOffice(t)
	m := o.equip()
	replicas := o.ByRole(recordv1.Role_ROLE_REPLICA)
	observer := o.client(o.observerKey)
	own := o.client(filepath.Join(o.MeterDir("north"), meter.TLSKeyFile))
	total := (len(replicas) + 1) * perRound

	followers := []func(client.Cursor) iter.Seq2[*client.Measurement, error]{
		func(c client.Cursor) iter.Seq2[*client.Measurement, error] { return observer.FollowAll(o.ctx, c) },
		func(c client.Cursor) iter.Seq2[*client.Measurement, error] { return own.Follow(o.ctx, "north", c) },
	}
	var following sync.WaitGroup
	defer following.Wait()
	defer o.cancel()
	for _, follow := range followers {
		following.Go(func() { o.followOnce(follow, total, 37) })
	}
	for _, node := range replicas {
		o.stop[node.ID]()
		o.measure(m, perRound)
		o.start(node)
		o.must(o.WaitAble(o.ctx, node.ID))
	}
	o.reconfigure(observer, change.Order{RemoveReplicas: []string{replicas[0].ID}})
	o.stop[replicas[0].ID]()
	o.measure(m, perRound)
	following.Wait()

	testwait.Until(t, "each remaining replica has records in cold storage", func() error {
		for _, node := range replicas[1:] {
			if objects, _ := filepath.Glob(filepath.Join(o.NodeDir(node.ID), "cold", "*.records")); len(objects) == 0 {
				return fmt.Errorf("%s has none", node.ID)
			}
		}
		return nil
	})
	for _, follow := range followers {
		o.followOnce(follow, total, total)
	}
	o.checkEvidence(own)
	o.checkJob(observer, client.AllMeters, total)
	o.checkJob(own, "north", total)
}

// checkJob checks that a job ends after the ledger's measurements, and that none follows the cursor for now.
func (o *office) checkJob(c *client.Client, meter string, total int) {
	now, err := c.Now(o.ctx, meter)
	o.must(err)
	var last *client.Measurement
	for cursor, want := range map[client.Cursor]int{"": total, now: 0} {
		count := 0
		for m, err := range c.CatchUp(o.ctx, meter, cursor) {
			o.must(err)
			last = m
			count++
		}
		if count != want {
			o.t.Fatalf("CatchUp of %s yields %d measurements, want %d", meter, count, want)
		}
	}

	again, err := c.Measurement(o.ctx, last.Meter, last.Counter)
	o.must(err)
	if again.Index != last.Index || again.Assessment.Outcome != last.Assessment.Outcome {
		o.t.Errorf("Measurement returns %+v, want %+v", again, last)
	}
}

// office is a network whose nodes can be stopped one by one.
type office struct {
	*Network
	t           *testing.T
	ctx         context.Context
	cancel      context.CancelFunc
	stop        map[string]func() // by node id
	observerKey string
}

func newOffice(t *testing.T) *office {
	o := &office{t: t, stop: map[string]func(){}, observerKey: filepath.Join(t.TempDir(), "office.pem")}
	o.ctx, o.cancel = context.WithTimeout(t.Context(), 3*testwait.Patience)
	t.Cleanup(o.cancel)
	observer, err := identity.Generate(o.observerKey)
	o.must(err)
	o.Network, err = CreateAmended(t.TempDir(), DefaultShape(), time.Now(), func(terms *founding.Terms) {
		terms.Readers = []founding.Readers{{Audience: founding.Concerned}}
		terms.Observers = []founding.Observer{{ID: "office", SPKI: digest.Digest(observer.SPKI()).String()}}
	})
	o.must(err)

	for _, node := range o.ByRole(recordv1.Role_ROLE_REPLICA) {
		var c replica.Config
		path := founding.ConfigPath(o.Dir, node.ID)
		o.must(config.Load(path, &c))
		c.SegmentBytes = 64 << 10
		c.Cold = replica.ColdConfig{Store: filepath.Join(o.NodeDir(node.ID), "cold"), After: 1, Records: true}
		o.must(os.Mkdir(c.Cold.Store, 0o700))
		o.must(writeConfig(path, &c))
	}
	for _, role := range Roles() {
		for _, node := range o.ByRole(role) {
			o.start(node)
		}
	}
	o.must(o.WaitAble(o.ctx))
	return o
}

func (o *office) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *office) start(node Node) {
	ctx, cancel := context.WithCancel(o.t.Context())
	open := func() (lifecycle.Part, error) { return o.open(ctx, node, slog.New(slog.DiscardHandler)) }
	part, err := open()
	o.must(err)
	var running sync.WaitGroup
	running.Go(func() { runRestarting(ctx, part, open) })
	o.stop[node.ID] = func() {
		cancel()
		running.Wait()
	}
	o.t.Cleanup(o.stop[node.ID])
}

func (o *office) client(keyFile string) *client.Client {
	c, err := client.Open(o.ctx, client.Config{Dir: o.Dir, KeyFile: keyFile, Timeout: testwait.Patience,
		Logger: slog.New(slog.NewTextHandler(o.t.Output(), nil))})
	o.must(err)
	o.t.Cleanup(func() { c.Close() })
	return c
}

func (o *office) keys(owners ...string) (keys []crypto.Signer) {
	for _, owner := range owners {
		key, err := statement.ReadKey(o.KeyPath(owner))
		o.must(err)
		keys = append(keys, key)
	}
	return keys
}

// equip approves and installs the speed module, and registers and opens the meter "north".
func (o *office) equip() *meter.Meter {
	c := o.client(filepath.Join(o.NodeDir(Gateway), "tls.pem"))
	module := instrument.Default().Current()
	place, err := c.Place(o.ctx, record.SubjectAlgorithm(module.Digest))
	o.must(err)
	maker, err := statement.VerifierKey(o.keys(Manufacturer)[0].Public())
	o.must(err)
	who, err := policy.Parse("2 of (institute, operator, university)")
	o.must(err)
	terms, err := statement.Approval(place, time.Now(), module, NotifiedBody, Manufacturer, maker, who,
		digest.Plain(nil)).Encode()
	o.must(err)

	signed, err := record.SignStatement(record.TypeApproval, terms, o.keys(Manufacturer)...)
	o.must(err)
	_, err = c.Submit(o.ctx, signed)
	o.wantReason(err, reason.NotAuthorised)
	signed, err = record.SignStatement(record.TypeApproval, terms, o.keys(NotifiedBody, Manufacturer)...)
	o.must(err)
	first, err := c.Submit(o.ctx, signed)
	o.must(err)
	if again, err := c.Submit(o.ctx, signed); err != nil || again != first {
		o.t.Errorf("the approval is record %d, and then %d, %v", first, again, err)
	}
	o.wantReason(o.client("").Install(o.ctx, module.Bytes()), reason.PermissionDenied)
	o.must(c.Install(o.ctx, module.Bytes()))

	key, tls, err := GenerateMeterKeys(o.MeterDir("north"), statement.Ed25519)
	o.must(err)
	place, err = c.Place(o.ctx, record.SubjectMeter("north"))
	o.must(err)
	registration, err := statement.Registration(place, time.Now(), Simulated("north", key.Public(), tls))
	o.must(err)
	signed, err = record.NewStatement(registration, o.keys(NotifiedBody)...)
	o.must(err)
	_, err = c.Submit(o.ctx, signed)
	o.must(err)

	gateway, err := o.Node(Gateway)
	o.must(err)
	settings, err := meter.LoadCurrent(o.ctx, o.MeterDir("north"), o.TrustPath(), nil,
		meter.Gateway{Address: gateway.Address, Keys: []string{gateway.SPKI}})
	o.must(err)
	m, err := meter.Open(o.ctx, settings)
	o.must(err)
	o.t.Cleanup(func() { m.Close() })
	o.must(m.AwaitBlock(o.ctx))
	return m
}

func (o *office) wantReason(err error, want reason.Reason) {
	o.t.Helper()
	if reason.Of(err) != want {
		o.t.Errorf("got %v, want %s", err, want)
	}
}

func (o *office) measure(m *meter.Meter, count int) {
	recording, err := os.Open("../../meter/testdata/example.csv")
	o.must(err)
	defer recording.Close()
	channels, err := meter.ImportCSV(recording, meter.ImportOptions{Scale: 5000})
	o.must(err)
	tickets := make([]meter.Ticket, count)
	for i := range tickets {
		tickets[i], err = m.Record(o.ctx, meter.Capture{Channels: channels, CapturedAt: time.Now()})
		o.must(err)
	}
	for _, ticket := range tickets {
		_, err := m.Wait(o.ctx, ticket)
		o.must(err)
	}
}

func (o *office) reconfigure(c *client.Client, order change.Order) {
	connection, err := o.Dial(o.ByRole(recordv1.Role_ROLE_REPLICA)[0].ID, nil)
	o.must(err)
	defer connection.Close()
	listed, err := change.Fetch(o.ctx, ledgerv1.NewLedgerServiceClient(connection))
	o.must(err)
	history, err := governance.Verify(listed, c.Trust())
	o.must(err)
	next, err := change.Draft(history.InForce(), order, time.Now())
	o.must(err)
	signed, err := record.NewStatement(next, o.keys(EndorsingOrganisations()...)...)
	o.must(err)
	_, err = c.Submit(o.ctx, signed)
	o.must(err)
}

// followOnce checks that total measurements arrive once each, in ledger order. It resumes from the cursor after each
// run of the given length.
func (o *office) followOnce(follow func(client.Cursor) iter.Seq2[*client.Measurement, error], total, run int) {
	seen := map[uint64]bool{}
	last := new(client.Measurement)
	for len(seen) < total {
		for m, err := range follow(last.Cursor) {
			if err != nil {
				o.t.Errorf("after %d measurements: %v", len(seen), err)
				return
			}
			if seen[m.Counter] || m.Index <= last.Index || m.Assessment.Outcome != receipt.OutcomeUnchallenged {
				o.t.Errorf("counter %d is record %d after record %d: %s", m.Counter, m.Index, last.Index,
					m.Assessment.Headline)
				return
			}
			seen[m.Counter] = true
			last = m
			if len(seen)%run == 0 || len(seen) == total {
				break
			}
		}
	}
}

// checkEvidence checks what the meter's own key and an anonymous caller may read.
func (o *office) checkEvidence(own *client.Client) {
	anonymous := o.client("")
	for _, get := range []func(*client.Client, context.Context, string, uint64) ([]byte, error){
		(*client.Client).Receipt, (*client.Client).Bundle,
	} {
		_, err := get(anonymous, o.ctx, "north", 1)
		o.wantReason(err, reason.PermissionDenied)
		file, err := get(own, o.ctx, "north", 1)
		o.must(err)
		r, err := anonymous.Verify(o.ctx, file)
		o.must(err)

		at := time.Unix(0, r.Sample.CapturedAtUnixNano)
		var counters []uint64
		for m, err := range own.Measurements(o.ctx, "north", at, at.Add(1)) {
			o.must(err)
			counters = append(counters, m.Counter)
		}
		if len(counters) != 1 || counters[0] != 1 {
			o.t.Errorf("the counters at the time of counter 1 are %v", counters)
		}
	}

	for _, denied := range []iter.Seq2[*client.Measurement, error]{
		own.FollowAll(o.ctx, ""), anonymous.Follow(o.ctx, "north", ""),
		anonymous.Measurements(o.ctx, "north", time.Time{}, time.Time{}),
	} {
		for _, err := range denied {
			o.wantReason(err, reason.PermissionDenied)
			break
		}
	}
}
