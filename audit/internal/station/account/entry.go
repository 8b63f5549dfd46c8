package account

import (
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// Entry is a measurement of either version of the module.
type Entry struct {
	Code   uint32
	Old    bool // measured by version 1.0.0, which names no register and reads only the first and the last page
	Values [ocmf2.ValueCount]int64
}

// oldValues is the number of values of version 1.0.0.
const oldValues = ocmf2.ValueSignatures + 1

// EntryOf converts a result of either version of the module.
func EntryOf(result abi.Output) Entry {
	e := Entry{Code: result.Code, Old: len(result.Values) == oldValues}
	if !e.Old && len(result.Values) != ocmf2.ValueCount {
		return Entry{Code: abi.CodeExecutionFailed}
	}
	v := &e.Values
	if copy(v[:], result.Values); !e.Old {
		return e
	}
	if v[ocmf2.ValueEndedAt] == 0 && e.Code != ocmf2.Valid {
		v[ocmf2.ValueEndedAt] = v[ocmf2.ValueBegunAt]
	}
	if e.filler() {
		v[ocmf2.ValueRegisterEnd] = v[ocmf2.ValueRegisterBegin]
	}
	if e.Code == ocmf2.Valid || e.filler() && v[ocmf2.ValueRegisterBegin] > 0 {
		v[ocmf2.ValueRegister], v[ocmf2.ValueTotalRegister] = int64(ocmf2.Unnamed), int64(ocmf2.Unnamed)
		v[ocmf2.ValueTotalBegin], v[ocmf2.ValueTotalEnd] = v[ocmf2.ValueRegisterBegin], v[ocmf2.ValueRegisterEnd]
	}
	if e.Code == ocmf2.Valid && v[ocmf2.ValueEnergy] > ocmf2.MaxEnergy {
		e.Code = ocmf2.ImplausibleEnergy
	}
	return e
}

// First returns the entry's first page.
func (e *Entry) First() int64 { return e.Values[ocmf2.ValueFirstPage] }

// Last returns the entry's last page.
func (e *Entry) Last() int64 { return e.Values[ocmf2.ValueLastPage] }

// Fiscal reports whether the entry's pages count fiscal readings, which have a separate counter.
func (e *Entry) Fiscal() bool { return e.Values[ocmf2.ValueFiscal] != 0 }

// HasPages reports whether the entry accounts for its pages.
func (e *Entry) HasPages() bool {
	return ocmf2.HasPages(e.Code) && (e.Code != ocmf2.MalformedRecord || e.Last() > 0)
}

// Session reports whether the entry is a session, billable or not, rather than a fragment or a separate reading.
func (e *Entry) Session() bool {
	return !e.Fiscal() && e.Code != ocmf2.Incomplete && e.Code != ocmf2.NoSession
}

// filler reports whether the entry only accounts for pages that version 1.0.0 cannot read as part of a session.
func (e *Entry) filler() bool { return e.Old && e.Code == ocmf2.Incomplete }

// Fills reports whether e accounts for the pages between the first and the last page of the given session.
func (e *Entry) Fills(session *Entry) bool {
	return e.filler() && e.First() == session.First()+1 && e.Last() == session.Last()-1 &&
		e.agrees(session, ocmf2.ValueBegunAt)
}

func (e *Entry) agrees(other *Entry, values ...int) bool {
	return !slices.ContainsFunc(values, func(at int) bool { return e.Values[at] != other.Values[at] })
}

// Equal reports whether two entries have the same result, regardless of who checked the signatures.
func (e *Entry) Equal(other *Entry) bool {
	same := *other
	same.Values[ocmf2.ValueSignatures] = e.Values[ocmf2.ValueSignatures]
	return *e == same
}

// AddsTotal reports whether e is the old entry with the running total that the old entry lacks.
func (e *Entry) AddsTotal(old *Entry) bool {
	without := *e
	without.Values[total.begin], without.Values[total.end], without.Values[total.register] = 0, 0, 0
	return e.Values[total.register] != 0 && without.Equal(old)
}

// SameBegin reports whether two entries start with the same reading.
func (e *Entry) SameBegin(other *Entry) bool {
	return e.agrees(other, ocmf2.ValueBegunAt, ocmf2.ValueRegisterBegin)
}

// Repeats reports whether e records the same energy as the preceding session, but was signed under another page
// number.
func (e *Entry) Repeats(before *Entry) bool {
	v := &e.Values
	return e.Code == ocmf2.Valid && before.Code == ocmf2.Valid && v[ocmf2.ValueEnergy]+v[ocmf2.ValueExportEnergy] > 0 &&
		e.SameBegin(before) && e.agrees(before, ocmf2.ValueEndedAt, ocmf2.ValueRegisterEnd) &&
		(e.Old || before.Old || e.agrees(before, ocmf2.ValueTotalEnd, ocmf2.ValueExportEnd))
}

// Pages returns the entry's pages, as in "T31" or "T31 to T32".
func (e *Entry) Pages() string {
	if e.Fiscal() {
		return pages('F', e.First(), e.Last())
	}
	return pages('T', e.First(), e.Last())
}

func pages(context rune, first, last int64) string {
	if first == last {
		return fmt.Sprintf("%c%d", context, first)
	}
	return fmt.Sprintf("%c%d to %c%d", context, first, context, last)
}
