package fingerprint

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
)

func TestFingerprint(t *testing.T) {
	var largest digest.Digest
	for i := range largest {
		largest[i] = 0xff
	}
	for d, want := range map[digest.Digest]string{
		{31: 1}: "00000 00000 00000 00000 00000 00000 00000 00001",
		largest: "32699 84665 64056 40394 57584 00791 31296 39935", // the end of 2^256-1
	} {
		if got := Of(d); got != want {
			t.Errorf("fingerprint of %s is %s, want %s", d, got, want)
		}
	}
}

func FuzzCheckFingerprint(f *testing.F) {
	d := digest.Plain(nil)
	right := Of(d)
	for _, typed := range []string{right, strings.ReplaceAll(right, " ", "-"), right[1:], right + "0", "", d.String()} {
		f.Add(typed)
	}
	f.Fuzz(func(t *testing.T, typed string) {
		digits := strings.Join(strings.Fields(strings.ReplaceAll(typed, "-", " ")), "")
		err := Check(typed, d)
		if want := digits == strings.ReplaceAll(right, " ", ""); (err == nil) != want {
			t.Errorf("%q: %v", typed, err)
		}
		if err == nil && !WellFormed(typed) {
			t.Errorf("%q is accepted but has another form", typed)
		}
	})
}
