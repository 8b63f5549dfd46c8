package ocmf2

import (
	"fmt"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

// The name and the version are in the custom section `lacre.module`.
const (
	name          = "ocmf"
	moduleVersion = "2.0.0"
)

// Limits of the module.
const (
	// MaxPages is the largest number of signed records in one recording. Longer sessions become extracts.
	MaxPages = 16
	// MaxText is the size of the longest recording, in bytes.
	MaxText = 2 * 32768
	// MaxEnergy is the largest plausible energy of one session, in mWh: 10 MWh.
	MaxEnergy = 10_000_000_000

	maxRegisters = 16 // distinct energy registers in one session
)

// Indices of the values, in the order of Schema().Values. The first eight are those of version 1.0.0.
//
// A refused session has no energies, but keeps its other values, so that a bill can account for its pages. If it lacks
// a begin or an end reading, its first or last reading is used instead. The exception is a recording that is not a run
// of genuine, consecutive pages: all its values are zero.
const (
	ValueEnergy = iota
	ValueRegisterBegin
	ValueRegisterEnd
	ValueBegunAt
	ValueEndedAt
	ValueFirstPage
	ValueLastPage
	ValueSignatures
	ValueRegister
	ValueExportEnergy
	ValueExportBegin
	ValueExportEnd
	ValueExportRegister
	ValueTotalBegin
	ValueTotalEnd
	ValueTotalRegister
	ValueBegunClock
	ValueEndedClock
	ValueTimeError
	ValueAssignmentError
	ValueFiscal
	ValueMeter
	ValueCount
)

// Result codes. Codes up to WrongOrder are those of version 1.0.0.
const (
	Valid uint32 = iota
	MalformedInput
	MalformedRecord
	BadSignature
	MeterError
	RegisterBackwards
	Incomplete
	WrongOrder
	MissingPage
	TooManyPages
	TwoSessions
	NoSession
	UnknownRegister
	ImplausibleEnergy
)

// ClockStates holds the states of table 19. A clock value is a 1-based index into it, or 0 if the record gives no
// state.
const ClockStates = "UIRS"

// AssignmentErrors lists the error states of table 11. The value assignment_error is a 1-based index into it, or 0 for
// no error.
var AssignmentErrors = [...]string{"MISMATCH", "INVALID", "OUTDATED", "UNKNOWN"}

// Schema describes the module's parameters, values and refusals.
func Schema() schema.Definition {
	field, refusal := schema.NewField, schema.NewRefusal
	parameters := make([]schema.Field, 0, curve.ParameterCount)
	for i := range curve.KeyWords {
		parameters = append(parameters, field(fmt.Sprintf("public_key_%d", i+1), schema.Bits, 0,
			fmt.Sprintf("of the station: bits %d to %d of x and y, followed by zeros", 64*i, 64*i+63)))
	}
	curves := "of the key:"
	for _, c := range curve.All {
		curves += fmt.Sprintf(" %d %s,", c.ID, c.Name)
	}
	parameters = append(parameters, field("curve", "1", 0, curves[:len(curves)-1]))
	const clock = "0 not stated, 1 not synchronised, 2 informative, 3 relative, 4 synchronised"
	return schema.Definition{
		Name: name, Version: moduleVersion, Parameters: parameters,
		Values: []schema.Field{
			field("energy", "Wh", -3, "imported by the vehicle from the session's begin to its end, the measured value"),
			field("register_begin", "Wh", -3, "reading of the import register at the begin"),
			field("register_end", "Wh", -3, "reading of the import register at the end"),
			field("begun_at", schema.UnixTime, 0, "by the station's clock; 0 if unreadable or before 1970"),
			field("ended_at", schema.UnixTime, 0, "by the station's clock; 0 if unreadable or before 1970"),
			field("first_page", "1", 0, "pagination of the first record"),
			field("last_page", "1", 0, "pagination of the last record; every page in between was read"),
			field(schema.SignaturesChecked, "1", 0, "number of the station's signatures that the module verified; "+
				"0 for an extract, which only its importer checked"),
			field("register", schema.OBIS, 0, "the import register"),
			field("energy_export", "Wh", -3, "exported by the vehicle from the session's begin to its end"),
			field("export_begin", "Wh", -3, "reading of the export register at the begin"),
			field("export_end", "Wh", -3, "reading of the export register at the end"),
			field("export_register", schema.OBIS, 0, "the export register, if the records have one"),
			field("total_begin", "Wh", -3, "reading of the running total at the begin"),
			field("total_end", "Wh", -3, "reading of the running total at the end"),
			field("total_register", schema.OBIS, 0, "the running total of imported energy, if the records have one"),
			field("begun_clock", "1", 0, "state of the clock at the begin: "+clock),
			field("ended_clock", "1", 0, "state of the clock at the end: "+clock),
			field("time_error", "1", 0, "1 if a time is marked as unusable, is unreadable, or runs backwards"),
			field("assignment_error", "1", 0,
				"of the driver's identification: 0 none, 1 mismatch, 2 invalid, 3 outdated, 4 unknown certificate"),
			field("fiscal", "1", 0, "1 if the pages count fiscal readings (F), 0 if they count transactions (T)"),
			field("meter_digest", schema.Bits, 0, "first 7 bytes of the SHA-256 of the meter's serial number, or 0"),
		},
		Refusals: []schema.Refusal{
			refusal(MalformedInput, "MALFORMED_INPUT", "the header or a size is wrong, or the key is not on its curve"),
			refusal(MalformedRecord, "MALFORMED_RECORD", "not an OCMF record, or it has an invalid page or number"),
			refusal(BadSignature, "BAD_SIGNATURE", "the station with this key did not sign this record"),
			refusal(MeterError, "METER_ERROR", "a record reports a meter error, or marks its energy as unusable"),
			refusal(RegisterBackwards, "REGISTER_BACKWARDS", "a register ran backwards during the session"),
			refusal(Incomplete, "INCOMPLETE", "the begin or the end of the session is missing"),
			refusal(WrongOrder, "WRONG_ORDER", "a record does not have a later page than the one before it"),
			refusal(MissingPage, "MISSING_PAGE", "a page between the first and the last is missing"),
			refusal(TooManyPages, "TOO_MANY_PAGES", fmt.Sprintf("the recording has more than %d records", MaxPages)),
			refusal(TwoSessions, "TWO_SESSIONS", "the records belong to more than one session or meter"),
			refusal(NoSession, "NO_SESSION", "an ordinary reading outside any session, such as a fiscal one"),
			refusal(UnknownRegister, "UNKNOWN_REGISTER", "no single register of imported or exported energy is found"),
			refusal(ImplausibleEnergy, "IMPLAUSIBLE_ENERGY", "a register rose by more than 10 MWh in one session"),
		},
	}
}
