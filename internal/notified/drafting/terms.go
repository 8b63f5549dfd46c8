package drafting

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// This file has the defaults of a first approval, whether a command or a form describes it.

// completeApproval fills in the terms that the network determines. Its error names every term that is still missing.
func (d *Desk) completeApproval(ctx context.Context, a *Approval) error {
	var problems []error
	if a.TestReport == "" {
		problems = append(problems, wrong("test-report", "--test-report FILE is missing: an approval names its test "+
			"report; \"lacre module test --out report.json\" writes one"))
	}
	if a.Manufacturer == "" && d.Simulated {
		a.Manufacturer = netdir.Manufacturer
	} else if strings.TrimSpace(a.Manufacturer) == "" {
		problems = append(problems, wrong("manufacturer", "the manufacturer's name is missing: give --manufacturer"))
	}
	if a.ManufacturerKey == nil {
		problems = append(problems, wrong("manufacturer-public", "the manufacturer's key is missing: give "+
			"--manufacturer-key or --manufacturer-public"))
	}
	if a.Withheld == nil && !isBuiltIn(a.Module) {
		problems = append(problems, wrong("disclosure", "publishing a module cannot be undone, so the approval must "+
			"state its disclosure: give --public or --withheld"))
	}

	var ledger *follower.Snapshot
	if a.NotifiedBody == nil || a.Policy == nil {
		ledger = d.ledgerIfPossible(ctx, &batch.Known{})
	}
	if a.NotifiedBody == nil {
		body, err := OnlyBody(d.newestConfig(ledger))
		a.NotifiedBody = &body
		problems = append(problems, err)
	}
	if a.Policy == nil {
		var err error
		a.Policy, err = d.networkPolicy(ledger, a.Require)
		problems = append(problems, err)
	}
	return allOf(problems)
}

// allOf returns the errors that are not nil as one InputError, which has the field of the first.
func allOf(errs []error) error {
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) == 0 {
		return nil
	}
	first, ok := errors.AsType[*usererr.InputError](errs[0])
	if !ok {
		return errs[0]
	}
	texts := make([]string, len(errs))
	for i, err := range errs {
		texts[i] = err.Error()
	}
	return wrong(first.Field, "%s", strings.Join(texts, "; "))
}

// isBuiltIn reports whether a name or a file is that of a built-in module, which is public in any case.
func isBuiltIn(module string) bool {
	content, err := ReadModule(module)
	if err != nil {
		return false
	}
	_, known := instrument.ByModule(digest.Plain(content))
	return known != nil
}

// newestConfig returns the configuration of the ledger or, if that is nil, the one in the network's directory. It
// returns nil if the network is not known.
func (d *Desk) newestConfig(ledger *follower.Snapshot) *state.Config {
	if ledger != nil {
		return ledger.Config()
	}
	basis, _, err := d.Authority.founding()
	if err != nil || basis == nil {
		return nil
	}
	if d.Offline != nil && basis.Config.NetworkID != d.Offline.NetworkID {
		return nil
	}
	return basis.Config
}

// OnlyBody returns the id of a network's notified body. It fails if there are several, or if config is nil.
func OnlyBody(config *state.Config) (string, error) {
	if config == nil {
		return "", wrong("notified-body", "the network's notified bodies are not known here: give --notified-body")
	}
	var ids []string
	for _, body := range config.Message.GetNotifiedBodies() {
		ids = append(ids, body.GetId())
	}
	if len(ids) != 1 {
		return "", wrong("notified-body", "the network has the notified bodies %s: choose one with --notified-body",
			strings.Join(ids, ", "))
	}
	return ids[0], nil
}

// networkPolicy returns the policy that requires some of the organisations that run an endorser: a majority, unless
// require gives their number. The ledger may be nil.
func (d *Desk) networkPolicy(ledger *follower.Snapshot, require *int) (*policy.Policy, error) {
	organisations, err := d.endorsing(ledger)
	if err != nil {
		return nil, fmt.Errorf("read the network's endorsers: %w", err)
	}
	if len(organisations) == 0 {
		return nil, wrong("policy", "the network's endorsers are not known here: give --policy")
	}
	if require != nil {
		return new(AtLeast(*require, organisations)), nil
	}
	return new(Majority(organisations)), nil
}

// endorsing returns the sorted organisations that run an endorser. If the ledger is nil, they are known only on a
// development network.
func (d *Desk) endorsing(ledger *follower.Snapshot) (organisations []string, _ error) {
	if ledger == nil && d.Simulated {
		return netdir.EndorsingOrganisations(), nil
	}
	if ledger == nil {
		return nil, nil
	}
	for _, id := range ledger.IDs(state.PrefixNode) {
		node, err := state.GetNode(ledger, id)
		if err != nil {
			return nil, err
		}
		if recordv1.Role(node.GetRole()) == recordv1.Role_ROLE_ENDORSER && ledger.Config().Ended(node) == nil {
			organisations = append(organisations, node.GetOrganisation())
		}
	}
	slices.Sort(organisations)
	return slices.Compact(organisations), nil
}

// Majority returns the policy that requires more than half of the organisations.
func Majority(organisations []string) policy.Policy {
	return AtLeast(len(organisations)/2+1, organisations)
}

// AtLeast returns the policy that requires n of the organisations.
func AtLeast(n int, organisations []string) policy.Policy {
	who := make([]policy.Policy, len(organisations))
	for i, id := range organisations {
		who[i] = policy.Organisation(id)
	}
	return policy.OutOf(n, who...)
}
