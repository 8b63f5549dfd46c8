// Package objections indexes a ledger's statements by the meter or module that they concern, so that many measurements
// can be assessed without a bundle for each. The daily files, the auditor's report, bills, the mirror, the web site
// and the replicas all use it. A [Tracker] proves the equivocations of meters, which object to measurements too.
//
// The package cannot move, because the released field bills.Ledger.Reveals has the type [Index].
//
// Source: docs/architecture.md, rule S12.
//
// Invariant: the package decides nothing. Every objection comes from receipt.ObjectionSet.
package objections

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// Subjects returns the prefixes of the subjects that an assessment depends on.
func Subjects() []string {
	return []string{record.SubjectMeter(""), "algorithm/", record.SubjectCorrection(""), record.SubjectDoubt(""),
		record.SubjectCanary("")}
}

// timeline holds the statements on one meter or module.
type timeline struct {
	chain        []receipt.Stated
	marks        []receipt.Stated  // corrections and doubts
	indexes      []uint64          // record indexes of the statements in chain and marks, ascending
	times        []int64           // capture times at which an assessment may change, ascending
	certificates map[[2]int]string // a cache, by the positions in indexes and times

	reveals []receipt.Stated
	tested  map[uint64]bool // the counters that the reveals name
}

// Index holds a ledger's statements on meters, modules and canaries. The zero value is empty. It is not safe for
// concurrent use.
type Index struct {
	// Equivocations holds the security events that object to measurements. The caller sets it, and it may be nil.
	Equivocations *Equivocations

	all   []receipt.Stated
	about map[string]*timeline // by each subject that a doubt can be about
	// early holds the doubts about statements that are not recorded yet, which the ledger accepts.
	early   map[string][]receipt.Stated
	schemas map[digest.Digest][]approval.Field // the values of each approval
}

// Of returns the index of the given statements.
func Of(lists ...[]receipt.Stated) (*Index, error) {
	x := new(Index)
	for _, st := range slices.SortedFunc(slices.Values(slices.Concat(lists...)), byIndex) {
		if err := x.Add(st); err != nil {
			return nil, err
		}
	}
	return x, nil
}

func byIndex(a, b receipt.Stated) int { return cmp.Compare(a.Index, b.Index) }

// Below returns the stored statements with an index less than size, in order.
func (x *Index) Below(size uint64) []receipt.Stated {
	end := len(x.all)
	for end > 0 && x.all[end-1].Index >= size {
		end--
	}
	return x.all[:end]
}

// Truncate removes the statements with an index of size or more.
func (x *Index) Truncate(size uint64) error {
	below := x.Below(size)
	if len(below) == len(x.all) {
		return nil
	}
	shorter, err := Of(below)
	if err == nil {
		shorter.Equivocations = x.Equivocations
		*x = *shorter
	}
	return err
}

// next returns the index after that of the newest statement.
func (x *Index) next() uint64 {
	if len(x.all) == 0 {
		return 0
	}
	return x.all[len(x.all)-1].Index + 1
}

// Add adds the next statement of a ledger. It ignores statements on other subjects, and those that are not newer than
// the last one.
func (x *Index) Add(st receipt.Stated) error {
	if st.Index < x.next() {
		return nil
	}
	if x.about == nil {
		x.about, x.early = map[string]*timeline{}, map[string][]receipt.Stated{}
		x.schemas = map[digest.Digest][]approval.Field{}
	}
	kept, err := x.place(st)
	if err != nil {
		return fmt.Errorf("record %d: %w", st.Index, err)
	}
	if kept {
		x.all = append(x.all, st)
	}
	return nil
}

// place adds a statement to its timeline, and reports whether it has one.
func (x *Index) place(st receipt.Stated) (bool, error) {
	// Ignores governance, retention, oversight, CanaryCommitment, NationalTable: they raise no objection.
	switch e := st.Envelope; e.PayloadType {
	case record.TypeApproval:
		terms, err := approval.ParseAccepted(e.Payload)
		if err != nil {
			return false, err
		}
		x.schemas[e.Digest()] = terms.Schema.Values
		x.timeline(terms.Subject()).add(st, terms.NotBeforeUnix*second, terms.NotAfterUnix*second)
	case record.TypeAlgorithmStatus:
		m := new(recordv1.AlgorithmStatus)
		if err := record.Decode(e.Payload, record.MaxBytes, m); err != nil {
			return false, err
		}
		x.timeline(m.GetHeader().GetSubject()).add(st, m.GetEffectiveAtUnixNano())
	case record.TypeCanaryReveal:
		return true, x.placeReveal(st)
	case record.TypeMeterRegistration, record.TypeMeterStatus, record.TypeMeterParameters, record.TypeMeterKeyRollover,
		record.TypeMeterReverification, record.TypeCorrection, record.TypeDoubt:
		return true, x.placeOnMeter(st)
	default:
		return false, nil
	}
	return true, nil
}

func (x *Index) placeOnMeter(st receipt.Stated) error {
	message, err := receipt.DecodeOnMeter(st.Envelope)
	if err != nil {
		return err
	}
	var times []int64
	if m, ok := message.(*recordv1.Doubt); ok {
		for _, span := range m.GetSpans() {
			times = append(times, span.GetFromUnixNano(), span.GetUntilUnixNano())
		}
		if l := x.about[m.GetAbout()]; l != nil {
			l.add(st, times...)
		} else {
			x.early[m.GetAbout()] = append(x.early[m.GetAbout()], st)
		}
	}
	if m, ok := message.(interface{ GetEffectiveAtUnixNano() int64 }); ok {
		// A broken seal contests only the captures strictly after the time that it names.
		times = append(times, m.GetEffectiveAtUnixNano(), m.GetEffectiveAtUnixNano()+1)
	}
	if m, ok := message.(interface{ GetVerification() *recordv1.Verification }); ok {
		times = append(times, m.GetVerification().GetValidFromUnixNano(), m.GetVerification().GetValidUntilUnixNano())
	}
	m, ok := message.(interface{ GetMeterId() string })
	if !ok {
		return nil
	}
	own := record.SubjectStatement(st.Envelope.Digest())
	x.about[own] = x.timeline(record.SubjectMeter(m.GetMeterId()))
	x.about[own].add(st, times...)
	for _, doubt := range x.early[own] {
		err = cmp.Or(err, x.placeOnMeter(doubt))
	}
	delete(x.early, own)
	return err
}

func (x *Index) placeReveal(st receipt.Stated) error {
	signals, err := SignalsOf(st)
	for _, s := range signals {
		l := x.timeline(record.SubjectMeter(s.GetMeterId()))
		if n := len(l.reveals); n == 0 {
			l.reveals, l.tested = []receipt.Stated{st}, map[uint64]bool{}
		} else if l.reveals[n-1].Index != st.Index {
			l.reveals = append(l.reveals, st)
		}
		l.tested[s.GetCounter()] = true
	}
	return err
}

// timeline returns the timeline of a subject, and creates it if necessary.
func (x *Index) timeline(subject string) *timeline {
	if x.about[subject] == nil {
		x.about[subject] = new(timeline)
	}
	return x.about[subject]
}

// add adds a statement and the capture times that it names.
func (l *timeline) add(st receipt.Stated, times ...int64) {
	// Default for modules, meters: they form the subject's chain.
	// Ignores governance, canaries, retention, oversight, NationalTable: they are never added to a timeline.
	if kind := st.Envelope.PayloadType; kind == record.TypeCorrection || kind == record.TypeDoubt {
		l.marks = append(l.marks, st)
		slices.SortFunc(l.marks, byIndex)
	} else {
		l.chain = append(l.chain, st)
	}
	l.indexes, l.times = append(l.indexes, st.Index), append(l.times, times...)
	slices.Sort(l.indexes)
	slices.Sort(l.times)
	l.times, l.certificates = slices.Compact(l.times), nil
}

var empty = new(timeline)

func (x *Index) meter(id string) *timeline { return cmp.Or(x.about[record.SubjectMeter(id)], empty) }

func (x *Index) module(id digest.Digest) *timeline {
	return cmp.Or(x.about[record.SubjectAlgorithm(id)], empty)
}

// Lives returns the statements on a meter and a module. Either may be unknown. The caller must not modify the lists.
func (x *Index) Lives(meter string, module digest.Digest) *receipt.Lives {
	onMeter, onModule := x.meter(meter), x.module(module)
	marks := slices.Concat(onMeter.marks, onModule.marks)
	slices.SortFunc(marks, byIndex)
	return &receipt.Lives{Whole: true, Meter: onMeter.chain, Algorithm: onModule.chain, Corrections: marks,
		Reveals: onMeter.reveals, Equivocations: x.Equivocations.Of(meter)}
}

// Set returns the objections to a meter's measurements with a module. Either may be unknown.
func (x *Index) Set(meter string, module digest.Digest) (*receipt.ObjectionSet, error) {
	set, err := receipt.NewObjectionSet(meter, module, x.Lives(meter, module))
	if err != nil {
		return nil, fmt.Errorf("statements on meter %q or module %s: %w", meter, module.Short(), err)
	}
	return set, nil
}

// Values returns the description of a module's values in an approval.
func (x *Index) Values(approval digest.Digest) []approval.Field { return x.schemas[approval] }

// Schema returns the values of an approval's schema, or nil if the approval is not known.
func (x *Index) Schema(statement digest.Digest) *approval.Schema {
	if values := x.Values(statement); values != nil {
		return &approval.Schema{Values: values}
	}
	return nil
}

// Site returns the site of a meter's parameters, as corrected.
func (x *Index) Site(meter string, p *claim.Parameters) (*recordv1.Site, error) {
	l := x.meter(meter)
	site, err := receipt.CorrectedSite(&receipt.Measurement{Claim: &claim.Claim{Registration: p.Statement}}, l.chain,
		l.marks)
	return cmp.Or(site, p.Site), err
}

// Certificate returns the certificate of the verification that covered a capture, according to the statements before
// an index. It returns "" if there is none.
func (x *Index) Certificate(meter string, captured int64, below uint64) (string, error) {
	l := x.meter(meter)
	known, _ := slices.BinarySearch(l.indexes, below)
	since, _ := slices.BinarySearch(l.times, captured+1)
	if name, ok := l.certificates[[2]int{known, since}]; ok || l == empty {
		return name, nil
	}
	v, err := receipt.CertificateAt(slices.DeleteFunc(x.OnMeter(meter), func(st receipt.Stated) bool {
		return st.Index >= below
	}), captured)
	if l.certificates == nil {
		l.certificates = map[[2]int]string{}
	}
	l.certificates[[2]int{known, since}] = v.GetCertificate()
	return v.GetCertificate(), err
}

// Meter returns a meter's state after all statements, or nil if it is unknown.
func (x *Index) Meter(id string) (meter *statev1.Meter, err error) {
	for _, st := range x.OnMeter(id) {
		if meter, err = state.MeterAfter(meter, st.Envelope, st.Index); err != nil {
			return nil, fmt.Errorf("record %d: %w", st.Index, err)
		}
	}
	return meter, nil
}

// OnMeter returns the statements on a meter and their corrections, in order.
func (x *Index) OnMeter(id string) []receipt.Stated {
	l := x.meter(id)
	list := slices.DeleteFunc(slices.Concat(l.chain, l.marks), func(st receipt.Stated) bool {
		return st.Envelope.PayloadType == record.TypeDoubt
	})
	slices.SortFunc(list, byIndex)
	return list
}

// Effect returns the outcome of a measurement that has only this objection, or "caveat" if its value remains usable.
func Effect(o receipt.Objection) string {
	if a := assess([]receipt.Objection{o}, Kind{}, 1); len(a.Objections) > 0 {
		return string(a.Outcome)
	}
	return "caveat"
}
