package timeline

import (
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// CorrectCommand returns, in quotes, the command that drafts the correction in a file again. It names the statement,
// because the command otherwise corrects the newest parameters, which may be others by now.
func CorrectCommand(file []*envelope.Envelope) string {
	var meter string
	var corrected []uint64
	settings := make(map[string]uint64) // by role
	for _, e := range file {
		m, _ := receipt.DecodeOnMeter(e) // any other statement, or a malformed one, corrects nothing.
		// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterStatus,
		// MeterKeyRollover, MeterReverification, NationalTable, Doubt: they do not name the corrected statement.
		switch m := m.(type) {
		case *recordv1.MeterParameters:
			role, setting := RoleOf(m.GetReason())
			settings[role] = setting
		case *recordv1.Correction:
			if number := correctedNumber(m); number != 0 && record.CheckID(m.GetMeterId()) == nil {
				meter = m.GetMeterId()
				corrected = append(corrected, number)
			}
		}
	}

	command := func(number uint64) string {
		return fmt.Sprintf(`"lacre meter correct %s --statement %d"`, meter, number)
	}
	switch continued := settings[ContinuationRole]; {
	case len(corrected) == 0:
		return `"lacre meter correct"`
	case settings[CarrierRole] != 0:
		return command(settings[CarrierRole])
	case slices.Index(corrected, continued) > 0: // an earlier correction gave one of the two the values of the other
		return command(corrected[0]) + " and " + command(continued)
	}
	return command(corrected[0])
}

// correctedNumber returns the number of the statement that a correction is about, or 0 if it is malformed.
func correctedNumber(c *recordv1.Correction) uint64 {
	r, err := record.Parse(c.GetCorrected().GetRecord())
	if err != nil || r.GetStatement() == nil {
		return 0
	}
	wrong, err := receipt.DecodeOnMeter(record.ToEnvelope(r.GetStatement()))
	if err != nil {
		return 0
	}
	return wrong.GetHeader().GetSequence()
}
