package base

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// The exit codes of every command. This is the one place that lists them;
// `lacre help exit-codes` prints ExitCodes.
const (
	ExitOK = 0 // success; for a check: verified
	// a check failed: refuted, findings, or a failed demonstration or type test
	ExitRefuted     = 1
	ExitUndecidable = 2  // a check lacks data that it needs: neither verified nor refuted
	ExitFailed      = 3  // the command failed: refused by the network, unreachable, unreadable file
	ExitDataLoss    = 4  // stored data is damaged
	ExitUndelivered = 5  // a sample is signed, but not known to be recorded
	ExitUsage       = 64 // the command line is wrong (EX_USAGE of sysexits.h)
	ExitInterrupted = 130
)

// ExitCodes is the text of "lacre help exit-codes".
const ExitCodes = `The exit codes of all commands:

  0    done; for a check (receipt verify, audit, module inspect): verified
  1    a check found something wrong: refuted, findings, not within the profile,
       or a demonstration or type test that failed
  2    a check could not decide, because something that it needs is missing
  3    the command failed: refused by the network, unreachable, unreadable file
  4    stored data is damaged (DATA_LOSS)
  5    a sample is signed, but not known to be recorded
  64   the command line is wrong
  130  interrupted

A command that gives a verdict, a sum, a bill or a notice exits with 0 only if
every value is usable, the period is complete, and every result that could be
recomputed was. 1 then means no, and 2 unknown. Lists do the same with --strict.
With --strict=false or LACRE_STRICT=0, a genuine record exits with 0 even if its
value may not be used.
`

// ExitError attaches an exit code to an error. Err is nil if the command has already printed the cause.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Err.Error()
}

func (e *ExitError) Unwrap() error { return e.Err }

// Exit returns an error that sets the exit code and prints no message.
func Exit(code int) error {
	if code == ExitOK {
		return nil
	}
	return &ExitError{Code: code}
}

// RefutedIf returns the exit code of a check that can only pass or fail.
func RefutedIf(failed bool) int {
	if failed {
		return ExitRefuted
	}
	return ExitOK
}

// Conclude prints the result of a check as Print does, and returns an error that sets the exit code.
func (a *App) Conclude(value any, text string, code int) error {
	return cmp.Or(a.Print(value, text), Exit(code))
}

// Undecided marks a check that got no answer as undecidable, whatever the cause. An interruption keeps its own exit
// code.
func Undecided(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return &ExitError{Code: ExitUndecidable, Err: err}
}

// Concluded returns the exit status of a check that has printed its verdict. A refutation found before an interruption
// still counts; an interrupted check is otherwise inconclusive.
func Concluded(ctx context.Context, v receipt.Verdict) error {
	if v == receipt.Undecidable && ctx.Err() != nil {
		return ctx.Err()
	}
	return Exit(ExitOf(v))
}

// Usage returns an error for an invalid command line.
func Usage(format string, args ...any) error {
	return &ExitError{Code: ExitUsage, Err: fmt.Errorf(format, args...)}
}

// Finish prints err with its remedies, and returns the exit code.
func Finish(stderr io.Writer, err error) int {
	if err == nil {
		return ExitOK
	}
	code := ExitFailed
	var coded *ExitError
	switch {
	case errors.As(err, &coded):
		code = coded.Code
		if coded.Err == nil {
			return code
		}
	case errors.As(err, new(*usererr.InputError)):
		code = ExitUsage
	case errors.As(err, new(*usererr.MismatchError)):
		code = ExitRefuted
	case errors.Is(err, context.Canceled):
		io.WriteString(stderr, "lacre: interrupted\n") //nolint:errcheck // the exit code says so too.
		return ExitInterrupted
	case errors.As(err, new(*userfile.ChangedError)), errors.As(err, new(*drafting.UncheckedError)):
		code = ExitUndecidable
	case reason.Of(err) == reason.DataLoss:
		code = ExitDataLoss
	}
	text := explain(err)
	if code == ExitUsage {
		text += nextLine + "The command's --help shows examples."
	}
	io.WriteString(stderr, "lacre: "+Plain(text)+"\n") //nolint:errcheck // there is nowhere else to say it.
	return code
}

// OrInterrupted returns ErrInterrupted if the user interrupted the command, and err otherwise.
func OrInterrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ErrInterrupted
	}
	return err
}

// ErrInterrupted reports that a signal ended a check.
var ErrInterrupted = errors.New("interrupted")

// ExitOf returns the exit code of a verdict.
func ExitOf(v receipt.Verdict) int {
	switch v {
	case receipt.Verified:
		return ExitOK
	case receipt.Refuted:
		return ExitRefuted
	}
	return ExitUndecidable
}
