package state

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/forensic"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// MaxTableVersions bounds the versions of a national table.
const MaxTableVersions = 64

// nationalTable is a version of a jurisdiction's rules for a measured value. Each statement on a table creates the
// table's next version. From record version 6, it replaces the versions that would not begin before it (rule S14).
//
// A version applies to captures from its valid_from time onwards. It must never add or change the considered value of
// a measurement that is already on the ledger, so that a receipt always shows the same value. Every version,
// including the first, must therefore begin after the latest capture that its own block could accept: the block time
// plus the bound for fast clocks (rule S2). A meter may name a table that is recorded later. Until the table is
// recorded, the meter's measurements have no considered value.
//
// Known hole: the bound comes from the configuration in force. If an earlier bound was larger, a meter whose clock
// was ahead by more than the current bound may have a capture on the ledger that a new version covers. Keeping the
// maximum of all capture times in the state would close the hole.
type nationalTable struct{ *recordv1.NationalTable }

// since implements laterForm. Record version 3 introduced tables that only state the error.
func (t nationalTable) since() uint32 {
	if t.GetErrorOnlyStated() {
		return 3
	}
	return 1
}

func (t nationalTable) check(st *link) error {
	if err := record.CheckID(t.GetTableId()); err != nil {
		return err
	}
	if err := st.wantSubject(record.SubjectTable(t.GetTableId())); err != nil {
		return err
	}
	switch {
	case uint64(t.GetVersion()) != st.sequence:
		return invalid("version %d by statement %d on table %s; the version must equal the statement number", t.GetVersion(),
			st.sequence, t.GetTableId())
	case t.GetVersion() > MaxTableVersions:
		return invalid("version %d, a table has at most %d", t.GetVersion(), MaxTableVersions)
	case t.GetValue() == "" || t.GetUnit() == "":
		return invalid("table %s names the value %q in %q, want both", t.GetTableId(), t.GetValue(), t.GetUnit())
	case t.GetScale() < -approval.MaxScale || t.GetScale() > approval.MaxScale:
		return invalid("scale %d, want one within ±%d", t.GetScale(), approval.MaxScale)
	case t.GetSource() == "" || t.GetSourceStatus() == recordv1.SourceStatus_SOURCE_STATUS_UNSPECIFIED:
		return invalid("table %s does not state its source, or how well the source was checked", t.GetTableId())
	}
	for _, text := range []string{t.GetValue(), t.GetUnit()} {
		if err := checkText("value or unit", text, approval.MaxText); err != nil {
			return err
		}
	}
	if err := checkText("source", t.GetSource(), MaxReason); err != nil {
		return err
	}
	if err := checkEffective(t.GetValidFromUnixNano()); err != nil {
		return err
	}
	return forensic.CheckTable(t.NationalTable)
}

func (t nationalTable) authority(r *reader, config *Config) ([]signers, error) {
	return r.deciders(config, record.SubjectTable(t.GetTableId()))
}

func (t nationalTable) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	old, err := message[statev1.Table](b.reader, TableKey(t.GetTableId()))
	if err != nil {
		return err
	}
	from := t.GetValidFromUnixNano()
	now := b.blockTimeUnixNano
	bound := b.config.Message.GetLimits().GetFutureBoundNano()
	if from-now <= bound { // both are positive, so the difference does not overflow
		return overlapping("valid from %s, but captures up to block time %s and the bound of %s may be on the ledger; "+
			"want a later time",
			moment(from), moment(now), time.Duration(bound))
	}
	value := &statev1.Table{Last: ref, Versions: slices.Clone(old.GetVersions())}
	kept := len(value.Versions)
	for ; b.config.assignsBodies() && kept > 0 && value.Versions[kept-1].GetFromUnixNano() >= from; kept-- {
		// The replaced version keeps its position, because released verifiers take the position for the number.
		value.Versions[kept-1] = proto.CloneOf(value.Versions[kept-1])
		value.Versions[kept-1].FromUnixNano = from
	}
	if kept > 0 {
		newest := value.Versions[kept-1]
		before, err := tableOf(newest)
		switch {
		case err != nil:
			return err
		case !sameValue(t.NationalTable, before, b.recordVersion(st)) ||
			t.GetUnit() != before.GetUnit() || t.GetScale() != before.GetScale():
			return reason.New(reason.InvalidStatement,
				"version %d is about %s in %s times 10^%d, but table %s is about %s in %s times 10^%d; this cannot change",
				t.GetVersion(), t.GetValue(), t.GetUnit(), t.GetScale(), t.GetTableId(), before.GetValue(), before.GetUnit(),
				before.GetScale())
		case from <= newest.GetFromUnixNano():
			return overlapping("valid from %s, but version %d is valid from %s; want a later time",
				moment(from), before.GetVersion(),
				moment(newest.GetFromUnixNano()))
		}
	}
	value.Versions = append(value.Versions, &statev1.Version{
		FromUnixNano: t.GetValidFromUnixNano(), Statement: st.digest.Bytes(), Payload: st.envelope.Payload,
		Index: ref.GetIndex(),
	})
	b.putMessage(TableKey(t.GetTableId()), value)
	return nil
}

// roundFirstSince is the record version from which a table's versions are allowed to differ in how they round the
// measured value.
const roundFirstSince = 5

// sameValue reports whether two versions of a table are about the same value.
func sameValue(a, b *recordv1.NationalTable, recordVersion uint32) bool {
	if recordVersion < roundFirstSince {
		return a.GetValue() == b.GetValue()
	}
	nameA, _ := forensic.Subject(a)
	nameB, _ := forensic.Subject(b)
	return nameA == nameB
}

func tableOf(v *statev1.Version) (*recordv1.NationalTable, error) {
	t := new(recordv1.NationalTable)
	if err := proto.Unmarshal(v.GetPayload(), t); err != nil {
		return nil, corrupt("national table: %w", err)
	}
	return t, nil
}
