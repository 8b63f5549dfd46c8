package silence

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// Registration is the sign that can start a meter's first pause.
const Registration Sign = "registration"

// Heard is a sign of life, with its time by the meter's clock and its record.
type Heard struct {
	AtUnixNano int64
	Record     uint64
	Kind       Sign
}

// Pause is an overlong interval between two signs of life of a meter in service.
type Pause struct {
	From    string `json:"from"`            // RFC 3339
	Until   string `json:"until,omitempty"` // absent if ongoing
	Seconds int64  `json:"seconds"`         // if ongoing, up to the time of the answer
	Record  uint64 `json:"record"`          // index of the last sign of life before the pause
	Next    uint64 `json:"next,omitempty"`  // index of the sign of life that ended the pause

	FromUnixNano int64 `json:"-"`
}

// Pauses tracks the periods in which meters gave no sign of life for longer than a limit. A late sample splits
// the pause in which it was captured. Pauses is not safe for concurrent use.
type Pauses struct {
	longer int64
	from   int64 // pauses that ended by this time are dropped
	meters map[string]*signs
}

// maxPauses is the number of pauses kept per meter. The longest are kept.
const maxPauses = 256

type signs struct {
	newest  Heard
	pauses  []pause // ascending
	dropped uint64  // number of shorter pauses beyond maxPauses
}

type pause struct{ before, after Heard }

func (p pause) length() int64 { return p.after.AtUnixNano - p.before.AtUnixNano }

// NewPauses returns a Pauses that tracks the pauses that exceed the given duration and end after the given time.
func NewPauses(longer time.Duration, fromUnixNano int64) *Pauses {
	return &Pauses{longer: int64(longer), from: fromUnixNano, meters: make(map[string]*signs)}
}

// Block records the signs of life in a replayed block.
func (p *Pauses) Block(b *audit.Block, after state.View) error {
	ref, _, err := after.Block(b.Height)
	if err != nil {
		return err
	}
	for i, leaf := range b.Leaves {
		r, err := record.Parse(leaf)
		if err != nil {
			return err
		}
		id, heard, err := signOf(r, leaf, ref.BlockTimeUnixNano)
		if err != nil {
			return fmt.Errorf("record %d: %w", ref.FirstIndex+uint64(i), err)
		}
		heard.Record = ref.FirstIndex + uint64(i)
		if id != "" {
			p.Hear(id, heard)
		}
	}
	return nil
}

// signOf returns the meter and the sign of life in a record. id is empty if the
// record is not a sign of life.
func signOf(r *recordv1.Record, leaf []byte, blockTime int64) (id string, heard Heard, err error) {
	// Ignores governance, modules, canaries, retention, oversight, MeterStatus, MeterParameters, MeterKeyRollover,
	// MeterReverification, NationalTable, Correction, Doubt:
	// a registration starts the first pause, and after it only the meter's own records end one.
	switch {
	case r.GetMeasurement() != nil:
		m, err := receipt.ParseMeasurement(leaf)
		if err != nil {
			return "", heard, err
		}
		return m.Sample.MeterID, Heard{AtUnixNano: m.Sample.CapturedAtUnixNano, Kind: Measurement}, nil
	case r.GetHeartbeat() != nil:
		h, err := heartbeat.Parse(r.GetHeartbeat().GetHeartbeat())
		if err != nil {
			return "", heard, err
		}
		return h.MeterID, Heard{AtUnixNano: h.AtUnixNano, Kind: Heartbeat}, nil
	case r.GetStatement().GetPayloadType() == record.TypeMeterRegistration:
		m := new(recordv1.MeterRegistration)
		err := record.Decode(r.GetStatement().GetPayload(), record.MaxBytes, m)
		return m.GetMeterId(), Heard{AtUnixNano: blockTime, Kind: Registration}, err
	}
	return "", heard, nil
}

// Hear records a sign of life.
func (p *Pauses) Hear(meter string, heard Heard) {
	s := p.meters[meter]
	switch {
	case s == nil:
		p.meters[meter] = &signs{newest: heard}
	case heard.AtUnixNano >= s.newest.AtUnixNano:
		s.add(p, pause{s.newest, heard})
		s.newest = heard
	default: // out of order
		at := slices.IndexFunc(s.pauses, func(q pause) bool {
			return heard.AtUnixNano > q.before.AtUnixNano && heard.AtUnixNano < q.after.AtUnixNano
		})
		if at >= 0 {
			split := s.pauses[at]
			s.pauses = slices.Delete(s.pauses, at, at+1)
			s.add(p, pause{split.before, heard})
			s.add(p, pause{heard, split.after})
		}
	}
}

// add stores q if it is long enough and recent enough.
func (s *signs) add(p *Pauses, q pause) {
	if q.length() <= p.longer || q.after.AtUnixNano <= p.from {
		return
	}
	at, _ := slices.BinarySearchFunc(s.pauses, q, func(a, b pause) int {
		return cmp.Compare(a.before.AtUnixNano, b.before.AtUnixNano)
	})
	if s.pauses = slices.Insert(s.pauses, at, q); len(s.pauses) <= maxPauses {
		return
	}
	shortest := 0
	for i, q := range s.pauses {
		if q.length() < s.pauses[shortest].length() {
			shortest = i
		}
	}
	s.pauses = slices.Delete(s.pauses, shortest, shortest+1)
	s.dropped++
}

// Of returns a meter's pauses up to the given time. Only time in service counts, because a suspended or unverified
// meter does not measure. The second result is the number of shorter pauses that were dropped.
func (p *Pauses) Of(view state.View, id string, untilUnixNano int64) (list []Pause, more uint64, err error) {
	s := p.meters[id]
	if s == nil {
		return nil, 0, nil
	}
	meter, err := state.GetMeter(view, id)
	if err != nil || meter == nil {
		return nil, 0, err
	}
	all := slices.Clone(s.pauses)
	if !meter.GetBarred() && untilUnixNano-s.newest.AtUnixNano > p.longer {
		all = append(all, pause{s.newest, Heard{AtUnixNano: untilUnixNano}})
	}
	for _, q := range all {
		if q.before.AtUnixNano >= untilUnixNano {
			continue
		}
		if from, until := served(meter, q.before.AtUnixNano, min(q.after.AtUnixNano, untilUnixNano)); until-from > p.longer {
			one := Pause{From: notation.Moment(from), Seconds: (until - from) / int64(time.Second),
				Record: q.before.Record,
				Next:   q.after.Record, FromUnixNano: from}
			if q.after.Record > 0 || until < untilUnixNano {
				one.Until = notation.Moment(until)
			}
			list = append(list, one)
		}
	}
	return list, s.dropped, nil
}

// served returns the longest part of a span in which a meter was in service.
func served(meter *statev1.Meter, from, until int64) (first, last int64) {
	ends := []int64{from, until}
	for _, s := range slices.Concat(meter.GetVerifications(), meter.GetSuspensions(),
		[]*statev1.Span{{FromUnixNano: meter.GetDecommissionedAtUnixNano()}}) {
		for _, at := range []int64{s.GetFromUnixNano(), s.GetUntilUnixNano()} {
			if at > from && at < until {
				ends = append(ends, at)
			}
		}
	}
	slices.Sort(ends)
	begun := int64(0) // start of the current part, or 0
	for i, at := range ends[:len(ends)-1] {
		standing := state.MeterStandingAt(meter, at)
		// The state does not record when a meter was barred.
		if standing != state.MeterInService && standing != state.MeterBarred {
			begun = 0
			continue
		}
		if begun == 0 {
			begun = at
		}
		if ends[i+1]-begun > last-first {
			first, last = begun, ends[i+1]
		}
	}
	return first, last
}
