package peers

import (
	"context"
	"errors"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
)

// MaxCosignatures is the maximum number of cosignatures that are queued for one peer, and also the maximum in one
// message.
const MaxCosignatures = 64

// Broadcast queues a cosignature for every peer and never blocks.
func (p *Peers) Broadcast(s certify.Signed) {
	request := ToRequest(s)
	for _, each := range p.all() {
		for sent := false; !sent; {
			select {
			case each.cosign <- request:
				sent = true
			default:
				select {
				case <-each.cosign: // drop the oldest
				default:
				}
			}
		}
	}
}

// push sends a peer its queued cosignatures until the peer is removed. Lost cosignatures are not resent: the newest
// one is refreshed every second, and covers those before it.
func (p *Peers) push(ctx context.Context, to *peer) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the stream
	line := cosignLine{client: to.client}
	for {
		select {
		case first := <-to.cosign:
			queued := []*replicav1.CosignRequest{first}
			for more := true; more && len(queued) < MaxCosignatures; {
				select {
				case next := <-to.cosign:
					queued = append(queued, next)
				default:
					more = false
				}
			}
			if err := line.send(ctx, queued); err != nil && ctx.Err() == nil {
				p.log.DebugContext(ctx, "cosignatures not delivered", "peer", to.id, "height", queued[len(queued)-1].GetHeight(),
					"error", err)
			}
		case <-to.gone:
			return
		case <-ctx.Done():
			return
		}
	}
}

// cosignLine is the stream of cosignatures to one peer. It is opened on demand.
type cosignLine struct {
	client replicav1.ReplicaServiceClient
	// stream is nil while no stream is open.
	stream grpc.ClientStreamingClient[replicav1.CosignaturesRequest, replicav1.CosignaturesResponse]
}

// send sends cosignatures to the peer. It waits for an unreachable peer to return, because all cosignatures made
// meanwhile would otherwise be lost. If the stream has ended, send reopens it once.
func (l *cosignLine) send(ctx context.Context, queued []*replicav1.CosignRequest) error {
	var err error
	for range 2 {
		if l.stream == nil {
			if err = l.open(ctx); err != nil {
				break
			}
		}
		if l.stream.Send(&replicav1.CosignaturesRequest{Cosignatures: queued}) == nil {
			return nil
		}
		_, err = l.stream.CloseAndRecv() // get the reason why the stream ended
		l.stream = nil
	}
	return err
}

// open opens the stream and waits until the peer has accepted it, so that a message is lost only if the stream
// breaks.
func (l *cosignLine) open(ctx context.Context) error {
	stream, err := l.client.Cosignatures(ctx, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	if taken, err := stream.Header(); err != nil || taken == nil {
		if _, err = stream.CloseAndRecv(); err == nil {
			err = errors.New("the peer closed the stream without accepting the cosignature")
		}
		return err
	}
	l.stream = stream
	return nil
}

// ToRequest returns the wire form of a cosignature.
func ToRequest(s certify.Signed) *replicav1.CosignRequest {
	return &replicav1.CosignRequest{
		Height: s.Height, Checkpoint: s.Checkpoint.Body(),
		LogSignature: []byte(s.Log.Line()), Cosignature: []byte(s.Cosignature.Line()),
	}
}

// FromRequest parses the wire form; it verifies nothing.
func FromRequest(r *replicav1.CosignRequest) (certify.Signed, error) {
	s := certify.Signed{Height: r.GetHeight()}
	var err error
	if s.Checkpoint, err = tlog.ParseCheckpoint(r.GetCheckpoint()); err != nil {
		return s, reason.New(reason.Malformed, "%v", err)
	}
	if s.Log, err = tlog.ParseLogSignature(string(r.GetLogSignature())); err != nil {
		return s, reason.New(reason.Malformed, "%v", err)
	}
	if s.Cosignature, err = tlog.ParseCosignature(string(r.GetCosignature())); err != nil {
		return s, reason.New(reason.Malformed, "%v", err)
	}
	return s, nil
}
