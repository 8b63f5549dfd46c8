package batch

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/review/ranges"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/parameters"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/tabular"
)

// Drafting drafts one statement for each row of a table of meters.
type Drafting struct {
	Change    string // Register, Parameters, Resealed, or one of statement.MeterActions
	Ledger    state.View
	NetworkID digest.Digest
	Now       time.Time
	Modules   []typeapproval.Module
	// Keys returns a meter's keys if the table does not provide them.
	Keys   func(meter string) (crypto.PublicKey, identity.SPKI, error)
	ForAll map[string]string // default for empty cells, by column
	Ignore []string          // columns to leave out
	// Load, if not nil, is called once with the table's meters before any is looked up in Ledger.
	Load func(meters []string) error
	// Complete calls CompleteReverification with a replica. Only Resealed needs it.
	Complete func(*statev1.Meter, *recordv1.MeterReverification) error
	// StationKeys, if not nil, lists the keys of charging stations by serial number, from a source other than their
	// records.
	StationKeys *Table
	// Listed returns the register's rows for meters. Draft refuses a table that differs from them in a column that the
	// change cannot set. If Listed is nil, only the output of "lacre meter list" may have such columns.
	Listed func(meters []string) (map[string]*ledgerv1.ListedMeter, error)
	// Base, if not nil, returns the values that a meter keeps where a table of parameters names none. The default is
	// the meter's newest version, after the corrections in Stated.
	Base func(id string, meter *statev1.Meter) (*claim.Parameters, error)
	// Stated, if not nil, returns the statements on a meter and their corrections. It may return none if no correction
	// changes the meter's values.
	Stated func(id string, meter *statev1.Meter) ([]receipt.Stated, error)
	// Begin, if not nil, returns when a meter's parameters begin if its line has no time. The default is Now.
	Begin func(id string, meter *statev1.Meter) (unixNano int64)
	// Defaults, if not nil, fills in the fields that a new meter's line leaves out. given reports whether the line has
	// a value for a column.
	Defaults func(m *statement.Meter, schema *approval.Schema, given func(column string) bool)
	// Simulated is set on a development network, where a new meter's line needs fewer facts; see [statement.FactsOf].
	Simulated bool

	// State of the last call of Draft.
	stations *stations
}

// The changes that are not in statement.MeterActions.
const (
	Register   = "register"
	Parameters = "parameters"
	Resealed   = "resealed"
)

// Changes returns the valid values of Drafting.Change.
func Changes() []string {
	return append([]string{Register, Parameters, Resealed}, slices.Sorted(maps.Keys(statement.MeterActions))...)
}

var sited = []string{"module", "rate", "spacing", "site", "latitude", "longitude", "lane", "seal", "table"}

// columns returns the columns allowed for the change, starting with the meter.
func (d *Drafting) columns() ([]string, error) {
	schemas := make([]approval.Schema, len(d.Modules))
	for i, m := range d.Modules {
		schemas[i] = m.Schema
	}
	action, isStatus := statement.MeterActions[d.Change]
	switch {
	case d.Change == Register:
		return slices.Concat([]string{"meter", "model", "type-approval", "channels", "certificate", "from", "until",
			"public-key", "tls-spki", "report"}, sited, stationColumns(schemas), parameterColumns(schemas)), nil
	case d.Change == Parameters:
		return slices.Concat([]string{"meter", "at", "reason"}, sited, stationColumns(schemas),
			parameterColumns(schemas)), nil
	case d.Change == Resealed:
		return []string{"meter", "seal", "certificate", "from", "until", "public-key", "tls-spki", "reason",
			"report"}, nil
	case action == recordv1.MeterAction_METER_ACTION_SEAL_BROKEN:
		return []string{"meter", "last-intact", "reason"}, nil
	case !isStatus:
		return nil, fmt.Errorf("unknown change %q: want one of %s", d.Change, strings.Join(Changes(), ", "))
	case action == recordv1.MeterAction_METER_ACTION_VERIFIED:
		return []string{"meter", "certificate", "from", "until", "reason", "report"}, nil
	case statement.ChosenMeterBegin(action):
		return []string{"meter", "at", "reason"}, nil
	}
	return []string{"meter", "reason"}, nil
}

// Draft returns the statements for a table. Problems in the table are reported together as a FaultsError. If the
// table is a listing in which some meters have new parameters, the other meters get no statement.
func (d *Drafting) Draft(t *Table) ([]proto.Message, error) {
	columns, err := d.columns()
	if err != nil {
		return nil, err
	}
	lines, err := t.read(columns, d.Ignore, d.ForAll)
	var faults FaultsError
	if err != nil && !errors.As(err, &faults) {
		return nil, err
	}
	rows, err := d.load(t, lines)
	if err != nil {
		return nil, err
	}
	if d.stations, err = newStations(d.StationKeys); err != nil {
		return nil, err
	}
	messages := make([]proto.Message, 0, len(lines))
	var unedited []proto.Message
	seen, keys := make(map[string]int), make(map[string]int)
	for _, l := range lines {
		if len(faults) > maxFaults {
			break
		}
		l.faults = &faults
		before := len(faults)
		l.needs("meter")
		id := l.meter()
		if err := record.CheckID(id); err != nil && id != "" {
			l.fault("meter", "%v", err)
		}
		if first := seen[id]; first != 0 && id != "" {
			l.fault("meter", "%s is already listed in line %d", id, first)
		}
		seen[id] = l.row
		if len(faults) > before {
			continue
		}
		if rows[id] != nil {
			l.compare(rows[id], d.Change)
		}
		m, err := d.message(l, id)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", l.row, err)
		}
		if l.unedited {
			unedited = append(unedited, m)
			continue
		}
		if len(faults) == before {
			l.distinctKeys(m, keys)
			if err := d.try(l, id, m); err != nil {
				return nil, fmt.Errorf("line %d: %w", l.row, err)
			}
		}
		messages = append(messages, m)
	}
	if len(faults) > 0 {
		slices.SortStableFunc(faults, func(a, b *tabular.Error) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) })
		return nil, faults.condensed()
	}
	if len(messages) == 0 {
		return unedited, nil
	}
	return messages, nil
}

// meter returns the id of the line's meter, which offices may write in capitals or with spaces.
func (l *line) meter() string { return cmp.Or(record.NearID(l.text("meter")), l.text("meter")) }

// load calls Load, and returns the meters' rows in the register if the table has columns to compare with them.
func (d *Drafting) load(t *Table, lines []*line) (rows map[string]*ledgerv1.ListedMeter, err error) {
	var ids []string
	for _, l := range lines {
		if id := l.meter(); record.CheckID(id) == nil {
			ids = append(ids, id)
		}
	}
	if unused := d.Unused(t); len(unused) > 0 && d.Listed != nil {
		rows, err = d.Listed(ids)
	} else if len(unused) > 0 && !isListing(t.Rows()[0].Cells) {
		err = fmt.Errorf("%q cannot set the columns %s", d.Change, strings.Join(unused, ", "))
	}
	if err == nil && d.Load != nil {
		err = d.Load(ids)
	}
	return rows, err
}

// distinctKeys reports a fault if a line has the same key as an earlier line. The ledger would refuse the second
// registration, but only after it had recorded the first.
func (l *line) distinctKeys(m proto.Message, lines map[string]int) {
	r, ok := m.(interface {
		GetKey() []byte
		GetTlsSpki() []byte
	})
	if !ok {
		return
	}
	for column, key := range map[string][]byte{"public-key": r.GetKey(), "tls-spki": r.GetTlsSpki()} {
		if !l.has(column) || len(key) == 0 {
			continue
		}
		if first := lines[column+string(key)]; first != 0 {
			l.fault(column, "line %d has the same key; each meter needs a different key", first)
		} else {
			lines[column+string(key)] = l.row
		}
	}
}

// try reports a fault if the ledger would refuse a statement because of the meter's earlier statements. The error is a
// failure to read the ledger.
func (d *Drafting) try(l *line, id string, m proto.Message) error {
	old, err := state.GetMeter(d.Ledger, id)
	if err != nil {
		return err
	}
	_, e, err := statement.NewDraft(m)
	if err == nil {
		_, err = state.MeterAfter(old, e, math.MaxInt64)
	}
	if err != nil {
		l.fault("meter", "%s: %v", id, err)
	}
	return nil
}

// message returns the statement for a line. It records faults in l.
func (d *Drafting) message(l *line, id string) (proto.Message, error) {
	subject := record.SubjectMeter(id)
	sequence, predecessor, err := state.NextStatement(d.Ledger, subject)
	if err != nil {
		return nil, err
	}
	place := statement.Place{NetworkID: d.NetworkID, Sequence: sequence, Predecessor: predecessor}
	switch {
	case d.Change == Register && sequence > 1:
		l.fault("meter", "%s is already registered", id)
		return nil, nil
	case d.Change == Register:
		return d.registration(l, id, place)
	case sequence == 1:
		l.fault("meter", "%s is not registered", id)
		return nil, nil
	case d.Change == Parameters:
		return d.parameters(l, id, place)
	case d.Change == Resealed:
		return d.reverification(l, id, place)
	}
	action := statement.MeterActions[d.Change]
	m := &recordv1.MeterStatus{Header: place.Header(subject, d.Now), MeterId: id, Action: action,
		Reason: l.text("reason")}
	switch {
	case action == recordv1.MeterAction_METER_ACTION_VERIFIED:
		m.Verification = d.verification(l)
	case action == recordv1.MeterAction_METER_ACTION_SEAL_BROKEN:
		m.EffectiveAtUnixNano = l.moment("last-intact", 0)
	case statement.ChosenMeterBegin(action):
		m.EffectiveAtUnixNano = l.moment("at", d.Now.UnixNano())
	}
	return m, nil
}

func (d *Drafting) verification(l *line) *recordv1.Verification {
	l.needs("certificate")
	v := &recordv1.Verification{Certificate: l.freeText("certificate")}
	if l.has("report") && l.has("certificate") {
		report, err := digest.ParseTyped(l.text("report"))
		if err == nil {
			v.Certificate, err = record.WithReport(v.GetCertificate(), report)
		}
		if err != nil {
			l.fault("report", "%v", err)
		}
	}
	if l.needs("from") == "" || l.needs("until") == "" {
		return v
	}
	before := len(*l.faults)
	v.ValidFromUnixNano, v.ValidUntilUnixNano = l.moment("from", 0), l.moment("until", 0)
	if len(*l.faults) > before {
		return v
	}
	if v.ValidUntilUnixNano <= v.ValidFromUnixNano {
		l.fault("until", "%s is not after %s", l.text("until"), l.text("from"))
	}
	return v
}

// module returns the module that a line names, or the given default if the line names none. It returns false after
// recording a fault.
func (d *Drafting) module(l *line, otherwise string) (typeapproval.Module, bool) {
	module, err := typeapproval.Choose(d.Modules, cmp.Or(l.moduleText(d.Modules), otherwise))
	if err != nil {
		l.fault("module", "%v", err)
	}
	return module, err == nil
}

var rate = approval.Field{Name: "rate", Unit: "Hz", Scale: -3}

func (d *Drafting) registration(l *line, id string, place statement.Place) (proto.Message, error) {
	faults := len(*l.faults)
	m := statement.Meter{ID: id, Model: l.freeText("model"), TypeApproval: l.freeText("type-approval"),
		Seal: l.seal(), NationalTable: statement.TableID(l.text("table")), Site: &recordv1.Site{},
		Verification: d.verification(l)}
	l.site(m.Site)
	m.SampleRateMillihertz = uint64(max(l.number("rate", rate), 0))
	m.Channels = l.count("channels")

	module, ok := d.module(l, "")
	if ok {
		l.demand(statement.FactsOf(&module.Schema, d.Simulated))
		m.Module, m.Parameters = module.Digest, d.stations.values(l, &module.Schema, nil)
		if of, _ := instrument.For(module.Schema.Definition()); !l.has("rate") {
			m.SampleRateMillihertz = of.SampleRateMillihertz
		}
	}
	if ok && d.Defaults != nil {
		d.Defaults(&m, &module.Schema, l.has)
	}
	if l.has("rate") && m.SampleRateMillihertz == 0 && len(*l.faults) == faults {
		l.fault("rate", "%q is out of range", l.text("rate"))
	}
	if !l.keys(&m, d.Keys) || !ok {
		return nil, nil
	}

	r, err := statement.Registration(place, d.Now, m)
	if err == nil && len(*l.faults) == faults {
		l.refuseExcesses(ranges.Exceeded(ranges.Stated(r, r.GetChannels())))
	}
	return r, err
}

// keys sets the meter's keys from the line, or else from the callback. It reports whether it succeeded.
func (l *line) keys(m *statement.Meter, made func(string) (crypto.PublicKey, identity.SPKI, error)) bool {
	before := len(*l.faults)
	if !l.has("public-key") {
		var err error
		if m.Public, m.TLS, err = made(m.ID); err != nil {
			l.fault("public-key", "%v", err)
			return false
		}
	} else if key, err := founding.ParsePublicKey(notation.Key(l.text("public-key"))); err != nil {
		l.fault("public-key", "%v", err)
	} else if m.Public, err = public(key.Key); err != nil {
		l.fault("public-key", "%v", err)
	}
	if text := l.text("tls-spki"); text == "none" {
		m.TLS = identity.SPKI{}
	} else if text != "" {
		spki, err := digest.ParseTyped(text)
		if err != nil {
			l.fault("tls-spki", "%v", err)
		}
		m.TLS = identity.SPKI(spki)
	}
	return len(*l.faults) == before
}

func public(key signature.Key) (crypto.PublicKey, error) {
	if key.Kind() == signature.P256 {
		return ecdsa.ParseUncompressedPublicKey(elliptic.P256(), key.Raw())
	}
	return ed25519.PublicKey(key.Raw()), nil
}

// site sets the fields of s that the line provides.
func (l *line) site(s *recordv1.Site) {
	if l.has("site") {
		s.Name = l.freeText("site")
	}
	if l.has("latitude") {
		s.LatitudeE7 = l.degrees("latitude", 90)
	}
	if l.has("longitude") {
		s.LongitudeE7 = l.degrees("longitude", 180)
	}
	if l.has("lane") {
		s.Lane = l.count("lane")
	}
}

func (d *Drafting) parameters(l *line, id string, place statement.Place) (proto.Message, error) {
	meter, err := state.GetMeter(d.Ledger, id)
	if err != nil {
		return nil, err
	}
	var stated []receipt.Stated
	if d.Stated != nil {
		if stated, err = d.Stated(id, meter); err != nil {
			return nil, err
		}
	}
	before, err := d.base(id, meter, stated)
	if err != nil {
		return nil, err
	}
	if !l.form {
		if err := d.keepUnedited(l, meter, stated, before); err != nil {
			return nil, err
		}
	}
	faults := len(*l.faults)
	m := parameters.Values(before)
	l.site(m.Site)
	if l.has("rate") {
		m.SampleRateMillihertz = uint64(max(l.number("rate", rate), 0))
	}
	if l.has("seal") {
		m.Seal = l.seal()
	}
	if l.has("table") {
		m.NationalTable = statement.TableID(l.text("table"))
	}
	var module typeapproval.Module
	var old []approval.Value
	i := slices.IndexFunc(d.Modules, func(m typeapproval.Module) bool { return m.Digest == before.Algorithm })
	if i >= 0 { // the module need not be in force to be kept
		module = d.Modules[i]
		old = approval.Values(module.Schema.Parameters, before.Values)
	}
	if i < 0 || l.has("module") || l.has("algorithm") {
		var ok bool
		if module, ok = d.module(l, before.Algorithm.String()); !ok {
			return nil, nil
		}
	}
	l.refuseDropped(&module.Schema)
	m.Algorithm = module.Digest.Bytes()
	m.Parameters = d.stations.values(l, &module.Schema, old)
	if len(*l.faults) == faults && l.listing {
		if err := d.refuseConflicts(l, m, meter, stated, before); err != nil {
			return nil, err
		}
	}
	if len(*l.faults) == faults {
		l.refuseExcesses(ranges.Introduced(ranges.Stated(m, before.Channels), ranges.Recorded(before)))
	}

	l.unedited = l.listing && proto.Equal(m, parameters.Values(before))
	m.Header = place.Header(record.SubjectMeter(id), d.Now)
	m.MeterId = id
	m.Version = state.NextVersion(meter)
	m.EffectiveAtUnixNano = l.moment("at", d.Now.UnixNano())
	if !l.has("at") && d.Begin != nil {
		m.EffectiveAtUnixNano = d.Begin(id, meter)
	}
	m.Reason = l.text("reason")
	return m, nil
}

// base returns the values that new parameters start from.
func (d *Drafting) base(id string, meter *statev1.Meter, stated []receipt.Stated) (*claim.Parameters, error) {
	if d.Base != nil {
		return d.Base(id, meter)
	}
	return finalValues(meter, stated)
}
