package noticecmd

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// The statuses of a row of the index. Only a ready or reissued notice may be sent.
const (
	statusReady     = "ready"
	statusReissued  = "reissued"  // like ready, but with the recalculated value, which is not endorsed
	statusWithheld  = "withheld"  // the measurement is genuine, but its certified value may not be used
	statusWithdrawn = "withdrawn" // like withheld, but an earlier run wrote or withdrew a notice
	statusFailed    = "failed"    // the measurement could not be verified, or the notice could not be completed
)

// indexRow is one row of the index that "lacre notice" prints. Considered and the fields after it are set only if the
// status is ready or reissued.
type indexRow struct {
	Line       int                 `json:"line,omitempty"` // line number in the input list
	Meter      string              `json:"meter"`
	Counter    uint64              `json:"counter,omitempty"`
	Status     string              `json:"status"`
	Reason     string              `json:"reason,omitempty"`     // why the notice is not ready
	Assessment *receipt.Assessment `json:"assessment,omitempty"` // nil if no bundle was received

	Considered string   `json:"considered,omitempty"` // empty if no national table applies
	Measured   string   `json:"measured,omitempty"`
	Unit       string   `json:"unit,omitempty"`
	CapturedAt string   `json:"captured_at,omitempty"`
	Site       string   `json:"site,omitempty"`
	Code       string   `json:"notice_code,omitempty"`
	Link       string   `json:"link,omitempty"`
	Folder     string   `json:"folder,omitempty"`   // relative to --out
	Evidence   []string `json:"evidence,omitempty"` // names of the decrypted files in Folder

	exit int   // the exit code that this row alone would cause
	err  error // why the row failed

	notRecomputed string // why the result of a notice that may be sent was not recomputed
}

// setValue completes the row of a notice that may be sent.
func (r *indexRow) setValue(s *receipt.Summary) {
	r.Status = statusReady
	measured := s.Measured
	considered := s.Considered
	if r.Assessment.Use == receipt.RecalculatedValue {
		r.Status = statusReissued
		r.Reason = "the value was recalculated with the corrected parameters and is not endorsed"
		measured = s.Recalculated.Measured
		considered = s.Recalculated.Considered
	}
	if considered.Considered != "" {
		r.Considered = considered.Considered
		r.Measured = considered.Measured
		r.Unit = considered.Unit
	} else if len(measured) > 0 {
		r.Measured = measured[0].Text
		r.Unit = measured[0].Unit
	}
	r.CapturedAt = s.CapturedAt
	if s.Site != nil {
		r.Site = cmp.Or(s.Standing.CorrectedSiteName, s.Site.Name)
	}
}

// withhold completes the row of a genuine measurement that has no notice to send.
func (r *indexRow) withhold(folders noticeFolders, reason string) {
	r.Status = statusWithheld
	if slices.ContainsFunc(folders.all(), noticeFolder.isWithdrawn) {
		r.Status = statusWithdrawn
	}
	r.Reason = reason
	r.exit = base.ExitRefuted
}

// explain sets the row's reason and exit code from an error.
func (r *indexRow) explain(err error) {
	r.Reason = err.Error()
	r.err = err
	r.exit = base.ExitFailed
	if coded, ok := errors.AsType[*base.ExitError](err); ok {
		r.exit = coded.Code
	}
}

var indexColumns = []string{"line", "meter", "counter", "status", "assessment", "use", "considered", "measured",
	"unit", "captured_at", "site", "as_of", "caveats", "notice_code", "link", "folder", "evidence", "reason"}

// cells returns the row in the order of indexColumns.
func (r *indexRow) cells() []any {
	number := func(n uint64) string {
		if n == 0 {
			return ""
		}
		return strconv.FormatUint(n, 10)
	}
	a := cmp.Or(r.Assessment, new(receipt.Assessment))
	caveats := make([]string, len(a.Caveats))
	for i, c := range a.Caveats {
		caveats[i] = string(c)
	}
	return []any{number(uint64(r.Line)), r.Meter, number(r.Counter), r.Status, a.Outcome, a.Use,
		table.Verbatim(r.Considered), table.Verbatim(r.Measured), r.Unit, r.CapturedAt, r.Site, a.AsOf,
		strings.Join(caveats, " "), r.Code, r.Link, r.Folder, strings.Join(r.Evidence, " "), r.Reason}
}

// newIndex starts the index on stdout, and returns a function that prints one row without buffering.
func newIndex(a *base.App) (write func(*indexRow) error, err error) {
	if a.JSON {
		encoder := escape.NewEncoder(a.Out)
		encoder.SetEscapeHTML(false)
		return func(r *indexRow) error { return encoder.Encode(r) }, nil
	}
	out := table.NewCSV(&base.PlainWriter{Out: a.Out}, indexColumns...)
	if err := out.Flush(); err != nil { // prints the header
		return nil, err
	}
	return func(r *indexRow) error {
		if err := out.Row(r.cells()...); err != nil {
			return err
		}
		return out.Flush()
	}, nil
}
