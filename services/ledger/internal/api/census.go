package api

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"time"
	"unique"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// censusEvery is the time between updates in the background.
const censusEvery = time.Second

// census counts the meters in service by module. It reads every meter once after the replica starts. After that it
// reads only the meters that a statement names, and those whose announced change has become due.
type census struct {
	sem    chan struct{}  // guards the other fields
	block  state.BlockRef // the certified block that was counted; zero before the first count
	module map[string]unique.Handle[digest.Digest]
	due    map[string]int64 // when a meter gets other parameters or is decommissioned, in Unix nanoseconds
	counts map[digest.Digest]uint64
}

func newCensus() *census {
	return &census{sem: make(chan struct{}, 1), module: map[string]unique.Handle[digest.Digest]{},
		due: map[string]int64{}, counts: map[digest.Digest]uint64{}}
}

// CountMeters keeps the counts of meters current until ctx ends, so that no caller waits for them.
func (s *Server) CountMeters(ctx context.Context) error {
	ticker := time.NewTicker(censusEvery)
	defer ticker.Stop()
	for counted := digest.Zero; ; {
		if admin := s.Collector.Newest().Block.Admin; admin != counted {
			counted = admin
			// The guard reports damage. Any other error is returned later to a caller that asks for the counts.
			_ = s.Guard(ctx, func(ctx context.Context) error {
				_, err := s.countMeters(ctx, s.Clock().UnixNano())
				return err
			})
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// countMeters returns the counts at the newest certified block, as they apply to a capture at the given time.
func (s *Server) countMeters(ctx context.Context, now int64) (*ledgerv1.ListMetersResponse, error) {
	c := s.census
	select {
	case c.sem <- struct{}{}:
		defer func() { <-c.sem }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	end := s.Collector.Newest().Block
	config, err := state.CertifiedConfig(s.Store, end.Size)
	if err != nil {
		return nil, err
	}
	if version := config.Message.GetRecordVersion(); version < state.RegisterSince {
		return nil, reason.New(reason.UnsupportedVersion,
			"counting meters requires record version %d, and this network is at version %d", state.RegisterSince,
			version)
	}
	if c.block.Size == 0 {
		err = s.countAll(ctx, end, now)
	} else {
		err = s.countChanged(ctx, end, now)
	}
	if err != nil {
		return nil, err // counting a meter twice does no harm
	}
	c.block = end
	counts := &ledgerv1.MeterCounts{}
	ascending := func(a, b digest.Digest) int { return bytes.Compare(a[:], b[:]) }
	for _, module := range slices.SortedFunc(maps.Keys(c.counts), ascending) {
		if n := c.counts[module]; n > 0 {
			counts.Modules = append(counts.Modules, &ledgerv1.ModuleCount{Algorithm: module.Bytes(), Meters: n})
		}
	}
	return &ledgerv1.ListMetersResponse{CertifiedHeight: end.Height, Counts: counts}, nil
}

// countAll reads every meter, in short transactions.
func (s *Server) countAll(ctx context.Context, end state.BlockRef, now int64) error {
	for from := state.PrefixMeter; ctx.Err() == nil; {
		page := make(map[string][]byte, maxPage)
		err := s.Store.Scan([]byte(state.PrefixMeter), []byte(from), func(key, value []byte) bool {
			page[string(key)], from = bytes.Clone(value), string(key)+"\x00"
			return len(page) < maxPage
		})
		if err != nil || len(page) == 0 {
			return err
		}
		for key, value := range page {
			meter := new(statev1.Meter)
			if err := wire.Decode(value, meter); err != nil {
				return err
			}
			if err := s.count(strings.TrimPrefix(key, state.PrefixMeter), meter, end, now); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// countChanged reads the meters that may have changed since the last count.
func (s *Server) countChanged(ctx context.Context, end state.BlockRef, now int64) error {
	changed := map[string]bool{}
	for id, at := range s.census.due {
		if at <= now {
			changed[id] = true
		}
	}
	for block := s.census.block; block.Admin != end.Admin; {
		var err error
		if block, err = nextWithStatement(s.Store, block.Height+1, end.Height, block.Admin); err != nil {
			return err
		}
		err = visitStatements(s.Store, block.Height, func(_ uint64, subject string) {
			if kind, id, _ := strings.Cut(subject, "/"); kind == "meter" || kind == "correction" {
				changed[id] = true
			}
		})
		if err != nil {
			return err
		}
	}
	for id := range changed {
		meter, err := state.GetMeter(s.Store, id)
		if err != nil {
			return err
		}
		if err := s.count(id, meter, end, now); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// count replaces a meter's contribution to the counts. It is given the applied state, and reads the certified state
// where the two differ (rule C3).
func (s *Server) count(id string, meter *statev1.Meter, end state.BlockRef, now int64) (err error) {
	if max(meter.GetLast().GetIndex(), meter.GetLastCorrection().GetIndex()) >= end.Size {
		if meter, err = state.GetMeter(registerAt{s.Store, end.Height}, id); err != nil {
			return err
		}
	}
	c := s.census
	if module, ok := c.module[id]; ok {
		c.counts[module.Value()]--
		delete(c.module, id)
		delete(c.due, id)
	}
	due := meter.GetDecommissionedAtUnixNano()
	if meter == nil || meter.GetBarred() || due != 0 && due <= now {
		return nil
	}
	parameters, err := state.ParametersAt(meter, now)
	if err != nil {
		return err
	}
	c.module[id] = unique.Make(parameters.Algorithm)
	c.counts[parameters.Algorithm]++
	for _, v := range meter.GetParameters() {
		if from := v.GetFromUnixNano(); from > now && (due == 0 || from < due) {
			due = from
		}
	}
	if due != 0 {
		c.due[id] = due
	}
	return nil
}
