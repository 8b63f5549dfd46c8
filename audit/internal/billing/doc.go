// Package billing computes every bill. It turns charging sessions, intervals, waveform windows and deliveries into
// spans, and Close closes a period over them. Package bills and measurements.ReadBill supply verified measurements.
//
// Source: docs/reference/measurements.md, "Bills", which also lists the exceptions to these invariants.
//
// Invariants:
//   - A complete bill equals the energy that was delivered, and more data never changes its amount.
//   - If all data of a sound meter arrives, in any order and any number of times, its bill is complete.
//   - A span belongs to one period and one step. Nothing is split or estimated, so steps and adjacent bills add up.
//   - No bill counts any energy twice.
package billing
