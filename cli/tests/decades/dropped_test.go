package decades

import (
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
)

// recoverLedger continues the ledger with a recovery and one more block.
func (l *ledger) recoverLedger() {
	index := l.Store.Head().Size
	l.Recover()
	l.noteConfiguration(index)
	l.grow()
}

// dropNewest writes the files that were fetched from a ledger's newest blocks, and returns a ledger that a recovery
// continues without those blocks. That ledger is the shorter one.
func (w *world) dropNewest() household {
	lost := foundHousehold(w.t, 720)
	runnable := found(w.t, 500) // a bundle needs a raw vector from which the module computes the value
	lost.growBy(6)
	runnable.growBy(6)
	w.write("founding.trust", lost.trust().Bytes())
	w.write("bill.zip", lost.billFile())
	w.pack("case.zip", runnable.files())
	w.write("receipt", lost.Bundle(lost.index).GetReceipt())

	h := foundHousehold(w.t, 720)
	h.recoverLedger()
	return h
}

func (l *ledger) growBy(blocks int) {
	for range blocks {
		l.grow()
	}
}

func TestC8_TheHolderOfADroppedFileIsNotCalledAForger(t *testing.T) {
	socketstest.Simulate(t, func(t *testing.T) {
		const cause = "either a recovery dropped the block, or those keys were misused; keep this file"
		w := newWorld(t)
		h := w.dropNewest()
		offline := func(code int, outcome string) {
			w.write("newest.trust", h.trust().Bytes())
			for _, file := range []string{"receipt", "case.zip", "bill.zip"} {
				line := "verify @" + file + " --trust @newest.trust"
				w.expect(code, line, receipt.HeadlineBeyondEpoch, cause)
				w.expect(code, line+" --json", `"outcome": "`+outcome+`"`, `"beyondEpoch": true`)
				w.renew(code, h, "@"+file, cause)
				w.accusesNobody(line)
			}
			const report = "report @case.zip --trust @newest.trust"
			w.expect(code, report, "<strong>Not usable: either a recovery", "Keep this file as evidence")
			w.expect(code, report+" --lang pt-BR", "<strong>Não utilizável", "guarde este arquivo como prova")
			w.accusesNobody(report)
		}
		const today = "verify @bill.zip --trust @founding.trust --today"

		offline(2, "uncheckable")
		w.ask(2, h, today, receipt.HeadlineBeyondEpoch, cause)
		h.growBy(6)
		w.ask(1, h, today, receipt.HeadlineBeyondEpoch, cause)
		h.recoverLedger()
		offline(1, "forged")
	})
}

func (w *world) accusesNobody(line string) {
	w.t.Helper()
	_, stdout, stderr := w.receipt(line)
	for _, accusation := range []string{"not genuine", "is forged", "have forged", "was altered"} {
		if strings.Contains(stdout+stderr, accusation) {
			w.t.Errorf("lacre receipt %s says %q:\n%.1500s\n%s", line, accusation, stdout, stderr)
		}
	}
}

// The bundle that verified the file is older than the recovery, and the one that confirms it is newer.
func TestB5_ADroppedReceiptHasNoValueToday(t *testing.T) {
	socketstest.Simulate(t, func(t *testing.T) {
		w := newWorld(t)
		founding := foundHousehold(t, 720).trust()
		h := w.dropNewest()
		for _, want := range []receipt.Outcome{receipt.OutcomeUnknown, receipt.OutcomeForged} {
			file := receiptcheck.File{Name: "receipt", Content: w.read("receipt")}
			v := must(receiptcheck.Verify(file, receiptcheck.Options{Trust: founding}))
			current := receiptcheck.Current{Certificate: h.Newest().Text()}
			if size, today := v.Sizes()[0], h.Store.Head().Size; size <= today {
				var hashes []digest.Digest
				for _, leaf := range h.Store.Leaves[:size] {
					hashes = append(hashes, tlog.LeafHash(leaf))
				}
				current.Prefixes = []receiptcheck.Prefix{{
					Size:  size,
					Root:  tlog.RootOf(hashes),
					Proof: must(tlog.ConsistencyProof(h.Nodes(), size, today)),
				}}
			}

			err := v.Confirm(h.trust(), current, nil)
			a := v.Assessment()
			if a.Outcome != want || a.Use != receipt.NoValue || a.Headline != receipt.HeadlineBeyondEpoch ||
				(err != nil) != (want == receipt.OutcomeUnknown) || strings.Contains(v.Lead(time.UTC), "forged") {
				t.Errorf("want %s, got %+v, %v\n%s", want, a, err, v.Lead(time.UTC))
			}
			h.growBy(6)
		}
	})
}
