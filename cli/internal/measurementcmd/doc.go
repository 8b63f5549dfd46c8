// Package measurementcmd implements the commands with which a utility reads a meter's measurements over a period:
// "lacre meter measurements" lists them, and "lacre meter bill" adds them up.
//
// The packages audit/measurements and audit/bills verify and add the values. This package checks the flags, prints the
// results and chooses the exit code.
package measurementcmd
