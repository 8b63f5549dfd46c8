package charging

import (
	"encoding/json"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
)

// Station identifies the signer, according to the record.
type Station struct {
	Gateway     string `json:"gateway,omitempty"` // serial number and model of the signing component
	Meter       string `json:"meter,omitempty"`   // serial number of the meter, with its model
	ChargePoint string `json:"chargePoint,omitempty"`
}

func (s Station) String() string {
	var parts []string
	for _, part := range [][2]string{{"meter", s.Meter}, {"gateway", s.Gateway}, {"charge point", s.ChargePoint}} {
		if part[1] != "" {
			parts = append(parts, part[0]+" "+part[1])
		}
	}
	if len(parts) == 0 {
		return "not named"
	}
	return strings.Join(parts, ", ")
}

// member returns a decoded string member of the payload.
func (r *Record) member(name string) string {
	raw := ocmf.Member(r.Payload, name)
	var text string
	if json.Unmarshal([]byte(`"`+raw+`"`), &text) == nil {
		return text
	}
	return raw
}

// Station returns the signer that the record names.
func (r *Record) Station() Station {
	with := func(serial, model string) string {
		if serial == "" {
			return ""
		}
		return strings.TrimSpace(serial + " " + strings.TrimSpace(model))
	}
	return Station{
		Gateway:     with(r.member("GS"), r.member("GI")),
		Meter:       with(r.member("MS"), r.member("MV")+" "+r.member("MM")),
		ChargePoint: r.member("CI"),
	}
}

// Clock describes the reliability of a reading's time, based on the clock state in the record.
func Clock(at string) string {
	_, state, _ := strings.Cut(at, " ")
	switch strings.TrimSpace(state) {
	case "S":
		return "the station's clock was synchronised"
	case "I":
		return "informative: the station's clock was not checked"
	case "R":
		return "counted from the start of the session, whose time is only informative"
	case "U":
		return "the station's clock was not synchronised"
	}
	return "the record does not state whether its clock was reliable"
}
