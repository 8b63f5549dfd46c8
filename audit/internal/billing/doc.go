// Package billing computes every bill. Package bills and measurements.ReadBill supply verified measurements.
//
// Source: docs/reference/measurements.md, "Bills". Its section "How a bill is closed" has nine numbered stages, and
// closeBill in close.go has the same stages in the same order. Start reading there.
//
// # Invariants
//
// The section "Exceptions" of that document lists the cases in which these invariants do not apply.
//
//   - A complete bill equals the energy that the meter counted, and more data never changes its amount, unless one of
//     the assumptions that it names is false.
//   - If all data of a sound meter arrives, in any order and any number of times, its bill is complete.
//   - A span belongs to one period and one step. Nothing is split or estimated, so steps and adjacent bills add up.
//   - No bill counts any energy twice.
//
// # Terms
//
// A meter signs samples, and numbers them with a counter. A module computes the values of a sample, and the ledger
// records both as a measurement. There are four kinds of meter:
//
//   - An interval meter signs a table of intervals, such as quarter hours. The table also has readings: the values of
//     the meter's running totals, which are called registers.
//   - A waveform meter signs windows, which are consecutive recordings of a signal. A window counts as one interval.
//   - A charging station signs numbered pages, which describe charging sessions.
//   - A meter of deliveries, such as a fuel dispenser, signs one sample for each delivery.
//
// The first two kinds are continuous: their intervals must cover all time. The other two are idle between their
// sessions or deliveries, and prove with page numbers or counters that none is missing.
//
//   - The period is the time that a bill is for. A step is a part of it, such as a day.
//   - A span is what a meter counted between two times. Every interval, session and delivery becomes a span.
//   - A copy is an interval that a meter signed again in another sample.
//   - A lead-in is an interval of the previous period that reaches the start of this one. It adds no amount.
//   - A fault is a time that is not accounted for exactly once, or by a sample with error flags (Bill.Missing). It
//     makes the bill incomplete.
//   - An unproven end (Bill.Open) means that the period may have sessions before a station's first page on the
//     ledger, or after its last. It also makes the bill incomplete.
//   - An assumption is something that the amount depends on, and that the signed data cannot decide. It leaves the
//     bill complete, and is shown with that verdict.
//   - A note is a remark that leaves the bill complete.
//   - An objection is a statement on the ledger that contests or corrects a measurement. An assessment summarises the
//     objections and caveats that apply to a measurement.
//   - A canary is a test signal that was sent like a real sample, and revealed later.
//
// Times of type int64 are Unix nanoseconds, and "until" is exclusive, unless a comment says otherwise.
//
// # Files
//
// There are two entry points. [Read] fetches the measurements of some meters, and can compute any bill. A [Meter]
// accepts the measurements of a continuous meter in any order and needs little memory, but leaves hard cases to Read.
//
// From measurements to spans:
//
//	read.go        Read: which measurements are fetched, and when they are fetched again
//	layout.go      where a module's results have the billed values
//	columns.go     common units and scales for the values of several modules
//	sample.go      a measurement, reduced to its times and amounts
//	meter.go       Meter: cuts samples into spans, and merges the spans that join
//	statements.go  an interval meter's calibrations, and whether it is decommissioned
//	coverage.go    the time that a measurement covers, for bill files
//	span.go        the span and its parts
//
// From spans to a bill:
//
//	close.go       the main path, and stages 2, 3, 5, 6 and 8
//	station.go     stage 1, and the readings of a charging station; stationassumptions.go has its assumptions
//	sweep.go       stage 4 for continuous meters
//	deliveries.go  stage 4 for deliveries
//	challenged.go  stage 7
//	assumptions.go the assumptions, which any stage can add
//	steps.go       stage 9, and the calendar
//	tariffs.go     the tariff periods of stages 6 and 9; package tariff reads their file
//
// The result is declared in bill.go, and formatted by text.go and csv.go.
package billing
