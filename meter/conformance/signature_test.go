package conformance

import (
	"bytes"
	"crypto/elliptic"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/signature"
)

// withOtherS returns a P-256 signature with s replaced by n - s.
func withOtherS(sig []byte) []byte {
	s := new(big.Int).Sub(elliptic.P256().Params().N, new(big.Int).SetBytes(sig[32:]))
	return slices.Concat(sig[:32], s.FillBytes(make([]byte, 32)))
}

// wantCheck tests that the named check has a verdict, and a detail that contains text.
func wantCheck(t *testing.T, checks []Check, name string, verdict Verdict, text string) {
	t.Helper()
	i := slices.IndexFunc(checks, func(c Check) bool { return c.Name == name })
	if i < 0 {
		t.Fatalf("there is no check %q in %+v", name, checks)
	}
	if checks[i].Verdict != verdict || !strings.Contains(checks[i].Detail, text) {
		t.Errorf("got %+v, want %q with %q", checks[i], verdict, text)
	}
}

func TestMistakesWithP256AreExplained(t *testing.T) {
	key := keys(t)["p256"]
	s := answer(t, key, nil)
	last := &s.Samples[4]
	good := last.Signature
	overHeader, err := signature.Sign(key, signature.P256, last.Header)
	if err != nil {
		t.Fatal(err)
	}
	withoutR := slices.Concat(make([]byte, 32), good[32:])
	const remedy = "replace S by n - S"
	for name, c := range map[string]struct {
		sig           []byte
		form, verdict Verdict
		ofForm, ofSig string
	}{
		"high S":                 {withOtherS(good), Failed, NotChecked, remedy, "would verify"},
		"high S over the header": {withOtherS(overHeader), Failed, Failed, remedy, "over the header alone"},
		"high S and no r":        {withOtherS(withoutR), Failed, NotChecked, remedy, ""},
		"S above n":              {bytes.Repeat([]byte{0xff}, 64), OK, Failed, "", "does not verify"},
		"DER":                    {signature.ToDER(good), Failed, NotChecked, "is DER", "would verify"},
		"DER over the header":    {signature.ToDER(overHeader), Failed, Failed, "is DER", "over the header alone"},
		"a dropped leading byte": {good[1:], Failed, NotChecked, "padded to 32 bytes", "malformed"},
	} {
		t.Run(name, func(t *testing.T) {
			last.Signature = c.sig
			checks := Judge(s).Samples[4].Checks
			wantCheck(t, checks, CheckSignatureForm, c.form, c.ofForm)
			wantCheck(t, checks, CheckSignature, c.verdict, c.ofSig)
		})
	}
}

func TestLowSIsNotPassedByLuck(t *testing.T) {
	chain := func(samples int) *Submission {
		s := unanswered()
		s.Samples = append(s.Samples, slices.Repeat(s.Samples[4:], samples-5)...)
		return answerTo(t, s, keys(t)["p256"], nil)
	}
	wantCheck(t, JudgeVectors(chain(5)).Checks, CheckLowS, NotChecked, "1 of 32 runs")
	wantCheck(t, Judge(chain(enoughLowS-1)).Checks, CheckLowS, NotChecked, "31 valid signatures")

	s := chain(enoughLowS)
	r := Judge(s)
	wantCheck(t, r.Checks, CheckLowS, OK, "")
	if r.Verdict != OK {
		t.Errorf("%s", r)
	}
	s.Samples[7] = s.Samples[6] // a copy is no further evidence
	wantCheck(t, Judge(s).Checks, CheckLowS, NotChecked, "31 valid signatures")

	s = chain(enoughLowS + 1)
	s.Samples[7].Signature = withOtherS(s.Samples[7].Signature)
	wantCheck(t, Judge(s).Checks, CheckLowS, Failed, "1 of 33")
}
