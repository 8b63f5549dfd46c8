package ledger

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/mounted"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
	"github.com/lacre-metrology/lacre/services/ledger/internal/peers"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

const (
	// coldProbeInterval is how often cold storage is checked.
	coldProbeInterval = time.Minute
	// coldCheckPeriod is the default of cold.check_period.
	coldCheckPeriod = 90 * 24 * time.Hour
	// repairRetry is the first delay after a failed repair. The delay doubles up to coldProbeInterval.
	repairRetry = time.Second
	// repairFetchTimeout bounds fetching the blocks of one tile.
	repairFetchTimeout = 5 * time.Minute
)

// coldKeeper looks after the records in cold storage. It reports objects that are missing or altered, and rebuilds
// them from the other replicas' blocks. It only reports damaged objects of raw vectors. Certifying does not depend
// on it.
type coldKeeper struct {
	ledger   *localLedger
	peers    *peers.Peers
	log      *slog.Logger
	reported map[string]bool // locations of the damaged objects that were logged

	raws map[uint32]*storage.DataLossError // the damaged objects of raw vectors that were logged
}

func (k *coldKeeper) run(ctx context.Context) error {
	store := k.ledger.store
	if err := store.CheckIndex(ctx); err != nil { // the part of the check of store.db that the start left out
		return err
	}
	k.reported = make(map[string]bool)
	probe := time.NewTimer(0) // at once, so that a replica which restarts often still advances
	defer probe.Stop()
	for delay := repairRetry; ; {
		k.reportRawVectors(ctx)
		if err := k.repair(ctx); err != nil {
			return err
		}
		var retry <-chan time.Time
		if len(store.DamagedRecords()) > 0 {
			retry, delay = time.After(delay), min(2*delay, coldProbeInterval)
		} else {
			delay = repairRetry
		}
		select {
		case <-store.FoundDamage():
		case <-retry:
		case <-probe.C:
			probe.Reset(coldProbeInterval)
			if err := k.advance(ctx); isFatal(err) {
				return err
			} else if err != nil && ctx.Err() == nil {
				k.log.WarnContext(ctx, "the check of cold storage found a problem", "error", err)
			}
			if err := store.RecheckRawVectors(ctx); isFatal(err) { // after any other error, the objects stay listed
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// coldPass is the saved progress of reading all objects in cold storage.
type coldPass struct {
	Started   time.Time         `json:"started"`
	Completed int64             `json:"completed_unix"` // end of the previous pass; 0 if there was none
	Next      storage.ColdPlace `json:"next"`
	Bytes     int64             `json:"bytes"` // size of the objects before Next
}

// readColdPass returns the saved pass, or a new one if the file is missing, damaged or from the future.
func readColdPass(dataDir string) (p *coldPass) {
	text, err := os.ReadFile(filepath.Join(dataDir, mounted.ColdNote))
	if err != nil || json.Unmarshal(text, &p) != nil || p == nil || p.Started.After(time.Now()) {
		return &coldPass{Started: time.Now()}
	}
	return p
}

// advance retries unreadable objects, checks the objects that are due, and saves the position. A pass is planned for
// nine tenths of the period by the clock, so a replica that was stopped catches up. A problem ends the call, and the
// next call continues after that object.
func (k *coldKeeper) advance(ctx context.Context) (err error) {
	check, store := k.ledger.coldCheck, k.ledger.store
	if !check.passed() {
		return nil
	}
	retrying, cancel := context.WithTimeout(ctx, coldProbeInterval/2)
	defer cancel()
	unreadable, cause := k.ledger.bucket.Retry(retrying)
	check.unreadable.Store(unreadable)
	p, total := *check.pass.Load(), float64(store.ColdBytes()+store.ColdRecordBytes())
	for until := time.Now().Add(coldProbeInterval / 2); err == nil && time.Now().Before(until); {
		if due := float64(time.Since(p.Started)) / float64(check.period) / 0.9; due < 1 && float64(p.Bytes) >= due*total {
			break
		}
		var size int64
		next := p.Next
		size, err = store.CheckCold(ctx, &next)
		if ctx.Err() != nil {
			break
		}
		p.Next = next
		p.Bytes += size
		if size == 0 && err == nil {
			p = coldPass{Started: time.Now(), Completed: time.Now().Unix()}
		}
	}
	check.pass.Store(&p)
	text, failed := json.Marshal(p)
	path := filepath.Join(k.ledger.dataDir, mounted.ColdNote)
	return errors.Join(cause, err, failed, durable.Sweep(path), durable.WriteFile(path, text, 0o600))
}

// reportRawVectors logs each newly found damaged object of raw vectors.
func (k *coldKeeper) reportRawVectors(ctx context.Context) {
	damaged := k.ledger.store.DamagedRawVectors()
	for segment, lost := range damaged {
		if k.raws[segment] != lost {
			k.log.ErrorContext(ctx, "an object of raw vectors in cold storage is missing or altered",
				"object", lost.File, "error", lost,
				"remedy", "put back a copy of the object; see docs/operate/incidents.md#cold-storage")
		}
	}
	k.raws = damaged
}

// isFatal reports whether an error of background work means that the local disk is damaged or has failed.
func isFatal(err error) bool {
	return errors.As(err, new(*storage.DataLossError)) || errors.As(err, new(*storage.PoisonedError))
}

// repair tries once to repair each damaged object.
func (k *coldKeeper) repair(ctx context.Context) error {
	damaged := k.ledger.store.DamagedRecords()
	for _, d := range damaged {
		if !k.reported[d.Lost.File] {
			k.reported[d.Lost.File] = true
			k.log.ErrorContext(ctx, "an object of records in cold storage is missing or altered; fetching its records from "+
				"the other replicas", "object", d.Lost.File, "error", d.Lost)
		}
	}
	if !k.ledger.coldCheck.passed() {
		return nil
	}
	for _, d := range damaged {
		tiles, err := k.ledger.store.RepairRecords(ctx, d, k.fetch)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case isFatal(err):
			return err
		case err != nil:
			k.log.WarnContext(ctx, "an object of records could not be repaired", "object", d.Lost.File, "error", err)
		default:
			delete(k.reported, d.Lost.File)
			k.log.InfoContext(ctx, "an object of records was repaired", "object", d.Lost.File, "tiles_rebuilt", tiles)
		}
	}
	return nil
}

// fetch is a storage.Fetch.
func (k *coldKeeper) fetch(ctx context.Context, from func() uint64, to uint64,
	take func(height uint64, leaves [][]byte, certificate []byte) error) error {
	ctx, cancel := context.WithTimeout(ctx, repairFetchTimeout)
	defer cancel()
	return k.peers.Fetch(ctx, from, to, func(b *replicav1.FetchBlocksResponse) error {
		if err := k.checkCertificate(b.GetHeight(), b.GetCertificate()); err != nil {
			return fmt.Errorf("certificate of block %d: %w", b.GetHeight(), err)
		}
		return take(b.GetHeight(), b.GetRecords(), b.GetCertificate())
	})
}

// checkCertificate checks that the quorum of a height signed the local block. Only the genesis block and blocks
// without a configuration may lack a certificate.
func (k *coldKeeper) checkCertificate(height uint64, text []byte) error {
	store := k.ledger.store
	block, err := epoch.BlockAt(store, height)
	if err != nil || len(text) == 0 && height == 0 {
		return err
	}
	if len(text) == 0 {
		before, err := epoch.BlockAt(store, height-1)
		if err == nil && before.Config != block.Config {
			return errors.New("it is missing, and the block has a configuration")
		}
		return err
	}
	return k.ledger.collector.Check(block, text)
}
