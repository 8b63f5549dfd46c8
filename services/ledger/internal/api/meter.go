package api

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"slices"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

const (
	defaultPage = 100
	maxPage     = 1000
	maxPageSize = 8 << 20 // bytes of records
)

// pageSize checks the page size of a request, in which 0 selects the default.
func pageSize(requested uint32) (int, error) {
	if requested > maxPage {
		return 0, reason.New(reason.Malformed, "page size %d, at most %d", requested, maxPage)
	}
	return int(cmp.Or(requested, defaultPage)), nil
}

// GetMeter returns a meter's registration, its current standing and the state of its counters.
func (s *Server) GetMeter(ctx context.Context, request *ledgerv1.GetMeterRequest) (*ledgerv1.GetMeterResponse, error) {
	meter, chain, err := s.meter(request.GetMeterId())
	if err != nil {
		return nil, err
	}
	pulse, err := state.GetMeterPulse(s.Store, request.GetMeterId())
	if err != nil {
		return nil, err
	}
	current, err := s.registered(request.GetMeterId(), s.Clock().UnixNano(), approvals{})
	if err != nil {
		return nil, err
	}
	certified, err := s.certifiedVisible(ctx)
	if err != nil {
		return nil, err
	}
	response := &ledgerv1.GetMeterResponse{
		Registration: meter.GetRegistrationPayload(), RegistrationDigest: meter.GetRegistration(),
		Sequence: meter.GetLast().GetSequence(), LastStatement: meter.GetLast().GetDigest(),
		NewestCounter: chain.GetNewestCounter(), NewestSample: chain.GetNewestSample(),
		InService:        !meter.GetBarred() && meter.GetDecommissionedAtUnixNano() == 0,
		CertifiedHeight:  certified.Block.Height,
		HeartbeatCounter: pulse.GetNewestCounter(), HeartbeatIndex: pulse.GetIndex(), Current: current.listed,
	}
	for _, m := range chain.GetMissing() {
		response.Missing = append(response.Missing, &ledgerv1.CounterRange{First: m.GetFirst(), Last: m.GetLast()})
	}
	if !request.GetWithCanaries() {
		return response, nil
	}
	tested, err := s.testedCounters(request.GetMeterId())
	for i, counter := range tested {
		if i == 0 || counter > tested[i-1]+1 {
			response.CanaryCounters = append(response.CanaryCounters, &ledgerv1.CounterRange{First: counter})
		}
		response.CanaryCounters[len(response.CanaryCounters)-1].Last = counter
	}
	return response, err
}

func (s *Server) meter(id string) (*statev1.Meter, *statev1.MeterChain, error) {
	if err := record.CheckID(id); err != nil {
		return nil, nil, err
	}
	meter, err := state.GetMeter(s.Store, id)
	if err != nil {
		return nil, nil, err
	}
	if meter == nil {
		return nil, nil, reason.New(reason.NotFound, "meter %q is not registered", id)
	}
	chain, err := state.GetMeterChain(s.Store, id)
	return meter, chain, err
}

// ListMeasurements pages through a meter's measurements.
func (s *Server) ListMeasurements(ctx context.Context,
	request *ledgerv1.ListMeasurementsRequest) (*ledgerv1.ListMeasurementsResponse, error) {
	response := &ledgerv1.ListMeasurementsResponse{}
	var err error
	response.Measurements, response.NextPageToken, err = s.page(ctx, request, 0,
		func(leaf []byte) int { return len(leaf) })
	if err != nil {
		return nil, err
	}
	return response, nil
}

// paged is a request for a page of a meter's measurements.
type paged interface {
	GetMeterId() string
	GetFromCounter() uint64
	GetFromCapturedAtUnixNano() int64
	GetUntilCapturedAtUnixNano() int64
	GetPageSize() uint32
	GetPageToken() string
}

// page returns the requested measurements that the caller may read, up to the given counter, or without a limit if
// that counter is 0. sizeOf returns how many bytes a leaf takes in the response. Capture times never decrease with the
// counter (rule S2), so page finds a time by binary search.
func (s *Server) page(ctx context.Context, request paged, last uint64,
	sizeOf func(leaf []byte) int) (list []*ledgerv1.ListedMeasurement, token string, err error) {
	certified := s.Collector.Newest().Block
	meter, chain, err := s.meter(request.GetMeterId())
	if err != nil {
		return nil, "", err
	}
	if meter.GetRegistrationIndex() >= certified.Size {
		return nil, "", reason.New(reason.NotFound, "meter %q is not registered up to block %d", request.GetMeterId(),
			certified.Height)
	}
	if err := s.admitMeter(ctx, request.GetMeterId(), meter); err != nil {
		return nil, "", err
	}
	size, err := pageSize(request.GetPageSize())
	if err != nil {
		return nil, "", err
	}
	p := pager{server: s, meter: request.GetMeterId(), last: chain.GetNewestCounter(), missing: chain.GetMissing(),
		below: certified.Size}
	if last > 0 {
		p.last = min(p.last, last)
	}
	first := meter.GetKeys()[0].GetFirstCounter()
	next := max(request.GetFromCounter(), first)
	if token := request.GetPageToken(); token != "" {
		if next, err = parseToken(token); err != nil {
			return nil, "", err
		}
		next = max(next, first) // the token may be forged, and no counter is lower than the meter's first
	} else if from := request.GetFromCapturedAtUnixNano(); from > 0 {
		if next, err = p.firstFrom(ctx, next, from); err != nil {
			return nil, "", err
		}
	}
	bytes := 0
	for ; ; next++ {
		var index uint64
		if next, index, err = p.seek(ctx, next); err != nil {
			return nil, "", err
		}
		if next > p.last {
			return list, "", nil
		}
		found, captured, err := p.at(index)
		if err != nil {
			return nil, "", err
		}
		if found == nil || captured < request.GetFromCapturedAtUnixNano() { // see firstFrom
			continue
		}
		if until := request.GetUntilCapturedAtUnixNano(); until > 0 && captured >= until {
			return list, "", nil
		}
		// Check each record, because the meter may have measured something else at that time.
		if err := s.admit(ctx, found.GetRecord(), nil, false); err != nil {
			return nil, "", err
		}
		if len(list) == size || bytes+sizeOf(found.GetRecord()) > maxPageSize {
			return list, formatToken(next), nil
		}
		bytes += sizeOf(found.GetRecord())
		list = append(list, found)
	}
}

// pager reads one meter's measurements below the certified size.
type pager struct {
	server  *Server
	meter   string
	last    uint64                  // newest counter that is wanted
	missing []*statev1.MissingRange // missing counters, ascending; a gap may span the whole range of counters
	below   uint64                  // certified tree size

	// stored lists the first counters of the meter's next pages of counters, from the counter scannedFrom on.
	stored      []uint64
	scannedFrom uint64
}

// seek returns the lowest recorded counter at or above the given one, and the index of its leaf. If there is none that
// is wanted, it returns a counter above p.last. Its cost does not depend on the length of a gap.
func (p *pager) seek(ctx context.Context, counter uint64) (recorded, index uint64, err error) {
	for counter = p.skip(counter); counter <= p.last; counter = p.skip(counter) {
		if err := ctx.Err(); err != nil {
			return 0, 0, err
		}
		index, ok, err := state.IndexOf(p.server.Store, p.meter, counter)
		if err != nil || ok {
			return counter, index, err
		}

		// The counter is in a gap that was given up. Before record version 5, the state does not store such gaps.
		page, err := p.server.Store.Get([]byte(state.PageKey(p.meter, counter)))
		if err != nil {
			return 0, 0, err
		}
		if page != nil {
			counter++
		} else if counter, err = p.nextStoredPage(counter); err != nil {
			return 0, 0, err
		}
	}
	return counter, 0, nil
}

// nextStoredPage returns the first counter of the next page of counters that has a measurement, or p.last + 1 if there
// is none. The page of the given counter must be absent.
//
// A scan does not see the pages that a snapshot left out. A store that lacks such pages never gets here, because it
// fails to read an absent page in a gap that was given up.
func (p *pager) nextStoredPage(counter uint64) (uint64, error) {
	if at, _ := slices.BinarySearch(p.stored, counter); counter >= p.scannedFrom && at < len(p.stored) {
		return p.stored[at], nil
	}

	// Starting a scan is costly, so one scan reads enough pages for a whole response.
	p.stored = nil
	p.scannedFrom = counter
	from := []byte(state.PageKey(p.meter, counter))
	prefix, _, _ := state.SplitPageKey(from)
	err := p.server.Store.Scan(prefix, from, func(key, _ []byte) bool {
		_, page, _ := state.SplitPageKey(key)
		p.stored = append(p.stored, page*state.CountersPerPage)
		return len(p.stored) <= maxPage
	})
	if err != nil || len(p.stored) == 0 {
		return p.last + 1, err
	}
	return p.stored[0], nil
}

// skip returns the lowest counter at or above the given one that is not in a gap that the chain lists.
func (p *pager) skip(counter uint64) uint64 {
	for _, m := range p.missing {
		if counter >= m.GetFirst() && counter <= m.GetLast() {
			return m.GetLast() + 1
		}
	}
	return counter
}

// at returns the measurement in a leaf, and its capture time. The measurement is nil if it is not certified.
func (p *pager) at(index uint64) (*ledgerv1.ListedMeasurement, int64, error) {
	if index >= p.below {
		return nil, 0, nil
	}
	leaf, err := p.server.Store.Record(index)
	if err != nil {
		return nil, 0, err
	}
	r, err := record.Parse(leaf)
	if err != nil {
		return nil, 0, err
	}
	header, err := sample.Parse(r.GetMeasurement().GetHeader())
	if err != nil {
		return nil, 0, err
	}
	return &ledgerv1.ListedMeasurement{Index: index, Record: leaf}, header.CapturedAtUnixNano, nil
}

// firstFrom returns the lowest counter that is at least the given one and whose measurement was captured at or after
// the given time. It can return a lower one if it meets a counter that is uncertified.
func (p *pager) firstFrom(ctx context.Context, low uint64, unixNano int64) (uint64, error) {
	high := p.last + 1
	for low < high {
		middle := low + (high-low)/2
		probe, index, err := p.seek(ctx, middle)
		if err != nil {
			return 0, err
		}
		if probe >= high {
			high = middle
			continue
		}
		found, captured, err := p.at(index)
		if err != nil {
			return 0, err
		}
		if found == nil || captured >= unixNano { // an uncertified measurement counts as the newest
			high = middle
		} else {
			low = probe + 1
		}
	}
	return low, nil
}

func formatToken(counter uint64) string {
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint64(nil, counter))
}

func parseToken(token string) (uint64, error) {
	b, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(b) != 8 {
		return 0, reason.New(reason.Malformed, "page token %.32q was not issued by this service", token)
	}
	return binary.BigEndian.Uint64(b), nil
}
