// Package instrument is the registry of measuring instruments. Tools that work with any instrument get its
// data from here.
//
// Each instrument has two packages under algorithms/ that take effect when they are imported. The internal package
// `describe` registers what a reader of measurements needs: modules, schemas and explanations. Package `register`
// imports it and adds what is needed to approve, register or simulate a meter: twins, ranges, the simulator and the
// type test. Users of the registry must import algorithms/builtin for the first kind, or algorithms/all for both. A
// module that is only on a ledger needs no entry: its approval has names and units.
//
// Invariants:
//   - Modules are never removed, so that old measurements can always be recomputed.
//   - A name or a digest belongs to one instrument.
package instrument

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
)

// Instrument is a kind of measuring instrument.
type Instrument struct {
	Name    string   // one word; commands accept it in place of the current module's file
	Title   string   // for people, such as "speed meter with loops in the road"
	Modules []Module // the current one first, then the older ones

	// Properties of a typical meter, used to register a simulated one.
	Channels             int
	SampleRateMillihertz uint64
	Model, Site          string // such as "simulated double loop" and "simulated road"

	// Scale returns a channel's counts per unit of a recording (volt, ampere), given the meter's parameters in the
	// order of the current module. It is nil if recordings have no unit; they are then scaled by their largest
	// deviation.
	Scale func(parameters []int64, channel int) float64

	// Joined means that each recording begins where the previous one ends, so that their values add up, as energies
	// do.
	Joined bool

	// Intervals means that a recording is a table of counts with its own times, rather than a signal. It is signed
	// after its last interval, and adding noise to it destroys it.
	Intervals bool

	// Session decodes a result's values if a recording is a signed record of a session, such as a charging session,
	// with its own time, page and register. It is nil for other instruments.
	Session func(values []int64) Session

	// Shown names the values that human-readable tables show. If it is nil, they show the values with an
	// uncertainty, or all values if none has one.
	Shown []string

	Assumptions []Assumption

	Simulator Simulator
	TypeTest  TypeTest
}

// An Assumption is a property of a meter that is taken to be zero unless a parameter states it. A module without that
// parameter always makes the assumption. Drafting makes it only for a new meter on a development network, and
// never for a meter that moves to a module with the parameter.
type Assumption struct {
	Parameter, Unit string
	Condition       string // when zero is right, such as "the detector reads all loops at the same instant"
}

// Session is a record's position among the records of the same station. Pages increase by one, and the register
// never decreases.
type Session struct {
	FirstPage, LastPage int64
	Begin, End          int64 // register readings, in the unit and scale of the result's first value
	BegunAt, EndedAt    int64 // Unix seconds, by the station's clock
	Extract             bool  // the ledger has only an extract, without the station's signature
}

// Module is one build of an instrument's legally relevant software.
type Module struct {
	schema.Definition

	Bytes     func() []byte // a copy of the WebAssembly file
	FuelLimit uint64        // for one run, as stated in the approval
	// Twin is the same computation in Go, from exact input to exact result bytes. It may be nil.
	Twin func(input []byte) []byte
	// Explain shows how the value is derived from an exact input. It may be nil, and it returns nil if there is
	// nothing to show.
	Explain func(input []byte) *Explanation
	// ExplainResult is like Explain but takes the module's result, so that a browser need not load the twin.
	// It may be nil.
	ExplainResult func(input []byte, result abi.Output) *Explanation

	// Typical holds the parameters of a simulated meter, in the order of the schema. On a development network they are
	// the defaults of a registration, except for the parameters named in PerMeter, which no other meter can provide.
	Typical  []int64
	PerMeter []string
	// Presets names the parameters that neither scale nor shift the measured value, such as thresholds. Only their
	// typical values are defaults for a real meter.
	Presets []string

	// Ranges returns the values that the module accepts for each parameter, which may depend on the others. Rates are
	// the sample rates that it accepts, in mHz. The module refuses every recording if a parameter or the rate is
	// outside these ranges. Both fields are unset if the module declares no ranges.
	Ranges func(parameters []int64) []Range
	Rates  Range
	// Recordings gives the recording sizes that the module accepts. It is unset if the module declares no limits.
	Recordings Sizes

	// Warning returns what a notified body should know before it certifies these parameters, or "". It may be nil.
	Warning func(parameters []int64) string
	// TimingWarning is like Warning, for parameters that are unlikely with the meter's channels and sample rate.
	TimingWarning func(parameters []int64, channels int, sampleRateMillihertz uint64) string

	// TypeTest overrides the instrument's type test. It is set only for an older version that needs a different test.
	TypeTest *TypeTest

	// HistogramWidth is the bin width for statistics of the measured value, in steps of its scale: 1000 means 1 km/h
	// if the value is in thousandths. 0 groups values by their first two digits.
	HistogramWidth int64

	Digest [sha256.Size]byte // SHA-256 of the module; set by Register
}

// Range is an inclusive range of a parameter, in steps of its field.
type Range struct{ Least, Most int64 }

// Sizes are the limits outside which a module refuses a recording as MALFORMED_INPUT.
type Sizes struct {
	Channels                        Range
	Paired                          bool  // the number of channels must be even
	LeastSamples, LeastMilliseconds int64 // minimum length of each channel
	MostSamples                     int64 // maximum number of samples in all channels together
}

// Current returns the module to use for new approvals.
func (i *Instrument) Current() *Module { return &i.Modules[0] }

// Taking returns the newest module with that number of parameters, or nil.
func (i *Instrument) Taking(parameters int) *Module {
	for at := range i.Modules {
		if m := &i.Modules[at]; len(m.Parameters) == parameters {
			return m
		}
	}
	return nil
}

// Simulator generates recordings with known true values.
type Simulator struct {
	Varied schema.Field // the quantity chosen for each recording: speed in km/h, or power in W
	Usual  []float64    // typical values of Varied, used in turn
	Least  float64      // lower limit of Varied
	Most   float64      // upper limit of Varied
	Faults []string     // the faults that a recording can have

	Record func(Conditions, *rand.Rand) (Recording, error)
}

var errNotLinked = errors.New("this program has no simulators or type tests; import algorithms/all to add them")

// NoSimulator and NoTypeTest always fail. They are placeholders for an instrument that is only described.
var (
	NoSimulator = Simulator{Record: func(Conditions, *rand.Rand) (Recording, error) { return Recording{}, errNotLinked }}
	NoTypeTest  = TypeTest{Run: func(context.Context, TestOptions, Measure) (*Findings, error) {
		return nil, errNotLinked
	}}
)

// Conditions are those of one simulated recording.
type Conditions struct {
	Parameters           []int64 // the meter's parameters, in the order of its module's schema
	Channels             int
	SampleRateMillihertz uint64
	Varied               float64
	Fault                string  // one of Simulator.Faults; "" for none
	Severity             float64 // severity of the fault, from 0 (invisible) to 1 (gross)

	// The following fields are optional, and apply only to an instrument with Intervals.
	Previous  [][]int16 // the recording to continue
	Until     time.Time // without Previous: when this recording and the following ones must have ended
	Following int       // number of following recordings
}

// Recording is a simulated recording.
type Recording struct {
	Samples [][]int16 // [channel][sample], counts
	// Truth is the true value, in the unit of the schema without its scale (km/h, not thousandths).
	Truth float64
	// PermissibleError is the maximum permissible error at Truth, in the same unit.
	PermissibleError float64
}

// NewRand returns the generator for one recording. The same seed and number give the same generator.
func NewRand(seed, number uint64) *rand.Rand {
	return rand.New(rand.NewPCG(seed, number)) //nolint:gosec // a simulator wants to be repeated, not to have secrets.
}

var (
	registered []*Instrument // sorted by name; written only during package initialisation
	modules    = map[[sha256.Size]byte]entry{}
)

type entry struct {
	instrument *Instrument
	module     *Module
}

// Register adds an instrument. Call it only from init. It panics if the entry is invalid.
func Register(i Instrument) {
	i.Modules = slices.Clone(i.Modules)
	if i.Name == "" || len(i.Modules) == 0 || Named(i.Name) != nil || i.Simulator.Record == nil || i.TypeTest.Run == nil {
		panic(fmt.Sprintf("instrument %q has another's name or none, or no module, simulator or type test", i.Name))
	}
	for at := range i.Modules {
		m := &i.Modules[at]
		m.Digest = sha256.Sum256(m.Bytes())
		if _, twice := modules[m.Digest]; twice || len(m.Typical) != len(m.Parameters) || len(m.Values) == 0 {
			panic(fmt.Sprintf("module %s %s is registered twice, has no values, or has %d typical parameters for %d", m.Name,
				m.Version, len(m.Typical), len(m.Parameters)))
		}
		modules[m.Digest] = entry{&i, m}
	}
	registered = append(registered, &i)
	slices.SortFunc(registered, func(a, b *Instrument) int { return strings.Compare(a.Name, b.Name) })
}

// All returns the registered instruments, sorted by name.
func All() []*Instrument { return slices.Clone(registered) }

// Names returns the names of all registered instruments, sorted.
func Names() []string {
	names := make([]string, len(registered))
	for i, r := range registered {
		names[i] = r.Name
	}
	return names
}

// Named returns the instrument with the given name, or nil.
func Named(name string) *Instrument {
	for _, i := range registered {
		if i.Name == name {
			return i
		}
	}
	return nil
}

// ModuleNamed returns the built-in module with the given name, or nil. The name is either an instrument's name,
// which selects its current module, or a name with a version, as in "speed 1.2.0".
func ModuleNamed(text string) *Module {
	if i := Named(text); i != nil {
		return i.Current()
	}
	for _, i := range registered {
		for at := range i.Modules {
			if m := &i.Modules[at]; m.Name+" "+m.Version == text {
				return m
			}
		}
	}
	return nil
}

// Default returns the instrument that commands use if none is specified: the first one that Lacre supported.
func Default() *Instrument { return Named("speed") }

// ByModule finds a built-in module and its instrument by the SHA-256 of the module's bytes. It returns nil, nil for
// any other module.
func ByModule(digest [sha256.Size]byte) (*Instrument, *Module) {
	found := modules[digest]
	return found.instrument, found.module
}

// MayStandAtHome reports whether a meter that uses the module may reveal information about a single household, so
// that its location and values must not be public. That is the case if its measurements are restricted to the
// parties concerned and add up to one customer's consumption. A module that is not built in is assumed to add up in
// this way.
func MayStandAtHome(module [sha256.Size]byte, forEverybody bool) bool {
	known, _ := ByModule(module)
	return !forEverybody && (known == nil || known.Joined || known.Intervals)
}

// Like finds a built-in module with the same parameters and the same measured value, regardless of its build. This
// allows simulating another version that is approved on a ledger. It returns nil, nil if there is no such module.
func Like(d schema.Definition) (*Instrument, *Module) {
	for _, i := range registered {
		for at := range i.Modules {
			m := &i.Modules[at]
			if len(d.Values) > 0 && m.Values[0].Same(d.Values[0]) &&
				slices.EqualFunc(m.Parameters, d.Parameters, schema.Field.Same) {
				return i, m
			}
		}
	}
	return nil, nil
}
