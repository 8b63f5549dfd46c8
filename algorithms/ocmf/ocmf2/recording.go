package ocmf2

import (
	"encoding/hex"
	"strconv"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/internal/scan"
)

// Signed returns a record as the module takes it: the payload, byte for byte as the station signed it, and the
// signature as curve.Curve.Raw encodes it.
func Signed(payload string, signature []byte) string {
	return "OCMF|" + payload + `|{"SD":"` + hex.EncodeToString(signature) + `"}`
}

// RegisterOf returns the register that a reading's field RI names, or None if the field is not an OBIS code.
func RegisterOf(identifier string) Register { return obis(identifier) }

// Kind describes a register in words, as in "import, loss-compensated, per session".
func (r Register) Kind() string {
	kind := "import"
	if r.properties()&exports != 0 {
		kind = "export"
	}
	if r.Compensated() {
		kind += ", loss-compensated"
	}
	if r.PerSession() {
		return kind + ", per session"
	}
	return kind
}

// Result is the module's result for some records.
type Result struct {
	Code   uint32
	Values [ValueCount]int64
	// Begins and Ends report whether the records have a reading of a session's begin and of its end.
	Begins, Ends bool
}

// Read applies the module's rules to payloads whose signatures the caller has checked. It does not limit the number or
// size of the payloads, and leaves the value signatures_checked at 0. Unlike the module, it finds a running total in a
// vendor's fields. Records with such fields always become extracts, which carry that total to the module.
func Read(payloads ...string) Result {
	var s session
	for _, payload := range payloads {
		if code := s.page(scan.Text(payload)); code != Valid {
			return Result{Code: code}
		}
	}
	code := s.conclude()
	if s.value[ValueTotalRegister] == 0 && s.value[ValueRegister] != 0 {
		s.vendorTotal(payloads)
	}
	return Result{Code: code, Values: s.value, Begins: s.begun, Ends: s.ended}
}

// vendorFields lists where vendors sign a running total: in further members of each reading, or in a second array.
var vendorFields = []struct {
	array   string
	members names
}{
	{"RD", names{"TM", "TX", "XV", "XI", "XU", "EF", "ST", "EI"}},
	{"U", standardNames},
}

// vendorTotal sets the running total from a vendor's fields, if they have a plausible one at the same readings as the
// session.
func (s *session) vendorTotal(payloads []string) {
	for _, fields := range vendorFields {
		var extra session
		extra.value[ValueFiscal] = s.value[ValueFiscal]
		for _, payload := range payloads {
			t := scan.Text(payload)
			extra.readings(t, t.Member(t.Object(), fields.array, scan.Span{}), &fields.members)
		}
		if k := extra.choose(imports, perSession); k != nil && k.register != Unnamed && k.begun == s.begun &&
			k.ended == s.ended && !k.backwards && k.last-k.first <= MaxEnergy {
			s.value[ValueTotalBegin] = k.first
			s.value[ValueTotalEnd] = k.last
			s.value[ValueTotalRegister] = int64(k.register)
			return
		}
	}
}

// Extract returns the recording that holds only the numbers of r. If HasPages(r.Code) is true, the module's result for
// that recording is r.
func (r *Result) Extract() string {
	b := strconv.AppendUint([]byte(extractMark+" "), uint64(r.Code), 10)
	for at, v := range r.Values {
		if inExtract(at) {
			b = strconv.AppendInt(append(b, ' '), v, 10)
		}
	}
	return string(b)
}
