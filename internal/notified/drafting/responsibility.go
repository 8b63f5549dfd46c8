package drafting

import (
	"context"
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
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/platform/follower"
)

const (
	// maxClaims keeps a file of claims, each with a statement and its proof, well below batch.MaxFileBytes.
	maxClaims = 20_000

	subjectsPerRequest = 1000
	statementsPerPage  = 500
)

// Subjects returns the subjects of all meters, modules and tables by responsible body, sorted. Those without a body are
// under "". Tables that are only reserved, or only named by a meter, are included.
func Subjects(ctx context.Context, ledger *follower.Snapshot) (map[string][]string, error) {
	if err := ledger.Load(ctx, state.WithPrefix(state.PrefixAssignment)); err != nil {
		return nil, err
	}
	subjects, err := allSubjects(ctx, ledger)
	if err != nil {
		return nil, err
	}
	byBody := make(map[string][]string)
	for _, subject := range subjects {
		body, err := state.ResponsibleBody(ledger, subject)
		if err != nil {
			return nil, err
		}
		byBody[body] = append(byBody[body], subject)
	}
	return byBody, nil
}

// subjectSources lists the state keys that end in the id of a subject.
var subjectSources = []struct{ keyPrefix, subjectPrefix string }{
	{state.PrefixMeter, "meter/"},
	{state.PrefixAlgorithm, "algorithm/"},
	{state.PrefixTable, "table/"},
	{state.PrefixReserved, "table/"},
	{state.PrefixAssignment + "table/", "table/"},
}

// allSubjects returns the subjects in subjectSources and the tables that meters name, sorted.
func allSubjects(ctx context.Context, ledger *follower.Snapshot) ([]string, error) {
	subjects := make(map[string]bool)
	nowUnixNano := time.Now().UnixNano()
	for _, source := range subjectSources {
		err := ledger.Scan(ctx, state.WithPrefix(source.keyPrefix), func(key string, value []byte) error {
			id := strings.TrimPrefix(key, source.keyPrefix)
			subjects[source.subjectPrefix+id] = true
			if source.keyPrefix == state.PrefixMeter {
				return addNamedTables(subjects, value, nowUnixNano)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return slices.Sorted(maps.Keys(subjects)), nil
}

// addNamedTables adds to subjects the tables that a meter's current and scheduled parameters name.
func addNamedTables(subjects map[string]bool, storedMeter []byte, nowUnixNano int64) error {
	meter := new(statev1.Meter)
	if err := proto.Unmarshal(storedMeter, meter); err != nil {
		return err
	}
	times := []int64{nowUnixNano}
	for _, version := range meter.GetParameters() {
		if from := version.GetFromUnixNano(); from > nowUnixNano {
			times = append(times, from)
		}
	}
	for _, at := range times {
		parameters, err := state.ParametersAt(meter, at)
		if err != nil {
			return err
		}
		if parameters.NationalTable != "" {
			subjects[record.SubjectTable(parameters.NationalTable)] = true
		}
	}
	return nil
}

// Unpublished reports whether subject is a table that has no version.
func Unpublished(ledger *follower.Snapshot, subject string) bool {
	id, isTable := strings.CutPrefix(subject, record.SubjectTable(""))
	if !isTable {
		return false
	}
	table, err := state.GetTable(ledger, id)
	return err == nil && table == nil
}

// LedgerWithAssignments returns the certified ledger, or an error if its record version has no responsible bodies.
func (d *Desk) LedgerWithAssignments(ctx context.Context) (*follower.Snapshot, error) {
	ledger, err := d.Network.Certified(ctx, d.NetworkID)
	if err != nil {
		return nil, err
	}
	if !assigns(ledger) {
		return nil, fmt.Errorf("the network has record version %d, so any notified body decides about everything; "+
			`raise it with "lacre network change draft --record-version 6"`, ledger.Config().Message.GetRecordVersion())
	}
	return ledger, nil
}

// A ResponsibilityRequest asks to make a notified body responsible for subjects.
type ResponsibilityRequest struct {
	Claim  bool // the body claims the subjects; otherwise the organisations transfer them
	Body   string
	Reason string
	// Subjects are as the user typed them, and may have the form module/NAME. A claim without subjects is for
	// everything that the body may claim.
	Subjects []string
}

// DraftResponsibility drafts a claim or a transfer for each subject of request.
func (d *Desk) DraftResponsibility(ctx context.Context, request ResponsibilityRequest) (*Draft, error) {
	ledger, err := d.LedgerWithAssignments(ctx)
	if err != nil {
		return nil, err
	}
	if ledger.Config().NotifiedBody(request.Body) == nil {
		return nil, wrong("", `%.80q is not a notified body of the network; see "lacre responsibility list"`,
			request.Body)
	}
	subjects := make([]string, len(request.Subjects))
	for i, typed := range request.Subjects {
		subjects[i], err = d.resolveSubject(ctx, ledger, typed, request.Claim)
		if err != nil {
			return nil, err
		}
	}

	var messages []proto.Message
	if request.Claim {
		messages, err = d.buildClaims(ctx, ledger, request, subjects)
	} else {
		messages, err = buildTransfers(ledger, request, subjects)
	}
	if err != nil {
		return nil, err
	}
	draft, drafted, err := d.noted(ctx, &batch.Known{Ledger: ledger}, messages)
	if err != nil {
		return nil, err
	}
	d.show(ctx, drafted, ledger, `"lacre statement show FILE" lists the statements.`)
	return draft, nil
}

// resolveSubject returns the subject that the user typed, in the ledger's form. A claim cannot be for a group.
func (d *Desk) resolveSubject(ctx context.Context, ledger *follower.Snapshot,
	typed string, claim bool) (string, error) {
	kind, id, _ := strings.Cut(typed, "/")
	isGroup := (kind == "body" && id != "") || typed == record.SubjectUnassigned
	switch {
	case kind == "module" || kind == "algorithm":
		module, err := d.Approved(ctx, id)
		return record.SubjectAlgorithm(module), err
	case (kind == "meter" || kind == "table") && record.CheckID(id) == nil:
		if Unpublished(ledger, typed) {
			d.note(warn.Refusal+"%s has no version on the ledger; check its id", typed)
		}
		return typed, nil
	case isGroup && !claim:
		return typed, checkGroupHasSubjects(ctx, ledger, typed, id)
	default:
		return "", wrong("",
			"%.80q is not meter/ID, module/NAME, table/ID or, for a transfer, body/ID or unassigned", typed)
	}
}

// checkGroupHasSubjects refuses a transfer of group that would move nothing. The group is all subjects of body or, if
// that is empty, the unassigned ones.
func checkGroupHasSubjects(ctx context.Context, ledger *follower.Snapshot, group, body string) error {
	byBody, err := Subjects(ctx, ledger)
	if err != nil {
		return err
	}
	for _, subject := range byBody[body] {
		unreserved := body == "" && Unpublished(ledger, subject) // such a table must be transferred by name
		if !unreserved {
			return nil
		}
	}
	return wrong("", `%.80q has nothing to transfer; see "lacre responsibility list"`, group)
}

// statementOn returns the part of the statement on subject that a claim and a transfer have in common.
func (r ResponsibilityRequest) statementOn(ledger *follower.Snapshot,
	subject string) (*recordv1.Responsibility, error) {
	header, err := headerOn(ledger, record.SubjectResponsibility(subject))
	if err != nil {
		return nil, err
	}
	return &recordv1.Responsibility{Header: header, About: subject, NotifiedBody: r.Body, Reason: r.Reason}, nil
}

// buildTransfers returns a transfer of each of subjects, and checks that the ledger would accept it.
func buildTransfers(ledger *follower.Snapshot, request ResponsibilityRequest,
	subjects []string) ([]proto.Message, error) {
	var transfers []proto.Message
	for _, subject := range subjects {
		transfer, err := request.statementOn(ledger, subject)
		if err != nil {
			return nil, err
		}
		if err := state.CheckMeterDraft(ledger, transfer, nil, time.Now().UnixNano()); err != nil {
			return nil, err
		}
		transfers = append(transfers, transfer)
	}
	return transfers, nil
}

// buildClaims returns a claim to each subject in named or, if that is empty, to each that the body may claim.
func (d *Desk) buildClaims(ctx context.Context, ledger *follower.Snapshot, request ResponsibilityRequest,
	named []string) ([]proto.Message, error) {
	proofs, err := d.findClaimProofs(ctx, ledger, request.Body, named)
	if err != nil {
		return nil, err
	}
	if err := proofs.checkComplete(ledger, request.Body, named); err != nil {
		return nil, err
	}
	var claims []proto.Message
	for _, subject := range slices.Sorted(maps.Keys(proofs)) {
		claim, err := request.statementOn(ledger, subject)
		if err != nil {
			return nil, err
		}
		claim.First = proofs[subject]
		claim.Height = ledger.Head().Height
		claims = append(claims, claim)
	}
	return claims, nil
}

// claimProofs maps each subject that a body may claim to its first statement, which proves the claim.
type claimProofs map[string]*recordv1.ProvenRecord

// findClaimProofs searches the subjects in named for those that body may claim. If named is empty, it searches all
// unassigned subjects, until it has found about maxClaims.
func (d *Desk) findClaimProofs(ctx context.Context, ledger *follower.Snapshot, body string,
	named []string) (claimProofs, error) {
	byBody, err := Subjects(ctx, ledger)
	if err != nil {
		return nil, err
	}
	candidates := byBody[""]
	if len(named) > 0 {
		candidates = slices.DeleteFunc(candidates, func(s string) bool { return !slices.Contains(named, s) })
	}

	proofs := make(claimProofs)
	seen := make(map[string]bool) // the subjects whose first statement has been visited
	for chunk := range slices.Chunk(candidates, subjectsPerRequest) {
		if len(named) == 0 && len(proofs) >= maxClaims {
			d.note(warn.Remaining +
				"the file is full; once it is recorded, repeat this command for the remaining subjects")
			break
		}
		visit := func(proven *recordv1.ProvenRecord) error {
			parsed, err := record.Parse(proven.GetRecord())
			if err != nil {
				return err
			}
			signed := record.ToEnvelope(parsed.GetStatement())
			subject, err := state.SubjectOf(signed)
			if err != nil {
				return err
			}
			if seen[subject] || !slices.Contains(chunk, subject) {
				return nil
			}
			seen[subject] = true
			claimant, err := state.Claimant(ledger, ledger.Config(), signed)
			if err != nil {
				return err
			}
			if claimant == body {
				proofs[subject] = proven
			}
			return nil
		}
		if err := d.eachStatement(ctx, chunk, ledger.Head().Height, visit); err != nil {
			return nil, err
		}
	}
	return proofs, nil
}

// checkComplete returns an error if body cannot claim one of the subjects in named, or has nothing to claim.
func (p claimProofs) checkComplete(ledger *follower.Snapshot, body string, named []string) error {
	const advice = `the organisations can assign subjects with "lacre responsibility transfer"`
	for _, subject := range named {
		current, _ := state.ResponsibleBody(ledger, subject) // Subjects has already read it without an error
		if current != "" {
			return fmt.Errorf("notified body %s is already responsible for %s; %s", current, subject, advice)
		}
		if p[subject] == nil {
			return fmt.Errorf("the ledger has no first statement on %s that %s signed; %s", subject, body, advice)
		}
	}
	if len(p) == 0 {
		return fmt.Errorf("notified body %s has nothing to claim; %s", body, advice)
	}
	return nil
}

// eachStatement visits the statements on subjects in the order of the log. It does not verify their proofs; the ledger
// does that when it receives a claim.
func (d *Desk) eachStatement(ctx context.Context, subjects []string, height uint64,
	visit func(*recordv1.ProvenRecord) error) error {
	return d.Network.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		request := &ledgerv1.ListStatementsRequest{Subjects: subjects, Height: &height, PageSize: statementsPerPage}
		for {
			page, err := client.ListStatements(ctx, request)
			if err != nil {
				return err
			}
			for _, listed := range page.GetStatements() {
				if err := visit(listed.GetRecord()); err != nil {
					return err
				}
			}
			if page.GetNextPageToken() == "" {
				return nil
			}
			request.PageToken = page.GetNextPageToken()
		}
	})
}

// DraftSurveillance drafts m as the next statement on a market surveillance authority.
func (d *Desk) DraftSurveillance(ctx context.Context, m *recordv1.Surveillance) (*Draft, error) {
	ledger, err := d.LedgerWithAssignments(ctx)
	if err != nil {
		return nil, err
	}
	m.Header, err = headerOn(ledger, record.SubjectSurveillance(m.GetAuthorityId()))
	if err != nil {
		return nil, err
	}
	if err := state.CheckMeterDraft(ledger, m, nil, time.Now().UnixNano()); err != nil {
		return nil, err
	}
	return d.finishStatus(ctx, &batch.Known{Ledger: ledger}, m)
}

// headerOn returns the header of the next statement on a subject.
func headerOn(ledger *follower.Snapshot, subject string) (*recordv1.StatementHeader, error) {
	place, err := placeOn(ledger, subject)
	return place.Header(subject, time.Now()), err
}
