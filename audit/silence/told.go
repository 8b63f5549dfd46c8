package silence

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Told is like Now for callers who may not read measurements, and trusts the replica. It caches results in the given
// map, and fetches a meter's missing counters only if its newest counter has changed or it had gaps.
func Told(ctx context.Context, client ledgerv1.LedgerServiceClient, asOfUnixNano int64, longer time.Duration,
	known map[string]Meter) (listed []Meter, inService int, err error) {
	request := &ledgerv1.ListMetersRequest{PageSize: 1000, AtUnixNano: asOfUnixNano}
	for {
		page, err := client.ListMeters(ctx, request)
		if err != nil {
			return nil, 0, err
		}
		for _, l := range page.GetMeters() {
			if l.GetStanding() == string(state.MeterBarred) || l.GetStanding() == string(state.MeterDecommissioned) {
				continue
			}
			m, ok := known[l.GetMeterId()]
			if !ok || m.Newest != l.GetNewestCounter() || m.Missing > 0 {
				if m, err = told(ctx, client, l); err != nil {
					return nil, 0, err
				}
			}
			m.Standing = l.GetStanding()
			last := l.GetNewestCapturedAtUnixNano()
			m.Kind = Measurement
			if l.GetHeartbeatAtUnixNano() > last {
				last, m.Kind = l.GetHeartbeatAtUnixNano(), Heartbeat
			}
			m.LastSign = ""
			if last > 0 {
				m.LastSign = notation.Moment(last)
			}
			m.Undelivered = max(l.GetHeartbeatCounter(), m.Newest) - m.Newest
			m.Silent = last < asOfUnixNano-int64(longer)
			known[m.Meter] = m
			if inService++; m.Silent || m.Undelivered > 0 || m.Missing > 0 {
				listed = append(listed, m)
			}
		}
		if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
			return listed, inService, nil
		}
	}
}

// told fetches a meter's missing counters, which ListMeters does not return.
func told(ctx context.Context, client ledgerv1.LedgerServiceClient, l *ledgerv1.ListedMeter) (Meter, error) {
	one, err := client.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: l.GetMeterId()})
	if err != nil {
		return Meter{}, err
	}
	m := Meter{Meter: l.GetMeterId(), Newest: l.GetNewestCounter()}
	for _, gap := range one.GetMissing() {
		m.Missing += gap.GetLast() - gap.GetFirst() + 1
	}
	return m, nil
}
