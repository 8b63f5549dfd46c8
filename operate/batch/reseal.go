package batch

import (
	"context"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// CompleteReverification fills in the fields of a re-verification that come from the ledger. If the meter gets a new
// key, this is the key's first counter. Otherwise it is the reports that allow the meter to keep its key. The replica
// is not trusted, because the state transition checks both.
func CompleteReverification(ctx context.Context, client ledgerv1.LedgerServiceClient, meter *statev1.Meter,
	m *recordv1.MeterReverification) error {
	if len(m.GetKey()) > 0 {
		answer, err := client.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: m.GetMeterId()})
		m.FirstCounter = max(answer.GetNewestCounter()+1, state.FirstCounter(meter))
		return err
	}
	if !meter.GetBarred() {
		return nil // there is no report, and the transition explains the refusal
	}
	m.Reports = nil
	for _, index := range slices.Backward(meter.GetStatements()) {
		answer, err := client.GetRecord(ctx, &ledgerv1.GetRecordRequest{Index: index})
		if err != nil {
			return err
		}
		r, err := record.Parse(answer.GetRecord())
		if err != nil {
			return err
		}
		payload, status := r.GetStatement().GetPayload(), new(recordv1.MeterStatus)
		if err := record.Decode(payload, record.MaxBytes, status); err != nil {
			return fmt.Errorf("record %d is not a status of meter %s: %w", index, m.GetMeterId(), err)
		}
		m.Reports = slices.Insert(m.Reports, 0, payload)
		// A decommissioning that was later corrected may follow the statement that barred the meter.
		if status.GetAction() != recordv1.MeterAction_METER_ACTION_DECOMMISSION {
			break
		}
	}
	return nil
}

// reverification returns the re-verification that a line describes. It records faults in l.
func (d *Drafting) reverification(l *line, id string, place statement.Place) (*recordv1.MeterReverification, error) {
	before := len(*l.faults)
	l.needs("seal")
	m := &recordv1.MeterReverification{Header: place.Header(record.SubjectMeter(id), d.Now), MeterId: id,
		Seal: l.seal(), Verification: d.verification(l), Reason: l.text("reason")}
	var keys statement.Meter
	switch {
	case l.has("public-key") != l.has("tls-spki"):
		l.fault("tls-spki", "a new key needs both public-key and tls-spki, but tls-spki may be \"none\"")
	case l.has("public-key") && l.keys(&keys, nil):
		kind, err := sample.KindOf(keys.Public)
		if err != nil {
			return nil, err
		}
		key, err := signature.KeyOf(kind, keys.Public)
		if err != nil {
			return nil, err
		}
		m.Key = key.Bytes()
		if !digest.Digest(keys.TLS).IsZero() {
			m.TlsSpki = keys.TLS[:]
		}
	}
	if len(*l.faults) > before {
		return m, nil
	}
	meter, err := state.GetMeter(d.Ledger, id)
	if err != nil {
		return nil, err
	}
	if old, err := state.ParametersAt(meter, d.Now.UnixNano()); err == nil && l.listing && isExported(m.Seal, old.Seal) {
		m.Seal = old.Seal // the cell was not edited
	}
	return m, d.Complete(meter, m)
}

// reverification returns the seal and the end of the verification that a re-verification replaces.
func (k *Known) reverification(m *recordv1.MeterReverification) (*Before, error) {
	b, err := k.status(&recordv1.MeterStatus{MeterId: m.GetMeterId(), Verification: m.GetVerification()})
	if err != nil || b == nil {
		return nil, err
	}
	old, _ := b.Message.(*recordv1.MeterStatus) // status returns no other type
	b.Message, b.Seal = &recordv1.MeterReverification{Seal: b.Seal, Verification: old.GetVerification()}, ""
	return b, nil
}
