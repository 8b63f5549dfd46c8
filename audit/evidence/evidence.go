// Package evidence lists the pieces of evidence that a meter's measurements name, and tells whether a
// gateway has them.
//
// Sources: proto/lacre/ledger/v1, ListMeasurements; proto/lacre/evidence/v1, Stat.
//
// Invariants:
//   - Only assessments are verified: the list is a replica's word, and the standings are a gateway's.
//   - A piece that was erased by an order on the ledger is not absent.
package evidence

import (
	"context"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Piece is one that a measurement on the ledger names.
type Piece struct {
	Counter   uint64        `json:"counter"`
	Digest    digest.Digest `json:"digest"`
	Size      uint64        `json:"size"`
	MediaType string        `json:"media_type"`
	Standing  string        `json:"standing"` // kept, absent or erased; empty before Ask
	// Against is what was stated since and speaks against the measurement's value, as the replica says.
	Against []string `json:"against,omitempty"`
	// Assessment is that of the verified measurement; nil before Assess.
	Assessment *receipt.Assessment `json:"assessment,omitempty"`
}

// Named is what the measurements of a meter name, as a replica lists them; unknown says that it does not
// tell what speaks against their values.
func Named(ctx context.Context, client ledgerv1.LedgerServiceClient, meter string) (list []Piece, unknown bool,
	err error) {
	list = []Piece{} // an empty list in JSON
	objections := newObjections(client)
	request := &ledgerv1.ListMeasurementsRequest{MeterId: meter, PageSize: 1000}
	for {
		page, err := client.ListMeasurements(ctx, request)
		if err != nil {
			return nil, false, err
		}
		for _, m := range page.GetMeasurements() {
			measured, err := receipt.ParseMeasurement(m.GetRecord())
			if err != nil {
				return nil, false, err
			}
			s := measured.Sample
			if len(s.Evidence) == 0 {
				continue
			}
			against, err := objections.against(ctx, measured, m.GetIndex())
			if err != nil {
				return nil, false, err
			}
			for _, e := range s.Evidence {
				list = append(list, Piece{Counter: s.Counter, Digest: e.Digest, Size: e.Size,
					MediaType: e.MediaType, Against: against})
			}
		}
		if request.PageToken = page.GetNextPageToken(); request.GetPageToken() == "" {
			return list, objections.unknown, nil
		}
	}
}

// atOnce is how many pieces one question to a gateway may name.
const atOnce = 256

// Ask asks a gateway how the pieces of a list stand, and fills that in.
func Ask(ctx context.Context, client evidencev1.EvidenceServiceClient, list []Piece) error {
	for from := 0; from < len(list); from += atOnce {
		part := list[from:min(from+atOnce, len(list))]
		request := new(evidencev1.StatRequest)
		for _, e := range part {
			request.Digests = append(request.Digests, e.Digest.Bytes())
		}
		response, err := client.Stat(ctx, request)
		if err != nil {
			return err
		}
		if have := len(response.GetStandings()); have != len(part) {
			return fmt.Errorf("%d standings for %d pieces", have, len(part))
		}
		for i, s := range response.GetStandings() {
			part[i].Standing = standingName(s)
		}
	}
	return nil
}

func standingName(s evidencev1.Standing) string {
	return strings.ToLower(strings.TrimPrefix(s.String(), "STANDING_"))
}

// Absent counts the pieces that a gateway neither has nor erased by order: not uploaded yet, or lost.
func Absent(list []Piece) int {
	absent := 0
	for _, p := range list {
		if p.Standing == standingName(evidencev1.Standing_STANDING_ABSENT) {
			absent++
		}
	}
	return absent
}
