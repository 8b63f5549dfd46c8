// Package audit checks a whole ledger: it replays every block by the rules that the
// replicas follow, compares the tree with the certificates, and computes the results
// again from the raw vectors, with the approved modules.
//
// Run takes the blocks from a Source and gives a Report. Each Finding says what is wrong
// and who is responsible: the endorsers of a wrong result, or the cosigners of a wrong
// tree. A ledger of any size is audited in parts: the State in a report continues the audit.
//
// These packages build on it:
//
//   - source reads a running replica, or the data directory of one
//   - account counts who computed how many measurements
//   - completeness proves that no measurement of a meter is missing
//   - events lists what nodes reported, and who joined and left
//   - silence lists meters that stopped sending
//   - canary tests endorsers with vectors whose results only a notified body knows
//   - history lists every statement on a meter, a module or a node
//   - expiry drafts the decision that old raw vectors may be dropped
//   - receiptfile verifies a single receipt or bundle
//
// Given a replica, account, completeness, silence and others read only the period that they are asked about
// (docs/adr/0031-a-question-reads-its-period.md).
//
// Source: docs/architecture.md, rules S1 to S6 and C4 to C6; docs/security.md.
//
// Invariants:
//   - Blocks are judged by core/state's Replay alone. The audit trusts the trust bundle
//     and nothing of the source: a source that lies can cause findings, never hide them.
//   - A result is compared in everything that the claim says: input digest, fuel used,
//     result bytes.
//   - Memory is bounded by the state, a reference for each block and the queue of
//     computations, not by the number of records.
//   - A report is a function of the ledger, the trust bundle, the options and the seed;
//     workers and their order do not show in it.
//
// It reads the clock only for the sandbox's budget of cross-checks.
package audit
