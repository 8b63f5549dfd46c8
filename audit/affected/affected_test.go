package affected_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/affected"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/internal/period/periodtest"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// relaid is a ledger on which scale m-1 got another verification and other parameters after four weighings, and
// weighed twice since; m-3 never weighed.
func relaid(t *testing.T) *measurementstest.Replica {
	r := measurementstest.Scales(t)
	r.N.Register("m-3")
	r.N.NowUnix += 60
	r.N.LayAnew("m-1", 9)
	r.N.NowUnix += 60
	for range 2 {
		r.N.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(600, 5)})
		r.N.NowUnix += 60
	}
	return r
}

func find(t *testing.T, r *measurementstest.Replica, q affected.Question) (*affected.Scope, error) {
	t.Helper()
	register, err := history.Replica{Client: r}.Register(t.Context(), r.N.Trust())
	if err != nil {
		t.Fatal(err)
	}
	return affected.Find(register, q)
}

// list gives the rows as METER COUNTER, and the total.
func list(t *testing.T, r *measurementstest.Replica, q affected.Question,
	o affected.Options) ([]string, affected.Total) {
	t.Helper()
	scope, err := find(t, r, q)
	if err != nil {
		t.Fatalf("%+v: %v", q, err)
	}
	o.Trust = r.N.Trust()
	reader := scope.Reader(r, o)
	var rows []string
	for row, err := range reader.Rows(t.Context()) {
		if err != nil {
			t.Fatalf("%+v: %v", q, err)
		}
		rows = append(rows, row.Meter+" "+string(rune('0'+row.Counter)))
	}
	return rows, reader.Total
}

func TestMeasurementsAreFoundByWhatTheyRestOn(t *testing.T) {
	r := relaid(t)
	all := []string{"m-1 1", "m-1 2", "m-1 3", "m-1 4", "m-1 5", "m-1 6", "m-2 1"}
	module := r.N.Algorithm.String()
	register, err := history.Replica{Client: r}.Register(t.Context(), r.N.Trust())
	if err != nil {
		t.Fatal(err)
	}
	registration := register.Meters["m-1"][0].Envelope.Digest().String()
	for _, c := range []struct {
		question affected.Question
		want     []string
		meters   int
	}{
		{affected.Question{Module: module}, all, 3},
		{affected.Question{Module: strings.ToUpper(module[:8])}, all, 3},
		{affected.Question{Module: "test  1.0.0"}, all, 3},
		{affected.Question{Module: "test", Meter: "m-2"}, all[6:], 1},
		{affected.Question{Meter: "m-1"}, all[:6], 1},
		{affected.Question{Meter: "m-3"}, nil, 1},
		{affected.Question{Parameters: "m-1/1"}, all[:4], 1},
		{affected.Question{Parameters: "m-1/2"}, all[4:6], 1},
		{affected.Question{Parameters: registration[:12]}, all[:4], 1},
		{affected.Question{Certificate: "Next Certificate"}, all[4:6], 1},
		{affected.Question{Certificate: registration}, all[:4], 1},
	} {
		got, total := list(t, r, c.question, affected.Options{})
		if !slices.Equal(got, c.want) || total.Meters != c.meters || !total.Complete {
			t.Errorf("%+v: %v, want %v; %+v", c.question, got, c.want, total)
		}
	}
}

func TestS6_AffectedNamesWhatIsMissing(t *testing.T) {
	r := relaid(t)
	r.Missing = []*ledgerv1.CounterRange{{First: 2, Last: 3}}
	got, total := list(t, r, affected.Question{Module: "test", Meter: "m-1"}, affected.Options{})
	if total.Complete || len(total.Missing) != 1 || total.Missing[0] != (affected.Gap{Meter: "m-1", Why: "counters 2 to 3"}) {
		t.Errorf("%v, %+v", got, total)
	}
	// A gap at the end of the time may belong to it.
	r.Missing = []*ledgerv1.CounterRange{{First: 5, Last: 5}}
	for _, version := range []string{"m-1/1", "m-1/2"} {
		got, total = list(t, r, affected.Question{Parameters: version}, affected.Options{})
		if total.Complete || len(total.Open) != 1 || !strings.Contains(total.Open[0].Why, "counter 5") {
			t.Errorf("%s: %v, %+v", version, got, total)
		}
	}
	// So may all that a replica says not to have.
	r.Missing = []*ledgerv1.CounterRange{{First: 5, Last: 6}}
	if got, total = list(t, r, affected.Question{Parameters: "m-1/2"}, affected.Options{}); total.Complete || got != nil {
		t.Errorf("%v, %+v", got, total)
	}
}

func TestAffectedKnowsOwners(t *testing.T) {
	r := relaid(t)
	scope, err := find(t, r, affected.Question{Module: "test"})
	if err != nil {
		t.Fatal(err)
	}
	reader := scope.Reader(r, affected.Options{Trust: r.N.Trust(), Owners: map[string]string{"m-1": "=a city"}})
	var b strings.Builder
	out := measurements.NewCSVOfMany(&b, scope.Fields)
	for row, err := range reader.Rows(t.Context()) {
		if err != nil || out.Write(row) != nil {
			t.Fatal(err)
		}
	}
	if err := out.Flush(); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(b.String(), "\n")
	if !strings.HasSuffix(lines[0],
		",against,record,owner,site,module,algorithm,parameters,certificate,assessment,use,caveats,not_to_be_used") ||
		!strings.HasSuffix(lines[5],
			",'=a city,km 41,test 1.0.0,"+r.N.Algorithm.String()+",m-1/2,next certificate,unchallenged,certified,"+
				"equivocationsUnproven,") ||
		!strings.Contains(lines[7], "(not listed)") || !slices.Equal(reader.Total.Unowned, []string{"m-2", "m-3"}) {
		t.Errorf("%s\n%v", b.String(), reader.Total.Unowned)
	}
}

// A file that was interrupted goes on where it ends, and takes no rows of another question.
func TestAffectedContinuesAFile(t *testing.T) {
	r := relaid(t)
	path := filepath.Join(t.TempDir(), "rows")
	write := func(q affected.Question, stop int) (affected.Total, error) {
		scope, err := find(t, r, q)
		if err != nil {
			t.Fatal(err)
		}
		reader := scope.Reader(r, affected.Options{Trust: r.N.Trust()})
		file, err := measurements.OpenMany(path, false, scope.Fields, reader.Have)
		if err != nil {
			return reader.Total, err
		}
		for row, err := range reader.Rows(t.Context()) {
			if err != nil || file.Write(row) != nil {
				t.Fatal(err)
			}
			if stop--; stop == 0 {
				break
			}
		}
		return reader.Total, file.Close()
	}
	all := affected.Question{Module: "test"}
	if _, err := write(all, 3); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, append(text, "m-1,4,20"...), 0o600) // what a crash leaves
	}
	if err != nil {
		t.Fatal(err)
	}
	if total, err := write(all, 0); err != nil || total.Measurements != 4 || !total.Complete {
		t.Errorf("the rest: %+v, %v", total, err)
	}
	if total, err := write(all, 0); err != nil || total.Measurements != 0 || !total.Complete {
		t.Errorf("nothing new: %+v, %v", total, err)
	}
	if text, err = os.ReadFile(path); err != nil || strings.Count(string(text), "\n") != 8 {
		t.Errorf("%v\n%s", err, text)
	}
	var other *measurements.OtherFileError
	if _, err := write(affected.Question{Parameters: "m-1/2"}, 0); !errors.As(err, &other) {
		t.Errorf("another question's file: %v", err)
	}
}

func TestUnknownNamesSayWhatThereIs(t *testing.T) {
	r := relaid(t)
	for says, q := range map[string]affected.Question{
		`"speed" is not a module on the ledger; choose from test 1.0.0 (`: {Module: "speed"},
		`the registered meters are m-1, m-2, m-3`:                         {Meter: "m-9"},
		`choose from m-1/1, m-1/2`:                                        {Parameters: "m-1/3"},
		`next certificate`:                                                {Certificate: "12"},
	} {
		if _, err := find(t, r, q); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%+v: %v, want %q", q, err, says)
		}
	}
	if _, err := find(t, r, affected.Question{Parameters: "m-1/2", UntilUnixNano: 1}); !errors.Is(err, affected.ErrNothing) {
		t.Error(err)
	}
}

// Corrections and doubts mark the rows that they concern, also those that came after them, and a corrected certificate
// is found under both names.
func TestS6_MarksStandInTheRows(t *testing.T) {
	r := relaid(t)
	register, err := history.Replica{Client: r}.Register(t.Context(), r.N.Trust())
	if err != nil {
		t.Fatal(err)
	}
	for _, st := range register.Meters["m-1"] {
		if m, ok := decode(t, st).(*recordv1.MeterStatus); ok {
			k := r.N.Correction("m-1", st.Index)
			k.Verification = proto.CloneOf(m.GetVerification())
			k.Verification.Certificate = "right certificate"
			r.N.Accept(r.N.Sign(k, statetest.Body()))
		}
	}
	r.N.Accept(r.N.Sign(r.N.Doubt("meter/m-1", &recordv1.CaptureSpan{FromUnixNano: r.N.NowUnix * statetest.Second}),
		statetest.Body()))
	r.N.NowUnix += 60
	r.N.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(600, 5)})
	for _, certificate := range []string{"right certificate", "next certificate"} {
		got, total := list(t, r, affected.Question{Certificate: certificate}, affected.Options{})
		want := []string{"m-1 5", "m-1 6", "m-1 7"}
		if certificate == "next certificate" {
			want = want[:2] // the last was recorded under the right one
		}
		if !slices.Equal(got, want) || !total.Complete {
			t.Errorf("%s: %v, %+v", certificate, got, total)
		}
	}
	scope, err := find(t, r, affected.Question{Meter: "m-1"})
	if err != nil {
		t.Fatal(err)
	}
	for row, err := range scope.Reader(r, affected.Options{Trust: r.N.Trust()}).Rows(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		if doubted := strings.Contains(strings.Join(row.Against, ";"), "are in doubt: under examination"); doubted != (row.Counter == 7) {
			t.Errorf("counter %d: %v", row.Counter, row.Against)
		}
	}
}

// Whoever asks for a verification by its statement gets all that rests on it, also what only its correction covers.
func TestS6_CorrectedVerificationIsFoundByItsStatement(t *testing.T) {
	r := relaid(t)
	last := r.N.NowUnix + 60
	short := &recordv1.MeterStatus{Header: r.N.Header(record.SubjectMeter("m-1")), MeterId: "m-1",
		Action: recordv1.MeterAction_METER_ACTION_VERIFIED, Verification: &recordv1.Verification{Certificate: "short",
			ValidFromUnixNano: r.N.NowUnix * statetest.Second, ValidUntilUnixNano: last * statetest.Second}}
	wrong := r.N.Accept(r.N.Sign(short, statetest.Body()))
	measure := func() {
		r.N.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(600, 5)})
	}
	measure()
	k := r.N.Correction("m-1", wrong)
	k.Verification = proto.CloneOf(short.GetVerification())
	k.Verification.Certificate, k.Verification.ValidUntilUnixNano = "long", (last+86_400)*statetest.Second
	r.N.Accept(r.N.Sign(k, statetest.Body()))
	r.N.NowUnix = last + 60
	measure()
	register, err := history.Replica{Client: r}.Register(t.Context(), r.N.Trust())
	if err != nil {
		t.Fatal(err)
	}
	stated := register.Meters["m-1"]
	for _, st := range stated[len(stated)-2:] { // the wrong one, the correction
		got, total := list(t, r, affected.Question{Certificate: st.Envelope.Digest().String()}, affected.Options{})
		if want := []string{"m-1 7", "m-1 8"}; !slices.Equal(got, want) || !total.Complete {
			t.Errorf("%s: %v, want %v; %+v", st.Envelope.PayloadType, got, want, total)
		}
	}
}

func decode(t *testing.T, st receipt.Stated) receipt.StatementOnMeter {
	t.Helper()
	m, err := receipt.DecodeOnMeter(st.Envelope)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestScopeIsFoundWithoutReadingABlock(t *testing.T) {
	n := receipttest.FoundUnder(t, receipttest.Height(20), state.RegisterSince)
	n.Register("m-1")
	n.Register("m-2")
	n.LayAnew("m-1", 9)
	replica := periodtest.New(n.Network)
	all, err := history.Replica{Client: replica}.Register(t.Context(), n.Trust())
	if err != nil {
		t.Fatal(err)
	}
	replica.Sent.Store(0)
	for q, meters := range map[affected.Question]int{
		{Meter: "m-1"}: 1, {Parameters: "m-1/2"}: 1, {Meter: "m-9"}: 2, {Meter: "m-2", Parameters: "m-1/2"}: 2,
		{Module: n.Algorithm.String()}: 2, {Meter: "m-2", Certificate: "next certificate"}: 2,
	} {
		register, err := affected.Read(t.Context(), history.Replica{Client: replica}, n.Trust(), q)
		if err != nil || len(register.Meters) != meters || replica.Sent.Load() > 0 {
			t.Fatalf("%+v: %+v from %d blocks (%v)", q, register, replica.Sent.Load(), err)
		}
		got, gotErr := affected.Find(register, q)
		want, wantErr := affected.Find(all, q)
		if fmt.Sprint(gotErr) != fmt.Sprint(wantErr) || want != nil && (len(got.Parts) != len(want.Parts) ||
			got.Parts[0].FromUnixNano != want.Parts[0].FromUnixNano || got.AsOf != want.AsOf) {
			t.Errorf("%+v: %+v (%v), want %+v (%v)", q, got, gotErr, want, wantErr)
		}
	}
}

// A continued file, also one of an earlier release, is told which of its rows have since been contested.
func TestRowsOfAFileAreRechecked(t *testing.T) {
	for _, form := range []string{"csv", "json", "earlier csv"} {
		r := relaid(t)
		path := filepath.Join(t.TempDir(), "rows")
		var rows []*measurements.Row
		write := func() []measurements.Change {
			scope, err := find(t, r, affected.Question{Module: "test"})
			if err != nil {
				t.Fatal(err)
			}
			reader := scope.Reader(r, affected.Options{Trust: r.N.Trust()})
			file, err := measurements.OpenMany(path, form == "json", scope.Fields, reader.Have)
			if err != nil {
				t.Fatal(err)
			}
			for row, err := range reader.Rows(t.Context()) {
				if rows = append(rows, row); err != nil || file.Write(row) != nil {
					t.Fatal(err)
				}
			}
			if err := file.Close(); err != nil {
				t.Fatal(err)
			}
			return file.Changed
		}
		write()
		if form == "earlier csv" {
			text, err := os.ReadFile(path)
			if err == nil {
				err = os.WriteFile(path, regexp.MustCompile(`(,[\w.]*){4}\n`).ReplaceAll(text, []byte("\n")), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if changed := write(); len(changed) != 0 {
			t.Errorf("%s, before any objection: %v", form, changed)
		}
		r.N.Accept(r.N.Sign(r.N.Doubt("meter/m-1", &recordv1.CaptureSpan{FromUnixNano: rows[1].CapturedAtUnixNano,
			UntilUnixNano: rows[5].CapturedAtUnixNano}), statetest.Body()))
		r.N.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(600, 5)})
		changed := write()
		if len(changed) != 1 || !strings.HasPrefix(changed[0].Headline, "Contested") ||
			!slices.Equal(changed[0].Counters, measurements.Counters{{First: 3, Last: 5}}) { // 2 is a refusal
			t.Errorf("%s: changed %v", form, changed)
		}
		// A file without the assessment's columns cannot show that it was updated.
		if changed := write(); form != "earlier csv" && len(changed) != 0 {
			t.Errorf("%s, once updated: changed %v", form, changed)
		}
		text, err := os.ReadFile(path)
		if n := len(regexp.MustCompile(`(?m)^.*Contested.*$`).FindAll(text, -1)); err != nil || n != 3 {
			t.Errorf("%s: %d rows are contested, want 3: %v\n%s", form, n, err, text)
		}
	}
}

func TestACounterInFlightIsNotMissing(t *testing.T) {
	r := relaid(t)
	size := uint64(len(r.N.Store.Leaves))
	fifth, _ := r.Index("m-1", 5)
	for name, c := range map[string]struct {
		unlisted, treeSize uint64
		lost, inFlight     bool
	}{
		"the newest came meanwhile":  {unlisted: 6, treeSize: fifth, inFlight: true},
		"a gap was filled meanwhile": {unlisted: 5, treeSize: fifth, inFlight: true},
		"the newest was left out":    {unlisted: 6, treeSize: size},
		"another was left out":       {unlisted: 5, treeSize: size},
		"a gap stays open":           {unlisted: 5, treeSize: fifth, lost: true},
	} {
		if r.Missing = nil; c.lost {
			r.Missing = []*ledgerv1.CounterRange{{First: c.unlisted, Last: c.unlisted}}
		}
		r.Lie = func(page []*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues {
			return slices.DeleteFunc(page, func(m *ledgerv1.MeasuredValues) bool { return m.GetCounter() == c.unlisted })
		}
		_, total := list(t, r, affected.Question{Meter: "m-1"},
			affected.Options{Start: measurements.Start{TreeSize: c.treeSize}})
		if total.Complete != c.inFlight || (len(total.InFlight) == 1) != c.inFlight {
			t.Errorf("%s: %s", name, &total)
		}
	}
}

func TestACorrectedSiteHasItsNewName(t *testing.T) {
	r := measurementstest.Scales(t)
	r.N.NowUnix++
	r.N.Verify("m-2", "next certificate")
	p := r.N.Parameters("m-2", r.N.NowUnix*statetest.Second)
	p.Site = &recordv1.Site{Name: "km 14"}
	r.N.Accept(r.N.Sign(p, statetest.Body()))
	register, err := history.Replica{Client: r}.Register(t.Context(), r.N.Trust())
	if err != nil {
		t.Fatal(err)
	}
	stated := register.Meters["m-2"]
	k := r.N.Correction("m-2", stated[0].Index)
	k.Parameters = stated[len(stated)-1].Envelope.Digest().Bytes()
	r.N.Accept(r.N.Sign(k, statetest.Body()))
	scope, err := find(t, r, affected.Question{Meter: "m-2"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for row, err := range scope.Reader(r, affected.Options{Trust: r.N.Trust()}).Rows(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, row.Site, string(row.Assessment.Outcome))
	}
	if !slices.Equal(got, []string{"km 14", "unchallenged"}) {
		t.Errorf("site and outcome are %q", got)
	}
}
