package drafting

import (
	"errors"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// page is a User that collects texts, as a web page would.
type page struct {
	shown, notes []string
	refuse       error // the answer to any question
}

func (p *page) Show(text string) { p.shown = append(p.shown, text) }
func (p *page) Note(text string) { p.notes = append(p.notes, text) }

func (p *page) Ask(questions []statement.Question) error {
	if len(questions) == 0 {
		return nil
	}
	return p.refuse
}

// offline returns a desk without a Network: any connection would panic.
func offline(p *page) *Desk {
	return &Desk{User: p, NoReplica: true, Offline: &statement.Place{NetworkID: digest.Plain([]byte("network")),
		Sequence: 2, Predecessor: digest.Plain([]byte("registration"))}}
}

func TestSigningNeedsTheConfirmedDigest(t *testing.T) {
	var p page
	desk := offline(&p)
	draft, err := desk.DraftMeterStatus(t.Context(), MeterStatus{Meter: "m-1", Change: "suspend", Reason: "examination"})
	if err != nil {
		t.Fatal(err)
	}
	b, err := batch.Parse(draft.File)
	if err != nil {
		t.Fatal(err)
	}
	review, err := desk.Review(t.Context(), File{Batch: b}, ReviewOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if len(p.shown) != 2 || p.shown[0] != p.shown[1] || !strings.Contains(p.shown[1], "examination") {
		t.Errorf("drafter and signer saw %q, want the same text with the reason", p.shown)
	}
	key := statetest.Key("body")
	if err = review.Sign("body", key); !errors.Is(err, ErrNotConfirmed) {
		t.Errorf("Sign before Confirm: %v", err)
	}
	if _, ok := errors.AsType[*usererr.MismatchError](review.Confirm(digest.Plain(nil).String())); !ok {
		t.Error("Confirm accepted another digest")
	}
	if err = review.Sign("body", key); !errors.Is(err, ErrNotConfirmed) {
		t.Errorf("Sign after a wrong digest: %v", err)
	}
	if err = errors.Join(review.Confirm(draft.Digest.String()), review.Sign("body", key)); err != nil {
		t.Fatal(err)
	}
	file, err := review.Finish()
	if err != nil {
		t.Fatal(err)
	}
	signed, err := batch.Parse(file)
	if err != nil || signed.Digest() != draft.Digest || len(signed[0].Signatures) != 1 {
		t.Errorf("the signed file is %v (%v), want the draft with one signature", signed, err)
	}
}

func TestAnUnansweredQuestionStopsADraft(t *testing.T) {
	p := page{refuse: errors.New("not intended")}
	const year = 365 * 24 * 3600 * statetest.Second
	draft, err := offline(&p).DraftMeterStatus(t.Context(), MeterStatus{Meter: "m-1", Change: "verified",
		Certificate: Certificate{Number: "1", FromUnixNano: 200 * year, UntilUnixNano: 201 * year}})
	if draft != nil || !errors.Is(err, p.refuse) {
		t.Errorf("a verification in 2170: %v, %v", draft, err)
	}
}

func TestWrongInputNamesItsField(t *testing.T) {
	desk, ctx := offline(&page{}), t.Context()
	second := func(_ *Draft, err error) error { return err }
	for field, err := range map[string]error{
		"at":          second(desk.DraftMeterStatus(ctx, MeterStatus{Meter: "m", Change: "seal-broken", At: 1})),
		"last-intact": second(desk.DraftMeterStatus(ctx, MeterStatus{Meter: "m", Change: "suspend", LastIntact: 1})),
		"reason":      second(desk.DraftDoubt(ctx, Doubt{Meter: "m", FromUnixNano: 1})),
		"until":       second(desk.DraftDoubt(ctx, Doubt{Meter: "m", Reason: "r", FromUnixNano: 2, UntilUnixNano: 1})),
		"test-report": second(desk.DraftApproval(ctx, Approval{Module: "speed"})),
	} {
		if input, ok := errors.AsType[*usererr.InputError](err); !ok || input.Field != field {
			t.Errorf("%s: got %v", field, err)
		}
	}
}
