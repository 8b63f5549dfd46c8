// Package casefile assembles the papers of a case about one measurement: its bundle and notice code, its module, the
// printable report, and the case file, which is a ZIP archive for a court.
//
// The packages receiptcmd and noticecmd both use it, so that a driver and the authority produce the same files.
//
// Source: docs/formats.md, "Case files". Package audit/receiptcheck implements the archive's format.
package casefile
