package period_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/audittest"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/completeness"
	"github.com/lacre-metrology/lacre/audit/indexer"
	"github.com/lacre-metrology/lacre/audit/internal/period/periodtest"
	"github.com/lacre-metrology/lacre/audit/keyuse"
	"github.com/lacre-metrology/lacre/audit/overview"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/reading/blocks/blockstest"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

const (
	hour = 3600
	day  = 24 * hour
	days = 24
)

// at returns the time of a day of the test ledger.
func at(days float64) int64 { return (statetest.GenesisUnix + int64(days*day)) * statetest.Second }

// ledger is a test ledger with a replica, and a copy of it to replay.
type ledger struct {
	*periodtest.Replica
	trust  *trust.Bundle
	source *audittest.Source
}

// aged returns a ledger of 24 days on which meters fail in every way that the readers report. Its record version is 5
// from a given day on.
func aged(t *testing.T, version5 int) *ledger {
	seed := testseed.New(t)
	random := rand.New(rand.NewPCG(seed, 0))
	n := statetest.New(t, statetest.Options{RecordVersion: map[bool]uint32{true: 5, false: 4}[version5 == 0]})
	bundle := (&receipttest.Network{Network: n}).Trust()
	n.Approve()
	m := map[string]*statetest.Meter{}
	for _, id := range []string{"busy", "idle", "flaky", "dead", "mute", "sleeper", "backlog"} {
		m[id] = n.Register(id)
	}
	configure := func(change func(*recordv1.NetworkConfig)) {
		next := proto.CloneOf(n.Config)
		next.Header = n.Header(record.SubjectNetwork)
		change(next)
		n.Accept(n.Sign(next, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
		n.Config = next
	}
	deliver := func(captures ...*statetest.Capture) {
		n.Apply(n.Begin()) // so that the next block has the time NowUnix
		b := n.Batch(captures...)
		for i, c := range captures {
			if n.NowUnix*statetest.Second-c.Sample.CapturedAtUnixNano > n.Config.GetLimits().GetLatenessBoundNano() {
				b.Measurements[i].Disposition = recordv1.Disposition_DISPOSITION_LATE
			}
		}
		for _, o := range n.Submit(b.Records(), b.Raw) {
			if !o.Accepted {
				t.Fatalf("%s: %s", o.Reason, o.Detail)
			}
		}
	}
	expected := map[string][]byte{}
	commit := func(id string) {
		c := m["busy"].Peek()
		expected[id] = wire.MustEncode(&recordv1.CanaryExpectation{Salt: bytes.Repeat([]byte(id[:1]), 32),
			Vectors: []*recordv1.CanaryVector{{MeterId: "busy", Counter: c.Sample.Counter, RawDigest: c.Sample.RawDigest[:],
				Result: n.Batch(c).Claims[0].Result}}})
		n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(record.SubjectCanary(id)), CanaryId: id,
			NotifiedBody: "nb", Commitment: state.CanaryCommitment(expected[id]).Bytes()}, statetest.Body()))
	}
	status := func(id string, action recordv1.MeterAction) {
		n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(id)), MeterId: id, Action: action,
			EffectiveAtUnixNano: n.NowUnix * statetest.Second, Reason: "found on the road"}, statetest.Body()))
	}
	var withheld, backlog []*statetest.Capture
	for tick := range days * 4 {
		n.NowUnix += 6 * hour
		today := tick / 4
		switch tick {
		case 4 * version5:
			if version5 > 0 {
				configure(func(c *recordv1.NetworkConfig) { c.RecordVersion = 5 })
			}
		case 5:
			commit("never")
		case 6:
			configure(func(c *recordv1.NetworkConfig) { c.Limits.LatenessBoundNano = 7 * hour * statetest.Second })
		case 9, 50:
			key := statetest.Key(fmt.Sprint("busy from ", tick))
			n.Accept(n.Sign(&recordv1.MeterKeyRollover{Header: n.Header(record.SubjectMeter("busy")), MeterId: "busy",
				Key: statetest.Tagged(signature.Ed25519ZIP215, key), FirstCounter: m["busy"].Counter}, statetest.Body(),
				m["busy"].Key))
			m["busy"].Key = key
		case 13:
			status("dead", recordv1.MeterAction_METER_ACTION_SUSPEND)
		case 41:
			commit("revealed")
		case 43, 51:
			configure(func(c *recordv1.NetworkConfig) {
				c.Limits.LatenessBoundNano = int64(tick-20) * hour * statetest.Second
			})
		case 49:
			n.Accept(n.Sign(&recordv1.CanaryReveal{Header: n.Header(record.SubjectCanary("revealed")), CanaryId: "revealed",
				NotifiedBody: "nb", Expectation: expected["revealed"],
				Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MATCH}}, statetest.Body()))
		case 47:
			m["newcomer"] = n.Register("newcomer")
		case 52:
			leaf, err := record.SignEvent(n.Gateway.Key, signature.Ed25519ZIP215, &recordv1.EventReport{
				NetworkId: n.ID.Bytes(), Reporter: n.Gateway.ID, Kind: recordv1.EventKind_EVENT_KIND_ENDORSERS_DISAGREE,
				Subject: "meter/busy", Counter: 42, Detail: "two results"})
			if err != nil {
				t.Fatal(err)
			}
			n.Accept(leaf)
		case 88: // of some captures of day 12, long after them
			n.Accept(n.Sign(n.Doubt(record.SubjectMeter("busy"), &recordv1.CaptureSpan{FromUnixNano: at(12.4),
				UntilUnixNano: at(12.9)}), statetest.Body()))
		case 89:
			first, err := state.GetMeter(n.Store, "busy")
			if err != nil {
				t.Fatal(err)
			}
			k := n.Correction("busy", first.GetRegistrationIndex())
			k.Parameters = first.GetParameters()[0].GetStatement()
			n.Accept(n.Sign(k, statetest.Body()))
		case 54:
			p := n.Parameters("busy", (n.NowUnix+hour)*statetest.Second)
			p.Site.Name = "km 42"
			n.Accept(n.Sign(p, statetest.Body()))
		}
		captures := []*statetest.Capture{m["busy"].Capture()}
		for id, measures := range map[string]bool{"dead": today < 2, "idle": tick%30 == 0, "newcomer": today >= 13,
			"sleeper": today < 9 || today >= 16} {
			if measures {
				captures = append(captures, m[id].Capture())
			}
		}
		slices.SortFunc(captures, func(a, b *statetest.Capture) int { return cmp.Compare(a.Meter.ID, b.Meter.ID) })
		switch luck := random.IntN(8); {
		case luck < 4 || tick%4 == 3:
			captures = append(captures, m["flaky"].Capture())
		case luck == 4 && len(withheld) < 3:
			withheld = append(withheld, m["flaky"].Capture())
		case luck == 5 && len(withheld) > 0:
			captures, withheld = append(captures, withheld[0]), withheld[1:]
		}
		if c := m["backlog"].Capture(); tick == 50 || tick == 53 {
			backlog = append(backlog, c)
		} else if captures = append(captures, c); tick == 80 {
			captures = append(captures, backlog[0]) // LATE; the other one never arrives
		}
		deliver(captures...)
		if tick == 60 {
			m["idle"].Capture() // signed, and never delivered
		}
		n.Accept(m["idle"].Heartbeat())
	}
	return &ledger{periodtest.New(n), bundle, audittest.Copy(n, len(n.Store.Blocks), nil)}
}

// between counts the blocks from one day up to another.
func (l *ledger) between(from, until float64) (n int64) {
	for _, ref := range l.Network.Store.Blocks {
		if ref.BlockTimeUnixNano >= at(from) && ref.BlockTimeUnixNano < at(until) {
			n++
		}
	}
	return n
}

// measuredOn returns the height of a block with measurements on a day.
func (l *ledger) measuredOn(day float64) uint64 {
	return uint64(slices.IndexFunc(l.Network.Store.Blocks, func(ref state.BlockRef) bool {
		return ref.BlockTimeUnixNano >= at(day) && ref.Size-ref.FirstIndex > 2
	}))
}

// question asks a reader. A nil replica makes it replay. The answer is nil if the reader gives none.
type question func(t *testing.T, l *ledger, replica ledgerv1.LedgerServiceClient) (any, *audit.Report, error)

func answered[T any](answer *T, report *audit.Report, err error) (any, *audit.Report, error) {
	if answer == nil {
		return nil, report, err
	}
	return answer, report, err
}

func accountBy(by account.By, from, until int64) question {
	return func(t *testing.T, l *ledger, replica ledgerv1.LedgerServiceClient) (any, *audit.Report, error) {
		return answered(account.Of(t.Context(), l.source, account.Options{Trust: l.trust, Replica: replica, By: by,
			Period: "day", FromUnixNano: from, UntilUnixNano: until}))
	}
}

func usesOf(name string, from int64) question {
	return func(t *testing.T, l *ledger, replica ledgerv1.LedgerServiceClient) (any, *audit.Report, error) {
		var uses []*keyuse.Use
		keys, report, err := keyuse.Of(t.Context(), l.source, keyuse.Options{Trust: l.trust, Replica: replica, Name: name,
			SinceUnixNano: from, Each: func(u *keyuse.Use) error { uses = append(uses, u); return nil }})
		if keys == nil {
			return nil, report, err
		}
		return []any{keys, uses}, report, err
	}
}

func silenceOf(past *int64) question {
	return func(t *testing.T, l *ledger, replica ledgerv1.LedgerServiceClient) (any, *audit.Report, error) {
		a, report, err := silence.Of(t.Context(), l.source, silence.Options{Trust: l.trust, Replica: replica,
			Longer: 7 * time.Hour, Past: past})
		if a != nil && past == nil {
			a.Earlier = 0 // of the whole history
		}
		if a != nil {
			a.ReadFrom = 0
		}
		return answered(a, report, err)
	}
}

func reportOn(from, until int64) question {
	return func(t *testing.T, l *ledger, replica ledgerv1.LedgerServiceClient) (any, *audit.Report, error) {
		r, report, err := overview.Of(t.Context(), l.source, overview.Options{Replica: replica, FromUnixNano: from,
			UntilUnixNano: until, Audit: audit.Options{Trust: l.trust, LedgerOnly: true}, Silent: 7 * time.Hour,
			Overdue: 72 * time.Hour})
		if err != nil || report.Verdict == receipt.Refuted {
			if err == nil && (r.Verdict != receipt.Refuted || len(r.Meters) > 0) {
				t.Errorf("the report on a refuted ledger is %+v", r)
			}
			return nil, report, err
		}
		// The first answer says how the ledger was checked, and canaries that ended before the period are left out.
		r.Answers, r.Ledger = r.Answers[1:], nil
		open := slices.DeleteFunc(r.Canaries.Canaries, func(c canary.Canary) bool {
			return c.RevealedAt != "" && c.RevealedAt < r.From
		})
		r.Canaries = nil
		return []any{r, open, r.CSV()}, report, nil
	}
}

func canariesAt(at int64) question {
	return func(t *testing.T, l *ledger, replica ledgerv1.LedgerServiceClient) (any, *audit.Report, error) {
		list, report, err := canary.Of(t.Context(), l.source, canary.Options{Trust: l.trust, Replica: replica,
			AtUnixNano: at, Overdue: 72 * time.Hour})
		if list != nil && at == 0 && len(list.Canaries[1].Vectors[0].Disagreements) != 1 {
			t.Errorf("the disagreement is missing in %+v", list)
		}
		return answered(list, report, err)
	}
}

func completenessOf(o completeness.Options) question {
	return func(t *testing.T, l *ledger, replica ledgerv1.LedgerServiceClient) (any, *audit.Report, error) {
		o.Trust, o.Replica = l.trust, replica
		files, report, err := completeness.Of(t.Context(), l.source, o)
		if files == nil {
			return nil, report, err
		}
		return files, report, err
	}
}

// dailyFiles writes some days, and returns the public files.
func dailyFiles(from, until float64) question {
	return func(t *testing.T, l *ledger, replica ledgerv1.LedgerServiceClient) (any, *audit.Report, error) {
		if replica == nil {
			replayed := periodtest.New(l.Network)
			replayed.NoRegister = true
			replica = replayed
		}
		dir := t.TempDir()
		d, err := indexer.OpenDirectory(dir, true)
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		if err := indexer.Read(t.Context(), replica, indexer.Options{Trust: l.trust, From: time.Unix(0, at(from)),
			Until: time.Unix(0, at(until))}, d.Write); err != nil {
			return nil, nil, err
		}
		files, written := map[string]string{}, os.DirFS(dir)
		err = fs.WalkDir(written, ".", func(name string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() && name[0] != '.' {
				var content []byte
				content, err = fs.ReadFile(written, name)
				files[name] = string(content)
			}
			return err
		})
		if len(files) < 3 {
			t.Errorf("only %d files were written", len(files))
		}
		return files, nil, err
	}
}

// search bounds the headers that a search reads in the test ledger, which has fewer than 512 blocks.
const search = 11

var busyKey = hex.EncodeToString(statetest.Key("busy from 9").Public().(ed25519.PublicKey))[:12]

// questions have the days whose blocks they may read, and the number of searches.
var questions = map[string]struct {
	ask         question
	from, until float64
	searches    int64
}{
	"account by organisation":    {accountBy(account.Organisation, at(12), at(14)), 12, 14, 2},
	"account by site":            {accountBy(account.Site, at(12), at(15)), 12, 15, 3},
	"account by day":             {accountBy(account.Period, at(22), 0), 22, 99, 1},
	"account until":              {accountBy(account.Meter, 0, at(2)), 0, 2, 1},
	"account of no block":        {accountBy(account.Meter, at(50), 0), 0, 0, 0},
	"uses by a meter":            {usesOf("busy", at(22)), 21.7, 99, 2},
	"uses by an old key":         {usesOf(busyKey, at(12)), 11.7, 99, 2},
	"uses by an organisation":    {usesOf("organisation/org-01", at(12)), 11.7, 99, 2},
	"uses by a replica":          {usesOf("replica-00", at(23)), 22.7, 99, 2},
	"silence now":                {silenceOf(nil), 23.5, 99, 4},
	"silence since":              {silenceOf(new(at(21))), 18, 99, 8},
	"silence of long ago":        {silenceOf(new(at(12))), 6, 99, 10},
	"report on recent days":      {reportOn(at(22), 0), 19, 99, 10},
	"report on earlier days":     {reportOn(at(12), at(14)), 6, 19, 16},
	"report on the first day":    {reportOn(0, at(1)), 0, 3, 5},
	"canaries":                   {canariesAt(0), 0, 0, 0},
	"canaries on an earlier day": {canariesAt(at(11)), 0, 0, 1},
	"completeness by counters": {completenessOf(completeness.Options{Meter: "backlog", First: 40, Last: 52}),
		0, 0, 0},
	"completeness with a gap": {completenessOf(completeness.Options{Meter: "backlog", First: 40, Last: 60}), 13, 99, 1},
	"completeness by time": {completenessOf(completeness.Options{Meter: "busy", FromUnixNano: at(12),
		UntilUnixNano: at(14)}), 0, 0, 0},
	"completeness until now": {completenessOf(completeness.Options{Meter: "busy", FromUnixNano: at(22)}), 21.7, 99, 2},
	"daily files":            {dailyFiles(11, 14), 10.5, 16, 3},
}

func encoded(t *testing.T, l *ledger, ask question, replica ledgerv1.LedgerServiceClient) string {
	t.Helper()
	answer, report, err := ask(t, l, replica)
	if err != nil || answer == nil {
		t.Fatalf("no answer: %v\n%v", err, report)
	}
	text, err := json.MarshalIndent(answer, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func compare(t *testing.T, got, want string) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= min(len(got), len(want)) || got[i] != want[i] {
			from := max(0, i-600)
			t.Fatalf("the period gives\n%.900s\nbut a replay gives\n%.900s", got[from:], want[from:])
		}
	}
}

func TestAPeriodGivesTheAnswerOfAReplayFromItsOwnBlocks(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	l := aged(t, 0)
	for name, q := range questions {
		t.Run(name, func(t *testing.T) {
			l.Sent.Store(0)
			got := encoded(t, &ledger{l.Replica, l.trust, new(audittest.Source)}, q.ask, l) // with nothing to replay
			sent, limit := l.Sent.Load(), l.between(q.from, q.until)+q.searches*search
			t.Logf("%s: read %d of %d blocks", name, sent, len(l.source.All))
			if sent > limit {
				t.Errorf("read %d blocks, want at most %d", sent, limit)
			}
			compare(t, got, encoded(t, l, q.ask, nil))
		})
	}
}

func TestAReportOnAPeriodKnowsLaterStatements(t *testing.T) {
	l := aged(t, 0)
	answer, _, err := reportOn(at(12), at(13))(t, &ledger{l.Replica, l.trust, new(audittest.Source)}, l)
	if err != nil {
		t.Fatal(err)
	}
	busy := answer.([]any)[0].(*overview.Report).Meters[1]
	if got := busy.Outcomes.String(); got != "2 contested, 2 unchallenged" || busy.Site != "km 42" {
		t.Errorf("meter %s at %q has %s", busy.Meter, busy.Site, got)
	}
}

// limited counts the requests for blocks that have no limit.
type limited struct {
	ledgerv1.LedgerServiceClient
	open atomic.Int64
}

func (c *limited) StreamBlocks(ctx context.Context, q *ledgerv1.StreamBlocksRequest,
	o ...grpc.CallOption) (grpc.ServerStreamingClient[ledgerv1.StreamBlocksResponse], error) {
	if q.GetLimit() == 0 {
		c.open.Add(1)
	}
	return c.LedgerServiceClient.StreamBlocks(ctx, q, o...)
}

func TestClosedDaysAreReadWithALimit(t *testing.T) {
	l := aged(t, 0)
	c := &limited{LedgerServiceClient: l}
	if encoded(t, l, dailyFiles(15, 17), c); c.open.Load() > 0 {
		t.Errorf("%d requests for blocks had no limit", c.open.Load())
	}
}

func TestEarlierVersionsGiveTheSameAnswers(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	for name, version5 := range map[string]int{"raised in the period": 13, "never raised": 99} {
		t.Run(name, func(t *testing.T) {
			l := aged(t, version5)
			for _, name := range []string{"account by site", "report on earlier days", "daily files"} {
				compare(t, encoded(t, l, questions[name].ask, l), encoded(t, l, questions[name].ask, nil))
			}
			l.Sent.Store(0)
			q := questions["account by organisation"]
			if encoded(t, l, q.ask, l); version5 == 13 && (l.Sent.Load() == 0 || l.Sent.Load() > l.between(12, 14)+2*search) {
				t.Errorf("read %d blocks", l.Sent.Load())
			}
		})
	}
}

func TestAReplicaThatWithholdsAltersOrReordersIsCaught(t *testing.T) {
	l := aged(t, 0)
	for name, day := range map[string]float64{"account by site": 13, "uses by a meter": 23, "silence now": 23.7,
		"report on earlier days": 13, "completeness until now": 23, "daily files": 12.5} {
		for lie := range blockstest.Lies {
			l.Lie(lie, l.measuredOn(day), blocks.Records)
			answer, report, err := questions[name].ask(t, l, l)
			if answer != nil || (name == "daily files") != (err != nil) || err == nil && report.Verdict != receipt.Refuted {
				t.Errorf("%s, %s: %v\n%v", name, lie, err, report)
			}
		}
	}
}

func TestAReplicaCannotHideSilenceOrRecentGaps(t *testing.T) {
	l := aged(t, 0)
	ask := func() (*silence.Answer, *audit.Report, error) {
		return silence.Of(t.Context(), l.source, silence.Options{Trust: l.trust, Replica: l, Longer: 7 * time.Hour,
			Past: new(at(12))})
	}
	pulse, _ := state.GetMeterPulse(l.Network.Store, "idle")
	for name, lie := range map[string]func(*ledgerv1.GetMeterResponse){
		"another meter's heartbeat": func(a *ledgerv1.GetMeterResponse) { a.HeartbeatIndex = pulse.GetIndex() },
		"a record beyond the tree":  func(a *ledgerv1.GetMeterResponse) { a.HeartbeatIndex = 1 << 40 },
		"an invented counter":       func(a *ledgerv1.GetMeterResponse) { a.NewestCounter += 5 },
	} {
		l.OnMeter = func(id string, a *ledgerv1.GetMeterResponse) {
			if id == "dead" {
				lie(a)
			}
		}
		if a, report, err := ask(); a != nil || err != nil || report.Verdict != receipt.Refuted {
			t.Errorf("%s: %v\n%v", name, err, report)
		}
	}
	l.OnMeter = func(_ string, a *ledgerv1.GetMeterResponse) { a.Missing, a.HeartbeatIndex = nil, 0 }
	a, _, err := ask()
	if err != nil || a.ReadFrom == 0 || !strings.Contains(a.Text(), "as this replica reports them") {
		t.Fatalf("%+v, %v", a, err)
	}
	listed := map[string]silence.Meter{}
	for _, m := range a.Listed {
		listed[m.Meter] = m
	}
	if listed["backlog"].Missing != 1 || !listed["mute"].Silent || !listed["dead"].Silent {
		t.Errorf("listed %+v", a.Listed)
	}

	l.OnMeter = nil
	l.OnList = func(a *ledgerv1.ListMeasurementsResponse) { // it withholds every fifth
		a.Measurements = slices.DeleteFunc(a.Measurements, func(m *ledgerv1.ListedMeasurement) bool {
			parsed, _ := receipt.ParseMeasurement(m.GetRecord())
			return parsed.Sample.Counter%5 == 1
		})
	}
	for _, name := range []string{"completeness by counters", "completeness with a gap"} {
		compare(t, encoded(t, l, questions[name].ask, l), encoded(t, l, questions[name].ask, nil))
	}

	l.OnList = func(a *ledgerv1.ListMeasurementsResponse) {
		for _, m := range a.GetMeasurements() {
			m.Index--
		}
	}
	for _, name := range []string{"silence now", "completeness by counters"} {
		if answer, report, err := questions[name].ask(t, l, l); answer != nil || err != nil ||
			report.Verdict != receipt.Refuted {
			t.Errorf("%s with shifted records: %v\n%v", name, err, report)
		}
	}
}
