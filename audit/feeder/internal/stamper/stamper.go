package stamper

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/backoff"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/replica"
	"github.com/lacre-metrology/lacre/audit/feeder/internal/stampfolder"
	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/blocks"
	"github.com/lacre-metrology/lacre/internal/failover"
)

// Config configures a Feeder's time stamps.
type Config struct {
	URLs        []*url.URL             // of 1 to 8 authorities (RFC 3161 over HTTP); a password in one is never shown
	Authorities *timestamp.Authorities // a response is kept only if these accept it
	Hash        crypto.Hash            // default: SHA-256
	Every       time.Duration          // one stamp is made in each such period; default: each day in UTC
	Trust       *trust.Bundle
	Replicas    []replica.Replica
	HTTP        *http.Client
	Log         *slog.Logger
}

func (s *Config) period() time.Duration { return cmp.Or(s.Every, 24*time.Hour) }

// Status is the state of the time stamps after a round.
type Status struct {
	Count int       `json:"count"`         // number of stamps in the folder
	Size  uint64    `json:"size"`          // number of records in the newest stamp's checkpoint
	Date  time.Time `json:"date,omitzero"` // of the newest stamp
	// Problems lists the authorities that failed when they were last asked, and any failure to write the files.
	Problems []string `json:"problems,omitempty"`
}

// maxClockSkew bounds the difference between an authority's clock and the feeder's. A stamp that is dated far ahead
// would postpone all later ones.
const maxClockSkew = 10 * time.Minute

// stamper is the feeder's state for time stamps.
type Stamper struct {
	Config
	mu      sync.Mutex
	metrics []byte
	*stampfolder.Writer
	indexed  int       // number of stamps in the published index
	retired  int       // number of epochs in the published retirements file
	problems []error   // of the last attempt
	failures int       // number of consecutive attempts that stored no stamp
	missed   []int     // number of consecutive failures of each authority
	stored   time.Time // when this process last stored a stamp; the authority's clock may be behind
	retry    time.Time // earliest time of the next attempt
}

func Open(dir string, c Config) (*Stamper, error) {
	f := &Stamper{Config: c}
	if n := len(f.URLs); n == 0 || n > renewal.MaxResponses || f.Authorities == nil {
		return nil, fmt.Errorf("time stamps need the URLs of 1 to %d authorities, and their certificates", renewal.MaxResponses)
	}
	folder, err := stampfolder.OpenWriter(dir)
	if err == nil {
		f = &Stamper{Config: c, Writer: folder, indexed: folder.Len(), missed: make([]int, len(f.URLs))}
		f.updateMetrics(nil)
	}
	return f, err
}

// stamp time-stamps a certified checkpoint if a stamp is due, and updates the other published files. text is the
// certificate with any cosignatures. An authority that fails while another responds is asked again for the next stamp.
func (f *Stamper) Stamp(ctx context.Context, c *tlog.Certificate, text []byte) *Status {
	s := f
	if f.stampDue(c.Checkpoint.Size) && !time.Now().Before(s.retry) {
		before := s.Len()
		s.problems = f.obtain(ctx, renewal.Statement(s.Tree.Size(), s.Tree.Root(), text))
		if s.Len() > before {
			s.failures, s.stored = 0, time.Now()
		} else {
			s.retry = time.Now().Add(backoff.Delay(s.failures))
			s.failures++
		}
		if err := errors.Join(s.problems...); err != nil {
			f.Log.WarnContext(ctx, "a time stamp was not obtained", "error", err)
		}
	}
	unpublished := errors.Join(s.publishIndex(), f.publishRetirements(ctx, c))
	if unpublished != nil {
		f.Log.WarnContext(ctx, "cannot update the folder of time stamps", "error", unpublished)
	}
	f.updateMetrics(unpublished)
	return s.status(unpublished)
}

// updateMetrics renders the metrics in Prometheus's text format, so that a scrape never waits for a round.
func (f *Stamper) updateMetrics(unpublished error) {
	const gauge = "# TYPE lacre_feeder_%[1]s gauge\nlacre_feeder_%[1]s %[2]d\n"
	stale := 0
	if unpublished != nil {
		stale = 1
	}
	text := fmt.Appendf(nil, gauge, "stamp_time_seconds", max(f.status(nil).Date.Unix(), 0))
	text = fmt.Appendf(text, gauge, "stamp_period_seconds", f.period()/time.Second)
	text = fmt.Appendf(text, gauge, "folder_stale", stale)
	text = append(text, "# TYPE lacre_feeder_authority_failures gauge\n"...)
	for i, address := range f.URLs {
		text = fmt.Appendf(text, "lacre_feeder_authority_failures{authority=%q,position=\"%d\"} %d\n", address.Host,
			i+1, f.missed[i])
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.metrics = text
}

func (s *Stamper) status(unpublished error) *Status {
	status := &Status{Count: s.Len()}
	if s.Len() > 0 {
		newest := s.Entries[s.Len()-1]
		status.Size, status.Date = newest.Size, time.Unix(newest.DateUnix, 0).UTC()
	}
	for _, err := range append(slices.Clone(s.problems), unpublished) {
		if err != nil {
			status.Problems = append(status.Problems, err.Error())
		}
	}
	return status
}

// stampDue reports whether the current period has no stamp yet, or an epoch has ended since the newest stamp.
func (f *Stamper) stampDue(size uint64) bool {
	newest := f.status(nil)
	ended := func(e trust.Epoch) bool { return newest.Size <= e.LastSize && e.LastSize <= size }
	start := time.Now().Truncate(f.period())
	return newest.Date.Before(start) && f.stored.Before(start) ||
		size > newest.Size && slices.ContainsFunc(f.Trust.Epochs(), ended)
}

// obtain sends a statement to all authorities, and stores it if any of them responds. The errors may be nil.
func (f *Stamper) obtain(ctx context.Context, statement []byte) []error {
	responses, problems := make([][]byte, len(f.URLs)), make([]error, len(f.URLs))
	var wait sync.WaitGroup
	for i, address := range f.URLs {
		wait.Go(func() {
			var err error
			if responses[i], err = f.askAuthority(ctx, address, statement); err != nil {
				problems[i] = fmt.Errorf("%s%s: %w", address.Host, address.Path, err)
				f.missed[i]++
			} else {
				f.missed[i] = 0
			}
		})
	}
	wait.Wait()
	responses = slices.DeleteFunc(responses, func(r []byte) bool { return r == nil })
	if len(responses) == 0 {
		return problems
	}
	stamp, err := renewal.NewStamp(statement, responses)
	if err == nil {
		err = f.Append(stamp)
	}
	return slices.Concat(problems, []error{err})
}

// askAuthority returns an authority's verified response to a statement.
func (f *Stamper) askAuthority(ctx context.Context, address *url.URL, statement []byte) ([]byte, error) {
	nonce, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 64))
	if err != nil {
		return nil, err
	}
	query, err := timestamp.Request(statement, cmp.Or(f.Hash, crypto.SHA256), nonce)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address.String(), bytes.NewReader(query))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/timestamp-query")
	answer, err := f.HTTP.Do(request)
	if err != nil {
		return nil, cmp.Or(errors.Unwrap(err), err) // without the URL, whose query may have a secret
	}
	defer answer.Body.Close() // the body is only read
	if answer.StatusCode/100 != 2 {
		return nil, fmt.Errorf("the authority returned %d %s; check its URL and your account", answer.StatusCode,
			http.StatusText(answer.StatusCode))
	}
	response, err := io.ReadAll(io.LimitReader(answer.Body, renewal.MaxResponseBytes+1))
	if err != nil {
		return nil, err
	}
	token, err := timestamp.Parse(statement, response)
	switch {
	case err != nil:
		return nil, err
	case token.Nonce == nil || token.Nonce.Cmp(nonce) != 0:
		return nil, errors.New("the token lacks the request's nonce")
	case time.Since(token.Date).Abs() > maxClockSkew:
		return nil, fmt.Errorf("the token is dated %s, but this machine's time is %s; check both clocks",
			token.Date.Format(time.RFC3339), time.Now().UTC().Format(time.RFC3339))
	}
	if _, _, _, err := f.Authorities.Verify(statement, response); err != nil {
		return nil, fmt.Errorf("%w; check the file of authorities", err)
	}
	return response, nil
}

func (s *Stamper) publishIndex() error {
	if s.indexed == s.Len() {
		return nil
	}
	err := s.Write(stampfolder.IndexFile, s.Index())
	if err == nil {
		s.indexed = s.Len()
	}
	return err
}

// publishRetirements writes the retirements file once the newest epoch has certified a checkpoint.
func (f *Stamper) publishRetirements(ctx context.Context, c *tlog.Certificate) error {
	epochs := f.Trust.Epochs()
	ended := epochs[:len(epochs)-1]
	if len(ended) == f.retired || c.Checkpoint.Size <= ended[len(ended)-1].LastSize {
		return nil
	}
	r := renewal.Retirements{Certificate: c, Headers: make(map[uint64]renewal.Leaf)}
	head, ring := state.BlockRef{Size: c.Checkpoint.Size, Root: c.Checkpoint.Root}, new(failover.Ring)
	for _, e := range ended {
		err := ring.Try(ctx, len(f.Replicas), func(i int) (string, error) {
			ctx, cancel := context.WithTimeout(ctx, replica.Timeout)
			defer cancel()
			leaf, path, err := blocks.At(f.Replicas[i].Client, head).Record(ctx, e.LastSize-1)
			r.Headers[e.LastSize-1] = renewal.Leaf{Record: leaf, Path: path}
			return f.Replicas[i].Name, err
		})
		if err != nil {
			return fmt.Errorf("no replica proves when the epoch up to size %d ended: %w", e.LastSize, err)
		}
	}
	err := f.Write(stampfolder.RetirementsFile, r.Bytes())
	if err == nil {
		f.retired = len(ended)
	}
	return err
}

func (f *Stamper) Metrics() []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.metrics
}
