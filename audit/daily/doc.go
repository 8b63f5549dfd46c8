// Package daily defines the daily files, which hold public statistics from the ledger for each meter and day.
//
// An indexer (package audit/indexer) generates them from the ledger. Anyone who may read the measurements can
// regenerate the same bytes; everyone else relies on the files. docs/reference/daily.md explains the files.
//
//	DIR/index.json                      the available days
//	DIR/months/2026-12.json             a row for each day of a month
//	DIR/days/2026-12-24/summary.json    a row for each meter
//	DIR/days/2026-12-24/outliers.json   anomalies to investigate
//	DIR/days/2026-12-24/meters/ID.json  the details of one meter
//	DIR/inspections/2026-12-24.json     flagged lanes, parameter changes and corrections
//	DIR/provisional/2026-12-25/...      the same for days that can still change
//
// Sources: docs/architecture.md, rule S3 (counters and lateness) and "Who may read what"; the threshold rule of the
// Glossary of Statistical Disclosure Control, https://stats.oecd.org/glossary/detail.asp?ID=7010.
//
// Invariants:
//   - A file is a function of the ledger, the day and the format. It does not depend on the clock, the machine, map
//     order or floating point. Only Outliers and Inspections also depend on which earlier days the directory has,
//     and they list those days.
//   - A day is written to days/ once it is closed, which means that later records no longer count towards it. Its
//     files then never change.
//   - From version 2 on, each count and quantile is that of the values, unless its name says that it is an estimate.
//   - No non-empty histogram bin has fewer than SmallCell values, and no figure is the value of a single measurement.
//   - The package only reads and writes files. It uses neither the network nor the clock.
package daily
