package metering

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/meter"
)

// Attached is the evidence that a meter attaches to each sample.
type Attached struct {
	file, key, mediaType string
	// canaries, if not empty, has lists of evidence to imitate. Each sample takes the next list.
	canaries [][]sample.Evidence
}

// ForCanaries makes e attach marks of a canary and no real content. The marks have the type and size of the evidence
// file or, without one, the number, types and sizes of the evidence that usual returns for recent measurements.
func (e *Attached) ForCanaries(a *base.App, usual func() ([][]sample.Evidence, error)) error {
	if e.file != "" {
		f, err := base.OpenEvidence(e.file)
		if err != nil {
			return err
		}
		size, err := io.Copy(io.Discard, f)
		e.canaries = [][]sample.Evidence{{{MediaType: e.mediaType, Size: uint64(evidence.SealedSize(size))}}}
		return errors.Join(err, f.Close())
	}
	lists, err := usual()
	// Some meters send evidence only for a violation, but every canary needs its mark.
	lists = slices.DeleteFunc(lists, func(list []sample.Evidence) bool { return len(list) == 0 })
	switch has := len(lists) > 0; {
	case e.key == "" && has:
		a.Say(warn.Omitted + "this meter usually sends evidence, so these signals stand out and carry no mark for " +
			"\"lacre notice\"; give --evidence-key HEX next time")
	case e.key == "":
	case err != nil:
		return fmt.Errorf("cannot see what evidence the meter usually sends: %w; give an example with --evidence FILE", err)
	case !has:
		return base.Usage("the meter's recent measurements have no evidence to imitate: give an example with " +
			"--evidence FILE, or omit --evidence-key")
	default:
		e.canaries = lists
	}
	return nil
}

// Flags declares the flags that attach evidence to a sample.
func (e *Attached) Flags(c *cobra.Command) {
	c.Flags().StringVar(&e.file, "evidence", "",
		"`file` to attach to each sample as evidence; it is encrypted and uploaded")
	base.PublicKeyVar(c.Flags(), &e.key, "evidence-key",
		"public key of the authority that may open the evidence: a file, or hexadecimal")
	c.Flags().StringVar(&e.mediaType, "media-type", "image/jpeg", "media `type` of the evidence")
	base.OnlyWith(c, "evidence", "media-type")
	base.Rare(c, "media-type")
}

// configure sets the authority's evidence key in the meter's configuration.
func (e *Attached) configure(c *meter.Config) (err error) {
	if (e.file == "" && e.canaries == nil) != (e.key == "") {
		return base.Usage("give --evidence FILE and --evidence-key HEX together")
	}
	if c.EvidenceKey, err = hex.DecodeString(e.key); err != nil {
		return base.Usage("--evidence-key: %w", err)
	}
	return nil
}

// seal returns a newly sealed copy of the evidence file, or the marks of a canary, or nothing.
func (e *Attached) seal(m *meter.Meter) (pieces []sample.Evidence, err error) {
	if len(e.canaries) > 0 {
		for _, like := range e.canaries[0] {
			content := evidence.Canary(evidence.ContentSize(int64(like.Size)))
			piece, err := m.AddEvidence(like.MediaType, bytes.NewReader(content))
			if err != nil {
				return nil, err
			}
			pieces = append(pieces, piece)
		}
		e.canaries = append(e.canaries[1:], e.canaries[0])
		return pieces, nil
	}
	if e.file == "" {
		return nil, nil
	}
	f, err := base.OpenEvidence(e.file)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read.
	piece, err := m.AddEvidence(e.mediaType, f)
	return []sample.Evidence{piece}, err
}

// delivered waits until all evidence is uploaded or ctx ends. The next run uploads any remainder.
func delivered(ctx context.Context, a *base.App, m *meter.Meter) error {
	for {
		left, err := m.PendingEvidence()
		if err != nil || len(left) == 0 {
			return err
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			a.Say("%s in the outbox for the next \"lacre meter send\"",
				plural.Phrase(len(left), "piece of evidence waits", "pieces of evidence wait"))
			return nil
		}
	}
}
