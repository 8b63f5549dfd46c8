package drafting

import (
	"context"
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
