package drafting

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/formats/fieldtree"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file finds the meters and measurements that a statement affects, for its summary.

// meter completes the effect of a statement about a meter. It follows the objections of package receipt.
func (s *summariser) meter(tree *fieldtree.Tree, m interface{ GetMeterId() string }, e *effect) (err error) {
	life := use{m.GetMeterId(), s.meters[m.GetMeterId()], 0, math.MaxInt64}
	if life.meter == nil && !e.partial {
		if life.meter, err = state.GetMeter(s.Certified, life.id); err != nil {
			return err
		}
	}
	next, err := state.MeterAfter(life.meter, e.signed, math.MaxInt64)
	s.meters[life.id] = next
	e.values["end"] = (Phrase{key: "uncompared"})
	if err != nil && !e.partial {
		s.remark("stale")
		life.meter, e.partial = nil, true
	}
	for _, was := range life.meter.GetVerifications() { // the captures that lose their verification
		from, until := was.GetFromUnixNano(), was.GetUntilUnixNano()
		for _, now := range next.GetVerifications() {
			e.add(from, min(now.GetFromUnixNano(), until), life)
			from = max(from, now.GetUntilUnixNano())
		}
		e.add(from, until, life)
		e.values["end"] = notation.Second(until)
	}
	about := any(m)
	e.values["key"] = Phrase{key: fmt.Sprint("new key ", tree.Find("key") != nil)}
	// Default for MeterRegistration, MeterParameters, MeterKeyRollover, MeterReverification:
	// they affect recorded captures only through the verifications, which are compared above.
	// Ignores governance, modules, canaries, retention, oversight, NationalTable, Doubt: s.complete never passes them.
	if c, ok := m.(*recordv1.Correction); ok {
		if about, err = s.correction(c, life, e); err != nil {
			return err
		}
	}
	if status, ok := about.(*recordv1.MeterStatus); ok && status.GetVerification() == nil {
		from, counter := status.GetEffectiveAtUnixNano(), uint64(0)
		for _, r := range life.meter.GetReverifications() { // a bar without a time reaches back to a new seal or key
			if status.GetEffectiveAtUnixNano() == 0 && (r.GetLowestCounter() != counter ||
				status.GetAction() == recordv1.MeterAction_METER_ACTION_SEAL_BROKEN) {
				from, counter = r.GetFromUnixNano(), r.GetLowestCounter()
			}
		}
		e.add(from, 0, life)
		if tree.Find("last_seen_intact_unix_nano") != nil {
			e.key += " since"
		}
	}
	return nil
}

// correction completes the effect of a correction, and returns the wrong statement.
func (s *summariser) correction(c *recordv1.Correction, life use, e *effect) (proto.Message, error) {
	r, _ := record.Parse(c.GetCorrected().GetRecord()) // CheckStatement has parsed it.
	signed := record.ToEnvelope(r.GetStatement())
	wrong, err := statement.Decode(signed)
	if err != nil {
		return nil, err
	}
	s.setFields(e.values, "wrong ", s.builder().OfMessage(wrong))

	kind := strings.TrimPrefix(string(wrong.ProtoReflect().Descriptor().Name()), "Meter")
	status, isStatus := wrong.(*recordv1.MeterStatus)
	if isStatus {
		kind = statement.Word(status.GetAction())
	}
	switch {
	case c.GetVerification() != nil:
		e.key += " verification"
	case len(c.GetParameters()) > 0 && !isStatus:
		s.corrected(digest.Digest(c.GetParameters()), signed.Digest(), wrong, life, e)
	case kind == "Registration":
		e.key += " text"
		e.add(0, 0, life)
	default:
		if e.key += " " + kind; wording()[e.key] == nil {
			e.key = "Correction refused"
		}
		last := state.VersionAt(life.meter.GetParameters(), math.MaxInt64)
		if kind == "Parameters" && last.GetIndex() > c.GetCorrected().GetIndex() {
			s.say("later parameters", with{"from": notation.Second(last.GetFromUnixNano())})
		}
	}
	return wrong, nil
}

// corrected completes the effect of a correction of parameters. The right ones are in the file or on the ledger.
func (s *summariser) corrected(rightID, wrongID digest.Digest, wrong proto.Message, life use, e *effect) {
	e.key, e.values["changes"] = "Correction values", Phrase{key: "uncompared"}
	e.partial = e.partial || life.meter.GetLastCorrection() != nil // an earlier one may have named the wrong version
	last := &statev1.Version{Statement: life.meter.GetRegistration()}
	for _, v := range append(slices.Clone(life.meter.GetParameters()), nil) {
		if bytes.Equal(last.GetStatement(), wrongID[:]) {
			e.add(last.GetFromUnixNano(), v.GetFromUnixNano(), life)
		}
		last = v
	}
	inFile := s.effects[rightID]
	var before, after *claim.Parameters
	if r := s.revisions[life.id]; r != nil {
		before = r.before.ValuesOf(wrongID)
		after = r.after.ValuesOf(wrongID)
		if inFile != nil && r.after.At(math.MaxInt64).Statement == rightID {
			e.key += " now"
			e.values["effective at"] = inFile.values["effective at"]
		}
	} else if inFile != nil {
		right, _ := statement.Decode(inFile.signed) // nil for an approval.
		before = valuesIn(wrong)
		after = valuesIn(right)
		e.values["who"] = Phrase{"numbered", with{"who": e.values["who"], "name": headerOf(wrong).GetSequence()}}
	}
	e.values["outcome"] = recalculation(valuesIn(wrong), after)
	if before == nil || after == nil {
		return
	}
	changes := s.differences("mistake", before, after)
	e.values["changes"] = changes
	e.group = fmt.Sprint(e.values["who"], changes, e.values["outcome"])
}

// recalculation states whether a measurement with the recorded parameters is recalculated with the right ones. Either
// may be nil if it is unknown. Source: docs/formats.md, Recalculation.
func recalculation(recorded, right *claim.Parameters) Phrase {
	switch {
	case recorded == nil || right == nil:
		return Phrase{key: "perhaps recalculated"}
	case recorded.Algorithm != right.Algorithm || recorded.SampleRateMillihertz != right.SampleRateMillihertz:
		return Phrase{key: "not recalculated"}
	}
	return Phrase{key: "recalculated"}
}

// valuesIn returns the parameters that a statement sets, or nil if it sets none or is malformed.
func valuesIn(m proto.Message) (values *claim.Parameters) {
	// Ignores governance, modules, canaries, retention, oversight, MeterStatus, MeterKeyRollover, MeterReverification,
	// NationalTable, Correction, Doubt: they contain no parameter values.
	switch m := m.(type) {
	case *recordv1.MeterRegistration:
		values, _ = claim.FirstParameters(m, digest.Zero) // nil after an error.
	case *recordv1.MeterParameters:
		values, _ = claim.LaterParameters(&recordv1.MeterRegistration{MeterId: m.GetMeterId()}, m, digest.Zero) // likewise.
	}
	return values
}

// users returns the periods in which meters depend on a subject, and sets the number of meters that still do.
func (s *summariser) users(ctx context.Context, subject string, e *effect) []use {
	if id, ok := strings.CutPrefix(subject, record.SubjectMeter("")); ok {
		return []use{{id, nil, 0, math.MaxInt64}}
	} else if s.uses == nil {
		s.uses = make(map[string][]use)
		s.unread = s.Certified == nil || s.walk(ctx) != nil
	}
	meters, now := make(map[string]bool), time.Now().UnixNano()
	for _, u := range s.uses[subject] {
		if min(u.until, cmp.Or(u.meter.GetDecommissionedAtUnixNano(), u.until)) > now {
			meters[u.id] = true
		}
	}
	if e.values["meters"] = (Phrase{"meters", with{"n": len(meters)}}); s.unread {
		e.values["meters"], e.partial = Phrase{"meters or more", with{"n": len(meters)}}, true
	}
	return s.uses[subject]
}

func (s *summariser) walk(ctx context.Context) error {
	walked := 0
	return s.Certified.Walk(ctx, state.WithPrefix(state.PrefixMeter), func(key string, value []byte) error {
		u := use{id: strings.TrimPrefix(key, state.PrefixMeter), meter: new(statev1.Meter)}
		if walked++; walked > maxWork || proto.Unmarshal(value, u.meter) != nil {
			return errors.New("not all meters are read")
		}
		for _, next := range append(slices.Clone(u.meter.GetParameters()), nil) {
			p, err := state.ParametersAt(u.meter, u.until)
			if err != nil {
				return err
			}
			u.from, u.until = u.until, cmp.Or(next.GetFromUnixNano(), math.MaxInt64)
			for _, subject := range []string{record.SubjectAlgorithm(p.Algorithm), record.SubjectTable(p.NationalTable),
				record.SubjectStatement(p.Statement)} {
				s.uses[subject] = append(s.uses[subject], u)
			}
		}
		return nil
	})
}

// measurements counts the recorded measurements that an effect concerns, as a replica lists them.
func (s *summariser) measurements(ctx context.Context, e *effect) Phrase {
	total := 0
	for _, u := range e.captures {
		request := &ledgerv1.ListMeasurementsRequest{MeterId: u.id, FromCapturedAtUnixNano: u.from,
			UntilCapturedAtUnixNano: u.until, PageSize: 1000}
		for more := true; more; more = request.PageToken != "" {
			var page *ledgerv1.ListMeasurementsResponse
			list := func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
				page, err = client.ListMeasurements(ctx, request)
				return err
			}
			if s.Certified == nil || s.work >= maxWork || s.AtPresent().Network.Replica(ctx, list) != nil {
				s.work = maxWork
				return Phrase{"count or more", with{"n": total}}
			}
			n := len(page.GetMeasurements())
			total += n
			s.work += max(n, 100)
			request.PageToken = page.GetNextPageToken()
			s.remark("unproven")
		}
	}
	return Phrase{map[bool]string{false: "count", true: "count or more"}[e.partial], with{"n": total}}
}
