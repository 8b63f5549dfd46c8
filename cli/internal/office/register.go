package office

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/operate/register"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

const (
	day = 24 * time.Hour
	// soon is the time within which the register points out that verifications end.
	soon = 90 * day
)

var standings = []state.MeterStanding{state.MeterInService, state.MeterSuspended, state.MeterUnverified,
	state.MeterBarred, state.MeterDecommissioned, register.Unapproved}

func (r *request) filter() register.Filter {
	query := r.URL.Query()
	days, _ := strconv.ParseUint(query.Get("expiring"), 10, 12) // anything else selects all meters.
	return register.Filter{Search: strings.TrimSpace(query.Get("search")), Standing: query.Get("standing"),
		Module: query.Get("module"), Expiring: time.Duration(days) * day}
}

func (o *Office) showRegister(r *request) error {
	f := r.filter()
	number := r.pageNumber()
	now := time.Now()
	var list *register.Register
	var matching, expiring int
	var renewed map[string]string
	present := r.desk.AtPresent().Network
	err := present.Replica(r.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		if _, expiring, err = o.register.Page(ctx, client, register.Filter{Expiring: soon}, now, 0, 0); err != nil {
			return err
		}
		if list, matching, err = o.register.Page(ctx, client, f, now, (number-1)*pageSize, pageSize); err != nil {
			return err
		}
		var ids []string
		for _, m := range list.Meters {
			ids = append(ids, m.Meter)
		}
		renewed, err = renewals(ctx, client, now, ids...)
		return err
	})
	if err != nil {
		return err
	}
	for i, m := range list.Meters {
		list.Meters[i].Certificate, _ = record.SplitCertificate(m.Certificate)
	}
	return r.render("register", r.say("nav.register"), map[string]any{"List": list, "Matching": matching,
		"Expiring": expiring, "Filter": f, "Days": int(f.Expiring / day), "Periods": []int{30, 90, 180, 365},
		"Standings": standings, "Pager": newPager(number, matching), "Renewed": renewed})
}

// renewals returns the end of the newest verification of each meter that has one that has not begun yet.
func renewals(ctx context.Context, client ledgerv1.LedgerServiceClient, now time.Time,
	ids ...string) (map[string]string, error) {
	later, err := register.Find(ctx, client, now.AddDate(100, 0, 0), ids, nil)
	ends := make(map[string]string)
	for id, m := range later {
		if v := m.GetVerification(); v.GetValidFromUnixNano() > now.UnixNano() {
			ends[id] = notation.Second(v.GetValidUntilUnixNano())
		}
	}
	return ends, err
}

// moduleName returns the name and version of an approved module followed by its digest, which is given in
// hexadecimal. For any other text, it returns that text.
func moduleName(ledger state.View, text string) string {
	id, err := digest.Parse(text)
	if err != nil {
		return text
	}
	terms, err := typeapproval.Approved(ledger, id)
	if err != nil || terms == nil {
		return text
	}
	return terms.ModuleName + " " + terms.ModuleVersion + ", " + text
}

// meterTasks are the forms that a meter's page links to.
var meterTasks = []string{"verified", "parameters", "compare", "suspend", "resume", "seal-broken", "resealed", "doubt",
	correctParameters, "affected"}

// showMeter shows a meter's verified history, like "lacre meter history".
func (*Office) showMeter(r *request) error {
	l, err := r.desk.AtPresent().MeterLife(r.Context(), r.PathValue("id"))
	if err != nil {
		return err
	}
	now := time.Now().UnixNano()
	shown, err := history.OfMeter(l.Snapshot, l.ID, l.Stated(), now,
		l.Chronicle.On(record.SubjectNetwork, l.Snapshot.Head().Height)...)
	if err != nil {
		return err
	}
	parameters, err := state.ParametersAt(l.Meter, now)
	if err != nil {
		return err
	}
	if parameters, _, err = objections.AsCorrected(parameters, l.Stated()); err != nil {
		return err
	}
	responsible, err := drafting.Responsible(l.Snapshot, record.SubjectMeter(l.ID))
	if err != nil {
		return err
	}
	equivocations, err := r.desk.AtPresent().Equivocations(r.Context(), l)
	if err != nil {
		return err
	}
	lost, err := l.LostDoubts()
	if err != nil {
		return err
	}
	var kinds []string // a term for each statement
	for _, st := range l.Stated() {
		m, err := statement.Decode(st.Envelope)
		if err != nil {
			return err
		}
		kind := string(m.ProtoReflect().Descriptor().Name())
		if status, ok := m.(*recordv1.MeterStatus); ok {
			kind = statement.Word(status.GetAction())
		}
		kinds = append(kinds, kind)
	}
	var listed map[string]*ledgerv1.ListedMeter
	var renewed map[string]string
	present := r.desk.AtPresent().Network
	err = present.Replica(r.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		if listed, err = register.Find(ctx, client, time.Unix(0, now), []string{l.ID}, nil); err == nil {
			renewed, err = renewals(ctx, client, time.Unix(0, now), l.ID)
		}
		return err
	})
	if err != nil {
		return err
	}
	return r.render("meter", r.say("meter.title", l.ID), map[string]any{"Meter": shown, "Now": parameters,
		"Kinds": kinds, "Doubted": listed[l.ID].GetDoubted(), "Tasks": meterTasks, "Renewed": renewed[l.ID],
		"Module": moduleName(l.Snapshot, parameters.Algorithm.String()), "KeyNames": r.office.KeyNames,
		"Responsible": responsible, "Equivocations": equivocations, "LostDoubts": lost})
}

func (*Office) showApprovals(r *request) error {
	ledger, err := r.desk.AtPresent().Network.Certified(r.Context(), r.desk.NetworkID)
	if err != nil {
		return err
	}
	list, err := typeapproval.ListOn(ledger, time.Now())
	if err != nil {
		return err
	}
	return r.render("approvals", r.say("nav.approvals"), list)
}
