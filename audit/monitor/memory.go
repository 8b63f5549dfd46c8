package monitor

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/core/kept"
)

// memory is the state that is saved in addition to the replayed ledger.
type memory struct {
	Origin string             `json:"origin"`
	Begun  bool               `json:"begun"`  // a ledger was read
	Since  int64              `json:"since"`  // report from this block time on; Unix nanoseconds
	Told   uint64             `json:"told"`   // records below this index were reported or predate the first Look
	Events uint64             `json:"events"` // like Told, for events that a replica lists
	Public bool               `json:"public"` // only statements are replayed
	Newest string             `json:"newest"` // certificate of the replayed tree
	Open   map[string]Finding `json:"open"`   // ongoing conditions
	// Shown holds the newest checkpoint of each replica, by name.
	Shown    map[string]shown         `json:"shown"`
	Canaries map[string]commitment    `json:"canaries"` // commitments that are not revealed yet
	Meters   map[string]silence.Meter `json:"meters"`   // as reported by a replica; used if Public is set
	Day      string                   `json:"day"`      // last day whose outliers were reported
	Refuted  map[string]bool          `json:"refuted"`  // ids of reported contradictions

	// Suspects has the meters that can have lost a doubt, by ID. SuspectsCurrent reports that no parameters, correction
	// or doubt has been replayed since they were found.
	Suspects        map[string]suspect `json:"suspects"`
	SuspectsCurrent bool               `json:"suspects_current"`
}

// commitment is a canary that is not revealed.
type commitment struct {
	AtUnixNano int64  `json:"at"`
	Record     uint64 `json:"record"`
	Body       string `json:"body"`
}

func newMemory() memory {
	return memory{Open: map[string]Finding{}, Shown: map[string]shown{}, Canaries: map[string]commitment{},
		Meters: map[string]silence.Meter{}, Refuted: map[string]bool{}, Suspects: map[string]suspect{}}
}

const magic = "lacre/monitor-state/v1\n"

// ErrState indicates that the input was not written by Bytes.
var ErrState = errors.New("not the state of a monitor")

// Bytes encodes the state that a restart needs. A saved state is only as trustworthy as
// its storage.
func (m *Monitor) Bytes() ([]byte, error) {
	m.memory.Origin = m.Trust.Origin()
	text, err := json.Marshal(m.memory)
	if err != nil {
		return nil, err
	}
	w := kept.NewWriter(magic)
	if m.ledger.Next() == 0 {
		w.Field(nil)
	} else {
		w.Field(m.ledger.Bytes())
	}
	w.Field(text)
	return w.Bytes(), nil
}

func (m *Monitor) parse(b []byte) error {
	r, err := kept.Open(magic, b)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrState, err)
	}
	ledger, text := r.Field(), r.Field()
	if err := r.End(); err != nil {
		return fmt.Errorf("%w: %w", ErrState, err)
	}
	if len(ledger) > 0 {
		if m.ledger, err = audit.ParseState(ledger); err != nil {
			return fmt.Errorf("%w: %w", ErrState, err)
		}
	}
	if err := json.Unmarshal(text, &m.memory); err != nil {
		return fmt.Errorf("%w: %w", ErrState, err)
	}
	return nil
}
