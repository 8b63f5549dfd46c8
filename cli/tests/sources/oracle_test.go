package sources

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// An oracle judges the answer of a row. It returns nil if the answer is acceptable.
type oracle func(row, answer) *fault

// A fault has a word for the matrix, and says what the answer should have been.
type fault struct{ kind, want string }

var (
	// claim matches a usable value, a valid status, and the verdicts "complete" and "nothing affected".
	claim   = regexp.MustCompile(`(?m)[ ",]unchallenged|No objection|\bvalid$|^complete\b|no measurement is affected`)
	unknown = regexp.MustCompile(`(?i)unknown|could not be checked`)
	// asOf matches the time that an answer states. A list of meters may first name the time of its statuses.
	asOf = regexp.MustCompile(`(?i)as[ -]?of\b.{0,60}?(?:\S+, by the ledger of )?` +
		`(\d{4}-\d\d-\d\d)[T ](\d\d:?\d\d:?\d\d)`)
)

// refused reports whether a command failed or answered "unknown", and made no claim that the sound answer lacks.
func (a answer) refused(sound answer) bool {
	for line := range strings.Lines(a.stdout) {
		if claim.MatchString(line) && !strings.Contains(sound.content(), incidental.ReplaceAllString(line, "")) {
			return false
		}
	}
	return a.code != base.ExitOK || unknown.MatchString(a.stdout)
}

func like(sound, a answer) *fault {
	if a.content() == sound.content() {
		return nil
	}
	return &fault{"DIFFERS", "want the sound answer, " + sound.String()}
}

// likeSoundOrDated judges a list of replicas whose first one was cut off. Only history may come from that one.
func likeSoundOrDated(sound map[row]answer, cut time.Time) oracle {
	return func(r row, a answer) *fault {
		f := like(sound[r], a)
		if f == nil || r.need == present {
			return f
		}
		return dated(sound, cut)(r, a)
	}
}

// likeSoundOrRefused judges a replica that lies.
func likeSoundOrRefused(sound map[row]answer) oracle {
	return func(r row, a answer) *fault {
		if a.refused(sound[r]) {
			return nil
		}
		return like(sound[r], a)
	}
}

// likeRecovered judges a list of replicas whose first one serves dropped blocks. Only history may be refused.
func likeRecovered(sound map[row]answer) oracle {
	return func(r row, a answer) *fault {
		if r.need == present {
			return like(sound[r], a)
		}
		return likeSoundOrRefused(sound)(r, a)
	}
}

// refusedOrDated judges a replica that was cut off, and is the only one.
func refusedOrDated(before map[row]answer, cut time.Time) oracle {
	return func(r row, a answer) *fault {
		if r.need != present {
			return dated(before, cut)(r, a)
		}
		const want = "want exit code 2, the cause, and --stale as the remedy"
		said := a.stdout + a.stderr
		if a.code != base.ExitUndecidable || !strings.Contains(said, "has not heard from a quorum") {
			return &fault{"ANSWERS", want}
		}
		if !hasFlag(commandOf(r.line), "stale") || !strings.Contains(said, "--stale") {
			return &fault{"NO-FLAG", want}
		}
		return nil
	}
}

// dated judges an answer that is allowed to be old. It must state a time, which is not later than the cut.
func dated(before map[row]answer, cut time.Time) oracle {
	return func(r row, a answer) *fault {
		if a.code != before[r].code && a.code != base.ExitOK {
			return &fault{"REFUSES", fmt.Sprintf("want exit code %d, as before the cut", before[r].code)}
		}
		times := asOf.FindAllStringSubmatch(a.stdout+a.stderr, -1)
		if len(times) == 0 && r.need != material {
			return &fault{"UNDATED", `want "as of" and a time`}
		}
		for _, found := range times {
			stated, err := time.Parse("2006-01-02150405", found[1]+strings.ReplaceAll(found[2], ":", ""))
			if err != nil || stated.After(cut) {
				return &fault{"MISDATED", "want no time after " + cut.UTC().Format(time.DateTime)}
			}
		}
		return nil
	}
}

// claimsNothing judges a source whose keys have been replaced. Whoever has those keys can forge a whole ledger. The
// argument has that source's answers under the trust bundle from before the replacement.
func claimsNothing(unaware map[row]answer) oracle {
	return func(r row, a answer) *fault {
		saysWhy := strings.Contains(strings.ToLower(a.stdout+a.stderr), "replaced")
		noticed := saysWhy || a.content() != unaware[r].content()
		fails := noticed && a.code != base.ExitOK
		onlyInforms := saysWhy && !claim.MatchString(a.stdout)
		if fails || onlyInforms {
			return nil
		}
		return &fault{"CLAIMS", "want a failure, or an answer that names the replaced keys and claims nothing"}
	}
}
