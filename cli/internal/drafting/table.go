package drafting

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/forensic"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/nationaltable"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// DraftTable drafts m as the next version of a national table, for captures from validFromUnixNano on.
func (d *Desk) DraftTable(ctx context.Context, m *recordv1.NationalTable, validFromUnixNano int64) (*Draft, error) {
	if band := nationaltable.Unlikely(m); band != "" {
		d.note("warning: the table permits an error of %s: are its numbers in steps of %s?", band,
			approval.Field{Unit: m.GetUnit(), Scale: int(m.GetScale())}.Step())
	}
	subject := record.SubjectTable(m.GetTableId())
	err := d.Network.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
		place, err := statement.PlaceOf(ctx, client, subject)
		if err != nil {
			return err
		}
		m.Header = place.Header(subject, time.Now())
		m.Version, m.ValidFromUnixNano = uint32(place.Sequence), validFromUnixNano
		values, err := typeapproval.Values(ctx, client)
		if why, _ := nationaltable.Unmeasured(m, values); err == nil && why != "" {
			d.note("warning: no approved module measures %s", why)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	d.note("table %s version %d, valid from %s", m.GetTableId(), m.GetVersion(), notation.Second(validFromUnixNano))
	return d.online().Noted(ctx, &batch.Known{}, m)
}

// warnOfTable warns if the newest version of a table is about a value that a module does not measure.
func (d *Desk) warnOfTable(ctx context.Context, id string, module typeapproval.Module) error {
	if d.NoReplica {
		d.note("not checked whether the national table %s matches the module; \"lacre table list\" shows what it is "+
			"about", id)
		return nil
	}
	snapshot, err := d.Network.Certified(ctx, d.NetworkID)
	if err != nil {
		d.note("not checked whether the national table %s matches the module: %v", id, err)
		return nil
	}
	m, err := nationaltable.Newest(snapshot, id)
	if err != nil || m == nil {
		return err
	}
	if why, _ := nationaltable.Unmeasured(m, module.Schema.Values); why != "" {
		d.note("warning: module %s does not measure %s", module, why)
	}
	return nil
}

// askAboutTables asks the user about new parameters whose national table does not apply to their module, as happens
// when a new version changes the unit or the scale of its value. It asks once for each pair of table and module.
func (d *Desk) askAboutTables(ledger state.View, messages []proto.Message) error {
	type pair struct {
		table  string
		module digest.Digest
	}
	seen := make(map[pair]bool)
	var questions []statement.Question
	for _, m := range messages {
		p, ok := m.(*recordv1.MeterParameters)
		if !ok || p.GetNationalTable() == "" {
			continue
		}
		used := pair{p.GetNationalTable(), digest.Digest(p.GetAlgorithm())}
		if seen[used] {
			continue
		}
		seen[used] = true
		why, err := unmeasured(ledger, used.table, used.module)
		if err != nil {
			return err
		}
		if why != "" {
			questions = append(questions, statement.Question{Answer: statement.OddNumbers,
				About: record.SubjectMeter(p.GetMeterId()), Text: "is the national table right? " + why})
		}
	}
	return d.User.Ask(questions)
}

// unmeasured explains why a table does not apply to a module. It returns "" if it does, or if the ledger lacks either.
func unmeasured(ledger state.View, id string, module digest.Digest) (string, error) {
	table, err := nationaltable.Newest(ledger, id)
	if err != nil || table == nil {
		return "", err
	}
	terms, err := typeapproval.Approved(ledger, module)
	if err != nil || terms == nil {
		return "", err
	}
	why, _ := nationaltable.Unmeasured(table, terms.Schema.Values)
	if why == "" {
		return "", nil
	}
	return fmt.Sprintf("Module %s %s does not measure %s", terms.ModuleName, terms.ModuleVersion, why), nil
}

// warnOfUnmeasured warns the signer of a table if no approved module measures its value.
func (d *Desk) warnOfUnmeasured(basis *signers.Basis, payload []byte) error {
	m := new(recordv1.NationalTable)
	if err := proto.Unmarshal(payload, m); err != nil {
		return err
	}
	if basis == nil || basis.Certified == nil {
		name, _ := forensic.Subject(m)
		d.note("not checked whether an approved module measures %q: --online asks the ledger", name)
		return nil
	}
	values, err := typeapproval.ValuesOn(basis.Certified)
	if err != nil {
		return err
	}
	if why, _ := nationaltable.Unmeasured(m, values); why != "" {
		d.note("warning: no approved module measures %s", why)
	}
	return nil
}
