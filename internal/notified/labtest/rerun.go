package labtest

import (
	"context"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/operate/fit"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// ExceedsFuel reports whether a rerun would give the module more fuel than both its approval and an ordinary test do.
// The report is untrusted, so such a rerun might never end.
func (r *Report) ExceedsFuel(approved uint64) bool {
	return r.FuelLimit > max(approved, extremeFuel)
}

// Rerun repeats the report's test on its module, and returns whether the report is true. A true report may still have
// a verdict other than Passed.
func (r *Report) Rerun(ctx context.Context, module []byte, found Found, read Reader) (receipt.Verdict, string) {
	return r.rerun(ctx, &Test{Module: module, Read: read}, found)
}

func (r *Report) rerun(ctx context.Context, t *Test, found Found) (receipt.Verdict, string) {
	var missing []string
	locate := func(name string, content Content) File {
		if found[content] == "" {
			missing = append(missing, fmt.Sprintf("%.80q with SHA-256 %.64q", name, content.SHA256))
		}
		return File{Name: name, Path: found[content]}
	}
	t.Setup = r.setupOfRerun()
	t.rules = r.Format
	for _, recording := range r.Recordings {
		t.Recordings = append(t.Recordings, locate(recording.Name, recording.Content))
	}
	if a := r.Accuracy; a != nil {
		t.Reference = new(locate(a.Table, a.Content))
		t.Method = a.Method
	}
	if len(missing) > 0 {
		return receipt.Undecidable, fmt.Sprintf("cannot be checked without %d of the report's files, such as %s: "+
			"give the unchanged files, or their folder, with --recording", len(missing), missing[0])
	}
	again, err := t.Run(ctx)
	if err != nil {
		return receipt.Undecidable, fmt.Sprintf("cannot be checked: %v", err)
	}
	return r.compare(*again.Report)
}

func (r *Report) setupOfRerun() Setup {
	setup := r.Setup
	setup.Reading.Rerun = true
	return setup
}

// AsTested returns a file of a report in a form that can be read. Releases up to 0.7.0 tested text that is not UTF-8
// as Windows-1252, and their reports must stay verifiable. A new test refuses such text.
func AsTested(file []byte) ([]byte, error) {
	if text, err := userfile.Text(file); err == nil && !utf8.Valid(text) {
		return charmap.Windows1252.NewDecoder().Bytes(text)
	}
	return file, nil
}

// compare compares the report with that of a rerun.
func (r *Report) compare(again Report) (receipt.Verdict, string) {
	samples := map[string]string{}
	for _, recording := range again.Recordings {
		samples[recording.Name] = recording.SamplesSHA256
	}
	for _, recording := range r.Recordings {
		if samples[recording.Name] != recording.SamplesSHA256 {
			return receipt.Undecidable, fmt.Sprintf("cannot be checked: with the report's settings, %.80q gives "+
				"other samples than were tested; try the version of Lacre that wrote the report", recording.Name)
		}
	}
	engines := again.Criteria.Engines
	if engines == fail {
		return receipt.Refuted, "the compiler and the interpreter give different results on this machine"
	}
	again.Criteria.Engines = r.Criteria.Engines
	switch d, err := compareJSON(r, again); {
	case err != nil:
		return receipt.Undecidable, fmt.Sprintf("cannot be checked: %v", err)
	case d != nil:
		return receipt.Refuted, fmt.Sprintf("the report has %.80q at %s, but the same test gives %.80q",
			fmt.Sprint(d.left), d.path, fmt.Sprint(d.right))
	case engines == notCompared:
		return receipt.Verified, "every figure matches the report; the engines were not compared, because this " +
			"machine has only the interpreter"
	}
	return receipt.Verified, "every figure matches the report, and both engines agree"
}

// Example returns the first of the found recordings that gave a value, as an input for a check of the schema. It
// skips files that cannot be read, which only Rerun reports.
func (r *Report) Example(found Found, read Reader) (fit.Vector, bool) {
	for _, recording := range r.Recordings {
		path := found[recording.Content]
		if path == "" || recording.Outcome != measured {
			continue
		}
		if samples, err := read(path, new(r.setupOfRerun()), recording.RateMillihertz); err == nil {
			return fit.Vector{Name: path, Input: abi.Input{SampleRateMillihertz: recording.RateMillihertz,
				Parameters: r.Parameters, Samples: samples}}, true
		}
	}
	return fit.Vector{}, false
}
