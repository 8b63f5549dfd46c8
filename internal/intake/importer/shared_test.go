package importer

import (
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

// Whichever meters of a key are registered, the survey proposes the others, and then each meter gets its own records.
func TestMetersThatShareAKey(t *testing.T) {
	key := sim.KeyOn(curve.P256, "shared")
	for name, c := range map[string]struct {
		serials    []string
		registered []string // by serial number; "" if the meter is not registered
		onLedger   bool     // the registered meters have sessions
		taken      bool     // other meters have the plain ids
	}{
		"none":                 {[]string{"A", "B"}, []string{"", ""}, false, false},
		"the first":            {[]string{"A", "B"}, []string{"cs-a", ""}, false, false},
		"the second":           {[]string{"A", "B"}, []string{"", "b"}, false, false},
		"any id":               {[]string{"A", "B"}, []string{"depot", ""}, false, false},
		"any id, with session": {[]string{"A", "B"}, []string{"", "cs-depot"}, true, false},
		"any ids":              {[]string{"A", "B", "C"}, []string{"left", "", "right"}, true, false},
		"taken ids":            {[]string{"A", "B"}, []string{"", ""}, false, true},
		"a former key's id":    {[]string{"A", "B"}, []string{"cs-a-0123abcd", "cs-b-0123abcd"}, false, false},
		"similar serials":      {[]string{"A/1", "A-1"}, []string{"", ""}, false, false},
		"unusable serials":     {[]string{"\u00c4", "\u00d6"}, []string{"", ""}, false, false},
	} {
		network, text := listing{meters: map[string]int64{}}, ""
		for i, serial := range c.serials {
			text += line(key, serial, int64(1+i), "") + line(key, serial, int64(11+i), "")
		}
		records, err := charging.Read([]byte(text))
		must(t, err)
		ids := slices.Clone(c.registered)
		for i, id := range ids {
			if id != "" {
				network.stations = append(network.stations, station(t, id, key))
			}
			if c.onLedger {
				network.meters[id] = meterOf(records[2*i])
			}
		}
		survey := Survey{Registered: network.stations, Network: network, Stdin: strings.NewReader(text),
			Taken: func(string) bool { return c.taken }, Warn: func(string, ...any) {}}
		claims, err := survey.Read(t.Context(), []string{"-"})
		must(t, err)
		for _, claim := range claims {
			i := slices.Index(c.serials, claim.Serial)
			if i < 0 || ids[i] != "" || claim.Records != 2 {
				t.Fatalf("%s: proposed %+v", name, claim)
			}
			ids[i], network.stations = claim.Meter, append(network.stations, station(t, claim.Meter, key))
		}
		ro := newRouter()
		ro.use(newFleet(network.stations, knownMeters(t.Context(), network)))
		for i, r := range records {
			if s, e := ro.route(r); s == nil || s.ID != ids[i/2] {
				t.Errorf("%s: record %d goes to %+v, %+v; want %q", name, i, s, e, ids[i/2])
			}
		}
	}
}
