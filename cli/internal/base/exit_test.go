package base

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

func TestExitCodesAndRemedies(t *testing.T) {
	for name, c := range map[string]struct {
		err  error
		code int
		says string // on stderr
	}{
		"none":         {nil, ExitOK, ""},
		"told already": {Exit(ExitRefuted), ExitRefuted, ""},
		"undecidable":  {Exit(ExitUndecidable), ExitUndecidable, ""},
		"usage":        {Usage("--x is %d", 1), ExitUsage, "--x is 1"},
		"wrong input":  {fmt.Errorf("draft: %w", drafting.CheckPeriod(2, 1)), ExitUsage, "is not after --from"},
		"mismatch":     {drafting.CheckDigest("00", "11"), ExitRefuted, "not what you meant to sign"},
		"interrupted":  {fmt.Errorf("wait: %w", context.Canceled), ExitInterrupted, "lacre: interrupted"},
		"refused": {fmt.Errorf("submit: %w", reason.New(reason.OutOfSequence, "3, want 4")), ExitFailed,
			"Remedy: Draft it again"},
		"refused far": {&rpcerror.Error{Code: codes.NotFound, Reason: reason.NotFound}, ExitFailed,
			"Remedy: Check the identifier"},
		"unreachable":   {&rpcerror.Error{Code: codes.Unavailable, Detail: "refused"}, ExitFailed, "lacre dev"},
		"damaged":       {reason.New(reason.DataLoss, "record 3"), ExitDataLoss, "Remedy: Do not restart it"},
		"anything else": {errors.New("no such file"), ExitFailed, "lacre: no such file"},
	} {
		t.Run(name, func(t *testing.T) {
			var stderr strings.Builder
			if got := Finish(&stderr, c.err); got != c.code {
				t.Errorf("exit code %d, want %d", got, c.code)
			}
			if !strings.Contains(stderr.String(), c.says) || c.says == "" && stderr.Len() > 0 {
				t.Errorf("says %q, want %q in it", stderr.String(), c.says)
			}
		})
	}
	for code := range map[int]bool{ExitOK: true, ExitRefuted: true, ExitUndecidable: true, ExitFailed: true,
		ExitDataLoss: true, ExitUsage: true, ExitInterrupted: true} {
		if !strings.Contains(ExitCodes, fmt.Sprintf("\n  %-4d ", code)) {
			t.Errorf("`lacre exit-codes` does not explain %d", code)
		}
	}
}

func TestDirectoryWithoutColdStorageHasOneRemedy(t *testing.T) {
	remedies := map[string]string{"": "Remedy: give the cold storage", "cold": "Remedy: check that --cold"}
	for named, want := range remedies {
		var stderr strings.Builder
		err := WithoutCold(reason.New(reason.NotReady, "records are in cold storage"), named)
		Finish(&stderr, &ExitError{Code: ExitUndecidable, Err: err})
		if got := stderr.String(); !strings.Contains(got, want) || strings.Count(got, "Remedy:") != 1 {
			t.Errorf("--cold %q: printed %q, want only %q", named, got, want)
		}
	}
}
