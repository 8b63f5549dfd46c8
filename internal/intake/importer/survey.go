package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/operate/batch"
)

// Claim is what records claim about a station that is not registered. Any of it may be forged.
type Claim struct {
	Meter, Serial, Model string
	// Keys are the candidate signing keys. There are several if there is only one record and it does not include a
	// key.
	Keys    []*charging.Key
	Records int

	ImporterKey, ImporterTLSKey string // set by the caller

	meter       int64  // see meterOf; set only if the key is registered
	meterSerial string // empty if Serial is not that of a meter
}

// Survey finds the stations that are not registered.
type Survey struct {
	Registered []*Station
	Network    Network                 // only Measured is called
	Taken      func(meter string) bool // reports whether the ledger has a meter with this id
	Stdin      io.Reader
	Skip       []string // folders that are never read
	Warn       func(format string, args ...any)

	router *router
	claims []*Claim
	latest map[string]*Claim     // by serial number
	byKey  map[string]*Claim     // by serial number and key
	shared map[*Station][]*Claim // claims under a registered key, by the first station with that key
	faults int
}

// Read returns the claims of the records in files, folders and streams, sorted by meter.
func (s *Survey) Read(ctx context.Context, paths []string) ([]*Claim, error) {
	s.router = newRouter()
	s.latest = map[string]*Claim{}
	s.byKey = map[string]*Claim{}
	s.shared = map[*Station][]*Claim{}
	f := newFleet(s.Registered, knownMeters(ctx, s.Network))
	s.router.use(f)
	read := func(path string, err error) error {
		if err != nil {
			return err
		}
		r, _, err := openStream(path, s.Stdin)
		if err != nil {
			return err
		}
		defer r.Close()
		for item, err := range scan(r, charging.Position{}) {
			if err != nil || item.Err != nil {
				s.faults++
			} else if err := errors.Join(s.add(item.Record), ctx.Err()); err != nil {
				return err
			}
		}
		return nil
	}
	for _, path := range paths {
		var err error
		if _, missing := os.Stat(path); path == "-" || missing != nil {
			err = read(path, nil)
		} else {
			err = walk(path, s.Skip, read)
		}
		if err != nil {
			return nil, err
		}
	}
	if s.faults > 0 {
		s.Warn("%s cannot be read; \"lacre ocmf import --all\" lists them",
			plural.Phrase(s.faults, "record or file", "records or files"))
	}
	for _, station := range s.Registered {
		s.claims = append(s.claims, f.unregistered(f.withKey(station.Key), s.shared[station])...)
	}
	s.name()
	return s.claims, nil
}

func claimKey(serial string, key *charging.Key) string { return serial + "\x00" + keyDigest(key) }

func keyDigest(key *charging.Key) string { return fmt.Sprintf("sha256:%x", key.Point().Digest()) }

func (s *Survey) add(r *charging.Record) error {
	serial := serialOf(r)
	c := s.latest[serial]
	if c != nil && len(c.Keys) == 1 && r.SignedBy(c.Keys[0]) {
		c.Records++
		return nil
	}
	if len(s.Registered) > 0 {
		if stations, _ := s.router.signer(r); len(stations) > 0 {
			s.addShared(r, stations[0])
			return nil
		}
	}
	var keys []*charging.Key
	switch {
	case r.Key == nil:
		keys = r.Signers(curveOf(r))
	case r.SignedBy(r.Key):
		keys = []*charging.Key{r.Key}
	}
	if len(keys) == 0 {
		s.faults++
		return nil
	}
	// Two different records of a station share only one candidate key: the station's real key.
	shared := slices.DeleteFunc(slices.Clone(keys), func(k *charging.Key) bool {
		return s.byKey[claimKey(serial, k)] == nil
	})
	if len(shared) > 0 {
		c = s.byKey[claimKey(serial, shared[0])]
		c.Keys = shared
	} else {
		if len(s.claims) == batch.MaxStatements {
			return fmt.Errorf("the records claim more than %d stations, which one table cannot hold: give fewer files",
				batch.MaxStatements)
		}
		c = newClaim(r, keys...)
		s.claims = append(s.claims, c)
		for _, k := range keys {
			s.byKey[claimKey(serial, k)] = c
		}
	}
	c.Records++
	s.latest[serial] = c
	return nil
}

// addShared counts a record that a station's key signed. The record may be from a second meter with that key.
func (s *Survey) addShared(r *charging.Record, station *Station) {
	meter := meterOf(r)
	if i := slices.IndexFunc(s.shared[station], func(c *Claim) bool { return c.meter == meter }); i >= 0 {
		s.shared[station][i].Records++
	} else if meter != 0 {
		c := newClaim(r, station.Key)
		c.meter = meter
		c.Records = 1
		s.shared[station] = append(s.shared[station], c)
	}
}

func newClaim(r *charging.Record, keys ...*charging.Key) *Claim {
	model := strings.TrimSpace(ocmf.Member(r.Payload, "MV") + " " + ocmf.Member(r.Payload, "MM"))
	return &Claim{Serial: serialOf(r), Model: clip(model, 64), Keys: keys, meterSerial: meterSerial(r)}
}

// name proposes a meter's id for each claim.
func (s *Survey) name() {
	slices.SortStableFunc(s.claims, func(a, b *Claim) int { return b.Records - a.Records })
	used, weak := map[string]bool{}, 0
	for _, c := range s.claims {
		if c.Keys[0].Point().Curve.Weak() {
			weak++
		}
		c.Meter = meterName(c.Serial)
		clash := c.Serial != "" && c.Meter != "" && (used[c.Meter] || s.Taken(c.Meter))
		if clash || c.Serial == "" || c.Meter == "" {
			c.Meter = secondName(c.Serial, c.Keys[0])
		}
		if used[c.Meter] = true; clash {
			s.Warn("%s: %s the serial number %q under a second key: they are forged or changed, or the "+
				"station has a new key", c.Meter, plural.Phrase(c.Records, "record claims", "records claim"), c.Serial)
		}
	}
	if weak > 0 {
		s.Warn("%s too weak for new approvals",
			plural.Phrase(weak, "station has a 192-bit key, which is", "stations have 192-bit keys, which are"))
	}
	slices.SortFunc(s.claims, func(a, b *Claim) int { return strings.Compare(a.Meter, b.Meter) })
}

// Table returns claims as CSV for "lacre meter batch register". The table contains only the digest of each key, so the
// column "station key" must be filled in from another source.
func Table(claims []*Claim) []byte {
	heading := []string{"meter", "serial", "station key", "site", "seal", "certificate", "valid from", "valid until",
		"model", "module", "record key digest", "importer key", "importer TLS key"}
	var rows [][]any
	for _, c := range claims {
		digests := make([]string, len(c.Keys))
		for i, key := range c.Keys {
			digests[i] = keyDigest(key)
		}
		rows = append(rows, []any{c.Meter, c.Serial, "", "", "", "", "", "", c.Model, ocmf.Name,
			strings.Join(digests, " "), c.ImporterKey, c.ImporterTLSKey})
	}
	return []byte(table.Format(heading, rows))
}
