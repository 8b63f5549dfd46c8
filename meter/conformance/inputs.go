package conformance

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/vector"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// inputs compares a sample with the inputs that the firmware was given.
func (j *judging) inputs(given, inputs *Sample, h *sample.Sample) {
	if inputs.Values == "" {
		j.optional(CheckValues, "the submission does not include the sampled values")
	} else {
		j.values(given, inputs, h)
	}
	want, told := expected(inputs, h)
	switch {
	case !told:
		j.optional(CheckInputs, "the submission does not include its inputs")
	default:
		same := reflect.DeepEqual(want, h.Header)
		j.say(CheckInputs, same, "header %s, inputs give %s%s", brief(h.Header, want), brief(want, h.Header),
			roundingHint(h.CapturedAtUnixNano, want.CapturedAtUnixNano))
	}
	if j.vectors == nil {
		return
	}
	seed := j.vectors.Seed
	if len(given.Signature) != signature.Size || len(seed) != ed25519.SeedSize ||
		j.key.Kind() != signature.Ed25519ZIP215 || !bytes.Equal(j.submission.PublicKey, j.vectors.PublicKey) {
		j.optional(CheckDeterministic, "the key is not the test vectors' key, or there is no signature")
		return
	}
	sig := ed25519.Sign(ed25519.NewKeyFromSeed(seed), h.Signed())
	j.say(CheckDeterministic, bytes.Equal(sig, given.Signature),
		"%.16x.., RFC 8032 gives %.16x.. for this header under the vectors' key", []byte(given.Signature), sig)
}

// roundingHint returns a suffix with a remedy if two times differ only in digits that a float64 loses, and else "".
func roundingHint(got, want int64) string {
	if got == want || float64(got) != float64(want) {
		return ""
	}
	return "; the times are equal as floating-point numbers, so JavaScript or another JSON reader may have rounded " +
		"one: write the challenge with --times-as-strings, and keep times in 64-bit integers"
}

func (j *judging) values(given, inputs *Sample, h *sample.Sample) {
	var want [][]int16
	if err := json.Unmarshal([]byte(inputs.Values), &want); err != nil {
		j.say(CheckValues, false, "values are not [channel][sample]: %v", err)
		return
	}
	got, err := vector.Decode(h.Encoding, h.Channels, h.SamplesPerChannel, given.RawVector)
	if err != nil {
		j.add(CheckValues, NotChecked, "the raw vector could not be read")
		return
	}
	for c := range got {
		if c >= len(want) || len(want[c]) != len(got[c]) {
			j.say(CheckValues, false, "decoded %d channels of %d samples, but the input was %s", len(got), len(got[c]),
				shape(want))
			return
		}
		for i := range got[c] {
			if got[c][i] != want[c][i] {
				j.say(CheckValues, false, "channel %d, sample %d: decoded %d, given %d", c, i, got[c][i], want[c][i])
				return
			}
		}
	}
	j.say(CheckValues, len(got) == len(want), "%d channels decoded, %d given; all samples equal", len(got), len(want))
}

// shape describes the dimensions of values.
func shape(values [][]int16) string {
	if len(values) > sample.MaxChannels {
		return fmt.Sprintf("%d channels", len(values))
	}
	lengths := make([]int, len(values))
	for c := range values {
		lengths[c] = len(values[c])
	}
	return fmt.Sprintf("%d channels of %v samples", len(values), lengths)
}

// expected returns the header that the inputs should produce. Fields that depend on the chain or the encoder are
// copied from h. The second result is false if there are no inputs.
func expected(inputs *Sample, h *sample.Sample) (want sample.Header, told bool) {
	want = h.Header
	set := func(given bool, to func()) {
		if given {
			told = true
			to()
		}
	}
	set(inputs.CapturedAtUnixNano != nil, func() { want.CapturedAtUnixNano = *inputs.CapturedAtUnixNano })
	set(inputs.ClockSync != nil, func() { want.ClockSync = recordv1.ClockSync(*inputs.ClockSync) })
	set(inputs.KnownHeight != nil, func() { want.KnownHeight = *inputs.KnownHeight })
	set(inputs.KnownBlock != nil, func() { want.KnownBlock = digestOf(inputs.KnownBlock) })
	set(inputs.Encoding != nil, func() { want.Encoding = recordv1.Encoding(*inputs.Encoding) })
	set(inputs.StatusFlags != nil, func() { want.StatusFlags = *inputs.StatusFlags })
	set(inputs.Counter != nil, func() { want.Counter = *inputs.Counter })
	set(inputs.Evidence != nil, func() {
		want.Evidence = nil
		for i := range *inputs.Evidence {
			want.Evidence = append(want.Evidence, (*inputs.Evidence)[i].evidence())
		}
	})
	return want, told
}
