package meter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// Evidence is sealed before any of it is written to disk. It stays in the outbox directory until a gateway reports
// it as stored:
//
//	evidence/HEX          sealed, waiting
//	evidence/HEX.part     being sealed; dropped at the next Open
//	evidence-refused/HEX  refused for good; nothing removes it
//
// Known hole: the meter cannot verify that a gateway keeps what it accepted. `lacre evidence list` shows lost
// evidence as absent, and the measurement remains valid without it.
const (
	evidenceDir        = "evidence"
	evidenceRefusedDir = "evidence-refused"
	partSuffix         = ".part"
)

// ErrNoEvidenceKey means that the configuration has no authority key to seal evidence to.
var ErrNoEvidenceKey = errors.New("no evidence key is configured")

// pieces is the store of sealed evidence. It is safe for concurrent use.
type pieces struct {
	dir   *outbox.Dir
	limit int64         // limit on pending bytes
	more  chan struct{} // capacity 1; signals that a piece was added

	mu   sync.Mutex // guards the rest
	held int64      // total size of the pending pieces, in bytes
}

func openPieces(dir *outbox.Dir, limit int64) (*pieces, error) {
	p := &pieces{dir: dir, limit: limit, more: make(chan struct{}, 1)}
	for _, name := range []string{evidenceDir, evidenceRefusedDir} {
		if err := dir.MakeDir(name); err != nil {
			return nil, err
		}
	}
	files, err := dir.List(evidenceDir)
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		if strings.HasSuffix(f.Name, partSuffix) {
			err = errors.Join(err, dir.Remove(evidenceDir+"/"+f.Name))
			continue
		}
		p.held += f.Size
	}
	signal(p.more)
	return p, err
}

// AddEvidence reads content to its end, seals it to the authority's key, and stores it durably for sending in the
// background. Put the returned piece in Capture.Evidence. The piece and the sample may arrive in either order.
//
// The error is ErrNoEvidenceKey, ErrOutboxFull, a *reason.Error if content is empty or too large, a read error from
// content, or a write error. Nothing is stored after an error.
func (m *Meter) AddEvidence(mediaType string, content io.Reader) (sample.Evidence, error) {
	if len(m.config.EvidenceKey) == 0 {
		return sample.Evidence{}, ErrNoEvidenceKey
	}
	c := evidence.Context{NetworkID: m.config.NetworkID, MeterID: m.config.MeterID, MediaType: mediaType}
	piece, err := m.pieces.add(m.config.EvidenceKey, c, content)
	err = outbox.MarkFull(err)
	if errors.Is(err, ErrOutboxFull) {
		m.alarm(Alarm{Kind: AlarmOutboxFull, Err: err})
	}
	return piece, err
}

func (p *pieces) add(key []byte, c evidence.Context, content io.Reader) (piece sample.Evidence, err error) {
	p.mu.Lock()
	defer p.mu.Unlock() // sealing one piece at a time is enough, because a camera produces few
	f, err := os.CreateTemp(p.dir.Path(evidenceDir), "*"+partSuffix)
	if err != nil {
		return piece, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	piece, err = evidence.Seal(&bounded{to: f, left: p.limit - p.held}, key, c, content)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return sample.Evidence{}, err
	}
	name := evidenceDir + "/" + piece.Digest.String()
	if err := p.dir.Rename(evidenceDir+"/"+filepath.Base(f.Name()), name); err != nil {
		return sample.Evidence{}, err
	}
	p.held += int64(piece.Size)
	signal(p.more)
	return piece, p.dir.SyncDir(evidenceDir)
}

// bounded is a writer that fails once its limit would be exceeded.
type bounded struct {
	to   io.Writer
	left int64
}

func (b *bounded) Write(p []byte) (int, error) {
	if b.left -= int64(len(p)); b.left < 0 {
		return 0, fmt.Errorf("%w: evidence", ErrOutboxFull)
	}
	return b.to.Write(p)
}

// PendingEvidence lists the pieces that no gateway has accepted yet.
func (m *Meter) PendingEvidence() ([]digest.Digest, error) { return m.pieces.pending() }

func (p *pieces) pending() ([]digest.Digest, error) {
	files, err := p.dir.List(evidenceDir)
	var list []digest.Digest
	for _, f := range files {
		if d, err := digest.Parse(f.Name); err == nil {
			list = append(list, d)
		}
	}
	return list, err
}

// settle removes a piece that a gateway has stored, or sets aside one that was permanently refused.
func (p *pieces) settle(piece digest.Digest, refused bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	name := evidenceDir + "/" + piece.String()
	info, err := os.Stat(p.dir.Path(name))
	if err != nil {
		return err
	}
	if refused {
		err = errors.Join(p.dir.Rename(name, evidenceRefusedDir+"/"+piece.String()), p.dir.SyncDir(evidenceRefusedDir))
	} else {
		err = p.dir.Remove(name)
	}
	if err != nil {
		return err
	}
	p.held -= info.Size()
	return p.dir.SyncDir(evidenceDir)
}

// sendEvidence sends pending evidence over a session's connection until ctx ends.
func (s *sender) sendEvidence(ctx context.Context, conn grpc.ClientConnInterface, l *uplink, endpoint string) {
	u := &uploader{sender: s, conn: conn, link: l, size: leastPart}
	for failures := 0; ctx.Err() == nil; {
		err := s.sendPieces(ctx, u, endpoint)
		wait := make(<-chan time.Time)
		if failures++; err != nil {
			wait = time.After(s.timing.retry.delay(failures))
		} else {
			failures = 0
		}
		select {
		case <-ctx.Done():
		case <-wait:
		case <-s.meter.pieces.more:
		}
	}
}

func (s *sender) sendPieces(ctx context.Context, u *uploader, endpoint string) error {
	list, err := s.meter.pieces.pending()
	if err != nil {
		s.meter.alarm(Alarm{Kind: AlarmStorage, Err: err})
		return err
	}
	var failures []error
	for _, piece := range list {
		err := u.send(ctx, piece)
		refused := permanent(err)
		if err != nil && !refused {
			failures = append(failures, err)
			continue
		}
		if refused {
			s.meter.alarm(Alarm{Kind: AlarmRefused, Endpoint: endpoint, Err: fmt.Errorf("evidence %s: %w", piece, err)})
		}
		if err := s.meter.pieces.settle(piece, refused); err != nil {
			s.meter.alarm(Alarm{Kind: AlarmStorage, Err: err})
			failures = append(failures, err)
		}
	}
	return errors.Join(failures...)
}

// permanent reports whether err means that the gateway will never accept the same bytes. It looks only at the status
// code. The meter cannot verify a gateway's refusal anyway, and it keeps the refused piece (rule N2).
func permanent(err error) bool {
	code := status.Code(err)
	return code == codes.InvalidArgument || code == codes.FailedPrecondition
}
