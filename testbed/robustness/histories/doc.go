// Package histories tests that every runbook works on a network with a past. It generates a sequence of operators'
// procedures from a seed, and runs the commands of docs/operate on the network of the deployment guide while a meter
// sends samples.
//
// Source: docs/testing.md, "Operators' histories".
//
// Invariants:
//   - The model knows only which organisations and nodes exist. Every command comes from a page of the manual.
//   - A command that is killed and run again either finishes its work or reports that the work is done.
//   - After each procedure, receipts arrive and `lacre status` says so. At the end, every receipt verifies and the
//     audit passes.
package histories
