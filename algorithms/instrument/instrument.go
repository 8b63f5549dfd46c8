// Package instrument is the registry of measuring instruments: whatever a tool must know of one stands here, and no
// tool knows an instrument by itself.
//
// Each instrument has a folder under algorithms/, whose package `register` hands it over when it is imported;
// algorithms/all imports them all. Who asks the registry imports algorithms/all too. A module that is only on a
// ledger needs no entry: its approval has names and units.
//
// Invariants:
//   - Modules never leave: old measurements run again for as long as anybody keeps them.
//   - A name or a digest belongs to one instrument.
package instrument

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
)

// Instrument is a kind of measuring instrument.
type Instrument struct {
	Name    string   // one word: stands for the current module where a command takes a module's file
	Title   string   // for people, such as "speed meter with loops in the road"
	Modules []Module // the current one first, then the older ones

	// Of a typical meter; a simulated one is registered so.
	Channels             int
	SampleRateMillihertz uint64
	Model, Site          string // such as "simulated double loop" and "simulated road"

	// Scale is how many counts a channel has for one unit of a recording (volt, ampere), by the meter's parameters in
	// the order of the current module; nil where recordings have no unit, and their largest deviation decides.
	Scale func(parameters []int64, channel int) float64

	// Joined says that a recording begins where the one before ends: their values add up, as those of energy do.
	Joined bool

	// Session reads a result's values where a recording is a record that somebody signed when a session ended, such as a
	// charging: it has a time, a page and a register of its own. nil for others.
	Session func(values []int64) Session

	// Shown names the values that tables for people have; nil: those with an uncertainty, or all where none has one.
	Shown []string

	Simulator Simulator
	TypeTest  TypeTest
}

// Session is what a record says of its place among others of the same station. Pages count by one, and the register
// never runs backwards.
type Session struct {
	FirstPage, LastPage int64
	Begin, End          int64 // what the register showed, in steps of the first value
	BegunAt, EndedAt    int64 // Unix seconds, by the station's clock
	Extract             bool  // the ledger has no signature of the station
}

// Module is one build of an instrument's legally relevant software.
type Module struct {
	schema.Definition

	Bytes     func() []byte // a copy of the WebAssembly file
	FuelLimit uint64        // for one run; what the approval says
	// Twin is the same computation in Go, from exact input to exact result bytes; nil without one.
	Twin func(input []byte) []byte
	// Explain shows how the value comes from an exact input; nil without it, and for an input that shows nothing.
	Explain func(input []byte) *Explanation

	// Typical are the parameters of a simulated meter, in the order of the schema. A registration takes them for what
	// it does not say, but for those that somebody must determine at each meter, which PerMeter names.
	Typical  []int64
	PerMeter []string

	// Ranges returns the values that the module accepts for each parameter, which may depend on the others. Rates are
	// the sample rates that it accepts, in mHz. Outside them the module refuses every recording. Both are unset if the
	// module states none.
	Ranges func(parameters []int64) []Range
	Rates  Range

	// HistogramWidth is that of the parts in which statistics count the measured value, in steps of its scale: 1000 for
	// 1 km/h where the value is in thousandths. 0 puts values together that begin with the same two digits.
	HistogramWidth int64

	Digest [sha256.Size]byte // of Bytes; Register fills it in
}

// Range is an inclusive range of a parameter, in steps of its field.
type Range struct{ Least, Most int64 }

// Current is the module that new approvals are for.
func (i *Instrument) Current() *Module { return &i.Modules[0] }

// Simulator makes recordings of known truth.
type Simulator struct {
	Varied schema.Field // what a caller chooses for each recording: the speed in km/h, the power in W
	Usual  []float64    // of Varied, used in turn
	Least  float64      // from here
	Most   float64      // to here it may lie
	Faults []string     // that a recording can have

	Record func(Conditions, *rand.Rand) (Recording, error)
}

// Conditions are those of one simulated recording.
type Conditions struct {
	Parameters           []int64 // of the meter, in the order of its module
	Channels             int
	SampleRateMillihertz uint64
	Varied               float64
	Fault                string  // one of Simulator.Faults; "" for none
	Severity             float64 // of the fault: 0 invisible, 1 gross
}

// Recording is a simulated one.
type Recording struct {
	Samples [][]int16 // [channel][sample], counts
	// Truth is the measured value's, in the unit of the schema without its scale (km/h, not thousandths).
	Truth float64
	// PermissibleError is the largest that the rules allow there, in the same unit.
	PermissibleError float64
}

// NewRand is the generator of one recording: the same seed and number give the same one.
func NewRand(seed, number uint64) *rand.Rand {
	return rand.New(rand.NewPCG(seed, number)) //nolint:gosec // a simulator wants to be repeated, not to have secrets.
}

var (
	registered []*Instrument // by name; written while packages are initialised, then only read
	modules    = map[[sha256.Size]byte]entry{}
)

type entry struct {
	instrument *Instrument
	module     *Module
}

// Register adds an instrument; only for init. It panics where the entry is wrong, which the first start shows.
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

// All are the registered instruments, by name.
func All() []*Instrument { return slices.Clone(registered) }

// Names are those of all registered instruments, in order.
func Names() []string {
	names := make([]string, len(registered))
	for i, r := range registered {
		names[i] = r.Name
	}
	return names
}

// Named finds an instrument by its name; nil without one.
func Named(name string) *Instrument {
	for _, i := range registered {
		if i.Name == name {
			return i
		}
	}
	return nil
}

// ModuleNamed finds a built-in module by what a person writes: an instrument's name, which means its current one, or a
// name with a version, as in "speed 1.2.0". It gives nil without one.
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

// Default is what commands mean where nobody names an instrument: the one that was the first.
func Default() *Instrument { return Named("speed") }

// ByModule finds a built-in module by the SHA-256 of its bytes, with its instrument; nil and nil for another's.
func ByModule(digest [sha256.Size]byte) (*Instrument, *Module) {
	found := modules[digest]
	return found.instrument, found.module
}

// MayStandAtHome says whether a meter under a module may tell of one household, so that its place and its values are
// not for everybody: its measurements are only for those concerned, and they add up to what one customer used. Of a
// module that is not built in nobody knows that they do not.
func MayStandAtHome(module [sha256.Size]byte, forEverybody bool) bool {
	known, _ := ByModule(module)
	return !forEverybody && (known == nil || known.Joined)
}

// Like finds the built-in module with the same parameters and the same measured value, whatever build it is: another
// version of it, approved on some ledger, can so be simulated. It gives nil and nil without one.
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
