package founding

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/lacre-metrology/lacre/core/state"
)

func TestANetworkIsFoundedAtRecordVersion6OrLater(t *testing.T) {
	list, _ := four(t)
	asked := terms(t)
	for asked.RecordVersion = 6; asked.RecordVersion <= state.RecordVersion; asked.RecordVersion++ {
		d, err := NewDraft(asked, members(list)...)
		if err != nil {
			t.Fatal(err)
		}
		f, err := Assemble(d, signed(t, d, list)...)
		if err != nil {
			t.Fatal(err)
		}
		if got := f.Draft.config.GetRecordVersion(); got != asked.RecordVersion {
			t.Errorf("founded at record version %d, want %d", got, asked.RecordVersion)
		}
	}
}

func TestNoStepFoundsANetworkBelowRecordVersion6(t *testing.T) {
	list, newest := four(t)
	field := func(version uint32) []byte { return fmt.Appendf(nil, `"record_version":%d`, version) }
	asked := terms(t)
	for asked.RecordVersion = 1; asked.RecordVersion < 6; asked.RecordVersion++ {
		refusal := []string{
			fmt.Sprintf("cannot be founded at record version %d, want 6 or later", asked.RecordVersion),
			"Remedy: draft the network without --record-version",
		}
		_, err := NewDraft(asked, members(list)...)
		want(t, "drafting", err, refusal...)

		// An earlier release may have written such a draft.
		old, err := ParseDraft(bytes.Replace(newest.Bytes(), field(state.RecordVersion), field(asked.RecordVersion), 1))
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = Sign(old, list[0].root, nil)
		want(t, "signing", err, refusal...)
		_, err = Assemble(old)
		want(t, "assembling", err, refusal...)
	}
}
