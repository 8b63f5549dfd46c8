package batch

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// A race is a network with meter "a", on which examiners overtake each other's drafts.
type race struct {
	*statetest.Network
	t *testing.T
}

func newRace(t *testing.T) race {
	n := statetest.New(t, statetest.Options{RecordVersion: state.RecordVersion})
	n.Approve()
	n.Register("a")
	return race{n, t}
}

// in returns the time that is some hours ahead.
func (r race) in(hours int64) int64 { return (r.NowUnix + hours*3600) * statetest.Second }

// record records a statement ten minutes from now, lets ten more pass, and returns its index.
func (r race) record(m proto.Message) uint64 {
	r.t.Helper()
	r.NowUnix += 600
	index := r.Accept(r.Sign(m, statetest.Body()))
	r.NowUnix += 600
	return index
}

func (r race) history(subjects ...string) (stated []receipt.Stated, _ error) {
	var index uint64
	for _, block := range r.Store.Blocks {
		for ; index < block.Size; index++ {
			leaf, err := record.Parse(r.Store.Leaves[index])
			if err != nil || leaf.GetStatement() == nil {
				continue
			}
			e := record.ToEnvelope(leaf.GetStatement())
			if subject, _ := state.SubjectOf(e); slices.Contains(subjects, subject) {
				stated = append(stated, receipt.Stated{Index: index, BlockTimeUnixNano: block.BlockTimeUnixNano, Envelope: e})
			}
		}
	}
	return stated, nil
}

func (r race) again() *Again {
	return &Again{Ledger: r.Store, History: r.history, NetworkID: r.ID, Now: today(r.Network)}
}

// wantRedraft checks that the redraft of m fails with all the texts, or succeeds if there are none.
func (r race) wantRedraft(m proto.Message, texts ...string) proto.Message {
	r.t.Helper()
	b, err := r.again().Draft(draft(r.t, m))
	r.want(err, texts...)
	if err != nil {
		return nil
	}
	return b.Messages()[0]
}

func (r race) want(err error, texts ...string) {
	r.t.Helper()
	if len(texts) == 0 && err != nil {
		r.t.Fatal(err)
	}
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(err), text) {
			r.t.Errorf("got %v, want a refusal with %q", err, text)
		}
	}
}

// change drafts the next parameters of meter "a".
func (r race) change(hours int64, edit func(side)) side {
	meter, err := state.GetMeter(r.Store, "a")
	r.want(err)
	m := proto.CloneOf(r.Parameters("a", r.in(hours)))
	m.Version = state.NextVersion(meter)
	m.Seal = "seal"
	edit(m)
	return m
}

func spacing(micrometres int64) func(side) { return func(m side) { m.Parameters[0] = micrometres } }

func lane(number uint32) func(side) { return func(m side) { m.Site.Lane = number } }

// approve approves another module, and returns the edit that moves a meter to it.
func (r race) approve(version string, fields []approval.Field, values ...int64) func(side) {
	other := *r.Network
	other.Algorithm = digest.Plain([]byte(version))
	terms := other.Terms()
	terms.ModuleVersion = version
	terms.Schema.Parameters = fields
	r.Accept(other.SignApproval(terms, statetest.Body(), statetest.Maker()))
	return func(m side) {
		m.Algorithm = other.Algorithm.Bytes()
		m.Parameters = values
	}
}

// alter gives a field a value that depends on n. It fails for a type that it does not know.
func (r race) alter(m protoreflect.Message, f protoreflect.FieldDescriptor, n int) {
	switch value := m.Get(f).Interface().(type) {
	case string:
		m.Set(f, protoreflect.ValueOf(fmt.Sprint("x", n)))
	case uint32:
		m.Set(f, protoreflect.ValueOf(value+uint32(n)))
	case uint64:
		m.Set(f, protoreflect.ValueOf(value+uint64(n)))
	case int32:
		m.Set(f, protoreflect.ValueOf(value+int32(n)))
	case []byte:
		m.Set(f, protoreflect.ValueOf(r.ApproveAnother(fmt.Sprint(n)).Bytes()))
	case protoreflect.List:
		value.Set(0, protoreflect.ValueOf(int64(n)))
	default:
		r.t.Fatalf("teach mergeInto and this test the field %s", f.FullName())
	}
}

func TestTheMergeKnowsEveryField(t *testing.T) {
	notMerged := []protoreflect.Name{"header", "meter_id", "version", "effective_at_unix_nano", "reason", "site"}
	for _, part := range []func(side) protoreflect.Message{
		func(m side) protoreflect.Message { return m.ProtoReflect() },
		func(m side) protoreflect.Message { return m.GetSite().ProtoReflect() },
	} {
		fields := part(new(recordv1.MeterParameters)).Descriptor().Fields()
		for i := range fields.Len() {
			f := fields.Get(i)
			if slices.Contains(notMerged, f.Name()) {
				continue
			}
			t.Run(string(f.Name()), func(t *testing.T) {
				r := newRace(t)
				untouched := r.change(2, func(side) {})
				different := r.change(2, func(m side) { r.alter(part(m), f, 1) })
				other := r.change(1, func(m side) { r.alter(part(m), f, 2) })
				same := proto.CloneOf(other)
				same.Reason = "the same value"
				r.record(other)

				r.wantRedraft(different, "conflicts")
				for _, m := range []side{untouched, same} {
					if got := r.wantRedraft(m).(side); !part(got).Get(f).Equal(part(other).Get(f)) {
						t.Errorf("got %v, want the value of %v", got, other)
					}
				}
			})
		}
	}
}

func TestRedraftOfParameters(t *testing.T) {
	threshold := approval.Field{Name: "threshold", Unit: "permille"}
	inMillimetres := []approval.Field{threshold, {Name: "spacing", Unit: "mm"}}
	wantValues := func(r race, m side, want ...int64) {
		r.t.Helper()
		if got := r.wantRedraft(m).(side); !slices.Equal(got.GetParameters(), want) {
			r.t.Errorf("got %v, want %v", got.GetParameters(), want)
		}
	}
	for name, run := range map[string]func(race){
		"a conflict shows three values": func(r race) {
			mine := r.change(2, spacing(2_100_000))
			r.record(r.change(1, spacing(2_600_000)))
			r.wantRedraft(mine, "spacing: was 2 m, is now 2.6 m, drafted as 2.1 m", "draft the change again")
		},
		"the remark names what is kept": func(r race) {
			mine := r.change(2, lane(2))
			r.record(r.change(1, func(m side) { m.Seal, m.Site.Lane = "other", 2 }))
			again := r.again()
			_, err := again.Draft(draft(r.t, mine))
			if err != nil || len(again.Remarks) != 1 || !strings.HasSuffix(again.Remarks[0], "meanwhile: seal") {
				r.t.Errorf("got %q, %v", again.Remarks, err)
			}
		},
		"a new module takes a recorded parameter": func(r race) {
			mine := r.change(2, r.approve("2.0.0", inMillimetres, 250, 2000))
			r.record(r.change(1, spacing(2_600_000)))
			wantValues(r, mine, 250, 2600)
		},
		"a recorded module takes a new parameter": func(r race) {
			mine := r.change(2, spacing(2_100_000))
			inexact := r.change(2, spacing(2_100_500))
			r.record(r.change(1, r.approve("2.0.0", inMillimetres, 300, 2000)))
			wantValues(r, mine, 300, 2100)
			r.wantRedraft(inexact, "spacing in module test 2.0.0", "was 2 m, is now 2 m, drafted as 2.1005 m")
		},
		"a new module lacks a changed parameter": func(r race) {
			mine := r.change(2, r.approve("2.0.0", []approval.Field{threshold}, 250))
			r.record(r.change(1, spacing(2_600_000)))
			r.wantRedraft(mine, "spacing: was 2 m, is now 2.6 m, drafted as none")
		},
		"a new seal from a re-verification": func(r race) {
			mine := r.change(2, func(m side) { m.Seal = "mine" })
			r.record(r.BrokenSeal("a", 0))
			r.record(r.Reverification("a", nil))
			r.wantRedraft(mine, `seal: was "seal", is now "seal 3", drafted as "mine"`)
		},
		"a version is cancelled meanwhile": func(r race) {
			scheduled := r.record(r.change(1, spacing(2_600_000)))
			mine := r.change(2, lane(2))
			r.record(r.Correction("a", scheduled))
			wantValues(r, mine, 2_000_000, 250)
			_, err := (&Again{Ledger: r.Store, NetworkID: r.ID, Now: today(r.Network)}).Draft(draft(r.t, mine))
			if !errors.Is(err, errNoHistory) {
				r.t.Errorf("without a history: got %v, want a refusal", err)
			}
		},
		"a version was cancelled before": func(r race) {
			r.record(r.Correction("a", r.record(r.change(1, spacing(2_600_000)))))
			mine := r.change(3, spacing(2_600_000))
			r.record(r.change(2, lane(2)))
			wantValues(r, mine, 2_600_000, 250)
		},
		"the drafter may have missed a cancellation": func(r race) {
			scheduled := r.record(r.change(1, spacing(2_600_000)))
			mine := r.change(2, lane(2))
			mine.Header.IssuedAtUnixNano += 610 * statetest.Second
			r.record(r.Correction("a", scheduled))
			r.wantRedraft(mine, "was 2.6 m, is now 2 m, drafted as 2.6 m")
		},
		"a version is corrected to an earlier one": func(r race) {
			right := r.change(0, spacing(2_500_000))
			r.record(right)
			correction := r.Correction("a", r.record(r.change(0, spacing(2_750_000))))
			correction.Parameters = draft(r.t, right)[0].Digest().Bytes()
			mine := r.change(2, lane(2))
			r.record(correction)
			wantValues(r, mine, 2_500_000, 250)
		},
		"a carrier is no change": func(r race) {
			mine := r.change(2, lane(2))
			carrier := r.change(1, spacing(2_600_000))
			carrier.Reason = timeline.WithRole("typo", timeline.CarrierRole, 1)
			r.record(carrier)
			wantValues(r, mine, 2_000_000, 250)
		},
		"a recorded draft does not undo a later change": func(r race) {
			mine := r.change(1, spacing(2_100_000))
			r.record(mine)
			r.record(r.change(2, spacing(2_000_000)))
			r.wantRedraft(mine, "already on the ledger")
		},
	} {
		t.Run(name, func(t *testing.T) { run(newRace(t)) })
	}
}

func (r race) status(action string, hours int64) *recordv1.MeterStatus {
	m := &recordv1.MeterStatus{Header: r.Header("meter/a"), MeterId: "a", Action: statement.MeterActions[action]}
	if statement.ChosenMeterBegin(m.GetAction()) {
		m.EffectiveAtUnixNano = r.in(hours)
	}
	return m
}

func (r race) verified(certificate string, fromHours, untilHours int64) *recordv1.MeterStatus {
	m := r.status("verified", 0)
	m.Verification = &recordv1.Verification{Certificate: certificate, ValidFromUnixNano: r.in(fromHours),
		ValidUntilUnixNano: r.in(untilHours)}
	return m
}

func (r race) moduleStatus(action recordv1.AlgorithmAction, hours int64, successor ...byte) *recordv1.AlgorithmStatus {
	return &recordv1.AlgorithmStatus{Header: r.Header(record.SubjectAlgorithm(r.Algorithm)), Action: action,
		Algorithm: r.Algorithm.Bytes(), EffectiveAtUnixNano: r.in(hours), Successor: successor}
}

func TestRedraftOfDecisions(t *testing.T) {
	const (
		suspend   = recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND
		resume    = recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME
		supersede = recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE
	)
	for name, run := range map[string]func(race){
		"a resumption ends no newer suspension": func(r race) {
			r.record(r.status("suspend", 0))
			mine := r.status("resume", 9)
			r.record(r.status("resume", 0))
			r.record(r.status("suspend", 0))
			r.wantRedraft(mine, "suspension: was suspended from", "is now suspended from", "drafted as resumed at")
			_, err := (&Again{Ledger: r.Store, NetworkID: r.ID, Now: today(r.Network)}).Draft(draft(r.t, mine))
			r.want(err, errNoHistory.Error())
		},
		"a resumption ends no restated suspension": func(r race) {
			first := r.status("suspend", 0)
			index := r.record(first)
			mine := r.status("resume", 9)
			r.record(r.Correction("a", index))
			first.Header = r.Header("meter/a")
			r.record(first)
			r.wantRedraft(mine, "conflicts")
		},
		"unrelated statements do not block": func(r race) {
			r.record(r.status("suspend", 0))
			resumption := r.status("resume", 9)
			verification := r.verified("mine", 9, 99)
			r.record(r.change(1, lane(2)))
			r.wantRedraft(verification)
			r.record(r.verified("other", 1, 99))
			r.wantRedraft(resumption)
		},
		"a verification shortens no newer one": func(r race) {
			mine := r.verified("mine", 9, 999)
			next := r.verified("next", 100, 999)
			r.record(r.verified("other", 1, 99))
			r.wantRedraft(mine, `was certificate "certificate"`, `is now certificate "other"`, `as certificate "mine"`)
			r.wantRedraft(next)
		},
		"a verification shortens no re-verification": func(r race) {
			mine := r.verified("mine", 9, 999)
			r.record(r.BrokenSeal("a", 0))
			r.record(r.Reverification("a", nil))
			r.wantRedraft(mine, `is now certificate "certificate 3"`)
		},
		"a verification shortens no corrected one": func(r race) {
			wrong := r.verified("471", 1, 99)
			correction := r.Correction("a", r.record(wrong))
			correction.Verification = proto.CloneOf(wrong.GetVerification())
			correction.Verification.Certificate = "417"
			mine := r.verified("mine", 9, 999)
			r.record(correction)
			r.wantRedraft(mine, `was certificate "471"`, `is now certificate "417"`)
		},
		"a meter can always be taken out of service": func(r race) {
			drafts := []proto.Message{r.status("suspend", 9), r.status("decommission", 9), r.status("seal-broken", 0),
				r.status("key-compromised", 0)}
			r.record(r.status("suspend", 0))
			r.record(r.status("resume", 0))
			for _, m := range drafts {
				_, err := (&Again{Ledger: r.Store, NetworkID: r.ID, Now: today(r.Network)}).Draft(draft(r.t, m))
				r.want(err)
			}
		},
		"a module's resumption ends no newer suspension": func(r race) {
			r.record(r.moduleStatus(suspend, 0))
			mine := r.moduleStatus(resume, 9)
			r.record(r.moduleStatus(supersede, 99, r.ApproveAnother("next").Bytes()...))
			r.wantRedraft(mine)
			r.record(r.moduleStatus(resume, 0))
			r.record(r.moduleStatus(suspend, 0))
			r.wantRedraft(mine, "is now suspended from")
		},
		"a module's suspension postpones no other": func(r race) {
			earlier := r.moduleStatus(suspend, 2)
			later := r.moduleStatus(suspend, 9)
			r.record(r.moduleStatus(suspend, 5))
			r.wantRedraft(earlier)
			r.wantRedraft(later, "same effect is already on the ledger")
		},
		"a supersession replaces no other": func(r race) {
			mine := r.moduleStatus(supersede, 99, r.ApproveAnother("mine").Bytes()...)
			r.record(r.moduleStatus(suspend, 0))
			r.wantRedraft(mine)
			r.record(r.moduleStatus(supersede, 99, r.ApproveAnother("other").Bytes()...))
			r.wantRedraft(mine, "successor: was none, is now module")
		},
		"a transfer replaces no other": func(r race) {
			to := func(body string) *recordv1.Responsibility {
				return &recordv1.Responsibility{Header: r.Header("responsibility/meter/a"), About: "meter/a",
					NotifiedBody: body}
			}
			mine := to("south")
			r.Accept(r.Sign(to("nb"), statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")))
			r.wantRedraft(mine, "transfer: was none, is now to nb, drafted as to south")
		},
		"a correction replaces no other": func(r race) {
			index := r.record(r.status("suspend", 0))
			mine := r.Correction("a", index)
			mine.Reason = "mine"
			r.record(r.Correction("a", index))
			r.wantRedraft(mine, `"lacre meter correct a --statement 2"`)
		},
	} {
		t.Run(name, func(t *testing.T) { run(newRace(t)) })
	}
}

func TestAnOvertakenCorrectionNamesItsStatement(t *testing.T) {
	r := newRace(t)
	correction := r.Correction("a", r.record(r.change(0, spacing(2_500_000))))
	right := r.change(2, spacing(2_600_000))
	correction.Parameters = draft(t, right)[0].Digest().Bytes()
	r.record(r.change(1, lane(2)))
	_, err := r.again().Draft(draft(t, right, correction))
	r.want(err, `"lacre meter correct a --statement 2"`)
}

func TestMergeOfAList(t *testing.T) {
	// submit drafts a list that has one edited or outdated cell, and whose last measurement is at a time.
	submit := func(r race, column, text string, measuredUnixNano int64) (side, error) {
		terms := r.Terms()
		table, err := ParseTable(fmt.Sprintf("meter;last_measurement;%s\na;%s;%s\n", column,
			notation.Second(measuredUnixNano), text))
		r.want(err)
		d := Drafting{Change: Parameters, Ledger: r.Store, NetworkID: r.ID, Now: today(r.Network),
			Modules: []typeapproval.Module{{Digest: r.Algorithm, Name: "test", Version: "1.0.0", Schema: terms.Schema}},
			Begin:   func(string, *statev1.Meter) int64 { return r.in(9) },
			Stated:  func(string, *statev1.Meter) ([]receipt.Stated, error) { return r.history("meter/a", "correction/a") }}
		messages, err := d.Draft(table)
		if err != nil {
			return nil, err
		}
		return messages[0].(side), nil
	}
	for name, run := range map[string]func(race){
		"both changed a field": func(r race) {
			exported := r.in(-1)
			r.record(r.change(0, lane(2)))
			_, err := submit(r, "lane", "3", exported)
			r.want(err, "lane: 3 would undo the change from 1 to 2", "export it again")
			_, err = submit(r, "lane", "1", exported)
			r.want(err, "export it again")
			_, err = submit(r, "lane", "3", r.in(0))
			r.want(err)
		},
		"an idle meter": func(r race) {
			measured := r.in(-1)
			r.record(r.change(0, lane(2)))
			_, err := submit(r, "lane;parameters_version", "3;1", measured)
			r.want(err, "lane: 3 would undo the change from 1 to 2")
			_, err = submit(r, "lane;parameters_version", "3;2", measured)
			r.want(err)
		},
		"a scheduled change": func(r race) {
			r.record(r.change(5, lane(2)))
			_, err := submit(r, "lane", "3", r.in(0))
			r.want(err, "lane: 3 would undo the change from 1 to 2")
			for column, text := range map[string]string{"lane": "1", "site": "school"} {
				if m, err := submit(r, column, text, r.in(0)); err != nil || m.GetSite().GetLane() != 2 {
					r.t.Errorf("%s %s: got %v, %v, want lane 2", column, text, m, err)
				}
			}
		},
		"a cancelled version": func(r race) {
			exported := r.in(-1)
			r.record(r.Correction("a", r.record(r.change(0, lane(2)))))
			_, err := submit(r, "lane", "2", exported)
			r.want(err, "would undo the change from 2 to 1")
			_, err = submit(r, "lane", "2", r.in(0))
			r.want(err)
		},
	} {
		t.Run(name, func(t *testing.T) { run(newRace(t)) })
	}
}
