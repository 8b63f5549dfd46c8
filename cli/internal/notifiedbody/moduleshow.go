package notifiedbody

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// shownModule is the output of `module show` and `approval show`.
type shownModule struct {
	Algorithm digest.Digest    `json:"algorithm"`
	Name      string           `json:"name"`
	Version   string           `json:"version"`
	Status    string           `json:"status"`
	Schema    *approval.Schema `json:"schema,omitempty"` // nil if the module is neither approved nor built in
	Approval  *shownApproval   `json:"approval,omitempty"`
}

type shownApproval struct {
	NotifiedBody   string          `json:"notified_body"`
	Manufacturer   string          `json:"manufacturer"`
	Policy         string          `json:"policy"`
	NotBefore      string          `json:"not_before"`
	NotAfter       string          `json:"not_after"`
	Disclosure     string          `json:"disclosure"`
	Successor      string          `json:"successor,omitempty"`
	SupersededFrom string          `json:"superseded_from,omitempty"`
	WithdrawnAt    string          `json:"withdrawn_at,omitempty"` // block time
	Doubts         []doubtedPeriod `json:"doubts"`
}

// NewModuleShow returns the command "lacre module show".
func NewModuleShow(a *base.App) *cobra.Command {
	var t base.Target
	var networkID string
	c := a.Reading(&cobra.Command{
		Use:   "show MODULE [VERSION]",
		Short: "Show a module's approval, parameters and values",
		Long: `Shows whether a module is approved on the certified ledger, and the names of its
parameters and values. MODULE is a name, name and version, SHA-256 (or a prefix)
or file. Without a network, it must be a built-in module or a file.

The exit code is 0 for any module that is found, whatever its status. It is 2
if the replica has lost contact with the others.`,
		Example: `  lacre module show speed
  lacre module show "speed 1.2.0" --json`,
		Args: base.AtLeastOne,
		RunE: func(c *cobra.Command, args []string) error {
			return showModule(c.Context(), a, &t, networkID, strings.Join(args, " "))
		},
	})
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	networkIDFlag(c, &networkID)
	return c
}

func showModule(ctx context.Context, a *base.App, t *base.Target, networkID, name string) error {
	if lacksNetwork(t) {
		local, err := describeLocal(name, statusUnknown)
		if err != nil {
			return fmt.Errorf("no network was found, and %q is not a built-in module: %w", name, err)
		}
		return printShown(a, local, local.summary())
	}
	ledger, approved, err := approvedModules(ctx, t, networkID)
	if err != nil {
		return err
	}
	module, lookupErr := typeapproval.Named(approved, name)
	if lookupErr == nil {
		return printApproved(ctx, a, t, ledger, module)
	}
	local, err := describeLocal(name, "not approved")
	if err != nil {
		return lookupErr
	}
	for _, m := range approved {
		if m.Digest == local.Algorithm || m.Name == name { // the name is ambiguous
			return lookupErr
		}
	}
	s := local.summary()
	addTrust(a, &s, t, ledger)
	return printShown(a, local, s)
}

// ShowApproval prints the approval of a module on the certified ledger. It fails if the module has none.
func ShowApproval(ctx context.Context, a *base.App, t *base.Target, networkID, name string) error {
	ledger, approved, err := approvedModules(ctx, t, networkID)
	if err != nil {
		return err
	}
	module, err := typeapproval.Named(approved, name)
	if err != nil {
		return err
	}
	return printApproved(ctx, a, t, ledger, module)
}

// approvedModules returns the certified ledger, and every module that was ever approved on it.
func approvedModules(ctx context.Context, t *base.Target,
	networkID string) (*follower.Snapshot, []typeapproval.Module, error) {
	ledger, err := t.Present().Certified(ctx, networkID)
	if err != nil {
		return nil, nil, err
	}
	modules, err := typeapproval.ModulesOn(ledger, time.Now())
	return ledger, modules, err
}

func printApproved(ctx context.Context, a *base.App, t *base.Target, ledger *follower.Snapshot,
	m typeapproval.Module) error {
	terms, err := describeApproval(ledger, m.Digest)
	if err != nil {
		return err
	}
	if m.Standing == state.Withdrawn {
		if terms.WithdrawnAt, err = withdrawalTime(ctx, t, ledger, m.Digest); err != nil {
			return err
		}
	}
	shown := &shownModule{Algorithm: m.Digest, Name: m.Name, Version: m.Version, Status: string(m.Standing),
		Schema: &m.Schema, Approval: terms}
	s := shown.summary()
	addTrust(a, &s, t, ledger)
	s.Next = nextOn(t, fmt.Sprintf("lacre approval history %.12s", m.Digest))
	return printShown(a, shown, s)
}

// withdrawalTime returns the block time of a module's withdrawal, which is the last statement about it.
// The time is empty if the replica is behind ledger.
func withdrawalTime(ctx context.Context, t *base.Target, ledger *follower.Snapshot,
	module digest.Digest) (string, error) {
	subject := record.SubjectAlgorithm(module)
	chronicle := history.NewChronicle(history.NoRecord, subject)
	again, err := t.History().Certified(ctx, ledger.Config().NetworkID.String(), chronicle)
	if err != nil {
		return "", err
	}
	stated := chronicle.On(subject, ledger.Head().Height)
	if len(stated) == 0 || again.Head().Height < ledger.Head().Height { // another replica may have answered
		return "", nil
	}
	return notation.Second(stated[len(stated)-1].BlockTimeUnixNano), nil
}

func describeApproval(ledger *follower.Snapshot, module digest.Digest) (*shownApproval, error) {
	terms, err := typeapproval.Approved(ledger, module)
	if err != nil {
		return nil, err
	}
	known, err := state.GetAlgorithm(ledger, module)
	if err != nil {
		return nil, err
	}
	shown := &shownApproval{
		NotifiedBody: terms.NotifiedBody,
		Manufacturer: terms.Manufacturer.Name,
		Policy:       terms.Policy.String(),
		NotBefore:    time.Unix(terms.NotBeforeUnix, 0).UTC().Format(time.RFC3339),
		NotAfter:     time.Unix(terms.NotAfterUnix, 0).UTC().Format(time.RFC3339),
		Disclosure:   string(terms.Disclosure),
	}
	if from := known.GetSupersededAtUnixNano(); from != 0 {
		shown.Successor = fmt.Sprintf("%x", known.GetSuccessor())
		shown.SupersededFrom = notation.Moment(from)
	}
	shown.Doubts, err = doubtsAbout(ledger, record.SubjectAlgorithm(module))
	return shown, err
}

// describeLocal describes a built-in module or a module's file.
func describeLocal(name, status string) (*shownModule, error) {
	if known := instrument.ModuleNamed(name); known != nil { // an instrument's name selects its current module
		name = digest.Digest(known.Digest).String()
	}
	if m, err := typeapproval.Named(builtInModules(), name); err == nil {
		return &shownModule{Algorithm: m.Digest, Name: m.Name, Version: m.Version, Status: status,
			Schema: &m.Schema}, nil
	}
	module, err := drafting.ReadModule(name)
	if err != nil {
		return nil, err
	}
	file := inspect(name, module)
	if !file.Valid {
		return nil, fmt.Errorf("%s: %s", name, file.Detail)
	}
	return &shownModule{Algorithm: digest.Plain(module), Name: file.Name, Version: file.Version, Status: status}, nil
}

func (m *shownModule) summary() base.Summary {
	s := base.Summary{Tone: screen.Bad, Verdict: fmt.Sprintf("Module %s %s: %s", m.Name, m.Version, m.Status)}
	switch m.Status {
	case string(state.InForce):
		s.Tone = screen.Good
	case statusUnknown:
		s.Tone = screen.Neutral
		s.Next = []string{"Give --network DIR to look up its approval."}
	}
	s.Add("SHA-256", m.Algorithm.String())
	if terms := m.Approval; terms != nil {
		s.Add("Approved", fmt.Sprintf("by %s for %s", terms.NotifiedBody, terms.Manufacturer))
		label := "Valid"
		if m.Status == string(state.Withdrawn) {
			label = "Originally"
		}
		s.Add("Withdrawn", terms.WithdrawnAt)
		s.Add(label, fmt.Sprintf("from %s until %s", terms.NotBefore, terms.NotAfter))
		s.Add("Endorsers", terms.Policy)
		s.Add("Disclosure", terms.Disclosure)
		if terms.Successor != "" {
			s.Add("Superseded", fmt.Sprintf("from %s by %.12s", terms.SupersededFrom, terms.Successor))
		}
		addDoubts(&s, terms.Doubts)
	}
	if m.Schema != nil {
		s.Add("Parameters", fieldNames(m.Schema.Parameters))
		s.Add("Values", fieldNames(m.Schema.Values))
	}
	return s
}

func fieldNames(fields []approval.Field) string {
	var names []string
	for _, field := range fields {
		names = append(names, field.Name)
	}
	return strings.Join(names, ", ")
}
