package drafting

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/formats/fieldtree"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// maxWork bounds the meters that a summary reads, and also the measurements, of which each request counts as at least
// 100. Beyond it, the numbers are lower bounds. Tests override it.
var maxWork = 20_000

// A Summary states what signing a file does. It derives from the signed bytes and from proven state, never from an
// unproven note. Only the number of measurements is unproven, and a remark says so.
type Summary struct {
	Effects []Phrase // one for each kind of statement in the file
	Periods []Phrase // what the file's corrections change in each period of a meter's life
	Remarks []Phrase // the defaults that will be certified, and the limits of what is known
}

func (s *Summary) String() (text string) {
	for _, p := range slices.Concat(s.Effects, s.Periods, s.Remarks) {
		text += p.String() + "\n"
	}
	return text
}

// Before returns the summary in English, followed by the given text of the statements. It omits the text of a
// recovery, which consists of encoded locks and of settings that a recovery cannot change.
func (s *Summary) Before(text string) string {
	if len(s.Effects) == 1 && s.Effects[0].key == "NetworkConfig recovery" {
		text = `"lacre statement show FILE --full" prints every field.` + "\n"
	}
	return s.String() + "\n" + text
}

// Brief returns the summary in English of a statement, without a connection. Of the basis, which may be nil, it uses
// only the configuration. The notes are those of the statement's file.
func Brief(ctx context.Context, e *envelope.Envelope, basis *signers.Basis, notes ...*batch.Note) string {
	basis = &signers.Basis{Config: cmp.Or(basis, &signers.Basis{}).Config}
	return new(Desk).summariseFile(ctx, File{Batch: batch.Batch{e}, Notes: notes}, basis).String()
}

// Founding returns the summary of a network's founding.
func Founding(name string, quorum uint32) Phrase {
	return Phrase{"NetworkConfig", with{"name": name, "quorum": int(quorum)}}
}

// An effect is the consequence of one statement, or of several of one kind. Its values include the fields.
type effect struct {
	Phrase
	signed   *envelope.Envelope
	kind     string // of the subject
	group    string // only effects with the same group are merged; a group that is not empty has one meter
	n        int    // statements
	captures []use  // of the recorded measurements that it affects
	partial  bool   // it may affect others too
}

// A use is a period of a meter's captures. Its meter may be nil.
type use struct {
	id          string
	meter       *statev1.Meter
	from, until int64
}

// add adds the parts of uses that are in a period. An end of 0 means none.
func (e *effect) add(from, until int64, uses ...use) {
	for _, u := range uses {
		u.from = max(u.from, from)
		u.until = min(u.until, cmp.Or(until, math.MaxInt64))
		if u.from < u.until {
			e.captures = append(e.captures, u)
		}
	}
}

// tally merges an effect into the one of the same kind, or else appends it.
func tally(kinds []*effect, e *effect) []*effect {
	i := slices.IndexFunc(kinds, func(k *effect) bool { return k.key == e.key && k.kind == e.kind && k.group == e.group })
	e.n = 1
	if i < 0 {
		return append(kinds, e)
	}
	k := kinds[i]
	for _, values := range []with{k.values, e.values} {
		for name := range values {
			if !reflect.DeepEqual(k.values[name], e.values[name]) {
				k.values[name] = Phrase{key: "various"}
			}
		}
	}
	k.n++
	k.captures = append(k.captures, e.captures...)
	k.partial = k.partial || e.partial
	return kinds
}

// A summariser holds what is known while the statements of a file are summarised in order.
type summariser struct {
	*Desk
	signers.Basis
	Summary
	effects map[digest.Digest]*effect // of the statements so far
	meters  map[string]*statev1.Meter // as those statements leave them
	modules map[digest.Digest]*approval.Approval
	usual   []*effect        // the values that equal a default
	uses    map[string][]use // by the subject of a module, a table or a statement of parameters
	unread  bool             // uses lacks some meters
	work    int              // measurements listed so far

	installed []*effect            // the parameters of assumptions
	revisions map[string]*revision // of each meter that the file corrects; nil if it is unknown
	due       map[string]bool      // the subjects on which a statement so far is next
}

// Summarise returns the summary of statements. The basis may be nil. Without a certified ledger, nothing is counted.
func (d *Desk) Summarise(ctx context.Context, b batch.Batch, basis *signers.Basis) *Summary {
	s := &summariser{Desk: d, Basis: *cmp.Or(basis, &signers.Basis{}), effects: map[digest.Digest]*effect{},
		meters: map[string]*statev1.Meter{}, modules: map[digest.Digest]*approval.Approval{}, due: map[string]bool{}}
	s.revise(ctx, b)
	for i, signed := range b {
		if err := s.describe(ctx, signed); err != nil {
			if len(b) > 1 {
				err = fmt.Errorf("statement %d: %w", i+1, err)
			}
			return &Summary{Effects: []Phrase{{"unknown", with{"name": err}}}}
		}
	}
	if b.Corrects() {
		s.hideMeans(b.Messages())
		s.Periods = s.periods()
	}

	var kinds []*effect
	for _, signed := range b {
		if e := s.effects[signed.Digest()]; e.key != "" { // a correction has not taken it over
			kinds = tally(kinds, e)
		}
	}
	for _, e := range kinds {
		if e.values["count"] = s.measurements(ctx, e); e.n > 1 && e.group == "" {
			e.values["who"] = Phrase{e.kind + "s", with{"n": e.n}}
		}
		s.Effects = append(s.Effects, e.Phrase)
	}
	s.Remarks = append(s.Remarks, s.doubtsAffected(ctx, b)...)
	s.listFirst("defaults", s.usual, len(b))
	if !b.Corrects() { // a correction lists its changes by period
		s.listFirst("installation", s.installed, len(b))
	}
	return &s.Summary
}

// listFirst puts a remark that lists tallied values before the other remarks, unless there are no values.
func (s *summariser) listFirst(key string, values []*effect, statements int) {
	var list []Phrase
	for _, e := range values {
		e.values["n"] = e.n
		list = append(list, Phrase{fmt.Sprint("only some ", e.n < statements), e.values})
	}
	if list != nil {
		s.Remarks = slices.Insert(s.Remarks, 0, Phrase{key, with{"list": list}})
	}
}

func (s *summariser) remark(key string) { s.say(key, nil) }

// say adds a remark, unless the summary already has it.
func (s *summariser) say(key string, values with) {
	same := func(p Phrase) bool { return p.key == key && reflect.DeepEqual(p.values, values) }
	if !slices.ContainsFunc(s.Remarks, same) {
		s.Remarks = append(s.Remarks, Phrase{key, values})
	}
}

// named returns what a subject is about. The phrase's key is the kind of that thing.
func (s *summariser) named(subject string) Phrase {
	kind, name, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(subject, "doubt/"), "responsibility/"), "/")
	kind = strings.Replace(kind, "correction", "meter", 1)
	if id, err := digest.Parse(name); err == nil && kind != "meter" {
		return Phrase{kind, with{"name": s.moduleName(id)}}
	}
	return Phrase{kind, with{"name": name}}
}

// module returns the approval of a module, or what is known of a built-in one. Any other is named by its digest.
func (s *summariser) module(id digest.Digest) *approval.Approval {
	if s.modules[id] == nil && s.Certified != nil {
		s.modules[id], _ = typeapproval.Approved(s.Certified, id) // without it, the digest is shown.
	}
	if _, m := instrument.ByModule(id); s.modules[id] == nil && m != nil {
		s.modules[id] = &approval.Approval{ModuleName: m.Name, ModuleVersion: m.Version,
			Schema: approval.SchemaOf(m.Definition)}
	}
	return cmp.Or(s.modules[id], &approval.Approval{ModuleName: id.Short()})
}

func (s *summariser) moduleName(id digest.Digest) Phrase {
	m := s.module(id)
	return Phrase{"name", with{"name": strings.TrimSpace(m.ModuleName + " " + m.ModuleVersion)}}
}

// builder returns a builder of trees that names parameters by the ledger's approvals, and never by a note.
func (s *summariser) builder() fieldtree.Builder {
	return fieldtree.Builder{Schemas: func(id digest.Digest) (*approval.Schema, string) {
		return &s.module(id).Schema, ""
	}}
}

// brief returns a field as a sentence has it, without a fraction of a second or the digest of a report. It returns nil
// if the field is not set.
func (s *summariser) brief(f *fieldtree.Field) any {
	if !f.IsSet() {
		return nil
	}
	switch value := f.Value.(type) {
	case time.Time:
		return notation.Second(value.UnixNano())
	case digest.Digest:
		return s.moduleName(value)
	case string:
		if number, report := record.SplitCertificate(value); !report.IsZero() {
			return strconv.Quote(number)
		}
	}
	return f.Text
}

// setFields makes the fields of a statement available to a phrase. It leaves out parameters, whose names a module's
// maker chooses.
func (s *summariser) setFields(values with, prefix string, tree *fieldtree.Tree) {
	for _, f := range tree.Rows() {
		if !f.IsParameter() {
			values[prefix+f.Name] = s.brief(f)
		}
	}
}

// routine has the paths of the fields that differ in every version.
var routine = []string{"version", "effective_at_unix_nano", "reason", "valid_from_unix_nano", "not_before",
	"last_valid_day"}

// changes lists the fields that differ from their old values, except the routine ones.
func (s *summariser) changes(key string, tree *fieldtree.Tree) (list []Phrase) {
	for _, f := range tree.Rows() {
		if f.Changed() && !slices.Contains(routine, f.Path) {
			list = append(list, Phrase{key, with{"field": f.Name, "old": s.brief(f.Old), "new": s.brief(f)}})
		}
	}
	return list
}

// changesOnLedger lists what a statement changes in the version or the approval that it replaces.
func (s *summariser) changesOnLedger(ctx context.Context, tree *fieldtree.Tree) ([]Phrase, error) {
	if tree.Terms != nil {
		old, err := typeapproval.Approved(s.Certified, tree.Terms.Module)
		if err != nil || old == nil {
			return nil, err
		}
		tree.Compare(fieldtree.OfApproval(old))
	} else {
		old, err := fieldtree.Replaced(s.Certified, tree.Message)
		if err != nil || old == nil {
			return nil, err
		}
		if p, ok := tree.Message.(*recordv1.MeterParameters); ok {
			before, _ := old.(*recordv1.MeterParameters) // Replaced returns the type that it is given
			if err := s.applyCorrections(ctx, p.GetMeterId(), before); err != nil {
				return []Phrase{{key: "uncompared"}}, nil //nolint:nilerr // the rest of the summary still holds.
			}
		}
		tree.Compare(s.builder().OfMessage(old))
	}
	return s.changes("change", tree), nil
}

// applyCorrections replaces the values of a meter's newest parameters that a correction has rejected. It reads the
// history only of a meter that was corrected after those parameters, and not for a file that corrects the meter itself.
func (s *summariser) applyCorrections(ctx context.Context, id string, newest *recordv1.MeterParameters) error {
	meter, err := state.GetMeter(s.Certified, id)
	if err != nil {
		return err
	}
	versions := meter.GetParameters()
	_, revised := s.revisions[id]
	if revised || len(versions) == 0 || meter.GetLastCorrection().GetIndex() < versions[len(versions)-1].GetIndex() {
		return nil
	}

	life, err := s.on(s.Certified).MeterLife(ctx, id)
	if err != nil {
		return err
	}
	inForce, err := state.ParametersAt(meter, math.MaxInt64)
	if err != nil {
		return err
	}
	right, _, err := objections.AsCorrected(inForce, life.Stated())
	if err != nil {
		return err
	}
	newest.Site = right.Site
	newest.Seal = right.Seal
	newest.NationalTable = right.NationalTable
	newest.SampleRateMillihertz = right.SampleRateMillihertz
	newest.Parameters = right.Values
	return nil
}

// placeOf returns a statement's number in its chain, and when it was issued.
func placeOf(tree *fieldtree.Tree) (sequence uint64, issued time.Time) {
	if tree.Terms != nil {
		return tree.Terms.Sequence, time.Unix(tree.Terms.IssuedAtUnix, 0).UTC()
	}
	h := headerOf(tree.Message)
	return h.GetSequence(), time.Unix(0, h.GetIssuedAtUnixNano()).UTC().Truncate(time.Second)
}

// keyOf returns the key of a statement's effect: the kind of statement, followed by its action or variant.
func keyOf(tree *fieldtree.Tree) string {
	key := "Approval"
	if tree.Message != nil {
		key = string(tree.Message.ProtoReflect().Descriptor().Name())
	}
	if action := tree.Find("action"); action != nil {
		key += " " + action.Text
	}
	if sequence, _ := placeOf(tree); sequence > 1 && wording()[key+" again"] != nil {
		key += " again"
	}
	return key
}

// describe finds the effect of a statement.
func (s *summariser) describe(ctx context.Context, signed *envelope.Envelope) error {
	subject, err := state.SubjectOf(signed)
	if err != nil {
		return err
	}
	tree, err := s.builder().Of(signed)
	if err == nil && tree.Message != nil {
		err = state.CheckStatement(tree.Message)
	}
	if err != nil {
		return err
	}

	who := s.named(subject)
	v := with{"who": who, "changes": Phrase{key: "uncompared"}}
	e := &effect{Phrase: Phrase{keyOf(tree), v}, signed: signed, kind: who.key, partial: true}
	s.setFields(v, "", tree)
	if tree.Terms != nil {
		v["who"] = Phrase{e.kind, with{"name": tree.Find("module_name").Text}}
	}

	sequence, _ := placeOf(tree)
	if !slices.Contains([]string{"meter", "algorithm", "statement", "table"}, e.kind) ||
		s.Certified == nil && e.key == "MeterRegistration" { // its summary takes nothing from the ledger
		e.partial = s.Certified == nil
	} else if s.Certified == nil {
		s.remark("offline")
	} else if next, _, err := state.NextStatement(s.Certified, subject); err != nil ||
		next != sequence && !s.due[subject] {
		s.remark("stale")
	} else {
		s.due[subject] = true
		e.partial = false
		if v["changes"], err = s.changesOnLedger(ctx, tree); err != nil {
			return err
		}
	}

	s.effects[signed.Digest()] = e
	s.defaults(tree)
	s.installation(tree.Message)
	if s.Config != nil && assigns(s.Certified) { // a drafter has no Config, and gets these remarks from oversee
		if _, err := s.deciders(signed, tree.Message); err != nil {
			return err
		}
	}
	return s.complete(ctx, subject, tree, e)
}

// complete adds to an effect what depends on the kind of statement.
func (s *summariser) complete(ctx context.Context, subject string, tree *fieldtree.Tree, e *effect) (err error) {
	v := e.values
	// Default for Approval: it is the nil case.
	// Default for meters, Correction: they have GetMeterId.
	// Default for canaries, retention, oversight, NodeRegistration, NodeRevocation: see s.oversight.
	switch m := tree.Message.(type) {
	case nil:
		s.users(ctx, subject, e)
	case *recordv1.NationalTable:
		s.users(ctx, subject, e)
		v["use"] = Phrase{key: fmt.Sprint("only stated ", m.GetErrorOnlyStated())}
		v["band"] = s.band(tree, 0)
	case *recordv1.AlgorithmStatus:
		e.add(m.GetEffectiveAtUnixNano(), 0, s.users(ctx, subject, e)...)
		if m.GetAction() == recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE && len(m.GetSuccessor()) == 0 {
			e.key, e.captures = "AlgorithmStatus cancel", nil
		}
	case *recordv1.Doubt:
		err = s.doubt(m, s.users(ctx, m.GetAbout(), e), e)
		if e.kind == "algorithm" {
			v["who"] = Phrase{"used", with{"who": v["who"], "meters": v["meters"]}}
		}
	case *recordv1.NetworkConfig:
		s.configuration(m, e)
	case interface{ GetMeterId() string }:
		err = s.meter(tree, m, e)
	default:
		err = s.oversight(m, e)
	}
	return err
}

// installation notes each parameter that is assumed to be zero unless it is stated. Zeros are counted separately.
func (s *summariser) installation(m proto.Message) {
	p, ok := m.(interface {
		GetAlgorithm() []byte
		GetParameters() []int64
	})
	if !ok {
		return
	}
	schema := &s.module(digest.Digest(p.GetAlgorithm())).Schema
	for _, a := range statement.Assumptions(schema) {
		for _, v := range approval.Values(schema.Parameters, p.GetParameters()) {
			if v.Name == a.Parameter {
				value := Phrase{v.Name, with{"field": v.Name, "new": v.Readable()}}
				s.installed = tally(s.installed, &effect{Phrase: value, group: fmt.Sprint(v.Number == 0)})
			}
		}
	}
}

// defaults notes the fields that equal what drafting fills in. The signed bytes do not show who chose a value.
func (s *summariser) defaults(tree *fieldtree.Tree) {
	sequence, now := placeOf(tree)
	times := map[string][]time.Time{ // by path
		"effective_at_unix_nano":            {now, now.Truncate(time.Hour).Add(2 * time.Hour)},
		"verification.valid_from_unix_nano": {now},
		"not_before":                        {now.Add(-time.Hour)},
		"not_after":                         {now.AddDate(10, 0, 0)},
	}
	var usual map[string]bool // by path
	if r, ok := tree.Message.(*recordv1.MeterRegistration); ok {
		times["verification.valid_until_unix_nano"] = []time.Time{now.AddDate(0, 0, 365)}
		usual = s.usualInRegistration(r)
	} else if terms := tree.Terms; terms != nil && sequence == 1 {
		_, builtIn := instrument.ByModule(terms.Module)
		usual = map[string]bool{
			"policy":     s.isUsual(terms.Policy),
			"disclosure": builtIn != nil && terms.Disclosure == approval.Public,
			"fuel_limit": builtIn != nil && terms.FuelLimit == builtIn.FuelLimit,
		}
	}

	for _, f := range tree.Values() {
		at, _ := f.Value.(time.Time) // any other value is near no time.
		near := func(t time.Time) bool { return at.Truncate(time.Second).Sub(t).Abs() <= 62*time.Second }
		if usual[f.Path] || slices.ContainsFunc(times[f.Path], near) {
			s.usual = tally(s.usual, &effect{Phrase: Phrase{f.Name, with{"field": f.Name, "new": s.brief(f)}}})
		}
	}
}

// isUsual reports whether a policy is known to be the network's default.
func (s *summariser) isUsual(p policy.Policy) bool {
	organisations, err := s.endorsing(s.Certified)
	return err == nil && len(organisations) > 0 && p.String() == Majority(organisations).String()
}

// usualInRegistration reports, by path, whether the fields of a registration have their defaults.
func (s *summariser) usualInRegistration(r *recordv1.MeterRegistration) map[string]bool {
	module := digest.Digest(r.GetAlgorithm())
	usual := map[string]bool{
		"algorithm": module == instrument.Default().Current().Digest,
		"channels":  r.GetChannels() == 2,
	}
	schema := &s.module(module).Schema
	of, like := instrument.Like(schema.Definition())
	if of == nil {
		return usual
	}

	usual["channels"] = int64(r.GetChannels()) == int64(of.Channels)
	usual["sample_rate_millihertz"] = r.GetSampleRateMillihertz() == of.SampleRateMillihertz
	for i, v := range approval.Values(schema.Parameters, r.GetParameters()) {
		usual[fieldtree.ParameterPath(v.Name)] = i < len(like.Typical) && v.Number == like.Typical[i]
	}
	return usual
}

// band returns the band of a national table with an index, followed by the later ones.
func (s *summariser) band(table *fieldtree.Tree, index int) Phrase {
	field := func(name string) any { return s.brief(table.Find(fmt.Sprintf("bands[%d].%s", index, name))) }
	p := Phrase{"last band", with{"error": cmp.Or(field("absolute"), field("relative_ppm"))}}
	if end := field("up_to"); end != nil {
		p.key = "band"
		p.values["end"] = end
		p.values["rest"] = s.band(table, index+1)
	}
	return p
}

func (s *summariser) doubt(m *recordv1.Doubt, uses []use, e *effect) (err error) {
	var before *statev1.Doubts
	var periods [2][]Phrase // old and new
	if s.Certified != nil {
		before, err = state.GetDoubts(s.Certified, m.GetAbout())
	}
	add := func(i int, from, until int64) {
		periods[i] = append(periods[i], spanPhrase(from, until))
		if i == 1 || m.GetSpans() == nil {
			e.add(from, until, uses...)
		}
	}
	for _, span := range before.GetSpans() {
		add(0, span.GetFromUnixNano(), span.GetUntilUnixNano())
	}
	for _, span := range m.GetSpans() {
		add(1, span.GetFromUnixNano(), span.GetUntilUnixNano())
	}
	e.values["new"] = periods[1]
	if _, compared := e.values["changes"].([]Phrase); compared {
		e.values["changes"] = periods[0]
	}
	e.partial = e.partial || e.kind == "statement"
	if m.GetSpans() == nil { // the state does not name verifications
		e.key = "Doubt lifted"
	}
	return err
}

func (s *summariser) configuration(m *recordv1.NetworkConfig, e *effect) {
	var changes, replicas []Phrase
	if s.Config != nil && bytes.Equal(m.GetHeader().GetPredecessor(), s.Config.Digest[:]) {
		for _, c := range configdiff.Changes(s.Config.Message, m) {
			key := "change"
			switch {
			case c.Name == configdiff.Recovery:
				continue
			case c.Added:
				key = "setting+"
			case c.Removed:
				key = "setting-"
			case c.HasKeys: // they would fill the sentence
				key = "setting"
			}
			changes = append(changes, Phrase{key, with{"field": c.Name, "old": c.Old, "new": c.New}})
		}
		e.values["changes"] = changes
	}
	e.values["name"] = m.GetName()
	for _, r := range m.GetReplicas() {
		replicas = append(replicas, Phrase{"name", with{"name": r.GetNodeId()}})
	}
	for _, signed := range m.GetRecovery().GetLocks() {
		lock, _ := state.ParseRecoveryLock(record.ToEnvelope(signed)) // the ledger refuses a malformed lock.
		r, last := m.GetRecovery(), lock.GetLocked()
		discarded := last.GetHeight() >= r.GetHeight() && !bytes.Equal(last.GetHeader(), r.GetHeader())
		e.key = "NetworkConfig recovery"
		e.values["replicas"] = replicas
		e.values["block"] = fmt.Sprint(r.GetHeight())
		s.Remarks = append(s.Remarks, Phrase{fmt.Sprint("discarded ", discarded), with{
			"name": fmt.Sprintf("%.80q", lock.GetNodeId()), "block": fmt.Sprint(last.GetHeight())}})
	}
	if m.GetRecovery() != nil {
		s.Remarks = append(s.Remarks, Phrase{key: "stay off"})
	}
}
