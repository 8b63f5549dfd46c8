package station

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

const (
	maxStations = 16 // maximum number of meters that share one key
	// maxAge bounds how long a server can hide a new statement by replaying an old proof. Replicas cosign every second.
	maxAge = time.Hour
	// maxAhead is how far a station's clock may be ahead of the ledger's.
	maxAhead = 24 * time.Hour
)

// Proof is the server's answer about a key.
type Proof struct {
	Certificate []byte `json:"certificate"`
	Header      []byte `json:"header"`   // a ProvenRecord: the last leaf of the certificate's tree
	Register    []byte `json:"register"` // a register proof against that header
}

// Open verifies the register proof against the header. It does not verify that the header is certified.
func (p *Proof) Open() (*state.Register, *recordv1.ProvenRecord, error) {
	proven := new(recordv1.ProvenRecord)
	if err := proto.Unmarshal(p.Header, proven); err != nil {
		return nil, nil, fmt.Errorf("block header: %w", err)
	}
	r, err := record.Parse(proven.GetRecord())
	if err != nil {
		return nil, nil, fmt.Errorf("block header: %w", err)
	}
	if r.GetBlockHeader() == nil {
		return nil, nil, errors.New("the proven record is not a block header")
	}
	register, err := state.OpenRegister(r.GetBlockHeader(), p.Register)
	return register, proven, err
}

// Ranges returns the key ranges that a proof about a key must cover: the key's entries, their meters, and the doubts
// about those meters. It derives them from proven, which is the part of the register obtained so far and may be nil.
func Ranges(key digest.Digest, proven *state.Register) []state.KeyRange {
	ranges := []state.KeyRange{state.StationKeyRange(key)}
	if proven == nil {
		return ranges
	}
	ids, _ := metersWith(key, proven) // the browser reports what is not proven
	for _, id := range ids {
		ranges = append(ranges, state.OneKey(state.MeterKey(id)))
		if meter, err := state.GetMeter(proven, id); err == nil && meter != nil {
			for _, subject := range doubtable(id, meter) {
				ranges = append(ranges, state.OneKey(state.DoubtKey(subject)))
			}
		}
	}
	return ranges
}

func metersWith(key digest.Digest, register *state.Register) (ids []string, err error) {
	err = register.Each(state.StationKeyRange(key), func(_ string, subject []byte) error {
		if len(ids) == maxStations {
			return fmt.Errorf("more than %d meters have this key", maxStations)
		}
		ids = append(ids, strings.TrimPrefix(string(subject), record.SubjectMeter("")))
		return nil
	})
	return ids, err
}

// doubtable returns the subjects of a meter and of the statements that set its parameters.
func doubtable(id string, meter *statev1.Meter) []string {
	subjects := []string{record.SubjectMeter(id), record.SubjectStatement(digest.Digest(meter.GetRegistration()))}
	for _, version := range meter.GetParameters() {
		subjects = append(subjects, record.SubjectStatement(digest.Digest(version.GetStatement())))
	}
	return subjects
}

// Register is what the register proves about a key.
type Register struct {
	// Problem is "unproven" or "outdated" if the server's response cannot be relied on.
	Problem string `json:"problem,omitempty"`
	Detail  string `json:"detail,omitempty"` // in English

	AsOf        time.Time     `json:"asOf,omitzero"` // when the replicas cosigned
	Origin      string        `json:"origin,omitempty"`
	Trust       digest.Digest `json:"trust,omitzero"`
	Development bool          `json:"development,omitempty"`
	Stations    []Station     `json:"stations"` // all stations that ever had the key
}

// Station is a meter that has or had the key.
type Station struct {
	Meter    string    `json:"meter"`
	Model    string    `json:"model"`
	Site     string    `json:"site"`
	Sessions []Finding `json:"sessions"` // one for each of Answer.Sessions
}

// Finding is a station's standing during one session.
type Finding struct {
	// Status is "certified", "otherKey", "barred", "decommissioned", "suspended", "unverified" or "noTime".
	Status string `json:"status"`
	// Caveats are "doubted", "resealed" and "corrected".
	Caveats []string `json:"caveats,omitempty"`
}

var statuses = map[state.MeterStanding]string{
	state.MeterBarred: "barred", state.MeterDecommissioned: "decommissioned", state.MeterSuspended: "suspended",
	state.MeterUnverified: "unverified",
}

func lookUp(key digest.Digest, sessions []Session, q Question) *Register {
	r := &Register{Stations: []Station{}}
	register, err := r.open(q)
	if err == nil {
		err = r.read(register, key, sessions)
	}
	switch {
	case err != nil:
		return &Register{Problem: "unproven", Detail: err.Error(), Stations: []Station{}}
	case q.Now.Sub(r.AsOf) > maxAge:
		r.Problem, r.Stations = "outdated", []Station{}
	}
	return r
}

// open verifies the chain from the trust bundle to the register.
func (r *Register) open(q Question) (*state.Register, error) {
	trusted, err := trust.Parse(q.Trust)
	if err != nil {
		return nil, err
	}
	certificate, err := tlog.ParseCertificate(q.Proof.Certificate)
	if err != nil {
		return nil, err
	}
	if err := trusted.CheckCurrent(signature.Direct{}, certificate); err != nil {
		return nil, err
	}
	register, header, err := q.Proof.Open()
	if err != nil {
		return nil, err
	}
	path := make([]digest.Digest, len(header.GetProof()))
	for i, hash := range header.GetProof() {
		if path[i], err = digest.FromBytes(hash); err != nil {
			return nil, err
		}
	}
	// Require the last leaf, because an earlier header would hide later statements.
	tree := certificate.Checkpoint
	if err := tlog.VerifyInclusion(tlog.LeafHash(header.GetRecord()), tree.Size-1, tree.Size, path,
		tree.Root); err != nil {
		return nil, fmt.Errorf("the header is not that of the certified block: %w", err)
	}
	r.AsOf = time.Unix(0, certificate.MedianTimeUnixNano()).UTC()
	r.Origin = trusted.Origin()
	r.Trust = trusted.Digest()
	r.Development = tlog.Development(trusted.Origin()) != ""
	return register, nil
}

func (r *Register) read(register *state.Register, key digest.Digest, sessions []Session) error {
	ids, err := metersWith(key, register)
	if err != nil {
		return err
	}
	for _, id := range ids {
		meter, err := state.GetMeter(register, id)
		if err != nil {
			return err
		}
		registration := new(recordv1.MeterRegistration)
		if err := proto.Unmarshal(meter.GetRegistrationPayload(), registration); err != nil || meter == nil {
			return fmt.Errorf("the register has no readable registration of meter %s", id)
		}
		var doubts []*statev1.Span
		for _, subject := range doubtable(id, meter) {
			about, err := state.GetDoubts(register, subject)
			if err != nil {
				return err
			}
			doubts = append(doubts, about.GetSpans()...)
		}
		station, shownAt := Station{Meter: id, Model: registration.GetModel(), Sessions: []Finding{}}, int64(0)
		for _, s := range sessions {
			finding := Finding{Status: "noTime"}
			if begin, end, ok := s.span(r.AsOf.Add(maxAhead)); ok {
				if finding, err = judge(meter, doubts, key, begin, end); err != nil {
					return err
				}
				shownAt = cmp.Or(shownAt, begin)
			}
			station.Sessions = append(station.Sessions, finding)
		}
		p, err := state.ParametersAt(meter, cmp.Or(shownAt, r.AsOf.UnixNano()))
		if err != nil {
			return err
		}
		station.Site = p.Site.GetName()
		r.Stations = append(r.Stations, station)
	}
	return nil
}

// span returns the session's times in Unix nanoseconds. ok is false if they are missing or cannot be true.
func (s *Session) span(latest time.Time) (begin, end int64, ok bool) {
	unset := time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC) // clocks start in 1970 or 2000
	from, errFrom := time.Parse(time.RFC3339, s.BegunAt)
	until, errUntil := time.Parse(time.RFC3339, s.EndedAt)
	if errFrom != nil || errUntil != nil || from.Before(unset) || until.Before(from) || until.After(latest) {
		return 0, 0, false
	}
	return from.UnixNano(), until.UnixNano(), true
}

// judge returns a meter's standing during a session. The meter is certified if it had the key and was in service at
// every moment from begin to end.
func judge(meter *statev1.Meter, doubts []*statev1.Span, key digest.Digest, begin, end int64) (Finding, error) {
	moments := []int64{begin, end} // and every time in between at which something changed
	for _, span := range slices.Concat(meter.GetSuspensions(), meter.GetVerifications(), doubts) {
		moments = append(moments, span.GetFromUnixNano(), span.GetUntilUnixNano())
	}
	for _, version := range meter.GetParameters() {
		moments = append(moments, version.GetFromUnixNano())
	}
	moments = slices.DeleteFunc(moments, func(at int64) bool { return at < begin || at > end })
	for _, at := range moments {
		p, err := state.ParametersAt(meter, at)
		if err != nil {
			return Finding{}, err
		}
		if state.StationKeyDigest(p.Values) != key {
			return Finding{Status: "otherKey"}, nil
		}
		if standing := state.MeterStandingAt(meter, at); standing != state.MeterInService {
			return Finding{Status: statuses[standing]}, nil
		}
	}
	f := Finding{Status: "certified"}
	if slices.ContainsFunc(moments, func(at int64) bool { return state.Covers(doubts, at) }) {
		f.Caveats = append(f.Caveats, "doubted")
	}
	// The register records neither when a seal was broken nor which key a correction marks as wrong.
	if slices.ContainsFunc(meter.GetReverifications(), func(r *statev1.Reverification) bool {
		return r.GetFromUnixNano() > begin
	}) {
		f.Caveats = append(f.Caveats, "resealed")
	}
	if meter.GetLastCorrection() != nil {
		f.Caveats = append(f.Caveats, "corrected")
	}
	return f, nil
}
