package web

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// securityEvents summarises the events that nodes reported: the count of each kind, and the newest events.
type securityEvents struct {
	Total  int            `json:"total"`
	More   bool           `json:"more"` // not all events were read, so the newest may be missing
	Kinds  map[string]int `json:"kinds"`
	Newest []event        `json:"newest"`
	AsOf   string         `json:"as_of"`
}

type event struct {
	Index        string `json:"index"` // index of the event's record
	Kind         string `json:"kind"`
	Subject      string `json:"subject"`
	Counter      string `json:"counter,omitempty"`
	Detail       string `json:"detail"` // free text written by the reporter
	Reporter     string `json:"reporter"`
	Organisation string `json:"organisation"`
	BlockTime    string `json:"block_time"`
}

// The replica does not list events in time order, so finding the newest means reading them all, up to a limit.
const (
	eventPages  = 10
	eventsShown = 100
)

func (s *Server) events(ctx context.Context) (*securityEvents, error) {
	var found *securityEvents
	err := s.ask(ctx, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
		found = &securityEvents{Kinds: map[string]int{}, Newest: []event{}}
		var listed []*ledgerv1.ListedEvent
		request := &ledgerv1.ListEventsRequest{PageSize: 1000}
		for range eventPages {
			page, err := replica.ListEvents(ctx, request)
			if err != nil {
				return err
			}
			listed = append(listed, page.GetEvents()...)
			request.PageToken = page.GetNextPageToken()
			if request.PageToken == "" {
				break
			}
		}
		found.Total, found.More = len(listed), request.PageToken != ""
		slices.SortFunc(listed, func(a, b *ledgerv1.ListedEvent) int { return cmp.Compare(b.GetIndex(), a.GetIndex()) })
		for i, e := range listed {
			report := new(recordv1.EventReport)
			if err := record.Decode(e.GetReport(), record.MaxBytes, report); err != nil {
				return err
			}
			kind := strings.TrimPrefix(report.GetKind().String(), "EVENT_KIND_")
			found.Kinds[kind]++
			if i < eventsShown {
				found.Newest = append(found.Newest, describeEvent(e, report, kind))
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	found.AsOf = dateOf(ctx)
	return found, nil
}

func describeEvent(e *ledgerv1.ListedEvent, report *recordv1.EventReport, kind string) event {
	described := event{Index: strconv.FormatUint(e.GetIndex(), 10), Kind: kind, Subject: report.GetSubject(),
		Detail: report.GetDetail(), Reporter: report.GetReporter(), Organisation: e.GetOrganisation(),
		BlockTime: time.Unix(0, e.GetBlockTimeUnixNano()).UTC().Format(time.RFC3339)}
	if report.GetCounter() > 0 {
		described.Counter = strconv.FormatUint(report.GetCounter(), 10)
	}
	return described
}
