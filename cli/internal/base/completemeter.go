package base

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/core/notation"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// completing is the timeout of a shell completion query.
const completing = time.Second

// completeMeter offers the registered meters as completions of a command's METER argument.
func completeMeter(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return completeBy(c, begun, func(ctx context.Context, ledger ledgerv1.LedgerServiceClient) ([]string, error) {
		var ids []string
		page, err := ledger.ListMeters(ctx, &ledgerv1.ListMetersRequest{PageSize: 1000})
		for _, m := range page.GetMeters() {
			ids = append(ids, m.GetMeterId())
		}
		return ids, err
	})
}

// completeValue offers the value names of a meter's module, taken from the meter's newest measurement.
func completeValue(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	if len(args) == 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return completeBy(c, begun, func(ctx context.Context, ledger ledgerv1.LedgerServiceClient) ([]string, error) {
		meter, err := ledger.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: args[0]})
		if err != nil {
			return nil, err
		}
		page, err := ledger.ListMeasuredValues(ctx, &ledgerv1.ListMeasuredValuesRequest{MeterId: args[0],
			FromCounter: meter.GetNewestCounter(), PageSize: 1})
		var names []string
		for _, m := range page.GetMeasurements() {
			for _, v := range m.GetValues() {
				names = append(names, v.GetName())
			}
		}
		return names, err
	})
}

// completeBy queries a replica for names and offers those that start with the typed prefix.
func completeBy(c *cobra.Command, begun string,
	ask func(context.Context, ledgerv1.LedgerServiceClient) ([]string, error)) ([]string, cobra.ShellCompDirective) {
	var names []string
	t := Target{Dir: c.Flag("network").Value.String(), Patience: Patience{Wait: completing}}
	err := t.History().Replica(c.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		var err error
		names, err = ask(ctx, client)
		return err
	})
	if err != nil {
		return nil, cobra.ShellCompDirectiveError | cobra.ShellCompDirectiveNoFileComp
	}
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, begun) }),
		cobra.ShellCompDirectiveNoFileComp
}

// ValuesVar declares a flag for the names of a meter's values, with shell completion.
func ValuesVar(c *cobra.Command, into *[]string, name, usage string) {
	c.Flags().StringArrayVar(into, name, nil, usage)
	annotate(c, completionKey, valueNames, []string{name})
}

// completionKey is the annotation that tells CompleteFlags what to offer for a flag: valueNames or engineNames.
const (
	completionKey = "completion"
	valueNames    = "values"
	engineNames   = "engines"
)

// CompleteFlags enables completion of the flags of c and its subcommands. Call it only for a shell's completion query,
// because cobra keeps such flags in a global map, and with them the whole tree of commands.
func CompleteFlags(c *cobra.Command) error {
	var errs []error
	for _, child := range c.Commands() {
		errs = append(errs, CompleteFlags(child))
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		switch offer := f.Annotations[completionKey]; {
		case slices.Contains(offer, valueNames):
			errs = append(errs, c.RegisterFlagCompletionFunc(f.Name, completeValue))
		case slices.Contains(offer, engineNames):
			engines := cobra.FixedCompletions(notation.Engines(), cobra.ShellCompDirectiveNoFileComp)
			errs = append(errs, c.RegisterFlagCompletionFunc(f.Name, engines))
		}
	})
	return errors.Join(errs...)
}

// CompleteMeters enables completion of meter names for c and its subcommands, where the first argument is a registered
// METER.
func CompleteMeters(c *cobra.Command) {
	for _, child := range c.Commands() {
		CompleteMeters(child)
	}
	_, arguments, _ := strings.Cut(c.Use, " ")
	if strings.HasPrefix(arguments, "METER") && c.Name() != "keygen" && c.Name() != "register" {
		c.ValidArgsFunction = completeMeter
	}
}
