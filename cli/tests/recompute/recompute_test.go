// Package recompute compares the interpreter in examples/verify-py with Lacre's sandbox and with Node's engine. Python
// and Node run a module's original bytes, and Python also checks the profile and counts fuel. `make recompute` runs
// more cases.
package recompute

import (
	"bytes"
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/sandbox"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

const (
	python  = testneed.Python
	refused = "outside the profile"
)

var long = flag.Bool("long", false, "compare more modules, every simulated fault and OCMF signatures")

//go:embed call.js
var script string

type call struct {
	name    string
	request string // a line for execute.py
	lacre   answer
}

type answer struct {
	Refused  string // why Python refuses the module
	Outcome  string
	Result   []byte
	FuelUsed uint64 `json:"fuel_used"`
}

// A comparison collects calls with Lacre's answers.
type comparison struct {
	*testing.T
	engine *sandbox.Engine
	calls  []call
}

func newComparison(t *testing.T) *comparison {
	t.Helper()
	testshort.StartsProcesses(t)
	testneed.Packages(t, "python3-cryptography", "nodejs")
	engine, err := sandbox.NewEngine(t.Context(), sandbox.Config{CrossCheck: sandbox.CrossCheckAlways,
		OnDivergence: func(d sandbox.Divergence) { t.Errorf("Lacre's engines disagree: %+v", d) }})
	c := &comparison{T: t, engine: engine}
	c.must(err)
	t.Cleanup(func() { c.must(engine.Close(t.Context())) })
	return c
}

func (c *comparison) must(err error) {
	if c.Helper(); err != nil {
		c.Fatal(err)
	}
}

// add adds a call for each input, and returns Lacre's answer to the last one.
func (c *comparison) add(name string, module []byte, fuelLimit uint64, inputs ...[]byte) (a answer) {
	request := func(input []byte) string {
		return fmt.Sprintf(`{"module": %q, "input": %q, "fuel_limit": %d}`, base64.StdEncoding.EncodeToString(module),
			base64.StdEncoding.EncodeToString(input), fuelLimit)
	}
	p, err := c.engine.Load(c.Context(), module)
	if errors.As(err, new(*profile.Error)) {
		a = answer{Outcome: refused}
		c.calls = append(c.calls, call{name + ": " + err.Error(), request(nil), a})
		return a
	}
	c.must(err)
	for _, input := range inputs {
		r, err := p.Run(input, fuelLimit)
		c.must(err)
		a = answer{Outcome: r.Outcome.String(), Result: r.Output, FuelUsed: r.FuelUsed}
		c.calls = append(c.calls, call{name, request(input), a})
	}
	c.must(p.Close(c.Context()))
	return a
}

// compare repeats the calls in Python and Node. Each of the given outcomes must occur.
func (c *comparison) compare(outcomes ...string) {
	var lines []byte
	program, seen := []byte(script), map[string]int{}
	ends := func(k call) bool { return k.lacre.Outcome != refused && k.lacre.Outcome != "out_of_fuel" }
	for _, k := range c.calls {
		if lines = fmt.Appendf(lines, "%s\n", k.request); ends(k) {
			program = fmt.Appendf(program, "console.log(JSON.stringify(call(%s)));\n", k.request)
		}
		seen[k.lacre.Outcome]++
	}
	fromPython := c.run(lines, python, "-B", "../../../examples/verify-py/execute.py")
	fromNode := c.run(program, "node", "-")
	for _, k := range c.calls {
		var got, node answer
		if c.must(fromPython.Decode(&got)); got.Refused != "" {
			got.Outcome = refused
		}
		c.agree(k, got, "Lacre", k.lacre)
		if ends(k) {
			c.must(fromNode.Decode(&node))
			got.FuelUsed = 0
			c.agree(k, got, "Node", node)
		}
	}
	c.Logf("%d calls agree: %v", len(c.calls), seen)
	for _, outcome := range outcomes {
		if seen[outcome] == 0 {
			c.Errorf("no call has the outcome %q", outcome)
		}
	}
}

func (c *comparison) agree(k call, got answer, other string, want answer) {
	if got.Outcome != want.Outcome || !bytes.Equal(got.Result, want.Result) || got.FuelUsed != want.FuelUsed {
		c.Fatalf("%s:\nPython: %+v\n%s: %+v\nthe line for execute.py: %s", k.name, got, other, want, k.request)
	}
}

func (c *comparison) run(stdin []byte, program string, args ...string) *json.Decoder {
	cmd := exec.CommandContext(c.Context(), program, args...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(stdin), c.Output()
	out, err := cmd.Output()
	if err != nil {
		c.Fatalf("%s, after %d answers: %v", cmd, bytes.Count(out, []byte("\n")), err)
	}
	return json.NewDecoder(bytes.NewReader(out))
}
