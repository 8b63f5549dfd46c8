package bench

import (
	"strings"
	"testing"
)

func TestARunIsNamedAfterTheNodeThatWasKilled(t *testing.T) {
	report := Report{Configuration: Defaults(), Killed: "endorser-institute"}
	if name := report.Name(); !strings.HasSuffix(name, ", endorser-institute killed") {
		t.Errorf("the run is called %q, want the killed endorser's id", name)
	}
}
