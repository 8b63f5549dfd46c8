package base

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/text/nearest"
)

const (
	// suggestionTimeout limits how long the search for a mistyped meter delays the exit of a command that has failed.
	suggestionTimeout = 2 * time.Second
	// idsPerRequest is the largest number of ids that ListMeters accepts.
	idsPerRequest = 1000
)

// SuggestMeter prints the meters that the user may have meant, after c has failed with the given error and exit code.
// It prints nothing if each meter on the command line is in the network directory or on the ledger.
//
// It looks up the ids that are one typing error away, so its cost does not depend on the number of meters. It asks the
// command's own replicas with the command's own key, so it shows only what the user may read.
func (a *App) SuggestMeter(ctx context.Context, c *cobra.Command, err error, code int) {
	typed := metersGiven(c)
	if len(typed) == 0 || code != ExitFailed || Unreached(err) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, suggestionTimeout)
	defer cancel()

	typed = typed[:min(len(typed), idsPerRequest)]
	local, registered := lookUpMeters(ctx, c, typed)
	for _, id := range typed {
		if slices.Contains(local, id) || slices.Contains(registered, id) {
			continue
		}
		if similar := nearest.Suggestions(id, meterCandidates(ctx, c, id)); len(similar) > 0 {
			a.Say("Did you mean %s instead of %q?", quoteAlternatives(similar), id)
		}
		return
	}
}

// metersGiven returns the ids of the meters that the command line of c names. The usage line shows which arguments are
// meters.
func metersGiven(c *cobra.Command) []string {
	if c.Name() == "keygen" { // the meter is new
		return nil
	}
	var ids []string
	if id := flagValue(c, "meter"); id != "" {
		ids = append(ids, id)
	}
	placeholders := strings.Fields(c.Use)[1:]
	for i, arg := range c.Flags().Args() {
		if id, isSubject := strings.CutPrefix(arg, record.SubjectMeter("")); isSubject {
			ids = append(ids, id)
			continue
		}
		named := i < len(placeholders) && strings.Contains(placeholders[i], "METER")
		if named || slices.Contains(placeholders, "METER...") {
			id, _, _ := strings.Cut(arg, "/") // a notice code begins with its meter
			ids = append(ids, id)
		}
	}
	return slices.DeleteFunc(ids, func(id string) bool { return id == "" })
}

// meterCandidates returns the meters that c could use and whose ids are one typing error away from typed.
func meterCandidates(ctx context.Context, c *cobra.Command, typed string) []string {
	local, registered := lookUpMeters(ctx, c, nearest.Corrections(typed))
	if c.Name() == "register" || c.Name() == "enrol" { // a new id often resembles a registered one
		return slices.DeleteFunc(local, func(id string) bool { return slices.Contains(registered, id) })
	}
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(local, registered))))
}

// lookUpMeters returns those ids that have a directory in the network directory of c, and those that its ledger has
// registered. A source that cannot be read contributes none.
func lookUpMeters(ctx context.Context, c *cobra.Command, ids []string) (local, registered []string) {
	if flagValue(c, "dir") != "" { // the directory names the meter, which may belong to any network
		return nil, nil
	}
	ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return record.CheckID(id) != nil })
	t := Target{Dir: flagValue(c, "network"), Server: flagValue(c, "server"), spki: flagValue(c, "spki"),
		As: flagValue(c, "as"), Patience: Patience{Wait: completing}}
	if network, err := t.Network(); err == nil && network != nil {
		for _, id := range ids {
			if _, err := os.Stat(network.MeterDir(id)); err == nil {
				local = append(local, id)
			}
		}
	}
	if flagValue(c, "ledger") != "" { // the command reads another copy of the ledger
		return local, nil
	}
	err := t.History().Replica(ctx, func(ctx context.Context, ledger ledgerv1.LedgerServiceClient) error {
		for some := range slices.Chunk(ids, idsPerRequest) {
			page, err := ledger.ListMeters(ctx, &ledgerv1.ListMetersRequest{MeterIds: some})
			if err != nil {
				return err
			}
			for _, m := range page.GetMeters() {
				if slices.Contains(some, m.GetMeterId()) { // the answer has no proof
					registered = append(registered, m.GetMeterId())
				}
			}
		}
		return nil
	})
	if err != nil {
		return local, nil
	}
	return local, registered
}

// flagValue returns the value of a flag of c, or "" if c has no such flag.
func flagValue(c *cobra.Command, name string) string {
	if f := c.Flags().Lookup(name); f != nil {
		return f.Value.String()
	}
	return ""
}
