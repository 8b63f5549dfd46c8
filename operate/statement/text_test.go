package statement

import (
	"crypto/ed25519"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

func example(t *testing.T) *approval.Approval {
	t.Helper()
	key, err := signature.KeyOf(signature.Ed25519, ed25519.NewKeyFromSeed(make([]byte, 32)).Public())
	if err != nil {
		t.Fatal(err)
	}
	return Approval(Place{NetworkID: digest.Plain([]byte("n")), Sequence: 2, Predecessor: digest.Plain([]byte("p"))},
		time.Unix(1_800_000_000, 0), instrument.Default().Current(),
		"body", "maker", key, policy.OutOf(1, policy.Organisation("a"), policy.Organisation("b")), digest.Plain([]byte("r")))
}

func textOf(t *testing.T, a *approval.Approval) string {
	t.Helper()
	payload, err := a.Encode()
	if err != nil {
		t.Fatal(err)
	}
	text, err := Text(&envelope.Envelope{PayloadType: record.TypeApproval, Payload: payload})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestTextSaysHowFewCouldEndorseAWrongResult(t *testing.T) {
	a := example(t)
	for want, who := range map[string]policy.Policy{
		"one organisation alone could":   policy.OutOf(1, policy.Organisation("a"), policy.Organisation("b")),
		"2 organisations together could": policy.OutOf(2, policy.Organisation("a"), policy.Organisation("b")),
	} {
		if a.Policy = who; !strings.Contains(textOf(t, a), want) {
			t.Errorf("%s: no %q in\n%s", who, want, textOf(t, a))
		}
	}
}

func TestOnlyKnownAndCanonicalStatementsHaveAText(t *testing.T) {
	if _, err := Text(&envelope.Envelope{PayloadType: "application/unknown", Payload: []byte("x")}); err == nil {
		t.Error("an unknown statement has a text")
	}
	if _, err := Text(&envelope.Envelope{PayloadType: record.TypeOf(&recordv1.MeterStatus{}), Payload: []byte{0x08,
		0x00}}); err == nil {
		t.Error("a statement that is not canonical has a text")
	}
}

// Who signs a registration reads distances, not numbers.
func TestTextNamesParameters(t *testing.T) {
	r, err := Registration(Place{NetworkID: digest.Plain([]byte("n")), Sequence: 1}, time.Unix(1_800_000_000, 0),
		Meter{ID: "m-1", Public: ed25519.NewKeyFromSeed(make([]byte, 32)).Public(), SpacingMillimetres: 2500,
			SampleRateMillihertz: 1_000_500, Site: &recordv1.Site{Name: "km 12", LatitudeE7: -229_068_000}})
	if err != nil {
		t.Fatal(err)
	}
	read := func(schemas Schemas) string {
		t.Helper()
		payload, err := wire.Encode(r)
		if err != nil {
			t.Fatal(err)
		}
		text, err := TextBy(&envelope.Envelope{PayloadType: record.TypeOf(r), Payload: payload}, schemas)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	want := func(text string, lines ...string) {
		t.Helper()
		for _, line := range lines {
			if !strings.Contains(text, "\n"+line+"\n") {
				t.Errorf("no line %q in\n%s", line, text)
			}
		}
	}
	want(read(BuiltIn), "  parameters, according to the built-in module speed 3.0.0:",
		"    channel_spacing: 2.5 m (2500000 um)",
		"    threshold_rise: 250 permille", "    min_signal_to_noise: 40", "  sample rate: 1000.5 Hz",
		"    latitude: -22.9068 degrees")
	unknown := func(digest.Digest) (*approval.Schema, string) { return nil, "" }
	want(read(unknown), "    parameter 0: 2500000")
	r.Parameters = r.Parameters[:7]
	want(read(BuiltIn), "    WRONG: 7 parameters are given, but the module has 11")
}

// What a notified body expected of its test is read by the schema of the meter's module, and nothing is left out.
func TestARevealedTestIsReadByTheSchema(t *testing.T) {
	module := instrument.Default().Current()
	result, err := abi.EncodeOutput(abi.Output{Values: append([]int64{87_300}, make([]int64, len(module.Values)-1)...)})
	if err != nil {
		t.Fatal(err)
	}
	expectation, err := wire.Encode(&recordv1.CanaryExpectation{Salt: make([]byte, 32),
		Vectors: []*recordv1.CanaryVector{{MeterId: "km-7", Counter: 4, RawDigest: make([]byte, 32), Result: result}}})
	if err != nil {
		t.Fatal(err)
	}
	payload, err := wire.Encode(&recordv1.CanaryReveal{CanaryId: "test-7", Expectation: expectation})
	if err != nil {
		t.Fatal(err)
	}
	e := &envelope.Envelope{PayloadType: record.TypeCanaryReveal, Payload: payload}
	computing := func(meter string) digest.Digest {
		if meter != "km-7" {
			t.Errorf("asked for meter %q", meter)
		}
		return module.Digest
	}
	for _, c := range []struct {
		computing Computing
		want      string
	}{{computing, "result: VALID: speed 87.300 km/h, "}, {nil, "result: VALID: 87300, "}} {
		text, err := TextOf(e, BuiltIn, c.computing)
		if err != nil || !strings.Contains(text, c.want) || !strings.Contains(text, "salt: 0000") ||
			!strings.Contains(text, "counter: 4") {
			t.Errorf("%v, no %q in\n%s", err, c.want, text)
		}
	}
}
