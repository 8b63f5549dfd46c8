// Package evidence lists the pieces of evidence that a meter's measurements refer to, and reports
// whether a gateway has them.
//
// Sources: proto/lacre/ledger/v1, ListMeasurements; proto/lacre/evidence/v1, Stat.
//
// Invariants:
//   - Only assessments are verified. The list comes unchecked from a replica, and the standings from
//     a gateway.
//   - A piece that was erased by an order on the ledger does not count as absent.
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

// Piece is a piece of evidence that a recorded measurement refers to.
type Piece struct {
	Counter   uint64        `json:"counter"`
	Digest    digest.Digest `json:"digest"`
	Size      uint64        `json:"size"`
	MediaType string        `json:"media_type"`
	Standing  string        `json:"standing"` // kept, absent or erased; empty before Ask
	// Against lists later objections to the measurement's value, as reported by the replica.
	Against []string `json:"against,omitempty"`
	// Assessment is the assessment of the verified measurement. It is nil until
	// Assess sets it.
	Assessment *receipt.Assessment `json:"assessment,omitempty"`
}

// Named returns the evidence that a meter's measurements refer to, as listed by a replica. The second result is true
// if the replica did not supply the objections to some of them.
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
		request.PageToken = page.GetNextPageToken()
		if request.GetPageToken() == "" {
			return list, objections.unknown, nil
		}
	}
}

// atOnce is the maximum number of pieces in one request to a gateway.
const atOnce = 256

// Ask queries a gateway and sets the Standing of each piece in list.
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
			return fmt.Errorf("the gateway returned %d statuses for %d pieces of evidence", have, len(part))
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

// Absent counts the pieces that the gateway lacks without an erasure order. They are lost or not
// uploaded yet.
func Absent(list []Piece) int {
	absent := 0
	for _, p := range list {
		if p.Standing == standingName(evidencev1.Standing_STANDING_ABSENT) {
			absent++
		}
	}
	return absent
}
