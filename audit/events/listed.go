package events

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Listed returns the public list of events from a replica, which omits signed samples. The list is
// unverified, and contains no statements until Administrative adds them. Use it for networks in which
// only observers may read records.
func Listed(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options) (*List, error) {
	status, err := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
	if err != nil {
		return nil, err
	}
	l := &List{
		Network: status.GetOrigin(), CertifiedHeight: status.GetCertifiedHeight(),
		CertifiedTime: notation.Moment(status.GetBlockTimeUnixNano()),
		Events:        []Event{}, Unverified: true,
	}
	c := Collector{Options: o}
	request := &ledgerv1.ListEventsRequest{PageSize: 1000}
	for {
		page, err := client.ListEvents(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, listed := range page.GetEvents() {
			if at := listed.GetBlockTimeUnixNano(); at < o.FromUnixNano || o.UntilUnixNano != 0 && at >= o.UntilUnixNano {
				continue
			}
			report := new(recordv1.EventReport)
			if err := record.Decode(listed.GetReport(), record.MaxBytes, report); err != nil {
				return nil, err
			}
			e := event(report)
			e.Index, e.Height = listed.GetIndex(), listed.GetHeight()
			e.BlockTime = notation.Moment(listed.GetBlockTimeUnixNano())
			e.Evidence, e.Organisation = int(listed.GetEvidence()), listed.GetOrganisation()
			if c.wanted(e) {
				l.Events = append(l.Events, e)
			}
		}
		if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
			break
		}
	}
	slices.SortFunc(l.Events, func(a, b Event) int { return cmp.Compare(a.Index, b.Index) })
	return l, nil
}

// Statement is a statement from the certified ledger (see history.Chronicle).
type Statement = history.Statement

// Administrative adds the statements that change who may act to the list. statements must hold all statements on
// nodes, the network, responsibility and surveillance since genesis, in order. view is the state after them.
func (l *List) Administrative(statements []Statement, view state.View, o Options) error {
	c := Collector{Options: o}
	var previous *recordv1.NetworkConfig
	for _, s := range statements {
		e, ok, err := administrative(s.Envelope.PayloadType, s.Envelope.Payload, view, previous)
		if err != nil {
			return fmt.Errorf("events: record %d: %w", s.Index, err)
		}
		if s.Envelope.PayloadType == record.TypeNetworkConfig {
			previous = new(recordv1.NetworkConfig)
			if err := record.Decode(s.Envelope.Payload, record.MaxBytes, previous); err != nil {
				return err
			}
		}
		at := s.BlockTimeUnixNano
		e.Index = s.Index
		e.Height = s.Height
		e.BlockTime = notation.Moment(at)
		if ok && s.Height > 0 && at >= o.FromUnixNano && (o.UntilUnixNano == 0 || at < o.UntilUnixNano) && c.wanted(e) {
			l.Events = append(l.Events, e)
		}
	}
	slices.SortFunc(l.Events, func(a, b Event) int { return cmp.Compare(a.Index, b.Index) })
	return nil
}

// event converts a report to an Event.
func event(report *recordv1.EventReport) Event {
	return Event{
		Kind: strings.TrimPrefix(report.GetKind().String(), kindPrefix), Reporter: report.GetReporter(),
		Subject: report.GetSubject(), Counter: report.GetCounter(), Evidence: len(report.GetEvidence()),
		Detail: report.GetDetail(),
	}
}
