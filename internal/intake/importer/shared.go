package importer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/core/record"
)

// Several physical meters can share a key. Each is registered as a separate station, but a registration has no serial
// number. The serial number in a station's directory or sessions, or else its id, shows which records are the
// station's. See chooseMeter.
//
// Known hole: if its id names no meter, and nothing shows that the key is shared, a station's first import takes the
// only meter in its input.

// meterName returns the id that Survey proposes for a serial number. The prefix keeps spreadsheets from reading it as
// a number.
func meterName(serial string) string { return record.NearID(namePrefix + serial) }

const namePrefix = "cs-"

// hasProposedID reports whether the station's id has the form that Survey proposes, and so names a meter.
func (s *Station) hasProposedID() bool { return strings.HasPrefix(s.ID, namePrefix) }

// secondName returns the id that Survey proposes if the result of meterName is taken or unusable.
func secondName(serial string, key *charging.Key) string {
	sum := pathID(claimKey(serial, key))
	return fmt.Sprintf("%s-%x", clip(cmp.Or(meterName(serial), "cs"), 48), sum[:4])
}

// naming rates how closely the station's id matches a serial number. It returns 0 if the id does not match.
func (s *Station) naming(serial string) int {
	second := secondName(serial, s.Key)
	suffix, similar := strings.CutPrefix(s.ID, second[:len(second)-8])
	switch {
	case s.ID == second:
		return 3
	case s.ID == meterName(serial) || s.ID == record.NearID(serial):
		return 2
	case similar && record.NearID(serial) != "" && len(suffix) == 8 && strings.Trim(suffix, "0123456789abcdef") == "":
		return 1 // Survey had several candidate keys, or the station has a new key
	}
	return 0
}

// meterOf returns the digest of a record's meter serial number, or 0. It ignores a record that reports an error,
// because such a record may name another meter.
func meterOf(r *charging.Record) int64 {
	if result := ocmf2.Read(r.Payload); result.Code != ocmf2.MeterError {
		return result.Values[ocmf2.ValueMeter]
	}
	return 0
}

// meterIn is like meterOf for a valid session on the ledger. Version 1.0.0 of the module does not report the digest.
func meterIn(result abi.Output) int64 {
	if result.Code != abi.CodeValid || len(result.Values) <= ocmf2.ValueMeter {
		return 0
	}
	return result.Values[ocmf2.ValueMeter]
}

// knownMeters returns a function that finds the meter in a station's directory or else in its sessions, once for each
// station. The function returns 0 if the meter is unknown or the replica does not respond.
func knownMeters(ctx context.Context, n Network) func(*Station) int64 {
	var fetches sync.Map
	return func(s *Station) int64 {
		fetch, _ := fetches.LoadOrStore(s, sync.OnceValue(func() int64 {
			if serial, _ := s.storedSerial(); serial != "" { // a visit reports the error
				return meterWith(serial)
			}
			for row, err := range n.Measured(ctx, s, nil) {
				if err != nil {
					break
				}
				if meter := meterIn(row.Measurement.Result); meter != 0 {
					return meter
				}
			}
			return 0
		}))
		return fetch.(func() int64)() //nolint:errcheck // the map has no other type.
	}
}

// narrow returns the stations that are most likely to own a record that their common key signed. The serial number is
// signed, so it may choose among them.
func (f *fleet) narrow(stations []*Station, r *charging.Record) []*Station {
	if len(stations) == 1 {
		return stations
	}
	serial, meter := serialOf(r), ocmf2.Read(r.Payload).Values[ocmf2.ValueMeter]
	for _, keep := range []func(*Station) bool{
		func(s *Station) bool { return s.Halted == "" && meter != 0 && f.knownMeter(s) == meter },
		func(s *Station) bool { return s.naming(serial) == 3 },
		func(s *Station) bool { return s.naming(serial) == 2 },
		func(s *Station) bool { return s.naming(serial) == 1 },
		func(s *Station) bool { return s.Halted == "" },
		func(s *Station) bool { return meter != 0 && f.knownMeter(s) == meter },
		func(s *Station) bool { // nothing ties the station to another meter
			return meterOf(r) != 0 && !s.hasProposedID() && f.knownMeter(s) == 0
		},
	} {
		some := slices.DeleteFunc(slices.Clone(stations), func(s *Station) bool { return !keep(s) })
		if len(some) == 1 {
			return some
		} else if len(some) > 1 {
			stations = some
		}
	}
	return stations
}

// bestNamed returns the index of the serial number that matches the station's id better than all others, or -1.
func (s *Station) bestNamed(serials []string) int {
	index := -1
	best := 0
	for i, serial := range serials {
		switch rating := s.naming(serial); {
		case rating > best:
			index = i
			best = rating
		case rating == best:
			index = -1
		}
	}
	return index
}

// named returns the meter of the claim whose serial number best matches the station's id, or 0.
func (s *Station) named(claims []*Claim) int64 {
	var serials []string
	for _, c := range claims {
		serials = append(serials, c.Serial)
	}
	if i := s.bestNamed(serials); i >= 0 {
		return claims[i].meter
	}
	return 0
}

// foreign reports whether a record is from another meter with the station's key. The page that ends a session with an
// error stays with that session, whichever meter it names.
func (v *visit) foreign(r *charging.Record) bool {
	result := ocmf2.Read(r.Payload)
	meter := result.Values[ocmf2.ValueMeter]
	namesOther := v.own != 0 && meter != 0 && meter != v.own
	return namesOther && (result.Code != ocmf2.MeterError || result.Begins) && r.SignedBy(v.station.Key)
}

// unregistered returns the claims under one registered key that belong to none of its stations.
func (f *fleet) unregistered(stations []*Station, claims []*Claim) []*Claim {
	if !slices.ContainsFunc(claims, func(c *Claim) bool {
		return !slices.ContainsFunc(stations, func(s *Station) bool { return s.naming(c.Serial) > 0 })
	}) {
		return nil // the ledger need not be asked
	}
	rest, undecided := slices.Clone(claims), 0
	for _, s := range stations {
		own := cmp.Or(f.knownMeter(s), s.named(claims))
		rest = slices.DeleteFunc(rest, func(c *Claim) bool { return c.meter == own })
		if own == 0 {
			undecided++ // one of the rest is its meter
		}
	}
	return rest[min(undecided, len(rest)):]
}
