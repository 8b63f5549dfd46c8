package billing

import (
	"io"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// CSV writes bills as a table. Its first columns are those of measurements.Bill.WriteCSV.
type CSV struct {
	*table.CSV
	tariffs bool // a column names the tariff period
}

// NewCSV writes the header. Either all bills must have steps, or none.
func NewCSV(w io.Writer, steps bool) *CSV {
	return &CSV{CSV: table.NewCSV(w, append(csvHeader(steps), "assumptions")...)}
}

// NewTariffCSV is like NewCSV, but the table has separate lines for each tariff period, which a column names.
func NewTariffCSV(w io.Writer, steps bool) *CSV {
	return &CSV{CSV: table.NewCSV(w, append(csvHeader(steps), "tariff", "assumptions")...), tariffs: true}
}

func csvHeader(steps bool) []string {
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
	return header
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
	whole.Tariffs = b.Tariffs
	whole.Assumptions = b.Assumptions.IDs()
	return c.writeStep(b, whole, firstProblem)
}

// writeStep writes the lines of step, or those of each of its tariff periods. moreCells follow the common columns.
func (c *CSV) writeStep(b *Bill, step *Step, moreCells ...any) error {
	if !c.tariffs {
		return c.writeRegisters(b, step, moreCells)
	}
	if len(step.Tariffs) == 0 {
		return c.writeRegisters(b, step, append(moreCells, ""))
	}
	for _, period := range step.Tariffs {
		part := *step
		part.Sum = period.Sum
		if err := c.writeRegisters(b, &part, append(moreCells, period.Name)); err != nil {
			return err
		}
	}
	return nil
}

// writeRegisters writes a line for each register of step. Each line ends with moreCells and the assumptions.
func (c *CSV) writeRegisters(b *Bill, step *Step, moreCells []any) error {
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
		cells = append(cells, moreCells...)
		cells = append(cells, JoinIDs(step.Assumptions))
		if err := c.Row(cells...); err != nil {
			return err
		}
	}
	return nil
}
