package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Kind classifies a finding.
type Kind string

// The kinds of finding. Those marked "ongoing" begin and end. The others are one-off
// events.
const (
	Stale           Kind = "STALE_CHECKPOINT" // ongoing: a replica's newest checkpoint is old, or under replaced keys
	Silent          Kind = "REPLICA_SILENT"   // ongoing: a replica does not respond
	TwoRoots        Kind = "TWO_ROOTS"        // two signed trees of one size differ
	NotExtended     Kind = "NOT_EXTENDED"     // a ledger does not extend the one seen before
	BadCertificate  Kind = "BAD_CERTIFICATE"  // no quorum of the trust bundle signed a replica's checkpoint
	InvalidBlock    Kind = "INVALID_BLOCK"    // a certified block does not replay
	Configuration   Kind = "CONFIGURATION"
	Node            Kind = "NODE" // a node was registered or revoked
	Approval        Kind = "APPROVAL"
	Meter           Kind = "METER" // registration, seal, verification, key or status
	Parameters      Kind = "PARAMETERS"
	Correction      Kind = "CORRECTION"
	Doubt           Kind = "DOUBT"
	Statement       Kind = "STATEMENT" // any other kind of statement
	SecurityEvent   Kind = "SECURITY_EVENT"
	CanaryDiffers   Kind = "CANARY_DIFFERS"
	CanaryOverdue   Kind = "CANARY_OVERDUE"   // ongoing
	MeterSilent     Kind = "METER_SILENT"     // ongoing
	CountersMissing Kind = "COUNTERS_MISSING" // ongoing
	Outlier         Kind = "OUTLIER"          // unusual refusals or values in the daily files
	DoubtLost       Kind = "DOUBT_LOST"       // ongoing: new parameters ended a doubt that they had to carry
)

// Kinds returns all kinds of finding.
func Kinds() []Kind {
	return []Kind{Stale, Silent, TwoRoots, NotExtended, BadCertificate, InvalidBlock, Configuration, Node, Approval,
		Meter,
		Parameters, Correction, Doubt, Statement, SecurityEvent, CanaryDiffers, CanaryOverdue, MeterSilent, CountersMissing,
		Outlier, DoubtLost}
}

// Severity is the alert level of a finding.
type Severity string

// The severities, ascending.
const (
	Info     Severity = "info"     // no action needed
	Warning  Severity = "warning"  // should be investigated
	Critical Severity = "critical" // the ledger or the measurements may be wrong
)

// severities maps kinds to their severity. The default is Warning.
var severities = map[Kind]Severity{
	TwoRoots: Critical, NotExtended: Critical, BadCertificate: Critical, InvalidBlock: Critical, SecurityEvent: Critical,
	CanaryDiffers: Critical, Approval: Info, Statement: Info,
}

// State distinguishes a one-off event from the beginning or end of an ongoing
// condition.
type State string

// The states.
const (
	Happened State = "happened"
	Begins   State = "begins"
	Ends     State = "ends"
)

// Finding is an event or condition that needs an operator's attention.
type Finding struct {
	ID       string   `json:"id"` // stable across crashes; use it to drop duplicates
	State    State    `json:"state"`
	Kind     Kind     `json:"kind"`
	Severity Severity `json:"severity"`
	Subject  string   `json:"subject"` // such as "meter/road", "replica/HOST:PORT", "network"
	Time     string   `json:"time"`    // RFC 3339: block time, or when it was noticed
	What     string   `json:"what"`
	Record   *uint64  `json:"record,omitempty"` // index of the relevant record
	// Checkpoints holds contradictory signed notes. They are evidence against any replica that signed
	// both.
	Checkpoints []string `json:"checkpoints,omitempty"`
	See         string   `json:"see,omitempty"` // command that shows more
}

// String formats the finding as one line.
func (f Finding) String() string {
	text := fmt.Sprintf("%s  %-8s  %s  %s", f.Time, f.Severity, f.Kind, f.Subject)
	if f.State == Ends {
		return text + ": over"
	}
	text += ": " + strings.Join(strings.Fields(f.What), " ")
	if f.Record != nil {
		text += fmt.Sprintf(" (record %d)", *f.Record)
	}
	if f.See != "" {
		text += "; see " + f.See
	}
	return text
}

// report adds a finding to the result of the current Look.
func (m *Monitor) report(f Finding) {
	f.Severity = cmp.Or(f.Severity, severities[f.Kind], Warning)
	f.State = cmp.Or(f.State, Happened)
	if f.Time == "" {
		f.Time = text(m.now)
	}
	if f.ID == "" {
		f.ID = fmt.Sprintf("%s %s", f.Kind, f.Subject)
		if f.Record != nil {
			f.ID += fmt.Sprintf(" %d", *f.Record)
		} else {
			f.ID += " " + f.Time
		}
	}
	m.told = append(m.told, f)
}

// observe records an ongoing condition. It is reported when it begins and when it
// ends.
func (m *Monitor) observe(f Finding) { m.ongoing[string(f.Kind)+" "+f.Subject] = f }

// settle compares the ongoing conditions with those of the previous Look and reports the changes. A condition ends
// only if its kind is among the given ones.
func (m *Monitor) settle(judged ...Kind) {
	for key, f := range m.ongoing {
		if _, known := m.memory.Open[key]; known {
			continue
		}
		f.State, f.Time = Begins, text(m.now)
		f.ID = key + " " + f.Time
		f.Severity = cmp.Or(severities[f.Kind], Warning)
		m.memory.Open[key] = f
		m.told = append(m.told, f)
	}
	for key, f := range m.memory.Open {
		if _, still := m.ongoing[key]; still || !slices.Contains(judged, f.Kind) {
			continue
		}
		f.State = Ends
		f.Time = text(m.now)
		f.ID += " over"
		delete(m.memory.Open, key)
		m.told = append(m.told, f)
	}
	slices.SortStableFunc(m.told, func(a, b Finding) int {
		if a.State == Happened && b.State == Happened {
			return 0 // in the order of the ledger
		}
		return cmp.Or(cmp.Compare(a.State, b.State), // ledger-wide kinds before those about single meters
			cmp.Compare(slices.Index(Kinds(), a.Kind), slices.Index(Kinds(), b.Kind)), cmp.Compare(a.ID, b.ID))
	})
}

func text(unixNano int64) string { return time.Unix(0, unixNano).UTC().Format(time.RFC3339) }
