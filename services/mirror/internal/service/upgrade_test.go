package service

import (
	"fmt"
	"os"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

// misjudged records measurements that schema version 1 assessed wrongly, between some that it assessed correctly. It
// returns the former. The files in testdata hold mirrors of this ledger, so it must not change.
func (w *world) misjudged() (canary, moved, doubted, undated uint64) {
	w.register("km 7", "tested", "moved", "plain")
	w.Do(func(n *statetest.Network) {
		signal := w.meters["tested"].Peek()
		expectation, err := proto.Marshal(&recordv1.CanaryExpectation{Salt: make([]byte, 32),
			Vectors: []*recordv1.CanaryVector{{MeterId: "tested", Counter: 1, RawDigest: signal.Sample.RawDigest[:],
				Result: statetest.Result(abi.CodeValid, 90_000, 4200, 1)}}})
		w.must(err)
		subject := record.SubjectCanary("test")
		n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(subject), CanaryId: "test", NotifiedBody: "nb",
			Commitment: state.CanaryCommitment(expectation).Bytes()}, statetest.Body()))
		canary = submit(n, passage{w.meters["tested"].Capture(), abi.CodeValid, []int64{90_000, 4200, 1}})[0]
		n.Accept(n.Sign(&recordv1.CanaryReveal{Header: n.Header(subject), CanaryId: "test", NotifiedBody: "nb",
			Expectation: expectation, Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MATCH}},
			statetest.Body()))
	})
	moved = w.pass(60, 90, "moved", "plain", "tested")[0]
	w.Do(func(n *statetest.Network) {
		meter, err := state.GetMeter(n.Store, "moved")
		w.must(err)
		wrong := meter.GetStatements()[0]
		for i, site := range []string{"km 8", "km 70"} {
			p := n.Parameters("moved", (n.NowUnix+60*int64(i+1))*second)
			p.Version, p.Site, p.NationalTable = uint32(i+2), &recordv1.Site{Name: site}, "br"
			p.Parameters = n.MeterRegistration("moved", w.meters["moved"].Key).GetParameters()
			right := n.Accept(n.Sign(p, statetest.Body()))
			c := n.Correction("moved", wrong)
			c.Parameters, wrong = envelopeAt(n, right).Digest().Bytes(), right
			n.Accept(n.Sign(c, statetest.Body()))
		}

		e := another(n, "intervals", []approval.Field{{Name: "energy", Unit: "Wh"},
			{Name: "starts_at", Unit: schema.UnixTime}, {Name: "ends_at", Unit: schema.UnixTime}})
		house, start := register(e, "house", "home", ""), e.NowUnix
		e.NowUnix += 2 * hour
		list := submit(e, passage{house.Capture(), abi.CodeValid, []int64{1, start, start + hour}},
			passage{house.Capture(), abi.CodeValid, []int64{1, start + hour, start + 2*hour}},
			passage{house.Capture(), abi.CodeValid, []int64{1, 0, hour}})
		e.Accept(e.Sign(e.Doubt(record.SubjectMeter("house"),
			&recordv1.CaptureSpan{FromUnixNano: (start + 60) * second, UntilUnixNano: (start + 120) * second}),
			statetest.Body()))
		doubted, undated, n.NowUnix = list[0], list[2], e.NowUnix
	})
	return canary, moved, doubted, undated
}

// The files in testdata are dumps of the databases that commit 3a35d0a2 wrote, after its ticket job had run.
func TestUpgradeFromVersion1(t *testing.T) {
	t.Parallel()
	for _, kind := range dbtest.Kinds() {
		t.Run(kind, func(t *testing.T) {
			db := dbtest.New(t, kind)
			w := newWorld(t, db, statetest.Options{})
			canary, moved, doubted, undated := w.misjudged()
			dump, err := os.ReadFile("testdata/version1." + kind + ".sql")
			w.must(err)
			db.Do(string(dump))
			db.Want("SELECT count(*) FROM tickets WHERE withdrawn_by IS NULL", "4")
			db.Want("SELECT DISTINCT outcome FROM measurements", "unchallenged")

			last := w.pass(60, 50, "plain")[0] // the mirror reads it only after it has assessed the others again
			w.start().sync().stop()
			w.start().sync()
			db.Want("SELECT record FROM reassessed ORDER BY record", lines(canary, moved, doubted, undated)...)
			db.Want("SELECT kind FROM changes WHERE cursor > (SELECT cursor FROM consumers) ORDER BY cursor",
				"statement", "measurement")
			db.Want("SELECT record, outcome FROM measurements WHERE outcome <> 'unchallenged' ORDER BY record",
				fmt.Sprint(canary, "|canary"), fmt.Sprint(doubted, "|contested"))
			db.Do(recipes(t)["poll"])
			db.Want("SELECT record, reason FROM tickets WHERE withdrawn_by IS NOT NULL ORDER BY record",
				fmt.Sprint(canary, "|canaryRevealed"), fmt.Sprint(moved, "|siteCorrected"))
			db.Want("SELECT cursor FROM consumers", lines(last)...)

			fresh := *w
			fresh.db = dbtest.New(t, kind)
			fresh.config.Database = fresh.db.Config
			fresh.start().sync()
			for _, table := range []string{"measurements", "measurement_objections", "parameters", "intervals_measurements"} {
				query := "SELECT * FROM " + table + " ORDER BY 1, 4"
				db.Want(query, fresh.db.Rows(query)...)
			}
		})
	}
}
