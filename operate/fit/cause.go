package fit

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/review/ranges"
)

// Shape is the size and sample rate of a recording.
type Shape struct {
	Channels, Samples int // Samples is per channel
	RateMillihertz    uint64
}

// Cause explains a built-in module's refusal. For MALFORMED_INPUT, it names each of the module's stated limits that
// the recording or the parameters exceed. The parameters are nil if they are unknown. Cause returns "" for other
// modules, and for a code that is not one of the module's refusals.
func Cause(module digest.Digest, code string, s Shape, parameters []int64) string {
	_, m := instrument.ByModule(module)
	if m == nil {
		return ""
	}
	if code == malformed {
		if causes := exceeded(m, s, parameters); len(causes) > 0 {
			return strings.Join(causes, "; ")
		}
	}
	for _, refusal := range m.Refusals {
		if refusal.Name == code {
			return refusal.Description
		}
	}
	return ""
}

func exceeded(m *instrument.Module, s Shape, parameters []int64) (causes []string) {
	setting := ranges.Setting{Module: m.Digest, Channels: uint32(s.Channels), SampleRateMillihertz: s.RateMillihertz,
		Parameters: parameters}
	for _, e := range ranges.Exceeded(setting) {
		causes = append(causes, e.Text)
	}

	if l, rate := m.Recordings, int64(s.RateMillihertz); l.Channels.Most != 0 && rate > 0 {
		channels, samples := int64(s.Channels), int64(s.Samples)
		seconds := func(n int64) string { return approval.ShortDecimal(n*1_000_000/rate, -3) + " s" }
		if least := max(l.LeastSamples, (l.LeastMilliseconds*rate+999_999)/1_000_000); samples < least {
			causes = append(causes, fmt.Sprintf("the recording is too short: it has %d samples per channel (%s), but the "+
				"module needs at least %d (%s)", samples, seconds(samples), least, seconds(least)))
		}
		if channels*samples > l.MostSamples {
			causes = append(causes, fmt.Sprintf("the recording is too long: its channels have %d samples in total, but the "+
				"module accepts at most %d", channels*samples, l.MostSamples))
		}
	}

	if parameters != nil && m.Ranges != nil && len(parameters) != len(m.Parameters) {
		causes = append(causes, fmt.Sprintf("the number of parameters is %d, but the module needs %d", len(parameters),
			len(m.Parameters)))
	}
	return causes
}
