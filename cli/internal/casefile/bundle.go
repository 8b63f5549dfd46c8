package casefile

import (
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// BundleRequest asks for a measurement's bundle with all later statements and a proof that no statement is missing.
// check is the check value of a notice code, or nil.
func BundleRequest(key *ledgerv1.MeasurementKey, check []byte, withoutRawVector bool) *ledgerv1.GetBundleRequest {
	return &ledgerv1.GetBundleRequest{Measurement: key, NoticeCheck: check, WithoutRawVector: withoutRawVector,
		WithStanding: true, WithCorrections: true, WithRegisterProof: true}
}

// NoticeCode returns the notice code of a receipt's measurement.
func NoticeCode(r *receipt.Receipt) string {
	return notice.Code{MeterID: r.Sample.MeterID, Counter: r.Sample.Counter,
		Check: notice.CheckOf(r.Measurement.Message.GetSignature())}.String()
}

// TrustAuthorities sets o.Authorities from the file given by --authorities, if there is one.
func TrustAuthorities(o *receiptcheck.Options, file string) error {
	if file == "" {
		return nil
	}
	authorities, err := base.ReadAuthorities(file)
	if err != nil {
		return err
	}
	o.Authorities = authorities.Verify
	return nil
}
