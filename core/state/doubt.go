package state

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// maxDoubts is the maximum number of time spans in one doubt.
const maxDoubts = 16

// heldDoubtsSince is the first record version in which a notified body cannot withdraw a doubt that another body
// signed.
const heldDoubtsSince = 4

// doubt lists the captures that may have been measured wrongly because of a meter, a module or a statement. It
// replaces the previous doubt on the same subject. A doubt only marks captures. The transition never uses it to
// accept or refuse a measurement.
//
// Each statement lists all the captures in doubt, so its signers vouch for all of them, including those from earlier
// statements. A capture that a notified body signed as doubtful stays in doubt until that body signs a statement that
// omits the capture (rule S7).
//
// Known hole: the state does not record who signed the doubts from before heldDoubtsSince. Unless a body of the
// network is responsible for the subject, any body can withdraw such a doubt, or the doubt of a body that has left. A
// statement has no responsible body, because the state does not map it to its meter.
type doubt struct{ *recordv1.Doubt }

func (doubt) since() uint32 { return correctionsSince }

func (d doubt) check(st *link) error {
	if err := checkAbout(d.GetAbout()); err != nil {
		return err
	}
	if err := st.wantSubject(record.SubjectDoubt(d.GetAbout())); err != nil {
		return err
	}
	if n := len(d.GetSpans()); n > maxDoubts {
		return reason.New(reason.InvalidStatement, "%d spans, at most %d", n, maxDoubts)
	}
	var end int64
	for i, s := range d.GetSpans() {
		from, until := s.GetFromUnixNano(), s.GetUntilUnixNano()
		open := until == 0 && i == len(d.GetSpans())-1
		if from <= 0 || from <= end || !open && until <= from {
			return reason.New(reason.InvalidStatement,
				"doubtful from %s until %s: want spans after 1970, ascending and disjoint, of which only the last may be open",
				moment(from), moment(until))
		}
		end = until
	}
	return checkText("reason", d.GetReason(), MaxReason)
}

// authority requires any one notified body. If the statement omits captures that some bodies signed as doubtful, it
// requires each of those bodies instead, and other bodies are allowed to sign as well.
func (d doubt) authority(r *reader, config *Config) ([]signers, error) {
	if config.Message.GetRecordVersion() < heldDoubtsSince {
		return []signers{notifiedBodies(config)}, nil
	}
	before, err := d.held(r, config)
	if err != nil {
		return nil, err
	}
	var groups []signers
	others := signers{who: "other notified bodies, which need not sign"}
	for _, n := range config.Message.GetNotifiedBodies() {
		set := bodyKeys(n)
		if out := d.leavesOut(doubtedBy(before, n.GetId())); out != nil {
			groups = append(groups, signers{
				who: "notified body " + n.GetId() + ", whose doubts this narrows or ends", sets: []keySet{set},
				missing: "notified body " + n.GetId() + " signed that captures " + spanText(out) +
					" are in doubt, and this statement leaves them out: keep them, or have " + n.GetId() + " sign it too",
			})
			continue
		}
		set.atLeast = 0
		others.sets = append(others.sets, set)
	}
	switch {
	case len(groups) == 0:
		return []signers{notifiedBodies(config)}, nil
	case len(others.sets) > 0:
		groups = append(groups, others)
	}
	return groups, nil
}

// held returns the doubts in force. If no body of the network has signed all of them, the responsible body counts as
// their signer (rule S13).
func (d doubt) held(r *reader, config *Config) (*statev1.Doubts, error) {
	before, err := message[statev1.Doubts](r, DoubtKey(d.GetAbout()))
	if err != nil || len(before.GetSpans()) == 0 {
		return before, err
	}
	for _, n := range config.Message.GetNotifiedBodies() {
		if within(before.GetSpans(), doubtedBy(before, n.GetId())) {
			return before, nil
		}
	}
	body, err := r.responsible(config, d.GetAbout())
	if err != nil || body == "" {
		return before, err
	}
	inherited := []*statev1.BodyDoubts{{NotifiedBody: body, Spans: before.GetSpans()}} // doubtedBy finds it first
	return &statev1.Doubts{Spans: before.GetSpans(), ByBody: append(inherited, before.GetByBody()...)}, nil
}

// substitutes allows a majority of the root keys to lift doubts, but not to add any.
func (d doubt) substitutes(r *reader, config *Config) ([]substitute, error) {
	before, err := message[statev1.Doubts](r, DoubtKey(d.GetAbout()))
	s := substitute{majority(config.Message), checkSubstitutable(config)}
	if !r.offline() && (!within(d.spans(), before.GetSpans()) || within(before.GetSpans(), d.spans())) {
		s.refusal = reason.New(reason.NotAuthorised, "root keys can only lift a doubt, but this statement adds a period "+
			"or removes none; have a notified body sign it")
	}
	return []substitute{s}, err
}

func (d doubt) spans() (spans []*statev1.Span) {
	for _, s := range d.GetSpans() {
		spans = append(spans, &statev1.Span{FromUnixNano: s.GetFromUnixNano(), UntilUnixNano: s.GetUntilUnixNano()})
	}
	return spans
}

// common returns the times that both lists contain.
func common(a, b []*statev1.Span) (spans []*statev1.Span) {
	for _, x := range a {
		for _, y := range b {
			from, until := max(x.GetFromUnixNano(), y.GetFromUnixNano()), x.GetUntilUnixNano()
			if other := y.GetUntilUnixNano(); until == 0 || other != 0 && other < until {
				until = other
			}
			if until == 0 || from < until {
				spans = append(spans, &statev1.Span{FromUnixNano: from, UntilUnixNano: until})
			}
		}
	}
	return spans
}

// within reports whether each inner span is entirely in one of the outer spans.
func within(inner, outer []*statev1.Span) bool {
	return slices.EqualFunc(inner, common(inner, outer), func(x, y *statev1.Span) bool { return proto.Equal(x, y) })
}

// leavesOut returns the first of the given spans that the statement does not cover, or nil if it covers them all. The
// statement's own spans do not touch, so a covered span is entirely within one of them.
func (d doubt) leavesOut(spans []*statev1.Span) *statev1.Span {
	for _, s := range spans {
		if !slices.ContainsFunc(d.GetSpans(), func(own *recordv1.CaptureSpan) bool {
			until := own.GetUntilUnixNano()
			return own.GetFromUnixNano() <= s.GetFromUnixNano() &&
				(until == 0 || s.GetUntilUnixNano() != 0 && s.GetUntilUnixNano() <= until)
		}) {
			return s
		}
	}
	return nil
}

// doubtedBy returns the spans of the newest statement that a notified body signed.
func doubtedBy(doubts *statev1.Doubts, body string) []*statev1.Span {
	for _, d := range doubts.GetByBody() {
		if d.GetNotifiedBody() == body {
			return d.GetSpans()
		}
	}
	return nil
}

func spanText(s *statev1.Span) string {
	if s.GetUntilUnixNano() == 0 {
		return "from " + moment(s.GetFromUnixNano()) + " on"
	}
	return "from " + moment(s.GetFromUnixNano()) + " until " + moment(s.GetUntilUnixNano())
}

func (d doubt) apply(b *Block, st *statement, ref *statev1.StatementRef) error {
	if err := b.exists(d.GetAbout()); err != nil {
		return err
	}
	value := &statev1.Doubts{Last: ref, Spans: d.spans()}
	if b.recordVersion(st) >= heldDoubtsSince {
		before, err := d.held(b.reader, b.config)
		if err != nil {
			return err
		}
		value.ByBody = doubtsByBody(b.config, before, st.envelope, value.Spans)
	}
	b.putMessage(DoubtKey(d.GetAbout()), value)
	return nil
}

// doubtsByBody returns, for each notified body in the configuration, the spans of the newest doubt that the body
// signed. For a body that signed the new statement, these are the new statement's spans. Bodies that have left the
// network are dropped.
func doubtsByBody(config *Config, before *statev1.Doubts, signed *envelope.Envelope,
	spans []*statev1.Span) []*statev1.BodyDoubts {
	var list []*statev1.BodyDoubts
	for _, n := range config.Message.GetNotifiedBodies() {
		own := doubtedBy(before, n.GetId())
		if bodyKeys(n).signed(signed) {
			own = spans
		} else if config.assignsBodies() { // the organisations may have lifted some
			own = common(own, spans)
		}
		if len(own) > 0 {
			list = append(list, &statev1.BodyDoubts{NotifiedBody: n.GetId(), Spans: own})
		}
	}
	return list
}

// exists checks that the ledger knows the meter or module. It does not check that a statement exists, because the
// state keeps a statement's digest only while the statement is in force. A program that reads the doubt must look up
// the statement.
func (b *Block) exists(about string) error {
	kind, id, _ := strings.Cut(about, "/")
	switch kind {
	case "meter":
		meter, err := b.meter(id)
		if err == nil && meter == nil {
			err = unknownMeter(id)
		}
		return err
	case "algorithm":
		module, err := digest.Parse(id)
		if err != nil {
			return err
		}
		algorithm, err := b.algorithm(module)
		if err == nil && algorithm == nil {
			err = reason.New(reason.UnknownAlgorithm, "module %s was never approved", module.Short())
		}
		return err
	}
	return nil
}
