// Package account puts the measurements of one charging station in order and checks that their readings add up. The
// importer and the bill share it, so that both agree on which pages follow each other.
//
// Invariants:
//   - Every page and every watt-hour between the first and the last page is in a valid session or in a finding.
//   - No energy is in two valid sessions.
//   - Pages give the order. Registers and clocks decide only where pages are missing or the page counter restarted.
//
// Known holes: without a running total, a restart is undetectable if all pages after it are lost until the counter
// reaches its previous value. Pages from both sides of a restart can be taken for one session if they arrive before
// any record from between them; the bill is incomplete once such a record is imported.
package account
