package meter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/digest"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

const (
	leastPart = 2 << 10   // smallest part, in bytes
	mostPart  = 256 << 10 // largest part; the gateway's limit
	// partTime is how long a part should occupy the link, and so about how long a sample can wait behind one.
	partTime = time.Second
	// yieldFactor limits how long a part waits for samples to be sent first, as a multiple of the time that the last
	// part took. The limit ensures that evidence is uploaded even if samples never stop arriving.
	yieldFactor = 4
)

// uploader sends evidence over a session's connection. Only one part is in flight at a time, sized to the measured
// rate, so no buffer on the path holds more than that part ahead of a sample.
type uploader struct {
	sender *sender
	conn   grpc.ClientConnInterface
	link   *uplink
	size   int           // size of the next part in bytes
	trip   time.Duration // duration of the shortest call so far
	took   time.Duration // duration of the last part
}

// send uploads a piece, resuming at the gateway's offset. It returns nil if the gateway reports the piece as
// stored.
func (u *uploader) send(ctx context.Context, piece digest.Digest) (err error) {
	f, err := os.Open(u.sender.meter.dir.Path(evidenceDir + "/" + piece.String()))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	announced := &evidencev1.Piece{Digest: piece.Bytes(), Size: uint64(info.Size())}
	err = u.sendParts(ctx, announced, f)
	if status.Code(err) == codes.Internal { // a gateway without temporary space cannot store the parts
		return u.sendWhole(ctx, announced, f)
	}
	return err
}

func (u *uploader) sendParts(ctx context.Context, piece *evidencev1.Piece, f io.ReaderAt) error {
	client := evidencev1.NewEvidenceServiceClient(u.conn)
	request := &evidencev1.PutPartRequest{Piece: piece} // the first call asks where to continue
	for {
		var response *evidencev1.PutPartResponse
		err := u.paced(ctx, len(request.GetChunk()), func(ctx context.Context) (err error) {
			response, err = client.PutPart(ctx, request)
			return err
		})
		if err != nil || response.GetKept() {
			return err
		}
		next := response.GetOffset()
		if next >= piece.GetSize() || len(request.GetChunk()) > 0 && next <= request.GetOffset() {
			return fmt.Errorf("the gateway resumes evidence of %d bytes at offset %d, after a part at %d", piece.GetSize(),
				next, request.GetOffset())
		}
		chunk, err := u.read(f, piece, next)
		if err != nil {
			return err
		}
		request = &evidencev1.PutPartRequest{Piece: piece, Offset: next, Chunk: chunk}
	}
}

// sendWhole uploads a piece in one stream, which cannot resume. It paces the upload with a round trip after each
// chunk.
func (u *uploader) sendWhole(ctx context.Context, piece *evidencev1.Piece, f io.ReaderAt) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := evidencev1.NewEvidenceServiceClient(u.conn).Put(ctx)
	if err != nil {
		return err
	}
	err = stream.Send(&evidencev1.PutRequest{Part: &evidencev1.PutRequest_Piece{Piece: piece}})
	for offset := uint64(0); err == nil && offset < piece.GetSize(); { // after an error, CloseAndRecv has the cause
		chunk, unread := u.read(f, piece, offset)
		if unread != nil {
			return unread
		}
		offset += uint64(len(chunk))
		err = u.paced(ctx, len(chunk), func(ctx context.Context) error {
			err := stream.Send(&evidencev1.PutRequest{Part: &evidencev1.PutRequest_Chunk{Chunk: chunk}})
			probe(ctx, u.conn)
			return err
		})
	}
	if ctx.Err() != nil { // closing the stream now would announce a short piece, which is refused permanently
		return ctx.Err()
	}
	_, err = stream.CloseAndRecv()
	return err
}

func (u *uploader) read(f io.ReaderAt, piece *evidencev1.Piece, offset uint64) ([]byte, error) {
	chunk := make([]byte, min(uint64(u.size), piece.GetSize()-offset))
	_, err := f.ReadAt(chunk, int64(offset))
	return chunk, err
}

// paced first waits for pending samples to be sent. It then makes a call that carries n bytes, and uses the call's
// duration to size the next part.
func (u *uploader) paced(ctx context.Context, n int, call func(context.Context) error) error {
	const looks = 8 // how many times to check for waiting samples in the time that one part takes
	for range yieldFactor * looks {
		if due, _ := u.sender.meter.schedule.due(); !due || sleep.For(ctx, u.took/looks) != nil {
			break
		}
	}
	// the watch method detects a dead link before this timeout
	ctx, done := context.WithTimeout(ctx, slowFactor*u.sender.timing.answer)
	defer done()
	u.link.uploading.Store(int64(n))
	defer u.link.uploading.Store(0)
	begun := time.Now()
	if err := call(ctx); err != nil {
		u.size = max(u.size/2, leastPart)
		return err
	}
	u.resize(n, time.Since(begun))
	return nil
}

// resize adapts the part size, given how long a part of n bytes took.
func (u *uploader) resize(n int, took time.Duration) {
	if u.took = max(took, time.Microsecond); u.trip == 0 || u.took < u.trip {
		u.trip = u.took
	}
	if n < u.size { // the call was a query or carried the end of a piece
		return
	}
	fits := float64(n) * float64(partTime+u.trip) / float64(u.took)
	u.size = max(int(min(fits, 2*float64(n), mostPart)), leastPart)
}
