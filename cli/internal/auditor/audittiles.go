package auditor

import (
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/source"
	"github.com/lacre-metrology/lacre/audit/tiles"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// copied audits the copy of the ledger given by --tiles and, with --save-tiles, saves a copy of those files.
func (r *auditRun) copied(ctx context.Context, a *base.App, o audit.Options,
	audited func(done, of uint64)) (*audit.Report, error) {
	reader, err := r.tileReader()
	if err != nil {
		return nil, err
	}
	if r.save == "" {
		return r.overTiles(ctx, a, reader, o, audited)
	}
	if _, err := os.Stat(filepath.Join(r.save, "checkpoint")); r.Resume && errors.Is(err, fs.ErrNotExist) {
		return nil,
			base.Usage("--save-tiles %s has no copy yet, and --resume reads only what is new: audit once without --resume",
				r.save)
	}
	mirror := tiles.NewCopy(reader, r.save)
	report, err := r.overTiles(ctx, a, mirror, o, audited)
	if err == nil && report.State != nil { // a nil state means that a block was invalid and the rest was not read
		err = mirror.Finish()
	}
	return report, err
}

// overTiles audits the records from reader, with the raw vectors from --ledger if it is given.
func (r *auditRun) overTiles(ctx context.Context, a *base.App, reader tiles.Reader, o audit.Options,
	audited func(done, of uint64)) (*audit.Report, error) {
	records, err := tiles.Open(ctx, reader)
	if err != nil {
		return nil, err
	}
	o.Blocks = records.Count()
	r.Audit().Trusting(o.Trust).DateCopy(records.Certificate(), o.Blocks-1)
	o.Progress = func(p audit.Progress) { audited(min(p.Height+1, o.Blocks), o.Blocks) }
	if r.Ledger == "" {
		o.LedgerOnly = true
		return audit.Run(ctx, records, o)
	}
	if info, err := os.Stat(r.Ledger); err == nil && info.IsDir() {
		archive, err := datadir.OpenArchiveWith(r.Ledger, datadir.ArchiveOptions{Cold: r.cold})
		if err != nil {
			return nil, err
		}
		report, err := audit.Run(ctx, tiles.WithRaw(records, source.Directory(archive)), o)
		return report, errors.Join(err, archive.Close())
	}
	var report *audit.Report
	err = r.atReplica(ctx, a, o.Trust, func(ctx context.Context, v *view.View) (err error) {
		report, err = audit.Run(ctx, tiles.WithRaw(records, source.Replica(v)), o)
		return err
	})
	return report, err
}

// tileReader returns a reader for the directory or URL in --tiles. HTTPS requests use the identity in --as.
func (r *auditRun) tileReader() (tiles.Reader, error) {
	if !strings.HasPrefix(r.tiles, "http://") && !strings.HasPrefix(r.tiles, "https://") {
		info, err := os.Stat(r.tiles)
		if err == nil && !info.IsDir() {
			err = base.Usage("--tiles %s is a file: give a directory, or a URL", r.tiles)
		}
		return tiles.Folder(r.tiles), err
	}
	as, err := r.Reader()
	if err != nil {
		return nil, err
	}
	transport := http.DefaultTransport.(*http.Transport).Clone() //nolint:forcetypeassert,errcheck // DefaultTransport is an *http.Transport.
	transport.MaxIdleConnsPerHost = 8
	// A replica's certificate is issued by its organisation's CA, which this machine need not trust. Skipping
	// verification is safe: every record is checked against the certified tree, and a server that impersonates a replica
	// cannot reuse the reader's client certificate.
	transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	transport.TLSClientConfig.InsecureSkipVerify = true //nolint:gosec // the certified tree authenticates the records.
	if as != nil {
		transport.TLSClientConfig.GetClientCertificate = as.ClientTLS(nil).GetClientCertificate
	}
	wait, err := r.Limit()
	if err != nil {
		return nil, err
	}
	transport.ResponseHeaderTimeout = wait
	return tiles.Web(r.tiles, &http.Client{Transport: transport}), nil
}
