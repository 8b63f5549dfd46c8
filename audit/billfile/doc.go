// Package billfile verifies bill files, from which a customer recomputes the bill of an interval meter offline. Both
// the command line and the check page use it. Package bills fetches what a file contains.
//
// Source: docs/formats.md, "Bill files"; docs/adr/0059-a-bill-file-proves-a-run-of-counters.md.
//
// Invariants:
//   - A file contains no amount. The one billing engine computes every amount from verified records.
//   - Removing, repeating or exchanging records or statements never gives another complete amount.
//   - Two verifiers never confirm different amounts for a file that has the supplier's offsets.
//   - All proofs of a file lead to one certified tree.
//   - The package opens no connection, and no file except the system's time zones.
//
// Known hole: a file cannot show that the meter has no later counter. A later sample never changes a complete amount,
// but it can contradict an interval and so make the bill incomplete. ExamineLater reads such samples from a replica,
// and has the ledger's blocks searched for those that the replica left out. If readers are restricted, it must take the
// replica's word for a refusal, and a caller who may not read the blocks must also take it for the newest counter.
// Like the statements, the search is as of the replica's newest block, which may be old.
package billfile
