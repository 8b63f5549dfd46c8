package api

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
)

// eventPrefixes are the prefixes of the state keys that point to event records, in key order.
var eventPrefixes = []string{state.PrefixEquivocal, state.PrefixReport}

// maxEventKey limits the length of a key with one of these prefixes.
const maxEventKey = 2 + record.MaxIDBytes + 1 + 8

// ListEvents pages through the security events in the order of their keys.
func (s *Server) ListEvents(ctx context.Context, request *ledgerv1.ListEventsRequest) (*ledgerv1.ListEventsResponse,
	error) {
	if request.Height != nil {
		return s.eventsAt(ctx, request.GetHeight(), request.GetIndices())
	}
	if len(request.GetIndices()) > 0 {
		return nil, reason.New(reason.Malformed, "indices require a height")
	}
	size, err := pageSize(request.GetPageSize())
	if err != nil {
		return nil, err
	}
	from, err := base64.RawURLEncoding.DecodeString(request.GetPageToken())
	if err != nil || len(from) > maxEventKey {
		return nil, reason.New(reason.Malformed, "page token %.32q was not issued by this service",
			request.GetPageToken())
	}
	places, next, err := s.eventsFrom(string(from), size)
	if err != nil {
		return nil, err
	}
	certified, err := s.certifiedVisible(ctx)
	if err != nil {
		return nil, err
	}
	response := &ledgerv1.ListEventsResponse{CertifiedHeight: certified.Block.Height}
	read := 0
	for _, p := range places {
		leaf, err := s.Store.Record(p.index)
		if err != nil {
			return nil, err
		}
		if read += len(leaf); read > maxPageSize {
			next = p.key
			break
		}
		listed, err := s.listedEvent(p.index, leaf)
		if err != nil {
			return nil, err
		}
		response.Events = append(response.Events, listed)
	}
	response.NextPageToken = base64.RawURLEncoding.EncodeToString([]byte(next))
	return response, nil
}

// eventsAt returns the events at some indices, with the headers of their blocks and with each record that the caller
// may read.
func (s *Server) eventsAt(ctx context.Context, height uint64, indices []uint64) (*ledgerv1.ListEventsResponse, error) {
	if len(indices) > maxPage {
		return nil, reason.New(reason.Malformed, "%d events at once, at most %d", len(indices), maxPage)
	}
	page, err := s.pageAt(height)
	if err != nil {
		return nil, err
	}
	response := &ledgerv1.ListEventsResponse{CertifiedHeight: height}
	for _, index := range indices {
		if page.full() {
			break
		}
		if _, err := page.blockOf(index); err != nil {
			return nil, err
		}
		leaf, err := s.Store.Record(index)
		if err != nil {
			return nil, err
		}
		if r, err := record.Parse(leaf); err != nil || r.GetSecurityEvent() == nil {
			return nil, reason.New(reason.NotFound, "record %d is not a security event", index)
		}
		listed, err := s.listedEvent(index, leaf)
		if err != nil {
			return nil, err
		}
		if err := s.admit(ctx, leaf, nil, false); err == nil {
			listed.Record = leaf
		} else if reason.Of(err) != reason.PermissionDenied {
			return nil, err
		}
		page.bytes += len(listed.GetRecord()) + len(listed.GetReport())
		response.Events = append(response.Events, listed)
	}
	response.Headers = page.headers
	return response, nil
}

// eventPlace is a key of the state that names an event's record.
type eventPlace struct {
	key   string
	index uint64
}

// eventsFrom returns the state keys of at most size events, starting at a key, and the key that follows them.
func (s *Server) eventsFrom(from string, size int) (places []eventPlace, next string, err error) {
	for _, prefix := range eventPrefixes {
		if next != "" || from > prefix && !strings.HasPrefix(from, prefix) {
			continue
		}
		err := s.Store.Scan([]byte(prefix), []byte(max(from, prefix)), func(key, value []byte) bool {
			if len(places) == size {
				next = string(key)
				return false
			}
			places = append(places, eventPlace{string(key), binary.BigEndian.Uint64(value)})
			return true
		})
		if err != nil {
			return nil, "", err
		}
	}
	return places, next, nil
}

func (s *Server) listedEvent(index uint64, leaf []byte) (*ledgerv1.ListedEvent, error) {
	r, err := record.Parse(leaf)
	if err != nil {
		return nil, err
	}
	report := new(recordv1.EventReport)
	if err := record.Decode(r.GetSecurityEvent().GetReport(), record.MaxBytes, report); err != nil {
		return nil, err
	}
	block, err := epoch.BlockOf(s.Store, index)
	if err != nil {
		return nil, err
	}
	node, err := state.GetNode(s.Store, report.GetReporter())
	if err != nil {
		return nil, err
	}
	listed := &ledgerv1.ListedEvent{
		Index: index, Height: block.Height, BlockTimeUnixNano: block.BlockTimeUnixNano,
		Evidence: uint32(len(report.GetEvidence())), Organisation: node.GetOrganisation(),
	}
	report.Evidence = nil
	listed.Report, err = wire.Encode(report)
	return listed, err
}

// equivocationsOf returns the certified equivocations of a meter.
func (s *Server) equivocationsOf(meter string) (*receipt.Equivocations, error) {
	certified := s.Collector.Newest().Block.Size
	prefix := state.PrefixEquivocal + meter + "\x00"
	var list []receipt.Equivocation
	err := s.Store.Scan([]byte(prefix), nil, func(key, value []byte) bool {
		if index := binary.BigEndian.Uint64(value); index < certified {
			list = append(list, receipt.Equivocation{Index: index, Counter: binary.BigEndian.Uint64(key[len(prefix):])})
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(list, func(a, b receipt.Equivocation) int { return cmp.Compare(a.Index, b.Index) })
	for i := range list {
		block, err := epoch.BlockOf(s.Store, list[i].Index)
		if err != nil {
			return nil, err
		}
		list[i].BlockTimeUnixNano = block.BlockTimeUnixNano
	}
	return &receipt.Equivocations{List: list}, nil
}
