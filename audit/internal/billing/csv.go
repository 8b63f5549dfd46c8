package billing

import (
	"cmp"
	"io"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/table"
)

// CSV writes bills as a table. Its first columns are those of measurements.Bill.WriteCSV.
type CSV struct{ *table.CSV }

// NewCSV writes the header. Either all bills must have steps, or none.
func NewCSV(w io.Writer, steps bool) *CSV {
	header := []string{"meter", "from", "until", "register", "unit", "opening", "closing", "difference",
		"expanded_uncertainty", "windows", "missing", "complete", "assessment", "use", "problem"}
	if steps {
		header = append(header[:len(header)-1], "local_from", "straddling")
	}
	return &CSV{table.NewCSV(w, header...)}
}

// Write writes a line for each register of each step or, without steps, of the whole bill. The lines therefore add up
// to the bill.
func (c *CSV) Write(b *Bill) error {
	a := cmp.Or(b.Assessment, new(receipt.Assessment))
	write := func(s *Step, last ...any) error {
		for _, r := range s.Registers {
			if err := c.Row(append([]any{b.Meter, notation.Time(s.From), notation.Time(s.Until), r.Name, r.Unit,
				table.Verbatim(r.Opening), table.Verbatim(r.Closing), table.Verbatim(r.Difference), table.Verbatim(r.U),
				s.Windows, s.Missing, s.Complete, a.Outcome, a.Use}, last...)...); err != nil {
				return err
			}
		}
		return nil
	}
	for i := range b.Steps {
		if err := write(&b.Steps[i], b.Steps[i].Local, b.Steps[i].Straddling); err != nil {
			return err
		}
	}
	if len(b.Steps) > 0 {
		return nil
	}
	problem := ""
	if problems := b.Problems(); len(problems) > 0 {
		problem = problems[0]
	}
	return write(&Step{From: b.From, Until: b.Until, Sum: b.Sum, Missing: len(b.Missing), Complete: b.Complete}, problem)
}
