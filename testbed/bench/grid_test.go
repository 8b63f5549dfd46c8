package bench

import (
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/core/digest"
)

func TestGridOptions(t *testing.T) {
	if err := GridDefaults().Check(); err != nil {
		t.Error(err)
	}
	for want, change := range map[string]func(*GridOptions){
		"0 meters, want 1 to":                           func(o *GridOptions) { o.Households = 0 },
		"10 of 10 meters connect directly, want 0 to 9": func(o *GridOptions) { o.Households, o.Direct = 10, 10 },
		"cannot lose its disk":                          func(o *GridOptions) { o.Join, o.Network.Replicas = true, 1 },
		"want 0 to 5000":                                func(o *GridOptions) { o.Direct = 5001 },
	} {
		o := GridDefaults()
		change(&o)
		if err := o.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestScatteredIsAPermutation(t *testing.T) {
	for _, n := range []int{1, 2, 18, 1000, 999_000} {
		seen := make([]bool, n)
		for i := range n {
			seen[scattered(i, n)] = true
		}
		if at := slices.Index(seen, false); at >= 0 {
			t.Errorf("meter %d of %d never sends", at, n)
		}
	}
}

func TestGridRefusesAWrongBill(t *testing.T) {
	h := newHouseholds(GridDefaults(), digest.Zero)
	counted := h.counted(7)
	right := func() *bills.Bill {
		return &bills.Bill{Meter: "grid-00000008", Complete: true, Sum: bills.Sum{Windows: 96,
			Registers: []bills.Register{{Unit: "Wh", Scale: -3, Amount: counted[0]},
				{Unit: "Wh", Scale: -3, Amount: counted[1]}}}}
	}
	if imported, err := h.check(7, right()); err != nil || imported != counted[0] || counted == h.counted(8) {
		t.Errorf("the right bill gives %d, %v; the meter counted %v and the next %v", imported, err, counted, h.counted(8))
	}
	for name, change := range map[string]func(*bills.Bill){
		"another meter":    func(b *bills.Bill) { b.Meter = "grid-00000009" },
		"incomplete":       func(b *bills.Bill) { b.Complete = false },
		"an interval less": func(b *bills.Bill) { b.Windows-- },
		"more import":      func(b *bills.Bill) { b.Registers[0].Amount++ },
		"less export":      func(b *bills.Bill) { b.Registers[1].Amount-- },
		"another scale":    func(b *bills.Bill) { b.Registers[0].Scale = 0 },
	} {
		b := right()
		change(b)
		if _, err := h.check(7, b); err == nil {
			t.Errorf("%s: the bill was accepted", name)
		}
	}
}
