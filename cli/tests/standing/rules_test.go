package standing

// This file is the part of the model that decides who may sign a statement, and what the statement replaces (rules S7,
// S13 and S14). It follows docs/formats.md, and calls no product code.

import (
	"slices"
	"strings"
)

const (
	roots       = "roots" // the signer that stands for a majority of the root keys
	futureBound = minute / 6
	horizon     = 1827 * 24 * 60 * minute
)

// config returns the configuration in force.
func (h history) config() *statement {
	return h.newest(func(s *statement) bool { return s.kind == configured })
}

// has reports whether a configuration or a permission lists a body.
func (s *statement) has(body string) bool { return slices.Contains(s.bodies, body) }

// chain returns the statements on a subject.
func (h history) chain(subject string) (chain history) {
	for _, s := range h {
		if s.subject == subject {
			chain = append(chain, s)
		}
	}
	return chain
}

// only returns the name in a list of one, or else "".
func only(names []string) string {
	if len(names) != 1 {
		return ""
	}
	return names[0]
}

func subset(some, all []string) bool {
	return !slices.ContainsFunc(some, func(name string) bool { return !slices.Contains(all, name) })
}

// heir returns the body that has everything of another body after the next statement.
func (h history) heir(body string, s *statement) string {
	switch {
	case body == "":
	case s.kind == responsibility && s.of == "body/"+body:
		return s.body
	case s.kind == configured && h.config().version >= 6 && only(h.config().bodies) == body && len(s.bodies) == 1:
		return s.bodies[0]
	}
	return body
}

// takes reports whether s makes its signer responsible for a subject that is new and not reserved.
func (s *statement) takes(subject string) bool {
	return s.subject == subject || s.table != "" && subject == "table/"+s.table
}

// responsible returns the body that decides about a meter, a module or a table, or "" if there is none.
func (h history) responsible(subject string) (body string) {
	exists, config := false, h[0]
	for i, s := range h {
		switch {
		case exists && config.version < 6 && s.version >= 6:
			if body = only(s.bodies); body == "" {
				body = only(config.bodies)
			}
		case config.version < 6:
		case !exists && body == "" && s.takes(subject):
			body = only(s.by)
		case s.kind == responsibility && (s.of == subject || s.of == "unassigned" && exists && body == ""):
			body = s.body
		default:
			body = h[:i].heir(body, s)
		}
		if exists = exists || s.subject == subject; s.kind == configured {
			config = s
		}
	}
	return body
}

// authorised reports whether the next statement has the signers that it needs, and no others.
func (h history) authorised(s *statement) bool {
	config, signer := h.config(), only(s.by)
	switch {
	case s.by == nil: // no body ever signs this kind
		return true
	case s.kind == surveillance, s.kind == responsibility && s.about == nil:
		return signer == roots
	case !subset(s.by, config.bodies):
		return config.version >= 6 && config != h[0] && (h.surveys(s) || h.lifts(s))
	case s.body != "" && s.body != signer:
		return false
	case s.kind == responsibility:
		return h.responsible(s.of) == "" && signer == h.claimant(s.about)
	case s.kind == doubt:
		return h.keepsDoubts(s)
	case s.kind == commitment:
		return true
	case s.kind == reveal:
		body, registered := h.responsible("meter/"+s.meter), h.chain("meter/"+s.meter) != nil
		return signer == h.chain(s.subject)[0].body &&
			(config.version < 6 || body == signer || body == "" && (registered || len(config.bodies) == 1))
	}
	subject := strings.Replace(s.subject, "correction/", "meter/", 1)
	if body := h.responsible(subject); body != "" {
		return signer == body
	}
	if s.kind == correction {
		return subset(s.by, s.about.by) || !slices.ContainsFunc(s.about.by, config.has)
	}
	vacant := func(subject string) bool { return h.chain(subject) == nil && h.responsible(subject) == "" }
	return config.version < 6 || signer != "" || !vacant(subject) && (s.table == "" || !vacant("table/"+s.table))
}

// claimant returns the body that may claim a subject with its first statement.
func (h history) claimant(first *statement) string {
	body := only(first.by)
	for i := 1; i < len(h); i++ {
		body = h[:i].heir(body, h[i])
	}
	return body
}

// surveys reports whether s is a suspension that the market surveillance authority may sign, and has signed.
func (h history) surveys(s *statement) bool {
	p := h.newest(func(p *statement) bool { return p.kind == surveillance })
	return (s.kind == suspend || s.kind == moduleSuspend) && p != nil &&
		subset(s.by, p.keys) && len(s.by) >= p.threshold &&
		(len(p.bodies) == 0 || p.has(h.responsible(s.subject))) &&
		!slices.ContainsFunc(h.replaced(s), func(r *statement) bool { return r.kind == moduleSuspend && r.at < s.at })
}

// common returns the times that are in both lists.
func common(a, b []span) (both []span) {
	for _, x := range a {
		for _, y := range b {
			if s := (span{max(x.from, y.from), min(x.until, y.until)}); s.from < s.until {
				both = append(both, s)
			}
		}
	}
	return both
}

// inside reports whether each span of a is within one span of b.
func inside(a, b []span) bool { return slices.Equal(common(a, b), a) }

// lifts reports whether the root keys have signed a doubt that removes some time and adds none.
func (h history) lifts(s *statement) bool {
	last := h.newest(func(d *statement) bool { return d.subject == s.subject })
	return s.kind == doubt && only(s.by) == roots && last != nil &&
		inside(s.spans, last.spans) && !inside(last.spans, s.spans)
}

// held returns the spans of a subject's doubts that each body of the network counts as having signed.
func (h history) held(subject string) map[string][]span {
	last, held := h.newest(func(d *statement) bool { return d.subject == subject }), map[string][]span{}
	if last == nil {
		return held
	}
	before, orphaned := h.upTo(last.index).held(subject), true
	for _, body := range h.config().bodies {
		if held[body] = common(before[body], last.spans); slices.Contains(last.by, body) {
			held[body] = last.spans
		}
		orphaned = orphaned && !inside(last.spans, held[body])
	}
	if body := h.responsible(strings.TrimPrefix(subject, "doubt/")); orphaned && h.config().has(body) {
		held[body] = last.spans
	}
	return held
}

// keepsDoubts reports whether a doubt keeps the spans of every body that has not signed it.
func (h history) keepsDoubts(s *statement) bool {
	for body, spans := range h.held(s.subject) {
		if !slices.Contains(s.by, body) && !inside(spans, s.spans) {
			return false
		}
	}
	return true
}

// decisions returns the suspensions and resumptions of the module, its supersession, the versions of tables and the
// starts of approvals, without those that were replaced.
func (h history) decisions() (kept history) {
	for _, s := range h {
		if !slices.Contains([]string{moduleSuspend, moduleResume, supersede, table, approved, planned}, s.kind) {
			continue
		}
		kept = slices.DeleteFunc(kept, kept.replacedBy(s))
		if repeats := s.pauses() && kept.suspends(never) == (s.kind == moduleSuspend); !repeats && s.at != 0 {
			kept = append(kept, s)
		}
	}
	return kept
}

func (s *statement) pauses() bool { return s.kind == moduleSuspend || s.kind == moduleResume }

// suspends reports whether a list of decisions suspends the module at a time.
func (h history) suspends(at int64) bool {
	last := h.newest(func(s *statement) bool { return s.pauses() && s.at <= at })
	return last != nil && last.kind == moduleSuspend
}

// replacedBy returns a function that reports whether s replaces a member of a list of decisions.
func (h history) replacedBy(s *statement) func(*statement) bool {
	newest := h.newest((*statement).pauses)
	return func(old *statement) bool {
		switch {
		case s.pauses():
			return old == newest && old.kind == s.kind || old.pauses() && old.at > s.at
		case old.subject != s.subject || old.kind != s.kind:
			return false
		case s.kind == table:
			return old.at >= s.at
		}
		return s.kind == supersede || old.at != s.at
	}
}

// replaced returns the decisions that the next statement replaces.
func (h history) replaced(s *statement) history {
	all := h.decisions()
	replaces := all.replacedBy(s)
	return slices.DeleteFunc(all, func(old *statement) bool { return !replaces(old) })
}

// timely reports whether the next statement begins soon enough, and replaces only what is pending at a block time.
func (h history) timely(s *statement, now int64) bool {
	if h.config().version < 6 {
		return len(h.replaced(s)) == 0
	}
	return max(s.at, s.valid.from) <= now+futureBound+horizon &&
		!slices.ContainsFunc(h.replaced(s), func(old *statement) bool { return old.at <= now+futureBound })
}

// sound reports whether the next statement meets the other requirements of its kind. The second result is false if
// the model does not know them all.
func (h history) sound(s *statement, now int64) (sound, known bool) {
	config, withdrawn := h.config(), h.chain(s.subject).any(withdraw, "", now)
	switch s.kind {
	case configured, commitment:
		return true, true
	case table:
		before := h.decisions().newest(func(old *statement) bool { return old.subject == s.subject && old.at < s.at })
		return s.at > now+futureBound && (before == nil || before.value == s.value), len(h.chain(s.subject)) < 64
	case approved, planned:
		return !withdrawn && s.valid.until >= now, true
	case moduleSuspend, withdraw:
		return !withdrawn, true
	case moduleResume:
		return !withdrawn && h.decisions().newest((*statement).pauses) != nil, true
	case supersede:
		return !withdrawn && (s.at != 0 || len(h.replaced(s)) > 0), true
	case doubt:
		for i, d := range s.spans {
			if d.from >= d.until || i > 0 && d.from <= s.spans[i-1].until {
				return false, true
			}
		}
		return true, true
	case surveillance:
		last := h.newest(func(p *statement) bool { return p.kind == surveillance })
		return config.version >= 6 && config != h[0] && (s.keys != nil || last != nil && last.keys != nil), true
	case responsibility:
		chain, kind := h.chain(s.of), strings.Split(s.of, "/")[0]
		return config.version >= 6 && config.has(s.body) && s.of != "body/"+s.body &&
			(chain != nil || kind != "meter" && kind != "algorithm") &&
			(s.about == nil || chain != nil && s.about == chain[0]), true
	}
	return true, false
}
