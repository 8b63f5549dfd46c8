package monitor

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/internal/oversight"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// kindOf maps payload types to kinds of finding. The default is Statement.
//
// Default for governance, canaries, retention, oversight, NationalTable: not about a meter or a module.
var kindOf = map[string]Kind{
	record.TypeApproval: Approval, record.TypeAlgorithmStatus: Approval, record.TypeMeterRegistration: Meter,
	record.TypeMeterStatus: Meter, record.TypeMeterKeyRollover: Meter, record.TypeMeterParameters: Parameters,
	record.TypeCorrection: Correction, record.TypeDoubt: Doubt, record.TypeMeterReverification: Meter,
}

// statements reports the statements and events in a replayed block.
func (m *Monitor) statements(ref state.BlockRef, leaves []*ledgerv1.Leaf) error {
	index := ref.FirstIndex
	for _, leaf := range leaves {
		at := index
		index += 1 << min(leaf.GetSubtree().GetLevel(), 63)
		r, err := record.Parse(leaf.GetRecord())
		if err != nil {
			continue // only its hash was served
		}
		tells := at >= m.memory.Told && ref.BlockTimeUnixNano >= m.memory.Since && ref.Height > 0
		switch {
		case r.GetStatement() != nil:
			err = m.statement(ref, at, record.ToEnvelope(r.GetStatement()), tells)
		case r.GetSecurityEvent() != nil && tells:
			var e events.Event
			if e, err = events.Reported(r.GetSecurityEvent(), m.ledger.View()); err == nil {
				m.event(e, at, ref.BlockTimeUnixNano)
			}
		}
		if err != nil {
			return fmt.Errorf("record %d: %w", at, err)
		}
	}
	m.memory.Told = max(m.memory.Told, index)
	return nil
}

func (m *Monitor) statement(ref state.BlockRef, index uint64, e *envelope.Envelope, tells bool) error {
	subject, err := state.SubjectOf(e)
	if err != nil {
		return err
	}
	f := Finding{Kind: cmp.Or(kindOf[e.PayloadType], Statement), Subject: subject, Time: text(ref.BlockTimeUnixNano),
		Record: &index}
	if f.Kind == Parameters || f.Kind == Correction || f.Kind == Doubt {
		m.memory.SuspectsCurrent = false
	}
	// Default for retention, NationalTable: reported by the name of their type.
	// Default for modules, meters, Correction, Doubt: receipt.Say describes them.
	switch e.PayloadType {
	case record.TypeCanaryCommitment:
		c := new(recordv1.CanaryCommitment)
		if err := record.Decode(e.Payload, record.MaxBytes, c); err != nil {
			return err
		}
		m.memory.Canaries[c.GetCanaryId()] = commitment{ref.BlockTimeUnixNano, index, c.GetNotifiedBody()}
		return nil // a running test is not a finding
	case record.TypeCanaryReveal:
		c := new(recordv1.CanaryReveal)
		if err := record.Decode(e.Payload, record.MaxBytes, c); err != nil {
			return err
		}
		delete(m.memory.Canaries, c.GetCanaryId())
		counts := map[recordv1.CanaryVerdict]int{}
		for _, v := range c.GetVerdicts() {
			counts[v]++
		}
		matched := counts[recordv1.CanaryVerdict_CANARY_VERDICT_MATCH]
		if matched == len(c.GetVerdicts()) {
			return nil
		}
		f.Kind, f.See = CanaryDiffers, "lacre canary list"
		f.What = fmt.Sprintf("of %d hidden vectors, %d gave an unexpected result and %d were not measured",
			len(c.GetVerdicts()), counts[recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH],
			counts[recordv1.CanaryVerdict_CANARY_VERDICT_MISSING])
	case record.TypeNetworkConfig, record.TypeNodeRegistration, record.TypeNodeRevocation:
		if !tells {
			return nil
		}
		return m.administrative(ref, index, e)
	case record.TypeResponsibility, record.TypeSurveillance:
		if f.What, err = oversight.Say(e); err != nil {
			return err
		}
	default:
		if f.Kind == Statement {
			f.What = "a new " + strings.TrimSuffix(strings.TrimPrefix(e.PayloadType, "application/vnd.lacre."), ".v1+protobuf")
		} else if f.What, err = receipt.Say(e); err != nil {
			return err
		}
		if id, ok := strings.CutPrefix(subject, record.SubjectMeter("")); ok {
			f.See = "lacre meter history " + id
		}
		if e.PayloadType == record.TypeAlgorithmStatus { // its measurements may be affected
			module, name, err := audit.ModuleOf(m.ledger.View(), subject)
			if err != nil {
				return err
			}
			f.Severity = Warning
			f.What = name + ": " + f.What
			f.See = "lacre affected --module " + module.String()[:8]
		}
	}
	if tells {
		m.report(f)
	}
	return nil
}

// administrative reports node and configuration changes in the words of "lacre
// events".
func (m *Monitor) administrative(ref state.BlockRef, index uint64, e *envelope.Envelope) error {
	view := m.ledger.View()
	config, err := state.GetConfig(view)
	if err != nil {
		return err
	}
	var list []events.Statement
	if e.PayloadType == record.TypeNetworkConfig && config.Previous != nil { // for comparison only
		list = append(list, events.Statement{Stated: receipt.Stated{Envelope: &envelope.Envelope{
			PayloadType: record.TypeNetworkConfig, Payload: wire.MustEncode(config.Previous)}}})
	}
	list = append(list, events.Statement{Height: ref.Height, Stated: receipt.Stated{Index: index, Envelope: e,
		BlockTimeUnixNano: ref.BlockTimeUnixNano}})
	var told events.List
	if err := told.Administrative(list, view, events.Options{}); err != nil {
		return err
	}
	for _, one := range told.Events {
		kind := Node
		if one.Kind == events.Configuration {
			kind = Configuration
		}
		m.report(Finding{Kind: kind, Subject: one.Subject, Time: text(ref.BlockTimeUnixNano), Record: &index,
			What: strings.ToLower(strings.ReplaceAll(one.Kind, "_", " ")) + ": " + one.Detail, See: "lacre events"})
	}
	return nil
}

func (m *Monitor) event(e events.Event, index uint64, blockTime int64) {
	f := Finding{Kind: SecurityEvent, Subject: e.Subject, Time: text(blockTime), Record: &index,
		What: fmt.Sprintf("%s, reported by %s of %s: %s", e.Kind, e.Reporter, e.Organisation, e.Detail),
		See:  "lacre events --kind " + e.Kind}
	if e.Kind == "EVIDENCE_READ" {
		f.Severity = Info // permitted and public
	}
	m.report(f)
}

// events reports the events that a replica lists, if the monitor may not read
// the records.
func (m *Monitor) events(ctx context.Context, r Replica) error {
	if !m.memory.Public || m.memory.Events == m.memory.Told {
		return nil
	}
	list, err := events.Listed(ctx, r.Client, events.Options{FromUnixNano: m.memory.Since})
	if err != nil {
		return err
	}
	for _, e := range list.Events {
		if e.Index >= m.memory.Events && e.Index < m.memory.Told {
			ref, _, err := m.ledger.View().Block(m.ledger.HeightOf(e.Index))
			if err != nil {
				return err
			}
			m.event(e, e.Index, ref.BlockTimeUnixNano)
		}
	}
	m.memory.Events = m.memory.Told
	return nil
}

// canaries reports canaries that are overdue as of the newest certificate.
func (m *Monitor) canaries() {
	asOf := m.asOf()
	for id, c := range m.memory.Canaries {
		if open := asOf - c.AtUnixNano; open > int64(cmp.Or(m.Overdue, canary.OverdueAfter)) {
			m.observe(Finding{Kind: CanaryOverdue, Subject: record.SubjectCanary(id), Record: &c.Record,
				See:  "lacre canary list",
				What: fmt.Sprintf("%s committed to this canary at %s but never revealed it", c.Body, text(c.AtUnixNano))})
		}
	}
}
