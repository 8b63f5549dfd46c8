package drafting

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/parameters"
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

// Parameters is a change of a meter's parameters. Nil fields keep their value from the ledger.
type Parameters struct {
	Meter      string
	Reason     string
	AtUnixNano int64             // first capture time to which they apply; 0 means the default
	Postpone   bool              // the default time leaves time to sign, even in a script
	Named      map[string]string // some parameters of the module, with their units
	Values     []int64           // all parameters of the module, instead of Named

	Module                    *string // name or digest of an approved module
	SampleRateMillihertz      *uint64
	Site, Seal, NationalTable *string
	LatitudeE7, LongitudeE7   *int32
	Lane                      *uint32
}

// DraftParameters drafts the next version of a meter's parameters.
func (d *Desk) DraftParameters(ctx context.Context, p Parameters) (*Draft, error) {
	d = d.online()
	now := time.Now().Truncate(time.Millisecond)
	p.AtUnixNano = cmp.Or(p.AtUnixNano, now.UnixNano())
	l, err := d.MeterLife(ctx, p.Meter)
	if err != nil {
		return nil, err
	}
	m, err := d.nextParameters(l, p)
	if err != nil {
		return nil, err
	}
	m.MeterId, m.EffectiveAtUnixNano = p.Meter, p.AtUnixNano
	if m.Header, err = d.meterHeader(ctx, p.Meter); err != nil {
		return nil, err
	}
	known, err := d.scheduled(ctx, l.Snapshot, now, p.Postpone, m)
	if err != nil {
		return nil, err
	}
	d.note("meter %s: version %d of the parameters, for measurements from %s on", p.Meter, m.GetVersion(),
		notation.Second(m.GetEffectiveAtUnixNano()))
	if err := d.User.Ask(statement.OddParameters(m, known.Schemas(statement.BuiltIn))); err != nil {
		return nil, err
	}
	return d.Noted(ctx, known, m)
}

// nextParameters applies p to the meter's newest parameters, and notes the resulting values.
func (d *Desk) nextParameters(l *MeterLife, p Parameters) (*recordv1.MeterParameters, error) {
	if len(p.Named) > 0 && p.Values != nil {
		return nil, wrong("values", "give --values (all parameters) or --parameter (some of them), not both")
	}
	var module digest.Digest
	if p.Module != nil {
		var err error
		if module, err = moduleOn(l.Snapshot, *p.Module, time.Unix(0, p.AtUnixNano)); err != nil {
			return nil, wrong("module", "--module: %w", err)
		}
	}
	m, terms, err := parameters.Next(l.Snapshot, l.Meter, p.Named, func(m *recordv1.MeterParameters) {
		m.Reason = p.Reason
		if p.Module != nil {
			m.Algorithm = module.Bytes()
		}
		if p.Values != nil {
			m.Parameters = p.Values
		}
		replace(&m.SampleRateMillihertz, p.SampleRateMillihertz)
		replace(&m.Seal, p.Seal)
		replace(&m.NationalTable, p.NationalTable)
		replace(&m.Site.Name, p.Site)
		replace(&m.Site.Lane, p.Lane)
		replace(&m.Site.LatitudeE7, p.LatitudeE7)
		replace(&m.Site.LongitudeE7, p.LongitudeE7)
	})
	if values := (*parameters.ValuesError)(nil); errors.As(err, &values) {
		return nil, wrong("parameter", "%w", err)
	}
	if err != nil {
		return nil, err
	}
	if terms == nil {
		d.note("warning: module %s is not approved, so the ledger will refuse these parameters",
			digest.Digest(m.GetAlgorithm()))
		return m, nil
	}
	for _, v := range approval.Values(terms.Schema.Parameters, m.GetParameters()) {
		d.note("  %s: %s", v.Name, v.Readable())
	}
	return m, nil
}

func replace[T any](old, with *T) {
	if with != nil {
		*old = *with
	}
}

// scheduled is like checked, but first postpones the parameters whose time is the default, which the caller has set to
// now. A script, which may sign and measure at once, keeps that default unless always is set.
func (d *Desk) scheduled(ctx context.Context, ledger *follower.Snapshot, now time.Time, always bool,
	messages ...proto.Message) (*batch.Known, error) {
	known, err := d.onLedger(ctx, ledger, messages...)
	if err != nil {
		return nil, err
	}
	script, ok := d.User.(interface{ Unattended() bool })
	for _, m := range messages {
		if p, is := m.(*recordv1.MeterParameters); is && p.GetEffectiveAtUnixNano() == now.UnixNano() &&
			(always || !ok || !script.Unattended()) {
			p.EffectiveAtUnixNano = batch.Postponed(known.Meters[p.GetMeterId()], now, 0)
		}
	}
	d.noteDeadline(known, messages)
	return known, checkDrafts(ctx, ledger, known, messages...)
}

// noteDeadline notes by when new parameters of active meters must be recorded. It names the first such meter.
func (d *Desk) noteDeadline(known *batch.Known, messages []proto.Message) {
	for _, m := range messages {
		p, ok := m.(*recordv1.MeterParameters)
		now := time.Now()
		switch later := batch.Postponed(known.Meters[p.GetMeterId()], now, 0); {
		case !ok || later == now.UnixNano():
			continue
		case p.GetEffectiveAtUnixNano() > now.UnixNano():
			d.note("meter %s is active: it keeps its old parameters until %s, and the new ones must be recorded before then",
				p.GetMeterId(), notation.Second(p.GetEffectiveAtUnixNano()))
		default:
			d.note("warning: meter %s is active: the ledger refuses these parameters if it measures before they are "+
				"recorded; to have time to sign, draft them with --at %s or later", p.GetMeterId(), notation.Second(later))
		}
		return
	}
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

// DraftBatch drafts a statement about each meter of a table. Faults in cells are reported as a batch.FaultsError.
func (d *Desk) DraftBatch(ctx context.Context, t Batch) (*Draft, error) {
	table := batch.Drafting{Change: t.Change, Now: time.Now().Truncate(time.Millisecond), Keys: t.Keys,
		ForAll: t.ForAll, Ignore: t.Ignore, StationKeys: t.StationKeys}
	err := d.Network.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
		table.Modules, err = typeapproval.Modules(ctx, client, table.Now)
		return err
	})
	if err != nil {
		return nil, err
	}
	ledger, err := d.Network.Certified(ctx, d.NetworkID)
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
	if unused := table.Unused(t.Rows); len(unused) > 0 {
		d.note("%s is a list of meters; %q does not use its columns %s", t.Name, t.Change, strings.Join(unused, ", "))
	}
	messages, err := table.Draft(t.Rows)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.Name, err)
	}
	known, err := d.scheduled(ctx, ledger, table.Now, false, messages...)
	if err != nil {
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
