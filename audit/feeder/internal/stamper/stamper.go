// Package stamper has a ledger's checkpoints time-stamped by authorities, and publishes the stamps in a folder.
// Package stampfolder defines a stamp and describes that folder.
//
// A stamp is due once in each period, and when an epoch ends. An epoch is the part of the ledger that one
// configuration of replicas certifies. The stamp at its end shows what those replicas had certified when
// their keys were retired.
//
// Source: RFC 3161; docs/operate/timestamps.md.
//
// Invariants:
//   - A response is stored only if a trusted authority signed it for this request.
//   - One response is enough for a stamp. An authority that failed is asked again for the next stamp.
//   - No error, log or metric has the password or the query of an authority's URL.
package stamper

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/backoff"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/replica"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stampfolder"
	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

const (
	defaultHash   = crypto.SHA256
	defaultPeriod = 24 * time.Hour
)

// Config configures a Stamper.
type Config struct {
	URLs        []*url.URL             // of the authorities
	Authorities *timestamp.Authorities // a response is kept only if these accept it
	Hash        crypto.Hash            // default: defaultHash
	Every       time.Duration          // length of a period; default: defaultPeriod
	Trust       *trust.Bundle          // lists the epochs
	Replicas    []replica.Replica      // prove when each epoch ended
	HTTP        *http.Client
	Log         *slog.Logger
}

func (c *Config) hash() crypto.Hash     { return cmp.Or(c.Hash, defaultHash) }
func (c *Config) period() time.Duration { return cmp.Or(c.Every, defaultPeriod) }

// Status is the state of the time stamps after a call to Stamp.
type Status struct {
	Count    int       // number of stamps in the folder
	Size     uint64    // number of records in the newest stamp's checkpoint
	Date     time.Time // of the newest stamp; zero if there is none
	Problems []string  // the failures of the last attempt to obtain a stamp, and any failure to publish
}

// Stamper maintains one folder of time stamps. Only Metrics may be called concurrently with its other methods.
type Stamper struct {
	Config // may change between calls to Stamp, except for the number of URLs

	folder           *stampfolder.Writer
	metrics          *metrics
	retirementsTrust digest.Digest // of the trust bundle for which this process last wrote the retirements file

	storedAt          time.Time // when this process last stored a stamp
	retryAt           time.Time // earliest time of the next attempt
	failedAttempts    int       // number of consecutive attempts that stored no stamp
	authorityFailures []int     // for each of URLs, the number of consecutive failed requests
	attemptErrs       []error   // the failures of the last attempt
}

// Open checks the stamps in dir, which it creates if necessary, and returns a Stamper that continues them.
func Open(dir string, config Config) (*Stamper, error) {
	if count := len(config.URLs); count == 0 || count > renewal.MaxResponses {
		return nil, fmt.Errorf("time stamps need the URLs of 1 to %d authorities, got %d", renewal.MaxResponses, count)
	}
	if config.Authorities == nil {
		return nil, errors.New("time stamps need the certificates of the trusted authorities")
	}
	for i, address := range config.URLs {
		if _, err := readOptions(address); err != nil {
			return nil, fmt.Errorf("time-stamping authority %d: %w", i+1, err)
		}
	}
	folder, err := stampfolder.OpenWriter(dir)
	if err != nil {
		return nil, err
	}
	s := &Stamper{
		Config:            config,
		folder:            folder,
		metrics:           newMetrics(),
		authorityFailures: make([]int, len(config.URLs)),
	}
	s.updateMetrics(nil)
	return s, nil
}

// Stamp time-stamps the checkpoint of certificate if a stamp is due, and brings the folder's other files up to date.
// The caller has verified certificate, and text is its text with any witnesses' cosignatures. Stamp logs failures and
// lists them in the result; a later call retries.
func (s *Stamper) Stamp(ctx context.Context, certificate *tlog.Certificate, text []byte) *Status {
	due := s.periodLacksStamp() || s.epochEndLacksStamp(certificate.Checkpoint.Size) ||
		s.newestStampIsDropped(certificate)
	backingOff := time.Now().Before(s.retryAt)
	if due && !backingOff {
		s.attempt(ctx, text)
	}

	// The two files are independent, so a failure of one does not delay the other.
	indexErr := s.folder.PublishIndex()
	retirementsErr := s.publishRetirements(ctx, certificate)
	publishErr := errors.Join(indexErr, retirementsErr)
	if publishErr != nil {
		s.Log.WarnContext(ctx, "cannot update the folder of time stamps", "error", publishErr)
	}

	s.updateMetrics(publishErr)
	return s.status(publishErr)
}

// periodLacksStamp reports whether no stamp was made in the current period. If an authority's clock is behind, a stamp
// from this period can be dated in the previous one, so the time at which it was stored counts too.
func (s *Stamper) periodLacksStamp() bool {
	periodStart := time.Now().Truncate(s.period())
	_, stampDate := s.newestStamp()
	return stampDate.Before(periodStart) && s.storedAt.Before(periodStart)
}

// epochEndLacksStamp reports whether an epoch ended while the ledger grew from the newest stamp's size to ledgerSize.
func (s *Stamper) epochEndLacksStamp(ledgerSize uint64) bool {
	stampedSize, _ := s.newestStamp()
	if ledgerSize <= stampedSize {
		return false
	}
	return slices.ContainsFunc(s.Trust.Epochs(), func(epoch trust.Epoch) bool {
		return stampedSize <= epoch.LastSize && epoch.LastSize <= ledgerSize
	})
}

// newestStampIsDropped reports whether the trust bundle accepts the ledger's certificate but no longer that of the
// newest stamp. A recovery has then dropped the stamped tree, whose size says nothing about the epoch that ended.
func (s *Stamper) newestStampIsDropped(ledger *tlog.Certificate) bool {
	stamped := s.folder.NewestCertificate()
	if stamped == nil || len(s.Trust.Epochs()) == 1 {
		return false
	}
	return s.Trust.Check(signature.Direct{}, stamped) != nil && s.Trust.Check(signature.Direct{}, ledger) == nil
}

// newestStamp returns the ledger size and the date of the newest stamp, or zero values if there is none.
func (s *Stamper) newestStamp() (size uint64, date time.Time) {
	if s.folder.Len() == 0 {
		return 0, time.Time{}
	}
	newest := s.folder.Entry(s.folder.Len() - 1)
	return newest.Size, time.Unix(newest.DateUnix, 0).UTC()
}

// attempt tries once to obtain a stamp, records the outcome, and schedules a retry if no stamp was stored.
func (s *Stamper) attempt(ctx context.Context, certificateText []byte) {
	stored, errs := s.obtainStamp(ctx, certificateText)
	if stored {
		s.storedAt = time.Now()
		s.failedAttempts = 0
	} else {
		s.retryAt = time.Now().Add(backoff.Delay(s.failedAttempts))
		s.failedAttempts++
	}
	s.attemptErrs = errs
	if len(errs) > 0 {
		s.Log.WarnContext(ctx, "a time stamp was not obtained", "error", errors.Join(errs...))
	}
}

// obtainStamp sends the next statement to all authorities, and stores it if any of them responds. errs has the other
// authorities' failures even then.
func (s *Stamper) obtainStamp(ctx context.Context, certificateText []byte) (stored bool, errs []error) {
	statement := s.folder.NextStatement(certificateText)
	responses, errs := s.askAuthorities(ctx, statement)
	if len(responses) == 0 {
		return false, errs
	}
	stamp, err := renewal.NewStamp(statement, responses)
	if err != nil {
		return false, append(errs, err)
	}
	if err := s.folder.Append(stamp); err != nil {
		return false, append(errs, err)
	}
	return true, errs
}

func (s *Stamper) status(publishErr error) *Status {
	size, date := s.newestStamp()
	status := &Status{Count: s.folder.Len(), Size: size, Date: date}
	for _, err := range s.attemptErrs {
		status.Problems = append(status.Problems, err.Error())
	}
	if publishErr != nil {
		status.Problems = append(status.Problems, publishErr.Error())
	}
	return status
}
