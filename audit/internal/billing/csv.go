package billing

import (
	"io"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/table"
)

// CSV writes bills as a table. Its first columns are those of measurements.Bill.WriteCSV.
type CSV struct{ *table.CSV }

// NewCSV writes the header. Either all bills must have steps, or none.
func NewCSV(w io.Writer, steps bool) *CSV {
	header := []string{
		"meter", "from", "until",
		"register", "unit",
		"opening", "closing", "difference", "expanded_uncertainty",
		"windows", "missing", "complete",
		"assessment", "use",
	}
	if steps {
		header = append(header, "local_from", "straddling")
	} else {
		header = append(header, "problem")
	}
	return &CSV{table.NewCSV(w, header...)}
}

// Write writes a line for each register of each step or, without steps, of the whole bill. The lines therefore add up
// to the bill.
func (c *CSV) Write(b *Bill) error {
	if len(b.Steps) == 0 {
		return c.writeWhole(b)
	}
	for i := range b.Steps {
		step := &b.Steps[i]
		if err := c.writeStep(b, step, step.Local, step.Straddling); err != nil {
			return err
		}
	}
	return nil
}

// writeWhole writes b as if it were a single step, followed by its first problem.
func (c *CSV) writeWhole(b *Bill) error {
	firstProblem := ""
	if problems := b.Problems(); len(problems) > 0 {
		firstProblem = problems[0]
	}
	whole := &Step{From: b.From, Until: b.Until, Sum: b.Sum, Missing: len(b.Missing), Complete: b.Complete}
	return c.writeStep(b, whole, firstProblem)
}

// writeStep writes a line for each register of step. Each line ends with lastCells.
func (c *CSV) writeStep(b *Bill, step *Step, lastCells ...any) error {
	var assessment receipt.Assessment
	if b.Assessment != nil {
		assessment = *b.Assessment
	}
	for _, r := range step.Registers {
		cells := []any{
			b.Meter, notation.Time(step.From), notation.Time(step.Until),
			r.Name, r.Unit,
			table.Verbatim(r.Opening), table.Verbatim(r.Closing), table.Verbatim(r.Difference), table.Verbatim(r.U),
			step.Windows, step.Missing, step.Complete,
			assessment.Outcome, assessment.Use,
		}
		if err := c.Row(append(cells, lastCells...)...); err != nil {
			return err
		}
	}
	return nil
}
