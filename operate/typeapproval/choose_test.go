package typeapproval_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

func TestModulesAreChosenAsPeopleNameThem(t *testing.T) {
	file := filepath.Join(t.TempDir(), "next.wasm")
	if err := os.WriteFile(file, []byte("next"), 0o600); err != nil {
		t.Fatal(err)
	}
	own := typeapproval.Module{Digest: digest.Plain(speed.Module()), Name: "speed", Version: "2.0.0", Standing: state.InForce}
	next := typeapproval.Module{Digest: digest.Plain([]byte("next")), Name: "speed", Version: "2.0.1", Standing: state.InForce}
	scale := typeapproval.Module{Digest: digest.Plain([]byte("scale")), Name: "scale", Version: "1", Standing: state.InForce}
	coming := typeapproval.Module{Digest: digest.Plain(speed.Module300()), Name: "speed", Standing: state.NotYetValid}
	firstOCMF := typeapproval.Module{Digest: digest.Plain(ocmf.Module()), Name: "ocmf", Version: "1.0.0",
		Standing: state.InForce}
	gone := own
	gone.Standing = state.Withdrawn
	for _, c := range []struct {
		modules   []typeapproval.Module
		text      string
		want      digest.Digest
		otherwise string // what the refusal says
	}{
		{nil, "", coming.Digest, ""},
		{[]typeapproval.Module{firstOCMF}, "", digest.Zero, "misreads sessions"},
		{[]typeapproval.Module{own, firstOCMF}, "OCMF", digest.Zero, "misreads sessions"},
		{[]typeapproval.Module{firstOCMF}, "ocmf 1.0.0", firstOCMF.Digest, ""},
		{[]typeapproval.Module{own, coming}, "", own.Digest, ""},
		{[]typeapproval.Module{scale, own, next}, "", own.Digest, ""},
		{[]typeapproval.Module{gone, next}, "", next.Digest, ""},
		{[]typeapproval.Module{gone, next}, "speed", next.Digest, ""},
		{[]typeapproval.Module{own, next}, "Speed 2.0.1", next.Digest, ""},
		{[]typeapproval.Module{own, next}, next.Digest.String(), next.Digest, ""},
		{[]typeapproval.Module{own, next}, file, next.Digest, ""},
		{[]typeapproval.Module{own, next}, next.Digest.Short(), next.Digest, ""},
		{[]typeapproval.Module{own, next}, next.Digest.String()[:3], digest.Zero, "neither the SHA-256"},
		{[]typeapproval.Module{own, next}, "speed", digest.Zero, "is the name of 2 modules"},
		{[]typeapproval.Module{gone, next, scale}, "", digest.Zero, "is withdrawn; give one of these: speed 2.0.1"},
		{[]typeapproval.Module{gone, next}, "speed 2.0.0", digest.Zero, "is withdrawn"},
		{[]typeapproval.Module{own}, file, digest.Zero, "is not approved"},
		{[]typeapproval.Module{own}, "sped", digest.Zero, "neither the SHA-256 nor the name"},
	} {
		got, err := typeapproval.Choose(c.modules, c.text)
		if c.otherwise == "" && (err != nil || got.Digest != c.want) ||
			c.otherwise != "" && (err == nil || !strings.Contains(err.Error(), c.otherwise)) {
			t.Errorf("%q of %v is %v, %v", c.text, c.modules, got, err)
		}
	}
}
