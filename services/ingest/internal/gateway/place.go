package gateway

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

const (
	// placeTimeout is how long a replica may take to report a meter's position.
	placeTimeout = 2 * time.Second
	// maxPlaceGrace limits the further wait for a first report while disks are slow. A replica answers only once the
	// block that it is writing is certified (rule C3).
	maxPlaceGrace = 20 * time.Second
)

// Place returns a meter's position on the ledger: the proofs of its newest measurement and heartbeat, or of the
// measurement with the given counter. The result's Told field is false if the caller is not registered or no
// replica can answer. In both cases, samples could not be submitted either.
func (g *Gateway) Place(
	ctx context.Context, source Source, meterID string, counter uint64,
) (*ingestv1.MeterPlace, error) {
	if err := record.CheckID(meterID); err != nil {
		return nil, err
	}
	place := &ingestv1.MeterPlace{}
	if source.ID == "" {
		return place, nil
	}
	if err := g.limits.take(source, meterID); err != nil {
		return nil, err
	}
	snapshot, err := g.ledger.Snapshot()
	if err != nil {
		return nil, err
	}
	value, err := snapshot.Get([]byte(state.KeyConfig))
	if err != nil {
		return nil, err
	}
	var config statev1.Config
	if err := wire.Decode(value, &config); err != nil {
		return nil, err
	}
	place.Config = config.GetPayload()
	place.Checkpoint = g.checkpoint(ctx)
	meter, err := state.GetEnrolled(snapshot, meterID)
	if err != nil {
		return nil, err
	}
	if meter == nil { // the ledger has no record of this meter
		place.Told = true
		return place, nil
	}
	q := placeQuery{meterID: meterID, counter: counter, height: snapshot.Head().Height,
		grace: min(g.diskAllowance(), maxPlaceGrace)}
	if text, err := snapshot.HeadProof(); err == nil {
		if q.head, err = tlog.ParseProof(text); err != nil {
			return nil, err
		}
		q.configured = snapshot.Config().Index
	}
	place.Proofs, place.Told = q.ask(ctx, g.ledger.Replicas(), g.log)
	return place, nil
}

// placeQuery is a query to replicas about a registered meter.
type placeQuery struct {
	meterID string
	counter uint64        // counter of the requested measurement; 0 for the newest
	height  uint64        // a replica below this certified height is behind and cannot answer
	grace   time.Duration // further wait if no replica has answered within placeTimeout

	head       *tlog.Proof // the gateway's newest block; nil if it has no proof
	configured uint64      // index of the configuration in force
}

// ask queries all replicas concurrently, since any of them may lag, lie or be down. The meter verifies every proof and
// uses the newest. The second result is false if no replica can answer.
func (q placeQuery) ask(
	ctx context.Context, replicas []ledgerv1.LedgerServiceClient, log *slog.Logger,
) (proofs [][]byte, told bool) {
	ctx, cancel := context.WithTimeout(ctx, placeTimeout+q.grace)
	defer cancel()
	others := time.AfterFunc(placeTimeout+q.grace, cancel) // the first answer shortens the wait for the others
	defer others.Stop()
	type answer struct {
		proofs [][]byte
		err    error
	}
	answers := make(chan answer, len(replicas))
	for _, replica := range replicas {
		go func() {
			found, err := q.askOne(ctx, replica)
			for i := range found {
				found[i] = q.underNewestKeys(ctx, replica, found[i])
			}
			answers <- answer{found, err}
		}()
	}
	for range replicas {
		a := <-answers
		if a.err != nil {
			log.DebugContext(ctx, "a replica did not report a meter's latest record", "meter", q.meterID,
				"error", a.err)
			continue
		}
		if !told {
			others.Reset(placeTimeout)
		}
		told = true
		for _, p := range a.proofs {
			same := func(other []byte) bool { return bytes.Equal(p, other) }
			if !slices.ContainsFunc(proofs, same) {
				proofs = append(proofs, p)
			}
		}
	}
	return proofs, told
}

// underNewestKeys moves the proof of a record from an earlier configuration to the newest certificate. If that fails it
// returns the original. A meter accepts a proof by replaced signers only with its current key's signature (rule B6).
func (q placeQuery) underNewestKeys(ctx context.Context, replica ledgerv1.LedgerServiceClient, text []byte) []byte {
	old, err := tlog.ParseProof(text)
	if err != nil || q.head == nil || old.Index >= q.configured {
		return text
	}
	if size := old.Certificate.Checkpoint.Size; old.Index >= size || size >= q.head.Certificate.Checkpoint.Size {
		return text
	}
	extended, err := extendProof(ctx, replica, old, q.head.Certificate)
	if err != nil {
		return text
	}
	return extended.Text()
}

// askOne queries one replica. An empty result means that it has no such leaf.
func (q placeQuery) askOne(ctx context.Context, replica ledgerv1.LedgerServiceClient) (proofs [][]byte, err error) {
	counter, heartbeat := q.counter, uint64(0)
	if counter == 0 {
		meter, err := replica.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: q.meterID})
		if err != nil {
			return nil, err
		}
		if have := meter.GetCertifiedHeight(); have < q.height {
			return nil, fmt.Errorf("it is at block %d, and %d is certified", have, q.height)
		}
		if counter = meter.GetNewestCounter(); meter.GetHeartbeatCounter() > counter {
			heartbeat = meter.GetHeartbeatIndex()
		}
	}
	if counter > 0 {
		key := &ledgerv1.MeasurementKey{MeterId: q.meterID, Counter: counter}
		receipt, err := replica.GetReceipt(ctx, &ledgerv1.GetReceiptRequest{Measurement: key})
		switch {
		case err == nil:
			proofs = append(proofs, receipt.GetReceipt())
		case q.counter == 0 || reason.Of(err) != reason.NotFound:
			return nil, err
		}
	}
	if heartbeat > 0 {
		proof, err := proofOf(ctx, replica, heartbeat)
		if err != nil {
			return nil, err
		}
		proofs = append(proofs, proof)
	}
	return proofs, nil
}

// proofOf returns the C2SP tlog-proof of a leaf.
func proofOf(ctx context.Context, replica ledgerv1.LedgerServiceClient, index uint64) ([]byte, error) {
	leaf, err := replica.GetRecord(ctx, &ledgerv1.GetRecordRequest{Index: index})
	if err != nil {
		return nil, err
	}
	path := make([]digest.Digest, len(leaf.GetProof()))
	for i, hash := range leaf.GetProof() {
		if path[i], err = digest.FromBytes(hash); err != nil {
			return nil, err
		}
	}
	certificate, err := tlog.ParseCertificate(leaf.GetCertificate())
	if err != nil {
		return nil, err
	}
	proof, err := tlog.NewProof(leaf.GetRecord(), index, path, certificate)
	if err != nil {
		return nil, err
	}
	return proof.Text(), nil
}
