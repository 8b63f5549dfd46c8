package notifiedbody

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/register"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// shownMeter is the output of `meter show`.
type shownMeter struct {
	*history.Meter
	ModuleName      string          `json:"module_name"` // with the version
	Site            string          `json:"site"`
	Lane            uint32          `json:"lane"`
	Seal            string          `json:"seal"`
	NationalTable   string          `json:"national_table"`
	ResponsibleBody string          `json:"responsible_body,omitempty"` // empty if it is the network's only body
	Doubts          []doubtedPeriod `json:"doubts"`

	Equivocations *drafting.Equivocations `json:"equivocations"`
	LostDoubts    []drafting.LostDoubt    `json:"lost_doubts"`
}

// NewMeterShow returns the command "lacre meter show".
func NewMeterShow(a *base.App) *cobra.Command {
	var t base.Target
	var networkID string
	var at int64 // Unix nanoseconds
	c := a.Reading(&cobra.Command{
		Use:   "show METER",
		Short: "Show a meter's status, site, certificate and module",
		Long: `Shows a meter as the certified ledger has it for a measurement captured now, or
at --at, the periods that are in doubt, any doubt that new parameters may have
lost, and whether its key has signed a counter twice. "lacre meter history" has
the module's parameters and every statement about the meter.

The exit code is 0 for any registered meter, whatever its status. It is 2 if every
replica had lost contact with the others by that time; see --stale.`,
		Example: `  lacre meter show my-meter
  lacre meter show my-meter --at 2026-03-01T12:00:00Z --json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			capture := drafting.OrNow(at)
			desk := drafting.Desk{Network: t.AsOf(time.Unix(0, capture)), NetworkID: networkID}
			life, err := desk.MeterLife(c.Context(), args[0])
			if err != nil {
				return err
			}
			shown, err := describeMeter(life, capture)
			if err != nil {
				return err
			}
			if shown.Equivocations, err = desk.Equivocations(c.Context(), life); err != nil {
				return err
			}
			s := shown.summary()
			addTrust(a, &s, &t, life.Snapshot)
			for _, lost := range shown.LostDoubts {
				for _, command := range lost.Commands {
					s.Next = append(s.Next, command+t.NetworkFlag())
				}
			}
			s.Next = slices.Concat(s.Next, nextOn(&t, "lacre meter history "+life.ID),
				nextOn(&t, "lacre meter measurements "+life.ID))
			return printShown(a, shown, s)
		},
	})
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	networkIDFlag(c, &networkID)
	base.MomentVar(c.Flags(), &at, "at", "show the status for this capture time (default: now)")
	return c
}

// historyOf returns a meter's status for a capture time, with every statement about the meter.
func historyOf(life *drafting.MeterLife, atUnixNano int64) (*history.Meter, error) {
	configurations := life.Chronicle.On(record.SubjectNetwork, life.Snapshot.Head().Height)
	return history.OfMeter(life.Snapshot, life.ID, life.Stated(), atUnixNano, configurations...)
}

func describeMeter(life *drafting.MeterLife, atUnixNano int64) (*shownMeter, error) {
	meter, err := historyOf(life, atUnixNano)
	if err != nil {
		return nil, err
	}
	parameters, err := state.ParametersAt(life.Meter, atUnixNano)
	if err != nil {
		return nil, err
	}
	if parameters, _, err = objections.AsCorrected(parameters, life.Stated()); err != nil {
		return nil, err
	}
	terms, err := typeapproval.Approved(life.Snapshot, parameters.Algorithm)
	if err != nil {
		return nil, err
	}
	shown := &shownMeter{
		Meter:         meter,
		ModuleName:    terms.ModuleName + " " + terms.ModuleVersion,
		Site:          parameters.Site.GetName(),
		Lane:          parameters.Site.GetLane(),
		Seal:          parameters.Seal,
		NationalTable: parameters.NationalTable,
	}
	if shown.ResponsibleBody, err = drafting.Responsible(life.Snapshot, record.SubjectMeter(life.ID)); err != nil {
		return nil, err
	}
	if shown.LostDoubts, err = life.LostDoubts(); err != nil {
		return nil, err
	}
	subjects := []string{record.SubjectAlgorithm(parameters.Algorithm)}
	for _, stated := range meter.Statements {
		about, isDoubt := strings.CutPrefix(stated.Subject, record.SubjectDoubt(""))
		if isDoubt && !slices.Contains(subjects, about) {
			subjects = append(subjects, about)
		}
	}
	shown.Doubts, err = doubtsAbout(life.Snapshot, subjects...)
	return shown, err
}

func (m *shownMeter) summary() base.Summary {
	standing := effectiveStanding(m.Standing, m.ModuleStanding)
	s := base.Summary{Tone: screen.Bad, Verdict: fmt.Sprintf("Meter %s: %s", m.Meter.Meter, standing)}
	if standing == string(state.MeterInService) {
		s.Tone = screen.Good
	}
	s.Add("At", fmt.Sprintf("%s, as of block %d", m.At, m.CertifiedHeight))
	s.Add("Site", siteWithLane(m.Site, m.Lane))
	if m.VerifiedUntil != "" {
		s.Add("Certificate", cmp.Or(m.Certificate, "no number")+", valid until "+m.VerifiedUntil)
	}
	s.Add("Seal", m.Seal)
	s.Add("Module", m.ModuleName+", "+m.ModuleStanding)
	s.Add("Table", m.NationalTable)
	s.Add("Responsible", m.ResponsibleBody)
	if n := len(m.Statements); n > 1 {
		s.Add("Last change", m.Statements[n-1].Effect)
	}
	if m.Corrected {
		s.Warnings = append(s.Warnings, "The parameters in force at that time were corrected. The site, the seal and "+
			"the table are shown as corrected.")
	}
	addEquivocations(&s, m.Equivocations)
	addLostDoubts(&s, m.LostDoubts)
	addDoubts(&s, m.Doubts)
	return s
}

// addLostDoubts states which doubts new parameters ended although they had to carry them.
func addLostDoubts(s *base.Summary, all []drafting.LostDoubt) {
	for _, lost := range all {
		s.Problems = append(s.Problems, "A doubt may have been lost: "+lost.Text+
			". The body that raised it should restore or lift it.")
	}
	if len(all) > 0 && s.Tone == screen.Good {
		s.Tone = screen.Caution
		s.Verdict += ", but a doubt may have been lost"
	}
}

// addEquivocations states what follows from the proofs that a meter's key signed a counter twice.
func addEquivocations(s *base.Summary, found *drafting.Equivocations) {
	if found.Unproven {
		s.Warnings = append(s.Warnings, receipt.CaveatEquivocationsUnproven.Text())
	}
	if len(found.Events) == 0 {
		return
	}
	newest := found.Events[len(found.Events)-1]
	proof := fmt.Sprintf("A key of this meter signed counter %d twice, as record %d of %s proves", newest.Counter,
		newest.Record, newest.BlockTime)
	if n := len(found.Events); n > 1 {
		proof += fmt.Sprintf("; \"lacre events\" lists all %d proofs", n)
	}
	const earlier = "Earlier records are for the notified body to doubt (\"lacre meter doubt\")."
	if !found.Contesting {
		s.Warnings = append(s.Warnings, proof+". That key was replaced. Values that were contested stay so. "+earlier)
		return
	}
	s.Tone = screen.Bad
	s.Verdict += ", but its measurements are contested"
	s.Problems = append(s.Problems, proof+".",
		"That counter and every record after the first proof have no value to use. "+earlier,
		"Only a re-verification with a new key ends this (docs/operate/incidents.md#two-devices-use-one-key).")
}

// effectiveStanding returns a meter's standing, unless only its module's approval keeps it from measuring.
func effectiveStanding(meter, module string) string {
	if meter == string(state.MeterInService) && module != string(state.InForce) {
		return register.Unapproved
	}
	return meter
}

func siteWithLane(site string, lane uint32) string {
	if site == "" || lane == 0 {
		return site
	}
	return fmt.Sprintf("%s, lane %d", site, lane)
}
