package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/time/rate"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// Stored is the disk space of one replica by kind, in allocated bytes.
type Stored struct {
	Records  int64 `json:"records"`     // in packed segments
	Raw      int64 `json:"raw_vectors"` // in packed segments
	Unpacked int64 `json:"unpacked"`    // records and raw vectors in segments that are not packed yet
	Index    int64 `json:"index"`       // state, register, tree and certificates, including free pages
	Order    int64 `json:"order_log"`   // bounded, and therefore not counted as local
	Cold     int64 `json:"cold"`        // in cold storage

	unpackedFiles, packedFiles int
}

func (s Stored) segments() int64 { return s.Records + s.Raw + s.Unpacked }
func (s Stored) local() int64    { return s.segments() + s.Index }

func (s Stored) minus(o Stored) Stored {
	return Stored{Records: s.Records - o.Records, Raw: s.Raw - o.Raw, Unpacked: s.Unpacked - o.Unpacked,
		Index: s.Index - o.Index, Order: s.Order - o.Order, Cold: s.Cold - o.Cold}
}

// text shows the bytes for each of n things.
func (s Stored) text(n int64, thing string) string {
	each := func(bytes int64) float64 { return float64(bytes) / float64(max(n, 1)) }
	text := fmt.Sprintf("%.0f local bytes per %s (records %.0f, raw vectors %.0f, not packed yet %.0f, index %.0f)",
		each(s.local()), thing, each(s.Records), each(s.Raw), each(s.Unpacked), each(s.Index))
	if s.Cold != 0 {
		text += fmt.Sprintf(", and %.0f in cold storage", each(s.Cold))
	}
	return text
}

// segmentBytesFor returns the segment_bytes setting for a run with a number of measurements. Runs of a million or more
// use the default. Smaller runs use smaller segments, so that most of their records are packed too. A segment still
// holds the newest blocks, which never move to cold storage, if a block has the given number of measurements.
func segmentBytesFor(measurements, perBlock int) int64 {
	if size := max(int64(measurements)*64, int64(perBlock)*(8<<10), 256<<10); size < 64_000_000 {
		return size
	}
	return 0
}

// coldDir returns the directory that serves as a replica's cold storage.
func coldDir(n *devnet.Network, replica string) string {
	return filepath.Join(n.NodeDir(replica), "cold")
}

// measureStored adds up the files of a replica.
func measureStored(n *devnet.Network, replica string) (s Stored, err error) {
	err = s.add(n, replica)
	return s, err
}

// measureReplicas adds up the files of all replicas.
func measureReplicas(n *devnet.Network) (s Stored, err error) {
	for _, node := range n.ByRole(recordv1.Role_ROLE_REPLICA) {
		err = errors.Join(err, s.add(n, node.ID))
	}
	return s, err
}

func (s *Stored) add(n *devnet.Network, replica string) error {
	data := filepath.Join(n.NodeDir(replica), "data")
	err := eachFile(data, func(path string, bytes int64) {
		kind := &s.Index
		switch ext := filepath.Ext(path); {
		case strings.HasPrefix(path, filepath.Join(data, "raft")+string(filepath.Separator)):
			kind = &s.Order
		case ext == ".seg":
			kind = &s.Unpacked
			s.unpackedFiles++
		case ext == ".rec":
			kind = &s.Records
			s.packedFiles++
		case ext == ".raw":
			kind = &s.Raw
			s.packedFiles++
		}
		*kind += bytes
	})
	return errors.Join(err, eachFile(coldDir(n, replica), func(_ string, bytes int64) { s.Cold += bytes }))
}

// eachFile calls f with the allocated size of each regular file under root, which need not exist.
func eachFile(root string, f func(path string, bytes int64)) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var info fs.FileInfo
			if info, err = entry.Info(); err == nil {
				f(path, allocated(info))
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // files come and go while replicas run
		}
		return err
	})
}

// restTimeout bounds the wait for a change on the disk of a replica that has background work left. The replica looks
// for such work once a minute.
const restTimeout = 3 * time.Minute

// backlogBytes is how much a feed lets a replica with cold storage keep in segments: six of the default size.
const backlogBytes = 6 * 64 << 20

var errNoMoves = errors.New("the segments do not change")

// awaitBacklog waits until the files in dir take at most limit bytes, and returns for how long it paused. It returns
// errNoMoves if their size stays the same for longer than patience.
func awaitBacklog(ctx context.Context, dir string, limit int64, patience time.Duration) (time.Duration, error) {
	var waited time.Duration
	var last int64
	for began, changed := time.Now(), time.Now(); ; waited = time.Since(began) {
		var size int64
		if err := eachFile(dir, func(_ string, bytes int64) { size += bytes }); err != nil || size <= limit {
			return waited, err
		}
		if size != last {
			last, changed = size, time.Now()
		} else if time.Since(changed) > patience {
			return waited, errNoMoves
		}
		if err := devnet.Pause(ctx, 100*time.Millisecond); err != nil {
			return waited, err
		}
	}
}

// segmentPace limits submitted bytes to four segments a second. On a fast machine, a small run would otherwise end
// within one second of ledger time, so that none of its blocks would become old enough to move to cold storage.
func segmentPace(segmentBytes int64) *rate.Limiter {
	size := cmp.Or(segmentBytes, 64<<20)
	return rate.NewLimiter(rate.Limit(4*size), int(size))
}

// moved reports whether a replica has moved all that it can to cold storage, given for how long its files have not
// changed. The newest packed segment always stays. So do the blocks of the last second, because the time of an idle
// ledger does not advance. They may fill a few small segments.
func (r *run) moved(s Stored, unchanged time.Duration) bool {
	const fewest, most, perMiB = 2, 12, 500 * time.Millisecond
	patience := 2*time.Second + perMiB*time.Duration(cmp.Or(r.segmentBytes, 64<<20)>>20)
	return s.packedFiles <= fewest && unchanged > time.Second || s.packedFiles <= most && unchanged > patience
}

// atRest waits until a replica has packed all full segments and, if the run uses cold storage, has moved them. It
// returns the replica's disk space at that time. If the replica makes no progress, atRest says so and returns what is
// there.
func (r *run) atRest(ctx context.Context, replica string) (Stored, error) {
	var last Stored
	changed, said := time.Now(), time.Now()
	for {
		s, err := measureStored(r.network, replica)
		if err != nil {
			return s, err
		}
		if s.unpackedFiles != last.unpackedFiles || s.packedFiles != last.packedFiles || s.Cold != last.Cold {
			last, changed = s, time.Now()
		}
		if s.unpackedFiles <= 1 && (!r.cold || r.moved(s, time.Since(changed))) {
			return s, nil
		}
		if time.Since(changed) > restTimeout {
			r.say("warning     %s has not packed or moved a segment for %s", replica, restTimeout)
			return s, nil
		}
		if time.Since(said) > progressInterval {
			said = time.Now()
			r.say("waiting     %s has %d segments to pack, and %d packed files", replica, s.unpackedFiles-1, s.packedFiles)
		}
		if err := devnet.Pause(ctx, 100*time.Millisecond); err != nil {
			return s, err
		}
	}
}
