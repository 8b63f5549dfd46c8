package importer

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// This file decides which physical meter is a station's, and remembers its serial number.

// serialFile, in a station's meter directory, has the serial number of its physical meter as the records write it.
const serialFile = "serial-number.txt"

// meterSerial returns the serial number of the meter that a record names, or "".
func meterSerial(r *charging.Record) string { return ocmf.Member(r.Payload, "MS") }

// meterWith returns the digest by which the module reports a serial number, or 0 for "".
func meterWith(serial string) int64 {
	if serial == "" {
		return 0
	}
	hash := sha256.Sum256([]byte(serial))
	return int64(binary.BigEndian.Uint64(hash[:]) >> 8)
}

// storedSerial returns the serial number that the station's directory remembers, or "".
func (s *Station) storedSerial() (string, error) {
	path := filepath.Join(s.Dir, serialFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	serial, whole := strings.CutSuffix(string(text), "\n")
	if !whole || serial == "" {
		return "", fmt.Errorf("%s is damaged: delete it, and give --meter-number", path)
	}
	return serial, nil
}

func storeSerial(dir, serial string) error {
	if err := durable.WriteFile(filepath.Join(dir, serialFile), []byte(serial+"\n"), 0o600); err != nil {
		return fmt.Errorf("the meter's serial number cannot be stored: %w", err)
	}
	return nil
}

// Remember stores the claim's serial number in the directory of the meter that is proposed for it. That meter then
// takes no other's records.
func (c *Claim) Remember(dir string) error {
	if c.meterSerial == "" {
		return nil
	}
	return storeSerial(dir, c.meterSerial)
}

// chooseMeter decides which physical meter is the station's, and stores its serial number. It runs before anything is
// signed.
func (v *visit) chooseMeter() error {
	stored, err := v.station.storedSerial()
	if err != nil {
		return err
	}
	serials, err := v.queuedSerials()
	if err != nil {
		return err
	}

	known := cmp.Or(meterWith(stored), v.own)
	given := meterWith(v.MeterNumber)
	hasSigned := v.own != 0 || v.meter.Stats().NextCounter > 1
	switch {
	case given != 0 && known != 0 && given != known && hasSigned && !v.Renumbered:
		return fmt.Errorf("nothing was signed, because the station's meter has another number than %q: if only the "+
			"number has changed, give --renumbered once; register a replacement as a new meter", v.MeterNumber)
	case given != 0:
		v.own = given
	case known != 0 && (!v.Renumbered || len(serials) == 0):
		v.own = known
	case len(serials) > 0:
		evident, err := v.evidentSerial(serials)
		if err != nil {
			return err
		}
		v.own = meterWith(evident)
	}
	v.ledger.SetMeter(v.own)

	serial := v.MeterNumber
	if i := slices.IndexFunc(serials, func(s string) bool { return meterWith(s) == v.own }); i >= 0 {
		serial = serials[i]
	}
	if serial == "" || serial == stored || v.DryRun {
		return nil
	}
	return storeSerial(v.station.Dir, serial)
}

// queuedSerials returns the serial numbers of the meters that have genuine records in the queue.
func (v *visit) queuedSerials() (serials []string, err error) {
	seen := map[int64]bool{}
	err = each(v.inbox.database, queueBucket, stationPrefix(v.station.ID), func(_ [][]byte, stored []*queued) error {
		for _, q := range stored {
			r := new(charging.Record)
			if err := r.UnmarshalBinary(q.Record); err != nil {
				return err
			}
			if meter := meterOf(r); meter != 0 && !seen[meter] && r.SignedBy(v.station.Key) {
				seen[meter] = true
				serials = append(serials, meterSerial(r))
			}
		}
		return nil
	})
	return serials, err
}

// evidentSerial returns the one of serials that is evidently the station's, or an error that asks for it.
func (v *visit) evidentSerial(serials []string) (string, error) {
	if i := v.station.bestNamed(serials); i >= 0 && !v.Renumbered {
		return serials[i], nil
	}
	remedy := fmt.Sprintf("say which is this station's with \"lacre ocmf import %s FILE --meter-number NUMBER\"",
		v.station.ID)
	if len(serials) > 1 {
		return "", fmt.Errorf("nothing was signed, because the station's key signed records of %d meters, such as "+
			"%.64q and %.64q: %s", len(serials), serials[0], serials[1], remedy)
	}
	if v.station.hasProposedID() && !v.Renumbered {
		return "", fmt.Errorf("nothing was signed, because the station's id names another meter than %.64q: %s",
			serials[0], remedy)
	}
	if other := v.otherStationWithKey(); other != "" {
		return "", fmt.Errorf("nothing was signed, because meter %s has the same key, and the records of %.64q may "+
			"belong to it: %s", other, serials[0], remedy)
	}
	return serials[0], nil
}

// otherStationWithKey returns the id of another station that is registered with the same key, or "". An import of one
// station does not list the others, so it reads the registrations in the neighbouring directories.
func (v *visit) otherStationWithKey() string {
	for _, s := range v.router.fleet.Load().withKey(v.station.Key) {
		if s.ID != v.station.ID {
			return s.ID
		}
	}
	if !v.Single {
		return ""
	}

	parent := filepath.Join(v.station.Dir, "..")
	entries, _ := portable.ReadDir(parent) // a meter's directory need not have readable neighbours
	for _, e := range entries {
		r, err := meter.ReadRegistration(filepath.Join(parent, e.Name()))
		if err != nil || r.MeterID == v.station.ID || r.NetworkID != v.NetworkID {
			continue
		}
		if key, err := charging.KeyOf(r.Parameters); err == nil && keyDigest(key) == keyDigest(v.station.Key) {
			return r.MeterID
		}
	}
	return ""
}
