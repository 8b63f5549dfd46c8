// Package completeness proves that no sample is missing between two samples of a meter. The counters must be
// consecutive, and each sample must name the digest of the previous one.
//
// Source: architecture, rules S3 and S6; docs/formats.md, "Completeness".
//
// Invariants:
//   - Nothing in a file is trusted: every item has an inclusion proof to one certificate's tree, and every sample has
//     the meter's signature.
//   - A file is complete if it has every counter in the span. Missing counters are listed. The file cannot show
//     whether the ledger has them.
//   - Pure: no clock and no I/O.
//
// The package does not check that a notified body signed the registration and the rollovers. It relies on the
// certificate, because the quorum that certified those leaves validated them.
package completeness

import (
	"github.com/lacre-metrology/lacre/core/internal/proven"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Version is the version of the completeness file format.
const Version = 1

// Bounds of a file.
const (
	MaxMeasurements = 1024 // a longer span needs several files
	MaxRollovers    = 64
	MaxBytes        = 64 << 20 // larger than a file in which every item has its maximum size
)

// Build sets the file's version and returns its canonical encoding. Errors are *reason.Error: TooLarge, Malformed
// or NotCanonical.
func Build(c *recordv1.Completeness) ([]byte, error) {
	c.Version = Version
	if err := check(c); err != nil {
		return nil, err
	}
	encoded, err := wire.Encode(c)
	if err != nil {
		return nil, reason.New(reason.NotCanonical, "%v", err)
	}
	return encoded, nil
}

// Parse parses the output of Build and rejects any other input. It checks only the format. Errors are *reason.Error:
// TooLarge, NotCanonical or Malformed.
func Parse(encoded []byte) (*recordv1.Completeness, error) {
	c := new(recordv1.Completeness)
	if err := record.Decode(encoded, MaxBytes, c); err != nil {
		return nil, err
	}
	return c, check(c)
}

func check(c *recordv1.Completeness) error {
	first, last := c.GetFirstCounter(), c.GetLastCounter()
	switch {
	case c.GetVersion() != Version:
		return reason.New(reason.Malformed, "file has version %d, want %d", c.GetVersion(), Version)
	case first == 0 || last < first:
		return reason.New(reason.Malformed, "span of counters %d to %d, want ascending ones from 1", first, last)
	case last-first >= MaxMeasurements:
		return reason.New(reason.TooLarge, "span of counters %d to %d, a file covers at most %d", first, last,
			MaxMeasurements)
	case len(c.GetMeasurements()) > MaxMeasurements || len(c.GetRollovers()) > MaxRollovers:
		return reason.New(reason.TooLarge, "file has %d measurements and %d rollovers, the limits are %d and %d",
			len(c.GetMeasurements()), len(c.GetRollovers()), MaxMeasurements, MaxRollovers)
	case c.GetRegistration() == nil:
		return reason.New(reason.Malformed, "file has no registration")
	}
	items := append([]*recordv1.ProvenRecord{c.GetRegistration()}, c.GetRollovers()...)
	for _, p := range append(items, c.GetMeasurements()...) {
		if err := proven.Check(p, "file"); err != nil {
			return err
		}
	}
	return nil
}
