package drafting

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

var (
	// detail matches the ends of fields that a sentence omits: a fraction of a second, a report's digest, a remark.
	detail = regexp.MustCompile(`\.\d+(Z)$| report sha256:[0-9a-f]{64}(")$| \(captures .*\)$|^SHA-256 `)
	// maxWork bounds the meters that a summary reads, and also the measurements, of which each request counts as at
	// least 100. Beyond it, the numbers are lower bounds. Tests override it.
	maxWork = 20_000
)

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
	schemas statement.Schemas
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
	known := new(batch.Known)
	if s.Certified != nil {
		known.Ledger = s.Certified
	}
	var all []batch.Described
	var err error
	if s.schemas, err = typeapproval.Schemas("", known.Ledger); err == nil {
		all, err = b.Describe(s.schemas, known)
	}
	for i := 0; i < len(all) && err == nil; i++ {
		err = s.describe(ctx, b[i], all[i])
	}
	if err == nil && b.Corrects() {
		s.hideMeans(b.Messages())
		s.Periods, err = s.periods()
	}
	if err != nil {
		return &Summary{Effects: []Phrase{{"unknown", with{"name": err}}}}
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
	if kind = strings.Replace(kind, "correction", "meter", 1); len(name) == 2*digest.Size && kind != "meter" {
		return Phrase{kind, with{"name": s.brief(name)}}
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

// brief returns the text of a field as a sentence has it, or nil if the field is empty.
func (s *summariser) brief(text string) any {
	if text = detail.ReplaceAllString(text, "$1$2"); text == "" || text == "none" {
		return nil
	}
	if id, err := digest.Parse(text); err == nil {
		m := s.module(id)
		return Phrase{"name", with{"name": strings.TrimSpace(m.ModuleName + " " + m.ModuleVersion)}}
	}
	return text
}

// changes lists the fields that differ from their old values, except those that differ in every statement.
func (s *summariser) changes(key string, d batch.Described) (list []Phrase) {
	for _, c := range d.Fields {
		if c.Old != c.New && !slices.Contains([]string{"version", "effective at", "reason", "valid from",
			"last valid day", "statement", "predecessor", "issued at"}, c.Name) {
			list = append(list, Phrase{key, with{"field": c.Name, "old": s.brief(c.Old), "new": s.brief(c.New)}})
		}
	}
	return list
}

// describe finds the effect of a statement. Its key is the kind of statement, followed by its action or variant.
func (s *summariser) describe(ctx context.Context, signed *envelope.Envelope, d batch.Described) error {
	// Default for governance, canaries, retention, oversight, AlgorithmStatus, MeterStatus, MeterParameters,
	// MeterKeyRollover, MeterReverification, NationalTable, Correction, Doubt: s.complete distinguishes them.
	who := s.named(d.Subject)
	kind, v := who.key, with{"who": who, "changes": Phrase{key: "uncompared"}}
	e := &effect{Phrase: Phrase{d.Kind, v}, signed: signed, kind: kind, partial: true}
	for _, c := range d.Fields {
		v[strings.Replace(c.Name, "corrected Meter", "wrong ", 1)] = s.brief(c.New)
	}
	if action, ok := v["action"].(string); ok {
		e.key += " " + action
	}
	var m proto.Message
	var err error
	terms := new(approval.Approval)
	if signed.PayloadType == record.TypeApproval {
		terms, err = approval.Parse(signed.Payload)
		v["who"] = Phrase{kind, with{"name": v["module"]}}
	} else if m, err = statement.Decode(signed); err == nil {
		err = state.CheckStatement(m)
	}
	if err != nil {
		return err
	}
	if h := headerOf(m); h != nil { // terms also holds the header of any other statement
		terms.Sequence, terms.IssuedAtUnix = h.GetSequence(), h.GetIssuedAtUnixNano()/1e9
	}
	if terms.Sequence > 1 && wording()[e.key+" again"] != nil {
		e.key += " again"
	}
	if !slices.Contains([]string{"meter", "algorithm", "statement", "table"}, kind) ||
		s.Certified == nil && e.key == "MeterRegistration" { // its summary takes nothing from the ledger
		e.partial = s.Certified == nil
	} else if s.Certified == nil {
		s.remark("offline")
	} else if next, _, err := state.NextStatement(s.Certified, d.Subject); err != nil ||
		next != terms.Sequence && !s.due[d.Subject] {
		s.remark("stale")
	} else {
		s.due[d.Subject] = true
		e.partial, v["changes"] = false, s.changes("change", d)
	}
	s.effects[signed.Digest()] = e
	s.defaults(m, terms, d)
	s.installation(m)
	if s.Config != nil && assigns(s.Certified) { // a drafter has no Config, and gets these remarks from oversee
		if _, err := s.deciders(signed, m); err != nil {
			return err
		}
	}
	return s.complete(ctx, d.Subject, m, e)
}

// complete adds to an effect what depends on the kind of statement. The message is nil for an approval.
func (s *summariser) complete(ctx context.Context, subject string, m proto.Message, e *effect) (err error) {
	// Default for Approval: it is the nil case.
	// Default for meters, Correction: they have GetMeterId.
	// Default for canaries, retention, oversight, NodeRegistration, NodeRevocation: see s.oversight.
	switch v := e.values; m := m.(type) {
	case nil, *recordv1.NationalTable:
		s.users(ctx, subject, e)
		v["use"] = Phrase{key: fmt.Sprint("only stated ", v["error only stated"] != nil)}
		v["band"] = band(v, "bands", 2)
	case *recordv1.AlgorithmStatus:
		e.add(m.GetEffectiveAtUnixNano(), 0, s.users(ctx, subject, e)...)
		if v["action"] == "supersede" && len(m.GetSuccessor()) == 0 {
			e.key, e.captures = "AlgorithmStatus cancel", nil
			s.remark("old verifiers")
		}
	case *recordv1.Doubt:
		err = s.doubt(m, s.users(ctx, m.GetAbout(), e), e)
		if e.kind == "algorithm" {
			v["who"] = Phrase{"used", with{"who": v["who"], "meters": v["meters"]}}
		}
	case *recordv1.NetworkConfig:
		s.configuration(m, e)
	case interface{ GetMeterId() string }:
		err = s.meter(e.signed, m, e)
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
func (s *summariser) defaults(m proto.Message, terms *approval.Approval, d batch.Described) {
	now := time.Unix(terms.IssuedAtUnix, 0).UTC()
	times := map[string][]time.Time{"effective at": {now, now.Truncate(time.Hour).Add(2 * time.Hour)},
		"verification valid from": {now}}
	usual := map[string]string{"endorsement policy": s.UsualPolicy, "disclosure": "public", "channels": "2"}
	if _, builtIn := instrument.ByModule(terms.Module); builtIn != nil {
		usual["fuel limit"] = fmt.Sprint(builtIn.FuelLimit, " for one run")
	}
	if m == nil {
		times["valid from"], times["valid until"] = []time.Time{now.Add(-time.Hour)}, []time.Time{now.AddDate(10, 0, 0)}
	} else if r, ok := m.(*recordv1.MeterRegistration); ok {
		module := digest.Digest(r.GetAlgorithm())
		times["verification valid until"] = []time.Time{now.AddDate(0, 0, 365)}
		usual["algorithm"] = digest.Digest(instrument.Default().Current().Digest).String()
		if of, like := instrument.Like(s.module(module).Schema.Definition()); of != nil {
			usual["channels"] = fmt.Sprint(of.Channels)
			usual["sample rate"] = approval.Field{Unit: "Hz", Scale: -3}.Value(int64(of.SampleRateMillihertz)).Readable()
			for _, v := range approval.Values(s.module(module).Schema.Parameters, like.Typical) {
				usual[v.Name] = v.Readable()
			}
		}
	}
	for _, c := range d.Fields {
		text, _, _ := strings.Cut(detail.ReplaceAllString(c.New, "$1$2"), ";")
		at, _ := time.Parse(time.RFC3339, text) // any other text is near no time.
		near := func(t time.Time) bool { return at.Sub(t).Abs() <= 62*time.Second }
		if terms.Sequence == 1 && text != "" && text == usual[c.Name] || slices.ContainsFunc(times[c.Name], near) {
			s.usual = tally(s.usual, &effect{Phrase: Phrase{c.Name, with{"field": c.Name, "new": s.brief(text)}}})
		}
	}
}

// band returns the band of a national table whose fields have a prefix, followed by those from number next on.
func band(v with, prefix string, next int) Phrase {
	p := Phrase{"last band", with{"error": cmp.Or(v[prefix+" absolute"], v[prefix+" relative"])}}
	if p.values["end"] = v[prefix+" up to"]; p.values["end"] != nil {
		p.key, p.values["rest"] = "band", band(v, fmt.Sprint("bands ", next), next+1)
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
		periods[i] = append(periods[i], Phrase{fmt.Sprint("open ", until == 0),
			with{"from": notation.Second(from), "until": notation.Second(until)}})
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
		for _, line := range change.Difference(s.Config.Message, m) { // a sign, then NAME  VALUE or NAME  OLD  ->  NEW
			parts := strings.Split(line[2:], "  ")
			p := Phrase{"setting" + strings.TrimSpace(line[:1]), with{"field": parts[0]}}
			if len(parts) == 4 && len(line) < 4*digest.Size { // keys would fill the sentence
				p.key = "change"
				p.values["old"] = parts[1]
				p.values["new"] = parts[3]
			}
			changes = append(changes, p)
		}
		e.values["changes"] = slices.DeleteFunc(changes, func(p Phrase) bool { return p.values["field"] == "RECOVERY" })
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
