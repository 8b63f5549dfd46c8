package drafting

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/review/ranges"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// A Registration is a new meter.
type Registration struct {
	// Meter describes the meter. Its Verification, Module and Parameters are ignored.
	Meter              statement.Meter
	Module             string            // name or digest of an approved module; empty for the usual one
	Parameters         map[string]string // of the module, with their units
	SpacingMillimetres int64             // if it is given, Parameters must not have it
	Certificate        Certificate       // valid from now, unless it has a beginning
	ValidDays          int               // used if Certificate has no end
	// Given reports whether the user entered a field, by its flag's name. It must have entered those of
	// [statement.FactsOf].
	Given func(field string) bool
	// Immediate is set if the caller signs and submits at once. The ledger then does the checks, and the draft has
	// no notes.
	Immediate bool
}

// DraftRegistration drafts the registration of a meter.
func (d *Desk) DraftRegistration(ctx context.Context, r Registration) (*Draft, error) {
	d = d.online()
	var err error
	if r.Meter.Verification, err = r.verification(time.Now().Truncate(time.Second)); err != nil {
		return nil, err
	}
	m, module, err := d.registration(ctx, r)
	if err != nil {
		return nil, err
	}
	schemas := func(digest.Digest) (*approval.Schema, string) {
		return &module.Schema, fmt.Sprintf("by the approval of module %s %s", module.Name, module.Version)
	}
	file, e, err := statement.NewDraft(m)
	if err != nil {
		return nil, err
	}
	text, err := statement.TextBy(e, schemas)
	if err != nil {
		return nil, err
	}
	d.show(ctx, batch.Batch{e}, nil, strings.TrimSuffix(text, "\n"))

	known := d.listed(ctx, m)
	var questions []statement.Question
	ledger := d.ledgerIfPossible(ctx, known)
	if ledger != nil {
		known.Ledger = ledger
	} else if m.GetNationalTable() != "" {
		if questions, err = d.tableByApprover(ctx, m.GetNationalTable()); err != nil {
			return nil, err
		}
	}
	if err := d.ask(batch.Batch{e}, known, questions...); err != nil {
		return nil, err
	}

	if r.Immediate {
		if err := AskAboutControls(d.User, m); err != nil {
			return nil, err
		}
		err := d.oversee(ledger, batch.Batch{e}, []*batch.Note{{}})
		return &Draft{File: file, Digest: e.Digest(), Messages: []proto.Message{m}, Schemas: schemas}, err
	}
	if ledger != nil {
		if err := checkDrafts(ctx, ledger, known, m); err != nil {
			return nil, err
		}
	}
	draft, err := d.Noted(ctx, known, m)
	if err != nil {
		return nil, err
	}
	draft.Schemas = schemas
	return draft, nil
}

// tableByApprover is like tableQuestions without a replica. It can only find out whether the table exists.
func (d *Desk) tableByApprover(ctx context.Context, id string) ([]statement.Question, error) {
	place, err := d.Place(ctx, record.SubjectTable(id))
	if err != nil {
		return nil, fmt.Errorf("look up the national table %s: %w", id, err)
	}
	if place.Sequence == 1 {
		return []statement.Question{{Answer: statement.OddTable, Text: missingTable(id, nil)}}, nil
	}
	d.note("not checked whether the national table %s matches the module; \"lacre table list\" shows what it is "+
		"about", id)
	return nil, nil
}

// verification returns the period that is certified.
func (r *Registration) verification(now time.Time) (*recordv1.Verification, error) {
	c, start := r.Certificate, now
	if c.FromUnixNano != 0 {
		start = time.Unix(0, c.FromUnixNano)
	}
	c.FromUnixNano = cmp.Or(c.FromUnixNano, now.Add(-time.Minute).UnixNano())
	c.UntilUnixNano = cmp.Or(c.UntilUnixNano, start.UTC().AddDate(0, 0, r.ValidDays).UnixNano())
	return c.verification()
}

// registration builds the statement from r and from what the ledger has.
func (d *Desk) registration(ctx context.Context,
	r Registration) (_ *recordv1.MeterRegistration, module typeapproval.Module, err error) {
	var place statement.Place
	var modules []typeapproval.Module
	m, now := r.Meter, time.Now()
	err = d.Network.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
		if place, err = statement.PlaceOf(ctx, client, record.SubjectMeter(m.ID)); err != nil {
			return err
		}
		modules, err = typeapproval.Modules(ctx, client, now)
		return err
	})
	if err != nil {
		return nil, module, err
	}
	if module, err = typeapproval.Choose(modules, r.Module); err != nil {
		return nil, module, wrong("module", "--module: %w", err)
	}

	values, err := r.values(&module.Schema, d.Simulated)
	if err != nil {
		return nil, module, err
	}
	m.NationalTable = statement.TableID(m.NationalTable)
	warnings := d.fillDefaults(&m, &module.Schema, r.Given)
	if d.Simulated && r.Certificate.FromUnixNano == 0 && slices.ContainsFunc(module.Schema.Values, isTime) {
		m.Verification.ValidFromUnixNano = time.Unix(schema.Earliest, 0).UnixNano() // simulated periods are in the past
	}
	m.Module = module.Digest
	if m.Parameters, err = statement.Parameters(&module.Schema, values, nil); err != nil {
		return nil, module, wrong("parameter", "--parameter: %w", err)
	}

	draft, err := statement.Registration(place, now, m)
	if err != nil {
		return nil, module, err
	}
	if err := refuseExcesses(ranges.Exceeded(ranges.Stated(draft, draft.GetChannels()))); err != nil {
		return nil, module, err
	}
	d.warn(warnings)
	return draft, module, nil
}

// values returns the module's parameters that the user stated. It fails if a fact about the meter is missing.
func (r *Registration) values(schema *approval.Schema, simulated bool) (map[string]string, error) {
	values := make(map[string]string)
	maps.Copy(values, r.Parameters)
	_, hasNamedSpacing := values[statement.Spacing]
	switch {
	case r.Given("spacing") && !hasSpacing(schema):
		return nil, wrong("spacing", "the module has no parameter %s: leave --spacing out", statement.Spacing)
	case r.Given("spacing") && hasNamedSpacing:
		return nil, wrong("spacing", "give --spacing or --parameter %s, not both", statement.Spacing)
	case r.Given("spacing"):
		values[statement.Spacing] = fmt.Sprintf("%d mm", r.SpacingMillimetres)
	case simulated && !hasNamedSpacing && hasSpacing(schema) && onRoad(schema):
		values[statement.Spacing] = fmt.Sprintf("%d mm", netdir.SpacingMillimetres)
	}

	facts := statement.FactsOf(schema, simulated)
	var missing []string
	for _, field := range slices.DeleteFunc(facts.Fields, r.Given) {
		missing = append(missing, factFlags[field])
	}
	for _, f := range facts.Parameters {
		if _, stated := values[f.Name]; !stated {
			missing = append(missing, parameterFlag(schema, f))
		}
	}
	if len(missing) > 0 {
		return nil, wrong("", "these facts about the meter decide its values and have no default, so give %s",
			strings.Join(missing, ", "))
	}
	return values, nil
}

// factFlags shows how to state each field of [statement.Facts].
var factFlags = map[string]string{
	"rate":     "--rate HZ",
	"channels": "--channels N",
	"table":    "--table ID or --table " + statement.NoTable,
}

// parameterFlag shows how to state a parameter.
func parameterFlag(schema *approval.Schema, f approval.Field) string {
	switch {
	case f.Name == statement.Spacing && onRoad(schema):
		return "--spacing MM"
	case f.Unit == "1" || f.Unit == "":
		return "--parameter " + f.Name + "=N"
	}
	return fmt.Sprintf(`--parameter "%s=N %s"`, f.Name, f.Unit)
}

func isTime(f approval.Field) bool { return f.Unit == schema.UnixTime }
