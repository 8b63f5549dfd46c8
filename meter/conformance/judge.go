package conformance

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"reflect"
	"strconv"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/vector"
)

// Judge checks a submission without comparing it with the built-in vectors.
func Judge(s *Submission) *Report { return judge(*s, nil) }

// JudgeVectors is like Judge, but also checks that the samples match the built-in inputs.
func JudgeVectors(s *Submission) *Report { return judge(*s, Vectors()) }

// judging holds the state while a chain is checked.
type judging struct {
	submission *Submission
	vectors    *Submission // nil unless checking against vectors
	key        signature.Key
	keyGood    bool

	expected uint64         // counter of the next sample
	before   *sample.Sample // the last sample; nil before the first and after one that does not parse
	lost     bool           // the last sample could not be parsed, so its digest is unknown
	checks   *[]Check       // where results are appended

	verified map[digest.Digest]bool // the samples that have a valid signature
	highS    int                    // number of signatures with a high S
}

func (j *judging) add(name string, v Verdict, format string, args ...any) {
	*j.checks = append(*j.checks, Check{Name: name, Requirement: requirements[name], Verdict: v,
		Detail: fmt.Sprintf(format, args...)})
}

// say records a check as OK or Failed.
func (j *judging) say(name string, ok bool, format string, args ...any) {
	v := OK
	if !ok {
		v = Failed
	}
	j.add(name, v, format, args...)
}

// optional records a check that is skipped because the submission omits its input.
func (j *judging) optional(name, detail string) {
	*j.checks = append(*j.checks, Check{Name: name, Requirement: requirements[name], Verdict: NotChecked, Detail: detail,
		Optional: true})
}

func judge(s Submission, vectors *Submission) *Report {
	r := &Report{Checks: []Check{}, Samples: []SampleReport{}}
	j := &judging{submission: &s, vectors: vectors, expected: s.FirstCounter, checks: &r.Checks,
		verified: map[digest.Digest]bool{}}
	j.meter()
	for i := range s.Samples {
		name := strconv.Itoa(i + 1)
		if s.Samples[i].Name != "" {
			name += ", " + s.Samples[i].Name
		}
		report := SampleReport{Name: name}
		j.checks = &report.Checks
		j.sample(i)
		r.Samples = append(r.Samples, report)
	}
	j.checks = &r.Checks
	j.lowS()
	r.conclude()
	return r
}

// meter runs the checks that apply to the whole chain.
func (j *judging) meter() {
	s := j.submission
	key, err := signature.ParseKey(s.PublicKey)
	if err == nil {
		err = signature.CheckKey(key)
	}
	switch {
	case err != nil:
		j.say(CheckKey, false, "%v", err)
	case key.Kind() == signature.Ed25519:
		j.say(CheckKey, false, "tag %d, want %d or %d: a meter's signature is Ed25519 checked by ZIP-215, or P-256",
			key.Kind(), signature.Ed25519ZIP215, signature.P256)
	default:
		j.key, j.keyGood = key, true
		j.say(CheckKey, true, "%v, can be registered", key)
	}
	j.say(CheckFirst, s.FirstCounter > 0, "%d, want at least 1", s.FirstCounter)
	if len(s.Samples) == 0 {
		j.add(CheckChain, NotChecked, "there are none")
	} else {
		j.say(CheckChain, true, "%d", len(s.Samples))
	}
	if j.vectors != nil {
		j.say(CheckAgainstAll, len(s.Samples) == len(j.vectors.Samples), "%d samples, want the %d of the challenge",
			len(s.Samples), len(j.vectors.Samples))
		s.NetworkID = j.vectors.NetworkID
		s.MeterID = j.vectors.MeterID
		s.FirstCounter = j.vectors.FirstCounter
		s.Channels, s.SampleRateMillihertz = j.vectors.Channels, j.vectors.SampleRateMillihertz
		j.expected = s.FirstCounter
	}
}

// afterHeader lists the checks that can run only if the header was parsed.
var afterHeader = []string{
	CheckNetwork, CheckMeter, CheckShape, CheckCounter, CheckPrevious, CheckTime, CheckKnown,
	CheckRawDigest, CheckRawVector, CheckSigned, CheckSampleDigest, CheckSignatureForm, CheckSignature,
}

// sample checks one sample.
func (j *judging) sample(i int) {
	given := &j.submission.Samples[i]
	inputs := *given
	if j.vectors != nil && i < len(j.vectors.Samples) {
		inputs = j.vectors.Samples[i]
		inputs.Encoding = nil // firmware may support only one encoding; the values are compared
	}
	parsed := j.header(given.Header)
	if parsed == nil {
		for _, name := range afterHeader {
			j.add(name, NotChecked, "the header could not be read")
		}
		j.before, j.lost = nil, true
		j.expected++
		return
	}
	j.place(parsed)
	j.raw(given, parsed)
	j.signature(given, parsed)
	j.inputs(given, &inputs, parsed)
	j.before = parsed
	j.lost = false
	j.expected = parsed.Counter + 1
}

// header parses and checks a header. It returns nil if the header is invalid.
func (j *judging) header(b []byte) *sample.Sample {
	parsed, err := sample.Parse(b)
	why := reason.Of(err)
	j.say(CheckHeaderSize, why != reason.TooLarge && len(b) > 0, "%d bytes, want 1 to %d", len(b), sample.MaxHeaderBytes)
	if why == reason.TooLarge || len(b) == 0 {
		j.add(CheckHeaderEncoding, NotChecked, "the header's size is wrong")
		j.add(CheckHeaderFields, NotChecked, "the header's size is wrong")
		return nil
	}
	if why == reason.NotCanonical {
		j.say(CheckHeaderEncoding, false, "%v", err)
		j.add(CheckHeaderFields, NotChecked, "the header is not canonical protobuf")
		return nil
	}
	j.say(CheckHeaderEncoding, true, "canonical protobuf")
	if err != nil {
		j.say(CheckHeaderFields, false, "%v", err)
		return nil
	}
	j.say(CheckHeaderFields, true, "all present and within bounds; status flags %#x, clock %s", parsed.StatusFlags,
		parsed.ClockSync)
	return parsed
}

// place checks a sample's meter and its position in the chain.
func (j *judging) place(h *sample.Sample) {
	s := j.submission
	j.say(CheckNetwork, bytes.Equal(h.NetworkID[:], s.NetworkID), "header %x, registered %x", h.NetworkID[:],
		[]byte(s.NetworkID))
	j.say(CheckMeter, h.MeterID == s.MeterID, "header %q, registered %q", h.MeterID, s.MeterID)
	j.say(CheckShape, h.Channels == s.Channels && h.SampleRateMillihertz == s.SampleRateMillihertz,
		"header %d at %d mHz, registered %d at %d mHz", h.Channels, h.SampleRateMillihertz, s.Channels,
		s.SampleRateMillihertz)
	j.say(CheckCounter, h.Counter == j.expected, "%d, want %d", h.Counter, j.expected)
	switch {
	case j.lost:
		j.add(CheckPrevious, NotChecked, "the previous sample could not be read, so its digest is not known")
	case j.before == nil:
		j.say(CheckPrevious, h.Previous.IsZero(), "%s, want it absent in the first sample", orAbsent(h.Previous))
	default:
		j.say(CheckPrevious, h.Previous == j.before.Digest, "%s, want the previous sample's %s", orAbsent(h.Previous),
			j.before.Digest)
	}
	if j.before == nil {
		j.say(CheckTime, true, "%d ns", h.CapturedAtUnixNano)
		j.say(CheckKnown, !h.KnownBlock.IsZero(), "height %d, block %s, want a digest that is not zero", h.KnownHeight,
			h.KnownBlock)
		return
	}
	before := j.before.Header
	j.say(CheckTime, h.CapturedAtUnixNano >= before.CapturedAtUnixNano,
		"%d ns after %d ns, want it not to decrease with the counter", h.CapturedAtUnixNano, before.CapturedAtUnixNano)
	// A meter that lost its newest blocks in a restart refers to an older block, which is allowed. Two different
	// blocks at the same height are not allowed.
	known := !h.KnownBlock.IsZero() && (h.KnownHeight == before.KnownHeight) == (h.KnownBlock == before.KnownBlock)
	j.say(CheckKnown, known, "height %d, block %s after height %d, block %s; want a digest that is not zero, and one block for each height",
		h.KnownHeight, h.KnownBlock.Short(), before.KnownHeight, before.KnownBlock.Short())
}

func orAbsent(d digest.Digest) string {
	if d.IsZero() {
		return "absent"
	}
	return d.String()
}

// raw checks the raw vector.
func (j *judging) raw(given *Sample, h *sample.Sample) {
	if len(given.RawVector) == 0 {
		j.add(CheckRawDigest, NotChecked, "no raw vector was given")
		j.add(CheckRawVector, NotChecked, "no raw vector was given")
		return
	}
	d := sample.DigestRaw(given.RawVector)
	told := len(given.RawDigest) == 0 || bytes.Equal(given.RawDigest, d[:])
	submitted := "absent"
	if len(given.RawDigest) > 0 {
		submitted = hex.EncodeToString(given.RawDigest)
	}
	j.say(CheckRawDigest, told && h.RawDigest == d, "header %s, submission %s, of the %d bytes %s", h.RawDigest,
		submitted, len(given.RawVector), d)
	if _, err := vector.Decode(h.Encoding, h.Channels, h.SamplesPerChannel, given.RawVector); err != nil {
		j.say(CheckRawVector, false, "%v", err)
		return
	}
	j.say(CheckRawVector, true, "%s of %d channels of %d samples in %d bytes", h.Encoding, h.Channels,
		h.SamplesPerChannel, len(given.RawVector))
}

// digestOf converts 32 bytes to a digest. For any other input it returns the zero digest, which matches nothing.
func digestOf(h *Hex) digest.Digest {
	if h == nil {
		return digest.Zero
	}
	d, err := digest.FromBytes(*h)
	if err != nil {
		return digest.Zero
	}
	return d
}

// brief shows the fields of a that differ from b's.
func brief(a, b sample.Header) string {
	out := ""
	va, vb := reflect.ValueOf(a), reflect.ValueOf(b)
	for i := range va.NumField() {
		if x, y := va.Field(i).Interface(), vb.Field(i).Interface(); !reflect.DeepEqual(x, y) {
			out += fmt.Sprintf("%s %v ", va.Type().Field(i).Name, x)
		}
	}
	if out == "" {
		return "the same"
	}
	return out[:len(out)-1]
}
