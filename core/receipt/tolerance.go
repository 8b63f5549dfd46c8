package receipt

import (
	"errors"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A tolerance describes whether a national table's permissible error was applied to a result.
type tolerance uint8

const (
	toleranceSettled  tolerance = iota // it was applied, or there is none to deduct
	toleranceUnproven                  // the evidence does not show which table is in force, if any
	toleranceUnfit                     // the named table was not in force, or gives no considered value for this result
	toleranceExceeded                  // the result's uncertainty exceeds the permissible error that the table deducts
)

// ReadTables adds the national tables that a measurement's certified and corrected parameters name. The view must be
// the certified state of a block at or after the measurement.
func (l *Lives) ReadTables(m *Measurement, view state.View) error {
	used, err := correctedVersion(m.Claim.Registration, l.Meter, l.Corrections)
	if err == nil && used.Parameters != nil {
		err = l.readTable(m, view, used.NationalTable)
	}
	if err == nil && used.right != nil {
		err = l.readTable(m, view, used.right.NationalTable)
	}
	return err
}

func (l *Lives) readTable(m *Measurement, view state.View, id string) error {
	if id == "" {
		return nil
	}
	published, err := state.GetTable(view, id)
	if err != nil {
		return err
	}
	var table *recordv1.NationalTable
	if v := state.VersionAt(published.GetVersions(), m.Sample.CapturedAtUnixNano); v != nil {
		table = new(recordv1.NationalTable)
		if err := record.Decode(v.GetPayload(), record.MaxBytes, table); err != nil {
			return err
		}
	}
	if l.tables == nil {
		l.tables = map[string]*recordv1.NationalTable{}
	}
	l.tables[id] = table
	return nil
}

// table returns the version of a table that was in force at the capture, or nil, and reports whether that is proven.
func (l *Lives) table(id string) (table *recordv1.NationalTable, proven bool) {
	if l != nil {
		table, proven = l.tables[id]
	}
	return table, proven
}

// NeededTable returns the ID of the national table that a correction names in place of the certified one. It returns
// "" if there is no such table, or if it is already proven.
func (c *Contents) NeededTable() string {
	if c == nil || c.Lives == nil {
		return ""
	}
	used, err := correctedVersion(c.Receipt.Claim.Registration, c.Lives.Meter, c.Lives.Corrections)
	if err != nil || used.right == nil || used.right.NationalTable == c.Parameters.NationalTable {
		return ""
	}
	if _, proven := c.Lives.table(used.right.NationalTable); proven {
		return ""
	}
	return used.right.NationalTable
}

// ProveTable adds the NeededTable to c.Lives from a proof of the register after LastBlock.
func (c *Contents) ProveTable(proof []byte) error {
	register, err := c.openRegister(proof)
	if err != nil {
		return err
	}
	return c.Lives.readTable(c.Receipt.Measurement, register, c.NeededTable())
}

// Update replaces c.Lives by newer histories, which the caller has verified. It takes the registration, the parameters,
// the approval and the national table from them, so c needs only its Receipt.
func (c *Contents) Update(lives *Lives) error {
	parameters, err := parametersIn(lives.Meter, c.Receipt.Claim.Registration)
	if err != nil {
		return err
	}
	terms := lives.approvalOf(c.Receipt.Measurement)
	if parameters == nil || terms == nil {
		return errors.New("the statements lack the parameters or the approval that the measurement names")
	}
	c.Lives = lives
	c.Approval = terms
	c.Parameters = parameters
	if table, proven := lives.table(parameters.NationalTable); proven {
		c.Table = table
	}
	c.Registration = new(recordv1.MeterRegistration)
	return record.Decode(lives.Meter[0].Envelope.Payload, record.MaxBytes, c.Registration)
}

// namesTable reports whether a statement puts the meter under a national table.
func namesTable(st MeterStatement) bool {
	m, ok := st.Message.(interface{ GetNationalTable() string })
	return ok && m.GetNationalTable() != ""
}
