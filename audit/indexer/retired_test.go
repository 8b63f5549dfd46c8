package indexer

import (
	"context"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/period/periodtest"
	"github.com/lacre-metrology/lacre/core/trust"
)

func TestB6_DaysFromRetiredKeysAreNotConfirmed(t *testing.T) {
	n := ledger(t)
	epochs := n.RetiredTrust().Epochs()
	epochs[0].LastSize-- // the retired keys continue the ledger beyond their epoch
	overrun, err := trust.New(epochs...)
	if err != nil {
		t.Fatal(err)
	}
	for bundle, want := range map[*trust.Bundle]bool{n.Trust(): false, n.RetiredTrust(): true, overrun: true} {
		notice := ""
		err := Read(t.Context(), periodtest.New(n.Network),
			Options{Trust: bundle, Unconfirmed: func(s string) { notice = s }}, func(*Day) error { return nil })
		if err != nil || (notice != "") != want {
			t.Errorf("notice %q, want one: %t; error %v", notice, want, err)
		}

		// A caller that accepts no notice gets no such day, whether or not it follows the ledger.
		for _, every := range []time.Duration{0, time.Hour} {
			ctx, stop := context.WithCancel(t.Context())
			days, failed := 0, false
			o := Options{Trust: bundle, Every: every, Failed: func(error) { failed = true; stop() }}
			err := Read(ctx, periodtest.New(n.Network), o, func(d *Day) error {
				if days++; d.Summary.Provisional && every > 0 {
					stop()
				}
				return nil
			})
			stop()
			if (days == 0) != want || (failed || err != nil) != want {
				t.Errorf("polling every %v: %d days and the error %v; want a refusal: %t", every, days, err, want)
			}
		}
	}
}
