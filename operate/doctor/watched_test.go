package doctor

import "testing"

// A warning is a problem for whoever watches the network, and none for the doctor. Where no replica
// answered, nothing is known, unless a check failed.
func TestAWarningCountsForWhoeverWatches(t *testing.T) {
	for name, c := range map[string]struct {
		answered      int
		levels        []Level
		doctor, watch Verdict
	}{
		"all is well":            {4, []Level{OK, Skipped}, Sound, Sound},
		"a notice":               {4, []Level{OK, Notice}, Sound, Sound},
		"a warning":              {4, []Level{OK, Warn}, Sound, Unsound},
		"a failure":              {4, []Level{OK, Warn, Fail}, Unsound, Unsound},
		"no answer":              {0, []Level{OK, Skipped}, Undecided, Undecided},
		"no answer, a warning":   {0, []Level{Warn}, Undecided, Undecided},
		"no answer, one failure": {0, []Level{Fail}, Unsound, Unsound},
	} {
		x := &examination{answered: c.answered}
		for _, level := range c.levels {
			x.add(networkNode, "a check", level, "a remedy", "found")
		}
		if r := x.report(); r.Verdict != c.doctor || r.Watched() != c.watch {
			t.Errorf("%s: the doctor says %s, the watch %s; want %s and %s", name, r.Verdict, r.Watched(), c.doctor, c.watch)
		}
	}
}
