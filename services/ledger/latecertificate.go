package ledger

import (
	"context"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

const (
	// changeCheckInterval is how often a replica checks that its configuration is certified. It is long enough for
	// every running replica to resend its cosignature.
	changeCheckInterval = 2 * refreshInterval
	// certificateTimeout bounds one attempt to fetch a certificate, so that a silent peer cannot prevent the next.
	certificateTimeout = 5 * time.Second
)

// fetchLateCertificates fetches the certificate of a configuration that is uncertified at two consecutive checks. That
// certificate needs the old quorum as well as the new one (rule C6). A replica that applies the change late cannot
// assemble it once too many of the old replicas have stopped. It also fetches the certificates of earlier
// configurations that the replica lacks.
func (s *Service) fetchLateCertificates(ctx context.Context) error {
	var awaited digest.Digest  // the configuration that was uncertified at the previous check
	var complete digest.Digest // the configuration up to which no certificate is missing
	for {
		if err := sleep(ctx, changeCheckInterval); err != nil {
			return err
		}
		head := s.ledger.machine.Head().Block
		certified := s.ledger.collector.Newest().Block
		if complete != certified.Config {
			done, err := s.fetchEarlierCertificates(ctx)
			if err != nil {
				return err
			}
			if done {
				complete = certified.Config
			}
		}
		if certified.Height >= head.Height || certified.Config == head.Config {
			continue
		}
		if awaited != head.Config {
			awaited = head.Config
			continue
		}
		if err := s.fetchChangeCertificate(ctx, head.Height); err != nil {
			return err
		}
	}
}

// fetchChangeCertificate asks the peers once for the certificate of the configuration in force at a height. It returns
// only this replica's own errors.
func (s *Service) fetchChangeCertificate(ctx context.Context, height uint64) error {
	block, err := epoch.ConfigBlock(s.ledger.store, height)
	if err != nil {
		return fmt.Errorf("find the configuration of block %d: %w", height, err)
	}
	return s.fetchCertificate(ctx, block, func(text []byte) error { return s.ledger.collector.Accept(block, text) })
}

// fetchEarlierCertificates asks the peers once for each missing certificate of a certified configuration. A survivor
// lacks one if a recovery directly followed another, which only a different survivor saw certified (rule C8). It
// reports whether none was missing, and returns only this replica's own errors.
func (s *Service) fetchEarlierCertificates(ctx context.Context) (complete bool, err error) {
	missing, err := s.servers.api.MissingCertificates()
	if isFatal(err) {
		return false, err
	}
	if err != nil { // as before the history is fetched, or while cold storage is unreachable
		s.log.DebugContext(ctx, "cannot look for missing certificates of configurations", "error", err)
		return false, nil
	}
	for _, block := range missing {
		keep := func(text []byte) error {
			if err := s.ledger.collector.CheckForVerifiers(block, text); err != nil {
				return err
			}
			return s.ledger.store.PutCertificates([]storage.Certificate{{Height: block.Height, Note: text}})
		}
		if err := s.fetchCertificate(ctx, block, keep); err != nil {
			return false, err
		}
	}
	return len(missing) == 0, nil
}

// fetchCertificate asks the peers once for the certificate of a block with a configuration, and passes their answers
// to accept. It returns only this replica's own errors.
func (s *Service) fetchCertificate(ctx context.Context, block state.BlockRef, accept func([]byte) error) error {
	asking, cancel := context.WithTimeout(ctx, certificateTimeout)
	defer cancel()
	err := s.addresses.peers.FetchCertificate(asking, block.Height, accept)
	switch {
	case err == nil:
		s.log.InfoContext(ctx, "fetched the certificate of a change of configuration", "block", block.Height)
	case isFatal(err):
		return err
	default: // the readiness check reports a ledger that stays uncertified
		s.log.DebugContext(ctx, "no peer has the certificate of a change of configuration", "error", err)
	}
	return nil
}
