package completeness

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/internal/proven"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// Result is the outcome of verifying a file.
type Result struct {
	// Verdict is refuted if a check fails, undecidable if counters are missing or the certifiers are unknown, and
	// otherwise verified.
	Verdict    receipt.Verdict `json:"verdict"`
	Conclusion string          `json:"conclusion"` // one line
	Meter      string          `json:"meter,omitempty"`
	First      uint64          `json:"firstCounter"`
	Last       uint64          `json:"lastCounter"`
	Present    uint64          `json:"present"` // number of verified measurements
	Refused    uint64          `json:"refused"` // number of those whose result code is not VALID
	Late       uint64          `json:"late"`    // number of verified measurements recorded after the lateness bound
	Missing    []Range         `json:"missing"` // counters that are not in the file
	Since      string          `json:"since,omitempty"`
	// capture times of the first and last measurements, in RFC 3339
	Until    string `json:"until,omitempty"`
	Origin   string `json:"origin,omitempty"`
	TreeSize uint64 `json:"treeSize,omitempty"`
	Cosigned string `json:"cosigned,omitempty"` // lower median of the cosignatures' times
	// Unconfirmed is a notice that only replaced keys certify the file (rule B6). It does not affect the verdict.
	Unconfirmed string `json:"unconfirmed,omitempty"`
	edges       edges
	certificate string // why the certifiers are unknown; "" if they are known
}

// Range is an inclusive range of counters.
type Range struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// String returns text such as "5" or "7 to 9".
func (r Range) String() string {
	if r.First == r.Last {
		return fmt.Sprint(r.First)
	}
	return fmt.Sprintf("%d to %d", r.First, r.Last)
}

// Verify checks a file against a trust bundle. If the bundle is nil, the certifiers are unknown and the verdict is
// never verified.
func Verify(encoded []byte, trusted *trust.Bundle) *Result {
	return Judge{Trust: trusted}.Verify(encoded)
}

// Judge holds the configuration for verifying files.
type Judge struct {
	Trust         *trust.Bundle // as in Verify
	TrustMayBeOld bool          // as in receipt.Verifier
}

// Verify checks a file.
func (j Judge) Verify(encoded []byte) *Result {
	r := &Result{Missing: []Range{}}
	c, err := Parse(encoded)
	if err != nil {
		return r.refute("the file is not in canonical form: %v", err)
	}
	r.First, r.Last = c.GetFirstCounter(), c.GetLastCounter()
	certificate, err := tlog.ParseCertificate(c.GetCertificate())
	if err != nil {
		return r.refute("certificate: %v", err)
	}
	v := verifier{file: c, checkpoint: certificate.Checkpoint, result: r}
	r.Origin, r.TreeSize = v.checkpoint.Origin, v.checkpoint.Size
	r.Cosigned = notation.Moment(certificate.MedianTimeUnixNano())
	if err := v.meter(); err != nil {
		return r.refute("%v", err)
	}
	if err := v.measurements(); err != nil {
		return r.refute("%v", err)
	}
	unknown, err := j.certified(certificate)
	switch {
	case err != nil:
		return r.refute("certificate: %v", err)
	case unknown != "":
		r.certificate = "certificate: " + unknown
		r.Verdict, r.Conclusion = receipt.Undecidable, r.certificate
	default:
		r.conclude()
		if j.Trust.Replaced(certificate) {
			r.Unconfirmed = "Not confirmed: the keys that signed this proof have been replaced, and anyone who obtained " +
				"them could have forged it. To settle this, fetch it again with \"lacre completeness prove\"."
		}
	}
	return r
}

// conclude sets the verdict for a certified file that passed all checks.
func (r *Result) conclude() {
	if len(r.Missing) > 0 {
		names := make([]string, len(r.Missing))
		for i, m := range r.Missing {
			names[i] = m.String()
		}
		r.Verdict, r.Conclusion = receipt.Undecidable, "missing counters: "+strings.Join(names, ", ")
		return
	}
	r.Verdict = receipt.Verified
	r.Conclusion = fmt.Sprintf("complete: all %d samples of meter %s from counter %d to %d, each following "+
		"the one before", r.Present, r.Meter, r.First, r.Last)
}

func (r *Result) refute(format string, args ...any) *Result {
	r.Verdict, r.Conclusion = receipt.Refuted, fmt.Sprintf(format, args...)
	return r
}

// certified checks a certificate. If it cannot decide, the first result explains why. It returns an error if the
// certificate is invalid.
func (j Judge) certified(c *tlog.Certificate) (unknown string, err error) {
	if j.Trust == nil {
		return "no trust bundle was given to check the certificate", nil
	}
	if c.Checkpoint.Origin != j.Trust.Origin() {
		return "", fmt.Errorf("it is for %s, but the trust bundle is for %s", c.Checkpoint.Origin, j.Trust.Origin())
	}
	if _, err := j.Trust.Policy(c.Checkpoint.Size); err != nil {
		return err.Error(), nil //nolint:nilerr // a newer trust bundle may cover it, so it is undecidable.
	}
	if err = j.Trust.Check(signature.Direct{}, c); err != nil && j.TrustMayBeOld {
		if why := j.Trust.MayBeOld(signature.Direct{}, c); why != "" {
			return why, nil
		}
	}
	return "", err
}

// verifier holds the state of one file's verification.
type verifier struct {
	file       *recordv1.Completeness
	checkpoint tlog.Checkpoint
	result     *Result
	network    digest.Digest
	keys       statev1.Meter // the meter's keys, arranged as in the ledger's state (rule S3)
}

// statement opens a statement of m's type and decodes it into m.
func (v *verifier) statement(p *recordv1.ProvenRecord, what string, m proto.Message) error {
	r, err := proven.Open(p, what, v.checkpoint)
	if err != nil {
		return err
	}
	if got, want := r.GetStatement().GetPayloadType(), record.TypeOf(m); got != want {
		return fmt.Errorf("%s: record %d is of type %q, want %q", what, p.GetIndex(), got, want)
	}
	if err := wire.Decode(r.GetStatement().GetPayload(), m); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// keyStatement is a statement that gives a meter a new key.
type keyStatement interface {
	proto.Message
	GetMeterId() string
	GetKey() []byte
	GetFirstCounter() uint64
}

// keyStatementOf returns an empty message for an item in the file's list of rollovers. The second result is true for a
// re-verification, whose key also replaces earlier keys that never signed.
func keyStatementOf(p *recordv1.ProvenRecord) (m keyStatement, replaces bool) {
	r, err := record.Parse(p.GetRecord())
	if err == nil && r.GetStatement().GetPayloadType() == record.TypeMeterReverification {
		return new(recordv1.MeterReverification), true
	}
	return new(recordv1.MeterKeyRollover), false
}

// meter reads the meter's identity and keys from its registration and its key rollovers.
func (v *verifier) meter() error {
	reg := new(recordv1.MeterRegistration)
	if err := v.statement(v.file.GetRegistration(), "registration", reg); err != nil {
		return err
	}
	var err error
	if v.network, err = record.Digest32("network_id", reg.GetHeader().GetNetworkId()); err != nil {
		return fmt.Errorf("registration: %w", err)
	}
	if err := tlog.CheckOrigin(v.checkpoint.Origin, v.network); err != nil {
		return fmt.Errorf("registration: %w", err)
	}
	v.result.Meter = reg.GetMeterId()
	v.result.edges.registration = tlog.LeafHash(v.file.GetRegistration().GetRecord())
	if v.result.First < reg.GetFirstCounter() {
		return fmt.Errorf("the span begins at counter %d, but meter %s counts from %d", v.result.First, reg.GetMeterId(),
			reg.GetFirstCounter())
	}
	v.keys.Keys = []*statev1.MeterKey{{Key: reg.GetKey(), FirstCounter: reg.GetFirstCounter(),
		Index: v.file.GetRegistration().GetIndex()}}
	for i, p := range v.file.GetRollovers() {
		what := fmt.Sprintf("rollover %d", i)
		rollover, replaces := keyStatementOf(p)
		if err := v.statement(p, what, rollover); err != nil {
			return err
		}
		last := v.keys.Keys[len(v.keys.Keys)-1]
		switch {
		case rollover.GetMeterId() != reg.GetMeterId():
			return fmt.Errorf("%s is for meter %q, but the registration is for %q",
				what, rollover.GetMeterId(), reg.GetMeterId())
		case p.GetIndex() <= last.GetIndex() || !replaces && rollover.GetFirstCounter() <= last.GetFirstCounter():
			return fmt.Errorf("%s is record %d, for counters from %d, but the previous key is record %d, from %d: want "+
				"ascending ones",
				what, p.GetIndex(), rollover.GetFirstCounter(), last.GetIndex(), last.GetFirstCounter())
		}
		v.keys.Keys = append(v.keys.Keys, &statev1.MeterKey{Key: rollover.GetKey(), FirstCounter: rollover.GetFirstCounter(),
			Index: p.GetIndex()})
	}
	for _, k := range v.keys.Keys {
		if key, err := signature.ParseKey(k.GetKey()); err != nil {
			return fmt.Errorf("key of record %d: %w", k.GetIndex(), err)
		} else if err := signature.CheckKey(key); err != nil {
			return fmt.Errorf("key of record %d: %w", k.GetIndex(), err)
		}
	}
	return nil
}

// measurements checks each measurement and its link to the previous one, and records the missing counters.
func (v *verifier) measurements() error {
	// These are the expected counter (next) and the digest of the previous sample (before), if the file has that
	// sample.
	next, before := v.result.First, digest.Zero
	for _, p := range v.file.GetMeasurements() {
		m, err := v.measurement(p)
		if err != nil {
			return err
		}
		s := m.Sample
		switch {
		case s.Counter < next || s.Counter > v.result.Last:
			return fmt.Errorf("record %d has counter %d, want ascending counters from %d to %d", p.GetIndex(), s.Counter, next,
				v.result.Last)
		case s.Counter == v.keys.GetKeys()[0].GetFirstCounter() && !s.Previous.IsZero():
			return fmt.Errorf("counter %d is the meter's first but names a previous sample %s", s.Counter, s.Previous.Short())
		case s.Counter == next && !before.IsZero() && s.Previous != before:
			return fmt.Errorf("counter %d follows sample %s, but counter %d is sample %s",
				s.Counter, s.Previous, next-1, before)
		}
		v.missing(next, s.Counter-1)
		if v.result.Since == "" {
			v.result.Since = notation.Moment(s.CapturedAtUnixNano)
		}
		v.result.Until = notation.Moment(s.CapturedAtUnixNano)
		v.count(m)
		if s.Counter == v.result.First {
			v.result.edges.previous = &s.Previous
		}
		if s.Counter == v.result.Last {
			v.result.edges.last = &s.Digest
		}
		next, before = s.Counter+1, s.Digest
	}
	v.missing(next, v.result.Last)
	return nil
}

// missing records the counters from first to last as missing. Both are included, because last+1 can overflow.
func (v *verifier) missing(first, last uint64) {
	if first <= last {
		v.result.Missing = append(v.result.Missing, Range{first, last})
	}
}

func (v *verifier) count(m *receipt.Measurement) {
	v.result.Present++
	if m.Result.Code != abi.CodeValid {
		v.result.Refused++
	}
	if m.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE {
		v.result.Late++
	}
}

// measurement opens a measurement and checks that it belongs to this meter and carries the meter's signature.
func (v *verifier) measurement(p *recordv1.ProvenRecord) (*receipt.Measurement, error) {
	what := fmt.Sprintf("measurement at record %d", p.GetIndex())
	if _, err := proven.Open(p, what, v.checkpoint); err != nil {
		return nil, err
	}
	m, err := receipt.ParseMeasurement(p.GetRecord())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	s := m.Sample
	if s.NetworkID != v.network || s.MeterID != v.result.Meter {
		return nil, fmt.Errorf("%s is of meter %s in network %s, want %s in %s", what, s.MeterID, s.NetworkID.Short(),
			v.result.Meter, v.network.Short())
	}
	key, ok := state.MeterKeyAt(&v.keys, s.Counter)
	if !ok || !(signature.Direct{}).Verify(key.Kind(), key, s.Signed(), m.Message.GetSignature()) {
		return nil, fmt.Errorf("%s: counter %d does not verify under the meter's key for that counter", what, s.Counter)
	}
	return m, nil
}

// String returns the result as human-readable lines.
func (r *Result) String() string {
	var b strings.Builder
	if r.Unconfirmed != "" {
		fmt.Fprintln(&b, r.Unconfirmed)
	}
	if r.Meter != "" {
		fmt.Fprintf(&b, "meter     %s, counters %d to %d: %d samples (%d refused, %d late)\n", r.Meter, r.First, r.Last,
			r.Present, r.Refused, r.Late)
	}
	if r.Since != "" {
		fmt.Fprintf(&b, "captured  %s to %s by the meter's clock\n", r.Since, r.Until)
	}
	if r.Origin != "" {
		fmt.Fprintf(&b, "ledger    %s at size %d, cosigned %s\n", r.Origin, r.TreeSize, r.Cosigned)
	}
	for _, m := range r.Missing {
		fmt.Fprintf(&b, "missing   %s\n", m)
	}
	fmt.Fprintf(&b, "%s: %s\n", r.Verdict, r.Conclusion)
	return b.String()
}
