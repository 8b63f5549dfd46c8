package policy

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/internal/pattern"
)

// Parse parses and checks a policy in text form. It accepts the output of String, with or without the outermost
// brackets:
//
//	2 of institute, operator, 2 of (university, authority)
//
// It also accepts function notation, in which AND(..) requires all branches and OR(..) requires one:
//
//	OutOf(2, 'institute', 'operator', AND('university', 'authority'))
//
// An organisation may be in single quotes. White space between tokens is ignored. The ledger stores the JSON form,
// which uses only thresholds.
func Parse(text string) (Policy, error) {
	r := reader{text: text}
	p, err := r.policy(0)
	if err == nil && r.skip() != "" {
		err = r.errorf("the end")
	}
	if err != nil {
		return Policy{}, err
	}
	return p, p.Check()
}

type reader struct {
	text string
	at   int
}

// skip skips white space and returns the remaining text.
func (r *reader) skip() string {
	left := strings.TrimLeft(r.text[r.at:], " \t\n")
	r.at = len(r.text) - len(left)
	return left
}

// take consumes token if it comes next, and reports whether it did.
func (r *reader) take(token string) bool {
	if !strings.HasPrefix(r.skip(), token) {
		return false
	}
	r.at += len(token)
	return true
}

func (r *reader) errorf(want string) error {
	left := r.skip()
	if left == "" {
		left = "nothing"
	}
	return fmt.Errorf("policy: at byte %d: found %.20q, want %s", r.at, left, want)
}

func (r *reader) policy(depth int) (Policy, error) {
	if depth > MaxDepth {
		return Policy{}, fmt.Errorf("policy is nested deeper than %d levels", MaxDepth)
	}
	if r.take("'") {
		id, _, closed := strings.Cut(r.text[r.at:], "'")
		if !closed {
			return Policy{}, r.errorf("an organisation's closing quote")
		}
		r.at += len(id) + 1
		return Organisation(id), nil
	}
	if words := counted.Match(r.skip()); words != nil {
		return r.outOf(words, depth)
	}
	if id := plainID.Match(r.skip()); id != nil {
		r.at += len(id[0])
		return Organisation(id[0]), nil
	}
	for name, threshold := range map[string]func(n int) int{"AND": func(n int) int { return n },
		"OR": func(int) int { return 1 }} {
		if r.take(name) {
			of, err := r.branches(depth, true)
			return OutOf(threshold(len(of)), of...), err
		}
	}
	if !r.take("OutOf") {
		return Policy{}, r.errorf("an organisation, or how many of which, such as 2 of (a, b, c)")
	}
	if !r.take("(") {
		return Policy{}, r.errorf("(")
	}
	number := r.skip()
	number = number[:len(number)-len(strings.TrimLeft(number, "0123456789"))]
	n, err := strconv.Atoi(number)
	if err != nil {
		return Policy{}, r.errorf("how many")
	}
	r.at += len(number)
	of, err := r.branches(depth, false)
	return OutOf(n, of...), err
}

var (
	counted = pattern.Lazy{Text: `^([0-9]+)\s+(?i:of)\b`}
	plainID = pattern.Lazy{Text: `^[a-z0-9][-.a-z0-9]*`}
)

// outOf reads what follows "2 of".
func (r *reader) outOf(words []string, depth int) (Policy, error) {
	n, err := strconv.Atoi(words[1])
	if err != nil {
		return Policy{}, r.errorf("how many")
	}
	r.at += len(words[0])
	if strings.HasPrefix(r.skip(), "(") {
		of, err := r.branches(depth, true)
		return OutOf(n, of...), err
	}
	if depth > 0 {
		return Policy{}, r.errorf("( before the organisations of an inner policy, and ) after them")
	}
	var of []Policy
	for len(of) == 0 || r.take(",") {
		if len(of) == MaxOrganisations {
			return Policy{}, fmt.Errorf("policy names more than %d branches", MaxOrganisations)
		}
		p, err := r.policy(depth + 1)
		if err != nil {
			return Policy{}, err
		}
		of = append(of, p)
	}
	return OutOf(n, of...), nil
}

// branches reads a list of the form (.., ..). first is false if the list's first element has already been read.
func (r *reader) branches(depth int, first bool) (of []Policy, err error) {
	if first && !r.take("(") {
		return nil, r.errorf("(")
	}
	for {
		if !first && !r.take(",") {
			if r.take(")") {
				return of, nil
			}
			return nil, r.errorf(", or )")
		}
		first = false
		if len(of) == MaxOrganisations {
			return nil, fmt.Errorf("policy names more than %d branches", MaxOrganisations)
		}
		p, err := r.policy(depth + 1)
		if err != nil {
			return nil, err
		}
		of = append(of, p)
	}
}
