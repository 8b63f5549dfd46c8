// Package replica has what the feeder, the stamper and the renewer share about the replicas that they read from.
package replica

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Timeout is the timeout of each request that the feeder sends to a replica.
const Timeout = 15 * time.Second

// Replica is an untrusted replica that the feeder reads from.
type Replica struct {
	Name   string // for messages
	Client ledgerv1.LedgerServiceClient
}

// Proof fetches a consistency proof between two tree sizes from a replica (RFC 6962, section 2.1.2). It does
// not verify the proof.
func Proof(ctx context.Context, client ledgerv1.LedgerServiceClient, from, to uint64) ([]digest.Digest, error) {
	response, err := client.GetConsistencyProof(ctx, &ledgerv1.GetConsistencyProofRequest{FromSize: from, ToSize: to})
	if err != nil {
		return nil, err
	}
	proof := make([]digest.Digest, len(response.GetProof()))
	for i, hash := range response.GetProof() {
		proof[i], err = digest.FromBytes(hash)
		if err != nil {
			return nil, err
		}
	}
	return proof, nil
}
