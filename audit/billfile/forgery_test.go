package billfile_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// entries holds the files of an archive by name. Its methods return changed copies.
type entries map[string][]byte

func unzip(content []byte) entries {
	e := entries{}
	for _, f := range must(zip.NewReader(bytes.NewReader(content), int64(len(content)))).File {
		e[f.Name] = must(io.ReadAll(must(f.Open())))
	}
	return e
}

// zip packs the entries that are not nil.
func (e entries) zip() []byte {
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	for _, name := range slices.Sorted(maps.Keys(e)) {
		if e[name] != nil {
			must(must(w.CreateHeader(&zip.FileHeader{Name: name})).Write(e[name]))
		}
	}
	err := w.Close()
	return must(packed.Bytes(), err)
}

func (e entries) with(name string, content []byte) entries {
	changed := maps.Clone(e)
	changed[name] = content
	return changed
}

// withClaim also removes the offsets, which are those of the old claims.
func (e entries) withClaim(name string, value any) entries {
	claims := map[string]any{}
	must(0, json.Unmarshal(e["bill.json"], &claims))
	claims[name] = value
	return e.with("bill.json", must(json.Marshal(claims))).with("bill.offsets", nil)
}

func (e entries) withRecords(parts ...*recordv1.Completeness) entries {
	for i, part := range parts {
		e = e.with(fmt.Sprint("bill.records.", i+1), must(completeness.Build(part)))
	}
	return e
}

func (e entries) withStatements(headers, statements []*recordv1.ProvenRecord) entries {
	return e.with("bill.statements", must(wire.Encode(&recordv1.BundleStanding{Blocks: headers, Others: statements})))
}

func decodeStatements(encoded []byte) (headers, statements []*recordv1.ProvenRecord) {
	lists := new(recordv1.BundleStanding)
	must(0, wire.Decode(encoded, lists))
	return lists.GetBlocks(), lists.GetOthers()
}

// A tree proves genuine records as of one block, as any supplier can.
type tree struct {
	*ledger
	head        state.BlockRef
	nodes       tlog.Nodes
	certificate []byte
}

// treeBefore returns the tree without the given number of newest blocks.
func (l *ledger) treeBefore(blocks uint64) tree {
	head := l.Store.Blocks[l.Store.Head().Height-blocks]
	return tree{ledger: l, head: head, nodes: l.Nodes(), certificate: l.Certificate(head.Height)}
}

func (t tree) prove(index uint64) *recordv1.ProvenRecord {
	return receipt.Prove(t.Store.Leaves[index], index, must(tlog.InclusionProof(t.nodes, index, t.head.Size)))
}

func (t tree) records(meter string, first, last uint64) *recordv1.Completeness {
	entry := must(state.GetMeter(t.Store, meter))
	part := &recordv1.Completeness{
		Certificate:  t.certificate,
		FirstCounter: first,
		LastCounter:  last,
		Registration: t.prove(entry.GetRegistrationIndex()),
	}
	for _, key := range entry.GetKeys()[1:] {
		part.Rollovers = append(part.Rollovers, t.prove(key.GetIndex()))
	}
	for counter := first; counter <= last; counter++ {
		if index, found, err := state.IndexOf(t.Store, meter, counter); must(found, err) && index < t.head.Size {
			part.Measurements = append(part.Measurements, t.prove(index))
		}
	}
	return part
}

// withStanding returns e with every statement of the tree, and a proof of the whole register.
func (t tree) withStanding(e entries) entries {
	var statements []*recordv1.ProvenRecord
	for index := range t.head.Size {
		if must(record.Parse(t.Store.Leaves[index])).GetStatement() != nil {
			statements = append(statements, t.prove(index))
		}
	}
	e = e.withStatements([]*recordv1.ProvenRecord{t.prove(t.head.Size - 1)}, statements)
	return e.with("bill.proof", t.registerWithout(""))
}

// registerWithout proves the parts of the register that concern bills, except the one with the given prefix.
func (t tree) registerWithout(hidden string) []byte {
	var ranges []state.KeyRange
	for _, prefix := range []string{state.PrefixMeter, state.PrefixAlgorithm, state.PrefixDoubt, state.PrefixCanary} {
		if prefix != hidden {
			ranges = append(ranges, state.WithPrefix(prefix))
		}
	}
	return must(state.ProveRegister(t.Store, t.head.Height, ranges, receipt.MaxRegisterProofBytes))
}

// A forger assembles other files from an honest one and from the ledger's genuine records.
type forger struct {
	*history
	honest          *billfile.Verified
	file            entries
	newest, earlier tree
}

func (h *history) checkForgeries(bill *bills.Bill, file *bills.File) {
	f := forger{
		history: h,
		honest:  file.Verified,
		file:    unzip(file.Content),
		newest:  h.treeBefore(0),
		earlier: h.treeBefore(1),
	}
	f.changeRange()
	f.changeRecords()
	f.divideRecords()
	f.changeStatements()
	f.changeRegister()
	f.changePeriod()
	f.changeOffsets()
	f.endEarly(bill)
}

// try verifies a file. It must agree with the truth and, if outcomes are given, have one of them.
func (f forger) try(name string, e entries, allowed ...billfile.Outcome) *billfile.Verified {
	v := must(f.verify(e.zip()))
	f.counts["altered files"]++
	if len(allowed) > 0 && !slices.Contains(allowed, v.Outcome) {
		f.TB.Fatalf("%s: want one of %v, but:\n%s", name, allowed, v)
	}
	f.checkAgainstTruth(name, v)
	if v.Outcome == billfile.Complete && f.honest.Outcome == billfile.Contested &&
		v.Claims.From.Equal(f.honest.Claims.From) && v.Claims.Until.Equal(f.honest.Claims.Until) {
		f.TB.Fatalf("%s hides an objection:\n%s\n%s", name, v, f.honest)
	}
	return v
}

var notComplete = []billfile.Outcome{billfile.Forged, billfile.Contested, billfile.Incomplete}

func (f forger) changeRange() {
	newest := uint64(len(f.samples))
	for last := f.honest.FirstCounter; last <= newest; last++ {
		f.try("another last counter", f.file.withRecords(f.newest.records("home", f.honest.FirstCounter, last)))
	}
	for _, first := range []uint64{min(f.honest.FirstCounter+1, newest), 1 + f.random.Uint64N(newest), newest} {
		f.try("another first counter", f.file.withRecords(f.newest.records("home", first, newest)))
	}
}

func without[T any](list []T, i int) []T { return slices.Concat(list[:i], list[i+1:]) }

func repeating[T any](list []T, i int) []T { return slices.Concat(list[:i+1], list[i:]) }

func replacing[T any](list []T, i int, item T) []T {
	return slices.Concat(list[:i], []T{item}, list[i+1:])
}

func rotated[T any](list []T) []T { return slices.Concat(list[1:], list[:1]) }

func (f forger) changeRecords() {
	all := f.newest.records("home", f.honest.FirstCounter, uint64(len(f.samples)))
	having := func(list []*recordv1.ProvenRecord) entries {
		part := proto.CloneOf(all)
		part.Measurements = list
		part.LastCounter = max(part.GetLastCounter(), part.GetFirstCounter()+uint64(len(list))-1)
		return f.file.withRecords(part)
	}
	list := all.GetMeasurements()
	i := f.random.IntN(len(list))
	neighbours := f.newest.records("neighbour", 1, 1)
	f.try("a record is removed", having(without(list, i)), notComplete...)
	f.try("a record is repeated", having(repeating(list, i)), billfile.Forged)
	f.try("a record is the neighbour's", having(replacing(list, i, neighbours.GetMeasurements()[0])), billfile.Forged)
	f.try("all records are the neighbour's", f.newest.withStanding(f.file).withRecords(neighbours), billfile.Forged)
	if len(list) > 1 {
		f.try("the records are reordered", having(rotated(list)), billfile.Forged)
	}
	older := f.earlier.records("home", f.honest.FirstCounter, f.honest.LastCounter)
	f.try("the records are from an earlier tree", f.file.withRecords(older), billfile.Forged)
}

func (f forger) divideRecords() {
	first := f.honest.FirstCounter
	last := f.honest.LastCounter
	if first == last {
		return
	}
	middle := first + f.random.Uint64N(last-first)
	front := f.newest.records("home", first, middle)
	back := f.newest.records("home", middle+1, last)
	f.try("two parts", f.file.withRecords(front, back), f.honest.Outcome)
	f.try("the parts are reordered", f.file.withRecords(back, front), billfile.Forged)
	f.try("a part is repeated", f.file.withRecords(front, back, back), billfile.Forged)
	f.try("a part is from an earlier tree",
		f.file.withRecords(f.earlier.records("home", first, middle), back), billfile.Forged)
	if newest := uint64(len(f.samples)); middle+1 < newest {
		f.try("a gap between the parts",
			f.file.withRecords(front, f.newest.records("home", newest, newest)), notComplete...)
	}
}

func subjectOf(statement *recordv1.ProvenRecord) string {
	return must(state.SubjectOf(record.ToEnvelope(must(record.Parse(statement.GetRecord())).GetStatement())))
}

func (f forger) changeStatements() {
	headers, list := decodeStatements(f.file["bill.statements"])
	for i := range list {
		f.try("a statement is removed", f.file.withStatements(headers, without(list, i)), billfile.Uncheckable)
	}
	i := f.random.IntN(len(list))
	unproven := &recordv1.ProvenRecord{Record: list[i].GetRecord(), Index: list[i].GetIndex()}
	f.try("a statement has no proof", f.file.withStatements(headers, replacing(list, i, unproven)), billfile.Forged)
	f.try("a statement is repeated", f.file.withStatements(headers, repeating(list, i)), billfile.Forged)
	f.try("the statements are reordered", f.file.withStatements(headers, rotated(list)), billfile.Forged)

	last := len(headers) - 1
	f.try("the statements have no dates", f.file.withStatements(headers[last:], list), f.honest.Outcome)
	f.try("the last header is removed", f.file.withStatements(headers[:last], list), billfile.Forged)
	f.try("the headers are reordered", f.file.withStatements(rotated(headers), list), billfile.Forged)

	everything := f.newest.withStanding(f.file)
	f.try("unrelated statements are added", everything, f.honest.Outcome)
	_, list = decodeStatements(everything["bill.statements"])
	for i, statement := range list {
		if must(record.Parse(statement.GetRecord())).GetStatement().GetPayloadType() == record.TypeCanaryReveal {
			v := f.try("a commitment stands for its reveal",
				everything.withStatements(headers, without(list, i)), billfile.Uncheckable)
			if !strings.Contains(v.Problem, "was left out") {
				f.TB.Fatalf("the missing reveal is not named: %s", v.Problem)
			}
		}
	}
}

func (f forger) changeRegister() {
	headers, list := decodeStatements(f.file["bill.statements"])
	for prefix, subject := range map[string]string{
		state.PrefixCanary: record.SubjectCanary(""),
		state.PrefixDoubt:  record.SubjectDoubt(""),
	} {
		isHidden := func(p *recordv1.ProvenRecord) bool { return strings.HasPrefix(subjectOf(p), subject) }
		if rest := slices.DeleteFunc(slices.Clone(list), isHidden); len(rest) < len(list) {
			narrow := f.file.withStatements(headers, rest).with("bill.proof", f.newest.registerWithout(prefix))
			f.try("the register proof omits "+prefix, narrow, billfile.Uncheckable)
		}
	}

	f.try("the standing is from an earlier tree", f.earlier.withStanding(f.file), billfile.Forged)
	list = slices.DeleteFunc(list, func(p *recordv1.ProvenRecord) bool { return p.GetIndex() >= f.earlier.head.Size })
	stale := f.file.with("bill.proof", f.earlier.registerWithout(""))
	f.try("the register is from an earlier block", stale.withStatements(headers, list))
	headers = []*recordv1.ProvenRecord{f.newest.prove(f.earlier.head.Size - 1)}
	f.try("register and header are from an earlier block", stale.withStatements(headers, list), billfile.Forged)
}

func (f forger) changePeriod() {
	for range 3 {
		from := f.random.IntN(len(f.truth))
		until := from + 1 + f.random.IntN(8)
		f.try("another period", f.file.withClaim("from", slotTime(from)).withClaim("until", slotTime(until)))
	}
	f.try("another zone", f.file.withClaim("zone", "America/Manaus"))
	for _, s := range f.samples {
		if s.capturedAt() < slotTime(s.until).UnixNano() {
			cut := f.file.withRecords(f.newest.records("home", 1, s.Sample.Counter))
			cut = cut.withClaim("from", slotTime(s.from)).withClaim("until", time.Unix(0, s.capturedAt()))
			f.try("the period and the file end with an unfinished interval", cut)
		}
	}
}
