package noticecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// writeEvidence adds the pieces that are not yet in dir. It copies them from an earlier notice or, if the caller has
// the evidence key, downloads them. It returns the names of the pieces in dir, or errMarked if one marks a canary.
func (w *noticeWriter) writeEvidence(ctx context.Context, dir string, n *noticeDraft) (names []string, err error) {
	r := n.checked.Receipt
	for i, piece := range r.Sample.Evidence {
		name := fmt.Sprintf("evidence-%d%s", i+1, cmp.Or(evidenceExtensions[piece.MediaType], ".bin"))
		file := filepath.Join(dir, name)
		switch copies := n.folders.copies(name); {
		case slices.Contains(copies, file):
		case len(copies) > 0:
			err = copyEvidence(copies[0], file)
		case w.reader == nil:
			continue
		default:
			err = w.download(ctx, file, piece.Digest,
				evidence.Context{NetworkID: r.Sample.NetworkID, MeterID: r.Sample.MeterID, MediaType: piece.MediaType})
		}
		if err != nil {
			return nil, err
		}
		if isMarked(file) {
			return nil, errMarked
		}
		names = append(names, name)
	}
	return names, nil
}

func copyEvidence(from, to string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return durable.WriteFile(to, content, evidenceFileMode)
}

// download decrypts a piece of evidence into a file.
func (w *noticeWriter) download(ctx context.Context, file string, piece digest.Digest, of evidence.Context) error {
	if w.gatewayErr != nil {
		return w.gatewayErr
	}
	content, _, err := w.reader.Read(ctx, w.gateway, piece, of)
	if err != nil {
		err = fmt.Errorf("cannot read evidence %s: %w", piece.Short(), err)
		if base.Unreached(err) {
			w.gatewayErr = err
		}
		return err
	}
	return durable.WriteFile(file, content, evidenceFileMode)
}

var errMarked = errors.New("its evidence marks it as the signal of a canary test")

// isMarked reports whether a file can be read, and begins with the mark of a canary.
func isMarked(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // it was only read.
	begins, err := io.ReadAll(io.LimitReader(f, int64(evidence.CanaryMarkBytes)))
	return err == nil && evidence.IsCanary(begins)
}
