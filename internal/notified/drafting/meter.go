package drafting

import (
	"context"
	"crypto"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/register"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// MeterKeys are the public keys of a meter.
type MeterKeys struct {
	Key     []byte // the tagged key that verifies its samples
	TLSSPKI []byte // the digest of its TLS key
}

// A MeterStatus is a change of a meter's status. Times are Unix nanoseconds, and 0 if they were not given.
type MeterStatus struct {
	Meter       string
	Change      string // a key of statement.MeterActions, or batch.Resealed
	Reason      string
	At          int64       // for suspend, resume and decommission; the default is now
	Certificate Certificate // for verified and resealed
	LastIntact  int64       // for seal-broken
	Seal        string      // for resealed
	// NewKeys, if not nil, returns the keys that a resealed meter has from now on.
	NewKeys func() (MeterKeys, error)
}

// DraftMeterStatus drafts a change of a meter's status.
func (d *Desk) DraftMeterStatus(ctx context.Context, s MeterStatus) (*Draft, error) {
	action, ok := statement.MeterActions[s.Change]
	switch {
	case !ok && s.Change != batch.Resealed:
		return nil, wrong("", "unknown change %q; want suspend, resume, verified, seal-broken, resealed, "+
			"key-compromised or decommission", s.Change)
	case s.At != 0 && !statement.ChosenMeterBegin(action):
		return nil, wrong("at", "--at does not apply to %q", s.Change)
	case s.LastIntact != 0 && action != recordv1.MeterAction_METER_ACTION_SEAL_BROKEN:
		return nil, wrong("last-intact", "--last-intact applies only to \"seal-broken\"")
	case s.LastIntact > time.Now().UnixNano():
		return nil, wrong("last-intact", "--last-intact is %s, which is in the future", notation.Second(s.LastIntact))
	case s.Change == batch.Resealed:
		return d.online().draftResealed(ctx, s)
	case s.Seal != "" || s.NewKeys != nil:
		return nil, wrong("", "--seal and --new apply only to \"resealed\"; for a meter in service, use \"lacre meter "+
			"parameters\" or \"lacre meter rollover\"")
	}
	m := &recordv1.MeterStatus{MeterId: s.Meter, Action: action, Reason: s.Reason, EffectiveAtUnixNano: s.LastIntact}
	var err error
	switch verified := action == recordv1.MeterAction_METER_ACTION_VERIFIED; {
	case verified != s.Certificate.complete():
		return nil, wrong("", "\"verified\" needs --certificate, --from and --until; no other change takes them")
	case verified:
		if m.Verification, err = s.Certificate.verification(); err != nil {
			return nil, err
		}
	case statement.ChosenMeterBegin(action):
		m.EffectiveAtUnixNano = OrNow(s.At)
	}
	if m.Header, err = d.meterHeader(ctx, s.Meter); err != nil {
		return nil, err
	}
	known := &batch.Known{}
	if d.Offline == nil {
		known = d.listed(ctx, m)
		if err := d.checkIfPossible(ctx, known, m); err != nil {
			return nil, err
		}
	}
	return d.finishStatus(ctx, known, m)
}

// draftResealed drafts a re-verification. It needs a replica, because the statement repeats what the ledger has.
func (d *Desk) draftResealed(ctx context.Context, s MeterStatus) (*Draft, error) {
	s.Certificate.FromUnixNano = OrNow(s.Certificate.FromUnixNano)
	if s.Seal == "" || !s.Certificate.complete() {
		return nil, wrong("", "\"resealed\" needs --seal, --certificate and --until")
	}
	verification, err := s.Certificate.verification()
	if err != nil {
		return nil, err
	}
	m := &recordv1.MeterReverification{MeterId: s.Meter, Seal: s.Seal, Reason: s.Reason, Verification: verification}
	if s.NewKeys != nil {
		var keys MeterKeys
		if keys, err = s.NewKeys(); err != nil {
			return nil, err
		}
		m.Key, m.TlsSpki = keys.Key, keys.TLSSPKI
	}
	l, err := d.MeterLife(ctx, s.Meter)
	if err != nil {
		return nil, err
	}
	if m.Header, err = headerOn(l.Snapshot, record.SubjectMeter(s.Meter)); err != nil {
		return nil, err
	}
	if err := d.completeResealed(ctx, l.Meter, m); err != nil {
		return nil, err
	}
	known, err := d.checked(ctx, l.Snapshot, m)
	if err != nil {
		return nil, err
	}
	return d.finishStatus(ctx, known, m)
}

// completeResealed fills in what a re-verification takes from the ledger.
func (d *Desk) completeResealed(ctx context.Context, meter *statev1.Meter, m *recordv1.MeterReverification) error {
	return d.Network.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		return batch.CompleteReverification(ctx, client, meter, m)
	})
}

// finishStatus shows a statement, asks about likely mistakes, and returns its draft.
func (d *Desk) finishStatus(ctx context.Context, known *batch.Known, m proto.Message) (*Draft, error) {
	_, e, err := statement.NewDraft(m)
	if err != nil {
		return nil, err
	}
	b := batch.Batch{e}
	text, err := b.Text(statement.BuiltIn, known)
	if err != nil {
		return nil, err
	}
	d.show(ctx, b, known.Ledger, strings.TrimSuffix(text, "\n"))
	if err := d.ask(b, known); err != nil {
		return nil, err
	}
	return d.Noted(ctx, known, m)
}

// meterHeader returns the header of the next statement on a meter.
func (d *Desk) meterHeader(ctx context.Context, id string) (*recordv1.StatementHeader, error) {
	if err := CheckMeterID(id); err != nil {
		return nil, err
	}
	return d.Header(ctx, record.SubjectMeter(id))
}

// DraftRollover drafts the change to new keys, which sign a meter's samples from firstCounter on.
func (d *Desk) DraftRollover(ctx context.Context, meter string, keys MeterKeys, firstCounter uint64) (*Draft, error) {
	header, err := d.meterHeader(ctx, meter)
	if err != nil {
		return nil, err
	}
	m := &recordv1.MeterKeyRollover{Header: header, MeterId: meter, Key: keys.Key, FirstCounter: firstCounter,
		TlsSpki: keys.TLSSPKI}
	if d.Offline == nil {
		if err := d.checkIfPossible(ctx, d.listed(ctx, m), m); err != nil {
			return nil, err
		}
	}
	return Plain(m)
}

// A Batch is a table with one line for each meter.
type Batch struct {
	Change      string // one of batch.Changes
	Name        string // of the table's file, for messages
	Rows        *batch.Table
	StationKeys *batch.Table      // confirms the keys of charging stations; may be nil
	ForAll      map[string]string // default for empty cells, by column
	Ignore      []string          // columns to leave out
	// Keys returns a meter's keys if the table does not provide them.
	Keys func(meter string) (crypto.PublicKey, identity.SPKI, error)
}

// tableDrafting connects the drafting of a table to a ledger.
func (d *Desk) tableDrafting(ctx context.Context, t Batch, ledger *follower.Snapshot) (*batch.Drafting, error) {
	table := &batch.Drafting{Change: t.Change, Now: time.Now().Truncate(time.Millisecond), Keys: t.Keys,
		ForAll: t.ForAll, Ignore: t.Ignore, StationKeys: t.StationKeys, Simulated: d.Simulated}
	err := d.Network.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
		table.Modules, err = typeapproval.Modules(ctx, client, table.Now)
		return err
	})
	if err != nil {
		return nil, err
	}
	table.Ledger, table.NetworkID = ledger, ledger.Config().NetworkID
	table.Load = func(meters []string) error { return loadMeters(ctx, ledger, meters) }
	table.Listed = func(meters []string) (rows map[string]*ledgerv1.ListedMeter, err error) {
		err = d.Network.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
			rows, err = register.Find(ctx, client, table.Now, meters, nil)
			return err
		})
		return rows, err
	}
	table.Complete = func(meter *statev1.Meter, m *recordv1.MeterReverification) error {
		return d.completeResealed(ctx, meter, m)
	}
	return table, nil
}

// DraftBatch drafts a statement about each meter of a table. Faults in cells are reported as a batch.FaultsError.
func (d *Desk) DraftBatch(ctx context.Context, t Batch) (*Draft, error) {
	ledger, err := d.Network.Certified(ctx, d.NetworkID)
	if err != nil {
		return nil, err
	}
	table, err := d.tableDrafting(ctx, t, ledger)
	if err != nil {
		return nil, err
	}
	table.Stated = func(id string, meter *statev1.Meter) ([]receipt.Stated, error) {
		if meter.GetLastCorrection() == nil {
			return nil, nil
		}
		life, err := d.on(ledger).MeterLife(ctx, id)
		if err != nil {
			return nil, err
		}
		return life.Stated(), nil
	}
	undated := make(map[string]bool)
	table.Begin = func(id string, meter *statev1.Meter) int64 {
		undated[id] = true
		return earliest(meter, table.Now)
	}
	var warnings []string
	table.Defaults = func(m *statement.Meter, schema *approval.Schema, given func(string) bool) {
		for _, text := range d.fillDefaults(m, schema, given) {
			if !slices.Contains(warnings, text) {
				warnings = append(warnings, text)
			}
		}
	}

	if unused := table.Unused(t.Rows); len(unused) > 0 {
		d.note("%s is a list of meters; %q does not use its columns %s", t.Name, t.Change, strings.Join(unused, ", "))
	}
	messages, err := table.Draft(t.Rows)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.Name, err)
	}
	d.warn(warnings)

	known, err := d.scheduled(ctx, ledger, table.Now, undated, messages...)
	if err != nil {
		return nil, err
	}
	if messages, err = d.carryDoubts(ctx, ledger, messages, nil); err != nil {
		return nil, err
	}
	draft, b, err := d.noted(ctx, known, messages)
	if err != nil {
		return nil, err
	}
	if draft.Schemas, err = typeapproval.Schemas("", ledger); err != nil {
		return nil, err
	}
	list, err := b.Summary(draft.Schemas, known)
	if err != nil {
		return nil, err
	}
	d.show(ctx, b, ledger, fmt.Sprintf("%s\ndigest of all %d statements  %s", list, len(b), draft.Digest))
	if err := d.ask(b, known); err != nil {
		return nil, err
	}
	return draft, nil
}
