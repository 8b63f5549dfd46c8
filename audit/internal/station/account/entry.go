package account

import (
	"fmt"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// Entry is the result of one measurement by either version of the module, in the form of version 2.
type Entry struct {
	Code     uint32 // ocmf2.Valid, or the reason for the refusal
	Version1 bool   // measured by version 1.0.0, which names no register and reads only the first and the last page
	Values   [ocmf2.ValueCount]int64
}

// version1ValueCount is the number of values of version 1.0.0. They are also the first values of version 2.
const version1ValueCount = ocmf2.ValueSignatures + 1

// EntryOf converts a result of either version of the module.
func EntryOf(result abi.Output) Entry {
	switch len(result.Values) {
	case ocmf2.ValueCount:
		return Entry{Code: result.Code, Values: [ocmf2.ValueCount]int64(result.Values)}
	case version1ValueCount:
		return entryOfVersion1(result)
	default:
		return Entry{Code: abi.CodeExecutionFailed}
	}
}

// entryOfVersion1 converts a result of version 1.0.0, and derives the values that this version does not report.
func entryOfVersion1(result abi.Output) Entry {
	e := Entry{Code: result.Code, Version1: true}
	copy(e.Values[:], result.Values)

	// A refusal may have only a begin reading, which then serves as the end too.
	if !e.IsValid() && e.EndedAt() == 0 {
		e.Values[ocmf2.ValueEndedAt] = e.BegunAt()
	}
	if e.isFiller() {
		e.Values[ocmf2.ValueRegisterEnd] = e.Import().Begin
	}

	// The only register counts as a running total, unless markPerSessionRegisters finds that it restarts.
	if e.IsValid() || (e.isFiller() && e.Import().Begin > 0) {
		e.Values[ocmf2.ValueRegister] = int64(ocmf2.Unnamed)
		e.setTotal(e.Import())
	}

	// Version 2 makes this check itself.
	if e.IsValid() && e.ImportEnergy() > ocmf2.MaxEnergy {
		e.Code = ocmf2.ImplausibleEnergy
	}
	return e
}

// FirstPage returns the number of the entry's first page.
func (e *Entry) FirstPage() int64 { return e.Values[ocmf2.ValueFirstPage] }

// LastPage returns the number of the entry's last page.
func (e *Entry) LastPage() int64 { return e.Values[ocmf2.ValueLastPage] }

// BegunAt returns the time that the station gave the first reading. Unlike [Entry.Begin], it keeps an unusable time.
func (e *Entry) BegunAt() int64 { return e.Values[ocmf2.ValueBegunAt] }

// EndedAt is like BegunAt, for the last reading.
func (e *Entry) EndedAt() int64 { return e.Values[ocmf2.ValueEndedAt] }

// ImportEnergy returns the energy that the vehicle received.
func (e *Entry) ImportEnergy() int64 { return e.Values[ocmf2.ValueEnergy] }

// ExportEnergy returns the energy that the vehicle fed back.
func (e *Entry) ExportEnergy() int64 { return e.Values[ocmf2.ValueExportEnergy] }

// Register holds an entry's first and last reading of one energy register.
type Register struct {
	Code       ocmf2.Register // None if the entry lacks the register
	Begin, End int64
}

// Present reports whether the entry has the register.
func (r Register) Present() bool { return r.Code != ocmf2.None }

func (r Register) isRunningTotal() bool { return r.Present() && !r.Code.PerSession() }

// Import returns the register that gives the imported energy. It may restart with each session.
func (e *Entry) Import() Register {
	return e.register(ocmf2.ValueRegister, ocmf2.ValueRegisterBegin, ocmf2.ValueRegisterEnd)
}

// Export returns the register that gives the exported energy. It may restart with each session.
func (e *Entry) Export() Register {
	return e.register(ocmf2.ValueExportRegister, ocmf2.ValueExportBegin, ocmf2.ValueExportEnd)
}

// Total returns the running total of imported energy, which may be the same register as Import.
func (e *Entry) Total() Register {
	return e.register(ocmf2.ValueTotalRegister, ocmf2.ValueTotalBegin, ocmf2.ValueTotalEnd)
}

func (e *Entry) register(codeIndex, beginIndex, endIndex int) Register {
	return Register{Code: ocmf2.Register(e.Values[codeIndex]), Begin: e.Values[beginIndex], End: e.Values[endIndex]}
}

func (e *Entry) setTotal(total Register) {
	e.Values[ocmf2.ValueTotalRegister] = int64(total.Code)
	e.Values[ocmf2.ValueTotalBegin] = total.Begin
	e.Values[ocmf2.ValueTotalEnd] = total.End
}

// IsValid reports whether the module accepted the entry as a session.
func (e *Entry) IsValid() bool { return e.Code == ocmf2.Valid }

// IsFiscal reports whether the entry's pages count fiscal readings.
func (e *Entry) IsFiscal() bool { return e.Values[ocmf2.ValueFiscal] != 0 }

// IsSession reports whether the entry is a session, valid or not, rather than a fragment or a separate reading.
func (e *Entry) IsSession() bool {
	return !e.IsFiscal() && !e.isFragment() && e.Code != ocmf2.NoSession
}

// IsRefusedSession reports whether the entry is a session for which the module gave no energy.
func (e *Entry) IsRefusedSession() bool { return e.IsSession() && !e.IsValid() }

func (e *Entry) isFragment() bool { return e.Code == ocmf2.Incomplete }

func (e *Entry) isFiller() bool { return e.Version1 && e.isFragment() }

// isMultiPage reports whether the entry shows that the station signs a session in several records.
func (e *Entry) isMultiPage() bool { return e.FirstPage() < e.LastPage() || e.isFragment() }

// SeemsOneSession reports whether the entry pairs a begin with an end from another page, and nothing in it questions
// that pair. Any refusal but the meter's own report of an error can result from pairing a begin with the wrong end.
func (e *Entry) SeemsOneSession() bool {
	if e.FirstPage() >= e.LastPage() {
		return false
	}
	if e.Code == ocmf2.MeterError { // it may hide another refusal
		rise := e.Total().rise()
		return 0 <= rise && rise <= ocmf2.MaxEnergy
	}
	return e.IsValid()
}

// HasPages reports whether the module could read the entry's page numbers, so that the entry accounts for them.
func (e *Entry) HasPages() bool {
	return ocmf2.HasPages(e.Code) && (e.Code != ocmf2.MalformedRecord || e.LastPage() > 0)
}

// HasInnerPages reports whether the entry has pages between its first and its last.
func (e *Entry) HasInnerPages() bool { return e.LastPage()-e.FirstPage() > 1 }

// Fills reports whether e is the filler for the inner pages of session.
func (e *Entry) Fills(session *Entry) bool {
	return e.isFiller() &&
		e.FirstPage() == session.FirstPage()+1 &&
		e.LastPage() == session.LastPage()-1 &&
		e.BegunAt() == session.BegunAt()
}

// Equal reports whether two entries have the same result, regardless of who checked the signatures.
func (e *Entry) Equal(other *Entry) bool {
	same := *other
	same.Values[ocmf2.ValueSignatures] = e.Values[ocmf2.ValueSignatures]
	return *e == same
}

// SameBegin reports whether two entries start with the same reading.
func (e *Entry) SameBegin(other *Entry) bool {
	return e.BegunAt() == other.BegunAt() && e.Import().Begin == other.Import().Begin
}

// Repeats reports whether e records the same energy as the session earlier, whatever their page numbers. Some stations
// sign a summary of each session under a new number.
func (e *Entry) Repeats(earlier *Entry) bool {
	if !e.IsValid() || !earlier.IsValid() || e.ImportEnergy()+e.ExportEnergy() <= 0 {
		return false
	}
	sameEnd := e.EndedAt() == earlier.EndedAt() && e.Import().End == earlier.Import().End
	if !e.SameBegin(earlier) || !sameEnd {
		return false
	}
	if e.Version1 || earlier.Version1 {
		return true // there is no other register to compare
	}
	return e.Total().End == earlier.Total().End && e.Export().End == earlier.Export().End
}

// Pages returns the entry's pages, as in "T31" or "T31 to T32".
func (e *Entry) Pages() string {
	if e.IsFiscal() {
		return formatPages('F', e.FirstPage(), e.LastPage())
	}
	return formatPages('T', e.FirstPage(), e.LastPage())
}

func formatPages(prefix rune, first, last int64) string {
	if first == last {
		return fmt.Sprintf("%c%d", prefix, first)
	}
	return fmt.Sprintf("%c%d to %c%d", prefix, first, prefix, last)
}
