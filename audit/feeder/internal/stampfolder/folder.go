// Package stampfolder reads, writes and copies a folder of time stamps.
//
// A stamp is a statement, which is a short text about a checkpoint of the ledger, with the signed responses of one or
// more time-stamping authorities. Stamps are numbered from 0 and are the leaves of a Merkle tree. Each statement has
// the root of the tree of all earlier stamps, and is said to cover them.
//
//	000007.txt    the statement of stamp 7
//	000007-1.tsr  the first response to that statement
//	index         a line for each stamp, so that a reader need not download them all
//	retirements   the proofs of when the ledger's earlier epochs ended
//
// Source: docs/formats.md, "Time stamps".
//
// Invariants:
//   - A stamp's responses are written first, then its statement, then the index. The stamp exists once its statement
//     does. The index can therefore lack the newest stamps, but never lists an incomplete one.
//   - A stamp that the index lists never changes.
//   - The package does not decide whether an authority is trusted.
package stampfolder

import (
	"fmt"
)

const (
	// Name is the name under which a feeder, a web site or a backup has the folder.
	Name = "timestamps"
	// IndexFile is the name of the index.
	IndexFile = "index"
	// RetirementsFile is the name of the retirements file, which exists only if an epoch has ended.
	RetirementsFile = "retirements"
)

// statementPattern matches the names that statementFile returns, which have at least six digits.
const statementPattern = "[0-9][0-9][0-9][0-9][0-9]*[0-9].txt"

func statementFile(number int) string { return fmt.Sprintf("%06d.txt", number) }

// responseFile returns the name of one of a stamp's responses. position counts from 0, but the names count from 1.
func responseFile(number, position int) string { return fmt.Sprintf("%06d-%d.tsr", number, position+1) }
