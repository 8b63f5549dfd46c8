package state

import (
	"math"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/wire"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// CheckMeterDraft returns the error with which the ledger would refuse a statement on a meter at the given time,
// assuming that the right keys signed the statement. It runs the real transition but writes nothing. The chain
// argument supplies the meter's newest counter and capture time, which are not in a follower's view. If chain is nil,
// the rules that depend on those values are not checked.
//
// It also checks drafts of tables, module statuses, transfers of responsibility and surveillance permissions.
func CheckMeterDraft(view View, m proto.Message, chain *statev1.MeterChain, nowUnixNano int64) error {
	st, err := unsigned(m)
	if err != nil {
		return err
	}
	b := newBlock(view, Options{Administrative: chain == nil})
	if b.config, err = GetConfig(view); err != nil {
		return err
	}
	b.blockTimeUnixNano = nowUnixNano
	if chain == nil {
		chain = &statev1.MeterChain{}
	}
	b.putMessage(ChainKey(strings.TrimPrefix(st.subject, record.SubjectMeter(""))), chain)
	if st.envelope, err = record.SignStatement(record.TypeOf(m), wire.MustEncode(m)); err != nil {
		return err
	}
	st.digest = st.envelope.Digest()
	if err := CheckForm(m, b.recordVersion(st)); err != nil {
		return err
	}
	if err := st.body.check(st.link); err != nil {
		return err
	}
	if _, refused := st.body.authority(b.reader, b.config); refused != nil {
		if others, err := Substitutes(view, b.config, st.envelope); err != nil || len(others) == 0 {
			return refused
		}
	}
	return b.applyStatement(st, st.ref(math.MaxInt64))
}

// MeterDraftRanges returns the keys outside ResidentRanges that CheckMeterDraft reads for a statement, so that a
// follower can fetch the keys for many statements together.
func MeterDraftRanges(m proto.Message) (ranges []KeyRange) {
	if about, ok := m.(interface{ GetMeterId() string }); ok {
		ranges = append(ranges, OneKey(MeterKey(about.GetMeterId())),
			OneKey(PrefixAssignment+record.SubjectMeter(about.GetMeterId())))
	}
	if k, ok := m.(newKey); ok && len(k.GetKey()) > 0 {
		ranges = append(ranges, OneKey(signedByKey(k.GetKey())))
		if len(k.GetTlsSpki()) > 0 {
			ranges = append(ranges, OneKey(tlsKey(k.GetTlsSpki())))
		}
	}
	return ranges
}
