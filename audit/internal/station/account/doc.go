// Package account puts the measurements of one charging station in order and checks that their readings add up. The
// importer and the bill share it, so that both agree on which pages follow each other. [Read] is the main path.
//
// Source: docs/charging-records.md, "Missing pages".
//
// Terms:
//   - A page is one record that the station signed. The page counter numbers the pages T1, T2 and so on. It can
//     restart, so a number can occur several times.
//   - A session is one charge, from a begin reading to an end reading. It has one page or several consecutive ones.
//   - A fragment is a part of a session that lacks the begin or the end. The module refuses it as INCOMPLETE.
//   - A filler is a fragment that version 1.0.0 of the module measured. That version reads only a session's first and
//     last page, so fillers account for the other pages.
//   - A fiscal reading is a reading outside the sessions, numbered F1, F2 and so on by a separate counter.
//   - A running total is an energy register that does not restart with each session. It falls only if it is reset.
//   - An entry is a measurement's result, and a row is an entry on the ledger. An item is a row that still counts,
//     with its place in the order and its time.
//
// Times are in Unix seconds, and energy is in mWh.
//
// Invariants:
//   - Every page and every watt-hour between the first and the last page is in a valid session or in a finding.
//     The exceptions are repetitions, and pages outside whole sessions that show no energy.
//   - No energy is in two valid sessions.
//   - Pages give the order, unless some are missing, or registers and clocks suggest that the page counter restarted.
//
// The invariants can rest on something that the pages cannot decide, such as a clock that is not signed as
// synchronised. [History.Assumptions] lists each such case. A synchronised clock is trusted like the energy registers,
// as a part of the verified instrument.
package account
