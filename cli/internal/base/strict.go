package base

// This file maps a result to the exit codes of --strict. See "Strict exit codes" in docs/reference/commands.md.

import (
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/receipt"
)

// StrictVariable is the environment variable that supplies the default of --strict.
const StrictVariable = "LACRE_STRICT"

const strictUsage = "exit with 0 only if the result is usable and complete; 1 means no, 2 unknown"

// StrictFlag adds --strict, which is on by default, to a command that passes its result to [App.Judge].
func (a *App) StrictFlag(c *cobra.Command) *cobra.Command {
	declareStrict(c, true, strictUsage)
	return c
}

// StrictOnRequest is like StrictFlag, but the flag is off by default. It is for a command such as a list, whose success
// does not suggest that a value may be used.
func (a *App) StrictOnRequest(c *cobra.Command) *cobra.Command {
	declareStrict(c, false, strictUsage)
	return c
}

// AlwaysStrict adds --strict to a command whose exit code is already its verdict.
func (a *App) AlwaysStrict(c *cobra.Command) {
	declareStrict(c, false, "changes nothing, because the exit code is always the verdict")
}

func declareStrict(c *cobra.Command, byDefault bool, usage string) {
	c.Flags().Bool("strict", byDefault, usage+"; also $"+StrictVariable)
	annotate(c, VariableKey, StrictVariable, []string{"strict"})
	Rare(c, "strict")
}

// applyStrict sets a.Strict and a.StrictGiven from the command's flag, or else from the environment.
func (a *App) applyStrict(c *cobra.Command) error {
	f := c.Flags().Lookup("strict")
	if f == nil || f.Annotations[VariableKey] == nil {
		return nil
	}
	value := os.Getenv(StrictVariable)
	a.StrictGiven = f.Changed || value != ""
	if f.Changed || value == "" {
		value = f.Value.String()
	}
	switch value {
	case "1", "true":
		a.Strict = true
	case "0", "false":
		a.Strict = false
	default:
		return Usage("%s is %.40q; want 1 or 0", StrictVariable, value)
	}
	return nil
}

const (
	whyUnproven = "only one replica's word shows that the meter's key signed no counter twice; the proof needs " +
		"record version 5, and may need an observer's key (--as) or another replica (--server)"
	offlineProviso = ", unless the meter's key signed a counter twice, or the files omit a canary test; " +
		"only --today checks that"
)

// A Result holds the facts that decide whether a command's output may be used. Each text is empty or gives a reason.
type Result struct {
	Unusable      string // why the answer is no, whatever the assessments are
	Incomplete    string // why a part of the period or of the answer may be missing
	NotRecomputed string // why a result was not recomputed, although its raw vector exists
	Offline       bool   // the assessments rest on files alone
	Binding       bool   // it is a bill or a notice

	equivocationsUnproven bool // only a replica's word shows that no key signed a counter twice

	values []assessedValue // the oldest assessment of each pair of outcome and use
}

// An assessedValue is an assessment, with the name of its measurement or bill for messages.
type assessedValue struct {
	receipt.Assessment
	subject string
}

// Add adds the assessment of a value. subject names the value, and is empty if there is no other.
func (r *Result) Add(subject string, a *receipt.Assessment) {
	r.NoteCaveats(a)
	i := slices.IndexFunc(r.values, func(v assessedValue) bool { return v.Outcome == a.Outcome && v.Use == a.Use })
	switch {
	case i < 0:
		r.values = append(r.values, assessedValue{*a, subject})
	case isEarlier(a.AsOf, r.values[i].AsOf):
		r.values[i] = assessedValue{*a, subject}
	}
}

// NoteCaveats adds only the caveats of an assessment, for a command that judges the outcome itself.
func (r *Result) NoteCaveats(a *receipt.Assessment) {
	if slices.Contains(a.Caveats, receipt.CaveatEquivocationsUnproven) {
		r.equivocationsUnproven = true
	}
}

// AddRow is like Add for a row of a list, where refusals and canaries do not count.
func (r *Result) AddRow(meter string, counter uint64, a *receipt.Assessment) {
	if !a.Applies(receipt.OutcomeRefused) && !a.Applies(receipt.OutcomeCanary) {
		r.Add(fmt.Sprintf("meter %s, counter %d", meter, counter), a)
	}
}

// isEarlier reports whether a and b are RFC 3339 times, and a is the earlier one.
func isEarlier(a, b string) bool {
	first, firstErr := time.Parse(time.RFC3339Nano, a)
	second, secondErr := time.Parse(time.RFC3339Nano, b)
	return firstErr == nil && secondErr == nil && first.Before(second)
}

// exitCode returns 0 if the result is usable, 1 if it is not, and 2 if that is unknown, with the reason. A definite no
// takes precedence. asked reports that the user gave --strict.
func (r *Result) exitCode(asked bool) (code int, why string) {
	if r.Unusable != "" {
		return ExitRefuted, r.Unusable
	}
	for _, v := range r.values {
		switch {
		case v.Outcome == receipt.OutcomeUnknown, v.Outcome == receipt.OutcomeUncheckable:
			code, why = ExitUndecidable, v.explain(v.Headline)
		case v.Outcome != receipt.OutcomeUnchallenged, v.Use != receipt.CertifiedValue:
			return ExitRefuted, v.explain(v.Headline)
		}
	}
	switch {
	case code != ExitOK:
		return code, why
	case r.Incomplete != "":
		return ExitUndecidable, r.Incomplete
	case r.equivocationsUnproven && (r.Binding || asked): // one unreadable event can cause this for all meters
		return ExitUndecidable, whyUnproven
	case r.NotRecomputed != "":
		return ExitUndecidable, r.NotRecomputed
	}
	return ExitOK, ""
}

// claim returns what exit code 0 means for r, which must have a value.
func (r *Result) claim() string {
	text := "usable as of " + r.values[0].AsOf // all other pairs of outcome and use have another code
	switch {
	case r.Offline:
		return text + offlineProviso
	case r.equivocationsUnproven:
		return text + ", unless the meter's key signed a counter twice; only one replica's word shows that it did not"
	}
	return text
}

func (v *assessedValue) explain(why string) string {
	if v.subject == "" {
		return why
	}
	return v.subject + ": " + why
}

// Judge returns the exit status of a command that has printed r. usual is the command's exit code with --strict=false.
// Judge never turns a failure into a success.
func (a *App) Judge(r *Result, usual int) error {
	if !a.Strict {
		return Exit(usual)
	}
	code, why := r.exitCode(a.StrictGiven)
	switch {
	case usual != ExitOK && usual != ExitUndecidable:
		return Exit(usual)
	case code == ExitOK:
		if usual == ExitOK && len(r.values) > 0 && !a.Brief() { // a summary has the time already
			a.Say("%s", r.claim())
		}
		return Exit(usual)
	case code == ExitRefuted:
		return &ExitError{Code: code, Err: fmt.Errorf("not usable: %s", why)}
	}
	return &ExitError{Code: code, Err: fmt.Errorf("not known to be usable: %s", why)}
}
