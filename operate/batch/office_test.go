package batch

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// newOffice is a network with an approved module and two meters.
func newOffice(t *testing.T) *statetest.Network {
	n := statetest.New(t, statetest.Options{})
	n.Approve()
	n.Register("a")
	n.Register("b")
	return n
}

// first is a meter's registration, whether the ledger has one or not.
func first(n *statetest.Network, id string) *recordv1.MeterRegistration {
	m := n.MeterRegistration(id, statetest.Key("meter/"+id))
	m.Header.Sequence, m.Header.Predecessor = 1, nil
	return m
}

func today(n *statetest.Network) time.Time { return time.Unix(n.NowUnix, 0) }

func draft(t *testing.T, messages ...proto.Message) Batch {
	t.Helper()
	_, b, err := Draft(messages)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Whoever signs one statement sees what changes, from the ledger, from the draft's own note, or from
// the file of the version before.
func TestASignerSeesWhatChanges(t *testing.T) {
	n := newOffice(t)
	m := n.Parameters("a", (n.NowUnix+60)*statetest.Second)
	m.Parameters = []int64{2_500_000, 250}
	registration := first(n, "a")
	file, b, err := Draft([]proto.Message{m})
	if err != nil {
		t.Fatal(err)
	}
	onLedger := &Known{Ledger: n.Store, Source: "the ledger"}
	notes, err := onLedger.NotesFor([]proto.Message{m}, []byte("proof"), today(n))
	if err == nil {
		file, err = annotate(file, notes)
	}
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "draft.json")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	read, noted, err := ReadNoted(path)
	if err != nil || read.Digest() != b.Digest() || string(noted[0].Configurations) != "proof" {
		t.Fatalf("%v, %+v", err, noted)
	}
	for source, known := range map[string]*Known{"the ledger": onLedger, "(not signed)": {Notes: noted},
		"not checked here": {Previous: draft(t, registration)[0]}} {
		text, err := b.Text(statement.BuiltIn, known)
		if err != nil {
			t.Errorf("%s: %v", source, err)
			continue
		}
		for _, want := range []string{`seal: "seal" -> "seal again"`, "parameter 0: 2000000 -> 2500000", "version: 1 -> 2",
			source, "parameter 1: 250\n", "meter id: \"a\"\n", "sequence: 2\n"} {
			if !strings.Contains(text, want) {
				t.Errorf("%s: no %q in\n%s", source, want, text)
			}
		}
	}
	other := first(n, "c")
	if _, err := b.Text(statement.BuiltIn, &Known{Previous: draft(t, other)[0]}); err == nil ||
		!strings.Contains(err.Error(), "does not match") {
		t.Errorf("another meter's registration as the version before: %v", err)
	}
	text, err := b.Text(statement.BuiltIn, nil)
	if err != nil || strings.Contains(text, "->") {
		t.Errorf("without anything to compare: %v\n%s", err, text)
	}
}

// The notes stay with the statement while it is signed, and change neither digest nor signatures.
func TestNotesTravelWithTheSignatures(t *testing.T) {
	_, b := suspensions(t, "a", "b")
	if err := b[0].Sign(statetest.Body(), signature.Ed25519); err != nil {
		t.Fatal(err)
	}
	if err := b[1].Sign(statetest.Body(), signature.Ed25519); err != nil {
		t.Fatal(err)
	}
	file, err := b.EncodeWith([]*Note{{AsOf: "2026-03-01T00:00:00Z", Site: "km 1"}, nil})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "signed")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	read, notes, err := ReadNoted(path)
	if err != nil || read.Digest() != b.Digest() || notes[0].Site != "km 1" || notes[1] != nil {
		t.Fatalf("%v, %+v", err, notes)
	}
	submitted, err := ReadSigned(path)
	if err != nil {
		t.Fatal(err)
	}
	for i, e := range submitted {
		want, _ := b[i].Encode()
		if got, err := e.Encode(); err != nil || !bytes.Equal(got, want) {
			t.Errorf("statement %d is submitted as %s, %v", i+1, got, err)
		}
	}
	if file, _ := b[:1].EncodeWith(make([]*Note, 1)); strings.Contains(string(file), "ledger") || file[len(file)-1] != '}' {
		t.Errorf("without a note the envelope is %s", file)
	}
}

func TestWhatIsHardlyMeantIsAsked(t *testing.T) {
	n := newOffice(t)
	now := today(n)
	verified := func(id, certificate string, from, until time.Time) *recordv1.MeterStatus {
		return &recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(id)), MeterId: id,
			Action: recordv1.MeterAction_METER_ACTION_VERIFIED,
			Verification: &recordv1.Verification{Certificate: certificate, ValidFromUnixNano: from.UnixNano(),
				ValidUntilUnixNano: until.UnixNano()}}
	}
	year := now.AddDate(1, 0, 0)
	halfPlaced := n.MeterRegistration("e", statetest.Key("e"))
	halfPlaced.Site.LongitudeE7 = 0
	register := &Known{Meters: map[string]*ledgerv1.ListedMeter{
		"a": {Seal: "1", Site: &recordv1.Site{Name: "km 1"}, Verification: &recordv1.Verification{Certificate: "2025/1"}},
		"b": {Site: &recordv1.Site{Name: "km 2"}, Verification: &recordv1.Verification{Certificate: "2025/2"}},
	}}
	for name, c := range map[string]struct {
		messages []proto.Message
		want     string // the answers that are asked for
	}{
		"all is well":              {[]proto.Message{verified("a", "2026/1", now, year)}, ""},
		"72 and not 27":            {[]proto.Message{verified("a", "2026/1", now, now.AddDate(46, 0, 0))}, "odd-dates"},
		"over after a day":         {[]proto.Message{verified("a", "2026/1", now, now.AddDate(0, 0, 1))}, "odd-dates"},
		"over":                     {[]proto.Message{verified("a", "2026/1", now.AddDate(-1, 0, 0), now)}, "odd-dates"},
		"no seal":                  {[]proto.Message{verified("b", "2026/1", now, year)}, "unseen"},
		"nothing known":            {[]proto.Message{verified("c", "2026/1", now, year)}, "unseen"},
		"twice in a file":          {[]proto.Message{verified("a", "2026/1", now, year), verified("b", " 2026/1", now, year)}, "unseen shared-certificate"},
		"another meter's":          {[]proto.Message{verified("a", "2025/2", now, year)}, "shared-certificate"},
		"its own again":            {[]proto.Message{verified("a", "2025/1", now, year)}, ""},
		"the word for none":        {[]proto.Message{verified("b", "simulated", now, year)}, ""},
		"a suspension in 2072":     {[]proto.Message{&recordv1.MeterStatus{Header: n.Header("meter/a"), MeterId: "a", Action: 1, EffectiveAtUnixNano: now.AddDate(46, 0, 0).UnixNano()}}, "odd-dates"},
		"only a latitude":          {[]proto.Message{halfPlaced}, "odd-numbers"},
		"a registration, no place": {[]proto.Message{withoutSite(n.MeterRegistration("d", statetest.Key("d")))}, "unseen"},
	} {
		questions, err := draft(t, c.messages...).Questions(register, now, "simulated")
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		var asked []string
		for _, q := range questions {
			asked = append(asked, string(q.Answer))
			if !strings.HasPrefix(q.String(), "meter/") || !strings.Contains(q.String(), "?") {
				t.Errorf("%s: %s", name, q)
			}
		}
		if got := strings.Join(asked, " "); got != c.want {
			t.Errorf("%s: asked for %q, want %q", name, got, c.want)
		}
	}
}

func withoutSite(m *recordv1.MeterRegistration) *recordv1.MeterRegistration {
	m.Site.Name = ""
	return m
}

// A draft that something overtook is drafted again: what it changed is changed, what others changed
// stays, and the ledger takes it.
func TestADraftThatWasOvertakenIsDraftedAgain(t *testing.T) {
	n := newOffice(t)
	mine := n.Parameters("a", (n.NowUnix+1)*statetest.Second)
	mine.Seal, mine.Reason = "seal", "other spacing"
	mine.Parameters = []int64{2_500_000, 250}
	suspend := &recordv1.MeterStatus{Header: n.Header("meter/b"), MeterId: "b",
		Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: n.NowUnix * statetest.Second}
	old := draft(t, mine, suspend)
	n.Accept(n.Sign(n.Parameters("a", (n.NowUnix+5)*statetest.Second), statetest.Body())) // another seal
	n.Accept(n.Sign(suspend, statetest.Body()))
	n.NowUnix += 3600

	again := &Again{Ledger: n.Store, NetworkID: n.ID, Now: today(n)}
	b, err := again.Draft(old)
	if err != nil || len(b) != 1 || len(again.Remarks) != 3 {
		t.Fatalf("%d statements, %v, %q", len(b), err, again.Remarks)
	}
	m := new(recordv1.MeterParameters)
	if err := record.Decode(b[0].Payload, record.MaxBytes, m); err != nil {
		t.Fatal(err)
	}
	if m.GetVersion() != 3 || m.GetSeal() != "seal again" || m.GetParameters()[0] != 2_500_000 ||
		m.GetReason() != "other spacing" || m.GetEffectiveAtUnixNano() != today(n).UnixNano() {
		t.Errorf("drafted again it is %v", m)
	}
	none := func(string) []receipt.Stated { return nil }
	if place, err := PlaceOn(n.Store, none, old[0]); place != PlacePassed || err != nil {
		t.Errorf("the old draft is %s, %v", place, err)
	}
	if place, err := PlaceOn(n.Store, none, b[0]); place != PlaceNext || err != nil {
		t.Errorf("the new draft is %s, %v", place, err)
	}
	recorded := func(string) []receipt.Stated { return []receipt.Stated{{Envelope: old[1]}, {Envelope: b[0]}} }
	if place, err := PlaceOn(n.Store, recorded, b[0]); place != PlaceRecorded || err != nil {
		t.Errorf("what the ledger has is %s, %v", place, err)
	}
	n.Accept(n.Sign(m, statetest.Body()))

	again = &Again{Ledger: n.Store, NetworkID: n.ID, Now: today(n), AtUnixNano: n.NowUnix * statetest.Second}
	if _, err := again.Draft(old[:1]); err == nil || !strings.Contains(err.Error(), "later time") {
		t.Errorf("--at at the time of the version before: %v", err)
	}
	if _, err := again.Draft(b); err == nil || !strings.Contains(err.Error(), "already on the ledger") {
		t.Errorf("what is on the ledger: %v", err)
	}
	if _, err := again.Draft(draft(t, first(n, "a"))); err == nil {
		t.Error("a registered meter is registered again")
	}
}

// Who has signed, who is missing and what comes next, over all files of a statement.
func TestPendingNamesWhoIsMissing(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, content []byte) {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var keys []signature.Key
	signedBy := func(name string) Batch {
		_, b := suspensions(t, "a", "b")
		for _, e := range b {
			if err := e.Sign(statetest.Key(name), signature.Ed25519); err != nil {
				t.Fatal(err)
			}
		}
		return b
	}
	for _, name := range []string{"maria", "pedro", "rosa"} {
		key, err := signature.KeyOf(signature.Ed25519, statetest.Key(name).Public())
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, key)
		if name != "rosa" {
			write(name+".txt", []byte("file        x\npublic key  "+hex.EncodeToString(key.Raw())+"\n"))
		}
	}
	unsigned, _ := suspensions(t, "a", "b")
	write("draft.json", unsigned)
	write("report.json", []byte(`{"x":1}`))
	for _, name := range []string{"maria", "pedro"} {
		file, err := signedBy(name).Encode()
		if err != nil {
			t.Fatal(err)
		}
		write(name+".dsse", file)
	}
	folder, err := ReadFolder(dir)
	if err != nil || len(folder.Files) != 3 || folder.Others != 1 || len(folder.Holders) != 2 {
		t.Fatalf("%v: %+v", err, folder)
	}
	place := PlaceNext
	list := func() *Pending {
		list, err := folder.Pending(func(Found) (*Judge, error) {
			return &Judge{Place: func(*envelope.Envelope) (string, error) { return place, nil },
				Parties: func(e *envelope.Envelope) ([]state.Party, error) {
					return []state.Party{{Who: "the body", Keys: keys, Signed: len(e.Signatures), Missing: 3 - len(e.Signatures)}}, nil
				}}, nil
		})
		if err != nil || len(list) != 1 {
			t.Fatalf("%d entries, %v", len(list), err)
		}
		return list[0]
	}
	p := list()
	text := p.Text()
	for _, want := range []string{"the body: signed by maria, pedro; 1 missing, to be signed by key ", "MeterStatus: meter/a, meter/b",
		"lacre statement merge "} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	if len(p.Files) != 3 || strings.HasSuffix(p.Files[0], "draft.json") {
		t.Errorf("files are %q", p.Files)
	}
	for at, want := range map[string]string{PlacePassed: "lacre statement redraft", PlaceRecorded: "nothing: it is on the ledger"} {
		place = at
		if p := list(); !strings.Contains(p.NextStep, want) {
			t.Errorf("%s: %s", at, p.NextStep)
		}
	}
	merged, err := Merge(signedBy("maria"), signedBy("pedro"), signedBy("maria"))
	if err != nil || len(merged[1].Signatures) != 2 {
		t.Fatalf("%v: %+v", err, merged)
	}
	if _, err := merged.Encode(); err != nil {
		t.Error(err)
	}
	_, other := suspensions(t, "c")
	if _, err := Merge(merged, other); err == nil {
		t.Error("signatures of another statement are taken")
	}
}

// A workbook drafts what the clean table does.
func TestAWorkbookIsATable(t *testing.T) {
	for _, name := range []string{"meters.xlsx", "meters.ods"} {
		table, remark, err := ReadTable(filepath.Join("testdata", name), "")
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		clean, _, err := ReadTable(filepath.Join("testdata", "meters.csv"), "")
		if err != nil {
			t.Fatal(err)
		}
		all := []string{"meter", "site", "seal", "spacing", "certificate", "from", "until"}
		want, err := clean.read(all, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := table.read(all, nil, nil)
		if err != nil || len(got) != len(want) {
			t.Errorf("%s: %d lines, %v; want %d", name, len(got), err, len(want))
			continue
		}
		for i := range want {
			for column := range want[i].cells {
				if got[i].text(column) != want[i].text(column) {
					t.Errorf("%s, line %d: %s is %q, want %q", name, got[i].row, column, got[i].text(column), want[i].text(column))
				}
			}
		}
		if !strings.Contains(remark, "2 sheets") {
			t.Errorf("%s: the remark is %q", name, remark)
		}
		if _, _, err := ReadTable(filepath.Join("testdata", name), "Plans"); err == nil || !strings.Contains(err.Error(), `"Meters"`) {
			t.Errorf("%s, a sheet that it does not have: %v", name, err)
		}
	}
}

// A statement that restates its whole subject cannot be merged with one that was recorded meanwhile.
func TestARedraftNeverReplacesANewerStatement(t *testing.T) {
	n := statetest.New(t, statetest.Options{RecordVersion: state.RecordVersion})
	n.Approve()
	n.Register("a")
	doubt := func(from int64) *recordv1.Doubt {
		return &recordv1.Doubt{Header: n.Header("doubt/meter/a"), About: "meter/a",
			Spans: []*recordv1.CaptureSpan{{FromUnixNano: from, UntilUnixNano: from + 1}}}
	}
	table := func(days int64) *recordv1.NationalTable {
		m := n.Table("xx")
		m.ValidFromUnixNano = (n.NowUnix + days*86_400) * statetest.Second
		return m
	}
	renewal := func(issued int64) *approval.Approval {
		terms := n.Terms()
		terms.IssuedAtUnix -= issued
		return terms
	}
	payload, err := renewal(1).Encode()
	if err != nil {
		t.Fatal(err)
	}
	late := map[string]Batch{"doubt": draft(t, doubt(1)), "table": draft(t, table(1)),
		"approval": {{PayloadType: record.TypeApproval, Payload: payload}}}
	laterTable := draft(t, table(3))
	n.Accept(n.Sign(doubt(5), statetest.Body()))
	n.Accept(n.Sign(table(2), statetest.Body()))
	n.Accept(n.SignApproval(renewal(2), statetest.Body(), statetest.Maker()))

	again := &Again{Ledger: n.Store, NetworkID: n.ID, Now: today(n)}
	for name, b := range late {
		if _, err := again.Draft(b); !errors.Is(err, errReplaces) {
			t.Errorf("%s: got %v, want a refusal", name, err)
		}
	}
	if _, err := again.Draft(laterTable); err != nil {
		t.Errorf("a table that follows the other one: %v", err)
	}
}
