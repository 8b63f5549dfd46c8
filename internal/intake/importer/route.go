package importer

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
	"github.com/lacre-metrology/lacre/meter"
)

// Station is a registered charging station.
type Station struct {
	ID           string
	Dir          string // the meter's directory
	Key          *charging.Key
	Registration *meter.Registration
	Halted       string // why the ledger refuses its samples now, such as "suspended"; empty if they are accepted
}

type keyID = [sha256.Size]byte

// fleet is an immutable index of stations.
type fleet struct {
	stations []*Station
	byID     map[string]*Station
	byKey    map[keyID][]*Station
	curves   []string
	digest   digest.Digest // digest of all ids and keys

	knownMeter func(*Station) int64 // see knownMeters
}

func newFleet(stations []*Station, knownMeter func(*Station) int64) *fleet {
	f := &fleet{stations: stations, byID: map[string]*Station{}, byKey: map[keyID][]*Station{}, knownMeter: knownMeter}
	curves, sum := map[string]bool{}, sha256.New()
	for _, s := range stations {
		key := s.Key.Point().Digest()
		f.byID[s.ID] = s
		f.byKey[key] = append(f.byKey[key], s)
		curves[s.Key.Curve] = true
		sum.Write(append(stationPrefix(s.ID), key[:]...))
	}
	f.curves, f.digest = slices.Sorted(maps.Keys(curves)), digest.Digest(sum.Sum(nil))
	return f
}

func (f *fleet) withKey(key *charging.Key) []*Station {
	if key == nil || key.Point() == nil {
		return nil
	}
	return f.byKey[key.Point().Digest()]
}

// serialOf returns the serial number that a record claims. It uses the meter's serial number, or else the gateway's,
// or else the charge point's id.
func serialOf(r *charging.Record) string {
	return clip(cmp.Or(ocmf.Member(r.Payload, "MS"), ocmf.Member(r.Payload, "GS"), ocmf.Member(r.Payload, "CI")), 64)
}

const (
	maxHints      = 1 << 17 // serial numbers in the router's cache
	keysPerSerial = 6
)

// router finds the station that signed a record. Keys and serial numbers in a record only choose which registered key
// is tried first. If none of those keys verifies the signature, the router computes the possible signers from the
// signature and looks them up, so its work does not depend on the number of stations.
type router struct {
	fleet  atomic.Pointer[fleet]
	intake sync.RWMutex // read-locked while a batch is routed and stored

	mu    sync.Mutex                 // guards hints
	hints map[string][]*charging.Key // the latest signers, registered or not, by serial number
}

func newRouter() *router { return &router{hints: map[string][]*charging.Key{}} }

// use replaces the fleet. It waits for the batches in flight, so that a later requeue sees their entries.
func (ro *router) use(f *fleet) {
	ro.intake.Lock()
	defer ro.intake.Unlock()
	if old := ro.fleet.Swap(f); old != nil && old.digest != f.digest {
		ro.mu.Lock()
		defer ro.mu.Unlock()
		clear(ro.hints)
	}
}

func (ro *router) remember(serial string, keys ...*charging.Key) {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	if len(ro.hints) >= maxHints {
		clear(ro.hints)
	}
	keys = slices.Concat(keys, ro.hints[serial])
	ro.hints[serial] = keys[:min(len(keys), keysPerSerial)]
}

// signer returns the stations that are registered with the key that signed r. If there are none, the second result is
// a station that the record seems to come from, or nil.
func (ro *router) signer(r *charging.Record) (stations []*Station, claimed *Station) {
	f, serial := ro.fleet.Load(), serialOf(r)
	ro.mu.Lock()
	hints := ro.hints[serial]
	ro.mu.Unlock()
	likely := []*charging.Key{r.Key}
	if s := cmp.Or(f.byID[meterName(serial)], f.byID[record.NearID(serial)]); s != nil {
		likely = append(likely, s.Key)
	}
	var strangers []*charging.Key
	for i, key := range append(likely, hints...) {
		registered := f.withKey(key)
		switch {
		case registered == nil && i >= len(likely):
			strangers = append(strangers, key)
		case registered == nil:
		case r.SignedBy(key):
			return registered, nil
		case claimed == nil && (i == 0 || serial != ""):
			claimed = registered[0]
		}
	}
	if slices.ContainsFunc(strangers, r.SignedBy) { // an unregistered station that was seen before
		return nil, claimed
	}
	named := curveOf(r)
	others := slices.DeleteFunc(slices.Clone(f.curves), func(name string) bool { return name == named })
	var signers []*charging.Key
	for _, name := range append([]string{named}, others...) { // some stations name no curve, or the wrong one
		keys := r.Signers(name)
		for _, key := range keys {
			if registered := f.withKey(key); registered != nil && r.SignedBy(key) {
				ro.remember(serial, key)
				return registered, nil
			}
		}
		signers = append(signers, keys...)
	}
	if claimed == nil { // tampered records must not displace a registered key from the cache
		ro.remember(serial, signers...)
	}
	return nil, claimed
}

func curveOf(r *charging.Record) string {
	return cmp.Or(curve.ByAlgorithm(r.Algorithm), curve.P256).Name
}

// route returns the station of a record, or the entry that explains why it has none.
func (ro *router) route(r *charging.Record) (*Station, *Entry) {
	stations, claimed := ro.signer(r)
	if len(stations) == 0 {
		return nil, unsigned(r, claimed)
	}
	stations = ro.fleet.Load().narrow(stations, r)
	switch s := stations[0]; {
	case len(stations) > 1:
		return nil, &Entry{Status: leftOut, Unrouted: true, Cause: fmt.Sprintf("meters %s and %s are registered with the "+
			"key that signed the record, and neither is named after its serial number", s.ID, stations[1].ID)}
	case s.Halted != "":
		return nil, &Entry{Status: leftOut, Meter: s.ID, Cause: "the meter is " + s.Halted}
	default:
		return s, nil
	}
}

// unsigned returns the entry of a record that no registered key signed. The claimed station may be nil.
func unsigned(r *charging.Record, claimed *Station) *Entry {
	key, e := r.Key, &Entry{Status: unknownStation, Unrouted: true, Cause: "no station of this importer is registered " +
		`with the key that signed the record: "lacre ocmf stations" prefills its registration`}
	if claimed != nil {
		key, e = claimed.Key, &Entry{Status: notGenuine, Meter: claimed.ID, Unrouted: true, Cause: "NOT GENUINE: the " +
			"registered key of this station did not sign the record: it was changed or forged, or the station has a new key"}
	}
	if key != nil {
		if c := charging.Verify([]*charging.Record{r}, key).Records[0]; c.Verdict == receipt.Undecidable {
			e.Status, e.Cause = uncheckable, c.Why
		}
	}
	return e
}
