// Package bench measures a network on this machine. It founds one, runs every node as
// a separate process, loads it as meters would, and reports its rate, its latency,
// what it cost and everything that was lost.
//
// Source: docs/performance.md, "How it is measured"; Gil Tene's HdrHistogram and his
// "How NOT to Measure Latency" for coordinated omission; proc(5).
//
// Clients behave like meters. Each has its own mTLS key and a gRPC stream, and uses the SDK (package meter) to sign
// samples and verify receipts. Only the outbox on disk is left out, because in the field each meter has a separate
// disk.
//
// One run goes through these files:
//
//	run.go, setup.go      found, start, register, connect
//	load.go, backlog.go   when clients measure: closed loop, open loop, after an outage
//	warmup.go             when the window of an open loop opens
//	outbox.go, sender.go  one client: sign, send until answered, verify
//	transport.go          its connection to the gateway
//	sets.go, check.go     verify endorsements; compare the ledger with what was acknowledged
//	gauge.go, stages.go   what each process used, and for what
//	report.go, table.go   the results
//
// Invariants:
//   - A measurement counts only when its receipt verified, and its endorsement
//     set too. Each certificate's and each set's signatures are computed once.
//   - Every measurement that was begun ends as certified, refused or lost; lost
//     or refused ones fail the run. After the load the ledger is read and
//     compared with what was acknowledged.
//   - In an open loop latency counts from the moment when the measurement should
//     have been sent, so a stalled system cannot hide its stalls (coordinated
//     omission).
//   - Simulation and preparation are over before the clock starts.
//   - The processes that it started end with it; on Linux also when it is killed.
package bench
