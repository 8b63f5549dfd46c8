package certify

import (
	"context"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// keepInterval is how long certificates stay in memory only. A crash loses the unwritten certificates, and a later
// certificate then covers their blocks. Each write to disk is a transaction that delays the commit of blocks.
const keepInterval = time.Second

// Archive keeps the first certificate of each height that has a certificate, so that repeated requests for a receipt
// return the same one. It is safe for concurrent use.
type Archive struct {
	store *storage.Store

	flushing sync.Mutex // held for a whole Flush, so that only one removes certificates from new

	mu  sync.Mutex
	new []storage.Certificate // certificates not yet on disk, ascending by height
}

// NewArchive returns an archive that extends the certificates in the store.
func NewArchive(store *storage.Store) *Archive { return &Archive{store: store} }

// Keep adds a certificate. It never blocks on the disk.
func (a *Archive) Keep(c Certified) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.new = append(a.new, storage.Certificate{Height: c.Block.Height, Note: c.Text})
}

// Run writes certificates to disk in batches until ctx ends.
func (a *Archive) Run(ctx context.Context) error {
	ticker := time.NewTicker(keepInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if err := a.Flush(); err != nil {
				return err
			}
		case <-ctx.Done():
			return a.Flush()
		}
	}
}

// Flush writes the certificates that are only in memory to disk.
func (a *Archive) Flush() error {
	a.flushing.Lock()
	defer a.flushing.Unlock()

	a.mu.Lock()
	batch := a.new
	a.mu.Unlock()
	if len(batch) == 0 {
		return nil
	}
	if err := fault.Around(fault.Certify, func() error { return a.store.PutCertificates(batch) }); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.new = append([]storage.Certificate(nil), a.new[len(batch):]...)
	return nil
}

// From returns the certificate of the lowest height at or above the given one.
func (a *Archive) From(height uint64) (storage.Certificate, bool, error) {
	// Search memory first, under the lock: a certificate that has left memory is already on disk.
	a.mu.Lock()
	var found *storage.Certificate
	for i := range a.new {
		if a.new[i].Height >= height {
			found = &a.new[i]
			break
		}
	}
	a.mu.Unlock()
	c, ok, err := a.store.CertificateFrom(height)
	if err == nil && ok && (found == nil || c.Height <= found.Height) {
		return c, true, nil
	}
	if found != nil {
		return *found, true, nil
	}
	return c, ok, err
}

// Newest returns the newest block that has a certificate on disk. If there is none, it returns the genesis block,
// which the network's id certifies.
func Newest(store *storage.Store) (Certified, error) {
	c, ok, err := store.NewestCertificate()
	if err != nil {
		return Certified{}, err
	}
	height := uint64(0)
	if ok {
		height = c.Height
	}
	block, _, err := store.Block(height)
	return Certified{Block: block, Text: c.Note}, err
}
