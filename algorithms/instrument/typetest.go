package instrument

import (
	"context"
	"io"
)

// Measure runs a module once on the exact input bytes, and also on the interpreter if check is true. It is called from
// several goroutines at once. An error ends the type test. It means that there is no result, never that the module
// failed.
type Measure func(input []byte, check bool) (Answer, error)

// Answer is the outcome of one call.
type Answer struct {
	Output []byte // result bytes; abi.CodeExecutionFailed without values if the module returned none
	Fuel   uint64 // fuel used; 0 without a sandbox

	Failed        bool // the module trapped, ran out of fuel, wrote malformed output, or had no room for the input
	Checked       bool // both engines ran
	EnginesDiffer bool // the engines differed in result bytes, fuel or outcome
	TwinCompared  bool
	TwinsDiffer   bool // the Go twin returned different bytes
}

// Twin returns a Measure that calls a function, such as Module.Twin, without a sandbox.
func Twin(measure func(input []byte) []byte) Measure {
	return func(input []byte, _ bool) (Answer, error) { return Answer{Output: measure(input)}, nil }
}

// Criterion is a requirement of a type test.
type Criterion struct {
	// the part of the test that the criterion applies to; empty means the whole test
	Grid  string `json:"grid,omitempty"`
	Name  string `json:"name"`
	Held  bool   `json:"held"`
	Found string `json:"found"`
}

// TypeTest compares a module's results with the simulator's true values. Equal options give equal findings,
// regardless of the number of workers.
type TypeTest struct {
	// Run runs the test. It fails only if the context ends or Measure fails. Bad results are reported as findings.
	Run func(context.Context, TestOptions, Measure) (*Findings, error)
	// Repeat runs one recording, given its name in the findings, and returns the outcome as a value for JSON and as
	// text.
	Repeat func(name string, seed uint64, measure Measure) (value any, text string, err error)
}

// TestOptions select the test and control how it runs.
type TestOptions struct {
	Full   bool   // the full test, which can take an hour; otherwise a test of about a minute
	Passes int    // number of good recordings for each combination; ignored if Full is set
	Seed   uint64 // seed for the recordings; 0 means the instrument's default

	// The following options do not affect the findings.
	Workers  int                   // 0 means one worker for each core
	Progress func(done, total int) // counts recordings; calls are serialised; may be nil
	// Resume is a file that stores finished parts, so that an interrupted test can resume; "" for none. ResumeKey
	// identifies what the parts depend on besides these options: the module and the version of the tool.
	Resume, ResumeKey string
}

// Findings are the outcome of a type test.
type Findings struct {
	Criteria     []Criterion
	Good, Faulty int    // numbers of good and faulty recordings
	Seed         uint64 // the seed of the recordings
	// Report is written as JSON into the test report: "config" describes what ran, and "grids" has the figures. A
	// rerun of the test compares both byte for byte. The rerun reads TestOptions.Seed from config.seed, and
	// TestOptions.Passes from config.grids[0].passes_per_cell.
	Report any
	Note   string // what the test does and does not show
	// Page writes the report as a web page. It may be nil.
	Page func(io.Writer, About) error
}

// About holds a report's metadata.
type About struct {
	Module string // SHA-256 in hexadecimal
	Engine string // sandbox or twin
	Tool   string // version of the program
	Note   string
}

// Held reports whether all criteria are met.
func (f *Findings) Held() bool {
	for _, c := range f.Criteria {
		if !c.Held {
			return false
		}
	}
	return len(f.Criteria) > 0
}
