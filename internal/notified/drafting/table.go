package drafting

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/forensic"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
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
	if id := m.GetTableId(); id != "" && statement.TableID(id) == "" {
		return nil, wrong("", "a table cannot have the id %q, because --table %[1]s means no table: choose another id", id)
	}
	var questions []statement.Question
	if band := nationaltable.Unlikely(m); band != "" {
		questions = append(questions, statement.Question{Answer: statement.OddNumbers, Text: fmt.Sprintf(
			"the table permits an error of %s: are its numbers in steps of %s?", band,
			approval.Field{Unit: m.GetUnit(), Scale: int(m.GetScale())}.Step())})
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
			questions = append(questions, unmeasured(why))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := d.User.Ask(distinct(questions)); err != nil {
		return nil, err
	}
	d.note("table %s version %d, valid from %s", m.GetTableId(), m.GetVersion(), notation.Second(validFromUnixNano))
	return d.online().Noted(ctx, &batch.Known{}, m)
}

func unmeasured(why string) statement.Question {
	return statement.Question{Answer: statement.OddTable, Text: "no approved module measures " + why}
}

// askIfUnmeasured asks the signer of a table if no approved module measures its value.
func (d *Desk) askIfUnmeasured(basis *signers.Basis, payload []byte) error {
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
		return d.User.Ask([]statement.Question{unmeasured(why)})
	}
	return nil
}
