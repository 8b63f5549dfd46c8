package charging

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// words holds the verdicts as they are shown to a driver.
var words = map[receipt.Verdict]string{
	receipt.Verified: "genuine", receipt.Refuted: "NOT GENUINE", receipt.Undecidable: "cannot say whether it is genuine",
}

// alike counts the records that one line summarises.
type alike struct {
	Checked
	more int
}

// String returns the human-readable report, starting with the verdict.
func (r *Report) String() string {
	var b strings.Builder
	var lines []*alike
	for _, c := range r.Records {
		if n := len(lines); n > 0 && lines[n-1].Verdict == c.Verdict && lines[n-1].Why == c.Why {
			lines[n-1].more++
			continue
		}
		lines = append(lines, &alike{Checked: c})
	}
	if len(r.Records) > 1 {
		fmt.Fprintf(&b, "%s: %d records\n", r.headline(), len(r.Records))
	}
	for _, c := range lines {
		which := ""
		if len(r.Records) > 1 {
			which = c.Place + ": "
			if c.more > 0 {
				which = fmt.Sprintf("%s and %d more: ", c.Place, c.more)
			}
		}
		fmt.Fprintf(&b, "%s%s: %s\n", which, c.headline(), c.Why)
		if c.Warning != "" {
			fmt.Fprintf(&b, "  warning    %s\n", c.Warning)
		}
		if c.Remedy != "" {
			fmt.Fprintf(&b, "  remedy     %s\n", c.Remedy)
		}
	}
	for _, e := range r.Sessions {
		e.write(&b)
	}
	for _, text := range r.Alone {
		fmt.Fprintf(&b, "no energy: %s\n", text)
	}
	for _, text := range r.Other {
		fmt.Fprintf(&b, "nothing to bill: %s\n", text)
	}
	b.WriteString(proves)
	return b.String()
}

// headline returns the verdict on all records.
func (r *Report) headline() string {
	if r.Verdict != receipt.Verified && !slices.ContainsFunc(r.Records, func(c Checked) bool {
		return c.Verdict != receipt.Verified && !c.OtherStation
	}) {
		return "not all from this station"
	}
	return words[r.Verdict]
}

const proves = `This does not prove that the meter measured correctly, whose car was charged, or what was billed.
`

func (e *Energy) write(b *strings.Builder) {
	line := func(name, format string, args ...any) {
		fmt.Fprintf(b, "  %-10s %s\n", name, fmt.Sprintf(format, args...))
	}
	if e.Refused != "" {
		fmt.Fprintf(b, "session %s: no energy to bill\n", e.Pages)
		line("why", "%s", e.Refused)
		line("station", "%s", e.Station)
		return
	}
	kwh := func(at int) string { return approval.Field{Unit: "Wh", Scale: -3}.Value(e.values[at]).Readable() }
	fmt.Fprintf(b, "session %s: %s\n", e.Pages, kwh(ocmf2.ValueEnergy))
	if code := ocmf2.Register(e.values[ocmf2.ValueRegister]); code != ocmf2.None {
		line("register", "%s from %s to %s (%s)", e.Register, kwh(ocmf2.ValueRegisterBegin), kwh(ocmf2.ValueRegisterEnd),
			code.Kind())
	}
	if e.ExportWattHour != "" {
		line("export", "%s, register %s from %s to %s", kwh(ocmf2.ValueExportEnergy), e.ExportRegister,
			kwh(ocmf2.ValueExportBegin), kwh(ocmf2.ValueExportEnd))
	}
	line("begin", "%s, %s", e.BegunAt, e.BegunClock)
	line("end", "%s, %s", e.EndedAt, e.EndedClock)
	line("station", "%s", e.Station)
	for _, remark := range e.Remarks {
		line("remark", "%s", remark)
	}
	if e.NamesBy != "" {
		line("driver", "named, or perhaps named, by %s: share this record only with those concerned", e.NamesBy)
	}
}
