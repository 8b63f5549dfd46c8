package drafting

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// maxClaims keeps a file of claims, each with a statement and its proof, well below batch.MaxFileBytes.
const maxClaims = 20_000

// Subjects returns the subjects of all meters, modules and tables by responsible body, sorted. Those without a body are
// under "". Tables that are only reserved, or only named by a meter, are included.
func Subjects(ctx context.Context, ledger *follower.Snapshot) (map[string][]string, error) {
	all, now := make(map[string]bool), time.Now().UnixNano()
	if err := ledger.Load(ctx, state.WithPrefix(state.PrefixAssignment)); err != nil {
		return nil, err
	}
	for prefix, kind := range map[string]string{state.PrefixMeter: "meter/", state.PrefixAlgorithm: "algorithm/",
		state.PrefixTable: "table/", state.PrefixReserved: "table/", state.PrefixAssignment + "table/": "table/"} {
		if err := ledger.Scan(ctx, state.WithPrefix(prefix), func(key string, value []byte) error {
			if all[kind+key[len(prefix):]] = true; prefix != state.PrefixMeter {
				return nil
			}
			meter := new(statev1.Meter)
			if err := proto.Unmarshal(value, meter); err != nil {
				return err
			}
			for _, v := range append(meter.GetParameters(), nil) {
				if p, err := state.ParametersAt(meter, max(now, v.GetFromUnixNano())); err != nil {
					return err
				} else if p.NationalTable != "" {
					all[record.SubjectTable(p.NationalTable)] = true
				}
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	by := make(map[string][]string)
	for _, subject := range slices.Sorted(maps.Keys(all)) {
		body, err := state.ResponsibleBody(ledger, subject)
		if err != nil {
			return nil, err
		}
		by[body] = append(by[body], subject)
	}
	return by, nil
}

// Unpublished reports whether a subject is a table that has no version.
func Unpublished(ledger *follower.Snapshot, subject string) bool {
	id, isTable := strings.CutPrefix(subject, record.SubjectTable(""))
	table, err := state.GetTable(ledger, id)
	return isTable && err == nil && table == nil
}

// Assigning returns the certified ledger, or an error if its record version has no responsible bodies.
func (d *Desk) Assigning(ctx context.Context) (*follower.Snapshot, error) {
	ledger, err := d.Network.Certified(ctx, d.NetworkID)
	if err == nil && !assigns(ledger) {
		err = fmt.Errorf("the network has record version %d, so any notified body decides about everything; raise it with "+
			"\"lacre network change draft --record-version 6\"", ledger.Config().Message.GetRecordVersion())
	}
	return ledger, err
}

// DraftResponsibility drafts a body's claims to subjects, or else their transfer to it. A subject may also have the
// form module/NAME. Without subjects, the body claims everything that it may.
func (d *Desk) DraftResponsibility(ctx context.Context, claim bool, body, why string, about []string) (*Draft, error) {
	ledger, err := d.Assigning(ctx)
	if err != nil {
		return nil, err
	} else if ledger.Config().NotifiedBody(body) == nil {
		return nil, wrong("", "%.80q is not a notified body of the network; see \"lacre responsibility list\"", body)
	}
	for i := range about {
		if about[i], err = d.subject(ctx, ledger, about[i], claim); err != nil {
			return nil, err
		}
	}
	var first map[string]*recordv1.ProvenRecord
	if claim {
		if first, err = d.claimable(ctx, ledger, body, about); err != nil {
			return nil, err
		}
		about = slices.Sorted(maps.Keys(first))
	}
	var messages []proto.Message
	for _, subject := range about {
		m := &recordv1.Responsibility{About: subject, NotifiedBody: body, Reason: why, First: first[subject]}
		m.Header, err = headerOn(ledger, record.SubjectResponsibility(subject))
		if claim {
			m.Height = ledger.Head().Height
		} else if err == nil {
			err = state.CheckMeterDraft(ledger, m, nil, time.Now().UnixNano())
		}
		messages = append(messages, m)
		if err != nil {
			return nil, err
		}
	}
	draft, b, err := d.noted(ctx, &batch.Known{Ledger: ledger}, messages)
	if err == nil {
		d.show(ctx, b, ledger, `"lacre statement show FILE" lists the statements.`)
	}
	return draft, err
}

// subject returns the subject that the user typed, in the ledger's form.
func (d *Desk) subject(ctx context.Context, ledger *follower.Snapshot, typed string, claim bool) (string, error) {
	switch kind, id, _ := strings.Cut(typed, "/"); {
	case kind == "module" || kind == "algorithm":
		module, err := d.Approved(ctx, id)
		return record.SubjectAlgorithm(module), err
	case !claim && (kind == "body" && id != "" || typed == record.SubjectUnassigned):
		by, err := Subjects(ctx, ledger)
		n := len(slices.DeleteFunc(by[id], func(s string) bool { return id == "" && Unpublished(ledger, s) }))
		if err == nil && n == 0 {
			return "", wrong("", "%.80q has nothing to transfer; see \"lacre responsibility list\"", typed)
		}
		return typed, err
	case kind != "meter" && kind != "table" || record.CheckID(id) != nil:
		return "", wrong("", "%.80q is not meter/ID, module/NAME, table/ID or, for a transfer, body/ID or unassigned", typed)
	case Unpublished(ledger, typed):
		d.note("warning: %s has no version on the ledger; check its id", typed)
	}
	return typed, nil
}

// claimable returns the first statement of each named subject or, if there are none, of each that a body may claim.
func (d *Desk) claimable(ctx context.Context, ledger *follower.Snapshot, body string,
	named []string) (map[string]*recordv1.ProvenRecord, error) {
	by, err := Subjects(ctx, ledger)
	if err != nil {
		return nil, err
	}
	open := slices.DeleteFunc(by[""], func(s string) bool { return len(named) > 0 && !slices.Contains(named, s) })
	first, claimants := make(map[string]*recordv1.ProvenRecord), make(map[string]string)
	for some := range slices.Chunk(open, 1000) {
		if len(named) == 0 && len(first) >= maxClaims {
			d.note("warning: the file is full; once it is recorded, repeat this command for the remaining subjects")
			break
		}
		if err := d.eachStatement(ctx, some, ledger.Head().Height, func(p *recordv1.ProvenRecord) error {
			r, err := record.Parse(p.GetRecord())
			if err != nil {
				return err
			}
			e := record.ToEnvelope(r.GetStatement())
			subject, err := state.SubjectOf(e)
			if _, seen := claimants[subject]; err == nil && !seen && slices.Contains(some, subject) {
				if claimants[subject], err = state.Claimant(ledger, ledger.Config(), e); claimants[subject] == body {
					first[subject] = p
				}
			}
			return err
		}); err != nil {
			return nil, err
		}
	}
	const remedy = `the organisations can assign subjects with "lacre responsibility transfer"`
	for _, subject := range named {
		if has, _ := state.ResponsibleBody(ledger, subject); has != "" { // Subjects has read it.
			return nil, fmt.Errorf("notified body %s is already responsible for %s; %s", has, subject, remedy)
		} else if first[subject] == nil {
			return nil, fmt.Errorf("the ledger has no first statement on %s that %s signed; %s", subject, body, remedy)
		}
	}
	if len(first) == 0 {
		return nil, errors.New("notified body " + body + " has nothing to claim; " + remedy)
	}
	return first, nil
}

// eachStatement visits the statements on subjects in the order of the log. It leaves their proofs to the ledger.
func (d *Desk) eachStatement(ctx context.Context, subjects []string, height uint64,
	visit func(*recordv1.ProvenRecord) error) error {
	return d.Network.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		for request := (&ledgerv1.ListStatementsRequest{Subjects: subjects, Height: &height, PageSize: 500}); ; {
			page, err := client.ListStatements(ctx, request)
			for i := 0; i < len(page.GetStatements()) && err == nil; i++ {
				err = visit(page.GetStatements()[i].GetRecord())
			}
			if request.PageToken = page.GetNextPageToken(); err != nil || request.PageToken == "" {
				return err
			}
		}
	})
}

// DraftSurveillance drafts m as the next statement on a market surveillance authority.
func (d *Desk) DraftSurveillance(ctx context.Context, m *recordv1.Surveillance) (*Draft, error) {
	ledger, err := d.Assigning(ctx)
	if err != nil {
		return nil, err
	}
	if m.Header, err = headerOn(ledger, record.SubjectSurveillance(m.GetAuthorityId())); err != nil {
		return nil, err
	}
	if err := state.CheckMeterDraft(ledger, m, nil, time.Now().UnixNano()); err != nil {
		return nil, err
	}
	return d.finishStatus(ctx, &batch.Known{Ledger: ledger}, m)
}

// headerOn returns the header of the next statement on a subject.
func headerOn(ledger *follower.Snapshot, subject string) (_ *recordv1.StatementHeader, err error) {
	place := statement.Place{NetworkID: ledger.Config().NetworkID}
	place.Sequence, place.Predecessor, err = state.NextStatement(ledger, subject)
	return place.Header(subject, time.Now()), err
}
