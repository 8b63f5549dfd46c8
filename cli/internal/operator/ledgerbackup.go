package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/connect/calltimeout"
	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
)

// backedUp is what `ledger backup` prints.
type backedUp struct {
	*backup.Manifest
	Dir    string `json:"dir"`
	Bytes  int64  `json:"bytes"` // copied in this run
	Stamps int    `json:"timestamps,omitempty"`
}

func newLedgerBackup(a *base.App) *cobra.Command {
	var from, to, cold, stamps string
	var p base.Patience
	c := a.Reading(&cobra.Command{
		Use:   "backup",
		Short: "Back up a replica while it runs, or from its directory",
		Long: `Copies a replica's ledger to a directory. If the directory already has a backup,
only new data is copied. --ledger is the admin port of a running replica
(admin.listen in its configuration) or the data directory of a stopped one. A
running replica keeps running, and needs disk space for a copy of its index. If
a backup is interrupted, the previous one stays intact; run the command again.
The command refuses a ledger that lacks a block of the previous backup, as it
may after a recovery. Keep that backup, and give a new directory.

A backup can be read like a data directory: "lacre audit --ledger DIR" replays
it, and "lacre ledger verify DIR" re-hashes it. It contains no keys and no
ordering log, but it does contain every measurement and raw vector, so protect
it like the replica. To save the whole machine, use "lacre network backup".

If the replica has moved raw vectors or records to cold storage, give --cold the
value of cold.store from its configuration. The backup then gets its own copy of
those objects. Without --cold it depends on that storage.

Time stamps are copied to DIR/timestamps, from --timestamps or else from the
feeder in the network's directory: the one that contains --ledger,
/var/lib/lacre, ` + base.DefaultNetworkDir + ` or $LACRE_NETWORK. If that fails, the exit code is 3,
but the backup of the ledger is complete.`,
		Example: `  lacre ledger backup --ledger 127.0.0.1:7403 --out /backup/replica-institute
  lacre ledger backup --ledger /var/lib/lacre/ledger --out /backup/replica-institute --json
  lacre ledger verify /backup/replica-institute`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if from == "" || to == "" {
				return base.Usage("give --ledger and --out")
			}
			if cold == "" && backup.ColdCopy(to) != "" {
				return base.Usage("%s has its own copy of cold storage: give --cold, so that the copy stays complete", to)
			}
			return runBackup(c.Context(), a, &p, from, to, cold, stamps)
		},
	})
	c.Flags().StringVar(&from, "ledger", "",
		"HOST:PORT of a running replica's admin port, or the data directory of a stopped one")
	c.Flags().StringVarP(&to, "out", "o", "", "`directory` of the backup")
	c.Flags().StringVar(&cold, "cold", "", "cold `storage` of the replica, whose objects are copied too")
	base.TimestampsFlag(c.Flags(), &stamps)
	p.Flags(c)
	return c
}

func runBackup(ctx context.Context, a *base.App, p *base.Patience, from, to, cold, stamps string) error {
	held, err := backup.Held(to)
	if err != nil {
		return err
	}
	stream, err := openBackup(ctx, p, from, held)
	if err != nil {
		return err
	}
	var copied atomic.Int64
	stop := tellBytes(a, &copied)
	count := func(n int64) { copied.Add(n) }
	var b *backup.Manifest
	if cold == "" {
		b, err = backup.Receive(to, held, stream, count)
	} else {
		b, err = backup.ReceiveWithCold(ctx, to, held, stream, cold, count)
	}
	stop()
	if err := errors.Join(err, stream.Close()); err != nil {
		return err
	}
	text := escape.Sprintf("blocks      0 to %d, certified up to %d\nrecords     %d\n"+
		"network     %s\ncopied      %.1f MB\nin          %s\n",
		b.Height, b.CertifiedHeight, b.Records, b.NetworkID, float64(copied.Load())/1e6, to)
	if cold == "" && (b.Cold > b.Dropped || b.ColdRecords > 0) {
		a.Say("the backup depends on the replica's cold storage; to include that, run the command again with --cold")
	}
	a.Say("to check every byte of it, run \"lacre ledger verify %s\"", shell.Path(to))
	result := backedUp{Manifest: b, Dir: to, Bytes: copied.Load()}
	folder := filepath.Join(to, feeder.TimestampsDir)
	source, err := findStamps(ctx, stamps, from, b.NetworkID)
	if source != nil {
		if err = source.CopyTo(folder); err == nil {
			result.Stamps = source.Len()
			text += fmt.Sprintf("time stamps %d\n", result.Stamps)
		}
	} else if _, missing := os.Stat(folder); err == nil && missing == nil {
		err = fmt.Errorf("%s was not updated, because no feeder was found; give --timestamps", folder)
	}
	if err != nil {
		err = fmt.Errorf("the ledger is backed up, but its time stamps are not: %w", err)
	}
	return errors.Join(a.Print(result, text), err)
}

// findStamps opens the time stamps at a location, or else those of this network's local feeder. It may return nil.
func findStamps(ctx context.Context, location, ledger, networkID string) (*feeder.Timestamps, error) {
	if location != "" {
		return feeder.OpenTimestamps(ctx, location)
	}
	dirs := []string{networkDirOf(ledger), "/var/lib/lacre", base.DefaultNetworkDir}
	if dir := os.Getenv(base.NetworkVariable); dir != "" {
		dirs = append(dirs, dir) // last, because it may be a copy without the feeder
	}
	for _, dir := range dirs {
		t := base.Target{Dir: dir}
		if n, err := t.Network(); err == nil && n.NetworkID == networkID {
			return t.Timestamps(ctx, "")
		}
	}
	return nil, nil
}

// networkDirOf returns the network's directory that contains a replica's data directory, in the usual layout.
func networkDirOf(dataDir string) string { return filepath.Join(dataDir, "..", "..", "..") }

// tellBytes periodically prints the number of bytes copied. The total is not known in advance.
func tellBytes(a *base.App, copied *atomic.Int64) (stop func()) {
	ticker, done := time.NewTicker(2*time.Second), make(chan struct{})
	var telling sync.WaitGroup
	telling.Go(func() {
		for {
			select {
			case <-ticker.C:
				a.Say("copied %.1f MB", float64(copied.Load())/1e6)
			case <-done:
				return
			}
		}
	})
	return func() {
		ticker.Stop()
		close(done)
		telling.Wait()
	}
}

// openBackup begins a backup's stream.
func openBackup(ctx context.Context, p *base.Patience, from string, held *backup.Manifest) (io.ReadCloser, error) {
	if info, err := os.Stat(from); err == nil && info.IsDir() {
		if err := checkDataDir(from); err != nil {
			return nil, err
		}
		in, out := io.Pipe()
		go func() { out.CloseWithError(backup.OfDirectory(ctx, from, held, out)) }()
		return in, nil
	}
	if strings.ContainsRune(from, os.PathSeparator) {
		return nil, fmt.Errorf("%s is not a directory", from)
	}
	if err := config.CheckAddressOf(from, serviceconfig.DefaultPort("ledger", "admin.listen")); err != nil {
		return nil, fmt.Errorf("--ledger is neither a directory nor an address: %w", err)
	}
	wait, err := p.Limit()
	if err != nil {
		return nil, err
	}
	bounded, end := context.WithCancel(ctx)
	body := &patientBody{caller: ctx, end: end, began: time.Now(), quiet: time.AfterFunc(wait, end), address: from,
		wait: wait}
	request, err := http.NewRequestWithContext(bounded, http.MethodGet, fmt.Sprintf("http://%s%s?have=%d&packed=%d", from,
		backup.Path, held.FullSegments(), held.PackedSegments()), nil)
	if err != nil {
		return nil, base.Usage("--ledger: %w", err)
	}
	response, err := sockets.HTTPClient().Do(request)
	body.quiet.Stop()
	if err != nil {
		defer end()
		return nil, withAdminRemedy(body.explain(bounded.Err(), err))
	}
	if response.StatusCode != http.StatusOK {
		defer end()
		text, _ := io.ReadAll(io.LimitReader(response.Body, 1024)) // optional detail
		return nil, errors.Join(fmt.Errorf("%s answers %s: %s", from, response.Status, strings.TrimSpace(string(text))),
			response.Body.Close())
	}
	body.ReadCloser = response.Body
	return body, nil
}

// checkDataDir returns an error if dir has no trace of a ledger, because a wrong path is not data loss. A directory
// that has lost only its store passes, so that the backup reports the damage.
func checkDataDir(dir string) error {
	for _, name := range []string{"store", "raft", "identity", backup.ManifestName} {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, os.ErrNotExist) {
			return nil
		}
	}
	return remedy.With(fmt.Errorf("%s is not the data directory of a replica", dir),
		"give data_dir of the replica's configuration, usually NODE-DIR/data")
}

// withAdminRemedy adds advice to the error of a request to the admin port.
func withAdminRemedy(err error) error {
	if _, known := cause.Of(err); known || !base.Unreached(err) {
		return fmt.Errorf("%w; --ledger must be admin.listen of the replica's configuration", err)
	}
	// The error is not wrapped, because its general remedy names flags that this command lacks.
	return remedy.With(errors.New(err.Error()), "--ledger must be admin.listen of the replica's configuration, "+
		"not its gRPC port; --timeout sets how long to wait")
}

// patientBody is a response body with an idle timeout.
type patientBody struct {
	io.ReadCloser
	caller  context.Context
	end     context.CancelFunc
	quiet   *time.Timer
	began   time.Time
	address string
	wait    time.Duration
}

// Read implements io.Reader.
func (b *patientBody) Read(into []byte) (int, error) {
	b.quiet.Reset(b.wait)
	n, err := b.ReadCloser.Read(into)
	if fired := !b.quiet.Stop(); fired && err != nil {
		return n, b.explain(context.Canceled, err)
	}
	return n, err
}

// explain adds the address and the time waited to the error of a request that timed out.
func (b *patientBody) explain(ended, err error) error {
	switch {
	case b.caller.Err() != nil:
		return b.caller.Err()
	case ended != nil:
		return &base.UnreachedError{Address: b.address, Waited: b.wait, Silent: true}
	}
	e := &base.UnreachedError{Address: b.address, Waited: time.Since(b.began), Cause: err.Error()}
	if dial := (*net.OpError)(nil); errors.As(err, &dial) && dial.Op == "dial" {
		return calltimeout.UnreachedBy(e, &cause.Connection{Address: b.address, Step: cause.Dialling, Err: err})
	}
	return e
}

// Close implements io.Closer.
func (b *patientBody) Close() error {
	defer b.end()
	return b.ReadCloser.Close()
}
