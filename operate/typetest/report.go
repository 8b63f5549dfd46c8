package typetest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/campaign/page"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/platform/version"
)

// Approved holds the relevant parts of the type test report that an approval names. Its figures stay raw
// JSON and are compared as bytes; the report's Go types are used only for writing.
type Approved struct {
	Module   string            `json:"module_sha256"`
	Held     bool              `json:"held"`
	Criteria []json.RawMessage `json:"criteria"`
	Campaign struct {
		Config json.RawMessage `json:"config"`
		Grids  json.RawMessage `json:"grids"`
	} `json:"campaign"`
	seed     uint64
	passes   int // number of passes in each cell of the first grid
	sessions int // size of the first grid, if the configuration does not state it
}

// ReadReport reads a report that page.Report.JSON wrote.
func ReadReport(text []byte) (*Approved, error) {
	var lists struct{ Criteria json.RawMessage } // the figures stay raw, so they may be dense
	if err := json.Unmarshal(text, &lists); err != nil {
		return nil, err
	}
	if err := filelimit.CheckJSON(lists.Criteria); err != nil {
		return nil, fmt.Errorf("its criteria: %w", err)
	}
	t := new(Approved)
	if err := json.Unmarshal(text, t); err != nil {
		return nil, err
	}
	var c struct {
		Seed  uint64 `json:"seed"`
		Grids []grid `json:"grids"`
	}
	if err := filelimit.UnmarshalJSON(t.Campaign.Config, &c); err != nil {
		return nil, fmt.Errorf("its configuration: %w", err)
	}
	t.seed = c.Seed
	if len(c.Grids) > 0 && t.Campaign.Grids != nil {
		t.passes = c.Grids[0].Passes
		return t, nil
	}
	// The test of charging records states its size only among its figures, as ten sessions for each pass.
	if t.sessions = firstSize(t.Campaign.Grids); t.sessions == 0 {
		return nil, errors.New("it has no figures")
	}
	t.passes = t.sessions / 10
	return t, nil
}

type grid struct {
	Passes int `json:"passes_per_cell"`
}

// firstSize returns the passes in each cell of the first grid, or 0 if the figures do not state them.
func firstSize(figures json.RawMessage) int {
	var grids []grid
	if err := json.Unmarshal(figures, &grids); err != nil || len(grids) == 0 {
		return 0
	}
	return grids[0].Passes
}

// maxSmallPasses limits the passes that Again selects unless the full test is requested.
const maxSmallPasses = 20

// Again returns the options for rerunning the report's test with the same seed, either reduced or in full.
func (t *Approved) Again(full bool) instrument.TestOptions {
	passes := 2
	if t.passes >= 1 && t.passes <= maxSmallPasses {
		passes = t.passes
	}
	return instrument.TestOptions{Full: full, Passes: passes, Seed: t.seed}
}

// Compare compares the figures of a rerun with the report's. If the two tests differ, it checks only the
// criteria.
func (t *Approved) Compare(again *instrument.Findings) (verdict receipt.Verdict, detail string, err error) {
	if !again.Held() {
		return receipt.Refuted, fmt.Sprintf("not all %d criteria are met", len(again.Criteria)), nil
	}
	var found struct{ Config, Grids json.RawMessage }
	text, err := json.Marshal(again.Report)
	if err == nil {
		err = json.Unmarshal(text, &found)
	}
	if err != nil {
		return receipt.Undecidable, "", err
	}
	same, err := equalJSON(t.Campaign.Config, found.Config)
	if err != nil {
		return receipt.Undecidable, "", err
	}
	if !same || t.sessions != 0 && t.sessions != firstSize(found.Grids) {
		return receipt.Undecidable, "all criteria are met, but the figures were not compared, because the report is " +
			"about a different test; try --full, or the version that made the report", nil
	}
	if same, err = equalJSON(t.Campaign.Grids, found.Grids); err != nil {
		return receipt.Undecidable, "", err
	}
	if !same {
		return receipt.Refuted, "the same test gives figures that differ from those in the report", nil
	}
	return receipt.Verified, "all criteria are met, and every figure matches the report", nil
}

// equalJSON reports whether the JSON in the report (written) equals the compact JSON of the rerun (again), ignoring
// white space.
func equalJSON(written, again json.RawMessage) (bool, error) {
	var compact bytes.Buffer
	err := json.Compact(&compact, written)
	return bytes.Equal(compact.Bytes(), again), err
}

// Report is a test report. It records the module, the engine and the results.
type Report struct {
	Module   string                 `json:"module_sha256"`
	Engine   string                 `json:"engine"` // sandbox or twin
	Tool     string                 `json:"tool_version"`
	Held     bool                   `json:"held"`
	Criteria []instrument.Criterion `json:"criteria"`
	Note     string                 `json:"note"`
	Campaign any                    `json:"campaign"`

	findings *instrument.Findings
}

// NewReport returns the report of findings for the module with the given SHA-256, run on engine.
func NewReport(module, engine string, f *instrument.Findings) *Report {
	return &Report{Module: module, Engine: engine, Tool: version.String(), Held: f.Held(), Criteria: f.Criteria,
		Note: f.Note, Campaign: f.Report, findings: f}
}

// JSON encodes the report with one line per row. Equal reports have equal encodings.
func (r *Report) JSON() ([]byte, error) { return page.JSON(r) }

// ErrNoPage reports that an instrument's type test has no web page.
var ErrNoPage = errors.New("this instrument's type test has no web page")

// Page renders the report as a web page.
func (r *Report) Page() ([]byte, error) {
	if r.findings.Page == nil {
		return nil, ErrNoPage
	}
	var b bytes.Buffer
	err := r.findings.Page(&b, instrument.About{Module: r.Module, Engine: r.Engine, Tool: r.Tool, Note: r.Note})
	return b.Bytes(), err
}

// String formats the report for display.
func (r *Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "module   SHA-256 %s, measured by the %s\npasses   %d good and %d faulty ones, seed %d\n\n",
		r.Module, r.Engine, r.findings.Good, r.findings.Faulty, r.findings.Seed)
	grids := make(map[string]bool)
	for _, c := range r.Criteria {
		if c.Grid != "" {
			grids[c.Grid] = true
		}
	}
	for _, c := range r.Criteria {
		word, grid := "held", ""
		if !c.Held {
			word = "FAILED"
		}
		if len(grids) > 2 && c.Grid != "" {
			grid = c.Grid + ": "
		}
		fmt.Fprintf(&b, "%-7s  %s%s: %s\n", word, grid, c.Name, c.Found)
	}
	fmt.Fprintf(&b, "\n%s\n", r.Note)
	return b.String()
}
