// Package noticecmd implements "lacre notice", with which an authority's clerk prepares, withdraws and reissues
// notices. A notice is the folder of files that accompanies a ticket or a bill for one measurement.
//
// The command reads a list of measurements (list.go). It fetches and verifies each (fetch.go), decides on its notice
// and writes it (write.go), and prints a row of the index (index.go). The state of a notice is in the name of its
// folder (folder.go), so an interrupted run can be repeated.
//
// Source: docs/reference/measurements.md.
package noticecmd
